// Disk::run_blocking() for work that has a result.
#pragma once

#include <optional>
#include <utility>

#include "async/task.h"
#include "base/assert.h"
#include "base/callback.h"
#include "base/status.h"
#include "env/disk.h"

namespace kvstore::storage {

template <typename T>
async::Task<T> run_off_core(env::Disk* disk, Callback<T()> work) {
    std::optional<T> result;
    Callback<void()> run = [&work, &result] {
        result.emplace(work());
    };
    co_await disk->run_blocking(std::move(run));
    KVSTORE_ASSERT(result.has_value());
    co_return *std::move(result);
}

[[nodiscard]] inline Status engine_closing_status() {
    return {Code::kUnavailable, "the engine is closing"};
}

}  // namespace kvstore::storage
