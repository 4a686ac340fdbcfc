#include "kv/txn/internal/coordinator.h"

#include <numeric>

#include "base/reason.h"
#include "kv/planted_bugs.h"
#include "kv/shard/internal/read_lock.h"
#include "kv/shard/internal/request.h"
#include "kv/txn/internal/command_partition.h"
#include "mvcc/cost/cost_share.h"
#include "mvcc/ledger/ledger.h"
#include "txn/mark.h"

namespace kvstore::kv {
namespace {

// How long the answer waits for the other parts. The transaction is done either way.
constexpr Duration kSettleTimeout = std::chrono::seconds(1);

// At first the prepared parts share this fraction of the cost limit. Those that need more then share
// the whole limit.
constexpr std::size_t kSmallPartsDivisor = 4;

Status again(std::string why) {
    return {Code::kLocked, std::move(why) + "; nothing was done, try again"};
}

Status unknown_decision(const Status& why) {
    const Code code = why.code() == Code::kDeadlineExceeded ? why.code() : Code::kUnavailable;
    return {code,
            Effect::kUnknown,
            "the transaction's decision is not known: " + std::string(why.message())};
}

// A kept record had the revision behind its prepare, for want of a better one. 0: not known.
void give_revision(CommandOutcome& prepared, Revision settled) {
    for (OperationOutcome& outcome : prepared.operations) {
        outcome.revision = settled;
        if (outcome.previous && outcome.previous->record.mod_revision > prepared.revision) {
            mvcc::Record& record = outcome.previous->record;
            if (record.create_revision == record.mod_revision || settled == Revision()) {
                record.create_revision = settled;
            }
            record.mod_revision = settled;
        }
    }
}

// One try, under one id. It aborts what it has prepared, unless it has committed or may have.
class Attempt {
public:
    // Neither an outcome nor an error: the conditions were not as expected in `surprise()`.
    using End = Result<std::optional<CommandOutcome>>;

    Attempt(Transactions& transactions,
            const CallContext& context,
            const Keyspace& keyspace,
            CommandPartition& partition)
        : transactions_(transactions),
          context_(context),
          keyspace_(keyspace),
          partition_(partition),
          ticket_(transactions.proposer()),
          mark_{.id = ticket_.id(), .parts = {}},
          first_prepared_(partition.has_guesses() || context.follows_read_lock ? 0 : 1) {}
    Attempt(const Attempt&) = delete;
    Attempt& operator=(const Attempt&) = delete;

    ~Attempt() {
        for (const ShardId shard : to_abort_) {
            transactions_.proposer().propose_step(
                shard, ticket_.control(mvcc::Step::kAbort), async::Deadline::never());
        }
    }

    async::Task<End> run(TransactionRetry* retry, std::uint64_t fingerprint, bool conditions_held) {
        const std::size_t part_count = partition_.parts().size();
        KVSTORE_CO_TRY(bool is_prepared, co_await prepare(retry, first_prepared_, part_count));
        // The deciding shard may yet choose the other branch, or have an earlier failure.
        if (is_prepared && first_prepared_ != 0 && find_failure()) {
            KVSTORE_CO_TRY(is_prepared, co_await prepare(retry, 0, 1));
        }
        if (!is_prepared) {
            co_return std::optional<CommandOutcome>();
        }
        if (std::optional<OperationOutcome> failure = find_failure()) {
            co_return stopped_by(*std::move(failure), conditions_held);
        }
        const Bytes noted = context_.request.is_set() ? note(conditions_held) : Bytes();
        KVSTORE_CO_TRY(CommandOutcome decided, co_await commit(retry, fingerprint, noted));
        if (decided.is_repeat) {
            co_return first_outcome(std::move(decided));
        }
        if (is_stopped(context_, decided)) {
            OperationOutcome& failure = decided.operations.back();
            const std::vector<CommandPartition::Piece>& pieces = partition_.parts().front().pieces;
            const auto index = static_cast<std::size_t>(failure.number);
            KVSTORE_ASSERT(index < pieces.size());
            failure.number = static_cast<std::int64_t>(pieces[index].place);
            co_return stopped_by(std::move(failure), conditions_held);
        }
        if (decided.operations.empty()) {
            surprise_ = partition_.parts().front().shard;
            co_return std::optional<CommandOutcome>();
        }
        const Bytes mark = std::move(decided.operations.back().text);
        decided.operations.pop_back();
        co_await settle(&mark);
        co_return join(std::move(decided), conditions_held);
    }

    // Makes `stopped` the outcome of the request id, unless that has one already.
    // Requires: the cut is of an empty command.
    async::Task<End> remember(TransactionRetry* retry,
                              std::uint64_t fingerprint,
                              const CommandOutcome* stopped) {
        const Bytes noted = encode_note(*stopped, {});
        KVSTORE_CO_TRY(CommandOutcome decided, co_await commit(retry, fingerprint, noted));
        co_return decided.is_repeat ? first_outcome(std::move(decided))
                                    : End(std::optional(*stopped));
    }

    [[nodiscard]] const ShardHandle& surprise() const { return surprise_; }

private:
    [[nodiscard]] End first_outcome(CommandOutcome repeat) const {
        KVSTORE_TRY(CommandOutcome first, outcome_of_repeat(keyspace_, std::move(repeat)));
        return std::optional(std::move(first));
    }

    // The prepared operation that stops an all-or-nothing command.
    [[nodiscard]] std::optional<OperationOutcome> find_failure() const {
        return context_.is_all_or_nothing && !planted_bug(bugs::kTxnIgnoresFailedPart)
                   ? partition_.find_first_failure()
                   : std::nullopt;
    }

    // An outcome for which is_stopped() holds. It is small enough for any request's row.
    End stopped_by(OperationOutcome failure, bool conditions_held) {
        failure.lacks_value = false;
        if (failure.previous) {
            failure.previous->value.clear();
        }
        return std::optional(CommandOutcome{.shard = deciding(),
                                            .conditions_held = conditions_held,
                                            .operations = {std::move(failure)}});
    }

    [[nodiscard]] ShardId deciding() { return partition_.parts().front().shard->id(); }

    [[nodiscard]] mvcc::Control control_of(mvcc::Step step, TransactionRetry& retry) {
        mvcc::Control control = ticket_.control(step);
        control.seniority = context_.follows_read_lock ? UINT32_MAX : retry.seniority();
        control.deciding = deciding();
        control.timeout_ms = retry.timeout_ms(mvcc::Ledger::kTimeoutMs);
        return control;
    }

    // Prepares these parts, each with the cost limit divided by `divisor`. A part that is too large
    // for that is appended to `large`, or fails if that is null.
    async::Task<Status> prepare_parts(TransactionRetry* retry,
                                      std::vector<std::size_t> numbers,
                                      std::size_t divisor,
                                      std::vector<std::size_t>* large) {
        const bool has_limit = transactions_.core().level() >= mvcc::kCostLimitLevel;
        const Bytes mark = has_limit ? mvcc::encode_cost_divisor(divisor) : Bytes();
        std::vector<Pending> pending;
        for (const std::size_t number : numbers) {
            CommandPartition::Part& part = partition_.parts()[number];
            mvcc::Control control = control_of(mvcc::Step::kPrepare, *retry);
            control.expects_held = part.expects_held;
            control.mark = mark;
            part.command.control = control;
            pending.push_back(
                transactions_.proposer().propose(context_, keyspace_, *part.shard, part.command));
        }
        Status failure;
        for (std::size_t i = 0; i < numbers.size(); ++i) {
            Result<CommandOutcome> prepared = co_await pending[i]->done();
            CommandPartition::Part& part = partition_.parts()[numbers[i]];
            part.command.control.reset();  // it views `mark`
            if (has_limit && large != nullptr && prepared.status().code() == Code::kTooLarge &&
                prepared.status().effect() == Effect::kNone) {
                large->push_back(numbers[i]);
                continue;
            }
            const Status taken = take_prepared(part, std::move(prepared));
            failure =
                failure.ok() || (!taken.ok() && taken.code() != Code::kLocked) ? taken : failure;
        }
        co_return failure;
    }

    async::Task<Status> prepare_within_limit(TransactionRetry* retry,
                                             std::size_t first,
                                             std::size_t end) {
        const std::size_t divisor = kSmallPartsDivisor * partition_.parts().size();
        std::vector<std::size_t> numbers(end - first);
        std::iota(numbers.begin(), numbers.end(), first);
        std::vector<std::size_t> large;
        KVSTORE_CO_TRY_OK(co_await prepare_parts(retry, numbers, divisor, &large));
        if (!large.empty() && surprise_ == nullptr && first != 0) {
            // As part of the commit, the deciding shard's operations would get the whole limit.
            first_prepared_ = 0;
            numbers = {0};
            KVSTORE_CO_TRY_OK(co_await prepare_parts(retry, numbers, divisor, &large));
        }
        if (large.empty() || surprise_ != nullptr) {
            co_return Status();
        }
        Status prepared = co_await prepare_parts(retry, large, large.size(), /*large=*/nullptr);
        if (large.size() > 1 && prepared.code() == Code::kTooLarge) {
            co_return prepared.with_message(std::string(prepared.message()) + " (" +
                                            std::to_string(large.size()) +
                                            " shards share limits.command_bytes_max)");
        }
        co_return prepared;
    }

    // Prepares the parts from `first` to before `end`. Returns: false after a surprise.
    async::Task<Result<bool>> prepare(TransactionRetry* retry, std::size_t first, std::size_t end) {
        const Status failure = co_await prepare_within_limit(retry, first, end);
        if (surprise_ != nullptr) {
            co_return false;
        }
        if (!planted_bug(bugs::kTxnDecidesBeforePrepares) || partition_.has_guesses()) {
            KVSTORE_CO_TRY_OK(failure);
        }
        for (const CommandPartition::Part& part : partition_.parts()) {
            KVSTORE_CO_TRY_OK(part.shard->check_not_gone());
        }
        KVSTORE_CO_TRY_OK(keyspace_.check_not_dropped());
        KVSTORE_CO_TRY(const bool are_right,
                       partition_.has_guesses() ? partition_.correct_guesses() : true);
        KVSTORE_CO_TRY_OK(are_right ? Status() : again("a key changed while it was moved"));
        co_return true;
    }

    Status take_prepared(CommandPartition::Part& part, Result<CommandOutcome> prepared) {
        if (!prepared.ok()) {
            if (prepared.status().effect() == Effect::kUnknown) {
                to_abort_.push_back(part.shard->id());
            }
            return as_harmless(prepared.status());
        }
        if (prepared->conditions_held != part.expects_held) {
            surprise_ = part.shard;
            return {};
        }
        to_abort_.push_back(part.shard->id());
        mark_.parts.push_back(
            {.shard = part.shard->id(),
             .before = prepared->revision,
             .changes = std::ranges::any_of(prepared->operations, &OperationOutcome::changed),
             .is_prepared = true});
        part.outcome = *std::move(prepared);
        return {};
    }

    // What a repeat needs beside the deciding shard's own outcome.
    [[nodiscard]] Bytes note(bool conditions_held) {
        std::vector<std::size_t> deciding_places;
        for (const CommandPartition::Piece& piece : partition_.parts().front().pieces) {
            deciding_places.push_back(piece.place);
        }
        deciding_places.resize(first_prepared_ == 0 ? 0 : deciding_places.size());
        CommandPartition unsettled = partition_;
        for (CommandPartition::Part& part : unsettled.parts()) {
            if (part.outcome) {
                give_revision(*part.outcome, Revision());
            }
        }
        return encode_note(
            {.conditions_held = conditions_held, .operations = unsettled.take_outcomes()},
            deciding_places);
    }

    // Returns: the answer of mvcc::Step::kCommit.
    async::Task<Result<CommandOutcome>> commit(TransactionRetry* retry,
                                               std::uint64_t fingerprint,
                                               ByteView noted) {
        CommandPartition::Part& own = partition_.parts().front();
        const Bytes mark = txn::encode_mark(mark_);
        const Bytes settled = transactions_.take_settled(deciding());
        mvcc::Control control = control_of(mvcc::Step::kCommit, *retry);
        control.expects_held = first_prepared_ == 0 || own.expects_held;
        control.mark = mark;
        control.settled = settled;
        control.request = context_.request;
        control.fingerprint = fingerprint;
        control.note = noted;
        control.is_all_or_nothing = context_.is_all_or_nothing;
        mvcc::Command command = first_prepared_ == 0 ? mvcc::Command() : std::move(own.command);
        command.control = control;
        const Pending pending =
            transactions_.proposer().propose(context_, keyspace_, *own.shard, command);
        Result<CommandOutcome> decided = co_await pending->done();
        const Status why = decided.status();
        if (why.effect() == Effect::kUnknown && why.code() != Code::kAlreadyExists) {
            co_return co_await learn_decision(retry, why);
        }
        co_return why.code() == Code::kNotLeader ? as_harmless(why) : std::move(decided);
    }

    async::Task<Result<CommandOutcome>> learn_decision(TransactionRetry* retry, Status why) {
        // Until it is known, only the deciding shard may end the parts.
        std::vector<ShardId> prepared = std::exchange(to_abort_, {});
        while (why.code() != Code::kCompacted && why.code() != Code::kNotFound) {
            const Status goes_on = co_await retry->pause(why);
            if (!goes_on.ok()) {
                // The leaders would find these parts too, but only after a second or more.
                for (const ShardId shard : prepared) {
                    transactions_.start_recovery(shard, ticket_.id(), deciding());
                }
                co_return unknown_decision(goes_on);
            }
            const Pending pending = transactions_.proposer().propose_step(
                deciding(), ticket_.control(mvcc::Step::kRefuse), context_.deadline);
            Result<CommandOutcome> told = co_await pending->done();
            if (told.ok()) {
                co_return told;
            }
            why = told.status();
            if (why.code() == Code::kConflict) {
                to_abort_ = std::move(prepared);
                co_return again("the deciding shard did not accept the commit");
            }
        }
        co_return unknown_decision(why);
    }

    async::Task<void> settle(const Bytes* mark) {
        to_abort_.clear();
        mvcc::Control control = ticket_.control(mvcc::Step::kSettle);
        control.mark = *mark;
        const async::Deadline deadline{
            .at = std::min(context_.deadline.at,
                           transactions_.core().env().clock.now() + kSettleTimeout)};
        std::vector<std::pair<CommandPartition::Part*, Pending>> pending;
        for (CommandPartition::Part& part : partition_.parts()) {
            if (part.outcome) {
                pending.emplace_back(
                    &part,
                    transactions_.proposer().propose_step(part.shard->id(), control, deadline));
            }
        }
        bool are_settled = !pending.empty();
        for (const auto& [part, settling] : pending) {
            const Result<CommandOutcome> settled = co_await settling->done();
            give_revision(*part->outcome, settled.ok() ? settled->revision : Revision());
            are_settled = are_settled && settled.ok();
            if (context_.session != nullptr && settled.ok()) {
                context_.session->note(part->shard->id(), settled->revision);
            } else if (context_.session != nullptr) {
                context_.session->forget(part->shard->id());
            }
        }
        if (are_settled) {
            transactions_.note_settled(deciding(), ticket_.id());
        }
    }

    End join(CommandOutcome decided, bool conditions_held) {
        CommandPartition::Part& own = partition_.parts().front();
        CommandOutcome joined{
            .shard = deciding(),
            .conditions_held = conditions_held,
            .revision = decided.revision,
            .stamp = decided.stamp,
            .changed =
                decided.changed || std::ranges::any_of(mark_.parts, &txn::Mark::Part::changes)};
        if (context_.session != nullptr && first_prepared_ != 0) {
            context_.session->note(deciding(), decided.revision);
        }
        if (first_prepared_ != 0 && decided.operations.size() != own.pieces.size()) {
            return mvcc::done_without_outcome_status();
        }
        if (first_prepared_ != 0) {
            own.outcome = std::move(decided);
        }
        joined.operations = partition_.take_outcomes();
        return std::optional(std::move(joined));
    }

    Transactions& transactions_;
    const CallContext& context_;
    const Keyspace& keyspace_;
    CommandPartition& partition_;
    Ticket ticket_;
    txn::Mark mark_;
    std::size_t first_prepared_;  // of the parts
    std::vector<ShardId> to_abort_;
    ShardHandle surprise_;
};

// Tries until one attempt is decided.
class Coordinator {
public:
    Coordinator(Transactions& transactions,
                CallContext context,
                const Keyspace& keyspace,
                const mvcc::Command& command,
                Sameness sameness)
        : transactions_(transactions),
          context_(std::move(context)),
          keyspace_(keyspace),
          command_(command),
          sameness_(std::move(sameness)),
          retry_(transactions.proposer(), context_.deadline, context_.request) {}

    async::Task<Result<CommandOutcome>> run() {
        for (const std::uint64_t layout = keyspace_.layout();;) {
            KVSTORE_CO_TRY_OK(keyspace_.check_not_dropped());
            // The caller has chosen the deciding shard and its ranges by the shards of before.
            KVSTORE_CO_TRY_OK(keyspace_.layout() == layout ? Status() : mvcc::moved_status());
            Attempt::End end = co_await attempt();
            if (end.ok() && end->has_value()) {
                co_return **std::move(end);
            }
            // One condition that fails is enough, at the moment at which its shard looked.
            if (end.ok() && failing_ != nullptr && command_.else_operations.empty() &&
                !context_.request.is_set()) {
                co_return CommandOutcome{.shard = failing_->id(), .conditions_held = false};
            }
            if (!end.ok() && !retry_.may_pass(end.status())) {
                co_return end.status();
            }
            context_.loan = nullptr;  // the next outcomes take the place of these
            const Status why = end.ok() ? again("the conditions keep changing") : end.status();
            const Status paused = co_await retry_.pause(why);
            if (why.code() == Code::kLocked && retry_.is_late()) {
                co_return why;
            }
            KVSTORE_CO_TRY_OK(paused);
        }
    }

    // A failure must not hide that an earlier attempt of the request was done.
    async::Task<Result<CommandOutcome>> look_for_earlier(Status why) {
        const Ticket ticket(transactions_.proposer());
        mvcc::Control control = ticket.control(mvcc::Step::kRefuse);
        control.request = context_.request;
        control.fingerprint = sameness_.fingerprint;
        const Pending pending = transactions_.proposer().propose_step(
            sameness_.deciding->id(), control, context_.deadline);
        Result<CommandOutcome> told = co_await pending->done();
        if (told.ok()) {
            co_return outcome_of_repeat(keyspace_, *std::move(told));
        }
        co_return told.status().code() == Code::kAlreadyExists ? told.status() : why;
    }

private:
    // A failed operation must be the outcome of the request id too. Otherwise another attempt could
    // commit after the client has reported that nothing changed.
    async::Task<Attempt::End> attempt() {
        if (!stopped_) {
            Attempt::End end = co_await attempt_branch();
            if (!context_.request.is_set() || !end.ok() || !end->has_value() || (*end)->is_repeat ||
                !is_stopped(context_, **end)) {
                co_return end;
            }
            stopped_ = *std::move(end);
        }
        // Under a new id: a commit under the old one would settle the parts that are being aborted.
        CommandPartition empty(
            keyspace_, mvcc::Command(), sameness_.deciding, /*failing=*/nullptr, guesses_);
        Attempt last(transactions_, context_, keyspace_, empty);
        co_return co_await last.remember(&retry_, sameness_.fingerprint, &*stopped_);
    }

    async::Task<Attempt::End> attempt_branch() {
        CommandPartition partition(keyspace_, command_, sameness_.deciding, failing_, guesses_);
        Attempt attempt(transactions_, context_, keyspace_, partition);
        Attempt::End end =
            co_await attempt.run(&retry_, sameness_.fingerprint, failing_ == nullptr);
        if (end.ok() && !end->has_value()) {
            failing_ = failing_ == nullptr ? attempt.surprise() : nullptr;
            guesses_.clear();
        }
        co_return end;
    }

    Transactions& transactions_;
    CallContext context_;
    const Keyspace& keyspace_;
    const mvcc::Command& command_;
    Sameness sameness_;
    TransactionRetry retry_;
    ShardHandle failing_;  // whose conditions did not hold; null: all are expected to
    MoveGuesses guesses_;
    std::optional<CommandOutcome> stopped_;  // the request id is still to remember it
};

Status check_can_cross(const mvcc::Command& command) {
    for (const auto* operations : {&command.operations, &command.else_operations}) {
        if (std::ranges::find(*operations,
                              mvcc::OperationKind::kDeleteRange,
                              &mvcc::Operation::kind) != operations->end()) {
            return {
                Code::kInvalidArgument,
                "a cross-shard transaction cannot delete a range; delete it in a separate request"};
        }
    }
    return {};
}

}  // namespace

ShardHandle first_shard_of(const Keyspace& keyspace, const mvcc::Command& command) {
    if (!command.conditions.empty()) {
        return keyspace.shard_of(command.conditions.front().key);
    }
    const auto& operations =
        command.operations.empty() ? command.else_operations : command.operations;
    return keyspace.shard_of(operations.empty() ? ByteView() : operations.front().key);
}

async::Task<Result<CommandOutcome>> execute_across(Transactions* transactions,
                                                   const CallContext* context,
                                                   KeyspaceHandle keyspace,
                                                   const mvcc::Command* command,
                                                   Sameness sameness) {
    KVSTORE_CO_TRY_OK(check_can_cross(*command));
    const ShardId deciding = sameness.deciding->id();
    Coordinator coordinator(*transactions, *context, *keyspace, *command, std::move(sameness));
    Result<CommandOutcome> outcome = co_await coordinator.run();
    const Code code = outcome.status().code();
    if (context->request.is_set() &&
        (code == Code::kNoLease || code == Code::kTooLarge || code == Code::kMemoryFull ||
         code == Code::kReadOnly ||
         recover_reason(outcome.status()).reason() == Reason::kSchemaViolation) &&
        outcome.status().effect() == Effect::kNone) {
        outcome = co_await coordinator.look_for_earlier(outcome.status());
    }
    if (outcome.ok() && outcome->is_repeat) {
        outcome->shard = deciding;
        // The first attempt's revisions in the other shards are not known.
        for (std::size_t i = 0; context->session != nullptr && i < keyspace->shards().size(); ++i) {
            context->session->forget(keyspace->shards()[i]->id());
        }
    }
    co_return outcome;
}

}  // namespace kvstore::kv
