#include "kv/quorum/leaderless.h"

#include <bit>

#include "base/hash.h"
#include "env/on_core.h"
#include "env/timer.h"
#include "kv/quorum/ring_keeper.h"
#include "kv/shard/collector.h"
#include "replication/quorum/slice_host.h"
#include "replication/quorum/slice_id.h"

namespace kvstore::kv {
namespace {

using mvcc::OperationKind;
using quorum::ChangeKind;
using replication::slices::kCursorShift;
using replication::slices::KeyCall;

// Of one core's writes under way. Each counts so much beside its key and value.
constexpr std::size_t kWritingBytesMax = 256U << 20U;
constexpr std::size_t kWriteOverhead = 512;
// Reads of one request that run side by side, and about how much they may bring.
constexpr std::size_t kReadWindowMax = 256;
constexpr std::size_t kReadWindowBytes = 8U << 20U;

// Bounds the work for one page of a scan, however few keys match.
constexpr std::size_t kScanStepsMax = 256;

// Errors: kUnimplemented: the context asks for what a quorum keyspace does not have.
Result<quorum::Wanted> level_of(const CallContext& context) {
    if (context.at != nullptr) {
        return needs_strong("a snapshot");
    }
    switch (context.consistency) {
        case Consistency::kLinearizable: return quorum::Wanted::kQuorum;
        case Consistency::kAll: return quorum::Wanted::kAll;
        case Consistency::kCausal:
        case Consistency::kEventual: return quorum::Wanted::kOne;
        case Consistency::kBounded: break;
    }
    return needs_strong("consistency level `bounded`", "one, quorum or all");
}

Status check_no_request(const CallContext& context) {
    return context.request.is_set() ? needs_strong("a request id", "the write without one")
                                    : Status();
}

ShardId slice_of(const KeyspaceInfo& info, quorum::Token token) {
    const auto bits = static_cast<unsigned>(std::countr_zero(info.options.quorum.slices));
    return replication::slices::slice_id(info.shard, quorum::piece_of(token, bits));
}

OwnedRecord record_of(quorum::Shown shown) {
    OwnedRecord owned{.value = std::move(shown.value), .record = {}};
    owned.record.version = shown.version;
    owned.record.expires_at_ms = shown.end_ms;
    return owned;
}

// A session token names a key as it names a shard, by a number that no shard has.
ShardId mark_of(const KeyCall& call) {
    return ShardId((call.token + mix64(call.slice.value())) | (std::uint64_t{1} << 63U));
}

void address(KeyCall& call,
             const CallContext& context,
             const Keyspace& keyspace,
             quorum::Wanted level) {
    call.token = quorum::token_of(call.key);
    call.slice = slice_of(keyspace.info(), call.token);
    call.level = level;
    call.deadline = context.deadline;
    if (context.session == nullptr) {
        return;
    }
    call.seen = Version(context.session->seen(mark_of(call)).value());
    if (call.seen != Version()) {
        call.seen_head = context.session->seen_head(mark_of(call));
    }
    const bool is_blind = call.change && call.change->kind < ChangeKind::kSetEnd;
    if (is_blind || level == quorum::Wanted::kAll ||
        !context.session->has_forgotten(mark_of(call))) {
        return;
    }
    if (context.consistency != Consistency::kCausal) {
        call.may_be_behind_session = true;
    } else if (call.change) {
        call.seen = KeyCall::kSeenAnything;  // at another level it could pass an earlier write
    } else {
        call.level = quorum::Wanted::kAll;
    }
}

void note_seen(SessionToken* session, const KeyCall& call) {
    if (session != nullptr && call.status.ok() && call.version != Version() &&
        !call.may_be_behind_session) {
        session->note_row(mark_of(call), Revision(call.version.raw()), call.head);
    }
}

Result<quorum::Change> change_of(const mvcc::Operation& operation) {
    if (operation.condition.kind != mvcc::ConditionKind::kNone ||
        operation.expiry_condition != mvcc::ExpiryCondition::kAlways) {
        return needs_strong("a write with a condition", "a plain write");
    }
    if (mvcc::is_lease(operation.lease)) {
        return needs_strong("a lease", "a time to live");
    }
    const bool has_end = operation.expiry_mode >= mvcc::ExpiryMode::kAt;
    quorum::Change change{
        .delta = operation.delta,
        .end_ms = has_end ? std::max<std::uint64_t>(operation.expires_at_ms, 1) : 0,
        .is_span = operation.expiry_mode == mvcc::ExpiryMode::kAfter};
    switch (operation.kind) {
        case OperationKind::kPut:
            if (operation.expiry_mode == mvcc::ExpiryMode::kKeep) {
                return needs_strong("keeping the time to live", "a write that sets it");
            }
            return change;
        case OperationKind::kDelete: change.kind = ChangeKind::kDelete; return change;
        case OperationKind::kSetExpiry: change.kind = ChangeKind::kSetEnd; return change;
        case OperationKind::kIncrement:
            if (has_end || operation.wants_previous) {
                return needs_strong("an increment that also reads or sets an expiry",
                                    "two requests");
            }
            change.kind = ChangeKind::kAdd;
            return change;
        default: return needs_strong("reading and writing in one step", "a read and then a write");
    }
}

// The writes of one request.
//
// Lifetime  Keeps itself until all have ended, which may be after the deadline of a waiter.
class KeyWrites {
public:
    struct Owner {
        CoreContext& core;
        Admission& admission;
        std::size_t& writing_bytes;
    };

    static Result<std::shared_ptr<KeyWrites>> begin(Owner owner,
                                                    const CallContext& context,
                                                    const Keyspace& keyspace,
                                                    std::span<const mvcc::Operation> operations) {
        KVSTORE_TRY_OK(owner.core.enter().status());
        KVSTORE_TRY_OK(keyspace.check_not_dropped());
        KVSTORE_TRY_OK(check_no_request(context));
        if (operations.size() > Leaderless::kKeysMax) {
            return Status(Code::kTooLarge,
                          "a request writes at most " + std::to_string(Leaderless::kKeysMax) +
                              " keys of a quorum keyspace; divide it into several");
        }
        if (owner.writing_bytes > kWritingBytesMax) {
            return Status(Code::kOverloaded, "too many writes are in progress; try again");
        }
        auto writes = std::make_shared<KeyWrites>(owner, context, operations.size());
        KVSTORE_TRY_OK(writes->plan(context, keyspace, operations));
        if (operations.empty() || !owner.core.gate().try_enter()) {
            writes->ended_.set(/*value=*/true);
            return writes;
        }
        owner.writing_bytes += writes->charge();
        writes->self_ = writes;
        for (Write& write : writes->writes_) {
            owner.core.own_host().slices().submit(write);
        }
        return writes;
    }

    KeyWrites(Owner owner, const CallContext& context, std::size_t count)
        : owner_(owner),
          session_(context.session),
          writes_(count),
          open_count_(count),
          ended_(owner.core.env().scheduler) {}

    void tell_later(replication::Proposal* proposal) { proposal_ = proposal; }

    async::Task<Status> wait(async::Deadline deadline) {
        env::Timer timer(owner_.core.env().clock);
        if (deadline.at != MonotonicTime::max()) {
            timer.start(deadline.at, [this] { end_waiting(); });
        }
        co_await ended_;
        co_return open_count_ == 0 ? Status() : late_outcome_status();
    }

    // The first failure, with the effect of all.
    [[nodiscard]] Status failure() const {
        const auto failed =
            std::ranges::find_if(writes_, [](const Write& write) { return !write.status.ok(); });
        if (failed == writes_.end()) {
            return {};
        }
        const bool is_nothing_done = std::ranges::all_of(writes_, [](const Write& write) {
            return !write.status.ok() && write.status.effect() == Effect::kNone;
        });
        return is_nothing_done ? failed->status : failed->status.with_unknown_effect();
    }

    [[nodiscard]] const KeyCall& at(std::size_t index) const { return writes_[index]; }

    Result<OperationOutcome> take_outcome(std::size_t index, const CallContext& context) {
        Write& write = writes_[index];
        KVSTORE_TRY_OK(write.status);
        OutcomeCopy copy;
        copy.on_operation(index, result_of(write));
        OperationOutcome& outcome = copy.outcome.operations.front();
        outcome.is_stand_in = write.is_stand_in;
        if (write.shown) {
            const std::size_t size = write.shown->value.size();
            shown_bytes_ += size;
            const bool lacks_room =
                context.previous_bytes_max != 0 &&
                (shown_bytes_ > context.previous_bytes_max || !borrow(context.loan, size).ok());
            outcome.lacks_value = lacks_room || write.lacks_value;
            write.shown->value.resize(outcome.lacks_value ? 0 : size);
            outcome.previous = record_of(*std::move(write.shown));
        }
        return std::move(outcome);
    }

private:
    struct Write final : KeyCall {
        virtual ~Write() = default;
        void on_done() override { all->on_done(*this); }
        KeyWrites* all = nullptr;
    };

    [[nodiscard]] std::size_t charge() const {
        return bytes_.size() + (writes_.size() * kWriteOverhead);
    }

    Status plan(const CallContext& context,
                const Keyspace& keyspace,
                std::span<const mvcc::Operation> operations) {
        KVSTORE_TRY(const quorum::Wanted level, level_of(context));
        std::size_t size = 0;
        for (const mvcc::Operation& operation : operations) {
            size += operation.key.size() + operation.argument.size();
        }
        bytes_.reserve(size);
        const auto keep = [this](ByteView bytes) {
            bytes_.append(bytes);
            return ByteView(bytes_).substr(bytes_.size() - bytes.size());
        };
        for (std::size_t i = 0; i < operations.size(); ++i) {
            KVSTORE_TRY(quorum::Change change, change_of(operations[i]));
            KVSTORE_TRY_OK(owner_.admission.check_limits(operations[i]));
            if (change.kind == ChangeKind::kPut || change.kind == ChangeKind::kAdd) {
                KVSTORE_TRY_OK(owner_.admission.check_room(keyspace));
            }
            change.value = keep(operations[i].argument);
            Write& write = writes_[i];
            write.all = this;
            write.room = &room_;
            write.key = keep(operations[i].key);
            write.change = change;
            write.wants_previous = operations[i].wants_previous;
            address(write, context, keyspace, level);
        }
        return {};
    }

    static mvcc::OperationResult result_of(const Write& write) {
        const quorum::Changed& changed = write.changed;
        const bool deletes = write.change && write.change->kind == ChangeKind::kDelete;
        mvcc::OperationResult result;
        result.code = changed.code;
        result.changed = changed.code == Code::kOk && (changed.was_live || !deletes);
        result.had_previous = changed.was_live;
        result.number = deletes && changed.was_live ? 1 : changed.sum;
        return result;
    }

    void end_waiting() {
        if (!ended_.is_set()) {
            ended_.set(/*value=*/true);
        }
    }

    void on_done(const Write& write) {
        note_seen(session_.get(), write);
        if (--open_count_ > 0) {
            return;
        }
        const std::shared_ptr<KeyWrites> last = std::move(self_);
        KVSTORE_ASSERT(owner_.writing_bytes >= charge());
        owner_.writing_bytes -= charge();
        owner_.core.gate().leave();
        if (proposal_ == nullptr) {
            end_waiting();
        } else if (const Status failed = failure(); !failed.ok()) {
            proposal_->on_failed(failed);
        } else {
            for (std::size_t i = 0; i < writes_.size(); ++i) {
                proposal_->on_operation(i, result_of(writes_[i]));
            }
            proposal_->on_command({.revision = {}, .stamp = write.version, .changed = true});
        }
    }

    Owner owner_;
    std::shared_ptr<SessionToken> session_;
    Bytes bytes_;
    std::vector<Write> writes_;
    std::size_t open_count_;
    std::atomic<std::int64_t> room_ = 64U << 20U;  // more than any answer holds
    std::size_t shown_bytes_ = 0;
    replication::Proposal* proposal_ = nullptr;
    async::OneShot<bool> ended_;
    std::shared_ptr<KeyWrites> self_;
};

struct Read final : KeyCall {
    virtual ~Read() = default;
    void on_done() override {
        if (--*open_count == 0) {
            ended->set(/*value=*/true);
        }
    }

    std::size_t* open_count = nullptr;
    async::OneShot<bool>* ended = nullptr;
};

bool is_read(const mvcc::Operation& operation) {
    return operation.kind == OperationKind::kGet;
}

// `bytes` counts the values of the batch so far.
async::Task<Result<OperationOutcome>> do_in_batch(Leaderless* store,
                                                  const CallContext* context,
                                                  KeyspaceHandle keyspace,
                                                  mvcc::Operation operation,
                                                  std::size_t* bytes) {
    constexpr std::size_t kBatchValuesBytesMax = 64U << 20U;
    if (*bytes > kBatchValuesBytesMax && (is_read(operation) || operation.wants_previous)) {
        co_return too_many_values(kBatchValuesBytesMax);
    }
    OperationOutcome outcome;
    if (is_read(operation)) {
        const std::vector<Bytes> keys{Bytes(operation.key)};
        KVSTORE_CO_TRY(auto records, co_await store->get_many(context, keyspace, &keys, SIZE_MAX));
        outcome.previous = std::move(records.front());
        outcome.had_previous = outcome.previous.has_value();
    } else {
        const mvcc::Command command{.operations = {operation}};
        KVSTORE_CO_TRY(CommandOutcome done, co_await store->execute(context, keyspace, &command));
        outcome = std::move(done.operations.front());
    }
    *bytes += outcome.previous ? outcome.previous->value.size() : 0;
    co_return outcome;
}

// A read has to see the writes before it, so the operations take turns.
async::Task<Result<BatchOutcome>> execute_in_turn(Leaderless* store,
                                                  const CallContext* context,
                                                  KeyspaceHandle keyspace,
                                                  const std::vector<mvcc::Operation>* operations) {
    KVSTORE_CO_TRY_OK(keyspace->check_not_dropped());
    KVSTORE_CO_TRY_OK(check_no_request(*context));
    for (const mvcc::Operation& operation : *operations) {
        KVSTORE_CO_TRY_OK(is_read(operation) ? Status() : change_of(operation).status());
    }
    BatchOutcome batch;
    std::size_t bytes = 0;
    for (const mvcc::Operation& operation : *operations) {
        Result<OperationOutcome> outcome =
            co_await do_in_batch(store, context, keyspace, operation, &bytes);
        const bool is_down = outcome.status().code() == Code::kUnavailable;
        batch.operations.push_back(std::move(outcome));
        if (is_down) {
            break;  // each further one might wait as long
        }
    }
    batch.operations.resize(
        operations->size(),
        Status(Code::kUnavailable,
               "not attempted, because an earlier operation reached too few replicas"));
    co_return batch;
}

Result<replication::slices::ScanStep> first_step(const CallContext& context,
                                                 const mvcc::ScanRequest& request) {
    if (request.reverse) {
        return Status(Code::kUnimplemented,
                      "the keys of a quorum keyspace have no order; scan without `reverse`, or use "
                      "a strong keyspace");
    }
    if (request.as_of != Revision()) {
        return needs_strong("a revision");
    }
    if (request.cursor > UINT64_MAX >> kCursorShift) {
        return Status(Code::kInvalidArgument, "invalid cursor: it must come from an earlier page");
    }
    KVSTORE_TRY(const quorum::Wanted level, level_of(context));
    // The session's writes may be on any one replica.
    const bool needs_all = context.consistency == Consistency::kCausal &&
                           context.session != nullptr && !context.session->empty();
    return replication::slices::ScanStep{.from = request.cursor << kCursorShift,
                                         .first_key = request.from,
                                         .end_key = request.to,
                                         .bytes_max = request.bytes_max,
                                         .wants_values = !request.keys_only && !request.count_only,
                                         .level = needs_all ? quorum::Wanted::kAll : level,
                                         .deadline = context.deadline};
}

async::Task<Status> delete_page(Leaderless* store,
                                const CallContext* context,
                                KeyspaceHandle keyspace,
                                mvcc::ScanRequest* rest,
                                std::uint64_t* deleted) {
    KVSTORE_CO_TRY(const mvcc::ScanPage page, co_await store->scan(context, keyspace, *rest));
    std::vector<mvcc::Operation> operations;
    operations.reserve(page.rows.size());
    for (const mvcc::ScanRow& row : page.rows) {
        operations.push_back({.kind = mvcc::OperationKind::kDelete, .key = row.key});
    }
    KVSTORE_CO_TRY(const BatchOutcome batch,
                   co_await store->execute_batch(context, keyspace, &operations));
    for (const Result<OperationOutcome>& outcome : batch.operations) {
        if (!outcome.ok()) {
            co_return outcome.status().with_unknown_effect();
        }
        *deleted += static_cast<std::uint64_t>(outcome->number);
    }
    rest->cursor = page.cursor;
    co_return Status();
}

}  // namespace

Status Leaderless::submit(const CallContext& context,
                          const Keyspace& keyspace,
                          const mvcc::Command& command,
                          replication::Proposal* proposal) {
    return command.conditions.empty() ? submit_all(context, keyspace, command.operations, proposal)
                                      : needs_strong("a write with a condition", "a plain write");
}

Status Leaderless::submit_all(const CallContext& context,
                              const Keyspace& keyspace,
                              std::span<const mvcc::Operation> operations,
                              replication::Proposal* proposal) {
    // GETSET and its kind promise that no two callers get the same value.
    if (operations.empty() || std::ranges::any_of(operations, &mvcc::Operation::wants_previous)) {
        return needs_strong("reading and writing in one step", "a read and then a write");
    }
    KVSTORE_TRY(
        const auto writes,
        KeyWrites::begin({core_, admission_, writing_bytes_}, context, keyspace, operations));
    writes->tell_later(proposal);
    return {};
}

async::Task<Result<CommandOutcome>> Leaderless::execute(const CallContext* context,
                                                        KeyspaceHandle keyspace,
                                                        const mvcc::Command* command) {
    KVSTORE_CO_TRY_OK(keyspace->check_not_dropped());
    if (command->operations.size() != 1 || !command->conditions.empty() ||
        !command->else_operations.empty()) {
        co_return needs_strong("a transaction", "a batch");
    }
    KVSTORE_CO_TRY(
        const auto writes,
        KeyWrites::begin(
            {core_, admission_, writing_bytes_}, *context, *keyspace, command->operations));
    KVSTORE_CO_TRY_OK(co_await writes->wait(context->deadline));
    CommandOutcome outcome{.stamp = writes->at(0).version,
                           .is_stand_in = writes->at(0).is_stand_in};
    KVSTORE_CO_TRY(outcome.operations.emplace_back(), writes->take_outcome(0, *context));
    outcome.changed = outcome.operations.front().changed;
    co_return outcome;
}

async::Task<Result<BatchOutcome>> Leaderless::execute_batch(
    const CallContext* context,
    KeyspaceHandle keyspace,
    const std::vector<mvcc::Operation>* operations) {
    if (std::ranges::any_of(*operations, is_read)) {
        co_return co_await execute_in_turn(this, context, keyspace, operations);
    }
    KVSTORE_CO_TRY(
        const auto writes,
        KeyWrites::begin({core_, admission_, writing_bytes_}, *context, *keyspace, *operations));
    KVSTORE_CO_TRY_OK(co_await writes->wait(context->deadline));
    if (const Status failed = writes->failure(); failed.effect() == Effect::kNone) {
        KVSTORE_CO_TRY_OK(failed);
    }
    BatchOutcome batch;
    for (std::size_t i = 0; i < operations->size(); ++i) {
        batch.operations.push_back(writes->take_outcome(i, *context));
    }
    co_return batch;
}

async::Task<Result<Records>> Leaderless::get_many(const CallContext* context,
                                                  KeyspaceHandle keyspace,
                                                  const std::vector<Bytes>* keys,
                                                  std::size_t values_bytes_max) {
    KVSTORE_CO_TRY(const quorum::Wanted level, level_of(*context));
    Records records;
    records.reserve(keys->size());
    std::size_t bytes = 0;
    std::size_t largest = 1;
    for (std::size_t window = 4; records.size() < keys->size();) {
        std::vector<Read> reads(std::min(window, keys->size() - records.size()));
        std::size_t open_count = reads.size();
        std::atomic<std::int64_t> room = kReadWindowBytes;
        async::OneShot<bool> ended(core_.env().scheduler);
        for (std::size_t i = 0; i < reads.size(); ++i) {
            reads[i].open_count = &open_count;
            reads[i].ended = &ended;
            reads[i].room = i == 0 ? nullptr : &room;
            // No key is longer, and one more byte keeps it so.
            reads[i].key = ByteView((*keys)[records.size() + i]).substr(0, mvcc::kKeyBytesMax + 1);
            address(reads[i], *context, *keyspace, level);
            core_.own_host().slices().submit(reads[i]);
        }
        co_await ended;
        for (Read& read : reads) {
            KVSTORE_CO_TRY_OK(read.status);
            if (read.lacks_value) {
                break;  // it comes first in the next window
            }
            note_seen(context->session.get(), read);
            const std::size_t size = read.shown ? read.shown->value.size() : 0;
            bytes += size;
            largest = std::max(largest, size);
            if (bytes > values_bytes_max) {
                co_return too_many_values(values_bytes_max);
            }
            KVSTORE_CO_TRY_OK(borrow(context->loan, size));
            records.push_back(read.shown ? std::optional(record_of(*std::move(read.shown)))
                                         : std::nullopt);
        }
        window = std::min({4 * window, kReadWindowMax, (kReadWindowBytes / largest) + 1});
    }
    co_return records;
}

async::Task<Result<mvcc::ScanPage>> Leaderless::scan(const CallContext* context,
                                                     KeyspaceHandle keyspace,
                                                     mvcc::ScanRequest request) {
    KVSTORE_CO_TRY(replication::slices::ScanStep step, first_step(*context, request));
    const std::size_t limit = core_.limits().page_rows(request.limit);
    mvcc::ScanPage page;
    for (std::size_t steps = 1;; ++steps) {
        KVSTORE_CO_TRY_OK(core_.enter().status());
        if (context->deadline.has_passed(core_.env().clock.now())) {
            co_return Status(Code::kDeadlineExceeded, "the deadline has passed");
        }
        step.rows_max = request.count_only ? SIZE_MAX : limit - page.rows.size();
        const ShardId slice = slice_of(keyspace->info(), step.from);
        KVSTORE_CO_TRY(auto scanned, co_await core_.own_host().slices().scan(slice, step));
        page.count += scanned.rows.size();
        scanned.rows.resize(request.count_only ? 0 : scanned.rows.size());
        for (auto& [key, shown] : scanned.rows) {
            const std::size_t size = key.size() + shown.value.size();
            KVSTORE_CO_TRY_OK(borrow(context->loan, size));
            step.bytes_max -= std::min(step.bytes_max, size);
            OwnedRecord owned = record_of(std::move(shown));
            page.rows.push_back(
                {.key = std::move(key), .value = std::move(owned.value), .record = owned.record});
        }
        step.from = scanned.next;
        const bool is_full =
            page.rows.size() >= limit || step.bytes_max == 0 || steps >= kScanStepsMax;
        if (step.from == 0 || (is_full && !request.count_only)) {
            page.has_more = step.from != 0;
            page.cursor = step.from >> kCursorShift;
            co_return page;
        }
    }
}

async::Task<Result<std::uint64_t>> Leaderless::delete_range(const CallContext* context,
                                                            KeyspaceHandle keyspace,
                                                            Bytes from,
                                                            Bytes to) {
    KVSTORE_CO_TRY_OK(check_no_request(*context));
    std::uint64_t deleted = 0;
    CallContext unlent = *context;
    if (from.empty() && to.empty()) {
        auto flush = flush_ring(&core_.home_context(), keyspace->info().shard);
        KVSTORE_CO_TRY(const bool is_done,
                       co_await env::on_core(&core_.env(), env::kHomeCore, std::move(flush)));
        if (is_done) {
            co_return deleted;
        }
        unlent.consistency = Consistency::kLinearizable;
    }
    unlent.loan = nullptr;  // it holds one page at a time
    mvcc::ScanRequest rest{.from = std::move(from), .to = std::move(to), .keys_only = true};
    for (bool is_first = true; is_first || rest.cursor != 0; is_first = false) {
        const Status done = co_await delete_page(this, &unlent, keyspace, &rest, &deleted);
        KVSTORE_CO_TRY_OK(done.ok() || is_first ? done : done.with_unknown_effect());
    }
    co_return deleted;
}

}  // namespace kvstore::kv
