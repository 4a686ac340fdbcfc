// A leader's commands that wait for locks before they are proposed.
//
// Only the leader proposes, so it knows every lock: those that are applied, and those of prepares
// under way. A command that would be refused for one waits here, behind earlier ones for the same
// keys and of the same lane. A transaction waits only for one of a lower rank, and only briefly.
// The shard checks again when it applies, so nothing here decides about safety.
//
// Writes that add data also wait here while a cache is too far above its limit, or while those under
// way may use up its quota.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "base/callback.h"
#include "base/status.h"
#include "env/timer.h"
#include "mvcc/ledger/ledger.h"
#include "replication/group.h"
#include "replication/node_count.h"
#include "replication/replica/program_locks.h"
#include "replication/replica/size_quota.h"
#include "txn/lock_table.h"

namespace kvstore::replication {

// For a write that has waited too long behind a long program.
[[nodiscard]] inline Status busy_status() {
    return {Code::kOverloaded,
            "a script or a large command is running on the shard; nothing was done, try again or "
            "use SCRIPT KILL"};
}

// Whether a cache has room for writes that add data.
enum class CacheRoom : std::uint8_t {
    kFree,    // also where the shard is not a cache
    kComing,  // they wait while keys are evicted
    kNone,    // they are refused
};

// The group, as the queue sees it.
class LockQueueOwner {
public:
    // As Group::propose(), past the queue.
    virtual Status propose_now(const mvcc::Command& command, Proposal* proposal) = 0;
    [[nodiscard]] virtual const mvcc::Parts& parts() const = 0;
    // Whether a key of the claim may have a lifetime now.
    [[nodiscard]] virtual bool may_run_out(const txn::Claim& claim) = 0;

protected:
    ~LockQueueOwner() = default;
};

// Lifetime  Owned by its group. Ends after refuse_all(), and after all that it proposed was told.
// Runs on   The core of its group.
class LockQueue {
public:
    static constexpr std::size_t kCountMax = 10'000;
    static constexpr Duration kTransactionTimeout = std::chrono::milliseconds(50);
    static constexpr Duration kTimeout = std::chrono::seconds(5);

    // `bytes` counts what is under way in all groups of the core.
    LockQueue(env::Clock& clock, LockQueueOwner& owner, NodeCount& bytes)
        : clock_(clock), owner_(owner), bytes_(bytes), timer_(clock) {}

    // While this holds and the shard has no locks, a command without a control may pass it by.
    [[nodiscard]] bool is_idle() const {
        return waiting_.empty() && preparing_ranks_.empty() && unknown_until_ == Index() &&
               !is_held_ && programs_.empty() && cache_room_ == CacheRoom::kFree &&
               !is_deletion_behind_ && !quota_.is_spent();
    }

    // As Group::propose(). Errors: also kLocked and kMemoryFull, here or through `proposal`.
    Status propose(const mvcc::Command& command, Proposal* proposal);

    // An earlier leader's prepares stand in the log up to `index`. Everything waits for them.
    void expect_locks_until(Index index) { unknown_until_ = index; }
    void on_applied(Index index) {
        if (has_news_ || unknown_until_ != Index() || quota_.is_in_round()) [[unlikely]] {
            note_applied(index);
        }
    }
    // ---- for programs, which pass the queue by ----
    // Whether a transaction holds, or is about to hold, a key of the command.
    [[nodiscard]] bool is_locked(const mvcc::Command& command) const;
    // Commands are numbered as they begin to wait.
    [[nodiscard]] std::uint64_t last_number() const { return last_number_; }
    [[nodiscard]] bool has_waiting_up_to(std::uint64_t number) const {
        return !waiting_.empty() && waiting_.begin()->first <= number;
    }
    [[nodiscard]] bool has_waiting_in(std::uint16_t lane) const {
        return all_waiting_.lanes.contains(lane);
    }
    // Until release_hold(), every command with keys waits.
    void hold() { is_held_ = true; }
    void release_hold();
    [[nodiscard]] bool is_held() const { return is_held_; }
    // Until remove_program(), commands with these keys wait, and the keys do not expire.
    void add_program(const HeldKeys* held) { programs_.add(held); }
    void remove_program(const HeldKeys* held);
    [[nodiscard]] const ProgramLocks& programs() const { return programs_; }

    // May be called while a command is applied.
    void set_cache_room(CacheRoom room) {
        if (std::exchange(cache_room_, room) != room) {
            has_news_ = true;
        }
    }
    [[nodiscard]] CacheRoom cache_room() const { return cache_room_; }
    [[nodiscard]] SizeQuota& quota() { return quota_; }

    // While it holds, commands that write many pages wait.
    void set_deletion_behind(bool is_behind) { is_deletion_behind_ = is_behind; }
    [[nodiscard]] bool is_deletion_behind() const { return is_deletion_behind_; }

    // Removes the commands with Proposal::is_routed, in their order. `taker` must not call back.
    void take_routed(Callback<void(const mvcc::Command&, Proposal*)> taker);
    // Requires: `why` has no effect.
    void refuse_all(const Status& why);

private:
    class Tracked;
    enum class Turn : std::uint8_t { kGo, kWait, kGiveUp };

    // Never moves, since its command and claims view its bytes.
    struct Waiting {
        Bytes bytes;
        mvcc::Command command;
        std::vector<txn::Claim> claims;
        Proposal* proposal = nullptr;
        std::uint16_t lane = 0;
        MonotonicTime until;
    };
    // The commands that a command must not overtake.
    struct Ahead {
        void add(std::uint64_t number, const Waiting& waiting);
        void remove(std::uint64_t number, const Waiting& waiting);

        txn::LockTable claims;
        std::map<std::uint16_t, std::size_t> lanes;
    };
    using Line = std::map<std::uint64_t, Waiting>;

    [[nodiscard]] std::vector<txn::Claim> expected_claims(const mvcc::Command& command) const;
    [[nodiscard]] Turn judge(const mvcc::Command& command,
                             const std::vector<txn::Claim>& claims,
                             std::uint16_t lane,
                             const Ahead& ahead) const;
    [[nodiscard]] std::vector<txn::Rank> find_holders(const std::vector<txn::Claim>& claims) const;
    [[nodiscard]] bool meets_program(const mvcc::Command& command,
                                     const std::vector<txn::Claim>& claims) const;
    [[nodiscard]] CacheRoom room_for(const mvcc::Command& command) const;
    // Why a command that has given up, or waited too long, is refused.
    [[nodiscard]] Status refusal_of(const mvcc::Command& command) const;
    Status send(const mvcc::Command& command,
                const std::vector<txn::Claim>& claims,
                Proposal* proposal);
    Status hold_back(const mvcc::Command& command, Proposal* proposal);
    Line::node_type take(Line::iterator at);
    void note_applied(Index index);
    void look();
    void look_later();

    env::Clock& clock_;
    LockQueueOwner& owner_;
    NodeCount& bytes_;
    Line waiting_;
    Ahead all_waiting_;
    std::uint64_t last_number_ = 0;
    txn::LockTable preparing_;
    std::map<txn::Id, txn::Rank> preparing_ranks_;
    std::multiset<txn::Id> ending_;  // whatever is proposed now comes behind their unlocking
    ProgramLocks programs_;
    Index unknown_until_;
    bool is_held_ = false;
    CacheRoom cache_room_ = CacheRoom::kFree;
    SizeQuota quota_;
    bool is_deletion_behind_ = false;
    bool has_news_ = false;
    bool is_looking_ = false;
    env::Timer timer_;
};

}  // namespace kvstore::replication
