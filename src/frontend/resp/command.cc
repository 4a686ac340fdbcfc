#include "frontend/resp/command.h"

#include <string>
#include <utility>

#include "base/assert.h"
#include "frontend/resp/internal/hub.h"
#include "frontend/resp/internal/session.h"
#include "frontend/resp/internal/transaction.h"

namespace kvstore::resp {
namespace {

async::Task<Status> run_key_task(AwaitedCall* call, redis::KeyTaskHandler handler) {
    redis::KeyTask task{.executor = call->hub.executor(),
                        .keyspace = call->keyspace,
                        .context = call->context,
                        .arguments = call->arguments(),
                        .reply = call->reply};
    co_return co_await handler(&task);
}

}  // namespace

void OwnedArguments::assign(Arguments arguments) {
    std::size_t size = 0;
    for (const ByteView argument : arguments) {
        size += argument.size();
    }
    bytes_.clear();
    bytes_.reserve(size);
    views_.clear();
    views_.reserve(arguments.size());
    for (const ByteView argument : arguments) {
        const std::size_t at = bytes_.size();
        bytes_.append(argument);
        views_.emplace_back(bytes_.data() + at, argument.size());
    }
}

Session* AwaitedCall::session() const {
    return slot->session;
}

Hub& Call::hub() const {
    return session_.hub();
}

Outcome Call::start_action() {
    if (step_ != nullptr) {
        return add_to_step();
    }
    Pipeline& pipeline = session_.pipeline();
    if (const auto* const one = std::get_if<WriteOne>(&action())) {
        return pipeline.propose(spec(), one->operations, *one->finisher, one->number);
    }
    if (const auto* const many = std::get_if<WriteMany>(&action())) {
        return pipeline.propose(spec(), *many->operations, *many->finisher, many->number);
    }
    if (std::holds_alternative<RunProgram>(action())) {
        return pipeline.run_program(spec(), arguments());
    }
    if (spec().kind == CommandKind::kWrite && session_.has_request()) {
        return refuse_request_id();
    }
    if (const auto* const rule = std::get_if<redis::WaitRule>(&action())) {
        pipeline.run_waiter(spec(), arguments(), *rule);
        return Outcome::kSubmitted;
    }
    const redis::KeyTaskHandler handler = std::get<redis::KeyTaskHandler>(action());
    return pipeline.await(
        spec(), arguments(), [handler](AwaitedCall* call) { return run_key_task(call, handler); });
}

// In a transaction, a handler can only write.
Outcome Call::add_to_step() {
    step_->kept.splice_after(step_->kept.before_begin(), kept());
    if (const auto* const one = std::get_if<WriteOne>(&action())) {
        step_->plan(one->operations, *one->finisher, one->number);
        return Outcome::kSubmitted;
    }
    const auto& [command, finisher, number] = std::get<WriteMany>(action());
    // The conditions of a queued command would become those of the whole transaction.
    KVSTORE_ASSERT(command->conditions.empty() && command->else_operations.empty());
    for (const mvcc::Operation& operation : command->operations) {
        step_->plan(operation, *finisher, number);
    }
    return Outcome::kSubmitted;
}

Outcome Call::await(AwaitedHandler handler, Bytes note) {
    if (step_ != nullptr) {
        step_->note = std::move(note);
        step_->awaited = handler;
        return Outcome::kSubmitted;
    }
    if (spec().kind == CommandKind::kWrite && session_.has_request()) {
        return refuse_request_id();
    }
    return session_.pipeline().await(spec(), arguments(), handler);
}

Outcome Call::refuse_request_id() {
    return fail(
        "ERR this '" + std::string(name()) +
        "' runs in several steps, so CLIENT REQUEST cannot deduplicate it; nothing was done: "
        "send it without a request id");
}

}  // namespace kvstore::resp
