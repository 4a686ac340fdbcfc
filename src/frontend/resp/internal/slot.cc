#include "frontend/resp/internal/slot.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/assert.h"
#include "frontend/resp/internal/hub.h"
#include "frontend/resp/internal/reads/read_run.h"
#include "frontend/resp/internal/session.h"
#include "frontend/resp/internal/tracking/tracker.h"
#include "frontend/resp/internal/transaction.h"
#include "frontend/resp/slot_program.h"
#include "mvcc/split/split_state.h"

namespace kvstore::resp {
namespace {

constexpr ByteView kOkReply = "+OK\r\n";
constexpr auto kOkReplies = [] {
    std::array<char, kv::kRunKeysMax * kOkReply.size()> replies{};
    for (std::size_t i = 0; i < replies.size(); ++i) {
        replies[i] = kOkReply[i % kOkReply.size()];
    }
    return replies;
}();

}  // namespace

Slot::Slot(Hub& hub)
    : answer{.reply = ReplyWriter(reply, redis::Protocol::kResp2, &hub)}, hub_(hub) {}

Slot::~Slot() = default;

SlotProgram& Slot::program() {
    if (program_ == nullptr) {
        program_ = std::make_unique<SlotProgram>(hub_, *this);
    }
    return *program_;
}

Session* Slot::listener() const {
    return session != nullptr && !session->is_evicted() ? session : nullptr;
}

void Slot::on_operation(std::size_t at, const mvcc::OperationResult& result) {
    write_owed_replies();
    if (transaction != nullptr) {
        transaction->on_operation(listener(), at, result);
    } else if (listener() != nullptr) {
        hub_.count_lookup(*finisher, result);
        finisher->finish(answer, at, result);
    }
}

void Slot::on_command(const mvcc::CommandResult& result) {
    KVSTORE_DEBUG_ASSERT(owed_count_ == 0);
    if (session != nullptr && shard != ShardId()) {
        session->reads().session->note(shard, result.revision);
        if (session->tracker() != nullptr && result.changed && !result.is_repeat) [[unlikely]] {
            session->tracker()->note_own_write(shard, result.revision);
        }
    }
    if (transaction != nullptr) {
        transaction->on_end(listener(), result.conditions_held);
        if (transaction->has_awaited() && session != nullptr) {
            session->pipeline().finish_transaction(*this);
            return;
        }
        if (transaction->has_awaited()) {
            state = State::kRunning;
            async::spawn(hub_.run_transaction_rest(this));
            return;
        }
        transaction->write_reply(answer.reply);
    } else if (finisher->on_end != nullptr) {
        finisher->on_end(answer, result.conditions_held);
    }
    if (!next_step()) {
        finish();
    }
}

void Slot::on_put(const mvcc::CommandResult& result, bool had_previous) {
    if (step_ + owed_count_ < ok_steps_end_) {
        ++owed_count_;
        owed_revision_ = result.revision;
    } else {
        put_in_two_calls(result, had_previous);
    }
}

[[gnu::noinline]] void Slot::put_in_two_calls(const mvcc::CommandResult& result,
                                              bool had_previous) {
    Proposal::on_put(result, had_previous);
}

// Does for all those writes what on_operation() and on_command() do for one.
void Slot::write_owed_replies() {
    if (owed_count_ == 0) {
        return;
    }
    const std::size_t count = std::exchange(owed_count_, 0);
    if (session != nullptr) {
        session->reads().session->note(shard, owed_revision_);
    }
    hub_.count_write(count);
    reply.append(kOkReplies.data(), count * kOkReply.size());
    step_begin_ = reply.size();
    step_ += count;
    use_step(steps_[step_]);
}

void Slot::on_failed_in(ShardId target, const Status& why) {
    write_owed_replies();
    reply.resize(step_begin_);
    if (why.effect() != Effect::kNone) {
        kept.clear();
    } else if (why.code() == Code::kMoved && !kept.empty()) {
        async::spawn(route_again());
        return;
    }
    // A keyspace is dropped between two log entries, so the rest of a run gets this error too.
    if (why.code() == Code::kNotFound && session != nullptr) {
        if (step_ + ++dropped_count_ == command_count()) {
            async::spawn(hub_.run_look_for_keyspace(this, target));
        }
        return;
    }
    KVSTORE_ASSERT(dropped_count_ == 0);
    answer.reply.status(why);
    if (!next_step()) {
        finish();
    }
}

async::Task<bool> Slot::wait_for_turn() {
    // Later commands do not wait for a read, so they could show an earlier state than it does.
    if (session != nullptr && state != State::kPending) {
        co_return session->pipeline().keep_alone(*this);
    }
    const MonotonicTime end = hub_.env().clock.now() + kv::kRerouteTimeout;
    if (session != nullptr && session->pipeline().first() != this) {
        async::Event turn(hub_.env().scheduler);
        turn_ = &turn;
        co_await turn;
    }
    co_return session != nullptr&& hub_.env().clock.now() < end;
}

async::Task<void> Slot::route_again() {
    const kv::KeptWrite write = std::exchange(kept, {});
    co_await async::yield(hub_.env().scheduler);  // out of the shard's outcome
    const bool has_turn = co_await wait_for_turn();
    if (has_turn) {
        session->pipeline().submit_slowly(*this, keyspace, write.command(), txn::RequestId());
    } else {
        on_failed(mvcc::moved_status());
    }
}

void Slot::use_step(const redis::RunStep& step) {
    spec = step.spec;
    finisher = step.finisher;
    answer.number = step.number;
}

void Slot::use_steps(std::span<const redis::RunStep> steps) {
    steps_.assign(steps.begin(), steps.end());
    use_step(steps.front());
    const auto early = steps.first(std::min(steps.size(), kv::kRunKeysMax) - 1);
    const auto other = std::ranges::find_if(
        early, [](const redis::RunStep& step) { return step.finisher != &redis::kReplyOk; });
    ok_steps_end_ = static_cast<std::size_t>(other - early.begin());
}

bool Slot::next_step() {
    if (step_ + 1 >= steps_.size()) {
        return false;
    }
    count_outcome();
    step_begin_ = reply.size();
    use_step(steps_[++step_]);
    return true;
}

void Slot::load() {
    kv::CallContext context = session->reads();
    context.trace = trace;
    read_began = hub_.env().clock.now();
    hub_.access().begin_reads(batch_, context, keyspace, read_options_of(*session));
    const Status added =
        batch_.add_together(keys_of_read(*spec, arguments.views()), spec->read_verb());
    if (added.ok()) {
        on_reads_ready();
    } else {
        batch_.clear();
        on_read_failed(added);
    }
}

void Slot::on_reads_ready() {
    if (listener() != nullptr) {
        const kv::ReadResults results = batch_.peek(this);
        if (results.must_wait()) {
            return;
        }
        if (results.error != nullptr) {
            answer.reply.status(*results.error);
        } else {
            hub_.answer_read(*this, results.records);
        }
    }
    batch_.clear();
    finish();
}

void Slot::on_records(std::span<const std::optional<mvcc::Record>> records) {
    if (listener() != nullptr) {
        hub_.answer_read(*this, records);
    }
    finish();
}

void Slot::on_must_wait() {
    if (listener() != nullptr) {
        load();
    } else {
        finish();
    }
}

void Slot::on_read_failed(const Status& why) {
    answer.reply.status(why);
    finish();
}

void Slot::count_outcome() {
    if (hub_.count_if_failed(*spec, reply, step_begin_)) {
        kv::note_error(span, hub_.last_error());
    } else if (spec->has(kFlagWrite | kFlagMayWrite) ||
               (transaction != nullptr && transaction->has_written())) {
        hub_.count_write();
    }
}

void Slot::finish() {
    count_outcome();
    if (session == nullptr) {
        abandoned_messages.reset();
        hub_.release(*this);
    } else if (session->tracker() == nullptr || !session->tracker()->delay_reply(*this)) {
        session->pipeline().on_slot_done(*this);
    }
}

}  // namespace kvstore::resp
