#include "kv/programs/moved_programs.h"

#include <utility>
#include <vector>

#include "async/sync.h"
#include "kv/data/kept_write.h"
#include "mvcc/split/split_state.h"

namespace kvstore::kv {
namespace {

// Ends the call's next program with `tell()`. Returns: whether more follow; else the call may be gone.
template <typename Tell>
bool end_next_program(ProgramCall* call, Tell tell) {
    const bool has_more = !call->is_at_last_program();
    const auto end =
        static_cast<std::size_t>(call->next_program().end() - ByteView(call->program).begin());
    tell();
    if (has_more) {
        call->run_begin = end;
    }
    return has_more;
}

void fail_all(ProgramCall* call, const Status& why) {
    while (end_next_program(call, [call, &why] { call->on_program_failed(why); })) {
    }
}

// The next program of a run, as a call of its own: it may need another child than its neighbours, or
// several.
class RunStepCall final : public ProgramCall {
public:
    RunStepCall(async::Scheduler& scheduler, ProgramCall& run) : has_more(scheduler), run_(run) {
        program = run.next_program();
        sender = run.sender;
        session = run.session;
        program_trace = run.program_trace;
    }
    virtual ~RunStepCall() = default;

    void on_reply(ByteView reply, Bytes& buffer) override {
        has_more.set(end_next_program(&run_, [&] { run_.on_reply(reply, buffer); }));
    }
    void on_program_failed(const Status& why) override {
        has_more.set(end_next_program(&run_, [&] { run_.on_program_failed(why); }));
    }
    async::Task<bool> wait_for_turn() override { co_return true; }
    [[nodiscard]] std::vector<Bytes> named_keys() const override { return run_.named_keys(); }

    async::OneShot<bool> has_more;

private:
    ProgramCall& run_;
};

// Suspends: until this core knows the children. Errors: `why`, or those of wait_for_move().
async::Task<Status> wait_for_children(CoreContext* core, const MovedCall* moved) {
    const CallContext context;
    const KeyspaceHandle keyspace = moved->keyspace;
    if (moved->why.code() == Code::kNotFound && !keyspace->was_parent(moved->from->id())) {
        static_cast<void>(co_await core->keyspaces().find_newest(context, keyspace->info().name));
        co_return keyspace->was_parent(moved->from->id()) ? Status() : moved->why;
    }
    while (!keyspace->is_dropped() &&
           keyspace->shard_of(moved->from->range_start()) == moved->from) {
        KVSTORE_CO_TRY_OK(
            co_await core->keyspaces().wait_for_move(&context, keyspace, mvcc::moved_status()));
    }
    co_return Status();
}

void submit_again(Programs& programs, const KeyspaceHandle& keyspace, ProgramCall* call) {
    const std::vector<Bytes> keys = call->named_keys();
    call->lane.reset();
    call->follows_lane = 0;
    Status taken = keyspace->check_not_dropped();
    if (taken.ok()) {
        const ByteView first = keys.empty() ? ByteView() : keys.front();
        taken = programs.submit(keyspace, keyspace->shard_of(first), call);
    }
    if (!taken.ok()) {
        call->on_program_failed(taken);
    }
}

async::Task<void> run_one_by_one(CoreContext* core, Programs* programs, const MovedCall* moved) {
    const async::Deadline deadline = core->deadline_after(kRerouteTimeout);
    for (bool has_more = true; has_more;) {
        if (moved->keyspace->is_dropped() || deadline.has_passed(core->env().clock.now())) {
            const Status dropped = moved->keyspace->check_not_dropped();
            fail_all(moved->call, dropped.ok() ? mvcc::moved_status() : dropped);
            break;
        }
        RunStepCall step(core->env().scheduler, *moved->call);
        submit_again(*programs, moved->keyspace, &step);
        has_more = co_await step.has_more;
    }
}

}  // namespace

async::Task<void> follow_move(CoreContext* core, Programs* programs, MovedCall moved) {
    co_await async::yield(core->env().scheduler);  // out of the shard's outcome
    Status why = co_await wait_for_children(core, &moved);
    if (why.ok() && !moved.call->is_movable) {
        const bool has_turn = co_await moved.call->wait_for_turn();
        why = has_turn ? Status() : mvcc::moved_status();
    }
    if (!why.ok()) {
        fail_all(moved.call, why);
    } else if (moved.call->is_run) {
        co_await run_one_by_one(core, programs, &moved);
    } else {
        submit_again(*programs, moved.keyspace, moved.call);
    }
    core->gate().leave();
}

}  // namespace kvstore::kv
