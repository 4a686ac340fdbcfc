// The shard's side of its files of changes: when it begins to use them, and what it lets go.
#pragma once

#include <cstddef>
#include <optional>

#include "async/task.h"
#include "base/id.h"
#include "base/level.h"
#include "base/status.h"
#include "mvcc/change.h"
#include "mvcc/shard_state.h"
#include "storage/engine.h"
#include "storage/history/change_log.h"

namespace kvstore::mvcc::internal {

// Programs below this level would look for the past in the tables.
inline constexpr Level kFiledHistoryLevel{2};

// Lifetime  Owned by the RecordWriter.
// Runs on   The core of its group.
class FiledHistory {
public:
    FiledHistory(storage::Engine& engine, const ShardState& state)
        : engine_(engine), state_(state), log_(engine.changes()) {}

    // Errors: kCorruption, kIoError.
    async::Task<Status> load();

    [[nodiscard]] std::optional<Revision> filed_after() const { return filed_after_; }
    [[nodiscard]] bool is_due() const {
        return !filed_after_ && log_ != nullptr && state_.level >= kFiledHistoryLevel;
    }
    // Changes go to the files from now on. Requires: is_due(), between two commands.
    void begin();

    // Requires: filed_after().
    [[gnu::always_inline]] void append(const storage::history::Entry& entry) {
        log_->raise_floor(state_.compacted_revision, state_.last_stamp.milliseconds());
        log_->append(entry);
    }
    // As in ChangeLog, with the same requirement.
    void append_large(const storage::history::Entry& entry);
    void append_patch(const storage::history::Entry& entry,
                      std::size_t body_size,
                      storage::Splices splices);
    [[nodiscard]] std::size_t patched_bytes_min() const {
        return log_ != nullptr ? log_->patched_bytes_min()
                               : storage::HistoryOptions().patched_bytes_min;
    }
    // These add the page of programs/element_records.h to the present revision, if that is filed.
    void append_elements(ByteView page_key, ByteView records);
    void append_unknown_elements(ByteView owner);
    // Before every commit.
    void store();
    // Whether store() would raise the floor of the files. The floor takes the time of that call,
    // and reads by time cannot go below it.
    [[nodiscard]] bool is_floor_due() const {
        // Without history the compacted revision rises with every change, and is not worth a row.
        return filed_after_ && log_->floor() < state_.compacted_revision &&
               (state_.history_ms != 0 || !log_->is_empty());
    }
    [[nodiscard]] bool is_backed_up() const { return filed_after_ && log_->is_backed_up(); }

private:
    storage::Engine& engine_;
    const ShardState& state_;
    storage::ChangeLog* log_;
    std::optional<Revision> filed_after_;
};

}  // namespace kvstore::mvcc::internal
