// The id and the pacing of attempts that involve several shards.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <string>

#include "env/retry.h"
#include "kv/shard/proposer.h"
#include "mvcc/control.h"

namespace kvstore::kv {

// The id of one try. While it lives, no shard forgets what became of that.
class Ticket {
public:
    explicit Ticket(Proposer& proposer) : proposer_(proposer), id_(proposer.open_id()) {}
    Ticket(const Ticket&) = delete;
    Ticket& operator=(const Ticket&) = delete;
    ~Ticket() { proposer_.close_id(id_); }

    [[nodiscard]] txn::Id id() const { return id_; }
    [[nodiscard]] mvcc::Control control(mvcc::Step step) const {
        return {.step = step, .id = id_, .open_from = proposer_.lowest_open_number()};
    }

private:
    Proposer& proposer_;
    txn::Id id_;
};

// Paces the tries of one call.
class TransactionRetry {
public:
    static constexpr Duration kTimeout = std::chrono::seconds(10);

    TransactionRetry(Proposer& proposer, async::Deadline deadline, txn::RequestId request = {})
        : proposer_(proposer), core_(proposer.core()), deadline_(deadline), request_(request) {}

    [[nodiscard]] std::uint32_t count() const { return count_; }
    // For txn::Rank: the same for all tries, and higher the earlier the first one was. A request
    // counts from the time in its id, so that it keeps its rank when the client retries it.
    [[nodiscard]] std::uint32_t seniority() {
        constexpr unsigned kTimeBits = 24;
        constexpr unsigned kTieBits = 8;
        constexpr std::uint64_t kRequestAgeMsMax = 60'000;
        const std::uint64_t now_ms = core_.now_ms();
        if (first_ms_ == 0) {
            const std::uint64_t earliest_ms = now_ms - std::min(now_ms, kRequestAgeMsMax);
            first_ms_ =
                request_.is_set() ? std::clamp(request_.time_ms(), earliest_ms, now_ms) : now_ms;
            tie_ = proposer_.last_number() % (1U << kTieBits);
        }
        // Those that began before the time wrapped around stay in front.
        const bool has_wrapped = now_ms >> kTimeBits != first_ms_ >> kTimeBits;
        const std::uint64_t time = has_wrapped ? 0 : first_ms_ % (1U << kTimeBits);
        const std::uint64_t place = std::max<std::uint64_t>((time << kTieBits) | tie_, 1);
        return static_cast<std::uint32_t>(UINT32_MAX - place);  // the highest is for holds
    }
    // How long a leader is to leave the locks of the next try alone. A call that is slow gets longer.
    [[nodiscard]] std::uint32_t timeout_ms(std::uint32_t least_ms) const {
        const Duration spent = std::min(core_.env().clock.now() - began_, kTimeout);
        return least_ms + static_cast<std::uint32_t>(spent / std::chrono::milliseconds(1));
    }

    // Whether another try is worth it. A shard is unavailable for a moment while its leader changes.
    [[nodiscard]] bool may_pass(const Status& why) {
        constexpr Duration kChangeOfLeader = std::chrono::seconds(2);
        if (why.code() != Code::kUnavailable || why.effect() != Effect::kNone) {
            unavailable_since_ = MonotonicTime::max();
            return why.code() == Code::kLocked;
        }
        unavailable_since_ = std::min(unavailable_since_, try_began_);
        return core_.env().clock.now() - unavailable_since_ < kChangeOfLeader;
    }

    // Whether the last third of the time has begun. A write that starts then may still be under way
    // at the deadline, and its client would not learn the outcome.
    [[nodiscard]] bool is_late() const {
        return deadline_.at - core_.env().clock.now() < (deadline_.at - began_) / 3;
    }

    // Waits a random moment before the next try. Errors: `why`, when there is to be none.
    async::Task<Status> pause(Status why) {
        env::Env& env = core_.env();
        ++count_;
        static_cast<void>(co_await backoff_.wait_if(/*is_temporary=*/true));
        try_began_ = env.clock.now();
        if (deadline_.has_passed(env.clock.now())) {
            co_return Status(Code::kDeadlineExceeded,
                             why.effect(),
                             "the deadline has passed: " + std::string(why.message()));
        }
        const bool gives_up = core_.gate().is_closing() || env.clock.now() - began_ > kTimeout;
        co_return gives_up ? why : Status();
    }

private:
    static constexpr env::RetryPolicy kBackoff{.pause_first = std::chrono::microseconds(130),
                                               .pause_max = std::chrono::milliseconds(17)};

    Proposer& proposer_;
    CoreContext& core_;
    env::Retry backoff_{core_.env(), kBackoff};
    MonotonicTime began_ = core_.env().clock.now();
    MonotonicTime try_began_ = began_;
    MonotonicTime unavailable_since_ = MonotonicTime::max();
    async::Deadline deadline_;
    txn::RequestId request_;
    std::uint32_t count_ = 0;
    std::uint64_t first_ms_ = 0;
    std::uint64_t tie_ = 0;
};

}  // namespace kvstore::kv
