// Keeps the stamp rows of linked keys, for local writes and for merges.
#pragma once

#include <optional>

#include "base/status.h"
#include "mvcc/internal/key_operations.h"
#include "mvcc/link/link_stamp.h"
#include "mvcc/shard_state.h"

namespace kvstore::mvcc::internal {

enum class WriteKind : std::uint8_t {
    kWrite,
    kExpiry,
    kSameDate,  // the expiry is set to the date that it had
    kNewTtl,    // the value stays
};

// Lifetime    Owned by the RecordWriter that is its store.
// Invariants  a linked key and its stamp row change in the same revision
class StampWriter {
public:
    StampWriter(RecordStore& store, const ShardState& state, const LinkRules& rules)
        : store_(store), state_(state), rules_(rules) {}

    // Follows a put of `written`, or an erasure if that is null. It reads no bytes of `old`.
    void on_write(ByteView key, const Found& old, const Record* written, WriteKind kind) {
        if (!rules_.empty()) [[unlikely]] {
            stamp_local_write(key, old, written, kind);
        }
    }
    // The first error of on_write() since the last call: kCorruption, kIoError.
    [[nodiscard]] bool has_failed() const { return !failure_.ok(); }
    Status take_failure() { return std::exchange(failure_, Status()); }

    // Applies a kLinkMerge. Views in `result` last until the next call.
    // Errors: kCorruption, kIoError.
    Status merge(const Operation& operation, OperationResult& result);

private:
    void stamp_local_write(ByteView key, const Found& old, const Record* written, WriteKind kind);
    [[nodiscard]] LinkStamp next_stamp(const std::optional<LinkStamp>& replaced) const;
    // Leaves the row in `row_`.
    Result<std::optional<StoredStamp>> load(ByteView key);
    Status store_stamp(ByteView key, const LinkStamp& stamp);
    void store_row(ByteView value);
    Status store_conflict(ByteView key, LinkConflict conflict);
    // Writes the key's present state again, with `stamp`.
    Status keep_under(ByteView key, LinkStamp stamp);
    Status refuse_merge(ByteView key,
                        const std::optional<StoredStamp>& stored,
                        const LinkStamp& current,
                        const LinkStamp& arriving,
                        OperationResult& result);
    // Returns: false if the operation is malformed.
    Result<bool> store_merged(const Operation& operation, const LinkStamp& stamp);

    RecordStore& store_;
    const ShardState& state_;
    const LinkRules& rules_;
    bool is_merging_ = false;
    Status failure_;
    Bytes row_key_;
    Found row_;
    Bytes encoded_;
};

}  // namespace kvstore::mvcc::internal
