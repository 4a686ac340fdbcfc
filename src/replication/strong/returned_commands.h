// The commands that a replica took as leader, and that will never be applied because it lost that
// role. Those of its own route go back there, to be sent to the next leader. The others fail.
#pragma once

#include <cstdint>
#include <vector>

#include "base/bytes.h"
#include "base/status.h"
#include "mvcc/command.h"
#include "replication/group.h"
#include "replication/replica/group_shared.h"

namespace kvstore::replication {

// Lifetime  hand_back() before destruction.
// Runs on   The core of the group.
class ReturnedCommands {
public:
    // `route` may be null: all commands fail.
    explicit ReturnedCommands(LeaderWatcher* route) : route_(route) {}
    ReturnedCommands(const ReturnedCommands&) = delete;
    ReturnedCommands& operator=(const ReturnedCommands&) = delete;
    ~ReturnedCommands();

    // These take commands in the order in which they were proposed, and call no proposal.
    // `proposal` is the one that waited for the whole entry, and may be null.
    void add_entry(ByteView payload, Proposal* proposal);
    // For a command whose ends are not settled yet. `now_ms` is as for encode_for_leader().
    void add_waiting(const mvcc::Command& command, Proposal* proposal, std::uint64_t now_ms);

    [[nodiscard]] bool has_routed() const { return !routed_.empty(); }
    // Requires: `why` has no effect.
    void hand_back(const Status& why);

private:
    [[nodiscard]] bool goes_back(const Proposal* proposal) const {
        return route_ != nullptr && proposal != nullptr && proposal->is_routed;
    }
    void add_bundle(ByteView bundle, Proposal* proposal);

    LeaderWatcher* const route_;
    std::vector<ReturnedCommand> routed_;
    std::vector<Proposal*> failed_;  // once for each command; may hold null
};

}  // namespace kvstore::replication
