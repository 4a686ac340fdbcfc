#include "mvcc/apply/internal/filed_history.h"

#include <algorithm>

#include "base/assert.h"
#include "base/coding.h"
#include "mvcc/change.h"
#include "mvcc/edit.h"
#include "mvcc/internal/keys.h"
#include "mvcc/internal/reading.h"
#include "mvcc/programs/element_records.h"

namespace kvstore::mvcc::internal {
namespace {

void put_filed_after(storage::Engine& engine, Revision revision) {
    Bytes stored;
    put_varint(stored, revision.value());
    engine.put(storage::Table::kMeta, kFiledKey, stored);
}

}  // namespace

async::Task<Status> FiledHistory::load() {
    KVSTORE_CO_TRY(const auto stored,
                   co_await engine_.load(storage::Table::kMeta, Bytes(kFiledKey)));
    if (log_ != nullptr) {
        KVSTORE_CO_TRY_OK(co_await log_->recover());  // a crash may have left files without a row
    }
    if (!stored) {
        co_return Status();
    }
    KVSTORE_ASSERT(log_ != nullptr);
    KVSTORE_CO_TRY(filed_after_, decode_filed_after(*stored));
    if (state_.history_ms != 0 &&
        std::max(log_->last(), state_.compacted_revision) != state_.revision) {
        co_return Status(Code::kCorruption,
                         "the last revision of the history differs from that of the shard");
    }
    co_return Status();
}

void FiledHistory::begin() {
    KVSTORE_ASSERT(is_due());
    const bool has_older = state_.compacted_revision < state_.revision;
    if (!has_older && state_.history_ms != 0 && state_.revision != Revision()) {
        engine_.erase_range(storage::Table::kLog, {}, {});
        engine_.erase_range(storage::Table::kIndex, {}, {});
    }
    filed_after_ = has_older ? state_.revision : Revision();
    put_filed_after(engine_, *filed_after_);
    log_->raise_floor(state_.revision, state_.last_stamp.milliseconds());
}

void FiledHistory::append_large(const storage::history::Entry& entry) {
    log_->raise_floor(state_.compacted_revision, state_.last_stamp.milliseconds());
    log_->append_large(entry);
}

void FiledHistory::append_patch(const storage::history::Entry& entry,
                                std::size_t body_size,
                                storage::Splices splices) {
    KVSTORE_ASSERT(state_.level >= kPatchLevel);
    log_->raise_floor(state_.compacted_revision, state_.last_stamp.milliseconds());
    log_->append_patch(entry, body_size, splices);
}

void FiledHistory::append_elements(ByteView page_key, ByteView records) {
    if (state_.history_ms == 0 || !filed_after_) {
        return;
    }
    Record record;
    record.kind = ValueKind::kPage;
    record.version = state_.last_stamp;
    record.create_revision = record.mod_revision = state_.revision;
    record.version_count = 1;
    const RecordHead head(record);
    storage::history::Entry entry;
    entry.kind = static_cast<std::uint8_t>(Change::Kind::kPut);
    entry.revision = state_.revision;
    entry.time_ms = state_.last_stamp.milliseconds();
    entry.key = page_key;
    entry.head = head.bytes();
    entry.tail = records;
    append(entry);
}

void FiledHistory::append_unknown_elements(ByteView owner) {
    Bytes page_key;
    make_page_key(owner, kElementsPage, page_key);
    append_elements(page_key, kUnknownElements);
}

void FiledHistory::store() {
    if (!filed_after_) {
        return;
    }
    if (is_floor_due()) {
        log_->raise_floor(state_.compacted_revision, state_.last_stamp.milliseconds());
    }
    if (*filed_after_ != Revision() && state_.compacted_revision >= *filed_after_) {
        engine_.erase_range(storage::Table::kLog, {}, {});
        engine_.erase_range(storage::Table::kIndex, {}, {});
        filed_after_ = Revision();
        put_filed_after(engine_, Revision());
    }
    log_->end_piece();
}

}  // namespace kvstore::mvcc::internal
