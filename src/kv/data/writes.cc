#include "kv/data/writes.h"

#include <limits>

#include "base/upgrade/feature.h"
#include "kv/data/hash_puts.h"
#include "kv/data/read_only_command.h"
#include "kv/planted_bugs.h"
#include "kv/shard/internal/request.h"
#include "kv/txn/internal/coordinator.h"
#include "mvcc/edit.h"
#include "mvcc/table/row_reader.h"
#include "replication/calls.h"
#include "replication/refusals.h"

namespace kvstore::kv {
namespace {

// The same command, on conditions that no record meets.
mvcc::Command without_hope(const mvcc::Command& command) {
    mvcc::Command hopeless = command;
    for (mvcc::Operation& operation : hopeless.operations) {
        operation.condition = {.kind = mvcc::ConditionKind::kModRevision,
                               .revision = Revision(std::numeric_limits<std::uint64_t>::max()),
                               .value = {}};
    }
    return hopeless;
}

Status check_all_or_nothing(const Keyspace& keyspace, Level level) {
    KVSTORE_TRY_OK(keyspace.require(Capability::kTransactions, "an all-or-nothing transaction"));
    return check_feature(features::kAllOrNothing, level);
}

// Gives a stopped outcome the form of CommandOutcome::is_aborted. The results before the failure
// are dropped, since they never took effect.
void mark_aborted(CommandOutcome& outcome) {
    OperationOutcome failure = std::move(outcome.operations.back());
    const auto index = static_cast<std::size_t>(std::exchange(failure.number, 0));
    KVSTORE_ASSERT(index < mvcc::kCommandOperationsMax);
    outcome.operations.assign(index, OperationOutcome());
    outcome.operations.push_back(std::move(failure));
    outcome.is_aborted = true;
}

// The part of a batch that one shard does.
struct BatchPart {
    KeyspaceShard* shard = nullptr;
    mvcc::Command command;
    std::vector<std::size_t> places;  // of its operations in the batch
    Pending collector;
};

Result<std::vector<BatchPart>> divide(const Keyspace& keyspace,
                                      const std::vector<mvcc::Operation>& operations) {
    std::vector<BatchPart> parts;
    for (std::size_t i = 0; i < operations.size(); ++i) {
        KVSTORE_TRY(KeyspaceShard* const shard, keyspace.route(operations[i]));
        auto part = std::ranges::find(parts, shard, &BatchPart::shard);
        if (part == parts.end()) {
            parts.emplace_back().shard = shard;
            part = std::prev(parts.end());
        }
        part->command.operations.push_back(operations[i]);
        part->places.push_back(i);
    }
    if (parts.empty()) {
        // Nothing to do is done somewhere too, and the session sees as much as any write.
        KVSTORE_TRY(parts.emplace_back().shard, keyspace.route(mvcc::Command()));
    }
    return parts;
}

async::Task<Result<std::vector<BatchPart>>> plan_batch(
    Transactions* transactions,
    const CallContext* context,
    KeyspaceHandle keyspace,
    const std::vector<mvcc::Operation>* operations) {
    const bool has_leases = std::ranges::any_of(*operations, names_lease);
    KVSTORE_CO_TRY_OK(has_leases || context->request.is_set() ? transactions->core().check_level()
                                                              : Status());
    std::vector<mvcc::Operation> checked;
    if (has_leases) {
        checked = *std::exchange(operations, &checked);
        for (mvcc::Operation& operation : checked) {
            operation.delta = names_lease(operation) ? mvcc::kLeaseFailsAlone : operation.delta;
        }
        KVSTORE_CO_TRY_OK(
            co_await transactions->leases().check_puts(keyspace, &checked, context->deadline));
    }
    KVSTORE_CO_TRY(std::vector<BatchPart> parts, divide(*keyspace, *operations));
    for (BatchPart& part : parts) {
        add_request(*context, part.command);
    }
    co_return parts;
}

bool may_skip_log(const CallContext& context, const mvcc::Command& command) {
    return context.conditions_of == ShardId() && !context.follows_read_lock &&
           is_read_only(command);
}

async::Task<Result<CommandOutcome>> read_or_execute(Writes* writes,
                                                    Transactions* transactions,
                                                    const CallContext* context,
                                                    KeyspaceHandle keyspace,
                                                    const mvcc::Command* command) {
    // The log remembers the first outcome of a request id. If the log takes nothing, a new read is
    // better than an error: no attempt can have changed a key.
    Status refusal;
    if (context->request.is_set()) {
        auto logged = co_await writes->execute_in_keyspace(context, keyspace, command);
        if (!replication::is_refused_by_log(logged.status())) {
            co_return logged;
        }
        refusal = logged.status();
    }
    KVSTORE_CO_TRY_OK(transactions->proposer().admission().check_limits(*command));
    if (transactions->core().check_level().ok()) {
        auto reading = execute_read_only(&transactions->reader(), *context, keyspace, command);
        KVSTORE_CO_TRY(std::optional<CommandOutcome> outcome, co_await std::move(reading));
        if (outcome) {
            co_return *std::move(outcome);
        }
    }
    KVSTORE_CO_TRY_OK(refusal);
    co_return co_await writes->execute_in_keyspace(context, std::move(keyspace), command);
}

async::Task<void> execute_and_tell(Writes* writes,
                                   CallContext context,
                                   KeyspaceHandle keyspace,
                                   Bytes copy,
                                   replication::Proposal* proposal) {
    mvcc::Command command;
    Decoder copied(copy);
    replication::take_command(copied, command);
    const Result<CommandOutcome> outcome =
        co_await writes->execute(std::move(context), keyspace, &command);
    if (!outcome.ok()) {
        proposal->on_failed(outcome.status());
    } else if (std::ranges::any_of(outcome->operations, &OperationOutcome::lacks_value)) {
        proposal->on_failed(
            {Code::kTooLarge, Effect::kUnknown, "the outcome is too large to be sent"});
    } else {
        tell_outcome(*outcome, *proposal);
    }
}

}  // namespace

void Writes::submit_slowly(CallContext context,
                           KeyspaceHandle keyspace,
                           const mvcc::Command& command,
                           replication::Proposal* proposal) {
    Bytes copy;
    replication::put_command(copy, command);
    if (!core_.gate().spawn(execute_and_tell(
            this, std::move(context), std::move(keyspace), std::move(copy), proposal))) {
        proposal->on_failed(stopping_status());
    }
}

void Writes::submit_movable(const CallContext& context,
                            const Keyspace& keyspace,
                            const mvcc::Operation& operation,
                            replication::Proposal* proposal) {
    submit_movable(context, keyspace, mvcc::Command{.operations = {operation}}, proposal);
}

void Writes::submit_movable(const CallContext& context,
                            const Keyspace& keyspace,
                            const mvcc::Command& command,
                            replication::Proposal* proposal) {
    submit_slowly({.caller = context.caller, .session = context.session, .trace = proposal->trace},
                  core_.keyspaces().find(keyspace.info().name),
                  command,
                  proposal);
}

async::Task<Result<CommandOutcome>> Writes::execute(CallContext context,
                                                    KeyspaceHandle keyspace,
                                                    const mvcc::Command* command) {
    const Inside inside = core_.enter();
    KVSTORE_CO_TRY_OK(inside.status());
    KVSTORE_CO_TRY_OK(core_.check_deadline(context.deadline));
    for (;;) {
        if (context.is_all_or_nothing) {
            KVSTORE_CO_TRY_OK(check_all_or_nothing(*keyspace, core_.level()));
        }
        auto attempt = keyspace->is_quorum() ? leaderless_.execute(&context, keyspace, command)
                       : may_skip_log(context, *command)
                           ? read_or_execute(this, &transactions_, &context, keyspace, command)
                           : execute_in_keyspace(&context, keyspace, command);
        auto outcome = co_await std::move(attempt);
        if (outcome.ok()) {
            if (is_stopped(context, *outcome)) {
                mark_aborted(*outcome);
            }
            co_return outcome;
        }
        KVSTORE_CO_TRY_OK(co_await core_.keyspaces().renew(&context, &keyspace, outcome.status()));
    }
}

async::Task<Result<CommandOutcome>> Writes::execute_in_keyspace(const CallContext* context,
                                                                KeyspaceHandle keyspace,
                                                                const mvcc::Command* command) {
    const bool has_leases = std::ranges::any_of(command->operations, names_lease) ||
                            std::ranges::any_of(command->else_operations, names_lease);
    mvcc::Command changed;
    if (has_leases || context->request.is_set() || context->is_all_or_nothing) {
        KVSTORE_CO_TRY_OK(core_.check_level());
        changed = *std::exchange(command, &changed);
        add_request(*context, changed);
        for (auto* operations : {&changed.operations, &changed.else_operations}) {
            if (has_leases) {
                KVSTORE_CO_TRY_OK(co_await transactions_.leases().check_puts(
                    keyspace, operations, context->deadline));
            }
        }
    }
    // After add_request(), so that a retry matches its first attempt whatever the keys hold by then.
    std::forward_list<Bytes> hashes;
    if (has_hash_puts(*command)) [[unlikely]] {
        changed = *std::exchange(command, &changed);
        KVSTORE_CO_TRY_OK(co_await resolve_hash_puts(
            &transactions_.reader(), keyspace, &changed, &hashes, context->deadline));
    }
    const Result<KeyspaceShard*> routed = keyspace->route(*command);
    if ((routed.status().code() == Code::kInvalidArgument && core_.check_level().ok()) ||
        (routed.ok() && context->follows_read_lock)) {
        KVSTORE_CO_TRY_OK(admission_.check_limits(*command));
        const Sameness sameness{
            .deciding = first_shard_of(*keyspace, *command),
            .fingerprint = command->control ? command->control->fingerprint : 0};
        co_return co_await execute_across(&transactions_, context, keyspace, command, sameness);
    }
    KVSTORE_CO_TRY_OK(routed.status());
    const ShardId shard = (*routed)->id();
    if (context->conditions_of != ShardId() &&
        !keyspace->shares_revisions(context->conditions_of, shard)) {
        changed = without_hope(*std::exchange(command, &changed));
    }
    const bool asks_for_note = context->request.is_set() && keyspace->may_have_split();
    if (asks_for_note) {
        ask_for_note(changed);
    }
    const Pending pending =
        transactions_.proposer().propose(*context, *keyspace, **routed, *command);
    KVSTORE_CO_TRY(CommandOutcome outcome, co_await pending->done());
    if (context->session != nullptr && !planted_bug(bugs::kKvForgetsOwnWrites)) {
        const bool is_first = planted_bug(bugs::kKvNotesFirstShard);
        context->session->note(is_first ? keyspace->shards().front()->id() : shard,
                               outcome.revision);
    }
    if (asks_for_note && outcome.is_repeat) {
        KVSTORE_CO_TRY(outcome, outcome_of_repeat(*keyspace, std::move(outcome)));
    }
    outcome.shard = shard;
    co_return outcome;
}

async::Task<Result<BatchOutcome>> Writes::execute_batch(
    CallContext context, KeyspaceHandle keyspace, const std::vector<mvcc::Operation>* operations) {
    return core_.call(
        std::move(context), std::move(keyspace), [this, operations](auto* call, auto in) {
            return core_.tables_of(*in)->has_schemas
                       ? execute_matching(call, std::move(in), operations)
                       : execute_batch_in(call, std::move(in), operations);
        });
}

namespace {

Status check_item(const mvcc::TableDefinition& table,
                  const mvcc::Operation& operation,
                  mvcc::RowReader& reader) {
    using enum mvcc::OperationKind;
    if (operation.kind == kAppend || operation.kind == kSetRange) {
        return mvcc::refuse_partial_write(table, operation.key);
    }
    // An undo writes whole collections as edits.
    const mvcc::Edit edit = mvcc::Edit::unpack(operation.kind == kEdit ? operation.delta : 0);
    const bool is_whole_edit =
        operation.kind == kEdit && !edit.is_erase && edit.front + edit.back == 0;
    mvcc::Record record;
    record.kind = edit.kind;
    record.value = operation.argument;
    return operation.kind == kPut || is_whole_edit
               ? reader.check_write(table, operation.key, record)
               : Status();
}

}  // namespace

std::vector<Status> Writes::check_schemas(const Keyspace& keyspace,
                                          const std::vector<mvcc::Operation>& operations) const {
    const TablesHandle tables = core_.tables_of(keyspace);
    mvcc::RowReader reader;
    std::vector<Status> verdicts;
    for (const mvcc::Operation& operation : operations) {
        const mvcc::TableDefinition* const table = tables->find_with_schema(operation.key);
        verdicts.push_back(table != nullptr ? check_item(*table, operation, reader) : Status());
    }
    return verdicts;
}

// A shard would refuse all its items for one that does not match a schema.
async::Task<Result<BatchOutcome>> Writes::execute_matching(
    const CallContext* context,
    KeyspaceHandle keyspace,
    const std::vector<mvcc::Operation>* operations) {
    const std::vector<Status> verdicts = check_schemas(*keyspace, *operations);
    std::vector<mvcc::Operation> matching;
    for (std::size_t i = 0; i < verdicts.size(); ++i) {
        if (verdicts[i].ok()) {
            matching.push_back((*operations)[i]);
        }
    }
    KVSTORE_CO_TRY(BatchOutcome done, co_await execute_batch_in(context, keyspace, &matching));
    BatchOutcome all{.operations = {}, .revision = done.revision};
    auto next = done.operations.begin();
    for (const Status& verdict : verdicts) {
        all.operations.push_back(verdict.ok() ? std::move(*next++) : verdict);
    }
    co_return all;
}

async::Task<Result<BatchOutcome>> Writes::execute_batch_in(
    const CallContext* context,
    KeyspaceHandle keyspace,
    const std::vector<mvcc::Operation>* operations) {
    KVSTORE_CO_TRY_OK(core_.check_deadline(context->deadline));
    if (keyspace->is_quorum()) {
        co_return co_await leaderless_.execute_batch(context, keyspace, operations);
    }
    // A repeat must find its outcome however the keys are divided by then.
    const bool is_whole =
        keyspace->may_have_split() && context->request.is_set() &&
        std::ranges::find(*operations, mvcc::OperationKind::kDeleteRange, &mvcc::Operation::kind) ==
            operations->end();
    const auto attempt = [&] {
        return is_whole ? execute_whole(context, keyspace, operations)
                        : execute_parts(context, keyspace, operations);
    };
    KVSTORE_CO_TRY(BatchOutcome batch,
                   co_await core_.keyspaces().follow_moves(context, keyspace, attempt));
    if (keyspace->may_have_split()) {
        co_await execute_moved(context, keyspace, operations, &batch);
    }
    co_return batch;
}

// Gives the operations that met a closed shard their outcomes from its children.
async::Task<void> Writes::execute_moved(const CallContext* context,
                                        KeyspaceHandle keyspace,
                                        const std::vector<mvcc::Operation>* operations,
                                        BatchOutcome* batch) {
    for (;;) {
        std::vector<std::size_t> places;
        std::vector<mvcc::Operation> moved;
        for (std::size_t i = 0; i < operations->size(); ++i) {
            if (batch->operations[i].status().code() == Code::kMoved) {
                places.push_back(i);
                moved.push_back((*operations)[i]);
            }
        }
        if (places.empty()) {
            co_return;
        }
        const Status waited =
            co_await core_.keyspaces().wait_for_move(context, keyspace, mvcc::moved_status());
        Result<BatchOutcome> again = BatchOutcome();
        if (waited.ok()) {
            again = co_await execute_parts(context, keyspace, &moved);
        } else {
            again = waited;
        }
        for (std::size_t i = 0; i < places.size(); ++i) {
            batch->operations[places[i]] =
                again.ok() ? std::move(again->operations[i]) : again.status();
        }
    }
}

async::Task<Result<BatchOutcome>> Writes::execute_whole(
    const CallContext* context,
    KeyspaceHandle keyspace,
    const std::vector<mvcc::Operation>* operations) {
    mvcc::Command command{.operations = *operations};
    for (mvcc::Operation& operation : command.operations) {
        operation.delta = names_lease(operation) ? mvcc::kLeaseFailsAlone : operation.delta;
    }
    const bool has_one_shard = keyspace->route(command).ok();
    KVSTORE_CO_TRY(CommandOutcome outcome,
                   co_await execute_in_keyspace(context, keyspace, &command));
    BatchOutcome batch{.operations = {}, .revision = has_one_shard ? outcome.revision : Revision()};
    for (OperationOutcome& result : outcome.operations) {
        batch.operations.emplace_back(std::move(result));
    }
    co_return batch;
}

async::Task<Result<BatchOutcome>> Writes::execute_parts(
    const CallContext* context,
    KeyspaceHandle keyspace,
    const std::vector<mvcc::Operation>* operations) {
    KVSTORE_CO_TRY_OK(core_.check_deadline(context->deadline));
    KVSTORE_CO_TRY(std::vector<BatchPart> parts,
                   co_await plan_batch(&transactions_, context, keyspace, operations));
    // All of them before any is waited for.
    for (BatchPart& part : parts) {
        const bool wants_values =
            std::ranges::any_of(part.command.operations, &mvcc::Operation::wants_previous);
        part.collector = transactions_.proposer().propose(
            *context,
            *keyspace,
            *part.shard,
            part.command,
            wants_values ? Collector::Conflicts::kWithValue : Collector::Conflicts::kWithoutValue);
    }
    BatchOutcome batch;
    const Status untold(Code::kUnavailable, Effect::kUnknown, "the outcome is not known");
    batch.operations.assign(operations->size(), Result<OperationOutcome>(untold));
    std::vector<ShardId> shards;
    shards.reserve(parts.size());
    for (const BatchPart& part : parts) {
        shards.push_back(part.shard->id());
    }
    Status first_failure;
    bool is_nothing_done = true;
    for (std::size_t i = 0; i < parts.size(); ++i) {
        BatchPart& part = parts[i];
        Result<CommandOutcome> outcome = co_await part.collector->done();
        if (!outcome.ok()) {
            const bool is_worse = first_failure.ok() || first_failure.code() == Code::kMoved;
            first_failure = is_worse ? outcome.status() : first_failure;
            is_nothing_done = is_nothing_done && outcome.status().effect() == Effect::kNone;
            for (const std::size_t place : part.places) {
                batch.operations[place] = outcome.status();
            }
            continue;
        }
        is_nothing_done = false;
        context->note_seen(shards[i], outcome->revision);
        batch.revision = parts.size() == 1 ? outcome->revision : Revision();
        for (std::size_t at = 0; at < part.places.size(); ++at) {
            batch.operations[part.places[at]] = std::move(outcome->operations[at]);
        }
    }
    if (!first_failure.ok() && (is_nothing_done || parts.size() == 1)) {
        co_return first_failure;
    }
    co_return batch;
}

async::Task<Result<RangeDeletion>> Writes::delete_range(
    CallContext context, KeyspaceHandle keyspace, Bytes from, Bytes to, DeleteMode mode) {
    auto attempt = [this, from = std::move(from), to = std::move(to), mode](auto* call, auto in) {
        return delete_range_in(call, std::move(in), from, to, mode);
    };
    return core_.call(std::move(context), std::move(keyspace), std::move(attempt));
}

async::Task<Result<RangeDeletion>> Writes::delete_range_in(
    const CallContext* context, KeyspaceHandle keyspace, Bytes from, Bytes to, DeleteMode mode) {
    KVSTORE_CO_TRY_OK(keyspace->check_not_dropped());
    if (!keyspace->is_quorum()) {
        co_return co_await delete_strong_range(&transactions_, context, keyspace, from, to, mode);
    }
    KVSTORE_CO_TRY(const std::uint64_t count,
                   co_await leaderless_.delete_range(context, keyspace, from, to));
    co_return RangeDeletion{.count = count};
}

}  // namespace kvstore::kv
