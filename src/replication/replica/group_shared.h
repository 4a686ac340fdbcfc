// The surroundings of a core's groups, and the bounds that hold for all of them together.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "async/sync.h"
#include "base/bytes.h"
#include "base/id.h"
#include "base/level.h"
#include "base/status.h"
#include "env/env.h"
#include "raft/messages.h"
#include "replication/metrics.h"
#include "replication/node_clock.h"
#include "replication/node_count.h"
#include "replication/raft_timing.h"
#include "replication/replica/log/log_tail.h"
#include "replication/replica/log/raft_log.h"
#include "storage/wal/wal.h"

namespace kvstore::replication {

class RaftGroup;
class ShardPolicy;

// Where a group's messages go. Null for a node that is alone.
//
// Runs on   The core of the group, from inside its calls; may not call back into it.
class RaftLink {
public:
    virtual ~RaftLink() = default;
    // May be lost.
    virtual void send(const raft::Message& message) = 0;
    // Streams the shard's state to message.to. RaftGroup::on_snapshot_sent() follows, later.
    virtual void send_snapshot(RaftGroup& group, const raft::Message& message) = 0;
    // The replica is no good any more.
    virtual void on_quarantine(RaftGroup& group) = 0;
};

class Proposal;

struct ReturnedCommand {
    Bytes encoded;  // as encode_for_leader()
    Proposal* proposal = nullptr;
};

// The route of a replica.
//
// Runs on   The core of the group, from inside its calls; may not call back into it.
class LeaderWatcher {
public:
    // Another member leads, or none. Also when the first entry of a term has been applied.
    virtual void on_leader_change() = 0;
    // The replica will never apply these. They precede all commands that it has returned before.
    virtual void take_back(std::vector<ReturnedCommand> commands) = 0;

protected:
    ~LeaderWatcher() = default;
};

// Shared by the groups of one core.
struct GroupShared {
    env::Env& env;
    NodeClock& clock;
    NodeId self{1};
    std::uint64_t incarnation = 0;  // rises with every start of the node
    RaftTiming timing{};
    RaftLink* link = nullptr;       // null: no peers
    ShardPolicy* policy = nullptr;  // null: the node starts or stops
    storage::Wal* wal = nullptr;    // null: durability is `memory`
    storage::Durability durability = storage::Durability::kAlways;
    NodeCount proposal_bytes{};
    std::size_t proposal_bytes_max = 0;
    std::size_t gathered_bytes = 0;  // of entries that go to the log at the end of this turn
    LogTailBudget log_tails{};
    KeptBudget kept{};  // beyond that
    // A new group's log begins here.
    Index first_index{1};
    Term first_term{1};
    Revision first_revision{1};
    std::uint64_t withdrawals = 0;          // rises when a group ends its part (node_watch.h)
    std::uint64_t free_bytes = UINT64_MAX;  // on the disk, measured once a second
    Level level = kFirstLevel;              // of the cluster (Host::set_level())
    // Set when a leader contradicts entries that are committed here (history_check.h). From then on
    // no group takes messages and no replica is dropped: this disk may hold the only copy.
    Status contradiction{};
    // Every replica begins as the only member of its group (replication/host/survivor.h).
    bool is_survivor = false;
    // The groups that need the next tick. The others get only one in `idle_slowdown`.
    std::set<GroupId> active{};
    std::uint32_t idle_slowdown = 1;

    // Whether the log takes another entry of a usual size. Errors: as storage::Wal::check_append().
    [[nodiscard]] Status log_health() const;
    [[nodiscard]] bool is_log_full() const { return log_health().code() == Code::kDiskFull; }
    std::optional<GroupInstruments> instruments{};  // nullopt: not measured
    // A page of the past joins the clients' budget only when it is whole, so few are built at once.
    std::shared_ptr<async::Semaphore> past_pages =
        std::make_shared<async::Semaphore>(env.scheduler, 4);
    std::uint64_t command_bytes_max = UINT64_MAX;  // see Thresholds
    std::size_t outcome_bytes = 0;                 // of the groups' outcome caches
};

// Whether one group needs every tick.
class GroupActivity {
public:
    GroupActivity(GroupShared& shared, GroupId id) : shared_(shared), id_(id) {}

    void mark_active() {
        if (!is_active_) [[unlikely]] {
            is_active_ = true;
            shared_.active.insert(id_);
        }
    }
    // Requires: the host has emptied GroupShared::active.
    void begin_tick(bool needs_next) {
        is_active_ = false;
        if (needs_next) {
            mark_active();
        }
    }

    [[nodiscard]] bool is_active() const { return is_active_; }
    // How many times less often than usual the group has to be checked.
    [[nodiscard]] std::uint32_t slowdown() const { return is_active_ ? 1 : shared_.idle_slowdown; }

private:
    GroupShared& shared_;
    GroupId id_;
    bool is_active_ = false;
};

}  // namespace kvstore::replication
