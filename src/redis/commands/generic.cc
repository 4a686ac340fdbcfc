// Commands on keys as a whole.
#include <algorithm>
#include <array>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "base/parse.h"
#include "mvcc/failed_condition.h"
#include "mvcc/put_cause.h"
#include "rdb/payload_reader.h"
#include "rdb/payload_writer.h"
#include "redis/arguments.h"
#include "redis/commands/collections/payloads.h"
#include "redis/commands/key_families.h"
#include "redis/databases.h"
#include "redis/executor.h"
#include "redis/program_run.h"
#include "redis/programs/collection_reads.h"

namespace kvstore::redis {
namespace {

using mvcc::Operation;
using mvcc::OperationKind;
using mvcc::OperationResult;

constexpr std::string_view kNoSuchKey = "ERR no such key";
constexpr std::size_t kEmbeddedBytesMax = 44;
constexpr std::size_t kIntegerDigitsMax = 20;

constexpr Finisher kReplyCount = {
    [](Answer& answer, std::size_t, const OperationResult& result) {
        answer.number += result.number;
    },
    [](Answer& answer, bool) { answer.reply.integer(answer.number); },
};

template <const std::string_view& Error>
constexpr Finisher kReplyOkOr = {[](Answer& answer, std::size_t, const OperationResult& result) {
    if (result.code == Code::kOk) {
        answer.reply.ok();
    } else {
        answer.reply.error(Error);
    }
}};

constexpr Finisher kReplyMovedNew = {
    [](Answer& answer, std::size_t, const OperationResult& result) {
        if (result.code == Code::kNotFound) {
            answer.reply.error(kNoSuchKey);
        } else {
            answer.reply.integer(result.code == Code::kOk ? 1 : 0);
        }
    }};

// The source and the target may be in two shards.
Outcome write_two_keys(KeyCall& call, const Operation& operation, const Finisher& finisher) {
    if (!call.is_in_transaction() &&
        moves_by_program(call.access(), *call.keyspace(), call.client().has_request())) {
        return call.run_as_program();
    }
    mvcc::Command& command = call.scratch_command();
    command.operations.push_back(operation);
    return call.write(command, finisher);
}

// ---- DEL of very many keys ----

bool are_in_one_shard(const kv::Keyspace& keyspace, Arguments keys) {
    return !keyspace.is_dropped() && std::ranges::all_of(keys, [&](ByteView key) {
        return keyspace.shard_of(key) == keyspace.shard_of(keys.front());
    });
}

// Other clients run between the parts, and the leader keeps sending heartbeats.
async::Task<Status> delete_in_parts(KeyTask* call) {
    constexpr std::size_t kPart = 10'000;
    const Arguments keys = call->arguments.subspan(1);
    KVSTORE_CO_TRY_OK(call->executor.access().authorizer().check_may_write(
        call->context, call->keyspace->info().name, keys));
    std::int64_t deleted = 0;
    for (std::size_t from = 0; from < keys.size(); from += kPart) {
        mvcc::Command command;
        for (const ByteView key : keys.subspan(from, std::min(kPart, keys.size() - from))) {
            command.operations.push_back(operation_on(OperationKind::kDelete, key));
        }
        const auto outcome =
            co_await call->executor.access().execute(call->context, call->keyspace, &command);
        if (!outcome.ok()) {
            co_return from == 0 ? outcome.status() : outcome.status().with_unknown_effect();
        }
        for (const kv::OperationOutcome& operation : outcome->operations) {
            deleted += operation.number;
        }
    }
    call->reply.integer(deleted);
    co_return Status();
}

// ---- COPY and MOVE into another database ----

struct CopyOptions {
    bool replaces = false;
    unsigned database = 0;
};

// Returns: the error; empty when `database` is right.
std::string_view take_database(ByteView text, Executor& executor, unsigned& database) {
    const auto number = parse_int64(text);
    if (!number) {
        return kNotAnInteger;
    }
    if (!is_usable_database(executor, *number)) {
        return kNoSuchDatabase;
    }
    database = static_cast<unsigned>(*number);
    return {};
}

// Returns: the error; empty when `options` are right.
std::string_view take_copy_options(Arguments arguments, Executor& executor, CopyOptions& options) {
    for (std::size_t at = 3; at < arguments.size(); ++at) {
        if (equals_ignoring_case(arguments[at], "replace")) {
            options.replaces = true;
        } else if (equals_ignoring_case(arguments[at], "db") && at + 1 < arguments.size()) {
            const auto error = take_database(arguments[++at], executor, options.database);
            if (!error.empty()) {
                return error;
            }
        } else {
            return kSyntaxError;
        }
    }
    return {};
}

// For arguments that were valid when the command arrived.
Status check_still_valid(std::string_view error) {
    return error.empty() ? Status()
                         : Status(Code::kInvalidArgument, "the target database was dropped");
}

async::Task<Status> transfer_and_reply(KeyTask* call,
                                       kv::KeyTransfer::Mode mode,
                                       kv::KeyspaceHandle target) {
    const kv::KeyTransfer transfer{
        .mode = mode,
        .source_keyspace = call->keyspace,
        .source_key = Bytes(call->arguments[1]),
        .target_keyspace = std::move(target),
        .target_key = Bytes(call->arguments[mode == kv::KeyTransfer::Mode::kMove ? 1 : 2])};
    KVSTORE_CO_TRY(const bool is_done,
                   co_await call->executor.access().transfer_key(call->context, &transfer));
    call->reply.integer(is_done ? 1 : 0);
    co_return Status();
}

// Requires: the arguments were checked.
async::Task<Status> move_to_database(KeyTask* call) {
    unsigned database = 0;
    KVSTORE_CO_TRY_OK(
        check_still_valid(take_database(call->arguments[2], call->executor, database)));
    KVSTORE_CO_TRY(
        const auto target,
        co_await ensure_database(&call->executor, call->context, database, security::Verb::kWrite));
    co_return co_await transfer_and_reply(call, kv::KeyTransfer::Mode::kMove, target);
}

// A string is copied with plain operations, which quorum keyspaces and older clusters have too.
// Requires: the arguments were checked.
async::Task<Status> copy_to_database(KeyTask* call) {
    CopyOptions options;
    KVSTORE_CO_TRY_OK(
        check_still_valid(take_copy_options(call->arguments, call->executor, options)));
    access::Access& access = call->executor.access();
    kv::CallContext context = call->context;
    context.consistency = kv::Consistency::kLinearizable;  // what is written is not of old
    KVSTORE_CO_TRY(const auto target,
                   co_await ensure_database(
                       &call->executor, context, options.database, security::Verb::kWrite));
    Bytes key(call->arguments[1]);
    const auto found = co_await access.get(
        context, call->keyspace, std::move(key), Revision(), access::CacheUse::kIgnore);
    KVSTORE_CO_TRY_OK(found.status());
    if (!found->has_value()) {
        call->reply.integer(0);
        co_return Status();
    }
    const kv::OwnedRecord& record = **found;
    if (mvcc::is_collection(record.record.kind)) {
        using Mode = kv::KeyTransfer::Mode;
        const Mode mode = options.replaces ? Mode::kCopyAndReplace : Mode::kCopy;
        co_return co_await transfer_and_reply(call, mode, target);
    }
    mvcc::Command command;
    command.operations.push_back(
        operation_on(OperationKind::kPut, call->arguments[2], record.value));
    Operation& put = command.operations.back();
    set_put_cause(put, mvcc::Change::Cause::kCopiedTo, access.level());
    if (const std::uint64_t end = record.record.expires_at_ms; end != 0) {
        const bool is_date = mvcc::wall_time_of(record.record.lease) != 0;
        const std::uint64_t now = access.now_ms();
        put.expiry_mode = is_date ? mvcc::ExpiryMode::kAt : mvcc::ExpiryMode::kAfter;
        put.expires_at_ms = is_date ? end : std::max(end, now + 1) - now;
    }
    if (!options.replaces) {
        put.condition.kind = mvcc::ConditionKind::kAbsent;
        omit_value_on_failure(put, access.level());
    }
    const auto outcome = co_await access.execute(context, target, &command);
    KVSTORE_CO_TRY_OK(outcome.status());
    call->reply.integer(outcome->operations.front().code == Code::kOk ? 1 : 0);
    co_return Status();
}

// ---- RESTORE ----

struct RestoreOptions {
    bool replaces = false;
    bool is_absolute = false;
};

// What is wrong with a RESTORE is told only where its key is free, as Redis does.
constexpr auto kRestoreErrors = std::to_array<std::string_view>({
    kNotAnInteger,
    "ERR Invalid TTL value, must be >= 0",
    "ERR DUMP payload version or checksum are wrong",
});
constexpr Finisher kReplyNotRestored = {
    [](Answer& answer, std::size_t, const OperationResult& result) {
        answer.reply.error(result.had_previous
                               ? kBusyKey
                               : kRestoreErrors[static_cast<std::size_t>(answer.number)]);
    }};

// The number in kRestoreErrors; nullopt: nothing is wrong.
std::optional<std::size_t> wrong_restore(const KeyCall& call, std::optional<std::int64_t> ttl) {
    if (!ttl) {
        return 0;
    }
    if (*ttl < 0) {
        return 1;
    }
    return rdb::has_valid_checksum(call[3]) ? std::nullopt : std::optional<std::size_t>(2);
}

// Returns: the error; empty when `options` are right.
std::string_view take_restore_options(KeyCall& call, RestoreOptions& options) {
    for (std::size_t at = 4; at < call.size(); ++at) {
        const bool has_next = at + 1 < call.size();
        const bool is_idle = equals_ignoring_case(call[at], "idletime");
        if (equals_ignoring_case(call[at], "replace")) {
            options.replaces = true;
        } else if (equals_ignoring_case(call[at], "absttl")) {
            options.is_absolute = true;
        } else if (has_next && (is_idle || equals_ignoring_case(call[at], "freq"))) {
            const auto number = parse_int64(call[++at]);
            if (!number) {
                return kNotAnInteger;
            }
            if (is_idle && *number < 0) {
                return "ERR Invalid IDLETIME value, must be >= 0";
            }
            if (!is_idle && (*number < 0 || *number > 255)) {
                return "ERR Invalid FREQ value, must be >= 0 and <= 255";
            }
        } else {
            return kSyntaxError;
        }
    }
    return {};
}

Outcome del_command(KeyCall& call) {
    if (call.size() == 2) {
        return call.write(operation_on(OperationKind::kDelete, call[1]), kReplyNumber);
    }
    if (call.size() - 1 > mvcc::kShortCommandOperationsMax && !call.is_in_transaction() &&
        call.keyspace()->has(kv::Capability::kShardLog) &&
        (call.access().level() > kFirstLevel ||
         are_in_one_shard(*call.keyspace(), call.arguments().subspan(1)))) {
        return call.run_as_task(delete_in_parts);
    }
    mvcc::Command& command = call.scratch_command();
    for (std::size_t i = 1; i < call.size(); ++i) {
        command.operations.push_back(operation_on(OperationKind::kDelete, call[i]));
    }
    return call.write(command, kReplyCount);
}

Outcome exists_command(KeyCall& call) {
    if (call.must_load_together()) {
        return Outcome::kMustWait;
    }
    std::int64_t count = 0;
    for (std::size_t i = 1; i < call.size(); ++i) {
        mvcc::Record record;
        switch (call.find(i - 1, call[i], &record)) {
            case kv::Lookup::kFound: ++count; break;
            case kv::Lookup::kAbsent: break;
            case kv::Lookup::kMustWait: return Outcome::kMustWait;
        }
    }
    return call.integer(count);
}

Outcome type_command(KeyCall& call) {
    mvcc::Record record;
    const kv::Lookup found = call.find(0, call[1], &record);
    if (found == kv::Lookup::kMustWait) {
        return Outcome::kMustWait;
    }
    return call.simple(found == kv::Lookup::kFound ? mvcc::kind_name(record.kind) : "none");
}

Outcome rename_command(KeyCall& call) {
    return write_two_keys(
        call, operation_on(OperationKind::kMove, call[1], call[2]), kReplyOkOr<kNoSuchKey>);
}

Outcome renamenx_command(KeyCall& call) {
    Operation operation = operation_on(OperationKind::kMove, call[1], call[2]);
    operation.condition.kind = mvcc::ConditionKind::kAbsent;
    omit_value_on_failure(operation, call.access().level());
    return write_two_keys(call, operation, kReplyMovedNew);
}

Outcome copy_command(KeyCall& call) {
    CopyOptions options{.replaces = false, .database = call.database()};
    const auto error = take_copy_options(call.arguments(), call.executor(), options);
    if (!error.empty()) {
        return call.fail(error);
    }
    if (options.database != call.database()) {
        return call.is_in_transaction()
                   ? call.fail("ERR COPY to another database is not supported inside MULTI")
                   : call.run_as_task(copy_to_database);
    }
    if (call[1] == call[2]) {
        return call.fail("ERR source and destination objects are the same");
    }
    Operation operation = operation_on(OperationKind::kCopy, call[1], call[2]);
    if (!options.replaces) {
        operation.condition.kind = mvcc::ConditionKind::kAbsent;
        omit_value_on_failure(operation, call.access().level());
    }
    return write_two_keys(call, operation, kReplyDone);
}

Outcome move_command(KeyCall& call) {
    unsigned database = 0;
    if (const auto error = take_database(call[2], call.executor(), database); !error.empty()) {
        return call.fail(error);
    }
    if (database == call.database()) {
        return call.fail("ERR source and destination objects are the same");
    }
    return call.is_in_transaction()
               ? call.fail("ERR MOVE is not supported inside MULTI or a script; send it on its own")
               : call.run_as_task(move_to_database);
}

// A transaction with DUMP or RESTORE is a program wherever that is possible.
Outcome refuse_in_plain_transaction(KeyCall& call) {
    return call.fail("ERR " + upper_case(call.name()) +
                     " of a collection is not possible in this transaction; send it on its own");
}

Outcome dump(KeyCall& call, const mvcc::Record& record) {
    if (!mvcc::is_collection(record.kind)) {
        return call.bulk(rdb::dump_string(record.value));
    }
    if (call.program() == nullptr) {
        if (const Status supported = call.check_programs(); !supported.ok()) {
            return call.fail(error_text(supported));
        }
        if (call.is_in_transaction()) {
            return refuse_in_plain_transaction(call);
        }
    }
    return dump_collection(call, record);
}

// The value of a module fails here too.
Result<Bytes> read_string(rdb::PayloadReader& reader) {
    KVSTORE_TRY(const rdb::Item* const item, reader.next_item());
    Bytes value(std::get<rdb::Element>(*item).value);
    KVSTORE_TRY_OK(reader.next_item().status());  // nothing may follow the string
    return value;
}

Outcome restore_command(KeyCall& call) {
    RestoreOptions options;
    if (const auto error = take_restore_options(call, options); !error.empty()) {
        return call.fail(error);
    }
    const auto ttl = parse_int64(call[2]);
    if (const auto wrong = wrong_restore(call, ttl)) {
        return options.replaces ? call.fail(kRestoreErrors[*wrong])
                                : call.write(operation_on(OperationKind::kGet, call[1]),
                                             kReplyNotRestored,
                                             static_cast<std::int64_t>(*wrong));
    }
    // Of one element or one block of them, after decompression.
    constexpr std::size_t kUnpackedBytesMax = 64U << 20U;
    Result<rdb::PayloadReader> reader = rdb::PayloadReader::open(call[3], kUnpackedBytesMax);
    if (!reader.ok()) {
        return call.fail(restore_error_text(reader.status()));
    }
    Operation operation = operation_on(OperationKind::kSetExpiry, call[1]);
    const auto form = options.is_absolute ? TimeForm::kAtMilliseconds : TimeForm::kMilliseconds;
    if (*ttl > 0 && !set_end(operation, *ttl, form, call.now_ms())) {
        return call.fail(invalid_expiry_text(call));
    }
    if (reader->type() != rdb::Type::kString && reader->type() != rdb::Type::kUnsupported) {
        if (call.program() == nullptr) {
            return call.is_in_transaction() ? refuse_in_plain_transaction(call)
                                            : call.run_as_program();
        }
        return restore_collection(call,
                                  *reader,
                                  {.replaces = options.replaces,
                                   .expiry = *ttl > 0 ? std::optional(operation) : std::nullopt});
    }
    Result<Bytes> value = read_string(*reader);
    if (!value.ok()) {
        return call.fail(restore_error_text(value.status()));
    }
    operation.kind = OperationKind::kPut;
    set_put_cause(operation, mvcc::Change::Cause::kRestored, call.access().level());
    operation.argument = call.keep(*std::move(value));
    if (!options.replaces) {
        operation.condition.kind = mvcc::ConditionKind::kAbsent;
        omit_value_on_failure(operation, call.access().level());
    }
    return call.write(operation, kReplyOkOr<kBusyKey>);
}

// ---- OBJECT ----

Outcome object_encoding(KeyCall& call, const mvcc::Record& record) {
    if (mvcc::is_collection(record.kind)) {
        return call.bulk(encoding_of(record));
    }
    if (record.value.size() <= kIntegerDigitsMax && parse_int64(record.value)) {
        return call.bulk("int");
    }
    return call.bulk(record.value.size() <= kEmbeddedBytesMax ? "embstr" : "raw");
}

Outcome object_freq(KeyCall& call, const mvcc::Record& /*record*/) {
    return call.fail(
        "ERR An LFU maxmemory policy is not selected, access frequency not tracked. Please note "
        "that when switching between policies at runtime LRU and LFU data will take some time to "
        "adjust.");
}

Outcome object_idletime(KeyCall& call, const mvcc::Record& record) {
    constexpr std::uint64_t kMillisecondsPerSecond = 1000;
    if (ProgramRun* const program = call.program()) {
        return call.integer(static_cast<std::int64_t>(program->workspace().age_ms(record) /
                                                      kMillisecondsPerSecond));
    }
    const std::uint64_t written = call.access().age_ms(*call.keyspace(), call[2], record.version);
    const std::uint64_t read =
        call.executor().accesses().idle_ms(call[2], call.executor().turn_ms());
    return call.integer(
        static_cast<std::int64_t>(std::min(written, read) / kMillisecondsPerSecond));
}

Outcome object_refcount(KeyCall& call, const mvcc::Record& /*record*/) {
    return call.integer(1);
}

// clang-format off
constexpr auto kObjectSubcommands = std::to_array<Subcommand>({
    {"encoding", 3, with_record<object_encoding>,
     "Returns the name that Redis would use for the encoding of a key's value"},
    {"freq", 3, with_record<object_freq>,
     "Fails for a key that is present, because kvstore does not count accesses"},
    {"idletime", 3, with_record<object_idletime>,
     "Returns the seconds since a key was written, or read through this node"},
    {"refcount", 3, with_record<object_refcount>, "Returns 1 for a key that is present"},
    kHelp,
});
// clang-format on

}  // namespace

CommandRows generic_commands() {
    // clang-format off
    return {
        {"copy", -3, kWrite, kGrows | kFlagUnordered | kFlagMovesPages, kTwoKeys, Permission::kKeys, copy_command,
         "6.2.0", "Writes a key's value and TTL to another key"},
        {"del", -2, kWrite, kFlagWrite, kManyKeys, Permission::kKeys, del_command,
         "1.0.0", "Deletes keys and counts those that existed"},
        {"dump", 2, kRead, kFlagReadonly | kFlagProgram | kFlagMovesPages, kOneKey, Permission::kKeys, with_record<dump>,
         "2.6.0", "Encodes a value in the format that RESTORE reads"},
        {"exists", -2, kRead, kInspects, kManyKeys, Permission::kKeyNames, exists_command,
         "1.0.0", "Counts how many of the named keys are present"},
        {"move", 3, kWrite, kWritesFast | kFlagUnordered, kOneKey, Permission::kKeys, move_command,
         "1.0.0", "Moves a key to another database unless it exists there"},
        {"object", -2, kRead, kFlagReadonly | kFlagNoTouch, kKeyAfterSubcommand, Permission::kKeys, run_subcommand,
         "2.2.3", "Subcommands that report a key's encoding and idle time", kObjectSubcommands},
        {"remove", -2, kWrite, kFlagWrite, kManyKeys, Permission::kKeys, del_command,
         "1.0.0", "Alias of DEL"},
        {"rename", 3, kWrite, kFlagWrite | kFlagMovesPages, kTwoKeys, Permission::kKeys, rename_command,
         "1.0.0", "Moves a value to another key, replacing what is there"},
        {"renamenx", 3, kWrite, kWritesFast | kFlagMovesPages, kTwoKeys, Permission::kKeys, renamenx_command,
         "1.0.0", "Moves a value to another key unless that key exists"},
        {"restore", -4, kWrite, kGrows | kFlagMovesPages, kOneKey, Permission::kKeys, restore_command,
         "2.6.0", "Writes a key from the output of DUMP"},
        {"touch", -2, kRead, kReadsFast | kFlagTouches, kManyKeys, Permission::kKeyNames, exists_command,
         "3.2.1", "Counts the named keys that are present, and resets their idle time on this node"},
        {"type", 2, kRead, kInspects, kOneKey, Permission::kKeyNames, type_command,
         "1.0.0", "Returns the type of a key's value, or none for a key that is absent"},
        {"unlink", -2, kWrite, kWritesFast, kManyKeys, Permission::kKeys, del_command,
         "4.0.0", "Alias of DEL; the keys are deleted before the reply"},
    };
    // clang-format on
}

}  // namespace kvstore::redis
