// Says in a log entry which of its commands other nodes have forwarded, so that a later leader can
// tell those nodes the outcomes. docs/internals/forwarded-writes.md has the format and the protocol.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/bytes.h"
#include "raft/types.h"
#include "replication/entry_payload.h"

namespace kvstore::replication {

// What a leader knows of one sender. Each attempt of a command has its own sequence number.
struct SenderProgress {
    // Whether a command whose outcome the sender lacks may have been refused or lost. A retry of it
    // could then follow a later command.
    [[nodiscard]] bool has_gap() const { return gap_end > acknowledged; }

    std::uint64_t id = 0;
    std::uint64_t acknowledged = 0;  // the sender needs no outcome below this number
    std::uint64_t gap_end = 0;       // follows the last number that was refused or not received
};

struct CommandOrigin {
    const SenderProgress* sender = nullptr;
    std::uint64_t sequence = 0;
    bool is_program = false;  // the outcome of its entry is not what its sender waits for
};

// Consecutive commands of an entry, with consecutive numbers of one sender.
struct OriginRun {
    std::uint64_t position = 0;  // of the first, in the entry
    std::uint64_t count = 0;
    std::uint64_t sender = 0;
    std::uint64_t sequence = 0;  // of the first
    std::uint64_t acknowledged = 0;
    bool has_gap = false;
    bool is_program = false;
};

// The origins of the entry that is being built.
class EntryOrigins {
public:
    [[nodiscard]] bool empty() const { return runs_.empty(); }
    // Requires: positions rise.
    void add(std::size_t position, const CommandOrigin& origin);
    // Makes the payload of `command` with these origins, and forgets them.
    // Requires: `command` is not in the arena.
    [[nodiscard]] raft::Payload seal(PayloadArena& arena, ByteView command);

private:
    std::vector<OriginRun> runs_;
};

// Reads what peek_origins() has returned.
// Returns: false unless the runs are in order, and within `command_count`.
[[nodiscard]] bool decode_origins(ByteView origins,
                                  std::size_t command_count,
                                  std::vector<OriginRun>& runs);

}  // namespace kvstore::replication
