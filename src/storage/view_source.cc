#include "storage/view_source.h"

#include "storage/off_core.h"

namespace kvstore::storage {

async::Task<Result<std::vector<SnapshotSource::Row>>> ViewSource::next(std::size_t bytes_max) {
    std::vector<Row> rows;
    Callback<Status()> work = [this, bytes_max, &rows] {
        return read(bytes_max, rows);
    };
    if (pool_ == nullptr) {
        KVSTORE_CO_TRY_OK(work());
    } else {
        KVSTORE_CO_TRY_OK(co_await run_off_core(pool_, std::move(work)));
    }
    co_return rows;
}

Status ViewSource::read(std::size_t bytes_max, std::vector<Row>& rows) {
    std::size_t bytes = 0;
    while (table_ < kTableCount && (bytes < bytes_max || rows.empty())) {
        const auto table = static_cast<Table>(table_);
        if (cursor_ == nullptr) {
            cursor_ = view_->cursor(table);
            cursor_->seek({});
        }
        if (!cursor_->valid()) {
            KVSTORE_TRY_OK(cursor_->status());
            cursor_.reset();
            ++table_;
            continue;
        }
        rows.push_back({table, Bytes(cursor_->key()), Bytes(cursor_->value())});
        bytes += rows.back().key.size() + rows.back().value.size();
        cursor_->next();
    }
    return {};
}

}  // namespace kvstore::storage
