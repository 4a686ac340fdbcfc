#include "frontend/resp/internal/pipeline.h"

#include <utility>

#include "base/assert.h"
#include "frontend/resp/internal/hub.h"
#include "frontend/resp/internal/reads/read_run.h"
#include "frontend/resp/internal/reads/read_transaction.h"
#include "frontend/resp/internal/session.h"
#include "frontend/resp/internal/tracking/tracker.h"
#include "frontend/resp/planted_bugs.h"
#include "frontend/resp/slot_program.h"
#include "kv/data/read_only_command.h"
#include "redis/text/large_replies.h"

namespace kvstore::resp {
namespace {

// A new connection starts this many reads that have to wait, until their size is known.
constexpr std::size_t kFirstReads = 16;

// A read behind a write uses a batch if it has more keys, or has to wait.
constexpr std::size_t kSingleLookupsMax = 4;

// A larger reply is moved into an empty output instead of being copied.
constexpr std::size_t kCopiedReplyMax = 64U << 10U;

// The total size of the values that a command over several shards may return.
constexpr std::size_t kSlowValuesBytesMax = 60U << 20U;

// The row of a slot whose reply no handler wrote.
constexpr CommandSpec kNoCommand{};

// Whether a read that waits behind writes sees none of the writes behind it, although those are
// proposed before it runs. It runs inside the completion of the last write before it. One shard
// applies its commands in order, so the later ones come after that; another shard may be ahead.
bool reads_in_order(const kv::Keyspace& keyspace) {
    return keyspace.shards().size() == 1 && keyspace.group().can_read_in_outcomes();
}

// Of a deferred read. The queue answers in later turns, so later writes must be waiting for it.
bool may_join_queue(const Slot& slot) {
    return slot.is_uncertain_read && is_batched_read(*slot.spec, slot.arguments.views());
}

// A read that is timed, traced or not answered needs a slot of its own.
bool may_share(const Slot& slot) {
    return !slot.is_silent && !slot.is_observed;
}

void move_reply(Bytes& reply, Bytes& output) {
    if (reply.size() > kCopiedReplyMax && output.empty()) {
        output.swap(reply);
    } else {
        redis::move_part(reply, reply, output);
    }
}

// Not inlined, so that a plain write pays nothing for it.
[[gnu::noinline]] const mvcc::Command& as_command(Hub& hub, const mvcc::Operation& operation) {
    mvcc::Command& command = hub.executor().scratch_command();
    command.operations.push_back(operation);
    return command;
}

}  // namespace

Pipeline::Pipeline(Hub& hub, Session& session, std::uint64_t session_id)
    : hub_(hub),
      session_(session),
      route_change_count_(hub.access().route_change_count()),
      read_bytes_(hub.options().waiting_bytes_max / kFirstReads),
      lane_(static_cast<std::uint16_t>((session_id % UINT16_MAX) + 1)) {}

Pipeline::~Pipeline() {
    KVSTORE_ASSERT(empty());
}

void Pipeline::abandon() {
    messages_.abandon(hub_);
    while (first_ != nullptr) {
        Slot& slot = *first_;
        first_ = slot.next;
        slot.next = nullptr;
        slot.session = nullptr;
        slot.give_turn();
        const bool is_under_way =
            slot.state == Slot::State::kPending || slot.state == Slot::State::kRunning;
        if (!is_under_way) {
            hub_.release(slot);
        }
    }
    last_ = nullptr;
    size_ = 0;
}

void Pipeline::hold(Slot& slot, std::size_t bytes) {
    const std::size_t growth = bytes - std::min(bytes, slot.held_bytes);
    held_bytes_ += bytes - slot.held_bytes;
    slot.held_bytes = bytes;
    session_.note_growth(growth);
}

void Pipeline::push_reply(ByteView reply) {
    Slot& slot = push_slot(kNoCommand, Slot::State::kDone);
    slot.reply = reply;
    hold(slot, slot.reply.size());
    drain();
}

bool Pipeline::run_behind_others(const CommandSpec& spec, Arguments arguments) {
    if (spec.has(kFlagBlocks | kFlagAwaits) && !empty() &&
        (spec.has(kFlagBlocks) || redis::subcommand_has(spec, arguments, kFlagAwaits))) {
        return false;
    }
    if (uncertain_reads_ > 0 && spec.kind == CommandKind::kWrite) {
        send_deferred_reads(spec, arguments);
    }
    if (programs_ > 0 && spec.kind != CommandKind::kInstant && !spec.has(kFlagEndsMulti)) {
        return may_be_program(spec, arguments, request_bytes_) &&
               run_program(spec, arguments) == Outcome::kSubmitted;
    }
    if (spec.kind == CommandKind::kRead && !may_read()) {
        // Only the read queue keeps deferred reads in order.
        if (deferred_reads_ > 0 && uncertain_reads_ > 0 && !is_batched_read(spec, arguments)) {
            return false;
        }
        defer(spec, arguments);
        return true;
    }
    if (spec.kind == CommandKind::kWrite && uncertain_reads_ > 0 &&
        !may_start_command(spec, arguments)) {
        return false;
    }
    Bytes& scratch = hub_.scratch_reply();
    Call call(hub_.executor(), session_, spec, arguments, session_.writer(scratch));
    switch (call.run()) {
        case Outcome::kReplied: {
            Slot& slot = push_slot(spec, Slot::State::kDone);
            slot.reply.swap(scratch);
            hold(slot, slot.reply.size());
            hub_.count_if_failed(spec, slot.reply);
            drain();
            return true;
        }
        case Outcome::kSubmitted: return true;
        case Outcome::kMustWait: load(spec, arguments); return true;
        case Outcome::kNotNow: break;
    }
    return false;
}

// ---- slots ----

Slot& Pipeline::push_slot(const CommandSpec& spec, Slot::State state) {
    Slot& slot = hub_.take_slot();
    slot.session = &session_;
    slot.spec = &spec;
    slot.state = state;
    const ReplyMode mode = session_.client().reply_mode;
    slot.is_silent = mode != ReplyMode::kOn && mode != ReplyMode::kSkipNext;
    slot.answer.reply = session_.writer(slot.reply);
    slot.answer.number = 0;
    if (session_.reads().trace.is_set()) [[unlikely]] {
        slot.trace = session_.reads().trace;
        slot.is_observed = true;
    }
    if (last_ == nullptr) {
        first_ = &slot;
    } else {
        last_->next = &slot;
    }
    last_ = &slot;
    ++size_;
    return slot;
}

void Pipeline::pop_first() {
    Slot& slot = *first_;
    KVSTORE_DEBUG_ASSERT(slot.state == Slot::State::kDone && size_ > 0);
    first_ = slot.next;
    if (first_ == nullptr) {
        last_ = nullptr;
    }
    size_ -= slot.command_count();
    held_bytes_ -= slot.held_bytes;
    expected_bytes_ -= slot.expected_bytes;
    if (slot.is_uncertain_read) {
        --uncertain_reads_;
    }
    KVSTORE_DEBUG_ASSERT(!empty() || held_bytes_ + expected_bytes_ + uncertain_reads_ == 0);
    hub_.release(slot);
}

bool Pipeline::keep_alone(const Slot& slot) {
    const bool is_alone = first_ == &slot && last_ == &slot;
    is_awaiting_ = is_awaiting_ || is_alone;
    return is_alone;
}

void Pipeline::postpone(Slot& slot) {
    if (std::exchange(slot.state, Slot::State::kRunning) == Slot::State::kPending) {
        --pending_writes_;
    }
    hold(slot, std::max(slot.held_bytes, slot.reply.size()));
    drain();
}

void Pipeline::on_slot_done(Slot& slot) {
    if (slot.state == Slot::State::kPending) {
        --pending_writes_;
    }
    reads_in_turn_ -= slot.is_read_in_turn ? 1U : 0U;
    slot.state = Slot::State::kDone;
    is_awaiting_ = false;  // an awaited command is alone in the pipeline
    expect(slot, 0);
    // A read keeps its arguments. Other slots may have been charged for their reply as it grew.
    std::size_t kept = slot.spec->kind == CommandKind::kRead ? slot.held_bytes : 0;
    kept += slot.transaction != nullptr ? slot.transaction->byte_count() : 0;
    hold(slot, kept + slot.reply.size());
    drain();
    session_.on_command_done();
}

void Pipeline::on_steps_done(Slot& slot) {
    KVSTORE_ASSERT(!slot.is_silent);
    hold(slot, slot.reply.size());
    if (&slot == first_ && !session_.is_evicted()) {
        hub_.count_output(slot.reply.size());
        move_reply(slot.reply, session_.connection().output());
        slot.forget_sent_replies();
        hold(slot, 0);
        session_.connection().flush_later();
        session_.on_command_done();
    }
}

// Sends what is complete from the front on, and runs the reads that no write is before any more.
void Pipeline::drain() {
    if (is_draining_) {
        return;
    }
    is_draining_ = true;
    Slot* slot = first_;
    bool has_written = false;
    while (slot != nullptr && !session_.is_evicted()) {
        if (!messages_.empty()) [[unlikely]] {
            messages_.send_due(hub_);
        }
        // The last step may also have completed a slot that the loop has passed.
        if (first_->state == Slot::State::kDone) {
            slot = first_;
            if (!slot->is_silent) {
                hub_.count_output(slot->reply.size());
                move_reply(slot->reply, session_.connection().output());
                has_written = true;
            }
            if (Tracker* const tracker = session_.tracker()) [[unlikely]] {
                tracker->after_reply(*slot);
            }
            pop_first();
            slot = first_;
            continue;
        }
        if (slot->state == Slot::State::kDeferred) {
            run_deferred(*slot);
            continue;
        }
        if (slot->state == Slot::State::kPending || deferred_reads_ == 0) {
            break;
        }
        slot = slot->next;
    }
    is_draining_ = false;
    if (first_ != nullptr) {
        first_->give_turn();
    }
    if (has_written) {
        session_.connection().flush_later();
    }
}

// ---- reads ----

Slot& Pipeline::push_read(const CommandSpec& spec, Arguments arguments, Slot::State state) {
    Slot& slot = push_slot(spec, state);
    slot.arguments.assign(arguments);
    slot.keyspace = session_.keyspace();
    expect(slot, read_bytes_);
    hold(slot, slot.arguments.byte_count());
    return slot;
}

void Pipeline::defer(const CommandSpec& spec, Arguments arguments) {
    Slot& slot = push_read(spec, arguments, Slot::State::kDeferred);
    // A read of other keys always runs as a program, after the writes that were proposed meanwhile.
    bool is_in_order = reads_in_order(*session_.keyspace()) && !spec.has(kFlagOtherKeys);
    if (is_in_order && session_.keyspace()->shards().front()->is_far() &&
        !planted_bug(bugs::kCoreReadsTheNewest)) {
        // An uncertain read before it may be a transaction that is not proposed yet.
        if (uncertain_reads_ == 0 && !spec.has(kFlagProgram) && hub_.send_read(slot)) {
            slot.state = Slot::State::kRunning;
            slot.is_read_in_turn = true;
            ++reads_in_turn_;
            return;
        }
        is_in_order = false;
    }
    ++deferred_reads_;
    if (!is_in_order && !planted_bug(bugs::kRespWritesOvertakeReads)) {
        hold_writes_behind(slot);
    }
}

void Pipeline::hold_writes_behind(Slot& slot) {
    if (!slot.is_uncertain_read) {
        slot.is_uncertain_read = true;
        ++uncertain_reads_;
    }
}

void Pipeline::run_deferred(Slot& slot) {
    --deferred_reads_;
    // A batch looks many keys up faster than the handler does.
    const bool has_many_keys = slot.spec->keys.last == -1 &&
                               slot.arguments.views().size() > kSingleLookupsMax + 1 &&
                               !slot.spec->has(kFlagProgram);
    // An earlier read may still wait, and then show a later state.
    if (has_many_keys || (&slot != first_ && may_join_queue(slot))) {
        load_deferred(slot);
        return;
    }
    slot.state = Slot::State::kDone;
    Call call(hub_.executor(), session_, *slot.spec, slot.arguments.views(), slot.answer.reply);
    const Outcome outcome = call.run();
    if (outcome == Outcome::kMustWait) {
        Bytes().swap(slot.reply);
        load_deferred(slot);
        return;
    }
    KVSTORE_ASSERT(outcome == Outcome::kReplied);  // reads do nothing else
    note_read_size(slot.reply.size());
    expect(slot, 0);
    hold(slot, slot.held_bytes + slot.reply.size());
    hub_.count_if_failed(*slot.spec, slot.reply);
}

void Pipeline::load_deferred(Slot& slot) {
    if (!may_join_queue(slot)) {
        load(slot);
        return;
    }
    ReadQueue& queue = session_.read_queue();
    slot.state = Slot::State::kRunning;
    queue.adopt(slot);
    // The replies of the next reads go to this slot too, and theirs stay empty.
    for (Slot* next = slot.next; next != nullptr && next->state == Slot::State::kDeferred &&
                                 may_join_queue(*next) && may_share(slot) && may_share(*next);
         next = next->next) {
        queue.adopt(*next);
        --deferred_reads_;
        next->state = Slot::State::kDone;
        expect(*next, 0);
    }
    queue.start_open_run();
}

void Pipeline::load(const CommandSpec& spec, Arguments arguments) {
    load(push_read(spec, arguments, Slot::State::kRunning));
}

void Pipeline::load(Slot& slot) {
    slot.state = Slot::State::kRunning;
    hold_writes_behind(slot);
    if (slot.spec->has(kFlagProgram) && (!slot.spec->has(kFlagMovesPages) ||
                                         hub_.access().check_programs(*slot.keyspace, {}).ok())) {
        async::spawn(slot.program().read(session_.read_queue().place_program(slot)));
    } else {
        slot.load();
    }
}

Slot& Pipeline::push_reads() {
    Slot& slot = push_slot(kNoCommand, Slot::State::kRunning);
    hold_writes_behind(slot);
    return slot;
}

Slot& Pipeline::split_reads(Slot& slot) {
    KVSTORE_ASSERT(!slot.is_silent);  // such a run has one read
    Slot& rest = hub_.take_slot();
    rest.session = &session_;
    rest.spec = slot.spec;
    rest.state = Slot::State::kRunning;
    rest.is_silent = false;
    rest.answer = {.reply = ReplyWriter(rest.reply, slot.answer.reply.protocol(), &hub_)};
    rest.held_bytes = std::exchange(slot.held_bytes, 0);
    rest.expected_bytes = std::exchange(slot.expected_bytes, 0);
    rest.began = std::exchange(slot.began, std::nullopt);
    rest.kind = slot.kind;
    std::swap(rest.timing, slot.timing);
    rest.label = slot.label;
    rest.label_database = slot.label_database;
    rest.next = std::exchange(slot.next, &rest);
    last_ = last_ == &slot ? &rest : last_;
    ++size_;
    hold_writes_behind(rest);
    return rest;
}

void Pipeline::read_by_program(Slot& slot) {
    slot.keyspace = session_.keyspace();
    expect(slot, read_bytes_);
    hold(slot, slot.arguments.byte_count());
    note_access(*slot.spec, slot.arguments.views());
    async::spawn(slot.program().read(session_.read_queue().place_program(slot)));
}

// ---- writes ----

Slot& Pipeline::push_write(const CommandSpec& spec) {
    Slot& slot = push_slot(spec, Slot::State::kPending);
    slot.lane = lane_;
    if (pending_writes_++ == 0) {
        pending_route_ = route_change_count_;
    }
    expect(slot, request_bytes_);
    return slot;
}

// A proposal that was refused is answered in its turn.
template <typename Write>
Outcome Pipeline::submit(Slot& slot, const kv::Keyspace& keyspace, const Write& write) {
    if (keyspace.is_closing(write) && !planted_bug(bugs::kSplitReordersPipeline)) [[unlikely]] {
        hold_writes_behind(slot);
    }
    if (hub_.access().may_miss_split(keyspace)) [[unlikely]] {
        slot.kept.keep(write);
        slot.keyspace = slot.transaction ? slot.transaction->keyspace() : session_.keyspace();
        expect(slot, slot.expected_bytes + slot.kept.byte_count());
    }
    const Status status =
        hub_.access().submit(session_.reads(), keyspace, write, &slot, &slot.shard);
    if (!status.ok()) {
        slot.on_failed(status);
    }
    return Outcome::kSubmitted;
}

Outcome Pipeline::propose(const CommandSpec& spec,
                          const mvcc::Operation& operation,
                          const redis::Finisher& finisher,
                          std::int64_t number) {
    if (session_.has_request()) [[unlikely]] {
        return propose(spec, as_command(hub_, operation), finisher, number);
    }
    Slot& slot = push_write(spec);
    slot.finisher = &finisher;
    slot.answer.number = number;
    return submit(slot, *session_.keyspace(), operation);
}

std::size_t Pipeline::propose(const redis::WritePlan& plan) {
    const kv::Keyspace& keyspace = *session_.keyspace();
    const auto operations = std::span(plan.operations).first(plan.size);
    bool tries_runs = true;
    std::size_t done = 0;
    while (done < plan.size && !session_.is_closing()) {
        const redis::RunStep& first = plan.steps[done];
        request_bytes_ = first.request_bytes;
        Slot& slot = push_write(*first.spec);
        const std::size_t count =
            tries_runs
                ? hub_.access().submit_run(
                      session_.reads(), keyspace, operations.subspan(done), &slot, &slot.shard)
                : 0;
        if (count == 0) {
            tries_runs = keyspace.shards().size() > 1;  // the next write may be of another shard
            slot.finisher = first.finisher;
            slot.answer.number = first.number;
            submit(slot, keyspace, operations[done++]);
            if (uncertain_reads_ > 0) {
                break;  // that write may have to be routed again
            }
            continue;
        }
        const auto steps = std::span(plan.steps).subspan(done, count);
        slot.use_steps(steps);
        std::size_t bytes = 0;
        for (const redis::RunStep& step : steps) {
            bytes += step.request_bytes;
        }
        expect(slot, bytes);
        size_ += count - 1;
        done += count;
    }
    return done;
}

void Pipeline::expect_across(Slot& slot, const mvcc::Command& command) {
    if (hub_.is_only()) {
        return;
    }
    std::size_t bytes = slot.expected_bytes;
    for (const mvcc::Operation& operation : command.operations) {
        bytes += sizeof(operation) + (slot.transaction != nullptr ? operation.argument.size() : 0);
    }
    expect(slot, bytes);
}

bool Pipeline::spans_shards(const kv::Keyspace& keyspace, const mvcc::Command& command) const {
    return keyspace.shards().size() > 1 && !keyspace.route(command).ok() && hub_.has_transactions();
}

Outcome Pipeline::submit_slowly(Slot& slot,
                                kv::KeyspaceHandle keyspace,
                                const mvcc::Command& command,
                                txn::RequestId request) {
    hold_writes_behind(slot);
    slot.shard = ShardId();
    kv::CallContext context = session_.reads();
    context.consistency = kv::Consistency::kLinearizable;
    context.previous_bytes_max = kSlowValuesBytesMax;
    context.request = request;
    context.trace = slot.trace;
    hub_.access().submit_slowly(std::move(context), std::move(keyspace), command, &slot);
    return Outcome::kSubmitted;
}

Outcome Pipeline::propose(const CommandSpec& spec,
                          const mvcc::Command& command,
                          const redis::Finisher& finisher,
                          std::int64_t number) {
    const bool is_slow = session_.has_request() || spans_shards(*session_.keyspace(), command);
    if (is_slow && !empty()) {
        return Outcome::kNotNow;
    }
    Slot& slot = push_write(spec);
    slot.finisher = &finisher;
    slot.answer.number = number;
    expect_across(slot, command);
    return is_slow ? submit_slowly(slot, session_.keyspace(), command, session_.request())
                   : submit(slot, *session_.keyspace(), command);
}

// ---- transactions ----

Outcome Pipeline::propose(const CommandSpec& spec,
                          std::unique_ptr<Transaction> transaction,
                          Transaction::Comparison comparison) {
    Slot& slot = push_write(spec);
    slot.transaction = std::move(transaction);
    slot.transaction->attach(slot);
    slot.shard = ShardId();  // until it is proposed
    if (comparison == Transaction::Comparison::kMustWait) {
        hold_writes_behind(slot);
        async::spawn(hub_.run_comparison(&slot));
        return Outcome::kSubmitted;
    }
    const Transaction& proposed = *slot.transaction;
    if (proposed.is_unordered() ||
        (proposed.is_plain_read() && is_order_strict(*proposed.keyspace()))) {
        hold_writes_behind(slot);
    }
    return propose_transaction(slot);
}

bool Pipeline::may_start_command(const CommandSpec& spec, Arguments arguments) const {
    const kv::Keyspace& keyspace = *session_.keyspace();
    if (programs_ > 0 || keyspace.is_dropped() || keyspace.has_closing_shard()) {
        return false;
    }
    const ProgramRoute route = route_of_write(session_, spec, arguments);
    if (route.is_spread || route.is_open_ended) {
        return false;
    }
    for (const Slot* slot = first_; slot != nullptr; slot = slot->next) {
        const bool is_read = slot->transaction != nullptr && slot->transaction->is_plain_read() &&
                             slot->shard != ShardId();
        const bool is_elsewhere =
            slot->state == Slot::State::kPending && slot->shard != route.shard()->id();
        if ((slot->is_uncertain_read && !is_read) || (is_elsewhere && is_read == route.may_write)) {
            return false;
        }
    }
    return true;
}

Outcome Pipeline::propose_transaction(Slot& slot) {
    Transaction& transaction = *slot.transaction;
    watch_.note(slot);
    if (transaction.is_program()) {
        return propose_program(slot);
    }
    transaction.plan(session_);
    if (!transaction.has_command()) {
        slot.on_command({});
        return Outcome::kSubmitted;
    }
    // Later writes wait for a read, so a pipeline on one shard is faster in that shard's log.
    if (transaction.is_plain_read() && &slot == first_ && !transaction.request().is_set() &&
        hub_.has_transactions() && kv::is_read_only(transaction.command()) &&
        (is_last_request_ || spans_shards(*transaction.keyspace(), transaction.command()))) {
        hold_writes_behind(slot);
        async::spawn(read_transaction(&hub_, &slot));
        return Outcome::kSubmitted;
    }
    return submit_transaction(slot);
}

Outcome Pipeline::submit_transaction(Slot& slot) {
    const Transaction& transaction = *slot.transaction;
    const kv::KeyspaceHandle& keyspace = transaction.keyspace();
    const mvcc::Command& command = transaction.command();
    expect_across(slot, command);
    // EXEC has waited to be first wherever that may be needed.
    if (transaction.request().is_set() || (&slot == first_ && spans_shards(*keyspace, command))) {
        return submit_slowly(slot, keyspace, command, transaction.request());
    }
    return submit(slot, *keyspace, command);
}

bool Pipeline::give_up_first(const Status& why) {
    if (!messages_.empty()) {
        return false;
    }
    Slot& slot = *first_;
    first_ = &split_reads(slot);
    --size_;
    --pending_writes_;
    uncertain_reads_ -= std::exchange(slot.is_uncertain_read, false) ? 1U : 0U;
    if (std::exchange(slot.program().is_counted, false)) {
        on_program_done();
    }
    slot.program().is_withdrawn = true;  // or later programs would wait behind its retries
    slot.next = nullptr;
    slot.session = nullptr;
    first_->on_read_failed(why);
    return true;
}

// ---- coroutines ----

Outcome Pipeline::await(const CommandSpec& spec, Arguments arguments, AwaitedCallback handler) {
    if (!empty()) {
        return Outcome::kNotNow;
    }
    Slot& slot = push_slot(spec, Slot::State::kRunning);
    is_awaiting_ = true;
    hold(slot, request_bytes_ + arguments.size_bytes());
    async::spawn(hub_.run_awaited(&slot, arguments, std::move(handler)));
    return Outcome::kSubmitted;
}

Outcome Pipeline::publish(const CommandSpec& spec, Arguments arguments) {
    const bool is_due = empty() || (last_->is_publish() && messages_.empty());
    if ((!empty() && hub_.publisher().is_backed_up()) ||
        (!is_due && !messages_.has_room(request_bytes_))) {
        return Outcome::kNotNow;
    }
    Slot& slot = push_slot(spec, Slot::State::kMessage);
    hold(slot, request_bytes_);
    if (is_due) {
        publish_from(hub_, slot, arguments);
    } else {
        slot.arguments.assign(arguments);
        messages_.add(*first_, slot);
        drain();
    }
    return Outcome::kSubmitted;
}

void Pipeline::finish_transaction(Slot& slot) {
    --pending_writes_;
    slot.state = Slot::State::kRunning;
    async::spawn(hub_.run_transaction_rest(&slot));
    drain();
}

}  // namespace kvstore::resp
