// MULTI, EXEC and what belongs to them.
#include "frontend/resp/internal/transaction.h"

#include <algorithm>
#include <deque>
#include <memory>
#include <utility>
#include <vector>

#include "access/reads/read_batch.h"
#include "async/sync.h"
#include "base/parse.h"
#include "frontend/resp/commands/family.h"
#include "frontend/resp/internal/authorization.h"
#include "frontend/resp/internal/exec_mode.h"
#include "frontend/resp/internal/hub.h"
#include "frontend/resp/internal/session.h"
#include "frontend/resp/library_changes.h"
#include "redis/databases.h"

namespace kvstore::resp {
namespace {

// The indexes of the watched keys that are missing, and that their shards do not watch yet.
std::vector<std::size_t> find_unregistered(Session& session) {
    access::Access& access = session.hub().access();
    const std::vector<WatchedKey>& watched = session.transaction().watched();
    std::vector<std::size_t> indexes;
    for (std::size_t i = 0; i < watched.size(); ++i) {
        if (watched[i].state == redis::WatchedState() &&
            watched[i].keyspace == session.keyspace() &&
            access.level() >= mvcc::kWatchMissingLevel &&
            access.check_limits(redis::operation_on(mvcc::OperationKind::kPut, watched[i].key))
                .ok()) {
            indexes.push_back(i);
        }
    }
    return indexes;
}

// Ends a WATCH. It succeeds even if the shard cannot write, since the client may only read.
async::Task<Status> register_missing(AwaitedCall* call) {
    const std::vector<std::size_t> indexes = find_unregistered(*call->session());
    std::deque<Bytes> keys;  // the connection may close meanwhile
    std::vector<mvcc::Operation> operations;
    for (const std::size_t index : indexes) {
        keys.push_back(call->session()->transaction().watched()[index].key);
        operations.push_back(redis::operation_on(mvcc::OperationKind::kWatchMissing, keys.back()));
    }
    Result<kv::BatchOutcome> batch = kv::BatchOutcome();
    if (!operations.empty()) {
        batch =
            co_await call->hub.access().execute_batch(call->context, call->keyspace, &operations);
    }
    for (std::size_t i = 0; i < indexes.size() && call->session() != nullptr; ++i) {
        const Status status = batch.ok() ? batch->operations[i].status() : batch.status();
        TransactionQueue& queue = call->session()->transaction();
        if (status.ok()) {
            const Revision since(static_cast<std::uint64_t>(batch->operations[i]->number));
            queue.set_watched_state(indexes[i], redis::WatchedState::missing_since(since));
        } else if (status.effect() == Effect::kUnknown) {
            // After a leader change, a null reply to EXEC makes the client retry by itself.
            queue.set_watched_state(indexes[i], redis::WatchedState::missing_since(Revision()));
        } else if (status.code() != Code::kUnimplemented) {  // from a leader below that level
            queue.set_watch_refusal(status);
        }
    }
    call->reply.ok();
    co_return Status();
}

class WatchedKeysReady final : public kv::ReadWaiter {
public:
    explicit WatchedKeysReady(async::Scheduler& scheduler) : event(scheduler) {}
    virtual ~WatchedKeysReady() = default;
    void on_reads_ready() override { event.set(); }

    async::Event event;
};

Status add_watched_keys(access::ReadBatch& batch, Arguments keys) {
    while (!keys.empty()) {
        keys = keys.subspan(batch.add_each(keys));
        if (!keys.empty()) {
            KVSTORE_TRY_OK(batch.add_together(keys.first(1)));
            keys = keys.subspan(1);
        }
    }
    return {};
}

void watch_record(AwaitedCall& call, ByteView key, const redis::LoadedRecord& record) {
    TransactionQueue& queue = call.session()->transaction();
    if (!queue.watches(*call.keyspace, key)) {  // else it was counted
        Statistics& statistics = call.hub.statistics();
        ++(record ? statistics.hits : statistics.misses);
        queue.watch(call.keyspace, key, record ? &*record : nullptr);
    }
}

// As watch_command(), for records that must be loaded.
async::Task<Status> watch(AwaitedCall* call) {
    access::ReadBatch batch;
    call->hub.access().begin_reads(batch, call->context, call->keyspace, {});
    KVSTORE_CO_TRY_OK(add_watched_keys(batch, call->arguments().subspan(1)));
    WatchedKeysReady ready(call->hub.env().scheduler);
    while (call->session() != nullptr && !batch.is_done()) {
        ready.event.reset();
        const kv::ReadResults results = batch.peek(&ready);
        if (results.error != nullptr) {
            co_return *results.error;
        }
        if (results.must_wait()) {
            co_await ready.event;
            continue;
        }
        for (std::size_t i = 0; i < results.key_count; ++i) {
            watch_record(*call, batch.key(i), results.records[i]);
        }
        batch.advance(results.key_count);
    }
    if (call->session() == nullptr) {
        co_return Status();
    }
    batch.clear();
    co_return co_await register_missing(call);
}

// The commands behind such a SELECT would run in a database that the client did not mean.
bool leaves_database(Call& call, Transaction& transaction) {
    return std::ranges::any_of(transaction.steps(), [&call](TransactionStep& step) {
        const auto number =
            step.spec->has(kFlagSelects) ? parse_uint64(step.arguments.views()[1]) : std::nullopt;
        return number &&
               redis::is_usable_database(call.executor(), static_cast<std::int64_t>(*number)) &&
               *number != call.session().client().database;
    });
}

// Errors: a permission was revoked since the commands were queued, or a shard has refused a WATCH.
Status check_queued(Call& call) {
    const TransactionQueue& queue = call.session().transaction();
    if (call.access().is_guarded()) {
        for (const TransactionStep& step : queue.steps()) {
            KVSTORE_TRY_OK(authorize(call.session(), *step.spec, step.arguments.views()));
        }
    }
    return queue.watch_refusal();
}

bool must_wait_for_earlier(Call& exec, bool is_program) {
    Session& session = exec.session();
    const TransactionQueue& queue = session.transaction();
    const kv::Keyspace& keyspace = *session.keyspace();
    const Pipeline& pipeline = session.pipeline();
    // What one shard does not order waits for everything before it.
    if (!queue.has_keys() || queue.is_unordered() || session.has_request() ||
        (is_program && keyspace.is_dropped())) {
        return true;
    }
    if (is_program) {
        return !pipeline.may_start(route_of(keyspace, queue.steps(), queue.watched()));
    }
    return pipeline.has_programs() || queue.may_span_shards(keyspace) ||
           (!queue.has_writes() && pipeline.is_order_strict(keyspace) &&
            !pipeline.may_start_command(exec.spec(), exec.arguments()));
}

Outcome multi_command(Call& call) {
    if (call.session().transaction().is_open()) {
        return call.fail("ERR MULTI calls can not be nested");
    }
    call.session().transaction().open();
    return call.ok();
}

Outcome discard_command(Call& call) {
    if (!call.session().transaction().is_open()) {
        return call.fail("ERR DISCARD without MULTI");
    }
    call.session().transaction().close();
    return call.ok();
}

Outcome exec_command(Call& call) {
    Session& session = call.session();
    TransactionQueue& queue = session.transaction();
    if (!queue.is_open()) {
        return call.fail("ERR EXEC without MULTI");
    }
    if (queue.is_spoiled()) {
        queue.close();
        return call.fail("EXECABORT Transaction discarded because of previous errors.");
    }
    if (session.has_request() && queue.reaches_beyond(*session.keyspace())) {
        queue.close();
        return call.fail(
            "EXECABORT Transaction discarded: CLIENT REQUEST covers one database, so it cannot be "
            "combined with FLUSHALL or with WATCH in another database");
    }
    const Result<bool> is_program = choose_program(session);
    if (!is_program.ok()) {
        queue.close();
        return call.fail("EXECABORT Transaction discarded: " +
                         std::string(is_program.status().message()));
    }
    if (session.has_slots() && must_wait_for_earlier(call, *is_program)) {
        return Outcome::kNotNow;
    }
    if (const Status may = check_queued(call); !may.ok()) {
        queue.close();
        return call.fail(redis::error_text(may));
    }
    auto transaction = std::make_unique<Transaction>(call.hub(), session, queue, *is_program);
    queue.close();
    if (leaves_database(call, *transaction)) {
        return call.fail(
            "EXECABORT Transaction discarded: SELECT of another database inside MULTI is not "
            "supported");
    }
    const bool needs_libraries =
        transaction->is_unordered() && calls_after_library_change(*transaction);
    const Transaction::Comparison comparison =
        needs_libraries ? Transaction::Comparison::kMustWait
                        : transaction->compare_elsewhere(session.reads());
    if (comparison != Transaction::Comparison::kChanged) {
        return session.pipeline().propose(call.spec(), std::move(transaction), comparison);
    }
    call.reply().null_array();
    return Outcome::kReplied;
}

Outcome watch_command(Call& call) {
    Session& session = call.session();
    if (session.transaction().is_open()) {
        return call.fail("ERR WATCH inside MULTI is not allowed");
    }
    const Status supported = call.keyspace()->require(kv::Capability::kTransactions, "WATCH");
    if (!supported.ok()) {
        return call.fail(redis::error_text(supported));
    }
    // What it sees must include every write before it.
    if (session.has_slots()) {
        return Outcome::kNotNow;
    }
    for (std::size_t i = 1; i < call.size(); ++i) {
        mvcc::Record record;
        const kv::Lookup found = call.find(0, call[i], &record);
        if (found == kv::Lookup::kMustWait) {
            return call.await(watch);
        }
        session.transaction().watch(
            session.keyspace(), call[i], found == kv::Lookup::kFound ? &record : nullptr);
    }
    return find_unregistered(session).empty() ? call.ok() : call.await(register_missing);
}

Outcome unwatch_command(Call& call) {
    call.session().transaction().unwatch();
    return call.ok();
}

}  // namespace

CommandRows transaction_commands() {
    constexpr CommandFlags kControlsMulti =
        kAnyState | kFlagNoscript | kFlagFast | kFlagAllowBusy | kFlagAtOnce;
    // clang-format off
    return {
        {"discard", 1, kInstant, kControlsMulti | kFlagEndsMulti, kNoKeys, Permission::kNone, on_session<discard_command>,
         "2.0.0", "Drops the queued transaction"},
        {"exec", 1, kWrite, kAnyState | kFlagNoscript | kFlagAtOnce | kFlagEndsMulti, kNoKeys, Permission::kKeys, on_session<exec_command>,
         "1.2.0", "Runs the queued transaction, unless a watched key has changed"},
        {"multi", 1, kInstant, kControlsMulti | kFlagNoSpan, kNoKeys, Permission::kLogin, on_session<multi_command>,
         "1.2.0", "Starts to queue commands for a transaction in one database"},
        {"unwatch", 1, kInstant, kAnyState | kFlagNoscript | kFlagFast | kFlagAllowBusy | kFlagConnection, kNoKeys, Permission::kLogin, on_session<unwatch_command>,
         "2.2.0", "Cancels this connection's WATCH conditions"},
        {"watch", -2, kInstant, kControlsMulti, redis::kManyKeys, Permission::kKeys, on_session<watch_command>,
         "2.2.0", "Makes the next EXEC depend on these keys being unchanged"},
    };
    // clang-format on
}

}  // namespace kvstore::resp
