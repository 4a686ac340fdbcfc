#include "mvcc/internal/reading.h"

#include "base/coding.h"
#include "mvcc/internal/entries.h"
#include "mvcc/page_key.h"

namespace kvstore::mvcc::internal {
namespace {

using storage::Table;

Result<ByteView> read_logged_record(storage::View& view,
                                    ByteView key,
                                    LogPosition position,
                                    Bytes& scratch) {
    make_log_key(position, scratch);
    ByteView value;
    KVSTORE_TRY(const bool found, view.find(Table::kLog, scratch, &value));
    if (!found) {
        return corruption("the index refers to a change that is not in the log, for key", key);
    }
    const auto entry = decode_log_entry(value);
    if (!entry || entry->key != key || entry->kind != Change::Kind::kPut) {
        return corruption("the log and the index disagree about a change of key", key);
    }
    return entry->stored;
}

}  // namespace

Result<ShardState> read_state(storage::View& view) {
    ByteView value;
    KVSTORE_TRY(const bool found, view.find(Table::kMeta, kStateKey, &value));
    if (!found) {
        return ShardState();
    }
    KVSTORE_TRY(StoredState stored, decode_state(value));
    if (stored.state.level >= kCollectionLevel) {
        KVSTORE_TRY(const bool has_hidden, view.find(Table::kMeta, kHiddenKey, &value));
        if (has_hidden) {
            KVSTORE_TRY(stored.state.hidden, decode_hidden(value));
        }
    }
    return stored.state;
}

Result<Revision> decode_filed_after(ByteView stored) {
    Decoder decoder(stored);
    const Revision revision(decoder.varint());
    if (!decoder.at_end()) {
        return Status(Code::kCorruption, "the first revision of the history files is unreadable");
    }
    return revision;
}

Result<std::optional<Revision>> read_filed_after(storage::View& view) {
    ByteView stored;
    KVSTORE_TRY(const bool found, view.find(Table::kMeta, kFiledKey, &stored));
    if (!found) {
        return std::optional<Revision>();
    }
    KVSTORE_TRY(const Revision revision, decode_filed_after(stored));
    return std::optional(revision);
}

Status check_in_tables(storage::View& view, const ShardState& state, Revision as_of) {
    KVSTORE_TRY_OK(check_retained(state, as_of));
    KVSTORE_TRY(const auto filed_after, read_filed_after(view));
    if (filed_after && *filed_after < state.revision && as_of < state.revision) {
        return {Code::kUnimplemented,
                "this shard's history is stored in files, which a view cannot read"};
    }
    return {};
}

Status check_changes_retained(Revision compacted, Revision from) {
    if (from <= compacted) {
        return {Code::kCompacted,
                "changes from revision " + std::to_string(from.value()) +
                    " on are no longer retained; the oldest is " +
                    std::to_string(compacted.value() + 1)};
    }
    return {};
}

Status check_retained(const ShardState& state, Revision as_of) {
    if (as_of > state.revision) {
        return {Code::kFutureRevision,
                "revision " + std::to_string(as_of.value()) +
                    " does not exist yet; the latest is " + std::to_string(state.revision.value())};
    }
    if (as_of < state.compacted_revision) {
        return {Code::kCompacted,
                "revision " + std::to_string(as_of.value()) +
                    " is no longer retained; the oldest is " +
                    std::to_string(state.compacted_revision.value())};
    }
    return {};
}

Result<PastRecord> read_past(
    storage::View& view, storage::Cursor& index, ByteView key, Revision as_of, Bytes& scratch) {
    make_index_key(key, as_of, scratch);
    index.seek(scratch);
    const ByteView prefix = ByteView(scratch).substr(0, scratch.size() - sizeof(std::uint64_t));
    if (!index.valid() || !is_index_key_of(index.key(), prefix)) {
        KVSTORE_TRY_OK(index.status());
        return PastRecord();
    }
    const Revision revision = index_key_revision(index.key());
    const auto entry = decode_index_entry(index.value());
    if (!entry) {
        return corruption("unreadable index entry of key", key);
    }
    switch (entry->kind) {
        case IndexEntry::Kind::kDelete: return PastRecord{.answer = PastRecord::Answer::kAbsent};
        case IndexEntry::Kind::kBase:
            return PastRecord{.answer = PastRecord::Answer::kRecord, .stored = entry->stored};
        case IndexEntry::Kind::kPut: break;
    }
    const LogPosition position{.revision = revision, .number = entry->number};
    KVSTORE_TRY(const ByteView stored, read_logged_record(view, key, position, scratch));
    return PastRecord{.answer = PastRecord::Answer::kRecord, .stored = stored};
}

Result<ExpiryEntry> read_expiry_key(ByteView expiry_key) {
    if (const auto entry = parse_expiry_key(expiry_key)) {
        return *entry;
    }
    return corruption("unreadable expiry entry", expiry_key);
}

Result<std::uint64_t> count_expired(storage::View& view,
                                    const ShardState& state,
                                    std::uint64_t now_ms) {
    const auto cursor = view.cursor(Table::kExpiry);
    std::uint64_t count = 0;
    for (cursor->seek({}); cursor->valid(); cursor->next()) {
        KVSTORE_TRY(const ExpiryEntry entry, read_expiry_key(cursor->key()));
        if (entry.expires_at_ms > now_ms) {
            break;
        }
        count += is_page_key(entry.key) ? 0U : 1U;
    }
    KVSTORE_TRY_OK(cursor->status());
    if (count > state.key_count) {
        return Status(Code::kCorruption, "more expiry entries than keys");
    }
    return count;
}

}  // namespace kvstore::mvcc::internal
