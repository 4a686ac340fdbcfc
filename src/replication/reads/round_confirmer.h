// The ReadConfirmer of a core: it collects shards into rounds, and counts the replies for each.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "async/deadline.h"
#include "async/scheduler.h"
#include "async/task.h"
#include "base/id.h"
#include "base/status.h"
#include "base/time.h"
#include "env/timer.h"
#include "replication/reads/confirm_codec.h"
#include "replication/reads/read_confirmer.h"
#include "replication/reads/replica_directory.h"
#include "replication/reads/replica_waits.h"
#include "replication/reads/term_calls.h"
#include "replication/reads/waiter_lists.h"
#include "replication/replica/group_shared.h"
#include "replication/replica/published_consensus.h"
#include "rpc/transport.h"

namespace kvstore::replication {

// Lifetime    Owned by the core's host. stop() before destruction.
// Runs on     One core.
// Invariants  no request joins a round that has begun
//             each round in flight has an undecided shard, which awaits a reply
class RoundConfirmer final : public ReadConfirmer,
                             private TermReplySink,
                             private async::TurnEndHook {
public:
    // `transport` is null without peers, and `cores` without other cores.
    RoundConfirmer(const GroupShared& shared,
                   rpc::Messenger* transport,
                   std::shared_ptr<ReplicaWaits::ByCore> cores);

    void confirm(ShardId shard,
                 async::Deadline deadline,
                 ConfirmWaiter* waiter,
                 std::uint32_t tag) override;
    void cancel(const ConfirmWaiter* waiter) override { waiters_.cancel(waiter); }
    async::Task<Status> barrier(ShardId shard, async::Deadline deadline) override;

    [[nodiscard]] ReplicaDirectory& directory() { return directory_; }

    // Fails all requests, and later ones. Requires: this core's replicas have stopped.
    async::Task<void> stop();

private:
    // One shard of a round.
    struct Tally {
        ShardId shard;
        WaiterList waiters{};
        Term term{};
        NodeId leader{};
        Index commit{};         // as the leader reported it; 0 until then
        int missing_count = 0;  // of voters, for a majority
        int awaited_count = 0;  // of replies
        bool awaits_leader = false;
        bool has_unasked_voters = false;
        bool is_decided = false;
    };
    // A tally that needs some of these followers.
    struct Choice {
        std::uint32_t position = 0;
        VoterSet followers{};
    };
    struct Round {
        std::uint64_t number = 0;
        MonotonicTime began{};
        std::size_t undecided_count = 0;
        std::vector<Tally> tallies{};
    };

    void begin_soon() { shared_.env.scheduler.at_turn_end(*this, Phase::kPropose); }
    void run_at_turn_end() override;
    void begin_round();
    void ask_voters(Tally& tally, std::uint32_t position, MonotonicTime boot_time);
    void ask_followers(Round& round, Choice& choice);
    void on_replies(std::uint64_t number,
                    NodeId peer,
                    std::span<const std::uint32_t> tags,
                    std::span<const TermReply> replies) override;
    void try_decide(Round& round, Tally& tally);
    void ask_again(Round& round, Tally& tally);
    void watch(const Round& round);
    void repeat_late_rounds();
    void end_if_decided(std::vector<Round>::iterator round);

    const GroupShared& shared_;
    ReplicaDirectory directory_;
    WaiterLists waiters_;
    ReplicaWaits waits_;
    std::optional<TermCalls> calls_;  // none without peers
    std::vector<Tally> next_;         // the shards of the next round
    std::vector<Round> in_flight_;    // oldest first
    std::vector<std::vector<Tally>> spare_;
    std::vector<Choice> choices_;  // of the round that is being built
    std::uint64_t last_number_ = 0;
    MonotonicTime asks_all_until_ = MonotonicTime::min();
    env::Timer timer_;       // runs while the next round is delayed
    env::Timer late_timer_;  // runs while a round in flight has unasked voters, or longer
    bool is_stopped_ = false;
};

}  // namespace kvstore::replication
