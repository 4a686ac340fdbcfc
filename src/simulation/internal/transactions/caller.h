// Carries the calls of transactional clients to the `kv` of any node and core, and records them.
//
// The clients are coroutines on a machine of their own, which no fault strikes. A call is a
// coroutine that runs on the node, as a front end's would, and dies with the node.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "async/sync.h"
#include "async/task.h"
#include "base/random.h"
#include "history/call.h"
#include "kv/kv.h"
#include "sim/world.h"
#include "simulation/internal/fleet.h"
#include "simulation/internal/transactions/layout.h"

namespace kvstore::simulation::internal::transactions {

// Where a call runs.
struct Desk {
    Member* member = nullptr;
    env::CoreId core{};
    kv::Kv* kv = nullptr;
    kv::KeyspaceHandle keyspace{};
    kv::CallContext context{};
    std::string_view keyspace_name{};
};

template <typename T>
struct Reply {
    history::Call call;
    Result<T> result;
};

struct Terms {
    std::string_view name;  // for people
    // The deadline is sometimes so near that it passes in the middle of the work.
    bool may_be_hasty = true;
    Duration stay{};  // how long the call goes on by design, as a watch does
};

// An answer that no store may give. It ends the run.
[[nodiscard]] inline Status oddity(std::string what) {
    return {Code::kInternal, std::move(what)};
}

[[nodiscard]] inline history::Outcome outcome_of(const Status& status) {
    return status.ok()                        ? history::Outcome::kOk
           : status.effect() == Effect::kNone ? history::Outcome::kFailed
                                              : history::Outcome::kUnknown;
}

// Lifetime  Of one run.
// Runs on   The clients' machine; stamp() and fail() anywhere.
class Caller {
public:
    Caller(sim::World& world,
           Fleet& fleet,
           std::uint64_t seed,
           std::uint32_t shards,
           std::string_view keyspace = kKeyspaceName);
    Caller(const Caller&) = delete;
    Caller& operator=(const Caller&) = delete;

    // Runs `work` on a node that is up.
    // Suspends: until it returns, or a moment after its deadline; then its outcome is unknown.
    template <typename T, typename... Args>
    async::Task<Reply<T>> call(Terms terms,
                               async::Task<Result<T>> (*work)(Desk, Args...),
                               std::type_identity_t<Args>... args) {
        return call_and_record<T, Args...>(terms, {work}, std::move(args)...);
    }

    // Starts a client. It counts as busy until it returns.
    void spawn(async::Task<void> client);
    [[nodiscard]] bool is_idle() const { return busy_count_ == 0; }
    // Asks clients to begin nothing new.
    void stop() { is_stopping_ = true; }
    [[nodiscard]] bool is_stopping() const { return is_stopping_; }

    [[nodiscard]] Fleet& fleet() { return fleet_; }
    [[nodiscard]] env::Env& env() { return host_.env(); }
    async::Task<void> sleep(Duration span) { return host_.env().clock.sleep(span); }
    // Between two spans, by chance.
    [[nodiscard]] Duration some(Duration least, Duration most);
    [[nodiscard]] Random& random() { return random_; }
    [[nodiscard]] std::uint32_t shards() const { return shards_; }
    // Whether the keys of one of these shards may be in several by now.
    [[nodiscard]] bool may_split() const { return fleet_.at(0).config.kv.defaults.splits; }
    [[nodiscard]] std::uint64_t any_shard() { return random_.below(shards_); }
    [[nodiscard]] WallTime wall_now() { return host_.env().clock.wall_now(); }

    // The time since the run began. No two are equal, so one turn's events keep their order.
    MonotonicTime stamp();
    [[nodiscard]] MonotonicTime since_begin(MonotonicTime moment) const {
        return MonotonicTime(moment - begin_);
    }
    void fail(std::string what) { fleet_.fail(std::move(what)); }

    // Every call as an operation whose key is its name, for history::check_answers().
    [[nodiscard]] const history::History& calls() const { return calls_; }

private:
    // How much later than its deadline a call is given up: a paused or dead node never answers.
    static constexpr Duration kGiveUp = std::chrono::seconds(1);

    template <typename T>
    using Slot = std::shared_ptr<async::OneShot<Result<T>>>;

    // GCC 16 crashes if a coroutine keeps a plain pointer to a function of file-local types.
    template <typename T, typename... Args>
    struct Work {
        async::Task<Result<T>> (*start)(Desk, Args...);
    };

    template <typename T, typename... Args>
    async::Task<Reply<T>> call_and_record(Terms terms,
                                          Work<T, Args...> work,
                                          std::type_identity_t<Args>... args);
    template <typename T, typename... Args>
    static async::Task<void> carry(Slot<T> slot,
                                   Desk desk,
                                   Work<T, Args...> work,
                                   std::type_identity_t<Args>... args);
    template <typename T>
    static void answer(const Slot<T>& slot, Result<T> result) {
        if (!slot->is_set()) {
            slot->set(std::move(result));
        }
    }

    async::Task<void> keep_busy(async::Task<void> client);
    // Its member is null while no node is up.
    Desk choose_desk(const Terms& terms);
    history::Call record(const Terms& terms,
                         history::Call call,
                         Duration timeout,
                         const Status& status);

    sim::World& world_;
    Fleet& fleet_;
    sim::Host& host_;
    Random random_;
    std::uint32_t shards_;
    std::string_view keyspace_;
    MonotonicTime begin_;
    MonotonicTime last_stamp_;
    history::History calls_;
    std::uint32_t busy_count_ = 0;
    bool is_stopping_ = false;
    bool may_lack_history_ = false;
};

template <typename T, typename... Args>
async::Task<Reply<T>> Caller::call_and_record(Terms terms,
                                              Work<T, Args...> work,
                                              std::type_identity_t<Args>... args) {
    Desk desk = choose_desk(terms);
    while (desk.member == nullptr) {
        co_await sleep(Fleet::kLookInterval);
        desk = choose_desk(terms);
    }
    const history::Call begun{.node = desk.member->number, .called = stamp()};
    const Duration timeout = desk.context.deadline.at - world_.now();
    const auto slot = std::make_shared<async::OneShot<Result<T>>>(host_.env().scheduler);
    world_.after(timeout + terms.stay + kGiveUp, [slot] {
        answer<T>(slot, Status(Code::kDeadlineExceeded, Effect::kUnknown, "never answered"));
    });
    desk.member->host->spawn(carry<T, Args...>(slot, desk, work, std::move(args)...), desk.core);
    async::OneShot<Result<T>>& answered = *slot;
    Result<T> result = co_await answered;
    const history::Call ended = record(terms, begun, timeout, result.status());
    co_return Reply<T>{ended, std::move(result)};
}

template <typename T, typename... Args>
async::Task<void> Caller::carry(Slot<T> slot,
                                Desk desk,
                                Work<T, Args...> work,
                                std::type_identity_t<Args>... args) {
    desk.keyspace = desk.kv->keyspaces().find(desk.keyspace_name);
    if (desk.keyspace == nullptr || desk.member->state != Member::State::kUp) {
        answer<T>(slot, Status(Code::kUnavailable, "the node stops, or lacks the keyspace"));
        co_return;
    }
    Result<T> result = co_await work.start(std::move(desk), std::move(args)...);
    answer<T>(slot, std::move(result));
}

}  // namespace kvstore::simulation::internal::transactions
