// One attempt to run the programs of a batch.
#pragma once

#include <memory>

#include "base/bytes.h"
#include "mvcc/programs/workspace.h"
#include "replication/program_runner.h"
#include "replication/programs/leader_source.h"

namespace kvstore::replication {

struct Pass {
    std::unique_ptr<mvcc::Workspace> workspace;
    Bytes replies;  // of the first programs, whose writes the workspace has
    // What stopped the first program that has no reply.
    Obstacle obstacle = Obstacle::kNone;
};

enum class PassMode : std::uint8_t {
    // If a record is on the disk, nothing counts, and later programs run only to name theirs.
    kLookAhead,
    kUntilObstacle,
    // These two run only the first program.
    kFirst,
    kFirstAlone,  // on a fiber
};

// `batch` may be any bytes. Without a reply or an obstacle, it was malformed.
[[nodiscard]] Pass run_pass(ProgramRunner& runner,
                            LeaderSource& source,
                            ByteView batch,
                            PassMode mode);

// The replies as a retry of the request gets them: those that fit into one entry with `command`.
[[nodiscard]] Bytes replies_to_keep(ByteView replies, const mvcc::Command& command);

}  // namespace kvstore::replication
