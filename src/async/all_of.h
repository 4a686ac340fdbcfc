// Runs tasks side by side.
#pragma once

#include <cstddef>
#include <optional>
#include <utility>
#include <vector>

#include "async/sync.h"
#include "async/task.h"

namespace kvstore::async {

template <typename T>
Task<void> keep_result(Task<T> task, std::optional<T>* result) {
    T done = co_await std::move(task);
    result->emplace(std::move(done));
}

// Returns: their results, in their order.
template <typename T>
Task<std::vector<T>> all_of(Scheduler* scheduler, std::vector<Task<T>> tasks) {
    std::vector<std::optional<T>> kept(tasks.size());
    Gate running(*scheduler);
    for (std::size_t i = 0; i < tasks.size(); ++i) {
        running.spawn(keep_result(std::move(tasks[i]), &kept[i]));
    }
    co_await running.close();
    std::vector<T> results;
    results.reserve(kept.size());
    for (std::optional<T>& result : kept) {
        KVSTORE_ASSERT(result.has_value());
        results.push_back(*std::move(result));
    }
    co_return results;
}

}  // namespace kvstore::async
