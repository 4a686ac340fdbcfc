#include "kv/txn/internal/command_partition.h"

#include <algorithm>

#include "replication/host/shown_end.h"

namespace kvstore::kv {
namespace {

// A lifetime that the transaction gives is counted from each try's prepare.
bool are_alike(const OwnedRecord& one, const OwnedRecord& other) {
    constexpr std::uint64_t kEndsApartMsMax = 1'000;
    const auto [early, late] = std::minmax(one.record.expires_at_ms, other.record.expires_at_ms);
    return one.value == other.value && one.record.lease == other.record.lease &&
           late - early <= kEndsApartMsMax;
}

// Returns: whether the guess was right.
bool correct_source(const CommandPartition::Part& part,
                    std::optional<OwnedRecord> found,
                    MoveGuess& guess) {
    const bool is_own = found && found->record.mod_revision > part.outcome->revision;
    if (found) {
        replication::show_end(found->record, part.shard->group());
    }
    const bool is_right =
        found.has_value() == guess.source.has_value() &&
        (!found || (is_own == guess.is_own &&
                    (is_own ? are_alike(*found, *guess.source)
                            : found->record.mod_revision == guess.source->record.mod_revision)));
    if (!is_right) {
        guess.source = std::move(found);
        guess.is_own = is_own;
    }
    return is_right;
}

// Whether it moves or copies from one shard to another.
bool crosses_shards(const Keyspace& keyspace, const mvcc::Operation& operation) {
    return mvcc::traits_of(operation.kind).target == mvcc::Target::kTwoKeys &&
           keyspace.shard_of(operation.key) != keyspace.shard_of(operation.argument);
}

}  // namespace

CommandPartition::CommandPartition(const Keyspace& keyspace,
                                   const mvcc::Command& command,
                                   const ShardHandle& deciding,
                                   const ShardHandle& failing,
                                   MoveGuesses& guesses)
    : keyspace_(keyspace), guesses_(guesses) {
    parts_.reserve(std::min(keyspace.shards().size(), command.operations.size()));
    part_of(deciding);
    for (const mvcc::KeyCondition& condition : command.conditions) {
        const ShardHandle& shard = keyspace.shard_of(condition.key);
        if (failing == nullptr || shard == failing) {
            Part& part = part_of(shard);
            part.command.conditions.push_back(condition);
            part.expects_held = failing == nullptr;
        }
    }
    const auto& operations = failing == nullptr ? command.operations : command.else_operations;
    operation_count_ = operations.size();
    for (std::size_t place = 0; place < operations.size(); ++place) {
        if (crosses_shards(keyspace, operations[place])) {
            add_move(operations[place], place);
        } else {
            add(operations[place], {.place = place});
        }
    }
}

CommandPartition::Part& CommandPartition::part_of(const ShardHandle& shard) {
    const auto [found, is_new] = part_numbers_.try_emplace(shard->id(), parts_.size());
    if (is_new) {
        parts_.push_back({.shard = shard});
    }
    return parts_[found->second];
}

void CommandPartition::add(const mvcc::Operation& operation, Piece piece) {
    Part& part = part_of(keyspace_.shard_of(operation.key));
    (part.expects_held ? part.command.operations : part.command.else_operations)
        .push_back(operation);
    part.pieces.push_back(piece);
}

void CommandPartition::add_move(const mvcc::Operation& move, std::size_t place) {
    has_guesses_ = true;
    add({.kind = mvcc::OperationKind::kGet, .key = move.key},
        {.place = place, .role = Role::kSource});
    const MoveGuess& guess = guesses_[place];
    if (!guess.source) {
        return;
    }
    const mvcc::Record& record = guess.source->record;
    const bool has_lease = mvcc::is_lease(record.lease) && move.kind == mvcc::OperationKind::kMove;
    add({.kind = mvcc::OperationKind::kPut,
         .expiry_mode =
             record.expires_at_ms != 0 ? mvcc::ExpiryMode::kAt : mvcc::ExpiryMode::kClear,
         .wants_previous = move.wants_previous,
         .key = move.argument,
         .argument = guess.source->value,
         .condition = move.condition,
         .delta = has_lease ? mvcc::kLeaseWasChecked : 0,
         .expires_at_ms = record.expires_at_ms,
         .lease = has_lease ? record.lease : 0},
        {.place = place});
    if (move.kind == mvcc::OperationKind::kMove && guess.is_admitted) {
        add({.kind = mvcc::OperationKind::kDelete, .key = move.key},
            {.place = place, .role = Role::kRemoval});
    }
}

Result<bool> CommandPartition::correct_guesses() {
    bool are_right = true;
    for (const Part& part : parts_) {
        for (std::size_t i = 0; i < part.pieces.size(); ++i) {
            const auto guess = guesses_.find(part.pieces[i].place);
            const OperationOutcome& outcome = part.outcome->operations[i];
            if (guess == guesses_.end() || part.pieces[i].role == Role::kRemoval) {
                continue;
            }
            if (part.pieces[i].role == Role::kWhole) {
                const bool is_admitted = outcome.code == Code::kOk;
                are_right &= std::exchange(guess->second.is_admitted, is_admitted) == is_admitted;
            } else if (outcome.previous && mvcc::is_collection(outcome.previous->record.kind)) {
                return Status(Code::kWrongType,
                              "a collection cannot be moved to another shard with a request id");
            } else if (outcome.lacks_value) {
                return Status(Code::kTooLarge,
                              "the transaction moves too much data between shards");
            } else {
                are_right &= correct_source(part, outcome.previous, guess->second);
            }
        }
    }
    return are_right;
}

std::optional<OperationOutcome> CommandPartition::find_first_failure() const {
    std::optional<OperationOutcome> first;
    for (const Part& part : parts_) {
        for (std::size_t i = 0; part.outcome && i < part.pieces.size(); ++i) {
            const OperationOutcome& outcome = part.outcome->operations[i];
            const bool lacks_source = part.pieces[i].role == Role::kSource && !outcome.had_previous;
            const auto place = static_cast<std::int64_t>(part.pieces[i].place);
            if ((lacks_source || outcome.code != Code::kOk) && (!first || place < first->number)) {
                first = outcome;
                first->code = lacks_source ? Code::kNotFound : outcome.code;
                first->number = place;
            }
        }
    }
    return first;
}

std::vector<OperationOutcome> CommandPartition::take_outcomes() {
    std::vector<OperationOutcome> joined(operation_count_);
    for (Part& part : parts_) {
        for (std::size_t i = 0; part.outcome && i < part.pieces.size(); ++i) {
            const Piece piece = part.pieces[i];
            OperationOutcome& outcome = part.outcome->operations[i];
            if (piece.role == Role::kWhole) {
                joined[piece.place] = std::move(outcome);
            } else if (piece.role == Role::kSource && !outcome.had_previous) {
                joined[piece.place].code = Code::kNotFound;
            }
        }
    }
    return joined;
}

}  // namespace kvstore::kv
