#include "replication/replica/lock_queue.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "base/landmark.h"
#include "mvcc/claims.h"
#include "mvcc/edit.h"
#include "mvcc/page_key.h"
#include "replication/calls.h"
#include "replication/planted_bugs.h"

namespace kvstore::replication {
namespace {

constexpr Duration kLockPollInterval = std::chrono::milliseconds(10);

mvcc::Step step_of(const mvcc::Command& command) {
    return command.control ? command.control->step : mvcc::Step::kNone;
}

// Whether it may hold locks in other shards while it waits here.
bool is_of_transaction(const mvcc::Command& command) {
    return step_of(command) == mvcc::Step::kPrepare || step_of(command) == mvcc::Step::kCommit;
}

// Those that wait for the hold would otherwise change what it has protected.
bool follows_read_lock(const mvcc::Command& command) {
    return step_of(command) == mvcc::Step::kPrepare && command.control->deciding != ShardId() &&
           command.control->seniority == UINT32_MAX;
}

// It claims no key, but a program must not see half of it.
bool deletes_unclaimed_keys(const mvcc::Command& command) {
    return std::ranges::any_of(command.operations, mvcc::deletes_unclaimed);
}

bool is_expiry(const mvcc::Command& command) {
    return !command.operations.empty() &&
           command.operations.front().kind == mvcc::OperationKind::kExpire;
}

// Edits come from programs across shards, and may or may not grow their records. An empty edit of a
// page cannot, and is how a failed staged write frees its room.
bool may_fill_cache(const mvcc::Command& command) {
    const auto stores = [](const mvcc::Operation& operation) {
        return operation.kind == mvcc::OperationKind::kEdit &&
               !mvcc::Edit::unpack(operation.delta).is_erase &&
               !(operation.argument.empty() && mvcc::is_page_key(operation.key));
    };
    return mvcc::adds_data(command) || std::ranges::any_of(command.operations, stores);
}

bool is_close(const mvcc::Command& command) {
    return !command.operations.empty() &&
           command.operations.front().kind == mvcc::OperationKind::kClose;
}

// A close holds up all writes of the shard while it waits.
Duration timeout_of(const mvcc::Command& command) {
    constexpr Duration kCloseTimeout = std::chrono::milliseconds(200);
    if (is_close(command)) {
        return kCloseTimeout;
    }
    return is_of_transaction(command) ? LockQueue::kTransactionTimeout : LockQueue::kTimeout;
}

txn::Rank rank_of(const mvcc::Command& command) {
    const mvcc::Control control = command.control.value_or(mvcc::Control());
    return {.seniority = control.seniority, .id = control.id};
}

// Smaller writes do not outrun the deletion, and their clients should not notice it.
bool writes_many_pages(const mvcc::Command& command) {
    constexpr std::size_t kSmallWriteBytesMax = 8U << 10U;
    std::size_t bytes = 0;
    for (const mvcc::Operation& operation : command.operations) {
        if (operation.kind == mvcc::OperationKind::kEdit && mvcc::is_page_key(operation.key)) {
            bytes += operation.argument.size();
        }
    }
    return bytes > kSmallWriteBytesMax;
}

}  // namespace

// A prepare, settle or abort under way. Owns itself until it is told.
class LockQueue::Tracked final : public Proposal {
public:
    Tracked(LockQueue& queue, txn::Id id, mvcc::Step step, Proposal* told)
        : queue_(queue), id_(id), step_(step), told_(told) {
        if (told != nullptr) {
            trace = told->trace;
            origin = told->origin;
        }
    }
    virtual ~Tracked() = default;

    void on_operation(std::size_t at, const mvcc::OperationResult& result) override {
        if (told_ != nullptr) {
            told_->on_operation(at, result);
        }
    }
    void on_command(const mvcc::CommandResult& result) override {
        if (Proposal* const told = end()) {
            told->on_command(result);
        }
    }
    void on_failed(const Status& why) override {
        if (Proposal* const told = end()) {
            told->on_failed(why);
        }
    }

    // Returns: who is to be told.
    Proposal* end() {
        const std::unique_ptr<Tracked> self(this);
        if (step_ == mvcc::Step::kPrepare) {
            queue_.preparing_.remove(id_);
            queue_.preparing_ranks_.erase(id_);
        } else {
            queue_.ending_.erase(queue_.ending_.find(id_));
        }
        queue_.has_news_ = true;
        return told_;
    }

private:
    LockQueue& queue_;
    txn::Id id_;
    mvcc::Step step_;
    Proposal* told_;
};

void LockQueue::Ahead::add(std::uint64_t number, const Waiting& waiting) {
    claims.add({.number = number}, waiting.claims);
    if (waiting.lane != 0) {
        ++lanes[waiting.lane];
    }
}

void LockQueue::Ahead::remove(std::uint64_t number, const Waiting& waiting) {
    claims.remove({.number = number});
    if (waiting.lane != 0 && --lanes[waiting.lane] == 0) {
        lanes.erase(waiting.lane);
    }
}

std::vector<txn::Rank> LockQueue::find_holders(const std::vector<txn::Claim>& claims) const {
    std::vector<txn::Rank> holders;
    const mvcc::Parts& parts = owner_.parts();
    for (const txn::Id id : parts.locks().find_in_the_way(claims)) {
        holders.push_back({.seniority = parts.find(id)->head.seniority, .id = id});
    }
    for (const txn::Id id : preparing_.find_in_the_way(claims)) {
        holders.push_back(preparing_ranks_.at(id));
    }
    std::erase_if(holders, [this](const txn::Rank& holder) { return ending_.contains(holder.id); });
    return holders;
}

bool LockQueue::meets_program(const mvcc::Command& command,
                              const std::vector<txn::Claim>& claims) const {
    const auto is_held = [this](const txn::Claim& claim) {
        return programs_.find_holder(claim) != nullptr;
    };
    const auto deletes_held = [this](const mvcc::Operation& operation) {
        return (mvcc::deletes_unclaimed(operation) ||
                operation.kind == mvcc::OperationKind::kExpire) &&
               programs_.is_locked(operation.key);
    };
    // Long programs may never pause. One that a close overtakes is refused, and runs in a child.
    return !programs_.empty() && !is_close(command) &&
           (std::ranges::any_of(claims, is_held) ||
            std::ranges::any_of(command.operations, deletes_held));
}

CacheRoom LockQueue::room_for(const mvcc::Command& command) const {
    const CacheRoom room =
        cache_room_ == CacheRoom::kFree && quota_.is_spent() ? CacheRoom::kComing : cache_room_;
    return room == CacheRoom::kFree || may_fill_cache(command) ? room : CacheRoom::kFree;
}

Status LockQueue::refusal_of(const mvcc::Command& command) const {
    const CacheRoom room = room_for(command);
    if (room == CacheRoom::kNone) {
        return {Code::kMemoryFull,
                "command not allowed when used memory > 'maxmemory'. The cache has no key that its "
                "eviction policy may delete; delete keys, or change the keyspace's max-memory or "
                "eviction"};
    }
    if (is_of_transaction(command)) {
        return mvcc::locked_status();
    }
    if (is_held_ || meets_program(command, mvcc::claims_of(command))) {
        return busy_status();
    }
    if (room == CacheRoom::kComing && quota_.is_spent()) {
        return {
            Code::kOverloaded,
            "the keyspace is close to its max-memory, and earlier writes may fill it; try again"};
    }
    return room == CacheRoom::kComing
               ? Status(Code::kOverloaded,
                        "the cache is above its limit, and is still evicting keys; try again")
               : mvcc::locked_status();
}

LockQueue::Turn LockQueue::judge(const mvcc::Command& command,
                                 const std::vector<txn::Claim>& claims,
                                 std::uint16_t lane,
                                 const Ahead& ahead) const {
    const CacheRoom room = room_for(command);
    const bool is_behind_program = meets_program(command, claims);
    // The expiry loop has other work, and tries again.
    if (room == CacheRoom::kNone || (is_behind_program && is_expiry(command))) {
        return Turn::kGiveUp;
    }
    const std::vector<txn::Rank> holders = find_holders(claims);
    if (is_of_transaction(command) && !holders.empty() &&
        std::ranges::max(holders) > rank_of(command)) {
        return Turn::kGiveUp;
    }
    // Or the one that ranks highest would wait out its timeout behind others that cannot win.
    if (is_of_transaction(command) && !waiting_.empty()) {
        for (const txn::Id rival : all_waiting_.claims.find_in_the_way(claims)) {
            const mvcc::Command& other = waiting_.at(rival.number).command;
            if (is_of_transaction(other) && rank_of(other) > rank_of(command)) {
                return Turn::kGiveUp;
            }
        }
    }
    const bool is_unknown = ((unknown_until_ != Index() || is_held_) && !claims.empty()) ||
                            (is_held_ && deletes_unclaimed_keys(command));
    // A close also overtakes the commands that wait for those programs.
    const bool overtakes = follows_read_lock(command) || (!programs_.empty() && is_close(command));
    const bool is_behind =
        !overtakes && (ahead.lanes.contains(lane) || ahead.claims.is_in_the_way(claims));
    const bool waits = !holders.empty() || is_behind_program || is_unknown ||
                       room == CacheRoom::kComing ||
                       (is_deletion_behind_ && writes_many_pages(command)) ||
                       (is_behind && !planted_bug(bugs::kTxnQueueOvertakes));
    return waits ? Turn::kWait : Turn::kGo;
}

// When it is applied, a prepare locks for writing every key with a lifetime that it reads.
std::vector<txn::Claim> LockQueue::expected_claims(const mvcc::Command& command) const {
    std::vector<txn::Claim> claims = mvcc::claims_of(command);
    mvcc::merge_claims(claims);
    if (step_of(command) == mvcc::Step::kPrepare && command.control->deciding != ShardId()) {
        for (txn::Claim& claim : claims) {
            claim.is_write = claim.is_write || owner_.may_run_out(claim);
        }
    }
    return claims;
}

Status LockQueue::propose(const mvcc::Command& command, Proposal* proposal) {
    const std::vector<txn::Claim> claims = expected_claims(command);
    switch (judge(command, claims, proposal != nullptr ? proposal->lane : 0, all_waiting_)) {
        case Turn::kGo: return send(command, claims, proposal);
        case Turn::kWait: return hold_back(command, proposal);
        case Turn::kGiveUp: break;
    }
    return refusal_of(command);
}

Status LockQueue::send(const mvcc::Command& command,
                       const std::vector<txn::Claim>& claims,
                       Proposal* proposal) {
    const mvcc::Step step = step_of(command);
    const txn::Rank rank = rank_of(command);
    if (step == mvcc::Step::kSettle || step == mvcc::Step::kAbort) {
        ending_.insert(rank.id);
    } else if (step == mvcc::Step::kPrepare && preparing_ranks_.emplace(rank.id, rank).second) {
        preparing_.add(rank.id, claims);
    } else {
        return owner_.propose_now(command, proposal);
    }
    Tracked* const tracked = std::make_unique<Tracked>(*this, rank.id, step, proposal).release();
    Status taken = owner_.propose_now(command, tracked);
    if (!taken.ok()) {
        tracked->end();
    }
    return taken;
}

Status LockQueue::hold_back(const mvcc::Command& command, Proposal* proposal) {
    // A hold, a program or a cache can stop all writers, whose bytes have a limit of their own.
    if (waiting_.size() >= kCountMax && !is_held_ && programs_.empty() &&
        cache_room_ != CacheRoom::kComing && !quota_.is_spent()) {
        return {Code::kOverloaded, "too many writes wait for locks; try again"};
    }
    reach(Landmark::kWriteWaitsForLock);
    Waiting& waiting = waiting_[++last_number_];
    put_command(waiting.bytes, command);
    Decoder copied(waiting.bytes);
    take_command(copied, waiting.command);
    waiting.claims = expected_claims(waiting.command);
    waiting.proposal = proposal;
    waiting.lane = proposal != nullptr ? proposal->lane : 0;
    waiting.until = clock_.now() + timeout_of(command);
    all_waiting_.add(last_number_, waiting);
    bytes_ += waiting.bytes.size();
    look_later();
    return {};
}

LockQueue::Line::node_type LockQueue::take(Line::iterator at) {
    all_waiting_.remove(at->first, at->second);
    bytes_ -= at->second.bytes.size();
    return waiting_.extract(at);
}

bool LockQueue::is_locked(const mvcc::Command& command) const {
    const bool has_locks = !owner_.parts().locks().empty() || !preparing_.empty();
    return has_locks && !find_holders(mvcc::claims_of(command)).empty();
}

void LockQueue::release_hold() {
    if (std::exchange(is_held_, false) && !waiting_.empty()) {
        look();
    }
}

void LockQueue::remove_program(const HeldKeys* held) {
    programs_.remove(held);
    if (!waiting_.empty()) {
        look();
    }
}

void LockQueue::note_applied(Index index) {
    if (unknown_until_ != Index() && index >= unknown_until_) {
        unknown_until_ = Index();
        has_news_ = true;
    }
    if (quota_.on_applied(index) || has_news_) {
        look();
    }
}

// A proposer that is told may propose again, and a group that fails refuses all.
void LockQueue::look() {
    if (std::exchange(is_looking_, true)) {
        return;
    }
    has_news_ = false;
    Ahead ahead;
    const std::uint64_t last = last_number_;
    for (auto at = waiting_.begin(); at != waiting_.end() && at->first <= last;) {
        const std::uint64_t number = at->first;
        const Turn turn = judge(at->second.command, at->second.claims, at->second.lane, ahead);
        if (turn == Turn::kWait && clock_.now() < at->second.until) {
            ahead.add(number, at->second);
        } else {
            const Line::node_type taken = take(at);
            const Waiting& waiting = taken.mapped();
            const Status sent = turn == Turn::kGo
                                    ? send(waiting.command, waiting.claims, waiting.proposal)
                                    : refusal_of(waiting.command);
            if (!sent.ok() && waiting.proposal != nullptr) {
                waiting.proposal->on_failed(sent);
            }
        }
        at = waiting_.upper_bound(number);
    }
    is_looking_ = false;
    look_later();
}

void LockQueue::look_later() {
    if (waiting_.empty()) {
        timer_.cancel();
    } else if (!timer_.is_running()) {
        timer_.start(clock_.now() + kLockPollInterval, [this] { look(); });
    }
}

void LockQueue::take_routed(Callback<void(const mvcc::Command&, Proposal*)> taker) {
    for (auto next = waiting_.begin(); next != waiting_.end();) {
        const auto at = next++;
        if (at->second.proposal != nullptr && at->second.proposal->is_routed) {
            const Line::node_type taken = take(at);
            taker(taken.mapped().command, taken.mapped().proposal);
        }
    }
    look_later();
}

void LockQueue::refuse_all(const Status& why) {
    unknown_until_ = Index();
    const std::uint64_t last = last_number_;
    while (!waiting_.empty() && waiting_.begin()->first <= last) {
        if (Proposal* const proposal = take(waiting_.begin()).mapped().proposal) {
            proposal->on_failed(why);
        }
    }
    look_later();
}

}  // namespace kvstore::replication
