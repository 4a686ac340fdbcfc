// The cores of one node, as one of them sees them.
#pragma once

#include <cstdint>
#include <optional>

#include "async/task.h"
#include "base/callback.h"
#include "base/id.h"
#include "base/time.h"

namespace kvstore::env {

struct Env;

// Cores are numbered from 0. The numbers mean nothing outside the process.
using CoreId = StrongId<struct CoreIdTag, std::uint32_t>;
// The main core starts and stops the node.
inline constexpr CoreId kHomeCore{0};

// Runs on  One core; each core has its own.
class Cores {
public:
    virtual ~Cores() = default;

    // Does not change while the process lives.
    [[nodiscard]] virtual std::uint32_t count() const = 0;
    [[nodiscard]] virtual CoreId self() const = 0;
    // Any core may pass the reference on, but only `core` may call into it.
    [[nodiscard]] virtual Env& env_of(CoreId core) const = 0;

    // How long `core` has spent inside turns since the start. Does not wake it.
    [[nodiscard]] virtual Duration busy_time(CoreId core) const = 0;
    // How long its thread has been ready to run without a CPU. Nullopt: the system does not tell.
    [[nodiscard]] virtual std::optional<Duration> find_waiting_time(CoreId /*core*/) const {
        return std::nullopt;
    }

    // The idle time of all CPUs that the process may use, summed. It costs system calls.
    [[nodiscard]] virtual std::optional<Duration> find_idle_time() const { return std::nullopt; }

    // Asks that the main core's thread also run `core`, or ends that. Only the cost changes: each
    // core still takes one turn at a time. It ends at the latest when the main core's loop does.
    // Requires: this is the main core, and `core` is not.
    virtual void share_thread(CoreId /*core*/, bool /*is_shared*/) {}

    // Runs `work` in a later turn of `core`, after the work that this core posted there before.
    // The work sees everything that this core wrote before the call. Never waits and has no bound:
    // requests of clients go through a CoreLink (core_link.h).
    virtual void post(CoreId core, Callback<void()> work) = 0;
};

// Makes the task for a core, on that core. The callback outlives its tasks.
using CoreWork = Callback<async::Task<void>(Env* env)>;

// Runs `work` on all cores at the same time, so it must not change its own captures.
// Suspends: until it has ended on all of them.
async::Task<void> run_on_all_cores(Env* env, CoreWork work);
// The same for a plain function.
async::Task<void> call_on_all_cores(Env* env, Callback<void(CoreId core)> work);

// Suspends: until every core has run what this core has posted to it, and has left the function
//           that it was in at the call.
async::Task<void> wait_for_all_cores(Env* env);

}  // namespace kvstore::env
