#include "storage/sorted/internal/manual_compaction.h"

#include <chrono>
#include <utility>

#include "base/callback.h"

namespace kvstore::storage::sorted {

async::Task<Status> ManualCompaction::run(Rewrite rewrite) {
    is_cancelled_ = false;
    KVSTORE_CO_TRY_OK(co_await wait_for_call());
    is_call_cancelled_.store(false);
    call_.spawn(call(rewrite));
    KVSTORE_CO_TRY_OK(co_await wait_for_call());
    co_return outcome_;
}

void ManualCompaction::cancel() {
    is_cancelled_ = true;
    is_call_cancelled_.store(true);
}

async::Task<void> ManualCompaction::stop() {
    if (call_.count() > 0) {
        database_.begin_shutdown();
    }
    co_await call_.close();
}

async::Task<void> ManualCompaction::call(Rewrite rewrite) {
    Callback<void()> compact = [this, rewrite] {
        outcome_ = database_.compact(rewrite, &is_call_cancelled_);
    };
    co_await env_.disk.run_blocking(std::move(compact));
}

async::Task<Status> ManualCompaction::wait_for_call() {
    constexpr Duration kPollInterval = std::chrono::milliseconds(5);
    while (!is_cancelled_) {
        if (call_.count() == 0) {
            co_return Status();
        }
        co_await env_.clock.sleep(kPollInterval);
    }
    co_return Status(Code::kUnavailable, "the compaction was cancelled");
}

}  // namespace kvstore::storage::sorted
