#include "frontend/resp/internal/slot.h"

#include "base/assert.h"
#include "frontend/resp/internal/hub.h"
#include "frontend/resp/internal/session.h"
#include "frontend/resp/internal/transaction.h"

namespace kvstore::resp {

Slot::Slot(Hub& hub) : answer{.reply = ReplyWriter(reply, Protocol::kResp2, &hub)}, hub_(hub) {}

Slot::~Slot() = default;

Session* Slot::listener() const {
    return session != nullptr && !session->is_evicted() ? session : nullptr;
}

void Slot::on_operation(std::size_t at, const mvcc::OperationResult& result) {
    if (transaction != nullptr) {
        transaction->on_operation(listener(), at, result);
    } else if (listener() != nullptr) {
        finisher->on_operation(answer, at, result);
    }
}

void Slot::on_command(const mvcc::CommandResult& result) {
    if (session != nullptr && shard != ShardId()) {
        session->reads().session->note(shard, result.revision);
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

void Slot::on_failed(const Status& why) {
    reply.resize(step_begin_);
    // A keyspace is dropped between two log entries, so the rest of a run gets this error too.
    if (why.code() == Code::kNotFound && session != nullptr) {
        if (step_ + ++dropped_count_ == command_count()) {
            async::spawn(hub_.run_look_for_keyspace(this));
        }
        return;
    }
    KVSTORE_ASSERT(dropped_count_ == 0);
    answer.reply.status(why);
    if (!next_step()) {
        finish();
    }
}

void Slot::use_step(const RunStep& step) {
    spec = step.spec;
    finisher = step.finisher;
    answer.number = step.number;
}

void Slot::use_steps(std::span<const RunStep> steps) {
    steps_.assign(steps.begin(), steps.end());
    use_step(steps.front());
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

void Slot::on_records(std::span<const std::optional<mvcc::Record>> records) {
    if (listener() != nullptr) {
        hub_.answer_read(*this, records);
    }
    finish();
}

void Slot::on_must_wait() {
    if (listener() != nullptr) {
        async::spawn(hub_.run_load(this));
    } else {
        finish();
    }
}

void Slot::on_read_failed(const Status& why) {
    answer.reply.status(why);
    finish();
}

void Slot::count_outcome() {
    if (reply.size() > step_begin_ && reply[step_begin_] == '-') {
        ++hub_.statistics_of(*spec).failed_calls;
        kv::note_error(span, hub_.last_error());
    } else if (spec->has(kFlagWrite) || (transaction != nullptr && transaction->has_written())) {
        hub_.count_write();
    }
}

void Slot::finish() {
    count_outcome();
    if (session != nullptr) {
        session->pipeline().on_slot_done(*this);
    } else {
        hub_.release(*this);
    }
}

}  // namespace kvstore::resp
