// One branch of a command, divided by shard; and the outcomes of its parts, put together again.
//
// A move or copy between two shards becomes a read, a put and a delete. The put needs the record
// before the read has run, so it is made from a guess, which the prepares confirm or correct.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "kv/types/keyspace.h"
#include "kv/types/outcome.h"

namespace kvstore::kv {

struct MoveGuess {
    std::optional<OwnedRecord> source;  // its end is a date
    bool is_own = false;                // the transaction itself wrote it
    bool is_admitted = true;            // at the destination
};
using MoveGuesses = std::map<std::size_t, MoveGuess>;  // by the place of the operation

// Views the command and the guesses.
class CommandPartition {
public:
    enum class Role : std::uint8_t { kWhole, kSource, kRemoval };
    struct Piece {
        std::size_t place = 0;  // of the operation in its list
        Role role = Role::kWhole;
    };
    struct Part {
        ShardHandle shard;
        mvcc::Command command{};
        bool expects_held = true;
        std::vector<Piece> pieces{};
        std::optional<CommandOutcome> outcome{};  // once it is known
    };

    // With `failing`, it is the else branch, on the condition that those in that shard do not hold.
    // The first part is that of `deciding`, and may be empty.
    // Requires: the keyspace is not dropped, and no operation deletes a range.
    CommandPartition(const Keyspace& keyspace,
                     const mvcc::Command& command,
                     const ShardHandle& deciding,
                     const ShardHandle& failing,
                     MoveGuesses& guesses);

    [[nodiscard]] std::vector<Part>& parts() { return parts_; }
    // Then every part must be prepared before the decision.
    [[nodiscard]] bool has_guesses() const { return has_guesses_; }

    // Requires: every part has its outcome, and none is gone.
    // Returns: whether the guesses were right. If not, the partition must not be used again.
    // Errors:  kTooLarge: a source was left out of its outcome.
    Result<bool> correct_guesses();

    // Of the operations whose parts have an outcome, the first that failed. Its number is its place.
    [[nodiscard]] std::optional<OperationOutcome> find_first_failure() const;

    // Moves the outcomes of the operations to their places. Those of parts without one stay empty.
    [[nodiscard]] std::vector<OperationOutcome> take_outcomes();

private:
    Part& part_of(const ShardHandle& shard);
    void add(const mvcc::Operation& operation, Piece piece);
    void add_move(const mvcc::Operation& move, std::size_t place);

    const Keyspace& keyspace_;
    MoveGuesses& guesses_;
    std::vector<Part> parts_;
    std::map<ShardId, std::size_t> part_numbers_;
    std::size_t operation_count_ = 0;
    bool has_guesses_ = false;
};

}  // namespace kvstore::kv
