// Commands with a control: the steps of transactions over shards, and requests that are done once.
#include <algorithm>
#include <string>
#include <utility>

#include "base/landmark.h"
#include "mvcc/apply/internal/applier.h"
#include "mvcc/claims.h"
#include "mvcc/cost_limit.h"
#include "mvcc/internal/walk.h"
#include "mvcc/planted_bugs.h"
#include "txn/mark.h"

namespace kvstore::mvcc::internal {
namespace {

// By a kForget.
constexpr std::size_t kForgottenAtOnce = 2048;

Status transaction_over() {
    return {Code::kLocked, "the transaction was aborted; nothing was done, try again"};
}

Status too_many_writes(const std::string& subject) {
    return {Code::kTooLarge,
            subject + " writes at most " + std::to_string(Parts::kKeptBytesMax) +
                " bytes in each shard"};
}

bool can_be_kept(const Operation& operation) {
    return is_for_clients(operation) ? traits_of(operation.kind).target != Target::kRange
                                     : operation.kind == OperationKind::kTellDigest;
}

bool can_be_kept(const Command& command) {
    const auto can = [](const Operation& operation) {
        return can_be_kept(operation);
    };
    return std::ranges::all_of(command.operations, can) &&
           std::ranges::all_of(command.else_operations, can);
}

// Passes on an outcome that was stored, with one more result behind those of its operations.
class Retelling final : public ApplySink {
public:
    Retelling(ApplySink& sink, std::optional<ByteView> appendix, bool is_repeat)
        : sink_(sink), appendix_(appendix), is_repeat_(is_repeat) {}
    virtual ~Retelling() = default;

    void on_operation(std::size_t at, const OperationResult& result) override {
        sink_.on_operation(at, result);
        count_ = at + 1;
    }
    void on_command(const CommandResult& result) override {
        if (appendix_) {
            sink_.on_operation(count_, {.previous = std::nullopt, .text = *appendix_});
        }
        CommandResult told = result;
        told.is_repeat = is_repeat_;
        sink_.on_command(told);
    }

private:
    ApplySink& sink_;
    std::optional<ByteView> appendix_;
    bool is_repeat_;
    std::size_t count_ = 0;
};

}  // namespace

Status Applier::apply_controlled(const Control& control, ApplySink* sink) {
    for (Decoder settled(control.settled); settled.ok() && !settled.at_end();) {
        ledger_.decisions.note_settled(txn::take_id(settled));
    }
    if (control.open_from != 0) {
        ledger_.decisions.raise_floor(
            {.coordinator = control.id.coordinator, .number = control.open_from});
    }
    switch (control.step) {
        case Step::kNone:
        case Step::kCommit: return decide(control, sink);
        case Step::kPrepare: return prepare(control, sink);
        case Step::kSettle:
        case Step::kAbort: return settle(control, sink);
        case Step::kRefuse: return refuse_transaction(control, sink);
        case Step::kForget: break;
    }
    // A child that is made later must get the same rows.
    if (!state_.is_superseded) {
        ledger_.requests.forget_some(writer_.now_ms(), kForgottenAtOnce);
        ledger_.node_requests.forget_some(writer_.now_ms(), kForgottenAtOnce);
        ledger_.missing_keys.forget_some(writer_.now_ms(), kForgottenAtOnce);
    }
    for (const txn::Id floor : ledger_.decisions.find_old(writer_.now_ms())) {
        ledger_.decisions.raise_floor(floor);
    }
    end_command(/*conditions_held=*/true, sink);
    return {};
}

CommandTime Applier::time() const {
    const auto date = static_cast<std::int64_t>(writer_.now_ms()) - state_.clock_ahead_ms;
    return {.now_ms = writer_.now_ms(),
            .wall_ms = static_cast<std::uint64_t>(std::max<std::int64_t>(date, 0))};
}

// ---- requests ----

// NOLINTNEXTLINE(readability-make-member-function-const): the sink may call into the engine
Result<bool> Applier::answer_repeat(const Control& control, ApplySink* sink) {
    const auto found = control.request.is_set() && !planted_bug(bugs::kRequestIsDoneAgain)
                           ? ledger_.find_outcome(control)
                           : std::nullopt;
    if (!found) {
        return false;
    }
    if (sink == nullptr) {
        return true;
    }
    reach(Landmark::kRequestRepeated);
    if (found->fingerprint != control.fingerprint) {
        sink->on_refused(
            {Code::kInvalidArgument,
             "the request id was used for another request; use a new id for each request"});
    } else if (found->outcome.empty()) {
        sink->on_refused(done_without_outcome_status());
    } else {
        // The sink may call into the engine.
        const Bytes outcome(found->outcome);
        const Bytes note(found->note);
        const auto appendix =
            control.step != Step::kNone || control.is_of_programs || control.wants_note
                ? std::optional<ByteView>(note)
                : std::nullopt;
        Retelling retelling(*sink, appendix, /*is_repeat=*/true);
        KVSTORE_TRY_OK(replay_outcome(outcome, &retelling));
    }
    return true;
}

Status Applier::decide(const Control& control, ApplySink* sink) {
    const bool is_commit = control.step == Step::kCommit;
    std::optional<txn::Mark> mark = is_commit ? txn::decode_mark(control.mark) : std::nullopt;
    if (is_commit && (!mark || ledger_.decisions.is_over(control.id))) {
        return refuse_command(transaction_over(), sink);
    }
    if (control.is_all_or_nothing && !can_be_kept(command_)) {
        return refuse_command(
            {Code::kInvalidArgument, "an all-or-nothing transaction cannot delete a range"}, sink);
    }
    KVSTORE_TRY(const bool is_repeat, answer_repeat(control, sink));
    if (is_repeat) {
        return {};
    }
    if (control.request.is_set()) {
        if (Status fresh = ledger_.admit_request(control, time()); !fresh.ok()) {
            return refuse_command(fresh, sink);
        }
    }
    KVSTORE_TRY(const std::optional<bool> hold, admit_command(sink));
    if (!hold) {
        return {};
    }
    decision_ = std::make_unique<Decision>(control);
    if (mark) {
        mark->parts.push_back(
            {.shard = control.deciding, .before = state_.revision, .changes = true});
        writer_.mark_changes(txn::encode_mark(*mark));
        decision_->mark = std::move(mark);
        unfinished_ = nullptr;
    }
    return control.is_all_or_nothing ? run_all_or_nothing(*hold, sink)
                                     : run_operations(*hold, sink);
}

Status Applier::run_all_or_nothing(bool conditions_held, ApplySink* sink) {
    KeptRecords kept;
    KVSTORE_TRY_OK(run_into(kept, conditions_held, sink));
    // First, since the operations after the limit have not seen the writes before them.
    if (kept.is_too_large()) {
        decision_.reset();
        return refuse_command(too_many_writes("an all-or-nothing transaction"), sink);
    }
    if (!stops_command()) {
        KVSTORE_TRY_OK(take_in(kept.take_writes()));
    } else if (decision_->mark) {
        decision_.reset();
    } else {
        // A retry gets the failure alone, which always fits into the request's row.
        decision_->outcome = OutcomeWriter();
        decision_->outcome.on_operation(0, result_);
    }
    end_command(conditions_held, sink);
    return {};
}

Status Applier::run_into(KeptRecords& kept, bool conditions_held, ApplySink* sink) {
    unfinished_ = nullptr;
    result_ = OperationResult();
    writer_.hide_rows();
    writer_.keep_in(&kept);
    Status ran =
        apply_operations(conditions_held ? command_.operations : command_.else_operations, sink);
    writer_.keep_in(/*kept=*/nullptr);
    return ran;
}

void Applier::write_decision(const CommandResult& result, ApplySink* sink) {
    const std::unique_ptr<Decision> decision = std::move(decision_);
    decision->outcome.on_command(result);
    const bool is_whole = decision->outcome.is_whole();
    const ByteView outcome = is_whole ? ByteView(decision->outcome.bytes()) : ByteView();
    if (decision->request.is_set()) {
        const Control control{.id = decision->id,
                              .request = decision->request,
                              .fingerprint = decision->fingerprint,
                              .note = decision->note,
                              .is_of_programs = decision->is_of_programs};
        ledger_.store_outcome(control, outcome, time());
    }
    if (!decision->mark) {
        return;
    }
    txn::Mark& mark = *decision->mark;
    mark.parts.back().changes = result.changed;
    const Bytes encoded = txn::encode_mark(mark);
    const bool has_others = mark.parts.size() > 1;
    ledger_.decisions.add(
        decision->id,
        {.kind = has_others ? CommitDecision::Kind::kUnsettled : CommitDecision::Kind::kCommitted,
         .at_ms = writer_.now_ms(),
         .revision = result.revision,
         .mark = encoded,
         .outcome = Bytes(outcome)});
    if (sink != nullptr) {
        sink->on_operation(decision->operation_count, {.previous = std::nullopt, .text = encoded});
    }
}

// ---- transactions ----

Status Applier::prepare(const Control& control, ApplySink* sink) {
    const bool is_late =
        ledger_.decisions.is_over(control.id) && !planted_bug(bugs::kTxnLatePrepareLocks);
    if (is_late || ledger_.parts.find(control.id) != nullptr) {
        return refuse_command(transaction_over(), sink);
    }
    if (ledger_.parts.is_full()) {
        return refuse_command({Code::kLocked, "too many transactions are in progress; try again"},
                              sink);
    }
    if (!can_be_kept(command_)) {
        return refuse_command(
            {Code::kInvalidArgument, "a transaction over several shards cannot delete a range"},
            sink);
    }
    KVSTORE_TRY(const std::optional<bool> hold, admit_command(sink));
    if (!hold) {
        return {};
    }
    KeptRecords kept;
    KVSTORE_TRY_OK(run_into(kept, *hold, sink));
    if (kept.is_too_large()) {
        return refuse_command(too_many_writes("a transaction over several shards"), sink);
    }
    std::vector<txn::Claim> claims = claims_of(command_);
    if (planted_bug(bugs::kTxnLeavesReadsUnlocked) && control.deciding != ShardId()) {
        std::erase_if(claims, [](const txn::Claim& claim) { return !claim.is_write; });
    }
    PartHead head{.deciding = control.deciding,
                  .seniority = control.seniority,
                  .due_ms = writer_.now_ms() + control.timeout_ms};
    std::forward_list<Bytes> expiring;
    if (control.deciding != ShardId() && state_.expiring_key_count > 0) {
        KVSTORE_TRY(head.lapses_ms, claim_expiring(*hold, claims, expiring));
    }
    for (const auto& [key, test] : command_.conditions) {
        if (test.kind == ConditionKind::kBeforeDate) {
            const std::uint64_t end_ms = state_.time_of_date(test.revision.value());
            head.lapses_ms = head.lapses_ms == 0 ? end_ms : std::min(head.lapses_ms, end_ms);
        }
    }
    merge_claims(claims);
    ledger_.parts.add(control.id, head, claims, kept.take_writes());
    writer_.publish_locks();
    end_command(*hold, sink);
    return {};
}

Result<std::uint64_t> Applier::claim_expiring(bool has_held,
                                              std::vector<txn::Claim>& claims,
                                              std::forward_list<Bytes>& keys) {
    std::uint64_t first_ms = 0;
    const auto note = [&](ByteView key, std::uint64_t end_ms) {
        if (end_ms != 0) {
            keys.emplace_front(key);
            first_ms = first_ms == 0 ? end_ms : std::min(first_ms, end_ms);
        }
    };
    for (const txn::Claim& claim : claims) {
        if (!claim.is_range) {
            KVSTORE_TRY_OK(writer_.look_up(claim.key, found_));
            note(claim.key, found_.present ? found_.record.expires_at_ms : 0);
        }
    }
    for (const auto& [from, range] : command_.conditions) {
        // Only a sum that was right bounds the rows.
        if (!has_held || range.kind != ConditionKind::kRange || range.revision == Revision()) {
            continue;
        }
        const ScanRequest request{
            .from = Bytes(from), .to = Bytes(range.value), .now_ms = writer_.now_ms()};
        const auto view = engine_.view();
        for (const auto walk = walk_current(*view, request, writer_.clearings().cleared_below());
             ;) {
            KVSTORE_TRY(const bool any, walk->advance());
            if (!any) {
                break;
            }
            note(walk->key(), walk->record().expires_at_ms);
        }
    }
    for (const Bytes& key : keys) {
        claims.push_back({.key = key, .is_write = true});
    }
    return first_ms;
}

Status Applier::take_in(const std::vector<KeptWrite>& writes) {
    for (const KeptWrite& write : writes) {
        KVSTORE_TRY_OK(writer_.look_up(write.key, found_));
        if (const std::optional<Record> record = decode_record(write.stored)) {
            if (state_.level >= kCostLimitLevel && record->version_count > 1) {
                // The write may stand for several that were merged.
                found_.record.version_count = record->version_count - 1;
            }
            writer_.put(write.key, found_, *record, write.cause);
        } else if (found_.exists) {
            const bool expires = !found_.present && ledger_.links.is_ordered_copy(write.key);
            writer_.erase(write.key,
                          found_,
                          expires ? Change::Kind::kExpire : Change::Kind::kDelete,
                          write.cause);
        }
        if (planted_bug(bugs::kTxnSettlesHalf)) {
            break;
        }
    }
    return {};
}

Status Applier::settle(const Control& control, ApplySink* sink) {
    const PreparedPart* const part = ledger_.parts.find(control.id);
    const bool was_prepared = part != nullptr;
    if (was_prepared) {
        writer_.hide_rows();
        if (control.step == Step::kSettle) {
            writer_.mark_changes(Bytes(control.mark));
            KVSTORE_TRY_OK(take_in(part->writes));
        }
        ledger_.parts.remove(control.id);
        writer_.publish_locks();
    }
    const CommitDecision* const earlier = ledger_.decisions.find(control.id);
    CommandResult result = result_of_command(was_prepared);
    if (!ledger_.decisions.is_over(control.id)) {
        ledger_.decisions.add(control.id, {.at_ms = writer_.now_ms(), .revision = state_.revision});
    } else if (!was_prepared && earlier != nullptr && !earlier->is_committed()) {
        result.revision = earlier->revision;
    }
    end_command(result, sink);
    return {};
}

Status Applier::refuse_transaction(const Control& control, ApplySink* sink) {
    const CommitDecision* const decision = ledger_.decisions.find(control.id);
    if (decision != nullptr && decision->is_committed() &&
        !planted_bug(bugs::kTxnRefusesCommitted)) {
        if (sink == nullptr) {
            return {};
        }
        Retelling retelling(*sink, decision->mark, /*is_repeat=*/false);
        if (decision->outcome.empty()) {
            retelling.on_command({.revision = decision->revision, .stamp = writer_.stamp()});
            return {};
        }
        return replay_outcome(decision->outcome, &retelling);
    }
    if (decision == nullptr && ledger_.decisions.is_below_floor(control.id)) {
        return refuse_command({Code::kCompacted, "the transaction's decision is no longer stored"},
                              sink);
    }
    if (decision == nullptr) {
        ledger_.decisions.add(control.id, {.at_ms = writer_.now_ms(), .revision = state_.revision});
    }
    KVSTORE_TRY(const bool is_repeat, answer_repeat(control, sink));
    return is_repeat ? Status()
                     : refuse_command({Code::kConflict, "the transaction was refused"}, sink);
}

}  // namespace kvstore::mvcc::internal
