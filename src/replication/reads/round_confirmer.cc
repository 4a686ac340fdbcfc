#include "replication/reads/round_confirmer.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "async/sync.h"
#include "base/assert.h"
#include "replication/planted_bugs.h"
#include "replication/replica/published_consensus.h"

namespace kvstore::replication {
namespace {

// The next round waits for the one in flight, so that rounds grow with the load. The wait is bounded,
// since a distant or frozen peer must not delay the shards that do not need it.
constexpr Duration kRoundDelayMax = std::chrono::milliseconds(2);
constexpr std::size_t kSpareRoundsMax = 2;
// After a chosen follower was late or in another term, rounds ask all voters for so long.
constexpr Duration kAskAllTime = std::chrono::milliseconds(200);

struct BarrierWaiter final : ConfirmWaiter {
    explicit BarrierWaiter(async::Scheduler& scheduler) : result(scheduler) {}
    virtual ~BarrierWaiter() = default;

    void on_confirmed(std::uint32_t /*tag*/, Index /*index*/) override { result.set(Status()); }
    void on_unconfirmed(std::uint32_t /*tag*/, const Status& why) override { result.set(why); }

    async::OneShot<Status> result;
};

}  // namespace

RoundConfirmer::RoundConfirmer(const GroupShared& shared,
                               rpc::Messenger* transport,
                               std::shared_ptr<ReplicaWaits::ByCore> cores)
    : shared_(shared),
      directory_(shared.env.cores.self()),
      waiters_(shared.env.clock),
      waits_(shared.env, directory_, waiters_, std::move(cores)),
      timer_(shared.env.clock),
      late_timer_(shared.env.clock) {
    if (transport != nullptr) {
        TermReplySink& sink = *this;
        calls_.emplace(shared, *transport, directory_, sink);
    }
}

void RoundConfirmer::confirm(ShardId shard,
                             async::Deadline deadline,
                             ConfirmWaiter* waiter,
                             std::uint32_t tag) {
    if (planted_bug(bugs::kConfirmJoinsBegunRound) && !in_flight_.empty()) {
        for (Tally& tally : in_flight_.front().tallies) {
            if (tally.shard == shard && !tally.is_decided) {
                waiters_.add(tally.waiters, deadline, waiter, tag);
                return;
            }
        }
    }
    ReplicaDirectory::Entry* const entry = directory_.find(shard);
    std::size_t position = entry != nullptr ? entry->position : next_.size();
    if (position >= next_.size() || next_[position].shard != shard) {
        position = next_.size();
        next_.emplace_back().shard = shard;
        if (entry != nullptr) {
            entry->position = position;
        }
        if (position == 0) {
            begin_soon();
        }
    }
    waiters_.add(next_[position].waiters, deadline, waiter, tag);
}

async::Task<Status> RoundConfirmer::barrier(ShardId shard, async::Deadline deadline) {
    BarrierWaiter waiter(shared_.env.scheduler);
    confirm(shard, deadline, &waiter, /*tag=*/0);
    co_return co_await waiter.result;
}

void RoundConfirmer::run_at_turn_end() {
    if (next_.empty()) {
        return;
    }
    const MonotonicTime due =
        in_flight_.empty() ? MonotonicTime::min() : in_flight_.back().began + kRoundDelayMax;
    if (due <= shared_.env.clock.now()) {
        timer_.cancel();
        begin_round();
    } else {
        timer_.start(due, [this] { begin_soon(); });
    }
}

void RoundConfirmer::begin_round() {
    Round& round = in_flight_.emplace_back();
    round.number = ++last_number_;
    round.began = shared_.env.clock.now();
    round.undecided_count = next_.size();
    round.tallies.swap(next_);
    if (!spare_.empty()) {
        next_.swap(spare_.back());
        spare_.pop_back();
    }
    const MonotonicTime boot_time =
        shared_.timing.has_leases ? shared_.env.clock.read_boot_time() : MonotonicTime::max();
    const bool may_ask = calls_ && shared_.contradiction.ok() && !is_stopped_ &&
                         !planted_bug(bugs::kGroupReadsWithoutBarrier);
    for (const Tally& tally : round.tallies) {
        directory_.prefetch(tally.shard);
    }
    choices_.clear();
    for (std::uint32_t position = 0; may_ask && position < round.tallies.size(); ++position) {
        ask_voters(round.tallies[position], position, boot_time);
    }
    // Only now is it known which peers are called anyway, as leaders.
    for (Choice& choice : choices_) {
        ask_followers(round, choice);
    }
    for (Tally& tally : round.tallies) {
        try_decide(round, tally);
    }
    end_if_decided(in_flight_.end() - 1);
    if (calls_) {
        calls_->send(last_number_);
    }
}

// A tally that gets neither a commit index nor a query to its leader falls back to Raft.
inline void RoundConfirmer::ask_voters(Tally& tally,
                                       std::uint32_t position,
                                       MonotonicTime boot_time) {
    const ReplicaDirectory::Entry* const entry = directory_.find(tally.shard);
    if (entry == nullptr) {
        return;
    }
    VoterSet voters;
    const RaftState own = entry->consensus->read(&voters);
    const bool has_lease = boot_time < own.lease_end;
    if (own.leader == NodeId() || voters.count == 0 ||
        (shared_.level < kConfirmRoundLevel && !has_lease)) {
        return;
    }
    tally.term = own.term;
    tally.leader = own.leader;
    tally.commit = own.commit;
    if (has_lease) {
        return;
    }
    const auto nodes = std::span(voters.nodes).first(voters.count);
    const bool is_voter = std::ranges::find(nodes, shared_.self) != nodes.end();
    tally.missing_count = static_cast<int>(voters.count / 2) + (is_voter ? 0 : 1);
    if (planted_bug(bugs::kConfirmSkipsMajority)) {
        tally.missing_count = 0;
    }
    const TermQuery query{.shard = tally.shard, .term = own.term, .voters_hash = voters.hash};
    if (own.leader != shared_.self) {
        tally.awaits_leader = std::ranges::find(nodes, own.leader) != nodes.end() && calls_ &&
                              calls_->try_add(own.leader, query, position);
        if (!tally.awaits_leader) {
            return;
        }
        tally.awaited_count = 1;
    }
    if (tally.missing_count > tally.awaited_count) {
        const auto others = std::ranges::remove_if(
            nodes, [&](NodeId node) { return node == own.leader || node == shared_.self; });
        voters.count -= others.size();
        choices_.push_back({.position = position, .followers = voters});
    }
}

// Each call costs both nodes a system call and a wake-up, so a round asks no more than a majority.
void RoundConfirmer::ask_followers(Round& round, Choice& choice) {
    Tally& tally = round.tallies[choice.position];
    const TermQuery query{
        .shard = tally.shard, .term = tally.term, .voters_hash = choice.followers.hash};
    const auto nodes = std::span(choice.followers.nodes).first(choice.followers.count);
    const auto needed = static_cast<std::size_t>(tally.missing_count - tally.awaited_count);
    if (!calls_) {
        return;
    }
    std::size_t added = 0;
    if (needed < nodes.size() && round.began >= asks_all_until_) {
        added = calls_->try_add_fastest(nodes, needed, query, choice.position, round.began);
    }
    if (added == 0) {
        for (const NodeId node : nodes) {
            added += calls_->try_add(node, query, choice.position) ? 1 : 0;
        }
    } else if (added < nodes.size()) {
        tally.has_unasked_voters = true;
        watch(round);
    }
    tally.awaited_count += static_cast<int>(added);
}

void RoundConfirmer::on_replies(std::uint64_t number,
                                NodeId peer,
                                std::span<const std::uint32_t> tags,
                                std::span<const TermReply> replies) {
    const auto round = std::ranges::find(in_flight_, number, &Round::number);
    if (round == in_flight_.end()) {
        return;
    }
    KVSTORE_ASSERT(tags.size() == replies.size());
    for (const std::uint32_t tag : tags) {
        directory_.prefetch(round->tallies[tag].shard);
    }
    for (std::size_t i = 0; i < tags.size(); ++i) {
        Tally& tally = round->tallies[tags[i]];
        if (tally.is_decided) {
            continue;
        }
        KVSTORE_ASSERT(tally.awaited_count > 0);
        --tally.awaited_count;
        tally.missing_count -= replies[i].is_in_term ? 1 : 0;
        if (peer == tally.leader) {
            tally.awaits_leader = false;
            tally.commit = replies[i].commit;
        }
        try_decide(*round, tally);
    }
    end_if_decided(round);
}

inline void RoundConfirmer::try_decide(Round& round, Tally& tally) {
    const bool has_commit = tally.commit != Index();
    const bool is_confirmed = has_commit && tally.missing_count <= 0;
    const bool is_possible =
        (has_commit || tally.awaits_leader) && tally.missing_count <= tally.awaited_count;
    if (!is_confirmed && is_possible) {
        return;
    }
    if (!is_confirmed && tally.has_unasked_voters) {
        ask_again(round, tally);
        return;
    }
    tally.is_decided = true;
    --round.undecided_count;
    if (!is_confirmed) {
        waits_.start(tally.shard, {.began = round.began}, tally.waiters);
        return;
    }
    const Index index = planted_bug(bugs::kGroupReadsBeforeApplied) ? Index(1) : tally.commit;
    const ReplicaDirectory::Entry* const entry = directory_.find(tally.shard);
    if (entry != nullptr && entry->consensus->ready_index() >= index) {
        entry->consensus->note_fresh(round.began);
        waiters_.confirm(tally.waiters, index);
    } else {
        waits_.start(
            tally.shard, {.began = round.began, .term = tally.term, .index = index}, tally.waiters);
    }
}

// Moves the requests to the next round, which asks all voters.
void RoundConfirmer::ask_again(Round& round, Tally& tally) {
    KVSTORE_ASSERT(!tally.is_decided && tally.has_unasked_voters);
    tally.is_decided = true;
    --round.undecided_count;
    asks_all_until_ = shared_.env.clock.now() + kAskAllTime;
    next_.push_back({.shard = tally.shard, .waiters = tally.waiters});
    begin_soon();
}

// The timer is not cancelled with its round, since the next round would only start it again.
void RoundConfirmer::watch(const Round& round) {
    if (!late_timer_.is_running()) {
        late_timer_.start(round.began + TermCalls::kSlowRoundTrip,
                          [this] { repeat_late_rounds(); });
    }
}

void RoundConfirmer::repeat_late_rounds() {
    const MonotonicTime now = shared_.env.clock.now();
    for (std::size_t i = 0; i < in_flight_.size();) {
        Round& round = in_flight_[i];
        if (now < round.began + TermCalls::kSlowRoundTrip) {
            watch(round);
            return;
        }
        for (Tally& tally : round.tallies) {
            if (!tally.is_decided && tally.has_unasked_voters) {
                ask_again(round, tally);
            }
        }
        const bool stays = round.undecided_count > 0;
        end_if_decided(in_flight_.begin() + static_cast<std::ptrdiff_t>(i));
        i += stays ? 1 : 0;
    }
}

void RoundConfirmer::end_if_decided(std::vector<Round>::iterator round) {
    if (round->undecided_count > 0) {
        return;
    }
    if (spare_.size() < kSpareRoundsMax) {
        round->tallies.clear();
        spare_.push_back(std::move(round->tallies));
    }
    in_flight_.erase(round);
    if (!next_.empty()) {
        begin_soon();
    }
}

async::Task<void> RoundConfirmer::stop() {
    is_stopped_ = true;
    co_await waits_.stop();
    timer_.cancel();
    late_timer_.cancel();
    in_flight_.clear();
    next_.clear();
    waiters_.fail_all({Code::kUnavailable, "the server is stopping"});
}

}  // namespace kvstore::replication
