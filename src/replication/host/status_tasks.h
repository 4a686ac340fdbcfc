// Small tasks for steps that run on several cores and end with a status.
#pragma once

#include <utility>

#include "async/task.h"
#include "base/status.h"

namespace kvstore::replication {

[[nodiscard]] inline Status stopping_status() {
    return {Code::kUnavailable, "the server is stopping"};
}

inline async::Task<Status> do_nothing() {
    co_return Status();
}

// Puts the task's outcome in `*first`, unless that holds a failure already.
inline async::Task<void> keep_first_failure(async::Task<Status> task, Status* first) {
    const Status outcome = co_await std::move(task);
    if (first->ok()) {
        *first = outcome;
    }
}

}  // namespace kvstore::replication
