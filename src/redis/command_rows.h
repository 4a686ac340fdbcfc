// What the files of all command families share.
//
// The columns of a row are the fields of CommandSpec:
//
//     {name, arity, kind, flags, keys, permission, handler, since, summary[, subcommands[, in_program]]}
//
// No code outside a family asks which command it has. Behaviour that differs between commands is a
// flag or a field of the row.
#pragma once

#include <cstddef>
#include <initializer_list>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "redis/key_call.h"

namespace kvstore::redis {

using CommandRows = std::vector<CommandSpec>;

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

// Handlers with a constant reply.
inline Outcome reply_ok(KeyCall& call) {
    return call.ok();
}
inline Outcome reply_null(KeyCall& call) {
    call.reply().null();
    return Outcome::kReplied;
}
template <int Number>
Outcome reply_integer(KeyCall& call) {
    return call.integer(Number);
}

// The handler of a read of one key. It calls `Report` with the record, or `Absent` if there is none.
template <Outcome (*Report)(KeyCall&, const mvcc::Record&), Handler Absent = reply_null>
Outcome with_record(KeyCall& call) {
    mvcc::Record record;
    const kv::Lookup found =
        call.find(0, call[static_cast<std::size_t>(call.spec().keys.first)], &record);
    if (found == kv::Lookup::kMustWait) {
        return Outcome::kMustWait;
    }
    return found == kv::Lookup::kFound ? Report(call, record) : Absent(call);
}

// A `Report` that refuses a collection.
template <Outcome (*Report)(KeyCall&, const mvcc::Record&)>
Outcome of_string(KeyCall& call, const mvcc::Record& record) {
    return record.kind == mvcc::ValueKind::kString ? Report(call, record) : call.fail(kWrongType);
}

// The handler of a command that has subcommands. Their list ends with kHelp.
Outcome run_subcommand(KeyCall& call);
Outcome list_subcommands(KeyCall& call);
inline constexpr Subcommand kHelp = {"help", 2, list_subcommands, "Lists the subcommands"};

// ---- for handlers ----

// The value of the name that `word` is, in any case. Requires: the names are in lower case.
template <typename Value>
[[nodiscard]] std::optional<Value> find_word(
    ByteView word, std::initializer_list<std::pair<std::string_view, Value>> names) {
    for (const auto& [name, value] : names) {
        if (equals_ignoring_case(word, name)) {
            return value;
        }
    }
    return std::nullopt;
}

// Writes an array of bulk strings.
template <typename Texts>
void reply_texts(ReplyWriter& reply, const Texts& texts) {
    reply.array(texts.size());
    for (const ByteView text : texts) {
        reply.bulk(text);
    }
}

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

}  // namespace kvstore::redis
