// Programs are commands that only their front end understands, such as Lua scripts. A shard's leader
// has it run them, and logs what they have changed. docs/internals/programs.md has the protocol.
//
//     batch    each program behind its length
//     replies  for each of the first programs an Ending (1 byte), and the reply behind its length
//
// The programs behind the last reply have not run, and their sender sends them again.
#pragma once

#include <cstdint>

#include "async/sync.h"
#include "base/bytes.h"
#include "mvcc/programs/workspace.h"

namespace kvstore::replication {

enum class Ending : std::uint8_t {
    kDone = 1,
    kReplyLost = 2,         // done, but the reply was too large to be kept for this retry
    kNeedsOtherShards = 3,  // nothing was done; always the last
    kRefused = 4,           // nothing was done; the reply is the fields of a Status
    kStaged = 5,            // only in the ledger: see programs/staged_replies.h
};

// The `delta` of a kRun whose outcome must be logged even if nothing is written, since another
// attempt of the request may still arrive.
inline constexpr std::int64_t kAlwaysLogged = 1;

// Runs on  One core. Calls overlap, since a workspace on a fiber may wait.
class ProgramRunner {
public:
    // Appends the reply. A program that fails rolls its writes back itself. If the workspace has
    // stopped, the caller discards both. `program` may be any bytes.
    // A program that only reads collections may run on any thread.
    virtual void run(ByteView program, mvcc::Workspace& workspace, Bytes& reply) = 0;
    // A guess at the first key that it reads. `program` may be any bytes.
    [[nodiscard]] virtual ByteView likely_key(ByteView program) const = 0;
    // Callers are inside it.
    [[nodiscard]] virtual async::Gate& gate() = 0;

protected:
    ~ProgramRunner() = default;
};

// What a leader needs from the layers above.
struct ProgramSite {
    ProgramRunner* runner = nullptr;  // null: the node starts or stops
    Bytes from{};                     // the shard's range
    Bytes to{};
};

}  // namespace kvstore::replication
