// What a leader expects the keys to be once its proposed entries are applied.
//
// Programs read through it, so that many of them on one key share a group commit. It only predicts:
// the conditions of their entries decide.
#pragma once

#include <cstdint>
#include <memory>

#include "base/bytes.h"
#include "base/id.h"
#include "mvcc/command.h"
#include "mvcc/programs/workspace.h"
#include "mvcc/shard/shard.h"

namespace kvstore::mvcc {

// Lifetime  Made when all commands with keys are applied. It must be told of every later one, and
//           is dropped when that cannot be done.
// Runs on   The core of its shard.
class PendingTable {
public:
    enum class Answer : std::uint8_t {
        kUnchanged,  // the shard has the newest state
        kFound,      // with mod_revision 0
        kAbsent,
        kUnknown,  // until the entries are applied
    };

    explicit PendingTable(Shard& shard);
    PendingTable(const PendingTable&) = delete;
    PendingTable& operator=(const PendingTable&) = delete;
    ~PendingTable();

    // The view lasts until the next call of another function.
    [[nodiscard]] Answer find(ByteView key, Record& record);

    // These take what was just proposed, with settled ends.
    // Returns: false if it may change any key; the table is useless then.
    [[nodiscard]] bool note(const Operation& operation, std::uint64_t now_ms);
    [[nodiscard]] bool note(const Command& command);
    // Requires: it has not erased all keys.
    void note(std::unique_ptr<Workspace> workspace);

    // All that was noted stands in the log up to `last`.
    void on_placed(Index last);
    void on_applied(Index index);

private:
    class Rows;
    std::unique_ptr<Rows> rows_;
};

}  // namespace kvstore::mvcc
