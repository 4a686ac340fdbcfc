// How the ends of keys travel. A client names a span or a date; the node that it asks passes on
// what was named, and the leader makes it a moment of the shard's time when it proposes.
//
// Between nodes a command has the form that a leader of release 0.1.0 understands: every end
// is a date (ExpiryMode::kAt), by the clock of the node that sends it. The rest stands where
// that release keeps what it finds and does not look:
//   - the command's stamp is the sender's clock, so a span is the difference of the two;
//   - the lease says whether a date was named (mvcc::lease_of_wall_time()).
// Release 0.1.0 sends no stamp, and dates alone. The time until then, by this node's clock,
// is the span that is taken.
#pragma once

#include <cstdint>
#include <optional>

#include "mvcc/command.h"
#include "replication/replica/shard_clock.h"

namespace kvstore::replication {

[[nodiscard]] inline bool names_end(const mvcc::Operation& operation) {
    return operation.expiry_mode >= mvcc::ExpiryMode::kAt &&
           operation.kind != mvcc::OperationKind::kGet;
}

// For the leader: makes the end that was named a moment of the shard's time, whose `now_ms` is
// the stamp of the command. One whose lease says already what was named stays as it is.
void settle_end(mvcc::Operation& operation, std::uint64_t now_ms, const ShardClock& clock);
void settle_end(mvcc::Operation& operation,
                std::uint64_t now_ms,
                std::uint64_t wall_ms,
                std::int64_t ahead_ms);
void settle_ends(mvcc::Command& command, const ShardClock& clock);
// Nullopt: `operation` names no end.
[[nodiscard]] inline std::optional<mvcc::Operation> with_settled_end(
    const mvcc::Operation& operation, std::uint64_t now_ms, const ShardClock& clock) {
    std::optional<mvcc::Operation> settled;
    if (names_end(operation)) {
        settled = operation;
        settle_end(*settled, now_ms, clock);
    }
    return settled;
}

// Whether a key still ends at the date that its record remembers, where the shard's time is
// `ahead_ms` ahead. A leader of release 0.1.0 gives a key another end and leaves the date.
[[nodiscard]] bool ends_at(std::uint64_t date_ms,
                           std::uint64_t expires_at_ms,
                           std::int64_t ahead_ms);

// For the way to a leader on another node. `now_ms` is the sender's clock.
void pack_end(mvcc::Operation& operation, std::uint64_t now_ms);
void pack_ends(mvcc::Command& command, std::uint64_t now_ms);
// Encodes the command with packed ends.
[[nodiscard]] Bytes encode_for_leader(const mvcc::Command& command, std::uint64_t now_ms);

// Undoes pack_ends(), so that settle_ends() can follow; also for a command of release
// 0.1.0. `wall_ms` is this node's clock.
void unpack_ends(mvcc::Command& command, std::uint64_t wall_ms);

}  // namespace kvstore::replication
