#include "frontend/resp/internal/runs.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "frontend/resp/internal/hub.h"
#include "frontend/resp/internal/session.h"

namespace kvstore::resp {
namespace {

// Has the handler fill the next place of the plan. Returns: false if the request must run alone.
bool plan_write(Session& session, const Request& request, redis::WritePlan& plan) {
    if (!is_on_keys(request) || request.spec->kind != CommandKind::kWrite ||
        !has_one_key(request) || request.spec->has(kFlagProgram)) {
        return false;
    }
    Hub& hub = session.hub();
    // The reply of a handler that fails is dropped here, and counted when the request runs alone.
    const ReplyWriter unused(hub.scratch_reply(), session.client().protocol, /*errors=*/nullptr);
    Call call(hub.executor(), session, *request.spec, request.arguments(), unused);
    call.use_plan(&plan);
    return call.run() == Outcome::kSubmitted;
}

[[gnu::always_inline]] inline void count_calls(Session& session,
                                               Requests requests,
                                               bool are_alike) {
    if (requests.empty()) {
        return;
    }
    Hub& hub = session.hub();
    if (are_alike) {
        hub.statistics_of(*requests.front().spec).calls += requests.size();
    } else {
        for (const Request& request : requests) {
            ++hub.statistics_of(*request.spec).calls;
        }
    }
    hub.count_commands(requests.size(), session.client().last_used_ms);
    session.client().last_command = requests.back().spec->name;
}

}  // namespace

std::size_t run_reads(Session& session, Requests requests) {
    const Request front = requests.front();
    std::size_t count = 1;
    bool are_alike = true;
    for (; count < requests.size(); ++count) {
        if (const Request& request = requests[count]; !is_alike(request, front)) [[unlikely]] {
            if (!is_plain_read(request)) {
                break;
            }
            are_alike = false;
        }
    }
    CommandMeter& meter = session.hub().command_meter();
    meter.count_reads(count);
    session.client().last_used_ms = meter.began_ms();
    session.read_queue().add(requests.first(count));
    count_calls(session, requests.first(count), are_alike);
    return count;
}

std::size_t run_writes(Session& session, Requests requests, std::size_t begin) {
    static const CommandSpec* const kSet = session.hub().commands().find("set");
    Hub& hub = session.hub();
    redis::WritePlan& plan = hub.scratch_plan();
    const Pipeline::Room room = session.pipeline().room_for_writes(hub.options());
    const CommandSpec* const set = kSet;
    const Request front = requests.front();
    const std::size_t count_max = std::min({requests.size(), room.commands, plan.steps.size()});
    bool are_alike = true;
    std::size_t size = 0;
    for (std::size_t start = begin; size < count_max && start - begin < room.bytes; ++size) {
        const Request& request = requests[size];
        // The commonest write of all is planned without the call of its handler.
        if (request.spec == set && request.count == 3) {
            mvcc::Operation& put = *std::construct_at(&plan.operations[size]);
            put.kind = mvcc::OperationKind::kPut;
            put.key = first_key(request);
            put.argument = request.first[2];
            plan.steps[size] = {.spec = set, .finisher = &redis::kReplyOk};
        } else if (plan.size = size; !plan_write(session, request, plan)) {
            break;
        }
        are_alike = are_alike && request.spec == front.spec;
        plan.steps[size].request_bytes = request.end - std::exchange(start, request.end);
    }
    plan.size = size;
    if (plan.size == 0) {
        return 0;
    }
    session.client().last_used_ms = hub.turn_ms();
    const std::size_t count = session.pipeline().propose(plan);
    hub.command_meter().count_writes(count);
    count_calls(session, requests.first(count), are_alike);
    return count;
}

std::size_t run_programs(Session& session, Requests requests, std::size_t begin) {
    Hub& hub = session.hub();
    if (!hub.access().check_programs(*session.keyspace(), {}).ok()) {
        return 0;
    }
    session.client().last_used_ms = hub.turn_ms();
    const std::size_t count = session.pipeline().run_programs(requests, begin);
    for (const Request& request : requests.first(count)) {
        hub.command_meter().count(*request.spec);
    }
    count_calls(session, requests.first(count), /*are_alike=*/false);
    return count;
}

void hint_at_keys(Session& session, Requests requests) {
    const kv::Keyspace& keyspace = *session.keyspace();
    if (requests.size() < 2 || keyspace.is_dropped()) {
        return;
    }
    // Otherwise a write is applied much later, and the apply loop looks ahead by itself.
    const bool hints_writes = session.hub().applies_at_once();
    for (const Request& request : requests) {
        if (!is_on_keys(request) || (request.spec->kind != CommandKind::kRead && !hints_writes)) {
            continue;
        }
        kv::KeyspaceShard& shard = *keyspace.shard_of(first_key(request));
        if (request.spec->kind == CommandKind::kRead || !shard.is_far()) {
            shard.group().hint(first_key(request));
        }
    }
}

}  // namespace kvstore::resp
