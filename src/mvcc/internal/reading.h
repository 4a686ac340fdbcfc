// Reading the tables of a view: the state, and what a key was at a revision.
#pragma once

#include <optional>

#include "base/bytes.h"
#include "base/id.h"
#include "base/status.h"
#include "mvcc/internal/keys.h"
#include "mvcc/scan_request.h"
#include "mvcc/shard_state.h"
#include "storage/engine.h"

namespace kvstore::mvcc::internal {

// The state that stands beside the view's records; that of an empty shard where there is none.
// Errors: kCorruption, kIoError.
Result<ShardState> read_state(storage::View& view);

// Errors: kCorruption.
Result<ExpiryEntry> read_expiry_key(ByteView expiry_key);
// How many keys have expired but are still stored. Errors: kCorruption, kIoError.
Result<std::uint64_t> count_expired(storage::View& view,
                                    const ShardState& state,
                                    std::uint64_t now_ms);

// The revision after which history stands in files; nullopt: all of it stands in the tables.
// Errors: kCorruption, kIoError.
Result<std::optional<Revision>> read_filed_after(storage::View& view);
Result<Revision> decode_filed_after(ByteView stored);

// As Shard::scan(), without the records that only the files have.
Result<ScanPage> scan_tables(storage::View& view, const ScanRequest& request);

// Errors: kUnimplemented: the tables alone do not show that revision. kCorruption, kIoError.
Status check_in_tables(storage::View& view, const ShardState& state, Revision as_of);

// Errors: kCompacted.
Status check_changes_retained(Revision compacted, Revision from);
// Errors: kCompacted, kFutureRevision.
Status check_retained(const ShardState& state, Revision as_of);

// What the index says of a key at a revision.
struct PastRecord {
    enum class Answer : std::uint8_t {
        kUnchanged,  // nothing: kCurrent's record if it is that old, or else absent
        kAbsent,
        kRecord,
    };
    Answer answer = Answer::kUnchanged;
    ByteView stored{};  // kRecord: until the next call with the same cursor or view
};

// Moves `index`, a cursor of kIndex. `scratch` is overwritten.
// Errors: kCorruption, kIoError.
Result<PastRecord> read_past(
    storage::View& view, storage::Cursor& index, ByteView key, Revision as_of, Bytes& scratch);

}  // namespace kvstore::mvcc::internal
