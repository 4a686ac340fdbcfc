#include <algorithm>
#include <array>
#include <span>

#include "base/assert.h"
#include "mvcc/apply/cost_estimate.h"
#include "mvcc/apply/internal/applier.h"
#include "mvcc/claims.h"
#include "mvcc/cost_limit.h"
#include "mvcc/internal/condition.h"
#include "mvcc/planted_bugs.h"
#include "mvcc/programs/revision_break.h"
#include "mvcc/record_condition.h"
#include "mvcc/scan_request.h"

namespace kvstore::mvcc::internal {
namespace {

// To be called before each condition or operation, whose keys are then looked up in runs.
template <typename Item>
void hint_at_run(storage::Engine& engine, const std::vector<Item>& items, std::size_t at) {
    if (at % storage::kRunKeysMax != 0 || at + 1 == items.size()) {
        return;
    }
    std::array<ByteView, storage::kRunKeysMax> keys;
    const auto run = std::span(items).subspan(at, std::min(keys.size(), items.size() - at));
    std::ranges::transform(run, keys.begin(), &Item::key);
    engine.hint_all(std::span(keys).first(run.size()));
}

// Its empty key must not be looked up: in the files of a new child, that may be a sibling's row.
bool is_clock_note(const Operation& operation) {
    return operation.kind == OperationKind::kGet && operation.expiry_mode == ExpiryMode::kAt &&
           operation.key.empty();
}

}  // namespace

Applier::Applier(storage::Engine& engine, ShardState& state, Ledger& ledger)
    : KeyOperations(writer_),
      engine_(engine),
      state_(state),
      ledger_(ledger),
      writer_(engine, state, ledger) {}

const Applier::Kind& Applier::kind_of(OperationKind kind) {
    static constexpr std::array<Kind, 43> kKinds = {{
        {},
        {.handler = &Applier::get_and_note_clock, .on_one_key = true},
        {.handler = &Applier::put_if_leased, .on_one_key = true},
        {.handler = &Applier::erase, .on_one_key = true},
        {.handler = &Applier::erase_range},
        {.handler = &Applier::increment, .on_one_key = true},
        {.handler = &Applier::increment_float, .on_one_key = true},
        {.handler = &Applier::append, .on_one_key = true},
        {.handler = &Applier::set_range, .on_one_key = true},
        {.handler = &Applier::set_expiry, .on_one_key = true},
        {.handler = &Applier::move},
        {.handler = &Applier::expire},
        {.handler = &Applier::compact},
        {.handler = &Applier::configure},
        {.handler = &Applier::move},
        {.handler = &Applier::raise_level},
        {.handler = &Applier::grant_lease},
        {.handler = &Applier::keep_lease},
        {.handler = &Applier::keep_lease},
        {.handler = &Applier::revoke_lease},
        {.handler = &Applier::postpone_lease},
        {.handler = &Applier::erase_leased},
        {.handler = &Applier::drop_lease},
        {.handler = &Applier::tell_digest},
        {.handler = &Applier::begin_load},
        {.handler = &Applier::load},
        {.handler = &Applier::end_load},
        {.handler = &Applier::reopen},
        {.handler = &Applier::refuse_unlogged},
        {.handler = &Applier::edit, .on_one_key = true},
        {.handler = &Applier::set_option},
        {.handler = &Applier::evict},
        {.handler = &Applier::announce_split},
        {.handler = &Applier::close_for_split},
        {.handler = &Applier::limit_reads},
        {.handler = &Applier::watch_missing, .on_one_key = true},
        {.handler = &Applier::merge_linked},
        {.handler = &Applier::build_index},
        {.handler = &Applier::advance_index},
        {.handler = &Applier::sweep_index},
        {.handler = &Applier::write_copy},
        {.handler = &Applier::write_copy},
        {.handler = &Applier::write_copy},
    }};
    static_assert(kKinds.size() == static_cast<std::size_t>(kOperationTraits.back().kind) + 1);
    const auto at = static_cast<std::size_t>(kind);
    KVSTORE_ASSERT(at < kKinds.size());
    KVSTORE_ASSERT(kKinds[at].handler != nullptr);
    return kKinds[at];
}

// Before anything is decoded: where the level is above that of this program, nobody here could, and
// all replicas must come to the same.
Status Applier::apply(ByteView encoded, ApplySink* sink, std::optional<LongDelete>* unfinished) {
    if (const Level needed = encoded_level(encoded); needed > state_.level) {
        refuse_above(needed, sink);
        return {};
    }
    KVSTORE_TRY_OK(decode_command(encoded, command_));
    writer_.begin_command(command_.stamp);
    cost_limit_ = find_cost_limit(encoded);
    erased_leased_bytes_ = 0;
    unfinished_ = has_slices_ ? unfinished : nullptr;
    if (command_.control) [[unlikely]] {
        return apply_controlled(*command_.control, sink);
    }
    // Most commands have nothing that could refuse them.
    if (command_.conditions.empty() && encoded_level(encoded) == kFirstLevel &&
        ledger_.takes_any_write()) {
        return run_operations(/*conditions_held=*/true, sink);
    }
    KVSTORE_TRY(const std::optional<bool> hold, admit_command(sink));
    return hold ? run_operations(*hold, sink) : Status();
}

Result<std::optional<bool>> Applier::admit_command(ApplySink* sink) {
    const txn::LockTable& locks = ledger_.parts.locks();
    if (!locks.empty() && locks.is_in_the_way(claims_of(command_))) {
        KVSTORE_TRY_OK(refuse_command(locked_status(), sink));
        return std::optional<bool>();
    }
    KVSTORE_TRY(const bool hold, all_hold(command_.conditions));
    for (std::size_t i = 0; !hold && i < command_.conditions.size(); ++i) {
        if (!compares_value(command_.conditions[i].condition)) {
            continue;
        }
        KVSTORE_TRY_OK(writer_.look_up(command_.conditions[i].key, found_));
        if (found_.present && is_collection(found_.record.kind)) {
            const Status why(Code::kWrongType,
                             "a condition compares the value of a key that holds a " +
                                 std::string(kind_name(found_.record.kind)) +
                                 "; nothing was done: compare the key's revision instead");
            KVSTORE_TRY_OK(refuse_command(why, sink));
            return std::optional<bool>();
        }
    }
    if (const auto& control = command_.control;
        control && (control->step != Step::kNone || control->is_of_programs) &&
        control->expects_held != hold) {
        end_command(hold, sink);
        return std::optional<bool>();
    }
    const Status leased = check_leases(hold ? command_.operations : command_.else_operations);
    if (!leased.ok()) {
        KVSTORE_TRY_OK(refuse_command(leased, sink));
        return std::optional<bool>();
    }
    if (cost_limit_ || !ledger_.links.empty() || ledger_.tables.has_schemas) [[unlikely]] {
        KVSTORE_TRY(const std::optional<Status> refusal,
                    find_refusal(hold ? command_.operations : command_.else_operations));
        if (refusal) {
            KVSTORE_TRY_OK(refuse_command(*refusal, sink));
            return std::optional<bool>();
        }
    }
    return std::optional(hold);
}

Result<std::optional<Status>> Applier::find_refusal(const std::vector<Operation>& operations) {
    std::optional<Status> refusal;
    const bool is_part = command_.control && command_.control->step == Step::kPrepare;
    if (cost_limit_ && (operations.size() > 1 || is_part)) {
        CostEstimate estimate(engine_, writer_, ledger_.indexes, *cost_limit_);
        for (std::size_t i = 0; i < operations.size() && !refusal; ++i) {
            hint_at_run(engine_, operations, i);
            KVSTORE_TRY_OK(estimate.add(operations[i]));
            refusal = estimate.find_refusal();
        }
    }
    if (!refusal && !ledger_.links.empty()) {
        KVSTORE_TRY(refusal, find_link_refusal(operations));
    }
    if (!refusal && ledger_.tables.has_schemas) {
        return find_schema_refusal(operations);
    }
    return refusal;
}

Status Applier::run_operations(bool conditions_held, ApplySink* sink) {
    const std::vector<Operation>& operations =
        conditions_held ? command_.operations : command_.else_operations;
    // A sink is told all results of a command in one turn.
    if (operations.size() != 1) {
        unfinished_ = nullptr;
    }
    KVSTORE_TRY_OK(apply_operations(operations, sink));
    if (unfinished_ != nullptr && unfinished_->has_value()) [[unlikely]] {
        (*unfinished_)->conditions_held = conditions_held;
        (*unfinished_)->sink = sink;
        return {};
    }
    end_command(conditions_held, sink);
    return {};
}

void Applier::tell_operation(std::size_t at, ApplySink* sink) {
    if (decision_ != nullptr && !decision_->is_of_programs) [[unlikely]] {
        decision_->outcome.on_operation(at, result_);
        ++decision_->operation_count;
    }
    if (sink != nullptr) {
        sink->on_operation(at, result_);
    }
}

Status Applier::refuse_command(const Status& why, ApplySink* sink) {
    writer_.publish();
    if (sink != nullptr) {
        sink->on_refused(why);
    }
    return {};
}

bool Applier::is_locked(ByteView key) const {
    const txn::LockTable& locks = ledger_.parts.locks();
    return !locks.empty() && locks.is_in_the_way(txn::Claim{.key = key, .is_write = true});
}

void Applier::end_long_delete(const LongDelete& ended) {
    tell_operation(0, ended.sink);
    end_command(ended.conditions_held, ended.sink);
}

Status Applier::apply(Version stamp, const Operation& operation, ApplySink* sink) {
    if (is_plain_put(operation) && ledger_.parts.locks().empty() &&
        ledger_.links.find(operation.key) == nullptr) {
        if (const auto* const table = ledger_.tables.find_with_schema(operation.key)) [[unlikely]] {
            Record record;
            record.value = operation.argument;
            const Status why =
                writer_.indexes().reader().check_write(*table, operation.key, record);
            if (!why.ok()) {
                writer_.begin_command(stamp);
                return refuse_command(why, sink);
            }
        }
        return writer_.apply_put(stamp, operation.key, operation.argument, sink);
    }
    if (const Level needed = level_of(operation); needed > state_.level) {
        refuse_above(needed, sink);
        return {};
    }
    writer_.begin_command(stamp);
    cost_limit_.reset();
    unfinished_ = nullptr;
    if (is_lease(operation.lease) || !ledger_.takes_any_write()) [[unlikely]] {
        command_ = {.operations = {operation}};
        KVSTORE_TRY(const std::optional<bool> hold, admit_command(sink));
        return hold ? run_operations(*hold, sink) : Status();
    }
    result_ = OperationResult();
    KVSTORE_TRY_OK(apply_operation(operation));
    if (sink != nullptr) {
        sink->on_operation(0, result_);
    }
    end_command(/*conditions_held=*/true, sink);
    return {};
}

void Applier::refuse_above(Level level, ApplySink* sink) const {
    if (sink != nullptr) {
        sink->on_refused({Code::kUnimplemented,
                          "the command needs cluster version " + std::to_string(level.value()) +
                              ", but the shard is at version " +
                              std::to_string(state_.level.value()) +
                              "; finalize the upgrade with `kvstore cluster upgrade`"});
    }
}

void Applier::end_command(bool conditions_held, ApplySink* sink) {
    if (planted_bug(bugs::kMvccRevisionSkipsOnNoop) && !writer_.has_changed()) {
        state_.revision = state_.revision.next();
    }
    end_command(result_of_command(conditions_held), sink);
}

CommandResult Applier::result_of_command(bool conditions_held) const {
    return {.conditions_held = conditions_held,
            .revision = state_.revision,
            .stamp = writer_.stamp(),
            .changed = writer_.has_changed()};
}

void Applier::end_command(const CommandResult& result, ApplySink* sink) {
    if (decision_ != nullptr) [[unlikely]] {
        write_decision(result, sink);
    }
    writer_.publish();
    if (sink != nullptr) {
        sink->on_command(result);
    }
    release_room();
}

Result<bool> Applier::range_holds(const KeyCondition& range) {
    const std::uint64_t wanted = range.condition.revision.value();
    if (wanted == 0 || planted_bug(bugs::kTxnSkipsRangeCheck)) {
        return true;
    }
    const ScanRequest request{
        .from = Bytes(range.key), .to = Bytes(range.condition.value), .now_ms = writer_.now_ms()};
    const auto view = engine_.view();
    KVSTORE_TRY(const std::uint64_t sum,
                sum_range(view.get(), request, writer_.clearings().cleared_below()));
    return sum == wanted;
}

Result<bool> Applier::all_hold(const std::vector<KeyCondition>& conditions) {
    std::size_t at = 0;
    for (const KeyCondition& condition : conditions) {
        hint_at_run(engine_, conditions, at++);
        if (condition.condition.kind == ConditionKind::kRange) [[unlikely]] {
            KVSTORE_TRY(const bool is_unchanged, range_holds(condition));
            if (!is_unchanged) {
                return false;
            }
            continue;
        }
        if (condition.condition.kind == ConditionKind::kShardRevision) [[unlikely]] {
            if (condition.condition.revision != state_.revision) {
                return false;
            }
            continue;
        }
        if (condition.condition.kind == ConditionKind::kMissingSince) [[unlikely]] {
            if (!ledger_.missing_keys.is_missing_since(condition.key,
                                                       condition.condition.revision)) {
                return false;
            }
            continue;
        }
        if (condition.condition.kind == ConditionKind::kBeforeDate) [[unlikely]] {
            if (writer_.now_ms() >= state_.time_of_date(condition.condition.revision.value())) {
                return false;
            }
            continue;
        }
        KVSTORE_TRY_OK(writer_.look_up(condition.key, found_));
        if (!holds(condition.condition, found_)) {
            return false;
        }
    }
    return true;
}

// Whether `result_` is a failure in an all-or-nothing command.
bool Applier::stops_command() const {
    return result_.code != Code::kOk && command_.control && command_.control->is_all_or_nothing;
}

Status Applier::apply_operations(const std::vector<Operation>& operations, ApplySink* sink) {
    if (operations.size() > 1) {
        writer_.hide_rows();
        writer_.begin_merging();
        if (std::ranges::find(operations, OperationKind::kDeleteRange, &Operation::kind) !=
            operations.end()) {
            writer_.collect_own_keys();
        }
    }
    std::size_t at = 0;
    for (const Operation& operation : operations) {
        hint_at_run(engine_, operations, at);
        if (begins_revision(operation) && writer_.has_changed()) {
            writer_.end_merging();
            writer_.begin_command(command_.stamp);
            writer_.begin_merging();
        }
        result_ = OperationResult();
        writer_.allow_overwriting(operation.argument.size());
        KVSTORE_TRY_OK(apply_operation(operation));
        if (writer_.has_kept_too_much()) [[unlikely]] {
            break;
        }
        if (stops_command()) [[unlikely]] {
            result_.number = static_cast<std::int64_t>(at);
            if (result_.previous) {
                result_.previous->value = {};
            }
            tell_operation(at, sink);
            break;
        }
        if (unfinished_ == nullptr || !unfinished_->has_value()) {
            tell_operation(at, sink);
        }
        ++at;
    }
    return writer_.finish_operations();
}

Status Applier::apply_operation(const Operation& operation) {
    const Kind& kind = kind_of(operation.kind);
    if (kind.on_one_key && !is_clock_note(operation)) {
        KVSTORE_TRY(const bool admitted, admit(operation, operation.key));
        if (!admitted) {
            return {};
        }
    } else {
        writer_.hide_rows();
        if (!is_for_clients(operation)) {
            // It may depend on the digest, the indexes or the history.
            KVSTORE_TRY_OK(writer_.finish_operations());
        }
    }
    return (this->*kind.handler)(operation);
}

}  // namespace kvstore::mvcc::internal
