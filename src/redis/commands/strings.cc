// Commands on the value of a string, also as a number.
#include <algorithm>
#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <utility>

#include "base/parse.h"
#include "mvcc/failed_condition.h"
#include "mvcc/put_cause.h"
#include "redis/arguments.h"
#include "redis/commands/key_families.h"
#include "redis/executor.h"
#include "redis/strings/string_call.h"

namespace kvstore::redis {
namespace {

using mvcc::Operation;
using mvcc::OperationKind;
using mvcc::OperationResult;

constexpr std::string_view kTooLong =
    "ERR string exceeds maximum allowed size (proto-max-bulk-len)";
constexpr std::int64_t kStringBytesMax = 512LL << 20U;

bool is_string(const mvcc::Record& record) {
    return record.kind == mvcc::ValueKind::kString;
}

// ---- outcomes ----

constexpr Finisher kReplyPrevious = {
    .on_operation =
        [](Answer& answer, std::size_t, const OperationResult& result) {
            if (result.previous) {
                answer.reply.bulk(result.previous->value);
            } else {
                answer.reply.null();
            }
        },
    .is_lookup = true};

constexpr Finisher kReplyLength = {[](Answer& answer, std::size_t, const OperationResult& result) {
    if (result.code == Code::kOk) {
        answer.reply.integer(result.number);
    } else if (result.code == Code::kOutOfRange) {
        answer.reply.error("ERR offset is out of range");
    } else {
        answer.reply.error(kAboveValueLimit);
    }
}};

constexpr Finisher kReplyHeld = {
    [](Answer& answer, std::size_t, const OperationResult& result) {
        answer.number &= result.code == Code::kOk ? 1 : 0;
    },
    [](Answer& answer, bool conditions_held) {
        answer.reply.integer(conditions_held ? answer.number : 0);
    },
};

// ---- options of SET and GETEX ----

struct StringOptions {
    bool is_get = false;
    bool is_persist = false;
    mvcc::ConditionKind condition = mvcc::ConditionKind::kNone;
    mvcc::ExpiryMode expiry = mvcc::ExpiryMode::kClear;
    TimeForm form = TimeForm::kSeconds;
    ByteView time;
    ByteView compared;
};

enum class OptionsOf : std::uint8_t { kSet, kGetex };

std::optional<TimeForm> time_form(ByteView word) {
    if (equals_ignoring_case(word, "ex")) {
        return TimeForm::kSeconds;
    }
    if (equals_ignoring_case(word, "px")) {
        return TimeForm::kMilliseconds;
    }
    if (equals_ignoring_case(word, "exat")) {
        return TimeForm::kAtSeconds;
    }
    if (equals_ignoring_case(word, "pxat")) {
        return TimeForm::kAtMilliseconds;
    }
    return std::nullopt;
}

// Only one option about expiry may stand; the same one may be repeated.
bool take_expiry_option(KeyCall& call, std::size_t& at, OptionsOf of, StringOptions& options) {
    const ByteView word = call[at];
    const bool has_time = options.expiry == mvcc::ExpiryMode::kAt;
    if (const auto form = time_form(word)) {
        const bool is_other = has_time && options.form != *form;
        if (is_other || options.is_persist || options.expiry == mvcc::ExpiryMode::kKeep ||
            at + 1 >= call.size()) {
            return false;
        }
        options.expiry = mvcc::ExpiryMode::kAt;
        options.form = *form;
        options.time = call[++at];
        return true;
    }
    if (has_time) {
        return false;
    }
    if (of == OptionsOf::kSet && equals_ignoring_case(word, "keepttl")) {
        options.expiry = mvcc::ExpiryMode::kKeep;
        return true;
    }
    if (of == OptionsOf::kGetex && equals_ignoring_case(word, "persist")) {
        options.is_persist = true;
        return true;
    }
    return false;
}

bool take_option(KeyCall& call, std::size_t& at, OptionsOf of, StringOptions& options) {
    const ByteView word = call[at];
    if (of == OptionsOf::kSet) {
        if (equals_ignoring_case(word, "get")) {
            options.is_get = true;
            return true;
        }
        const bool is_nx = equals_ignoring_case(word, "nx");
        if (is_nx || equals_ignoring_case(word, "xx")) {
            const auto wanted =
                is_nx ? mvcc::ConditionKind::kAbsent : mvcc::ConditionKind::kPresent;
            const bool is_free =
                options.condition == mvcc::ConditionKind::kNone || options.condition == wanted;
            options.condition = wanted;
            return is_free;
        }
        const bool is_equal = equals_ignoring_case(word, "ifeq");
        if ((is_equal || equals_ignoring_case(word, "ifne")) && at + 1 < call.size()) {
            options.compared = call[++at];
            return std::exchange(options.condition,
                                 is_equal ? mvcc::ConditionKind::kValue
                                          : mvcc::ConditionKind::kAbsentOrValueNot) ==
                   mvcc::ConditionKind::kNone;
        }
    }
    return take_expiry_option(call, at, of, options);
}

// Returns: the error; empty: the operation has its end.
std::string wrong_time(KeyCall& call, ByteView text, TimeForm form, Operation& operation) {
    const auto number = parse_int64(text);
    if (!number) {
        return std::string(kNotAnInteger);
    }
    const bool suits = *number > 0 && set_end(operation, *number, form, call.now_ms());
    return suits ? std::string() : invalid_expiry_text(call);
}

// Of GETEX, which looks at the time only where there is a key.
constexpr Finisher kReplyWrongTime = {
    .on_operation =
        [](Answer& answer, std::size_t, const OperationResult& result) {
            if (!result.had_previous) {
                answer.reply.null();
            } else if (answer.number == 0) {
                answer.reply.error(kNotAnInteger);
            } else {
                answer.reply.error("ERR invalid expire time in 'getex' command");
            }
        },
    .is_lookup = true};

// `put` is the model for the write of each key and value in `pairs`.
Outcome set_many(KeyCall& call,
                 Arguments pairs,
                 Operation put,
                 mvcc::ConditionKind condition,
                 const Finisher& finisher) {
    if (pairs.size() % 2 != 0) {
        return call.fail(wrong_arity_text(call.name()));
    }
    mvcc::Command& command = call.scratch_command();
    for (std::size_t i = 0; i < pairs.size(); i += 2) {
        put.key = pairs[i];
        put.argument = pairs[i + 1];
        command.operations.push_back(put);
        if (condition != mvcc::ConditionKind::kNone) {
            command.conditions.push_back(
                {.key = put.key, .condition = {.kind = condition, .revision = {}, .value = {}}});
        }
    }
    return call.write(command, finisher, 1);
}

// An MGET whose reply passes this size is measured before it is written.
constexpr std::size_t kUnmeasuredReplyMax = 1U << 20U;

// Returns: at least the size of the reply to an MGET; nullopt when a record must be loaded.
std::optional<std::size_t> measure_values(KeyCall& call) {
    constexpr std::size_t kFramingMax = 16;
    const LookupCounts counted = call.executor().lookups();
    std::size_t size = call.size() * kFramingMax;
    kv::Lookup found = kv::Lookup::kAbsent;
    for (std::size_t i = 1; i < call.size() && found != kv::Lookup::kMustWait; ++i) {
        mvcc::Record record;
        found = call.find(i - 1, call[i], &record);
        size += found == kv::Lookup::kFound ? record.value.size() : 0;
    }
    call.executor().lookups() = counted;  // measuring is neither a hit nor a miss
    return found != kv::Lookup::kMustWait ? std::optional(size) : std::nullopt;
}

// ---- read ----

Outcome get_command(KeyCall& call) {
    mvcc::Record record;
    switch (call.find(0, call[1], &record)) {
        case kv::Lookup::kFound:
            is_string(record) ? call.reply().bulk(record.value) : call.reply().error(kWrongType);
            break;
        case kv::Lookup::kAbsent: call.reply().null(); break;
        case kv::Lookup::kMustWait: return Outcome::kMustWait;
    }
    return Outcome::kReplied;
}

Outcome mget_command(KeyCall& call) {
    if (call.must_load_together()) {
        return Outcome::kMustWait;
    }
    Bytes& reply = call.reply().bytes();
    const std::size_t mark = reply.size();
    std::optional<std::size_t> size;
    call.reply().array(call.size() - 1);
    for (std::size_t i = 1; i < call.size(); ++i) {
        if (!size && reply.size() - mark > kUnmeasuredReplyMax) {
            size = measure_values(call);
            if (!size) {
                return Outcome::kMustWait;
            }
            const std::size_t written = reply.size() - mark;
            if (!call.make_room(*size)) {
                reply.erase(mark, written);
                return Outcome::kReplied;
            }
            reply.reserve(mark + *size);
        }
        mvcc::Record record;
        switch (call.find(i - 1, call[i], &record)) {
            case kv::Lookup::kFound:
                is_string(record) ? call.reply().bulk(record.value) : call.reply().null();
                break;
            case kv::Lookup::kAbsent: call.reply().null(); break;
            case kv::Lookup::kMustWait: return Outcome::kMustWait;
        }
    }
    return Outcome::kReplied;
}

Outcome value_length(KeyCall& call, const mvcc::Record& record) {
    return call.integer(static_cast<std::int64_t>(record.value.size()));
}

Outcome getrange_command(KeyCall& call) {
    const auto from = parse_int64(call[2]);
    const auto to = parse_int64(call[3]);
    if (!from || !to) {
        return call.fail(kNotAnInteger);
    }
    mvcc::Record record;
    switch (call.find(0, call[1], &record)) {
        case kv::Lookup::kFound: break;
        case kv::Lookup::kAbsent: return call.bulk({});
        case kv::Lookup::kMustWait: return Outcome::kMustWait;
    }
    if (!is_string(record)) {
        return call.fail(kWrongType);
    }
    const auto size = static_cast<std::int64_t>(record.value.size());
    const bool is_empty = size == 0 || (*from < 0 && *to < 0 && *from > *to);
    const std::int64_t first = std::max<std::int64_t>(*from < 0 ? size + *from : *from, 0);
    const std::int64_t last =
        std::min(std::max<std::int64_t>(*to < 0 ? size + *to : *to, 0), size - 1);
    if (is_empty || first > last) {
        return call.bulk({});
    }
    return call.bulk(record.value.substr(static_cast<std::size_t>(first),
                                         static_cast<std::size_t>(last - first + 1)));
}

// ---- write ----

Outcome set_command(KeyCall& call) {
    if (call.size() == 3) {
        return call.write(operation_on(OperationKind::kPut, call[1], call[2]), kReplyOk);
    }
    StringOptions options;
    for (std::size_t at = 3; at < call.size(); ++at) {
        if (!take_option(call, at, OptionsOf::kSet, options)) {
            return call.syntax_error();
        }
    }
    Operation operation = operation_on(OperationKind::kPut, call[1], call[2]);
    operation.condition = {.kind = options.condition, .value = options.compared};
    operation.wants_previous = options.is_get;
    operation.expiry_mode = options.expiry;
    if (options.expiry == mvcc::ExpiryMode::kAt) {
        if (const auto error = wrong_time(call, options.time, options.form, operation);
            !error.empty()) {
            return call.fail(error);
        }
    } else if (options.expiry == mvcc::ExpiryMode::kKeep) {
        set_put_cause(operation, mvcc::Change::Cause::kKeptExpiry, call.access().level());
    }
    if (options.condition != mvcc::ConditionKind::kNone) {
        omit_value_on_failure(operation, call.access().level());
    }
    return call.write(operation, options.is_get ? kReplyPrevious : kReplyOk);
}

Outcome setnx_command(KeyCall& call) {
    Operation operation = operation_on(OperationKind::kPut, call[1], call[2]);
    operation.condition.kind = mvcc::ConditionKind::kAbsent;
    omit_value_on_failure(operation, call.access().level());
    return call.write(operation, kReplyDone);
}

template <TimeForm Form>
Outcome setex_command(KeyCall& call) {
    Operation operation = operation_on(OperationKind::kPut, call[1], call[3]);
    const std::string error = wrong_time(call, call[2], Form, operation);
    return error.empty() ? call.write(operation, kReplyOk) : call.fail(error);
}

Outcome mset_command(KeyCall& call) {
    return set_many(call,
                    call.arguments().subspan(1),
                    {.kind = OperationKind::kPut},
                    mvcc::ConditionKind::kNone,
                    kReplyOkAtEnd);
}

Outcome msetnx_command(KeyCall& call) {
    if (call.is_in_transaction() && call.program() == nullptr) {
        return call.fail("ERR MSETNX is not supported inside MULTI");
    }
    return set_many(call,
                    call.arguments().subspan(1),
                    {.kind = OperationKind::kPut},
                    mvcc::ConditionKind::kAbsent,
                    kReplyHeld);
}

Outcome msetex_command(KeyCall& call) {
    const std::int64_t count = parse_int64(call[1]).value_or(0);
    if (count <= 0 || count > std::numeric_limits<std::int32_t>::max()) {
        return call.fail("ERR invalid numkeys value");
    }
    const std::size_t end = 2 + (2 * static_cast<std::size_t>(count));
    if (end > call.size()) {
        return call.fail("ERR wrong number of key-value pairs");
    }
    StringOptions options;
    for (std::size_t at = end; at < call.size(); ++at) {
        if (!take_option(call, at, OptionsOf::kSet, options) || options.is_get ||
            options.condition > mvcc::ConditionKind::kPresent) {
            return call.syntax_error();
        }
    }
    Operation put{.kind = OperationKind::kPut, .expiry_mode = options.expiry};
    if (options.expiry == mvcc::ExpiryMode::kAt) {
        if (const auto error = wrong_time(call, options.time, options.form, put); !error.empty()) {
            return call.fail(error);
        }
    } else if (options.expiry == mvcc::ExpiryMode::kKeep) {
        set_put_cause(put, mvcc::Change::Cause::kKeptExpiry, call.access().level());
    }
    return set_many(call, call.arguments().subspan(2, end - 2), put, options.condition, kReplyHeld);
}

Outcome getset_command(KeyCall& call) {
    Operation operation = operation_on(OperationKind::kPut, call[1], call[2]);
    operation.wants_previous = true;
    return call.write(operation, kReplyPrevious);
}

Outcome getdel_command(KeyCall& call) {
    Operation operation = operation_on(OperationKind::kDelete, call[1]);
    operation.wants_previous = true;
    return call.write(operation, kReplyPrevious);
}

Outcome delete_if(KeyCall& call, mvcc::ConditionKind kind, ByteView value) {
    Operation operation = operation_on(OperationKind::kDelete, call[1]);
    operation.condition = {.kind = kind, .value = value};
    omit_value_on_failure(operation, call.access().level());
    return call.write(operation, kReplyNumber);
}

Outcome delifeq_command(KeyCall& call) {
    return delete_if(call, mvcc::ConditionKind::kValue, call[2]);
}

Outcome delex_command(KeyCall& call) {
    if (call.size() == 2) {
        return delete_if(call, mvcc::ConditionKind::kNone, {});
    }
    if (call.size() != 4) {
        return call.fail(wrong_arity_text(call.name()));
    }
    if (equals_ignoring_case(call[2], "ifeq")) {
        return delete_if(call, mvcc::ConditionKind::kValue, call[3]);
    }
    if (equals_ignoring_case(call[2], "ifne")) {
        return delete_if(call, mvcc::ConditionKind::kValueNot, call[3]);
    }
    return call.fail("ERR Invalid condition. Use IFEQ or IFNE; digests are not supported");
}

Outcome getex_command(KeyCall& call) {
    StringOptions options;
    for (std::size_t at = 2; at < call.size(); ++at) {
        if (!take_option(call, at, OptionsOf::kGetex, options)) {
            return call.syntax_error();
        }
    }
    Operation operation = operation_on(OperationKind::kGet, call[1]);
    operation.wants_previous = true;
    if (options.expiry == mvcc::ExpiryMode::kAt) {
        const std::string error = wrong_time(call, options.time, options.form, operation);
        if (!error.empty()) {
            Operation look = operation_on(OperationKind::kGet, call[1]);
            look.wants_previous = true;
            return call.write(look, kReplyWrongTime, error == kNotAnInteger ? 0 : 1);
        }
        operation.kind = OperationKind::kSetExpiry;
    } else if (options.is_persist) {
        operation.kind = OperationKind::kSetExpiry;
    }
    return call.write(operation, kReplyPrevious);
}

Outcome append_command(KeyCall& call) {
    Operation operation = operation_on(OperationKind::kAppend, call[1], call[2]);
    operation.expiry_mode = mvcc::ExpiryMode::kKeep;
    return call.write(operation, kReplyLength);
}

Outcome setrange_command(KeyCall& call) {
    const auto offset = parse_int64(call[2]);
    if (!offset) {
        return call.fail(kNotAnInteger);
    }
    if (*offset < 0) {
        return call.fail("ERR offset is out of range");
    }
    const auto size = static_cast<std::int64_t>(call[3].size());
    if (size > 0 && *offset > kStringBytesMax - size) {
        return call.fail(kTooLong);
    }
    Operation operation = operation_on(OperationKind::kSetRange, call[1], call[3]);
    operation.expiry_mode = mvcc::ExpiryMode::kKeep;
    operation.delta = *offset;
    return call.write(operation, kReplyLength);
}

// ---- numbers ----

constexpr Finisher kReplySum = {[](Answer& answer, std::size_t, const OperationResult& result) {
    if (result.code == Code::kOk) {
        answer.reply.integer(result.number);
    } else if (result.code == Code::kOutOfRange) {
        answer.reply.error("ERR increment or decrement would overflow");
    } else {
        answer.reply.error(kNotAnInteger);
    }
}};

constexpr Finisher kReplyFloat = {[](Answer& answer, std::size_t, const OperationResult& result) {
    if (result.code == Code::kOk) {
        answer.reply.bulk(result.text);
    } else if (result.code == Code::kOutOfRange) {
        answer.reply.error("ERR increment would produce NaN or Infinity");
    } else {
        answer.reply.error("ERR value is not a valid float");
    }
}};

Outcome add(KeyCall& call, std::int64_t delta) {
    Operation operation = operation_on(OperationKind::kIncrement, call[1]);
    operation.expiry_mode = mvcc::ExpiryMode::kKeep;
    operation.delta = delta;
    return call.write(operation, kReplySum);
}

template <int Delta>
Outcome add_constant(KeyCall& call) {
    return add(call, Delta);
}

Outcome incrby_command(KeyCall& call) {
    const auto delta = parse_int64(call[2]);
    return delta ? add(call, *delta) : call.fail(kNotAnInteger);
}

Outcome decrby_command(KeyCall& call) {
    const auto delta = parse_int64(call[2]);
    if (!delta) {
        return call.fail(kNotAnInteger);
    }
    if (*delta == std::numeric_limits<std::int64_t>::min()) {
        return call.fail("ERR decrement would overflow");
    }
    return add(call, -*delta);
}

Outcome incrbyfloat_command(KeyCall& call) {
    Operation operation = operation_on(OperationKind::kIncrementFloat, call[1], call[2]);
    operation.expiry_mode = mvcc::ExpiryMode::kKeep;
    return call.write(operation, kReplyFloat);
}

}  // namespace

CommandRows string_commands() {
    // clang-format off
    return {
        {"append", 3, kWrite, kGrowsFast, kOneKey, Permission::kKeys, append_command,
         "2.0.0", "Adds bytes to the end of a value, creating the key if needed"},
        {"decr", 2, kWrite, kGrowsFast, kOneKey, Permission::kKeys, add_constant<-1>,
         "1.0.0", "Subtracts 1 from a counter"},
        {"decrby", 3, kWrite, kGrowsFast, kOneKey, Permission::kKeys, decrby_command,
         "1.0.0", "Subtracts an integer from a counter"},
        {"delex", -2, kWrite, kWritesFast, kOneKey, Permission::kKeys, delex_command,
         "8.4.0", "Deletes a key, optionally only if its value equals or differs from a given one"},
        {"delifeq", 3, kWrite, kWritesFast, kOneKey, Permission::kKeys, delifeq_command,
         "7.0.0", "Deletes a key if it has the given value, as in Valkey"},
        {"get", 2, kRead, kReadsFast | kFlagReturnsValues, kOneKey, Permission::kKeys, get_command,
         "1.0.0", "Reads one value"},
        {"getdel", 2, kWrite, kWritesFast | kFlagReturnsValues, kOneKey, Permission::kKeys, getdel_command,
         "6.2.0", "Deletes a key and returns the value that it had"},
        {"getex", -2, kWrite, kWritesFast | kFlagReturnsValues, kOneKey, Permission::kKeys, getex_command,
         "6.2.0", "Reads a value, and can change or remove its TTL"},
        {"getrange", 4, kRead, kFlagReadonly | kFlagReturnsValues, kOneKey, Permission::kKeys, getrange_command,
         "2.4.0", "Reads the bytes between two offsets of a value"},
        {"getset", 3, kWrite, kGrowsFast | kFlagReturnsValues, kOneKey, Permission::kKeys, getset_command,
         "1.0.0", "Replaces a value and returns the previous one"},
        {"incr", 2, kWrite, kGrowsFast, kOneKey, Permission::kKeys, add_constant<1>,
         "1.0.0", "Adds 1 to a counter"},
        {"incrby", 3, kWrite, kGrowsFast, kOneKey, Permission::kKeys, incrby_command,
         "1.0.0", "Adds an integer to a counter"},
        {"incrbyfloat", 3, kWrite, kGrowsFast, kOneKey, Permission::kKeys, incrbyfloat_command,
         "2.6.0", "Adds a decimal number to a value"},
        {"mget", -2, kRead, kReadsFast | kFlagReturnsValues, kManyKeys, Permission::kKeys, mget_command,
         "1.0.0", "Reads several values"},
        {"mset", -3, kWrite, kGrows, {1, -1, 2}, Permission::kKeys, mset_command,
         "1.0.1", "Writes several keys"},
        {"msetex", -4, kWrite, kGrows | kFlagProgram, {.step = 2, .count_at = 1}, Permission::kKeys, as_program<msetex_command>,
         "8.4.0", "Writes several keys with one TTL, optionally only if all or none of them exist"},
        {"msetnx", -3, kWrite, kGrows | kFlagProgramInMulti, {1, -1, 2}, Permission::kKeys, msetnx_command,
         "1.0.1", "Writes several keys, or none if one of them exists"},
        {"psetex", 4, kWrite, kGrows, kOneKey, Permission::kKeys, setex_command<TimeForm::kMilliseconds>,
         "2.6.0", "Writes a key with a TTL in milliseconds"},
        {"set", -3, kWrite, kGrows, kOneKey, Permission::kKeys, set_command,
         "1.0.0", "Writes a key, optionally with a condition and a TTL"},
        {"setex", 4, kWrite, kGrows, kOneKey, Permission::kKeys, setex_command<TimeForm::kSeconds>,
         "2.0.0", "Writes a key with a TTL in seconds"},
        {"setnx", 3, kWrite, kGrowsFast, kOneKey, Permission::kKeys, setnx_command,
         "1.0.0", "Creates a key unless it exists"},
        {"setrange", 4, kWrite, kGrows | kFlagPads, kOneKey, Permission::kKeys, setrange_command,
         "2.2.0", "Writes bytes at an offset of a value, padding it with zeros if needed"},
        {"strlen", 2, kRead, kReadsFast, kOneKey, Permission::kKeys, with_record<of_string<value_length>, reply_integer<0>>,
         "2.2.0", "Returns a value's size in bytes"},
        {"substr", 4, kRead, kFlagReadonly | kFlagReturnsValues, kOneKey, Permission::kKeys, getrange_command,
         "1.0.0", "Alias of GETRANGE"},
    };
    // clang-format on
}

}  // namespace kvstore::redis
