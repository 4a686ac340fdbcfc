// Makes the tables of an engine durable.
#pragma once

#include <chrono>

#include "async/task.h"
#include "base/callback.h"
#include "base/id.h"
#include "base/status.h"
#include "base/time.h"
#include "storage/engine.h"

namespace kvstore::storage::tiered {

// Called between two batches, right before the tables are taken as a state. It may commit rows of
// kMeta at the same index.
using BeforeState = Callback<void()>;

// Lifetime  Owned by its engine. close() before destruction.
// Runs on   The engine's core.
class Keeper {
public:
    virtual ~Keeper() = default;

    // A batch has ended. `has_changed`: it wrote a row or raised the index.
    // Errors: as Engine::commit().
    virtual Status on_commit(bool has_changed) = 0;
    // Suspends: until on_commit() would not answer kUnavailable. Errors: its others.
    virtual async::Task<Status> wait_for_room() = 0;

    // As those of Engine.
    [[nodiscard]] virtual Index durable_index() const = 0;
    virtual async::Task<Status> persist() = 0;
    virtual async::Task<Status> verify() = 0;
    [[nodiscard]] virtual EngineStatistics statistics() const = 0;

    // Cuts short what is under way. Suspends: until that has ended.
    virtual async::Task<void> close() = 0;
};

// How long persist() waits for an open batch, in pauses. One that stays open is of a failed shard.
inline constexpr Duration kBatchPause = std::chrono::milliseconds(1);
inline constexpr int kBatchPausesMax = 10'000;

[[nodiscard]] inline Status open_batch_status() {
    return {Code::kUnavailable, "the shard is in the middle of a long command; try again"};
}

}  // namespace kvstore::storage::tiered
