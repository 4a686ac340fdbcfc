// The libraries of functions, as one core uses them. The system shard stores them.
//
// A core uses what it has read for kv::kFunctionsAgeMax. A change makes all cores read again. If a
// node does not acknowledge that, the change waits until that node's copy is too old to be used.
#pragma once

#include <cstdint>
#include <memory>

#include "async/sync.h"
#include "async/task.h"
#include "base/status.h"
#include "base/time.h"
#include "kv/catalog/function_store.h"

namespace kvstore::redis {

class Executor;

// Lifetime  Owned by its executor. Background reads run in `gate`.
// Runs on   One core.
class Functions {
public:
    Functions(Executor& executor, async::Gate& gate) : executor_(executor), gate_(gate) {}

    // The libraries that a call may use now. Null: await confirm(), and ask again.
    // Errors: the system shard cannot be read. It is then retried in the background, so that calls
    //         do not delay the other programs of their shard.
    Result<kv::FunctionsHandle> find_confirmed();
    // Suspends: until find_confirmed() gives libraries or an error; for a few seconds at most.
    async::Task<void> confirm();
    // Another core has changed them.
    void invalidate();

    // Linearizable. Errors: those of kv::load_functions().
    async::Task<Result<kv::FunctionsHandle>> load();
    // As this node knows them without asking. Valid until the next suspension.
    [[nodiscard]] const kv::FunctionLibraries& known();
    // Suspends: until no core of any node uses the earlier libraries.
    // Errors:   those of kv::change_functions().
    async::Task<Status> change(kv::FunctionsEdit edit);

private:
    [[nodiscard]] MonotonicTime now() const;
    async::Task<Status> confirm_once();
    async::Task<void> confirm_in_background();

    Executor& executor_;
    async::Gate& gate_;
    kv::FunctionsHandle confirmed_;
    MonotonicTime confirmed_until_{};
    std::uint64_t invalidation_count_ = 0;
    kv::FunctionsHandle known_ = std::make_shared<const kv::FunctionLibraries>();

    Status failure_;  // of the last confirm()
    MonotonicTime failed_until_{};
    bool is_retrying_ = false;
};

}  // namespace kvstore::redis
