// A delete of all records whose history is still to be written.
//
// With history, each deleted record costs three rows. A clearing defers that work: the command only
// notes its revision, and every older record in kCurrent counts as absent from then on. The sweep
// removes these *cleared* records and logs their deletion at the clearing's revision. A command
// that meets one does the same first. docs/internals/mvcc.md has the rows.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>

#include "async/task.h"
#include "base/hlc.h"
#include "base/id.h"
#include "base/level.h"
#include "base/status.h"
#include "storage/engine.h"

namespace kvstore::mvcc::internal {

// Programs below this level would show cleared records.
inline constexpr Level kClearingLevel{2};

struct Clearing {
    Revision revision{};
    Revision previous{};  // the clearing before it; 0 or without a row: there is none
    Version stamp{};
    // The log numbers of `revision` that are reserved, one for each record still to be removed.
    std::uint32_t next_number = 0;
    std::uint32_t end_number = 0;

    [[nodiscard]] std::uint32_t remaining() const { return end_number - next_number; }
};

// The unfinished clearings of one shard, oldest first, and their rows in kMeta.
class Clearings {
public:
    // Errors: kCorruption, kIoError.
    static async::Task<Result<Clearings>> load(storage::Engine* engine);
    static Result<Clearings> read(storage::View& view);

    [[nodiscard]] bool empty() const { return list_.empty(); }
    [[nodiscard]] const std::deque<Clearing>& list() const { return list_; }
    // Records with a lower mod_revision are cleared.
    [[nodiscard]] Revision cleared_below() const {
        return list_.empty() ? Revision() : list_.back().revision;
    }
    // The clearing that deleted a record. Requires: mod_revision < cleared_below().
    [[nodiscard]] Clearing& deleter_of(Revision mod_revision);

    void add(storage::Engine& engine, Clearing clearing);
    // Stores the progress of `clearing`.
    static void store(storage::Engine& engine, const Clearing& clearing);
    void drop_finished(storage::Engine& engine);
    // Drops all of them. Requires: kCurrent is empty.
    void forget(storage::Engine& engine);

private:
    void drop_oldest(storage::Engine& engine);

    std::deque<Clearing> list_;
};

// Clearings::cleared_below() from the row kClearedKey. Errors: kCorruption.
Result<Revision> decode_cleared_below(ByteView stored);
// The unfinished clearing of `revision`, if there is one.
// Errors: kCorruption, kIoError.
Result<std::optional<Clearing>> read_clearing(storage::View& view, Revision revision);
// Clearings::cleared_below() for a read as of a revision.
// Errors: kCorruption, kIoError.
Result<Revision> read_cleared_below(storage::View& view, Revision as_of);

}  // namespace kvstore::mvcc::internal
