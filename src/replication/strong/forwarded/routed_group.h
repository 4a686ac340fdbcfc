// The way to a shard from this node, for those who do not care where it is: what the replica here
// may not propose, or where there is none, is proposed where the leader is, and the outcome comes
// back as if it had been here.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "async/sync.h"
#include "async/task.h"
#include "base/bytes.h"
#include "base/id.h"
#include "base/status.h"
#include "replication/local_group.h"
#include "replication/strong/forwarded/write_forwarder.h"
#include "replication/strong/forwarded/write_server.h"
#include "replication/strong/leader_finder.h"
#include "replication/strong/raft_group.h"
#include "rpc/transport.h"

namespace kvstore::replication {

// Lifetime    Owned by the core's routes. finish() before destruction, or is_idle().
// Runs on     One core.
// Invariants  commands that wait, or may be tried again, are in the order in which they were
//             proposed, and nothing overtakes them
class RoutedGroup final : public LocalGroup, private LeaderWatcher {
public:
    RoutedGroup(RouteShared& shared, ShardId shard);
    RoutedGroup(const RoutedGroup&) = delete;
    RoutedGroup& operator=(const RoutedGroup&) = delete;
    ~RoutedGroup() override;

    // ---- Group ----

    [[nodiscard]] bool has_replica() const override { return replica_ != nullptr; }
    Status propose(const mvcc::Operation& operation, Proposal* proposal) override;
    Status propose(const mvcc::Command& command, Proposal* proposal) override;
    std::size_t propose_run(std::span<const mvcc::Operation> operations,
                            Proposal* proposal) override;
    async::Task<Result<Bytes>> ask(Bytes request, AskWhom whom, async::Deadline deadline) override;
    [[nodiscard]] bool can_read_now() const override {
        return replica_ != nullptr && replica_->can_read_now();
    }
    async::Task<Status> wait_for_command() override { return replica_->wait_for_command(); }
    [[nodiscard]] bool can_read_in_outcomes() const override {
        return leads_here() && replica_->can_read_in_outcomes();
    }
    async::Task<Status> read_barrier(async::Deadline deadline) override;
    [[nodiscard]] Index readable_index() const override {
        return replica_ != nullptr ? replica_->readable_index() : Index();
    }
    [[nodiscard]] std::optional<std::uint64_t> find_pending_renewal(
        Expired what, ByteView key, std::uint64_t expired_ms) override {
        return replica_ != nullptr ? replica_->find_pending_renewal(what, key, expired_ms)
                                   : std::nullopt;
    }
    [[nodiscard]] bool is_in_outcome() const override {
        return replica_ != nullptr && replica_->is_in_outcome();
    }
    [[nodiscard]] Duration staleness() const override {
        return replica_ != nullptr ? replica_->staleness() : Duration::max();
    }
    async::Task<Status> wait_applied(Revision revision, async::Deadline deadline) override;
    [[nodiscard]] std::uint64_t now_ms() const override {
        return replica_ != nullptr ? replica_->now_ms() : shared_.clock.wall_ms();
    }
    [[nodiscard]] std::int64_t ahead_ms() const override {
        return replica_ != nullptr ? replica_->ahead_ms() : 0;
    }
    [[nodiscard]] mvcc::Shard& shard() override;
    [[nodiscard]] async::Gate& gate() override;
    // A route can end while a read waits, so the replica itself serves these.
    async::Task<Result<LoadedRecord>> load(Bytes key, std::uint64_t now_ms, Bytes* stored) override;
    async::Task<Status> read(ViewWork work) override;
    async::Task<Result<mvcc::ScanPage>> scan_past(mvcc::ScanRequest request,
                                                  async::Deadline deadline) override;
    async::Task<Result<std::vector<mvcc::Change>>> changes(
        Revision from,
        std::size_t bytes_max,
        mvcc::Previous previous,
        const mvcc::WantedStrings* strings) override {
        return replica_ != nullptr ? replica_->changes(from, bytes_max, previous, strings)
                                   : LocalGroup::changes(from, bytes_max, previous, strings);
    }
    async::Task<Status> wait_for_revision(Revision revision, async::Deadline deadline) override {
        return replica_ != nullptr ? replica_->wait_for_revision(revision, deadline)
                                   : LocalGroup::wait_for_revision(revision, deadline);
    }
    void note_damage(const Status& why) override;
    [[nodiscard]] NodeId known_leader() const override;
    void show_in(const std::shared_ptr<Window>& window) override;
    [[nodiscard]] const Status& health() const override;
    [[nodiscard]] bool has_sound_state() const override {
        return replica_ == nullptr || replica_->has_sound_state();
    }

    // ---- for the routes ----

    // The replica on this node, which takes part in its group already; null: there is none (any
    // more). What is under way in the one before is told by it.
    void set_replica(RaftGroup* replica);
    [[nodiscard]] RaftGroup* replica() const { return replica_; }
    [[nodiscard]] WriteServer& write_server() { return write_server_; }
    // Why the replica that should be here is none: the answer where no other node has one.
    void set_damage(Status why) { damage_ = std::move(why); }

    // Tries again what waits for a leader, and gives up what has waited too long.
    void tick();
    // Refuses what waits, and what comes, with `why`. Requires: `why` has no effect.
    void refuse(Status why);
    // Nothing is under way.
    [[nodiscard]] bool is_idle() const;
    // Requires: refuse() was called, and ticks go on.
    // Suspends: until what is under way has been told, or `deadline`; what is left then is told as
    //           unknown. A little longer while somebody asks.
    async::Task<void> finish(async::Deadline deadline);

private:
    class Question;
    struct Asked;

    // How long one node has for an answer before another is asked.
    static constexpr Duration kAskPatience = std::chrono::seconds(2);

    // ---- commands ----
    // The clock by which ends of keys are sent to a leader.
    [[nodiscard]] std::uint64_t sending_ms() const;
    [[nodiscard]] bool leads_here() const;
    Status forward(Bytes command, WriteForwarder::Kind kind, Proposal* proposal);
    [[nodiscard]] Status check_somewhere();
    void on_leader_change() override;
    void take_back(std::vector<ReturnedCommand> commands) override;
    void publish_leader();

    // ---- questions ----
    async::Task<Result<Bytes>> ask_inside(Bytes request, AskWhom whom, async::Deadline deadline);
    async::Task<Result<Bytes>> ask_each_follower(Bytes request, async::Deadline deadline);
    [[nodiscard]] std::optional<KnownLeader> choose_node(AskWhom whom);
    async::Task<Result<Bytes>> ask_node(KnownLeader to, Bytes* request, async::Deadline deadline);
    // Lets go those who ask a leader that another has followed.
    void give_up_questions();

    RouteShared& shared_;
    ShardId shard_;
    RaftGroup* replica_ = nullptr;
    // The same when there are no other nodes: everything goes straight to it.
    RaftGroup* only_replica_ = nullptr;
    std::shared_ptr<Window> window_;  // of whichever replica is here
    Status damage_;
    LeaderFinder finder_;
    async::Event progress_;  // another leader may be known, or time has passed
    WriteForwarder forwarder_;
    WriteServer write_server_;

    std::size_t next_replica_ = 0;               // to ask
    std::vector<std::shared_ptr<Asked>> asked_;  // a leader
    async::Gate asking_;
    async::Gate no_replica_gate_;  // closed
    bool is_refusing_ = false;
    Status refusal_;
};

}  // namespace kvstore::replication
