// The command families, and what their files share.
//
// A family is one file of this folder or of collections/: its handlers, then a function that returns their rows. A new
// command is a handler and a row in that file. The columns of a row are the fields of CommandSpec:
//
//     {name, arity, kind, flags, keys, permission, handler, since, summary[, subcommands[, in_program]]}
//
// No code outside a family asks which command it has. Behaviour that differs between commands is a
// flag or a field of the row.
#pragma once

#include <array>
#include <cstddef>
#include <string_view>
#include <vector>

#include "frontend/resp/command.h"

namespace kvstore::resp {

using CommandRows = std::vector<CommandSpec>;

// A new family needs a line here and one in kCommandFamilies.
CommandRows string_commands();
CommandRows lcs_commands();
CommandRows bitmap_commands();
CommandRows hyperloglog_commands();
CommandRows hash_commands();
CommandRows hash_deadline_commands();
CommandRows set_commands();
CommandRows list_commands();
CommandRows blocking_list_commands();
CommandRows sorted_set_commands();
CommandRows sorted_set_range_commands();
CommandRows sorted_set_combination_commands();
CommandRows blocking_sorted_set_commands();
CommandRows stream_commands();
CommandRows stream_read_commands();
CommandRows stream_group_commands();
CommandRows stream_info_commands();
CommandRows geo_commands();
CommandRows sort_commands();
CommandRows scripting_commands();
CommandRows function_commands();
CommandRows generic_commands();
CommandRows expire_commands();
CommandRows scan_commands();
CommandRows wait_commands();
CommandRows connection_commands();
CommandRows client_commands();
CommandRows consistency_commands();
CommandRows pubsub_commands();
CommandRows transaction_commands();
CommandRows server_commands();
CommandRows acl_commands();
CommandRows config_commands();
CommandRows file_commands();
CommandRows info_commands();
CommandRows command_log_commands();
CommandRows introspection_commands();

struct CommandFamily {
    CommandRows (*rows)();
    std::string_view group;     // for COMMAND DOCS and the manual
    std::string_view category;  // its commands' ACL category (command_rules.h); may be empty
};

inline constexpr auto kCommandFamilies = std::to_array<CommandFamily>({
    {string_commands, "string", "@string"},
    {lcs_commands, "string", "@string"},
    {bitmap_commands, "bitmap", "@bitmap"},
    {hyperloglog_commands, "hyperloglog", "@hyperloglog"},
    {hash_commands, "hash", "@hash"},
    {hash_deadline_commands, "hash", "@hash"},
    {set_commands, "set", "@set"},
    {list_commands, "list", "@list"},
    {blocking_list_commands, "list", "@list"},
    {sorted_set_commands, "sorted-set", "@sortedset"},
    {sorted_set_range_commands, "sorted-set", "@sortedset"},
    {sorted_set_combination_commands, "sorted-set", "@sortedset"},
    {blocking_sorted_set_commands, "sorted-set", "@sortedset"},
    {stream_commands, "stream", "@stream"},
    {stream_read_commands, "stream", "@stream"},
    {stream_group_commands, "stream", "@stream"},
    {stream_info_commands, "stream", "@stream"},
    {geo_commands, "geo", "@geo"},
    {generic_commands, "generic", "@keyspace"},
    {sort_commands, "generic", "@list"},
    {expire_commands, "generic", "@keyspace"},
    {scan_commands, "generic", "@keyspace"},
    {wait_commands, "generic", "@connection"},
    {connection_commands, "connection", "@connection"},
    {client_commands, "connection", "@connection"},
    {consistency_commands, "cluster", "@connection"},
    {pubsub_commands, "pubsub", "@pubsub"},
    {transaction_commands, "transactions", "@transaction"},
    {scripting_commands, "scripting", "@scripting"},
    {function_commands, "scripting", "@scripting"},
    {server_commands, "server", ""},
    {acl_commands, "server", ""},
    {config_commands, "server", ""},
    {file_commands, "server", ""},
    {info_commands, "server", ""},
    {command_log_commands, "server", ""},
    {introspection_commands, "server", ""},
});

// The version whose behaviour is shown to clients.
inline constexpr std::string_view kRedisVersion = "7.4.0";

// ---- for rows ----

using enum CommandKind;

inline constexpr KeySpec kNoKeys{};
inline constexpr KeySpec kOneKey{.first = 1, .last = 1, .step = 1};
inline constexpr KeySpec kTwoKeys{.first = 1, .last = 2, .step = 1};
inline constexpr KeySpec kManyKeys{.first = 1, .last = -1, .step = 1};
inline constexpr KeySpec kKeyAfterSubcommand{.first = 2, .last = 2, .step = 1};
constexpr KeySpec keys_counted_at(int at) {
    return {.count_at = at};
}

inline constexpr CommandFlags kReadsFast = kFlagReadonly | kFlagFast;
inline constexpr CommandFlags kInspects = kReadsFast | kFlagNoTouch;
inline constexpr CommandFlags kWritesFast = kFlagWrite | kFlagFast;
inline constexpr CommandFlags kGrows = kFlagWrite | kFlagDenyOom;  // may add data
inline constexpr CommandFlags kGrowsFast = kGrows | kFlagFast;
inline constexpr CommandFlags kAnyState = kFlagLoading | kFlagStale;
inline constexpr CommandFlags kAdministers = kFlagAdmin | kFlagNoscript;

// The handler of a command that only runs a coroutine.
template <AwaitedHandler Coroutine>
Outcome awaited(Call& call) {
    return call.await(Coroutine);
}

// Handlers with a constant reply.
inline Outcome reply_ok(Call& call) {
    return call.ok();
}
inline Outcome reply_null(Call& call) {
    call.reply().null();
    return Outcome::kReplied;
}
template <int Number>
Outcome reply_integer(Call& call) {
    return call.integer(Number);
}

// The handler of a read of one key. It calls `Report` with the record, or `Absent` if there is none.
template <Outcome (*Report)(Call&, const mvcc::Record&), Handler Absent = reply_null>
Outcome with_record(Call& call) {
    mvcc::Record record;
    const kv::Lookup found =
        call.find(0, call[static_cast<std::size_t>(call.spec().keys.first)], &record);
    if (found == kv::Lookup::kMustWait) {
        return Outcome::kMustWait;
    }
    return found == kv::Lookup::kFound ? Report(call, record) : Absent(call);
}

// A `Report` that refuses a collection.
template <Outcome (*Report)(Call&, const mvcc::Record&)>
Outcome of_string(Call& call, const mvcc::Record& record) {
    return record.kind == mvcc::ValueKind::kString ? Report(call, record) : call.fail(kWrongType);
}

// The handler of a command that has subcommands. Their list ends with kHelp.
Outcome run_subcommand(Call& call);
Outcome list_subcommands(Call& call);
inline constexpr Subcommand kHelp = {"help", 2, list_subcommands, "Lists the subcommands"};

// ---- for handlers ----

// Replies 1 if the operation took effect, and otherwise 0.
inline constexpr Finisher kReplyDone = {
    [](Answer& answer, std::size_t, const mvcc::OperationResult& result) {
        answer.reply.integer(result.code == Code::kOk ? 1 : 0);
    }};

// Replies with the operation's number, such as the count of deleted keys.
inline constexpr Finisher kReplyNumber = {
    [](Answer& answer, std::size_t, const mvcc::OperationResult& result) {
        answer.reply.integer(result.number);
    }};

// Replies OK once, after all operations.
inline constexpr Finisher kReplyOkAtEnd = {
    [](Answer&, std::size_t, const mvcc::OperationResult&) {},
    [](Answer& answer, bool) { answer.reply.ok(); },
};

}  // namespace kvstore::resp
