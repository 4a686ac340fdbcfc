// Commands on the server and on databases as a whole.
#include <array>
#include <chrono>
#include <string>
#include <utility>

#include "base/build_info.h"
#include "frontend/resp/commands/family.h"
#include "frontend/resp/internal/authorization.h"
#include "frontend/resp/internal/hub.h"
#include "frontend/resp/internal/session.h"
#include "redis/databases.h"
#include "redis/program_run.h"

namespace kvstore::resp {
namespace {

constexpr std::uint64_t kMillisecondsPerSecond = 1000;

constexpr redis::Finisher kReplyNothing = {
    [](redis::Answer&, std::size_t, const mvcc::OperationResult&) {
    }};

mvcc::Operation delete_everything() {
    return redis::operation_on(mvcc::OperationKind::kDeleteRange, {});
}

bool flush_arguments_suit(KeyCall& call) {
    return call.size() == 1 ||
           (call.size() == 2 && (redis::equals_ignoring_case(call[1], "async") ||
                                 redis::equals_ignoring_case(call[1], "sync")));
}

bool holds_full_memory(const access::Access& access, const kv::KeyspaceInfo& info) {
    return access.is_memory_full() && info.options.engine == kv::EngineKind::kMemory;
}

// Memory is freed in the background and measured now and then. A client that flushed to make room
// expects its next write to be taken.
async::Task<void> wait_for_room(access::Access* access) {
    constexpr Duration kTimeout = std::chrono::seconds(1);
    env::Clock& clock = access->env().clock;
    const MonotonicTime end = clock.now() + kTimeout;
    while (access->is_memory_full() && clock.now() < end) {
        co_await clock.sleep(access::Access::kMemoryCheckInterval / 10);
    }
}

async::Task<Status> flush_database(AwaitedCall* call) {
    const auto deleted =
        co_await call->hub.access().delete_range(call->context, call->keyspace, Bytes(), Bytes());
    KVSTORE_CO_TRY_OK(deleted.status());
    if (deleted->count > 0 && holds_full_memory(call->hub.access(), call->keyspace->info())) {
        co_await wait_for_room(&call->hub.access());
    }
    call->reply.ok();
    co_return Status();
}

async::Task<Status> count_keys(AwaitedCall* call) {
    const auto count = co_await call->hub.access().count_keys(call->context, call->keyspace);
    KVSTORE_CO_TRY_OK(count.status());
    call->reply.integer(static_cast<std::int64_t>(*count));
    co_return Status();
}

// Spares the keyspace that the note names.
async::Task<Status> flush_all(AwaitedCall* call) {
    access::Access& access = call->hub.access();
    // Also those that another node made a moment ago.
    const Status known = co_await access.refresh_keyspaces(call->context.deadline);
    KVSTORE_CO_TRY_OK(known.ok() ? check_may_flush_all(access, call->context) : known);
    const std::vector<kv::KeyspaceInfo> all = access.keyspaces();
    bool frees_memory = false;
    for (const kv::KeyspaceInfo& info : all) {
        const kv::KeyspaceHandle keyspace = redis::is_database(info) && info.name != call->note
                                                ? access.find_keyspace(info.name)
                                                : nullptr;
        if (keyspace == nullptr) {
            continue;
        }
        const auto deleted =
            co_await access.delete_range(call->context, keyspace, Bytes(), Bytes());
        KVSTORE_CO_TRY_OK(deleted.status());
        frees_memory = frees_memory || (deleted->count > 0 && holds_full_memory(access, info));
    }
    if (frees_memory) {
        co_await wait_for_room(&access);
    }
    call->reply.ok();
    co_return Status();
}

async::Task<Status> persist_here(Hub* home) {
    const Status persisted = co_await home->access().persist_all();
    if (persisted.ok()) {
        home->assembly().last_save_ms = home->now_ms();
    }
    co_return persisted;
}

async::Task<Status> save_and_reply(AwaitedCall* call, std::string_view text) {
    async::Task<Status> task = persist_here(&call->hub.home());
    KVSTORE_CO_TRY_OK(co_await env::on_core(&call->hub.env(), env::kHomeCore, std::move(task)));
    call->reply.simple(text);
    co_return Status();
}

async::Task<Status> save(AwaitedCall* call) {
    return save_and_reply(call, "OK");
}

async::Task<Status> save_in_background(AwaitedCall* call) {
    return save_and_reply(call, "Background saving started");
}

async::Task<Status> rewrite_in_background(AwaitedCall* call) {
    return save_and_reply(call, "Background append only file rewriting started");
}

// ---- subcommands that exist for compatibility ----

Outcome reply_empty(KeyCall& call) {
    call.reply().array(0);
    return Outcome::kReplied;
}

Outcome reply_empty_map(KeyCall& call) {
    call.reply().map(0);
    return Outcome::kReplied;
}

Outcome latency_doctor(KeyCall& call) {
    return call.verbatim(
        "Latency events are not recorded here. See the latency metrics of the server.\n");
}

// clang-format off
constexpr auto kLatencySubcommands = std::to_array<Subcommand>({
    {"doctor", 2, latency_doctor, "Compatibility only: refers to the latency metrics"},
    {"histogram", -2, reply_empty_map, "Returns an empty map"},
    {"history", 3, reply_empty, "Returns an empty list"},
    {"latest", 2, reply_empty, "Returns an empty list"},
    {"reset", -2, redis::reply_integer<0>, "Returns 0"},
    kHelp,
});

constexpr auto kModuleSubcommands = std::to_array<Subcommand>({
    {"list", 2, reply_empty, "Returns an empty list, since modules cannot be loaded"},
    kHelp,
});
// clang-format on

Outcome dbsize_command(Call& call) {
    // It counts what every write before it has done.
    if (call.session().has_slots() && !call.is_in_transaction()) {
        return Outcome::kNotNow;
    }
    // A shard's own count lacks what a transaction over shards has not settled there yet.
    if (call.keyspace()->shards().size() > 1 && !call.is_in_transaction()) {
        return call.await(count_keys);
    }
    const auto counter = call.is_in_transaction() ? access::Access::Counter::kTransaction
                                                  : access::Access::Counter::kCommand;
    const std::optional<std::uint64_t> count =
        call.access().find_key_count(call.session().reads(), *call.keyspace(), counter);
    return count ? call.integer(static_cast<std::int64_t>(*count)) : call.await(count_keys);
}

Outcome dbsize_in_program(KeyCall& call) {
    redis::ProgramRun& program = *call.program();
    const bool may = program.permits_range(security::Verb::kList, {}, {});
    return call.integer(static_cast<std::int64_t>(may ? program.workspace().count_keys() : 0));
}

Status several_shards_status() {
    return {Code::kInvalidArgument,
            "a database of several shards cannot be flushed in a script or transaction; "
            "send FLUSHDB on its own"};
}

Outcome flushdb_in_program(KeyCall& call) {
    redis::ProgramRun& program = *call.program();
    if (!flush_arguments_suit(call)) {
        return call.syntax_error();
    }
    if (!program.workspace().source().is_whole_keyspace()) {
        program.refuse(several_shards_status());
    } else if (program.permits_range(security::Verb::kWrite, {}, {})) {
        program.workspace().erase_all();
    }
    return call.ok();
}

Outcome flushdb_command(Call& call) {
    if (!flush_arguments_suit(call)) {
        return call.syntax_error();
    }
    if (call.is_in_transaction() && call.keyspace()->may_have_split()) {
        return call.fail(redis::error_text(several_shards_status()));
    }
    const bool must_wait = call.keyspace()->may_have_several_shards() ||
                           !call.keyspace()->has(kv::Capability::kShardLog) ||
                           (holds_full_memory(call.hub().access(), call.keyspace()->info()) &&
                            !call.session().has_request());
    return must_wait && !call.is_in_transaction()
               ? call.await(flush_database)
               : call.write(delete_everything(), redis::kReplyOkAtEnd);
}

Outcome flushall_command(Call& call) {
    if (!flush_arguments_suit(call)) {
        return call.syntax_error();
    }
    if (call.is_in_transaction() && call.keyspace()->may_have_split()) {
        return call.fail(redis::error_text(several_shards_status()));
    }
    if (call.is_in_transaction()) {
        // This database within the transaction; the others, if any, behind it.
        call.write(delete_everything(), kReplyNothing);
        return call.await(flush_all, call.keyspace()->info().name);
    }
    return call.await(flush_all);
}

Outcome time_command(KeyCall& call) {
    constexpr std::int64_t kMicrosecondsPerSecond = 1'000'000;
    const auto since = call.program() != nullptr
                           ? std::chrono::milliseconds(call.now_ms())
                           : call.access().env().clock.wall_now().time_since_epoch();
    const auto now = std::chrono::duration_cast<std::chrono::microseconds>(since).count();
    call.reply().array(2);
    call.reply().bulk(std::to_string(now / kMicrosecondsPerSecond));
    call.reply().bulk(std::to_string(now % kMicrosecondsPerSecond));
    return Outcome::kReplied;
}

Outcome bgsave_command(Call& call) {
    const bool suits =
        call.size() == 1 || (call.size() == 2 && redis::equals_ignoring_case(call[1], "schedule"));
    return suits ? call.await(save_in_background) : call.syntax_error();
}

Outcome lastsave_command(Call& call) {
    return call.integer(
        static_cast<std::int64_t>(call.hub().assembly().last_save_ms / kMillisecondsPerSecond));
}

Outcome shutdown_command(Call& call) {
    for (std::size_t at = 1; at < call.size(); ++at) {
        const std::string word = redis::lower_case(call[at]);
        if (word == "abort") {
            return call.fail("ERR No shutdown in progress.");
        }
        if (word != "save" && word != "nosave" && word != "now" && word != "force") {
            return call.syntax_error();
        }
    }
    if (!call.hub().options().on_shutdown) {
        return call.fail("ERR Errors trying to SHUTDOWN. Check logs.");
    }
    call.hub().options().on_shutdown();
    call.session().close_after_replies();
    return Outcome::kReplied;
}

// Every node accepts writes already, which is all that NO ONE asks for.
Outcome replicaof_command(KeyCall& call) {
    return redis::equals_ignoring_case(call[1], "no") && redis::equals_ignoring_case(call[2], "one")
               ? call.ok()
               : call.fail(
                     "ERR a node cannot replicate another server; use `kvstore import-redis "
                     "--follow` to copy one, or `kvstore server --join` to join a cluster");
}

// Redis 7.2 also draws nothing, whatever the arguments are.
Outcome lolwut_command(KeyCall& call) {
    return call.verbatim("kvstore " + std::string(build_info().version) +
                         ", compatible with Redis ver. " + std::string(redis::kRedisVersion) +
                         "\n");
}

// The row stays, because COMMAND LIST of released versions names it.
Outcome swapdb_command(KeyCall& call) {
    return call.fail("ERR SWAPDB is not supported: each database is a separate keyspace");
}

}  // namespace

CommandRows server_commands() {
    // clang-format off
    return {
        {"bgrewriteaof", 1, kInstant, kAdministers, kNoKeys, Permission::kOperate, awaited<rewrite_in_background>,
         "1.0.0", "Works as SAVE, and replies when done; there is no append-only file"},
        {"bgsave", -1, kInstant, kAdministers, kNoKeys, Permission::kOperate, on_session<bgsave_command>,
         "1.0.0", "Works as SAVE, and replies when done"},
        {"compactlog", 1, kInstant, kAdministers, kNoKeys, Permission::kOperate, awaited<save>,
         "7.0.0", "Alias of SAVE"},
        {"dbsize", 1, kInstant, redis::kReadsFast | kFlagUnordered, kNoKeys, Permission::kAllKeyNames, on_session<dbsize_command>,
         "1.0.0", "Counts the keys of this database", {}, dbsize_in_program},
        {"flushall", -1, kWrite, kFlagWrite | kFlagUnordered, kNoKeys, Permission::kAllDatabases, on_session<flushall_command>,
         "1.0.0", "Empties every Redis database, including the keyspace default"},
        {"flushdb", -1, kWrite, kFlagWrite, kNoKeys, Permission::kKeys, on_session<flushdb_command>,
         "1.0.0", "Empties this database", {}, flushdb_in_program},
        {"lastsave", 1, kInstant, kAnyState | kFlagFast, kNoKeys, Permission::kObserve, on_session<lastsave_command>,
         "1.0.0", "Returns the Unix time of this node's last save"},
        {"latency", -2, kInstant, kAnyState | kAdministers, kNoKeys, Permission::kObserve, run_subcommand,
         "2.8.13", "Compatibility only: no latency events are recorded", kLatencySubcommands},
        {"lolwut", -1, kInstant, kAnyState | kFlagFast, kNoKeys, Permission::kObserve, lolwut_command,
         "5.0.0", "Returns the version as text, without a drawing"},
        {"module", -2, kInstant, kAdministers, kNoKeys, Permission::kObserve, run_subcommand,
         "4.0.0", "Compatibility only: there are no modules", kModuleSubcommands},
        {"replicaof", 3, kInstant, kAdministers | kFlagStale, kNoKeys, Permission::kOperate, replicaof_command,
         "5.0.0", "Accepts only NO ONE, since every node already accepts writes"},
        {"save", 1, kInstant, kAdministers | kFlagNoMulti, kNoKeys, Permission::kOperate, awaited<save>,
         "1.0.0", "Flushes this node's data to its storage files, so that the log can shrink"},
        {"shutdown", -1, kInstant, kAnyState | kAdministers | kFlagNoMulti | kFlagAllowBusy, kNoKeys, Permission::kOperate, on_session<shutdown_command>,
         "1.0.0", "Stops this node gracefully; SAVE and NOSAVE make no difference"},
        {"slaveof", 3, kInstant, kAdministers | kFlagStale, kNoKeys, Permission::kOperate, replicaof_command,
         "1.0.0", "Alias of REPLICAOF"},
        {"swapdb", 3, kInstant, kFlagWrite | kFlagFast, kNoKeys, Permission::kLogin, swapdb_command,
         "4.0.0", "Not supported: always returns an error"},
        {"time", 1, kInstant, kAnyState | kFlagFast, kNoKeys, Permission::kLogin, time_command,
         "2.6.0", "Returns this node's clock as Unix seconds and microseconds", {}, time_command},
    };
    // clang-format on
}

}  // namespace kvstore::resp
