#include "frontend/resp/internal/runs.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "base/assert.h"
#include "frontend/resp/internal/hub.h"
#include "frontend/resp/internal/session.h"

namespace kvstore::resp {
namespace {

// The replies with such values are collected, and appended to the output in one piece.
constexpr std::size_t kShortValueBytesMax = 1024;

bool is_alike(const Request& one, const Request& other) {
    return one.spec == other.spec && one.count == other.count;
}

void run_handler(Session& session, const Request& request, const LoadedRecord& record) {
    Hub& hub = session.hub();
    Bytes& output = session.connection().output();
    const std::size_t mark = output.size();
    Call call(hub, session, *request.spec, request.arguments(), session.writer(output));
    call.use_loaded({&record, 1});
    const Outcome outcome = request.spec->handler(call);
    if (outcome == Outcome::kMustWait) {
        KVSTORE_ASSERT(request.spec->has(kFlagProgram));  // for its pages
        output.resize(mark);
        session.pipeline().load(*request.spec, request.arguments());
        return;
    }
    KVSTORE_ASSERT(outcome == Outcome::kReplied);  // reads do nothing else
    if (output.size() > mark && output[mark] == '-') {
        ++hub.statistics_of(*request.spec).failed_calls;
    }
}

bool is_short_string(const LoadedRecord& record) {
    return record && record->kind == mvcc::ValueKind::kString &&
           record->value.size() <= kShortValueBytesMax;
}

// Returns: how many were answered before the output was backed up.
// `IsCache` is no argument, so that other keyspaces do not test it for each key.
template <bool IsCache>
std::size_t reply_to_reads(Session& session, Requests requests, const LoadedRecord* records) {
    static const CommandSpec* const kGet = CommandTable::find("get");
    Hub& hub = session.hub();
    const AccessTimes::Recorder accesses =
        hub.accesses().recorder(session.client().last_used_ms, hub.env().cores.self().value());
    // NOLINTNEXTLINE(*-member-init): written before it is read
    std::array<char, storage::kRunKeysMax*(kShortValueBytesMax + kBulkOverheadMax)> replies;
    char* end = replies.data();
    const auto flush = [&session, &replies](const char* until) {
        session.connection().output().append(replies.data(),
                                             static_cast<std::size_t>(until - replies.data()));
    };
    const CommandSpec* const get = kGet;
    std::size_t done = 0;
    std::size_t hits = 0;
    for (const Request& request : requests) {
        const LoadedRecord& record = records[done++];
        // The commonest read of all is answered without the call of its handler.
        if (request.spec == get && is_short_string(record)) {
            end = store_bulk(end, record->value);
            accesses.note(first_key(request));
            if constexpr (IsCache) {
                hub.access().note_cache_read(*session.keyspace(), first_key(request));
            }
            ++hits;
            continue;
        }
        flush(std::exchange(end, replies.data()));
        // Looking up its pages ends the views of the later records.
        const bool has_pages = record && mvcc::pages_id_of(*record) != 0;
        run_handler(session, request, record);
        if (has_pages || session.has_slots() || !session.can_parse()) {
            break;
        }
    }
    flush(end);
    hub.statistics().hits += hits;
    return done;
}

// Has the handler fill the next place of the plan. Returns: false if the request must run alone.
bool plan_write(Session& session, const Request& request, WritePlan& plan) {
    if (!is_on_keys(request) || request.spec->kind != CommandKind::kWrite ||
        !has_one_key(request) || request.spec->has(kFlagProgram)) {
        return false;
    }
    Hub& hub = session.hub();
    // The reply of a handler that fails is dropped here, and counted when the request runs alone.
    const ReplyWriter unused(hub.scratch_reply(), session.client().protocol, /*errors=*/nullptr);
    Call call(hub, session, *request.spec, request.arguments(), unused);
    call.use_plan(&plan);
    return request.spec->handler(call) == Outcome::kSubmitted;
}

void count_calls(Session& session, Requests requests, bool are_alike) {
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
    Hub& hub = session.hub();
    const CommandSpec* const spec = requests.front().spec;
    std::array<ByteView, storage::kRunKeysMax> keys;
    std::size_t count = 0;
    bool are_alike = true;
    for (const Request& request : session.barrier().trim(requests)) {
        if (count == 0 || !is_alike(request, requests.front())) [[unlikely]] {
            if (!is_read_of_one_key(request) || request.spec->permission != spec->permission) {
                break;
            }
            are_alike = are_alike && request.spec == spec;
        }
        keys[count++] = first_key(request);
    }
    if (count == 0) {
        return 0;
    }
    const std::span<LoadedRecord> records = hub.scratch_records();
    count = hub.access().find_all(session.reads(),
                                  *session.keyspace(),
                                  {.keys = std::span(keys).first(count),
                                   .records = records,
                                   .confirmations = session.barrier().confirmations()},
                                  spec->read_verb());
    session.client().last_used_ms = hub.turn_ms();
    if (session.keyspace()->has_cache_policy()) [[unlikely]] {
        count = reply_to_reads<true>(session, requests.first(count), records.data());
    } else {
        count = reply_to_reads<false>(session, requests.first(count), records.data());
    }
    count_calls(session, requests.first(count), are_alike);
    return count;
}

std::size_t run_writes(Session& session, Requests requests, std::size_t begin) {
    static const CommandSpec* const kSet = CommandTable::find("set");
    Hub& hub = session.hub();
    WritePlan& plan = hub.scratch_plan();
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
            plan.steps[size] = {.spec = set, .finisher = &kReplyOk};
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
