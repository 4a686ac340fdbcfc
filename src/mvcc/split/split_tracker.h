// Keeps a shard's SplitState up to date while its records change.
#pragma once

#include <optional>

#include "async/task.h"
#include "mvcc/split/split_state.h"
#include "storage/engine.h"

namespace kvstore::mvcc {

// Lifetime    Owned by the shard's RecordWriter.
// Runs on     The core of its group.
// Invariants  ShardState::announcement and is_superseded agree with state()
class SplitTracker {
public:
    explicit SplitTracker(ShardState& shard) : shard_(shard) {}

    // Errors: kCorruption, kIoError.
    async::Task<Status> load(storage::Engine* engine);
    // Writes the row, if it has changed.
    void store(storage::Engine& engine) {
        if (has_changed_) [[unlikely]] {
            write_row(engine);
        }
    }

    [[nodiscard]] const std::optional<SplitState>& state() const { return state_; }
    // Requires: the shard is not superseded.
    void set(std::optional<SplitState> state);
    // To be called after each change of a record, while there is a state().
    void count_change(ByteView row_key);

private:
    void write_row(storage::Engine& engine);

    ShardState& shard_;
    std::optional<SplitState> state_;
    RecordSums counted_;  // of the shard, at the last count_change()
    bool has_changed_ = false;
};

}  // namespace kvstore::mvcc
