#include "storage/engine.h"

namespace kvstore::storage {

Result<KeySlice> read_slice(
    const View& view, ByteView from, ByteView to, SliceBounds bounds, std::vector<Bytes>* values) {
    KeySlice slice;
    std::size_t bytes = 0;
    const auto rows = view.cursor(Table::kCurrent);
    for (rows->seek(from); rows->valid() && (to.empty() || rows->key() < to); rows->next()) {
        if (slice.keys.size() >= bounds.count_max || bytes >= bounds.bytes_max) {
            slice.has_more = true;
            break;
        }
        bytes += rows->key().size() + rows->value().size();
        slice.keys.emplace_back(rows->key());
        if (values != nullptr) {
            values->emplace_back(rows->value());
        }
    }
    KVSTORE_TRY_OK(rows->status());
    return slice;
}

async::Task<Result<KeySlice>> Engine::prefetch_range(Bytes from, Bytes to, SliceBounds bounds) {
    co_return read_slice(*view(), from, to, bounds, /*values=*/nullptr);
}

Status visit_ledger_in(const View& view, Engine::RowVisitor& visitor) {
    const auto rows = view.cursor(Table::kMeta);
    for (rows->seek(kLedgerPrefix); rows->valid() && rows->key().starts_with(kLedgerPrefix);
         rows->next()) {
        KVSTORE_TRY_OK(visitor(rows->key(), rows->value()));
    }
    return rows->status();
}

Status Engine::visit_ledger(RowVisitor visitor) {
    return visit_ledger_in(*view(), visitor);
}

}  // namespace kvstore::storage
