#include "storage/lsm/internal/manual_compaction.h"

#include <chrono>
#include <utility>

#include "base/callback.h"

namespace kvstore::storage::lsm {

async::Task<Status> ManualCompaction::run() {
    is_cancelled_ = false;
    if (database_.events().is_disk_full.load()) {
        // There may be room again. The flush also releases a call that still waits.
        Status flushed;
        Callback<void()> flush = [this, &flushed] {
            flushed = database_.flush();
        };
        co_await env_.disk.run_blocking(std::move(flush));
        KVSTORE_CO_TRY_OK(flushed);
    }
    KVSTORE_CO_TRY_OK(co_await wait_for_call());
    is_call_cancelled_.store(false);
    call_.spawn(call());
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

async::Task<void> ManualCompaction::call() {
    Callback<void()> compact = [this] {
        outcome_ = database_.compact(&is_call_cancelled_);
    };
    co_await env_.disk.run_blocking(std::move(compact));
}

async::Task<Status> ManualCompaction::wait_for_call() {
    constexpr Duration kLookInterval = std::chrono::milliseconds(5);
    while (!is_cancelled_) {
        if (call_.count() == 0) {
            co_return Status();
        }
        if (database_.events().is_disk_full.load()) {
            cancel();
            co_return Status(Code::kDiskFull,
                             "the disk has no space for a compaction; make room and try again");
        }
        co_await env_.clock.sleep(kLookInterval);
    }
    co_return Status(Code::kUnavailable, "the compaction was cancelled");
}

}  // namespace kvstore::storage::lsm
