// Requests that are done once, as kv sends them to shards and reads their repeats.
#pragma once

#include <cstddef>
#include <vector>

#include "kv/types/call_context.h"
#include "kv/types/keyspace.h"
#include "kv/types/outcome.h"
#include "mvcc/command.h"

namespace kvstore::kv {

// Gives the command the context's request id and all-or-nothing flag, if that has them.
void add_request(const CallContext& context, mvcc::Command& command);

// The same for a command that goes to one shard of a keyspace that splits. A repeat then needs
// outcome_of_repeat().
void ask_for_note(mvcc::Command& command);

// Whether an operation stopped an all-or-nothing command. Its outcome is then the last one, and has
// the operation's index as its number (mvcc::Control::is_all_or_nothing).
[[nodiscard]] inline bool is_stopped(const CallContext& context, const CommandOutcome& outcome) {
    return context.is_all_or_nothing && !outcome.operations.empty() &&
           outcome.operations.back().code != Code::kOk;
}

// The note of a commit (mvcc::Control::note): a varint count, so many places of the deciding shard's
// operations, and the outcome of all (mvcc/outcome_codec.h), with blanks in those places. One
// unreadable byte where that is too large; version 0.2.0 left it empty.
[[nodiscard]] Bytes encode_note(const CommandOutcome& others,
                                const std::vector<std::size_t>& deciding_places);
// The whole outcome from the deciding shard's answer to a repeat.
// Errors: kAlreadyExists: it was not kept.
Result<CommandOutcome> outcome_from_note(CommandOutcome repeat);
// The same in any keyspace. Where that splits, the first attempt may have had one shard and no note.
Result<CommandOutcome> outcome_of_repeat(const Keyspace& keyspace, CommandOutcome repeat);

}  // namespace kvstore::kv
