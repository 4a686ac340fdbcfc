// Disk::run_blocking() for work that can fail.
#pragma once

#include <utility>

#include "async/task.h"
#include "base/callback.h"
#include "base/status.h"
#include "env/disk.h"

namespace kvstore::storage {

inline async::Task<Status> run_off_core(env::Disk* disk, Callback<Status()> work) {
    Status status;
    Callback<void()> run = [&work, &status] {
        status = work();
    };
    co_await disk->run_blocking(std::move(run));
    co_return status;
}

[[nodiscard]] inline Status engine_closing_status() {
    return {Code::kUnavailable, "the engine is closing"};
}

}  // namespace kvstore::storage
