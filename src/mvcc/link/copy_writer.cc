#include "mvcc/link/copy_writer.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/coding.h"
#include "base/fields.h"
#include "collection/collection.h"
#include "collection/header.h"
#include "collection/restored_header.h"
#include "mvcc/internal/key_operations.h"
#include "mvcc/page_key.h"

namespace kvstore::mvcc {

Operation copy_cursor(ByteView prefix, std::uint64_t expected, ByteView cursor) {
    return {.kind = OperationKind::kCopyCursor,
            .key = prefix,
            .argument = cursor,
            .delta = static_cast<std::int64_t>(expected)};
}

Operation copy_key(const LinkMerge& row) {
    Operation operation = merge_operation(row);
    operation.kind = OperationKind::kCopyKey;
    return operation;
}

Operation copy_pages(ByteView key, ByteView pages, StagedPart part) {
    return {.kind = OperationKind::kCopyPages,
            .key = key,
            .argument = pages,
            .delta = static_cast<std::int64_t>(part)};
}

namespace internal {
namespace {

// Applies one operation.
class CopyWriter {
public:
    CopyWriter(RecordStore& store, const LinkRules& rules, const Operation& operation)
        : store_(store), rules_(rules), operation_(operation), key_(operation.key) {}

    Result<Code> run() {
        if (key_.size() > kCollectionKeyBytesMax) {
            return Code::kInvalidArgument;
        }
        if (!rules_.is_ordered_copy(key_)) {
            return Code::kNotFound;
        }
        if (operation_.kind == OperationKind::kCopyCursor) {
            return write_cursor();
        }
        return operation_.kind == OperationKind::kCopyPages ? stage_pages() : write_key();
    }
    [[nodiscard]] bool has_written() const { return has_written_; }

private:
    Result<Code> write_cursor() {
        KVSTORE_TRY_OK(find_row(kCursorPage));
        const std::uint64_t id = row_.exists ? Decoder(row_.record.value).varint() : 0;
        if (id != static_cast<std::uint64_t>(operation_.delta)) {
            return Code::kConflict;
        }
        put_row(operation_.argument);
        return Code::kOk;
    }

    Result<Code> stage_pages() {
        const std::optional<WholeCollection> sent = decode_collection();
        const std::uint64_t id = sent ? collection::id_of(sent->header) : 0;
        KVSTORE_TRY_OK(store_.look_up(key_, found_));
        if (!sent || id == 0 || id == pages_id_of(found_.record)) {
            return Code::kInvalidArgument;
        }
        // Once the marker has expired, some of the earlier pages may be gone.
        KVSTORE_TRY_OK(find_row({.id = id, .number = 0}));
        if (row_.exists ? !row_.present
                        : operation_.delta != static_cast<std::int64_t>(StagedPart::kFirst)) {
            return Code::kInvalidArgument;
        }
        put_row({}, store_.now_ms() + kStagedPagesKeptMs);
        KVSTORE_TRY_OK(write_pages(id, *sent));
        return Code::kOk;
    }

    Result<Code> write_key() {
        std::optional<StoredStamp> arriving = decode_stamp(operation_.condition.value, Revision());
        if (!arriving || operation_.delta < 0 ||
            operation_.delta > static_cast<std::int64_t>(ValueKind::kStream)) {
            return Code::kInvalidArgument;
        }
        LinkStamp& stamp = arriving->stamp;
        KVSTORE_TRY_OK(find_row(kStampPage));
        const std::optional<StoredStamp> stored =
            row_.exists ? decode_stamp(row_.record.value, row_.record.mod_revision) : std::nullopt;
        KVSTORE_TRY_OK(store_.look_up(key_, found_));
        const std::optional<LinkStamp> current =
            stamp_of(found_.exists ? &found_.record : nullptr, stored, rules_.site);
        const bool has_same_stamp =
            current && current->id == stamp.id && current->is_deleted == stamp.is_deleted;
        if (stamp.is_deleted && has_same_stamp) {
            return Code::kOk;
        }
        if (stamp.is_deleted) {
            erase_key();
        } else {
            Record record;
            KVSTORE_TRY(const bool fits, make_record(record));
            if (!fits) {
                return Code::kInvalidArgument;
            }
            KVSTORE_TRY_OK(store_.look_up(key_, found_));
            if (has_same_stamp && has_record(record)) {
                return Code::kOk;
            }
            store_.put(key_, found_, record, Change::Cause::kNone);
        }
        // A site further on may compare stamps, and would refuse one that has not risen.
        if (current && (!stamp.beats(*current) || current->passed_time != 0)) {
            const std::uint64_t above = std::max(current->id.time, current->passed_time) + 1;
            stamp.passed_time = above > stamp.id.time ? above : 0;
        }
        KVSTORE_TRY_OK(find_row(kStampPage));
        put_row(encode_fields(stamp));
        return Code::kOk;
    }

    Status find_row(collection::PageAddress page) {
        make_page_key(key_, page, row_key_);
        return store_.look_up(row_key_, row_);
    }

    // Requires: find_row() was the last call to the store.
    void put_row(ByteView value, std::uint64_t expires_at_ms = 0) {
        Record record;
        record.kind = ValueKind::kPage;
        record.value = value;
        record.expires_at_ms = expires_at_ms;
        store_.put(row_key_, row_, record, Change::Cause::kNone);
        has_written_ = true;
    }

    // A key with a lease belongs to this site.
    void erase_key() {
        if (found_.exists && !is_lease(found_.record.lease)) {
            store_.erase(key_, found_, Change::Kind::kDelete, Change::Cause::kNone);
        }
    }

    [[nodiscard]] bool has_record(const Record& record) const {
        const Record& old = found_.record;
        return found_.exists && old.kind == record.kind && old.value == record.value &&
               old.lease == record.lease && (old.expires_at_ms == 0) == (record.expires_at_ms == 0);
    }

    [[nodiscard]] std::optional<WholeCollection> decode_collection() const {
        Result<WholeCollection> sent =
            decode_fields<WholeCollection>(operation_.argument, "a collection");
        return sent.ok() && sent->is_well_formed() ? std::optional(*std::move(sent)) : std::nullopt;
    }

    Status write_pages(std::uint64_t id, const WholeCollection& sent) {
        for (const auto& [number, node] : sent.pages) {
            KVSTORE_TRY_OK(find_row({.id = id, .number = number}));
            if (!node.empty()) {
                put_row(node);
            } else if (row_.exists) {
                store_.erase(row_key_, row_, Change::Kind::kDelete, Change::Cause::kNone);
            }
        }
        return {};
    }

    // Also writes the pages of a collection. Returns: whether it fits the key.
    Result<bool> make_record(Record& record) {
        record.kind = static_cast<ValueKind>(operation_.delta);
        record.value = operation_.argument;
        record.expires_at_ms =
            operation_.expiry_mode == ExpiryMode::kAt ? operation_.expires_at_ms : 0;
        record.lease = is_lease(operation_.lease) ? 0 : operation_.lease;
        if (!is_collection(record.kind)) {
            return true;
        }
        std::optional<WholeCollection> sent = decode_collection();
        if (!sent) {
            return false;
        }
        if (collection::id_of(sent->header) != 0) {
            KVSTORE_TRY(const bool fits, join_pages(*sent));
            if (!fits) {
                return false;
            }
            KVSTORE_TRY_OK(write_pages(collection::id_of(sent->header), *sent));
        }
        header_ = std::move(sent->header);
        record.value = header_;
        return true;
    }

    // Finds the pages that were not sent, and gives the header their id.
    // Returns: whether the collection has all its pages.
    Result<bool> join_pages(WholeCollection& sent) {
        const std::uint64_t id = collection::id_of(sent.header);
        const std::uint64_t old_id = pages_id_of(found_.record);
        if (old_id == id && (id & kResendMask) == 0) {
            return true;
        }
        if ((old_id & ~kResendMask) == id) {
            std::optional<Bytes> header = collection::restored_header(sent.header, old_id);
            sent.header = header.value_or(Bytes());
            return header.has_value();
        }
        KVSTORE_TRY_OK(find_row({.id = id, .number = 0}));
        if (old_id == id || (row_.exists && !row_.present)) {
            return false;
        }
        if (row_.exists) {
            store_.erase(row_key_, row_, Change::Kind::kDelete, Change::Cause::kNone);
            return true;
        }
        std::erase_if(sent.pages, [](const auto& page) { return page.second.empty(); });
        WholePages pages(sent);
        return collection::verify(sent.header, pages) == sent.pages.size();
    }

    RecordStore& store_;
    const LinkRules& rules_;
    const Operation& operation_;
    const ByteView key_;
    Found found_;
    Bytes header_;
    Bytes row_key_;
    Found row_;
    bool has_written_ = false;  // every operation that writes also puts a hidden row
};

}  // namespace

Status apply_to_copy(RecordStore& store,
                     const LinkRules& rules,
                     const Operation& operation,
                     OperationResult& result) {
    CopyWriter writer(store, rules, operation);
    KVSTORE_TRY(result.code, writer.run());
    // A watch joins only those parts of a transaction that report a change.
    result.changed = writer.has_written();
    return {};
}

}  // namespace internal
}  // namespace kvstore::mvcc
