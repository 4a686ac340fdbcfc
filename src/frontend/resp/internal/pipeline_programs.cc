// The commands of a connection that run as programs.
//
// Programs keep their order within a shard, and follow the plain writes before them. Nothing else
// follows a program in order, so later commands on keys become programs too, or wait.
#include <algorithm>
#include <array>
#include <span>
#include <utility>

#include "base/assert.h"
#include "frontend/resp/internal/blocking/waiter.h"
#include "frontend/resp/internal/hub.h"
#include "frontend/resp/internal/pipeline.h"
#include "frontend/resp/internal/runs.h"
#include "frontend/resp/internal/session.h"
#include "frontend/resp/slot_program.h"
#include "mvcc/programs/revision_break.h"

namespace kvstore::resp {
namespace {

// A larger plain command waits, since programs have lower limits.
constexpr std::size_t kConvertedRequestBytesMax = 256U << 10U;
// Of the requests of a run. Far below the limit of a program, so that none is refused for its size.
constexpr std::size_t kRunRequestBytesMax = 64U << 10U;
// The same for the heads of its programs, each of which has the caller's permissions.
constexpr std::size_t kRunHeadBytesMax = 1U << 20U;
// So many plain reads or plain writes in a row cost more as programs than one wait does.
constexpr std::size_t kStreakLengthMax = 256;
// So do reads with such replies, which are logged with the writes of their batch.
constexpr std::size_t kStreakReplyBytesMax = 16U << 10U;
// Of programs across shards. Other clients of the same keys wait behind them.
constexpr std::size_t kQueueLengthMax = 64;

}  // namespace

bool Pipeline::is_order_strict(const kv::Keyspace& keyspace) const {
    return keyspace.shards().size() > 1 && hub_.options().pipeline_order == PipelineOrder::kStrict;
}

// The plain writes come first, because a later one would have become a program.
bool Pipeline::are_pending_commands_in(ShardId shard) const {
    std::size_t plain_count = pending_writes_ - programs_;
    for (const Slot* slot = first_; slot != nullptr && plain_count > 0; slot = slot->next) {
        if (slot->state == Slot::State::kPending) {
            --plain_count;
            if (slot->shard != shard) {
                return false;
            }
        }
    }
    return programs_ == 0 || programs_shard_ == shard;
}

bool Pipeline::may_start(const ProgramRoute& route) const {
    if (uncertain_reads_ > 0 || route.is_spread) {
        return empty();
    }
    const bool has_plain_writes = pending_writes_ > programs_;
    // A script's messages leave with its reply, which follows only the replies of its own lane.
    if (route.is_open_ended && !messages_.empty()) {
        return programs_ > 0 && !has_plain_writes && programs_shard_ == route.shard()->id() &&
               reads_in_turn_ + deferred_reads_ == 0 && session_.tracker() == nullptr;
    }
    // A script may use keys of any shard.
    const bool needs_order = route.is_open_ended || has_open_ended_ ||
                             (route.may_write && has_read_program_) ||
                             (route.has_read && (has_write_program_ || has_plain_writes));
    return !needs_order || !is_order_strict(route.keyspace) ||
           are_pending_commands_in(route.shard()->id());
}

// The first program across shards found the pipeline empty, and lets no other command on keys start.
bool Pipeline::may_join_cross_shard_queue(const CommandSpec& spec,
                                          const ProgramRoute& route) const {
    return route.is_spread && programs_ > 0 && programs_ < kQueueLengthMax &&
           are_programs_queued_ && spec.has(kFlagProgram) && spec.kind == CommandKind::kWrite &&
           messages_.empty() && session_.tracker() == nullptr;
}

bool Pipeline::may_be_program(const CommandSpec& spec,
                              Arguments arguments,
                              std::size_t bytes) const {
    const std::size_t reads_in_row = 1 + (streak_kind_ == CommandKind::kRead ? streak_length_ : 0);
    const bool is_cheap = streak_length_ < kStreakLengthMax &&
                          (spec.kind != CommandKind::kRead ||
                           reads_in_row * seen_read_bytes_ <= kStreakReplyBytesMax);
    // A retry of a request must take the same way as its first attempt.
    return spec.has(kFlagProgram) ||
           (spec.keys.has_any() && !spec.has(kFlagUnordered | kFlagPads) &&
            !reads_local_state(spec) && !session_.has_request() &&
            bytes <= kConvertedRequestBytesMax && is_cheap &&
            keys_fit_program(hub_, redis::KeyPositions(spec, arguments).count()) &&
            values_fit_program(hub_, returned_value_count(spec, arguments)));
}

bool Pipeline::may_join_run(const Request& request) const {
    return is_plain_program(request) ||
           (programs_ > 0 && is_on_keys(request) && request.spec->kind != CommandKind::kInstant &&
            !request.spec->has(kFlagBlocks | kFlagOtherKeys | kFlagAwaits | kFlagMovesPages |
                               kFlagUnordered) &&
            may_be_program(*request.spec, request.arguments(), /*bytes=*/0));
}

void Pipeline::note_program(const CommandSpec& spec, Arguments arguments) {
    if (spec.has(kFlagProgram)) {
        streak_length_ = 0;
        return;
    }
    streak_length_ = std::exchange(streak_kind_, spec.kind) == spec.kind ? streak_length_ + 1 : 1;
    note_access(spec, arguments);
}

// For OBJECT IDLETIME, which counts the reads through this node.
void Pipeline::note_access(const CommandSpec& spec, Arguments arguments) {
    if (spec.kind == CommandKind::kRead && session_.touches_keys(spec)) {
        const redis::KeyPositions positions(spec, arguments);
        for (std::size_t i = 0; i < positions.count(); ++i) {
            hub_.accesses().note(arguments[positions.at(i)],
                                 session_.client().last_used_ms,
                                 hub_.env().cores.self().value());
        }
    }
}

// With a `shard`, all pending commands must be of that one.
bool Pipeline::may_send_deferred_reads(ShardId shard) const {
    for (const Slot* slot = first_; slot != nullptr; slot = slot->next) {
        if (slot->state != Slot::State::kDeferred) {
            const bool is_elsewhere =
                shard != ShardId() && slot->state == Slot::State::kPending && slot->shard != shard;
            if (is_elsewhere || slot->is_uncertain_read) {
                return false;
            }
            continue;
        }
        const CommandSpec& spec = *slot->spec;
        ProgramRoute route{.keyspace = *session_.keyspace()};
        route.add(spec, slot->arguments.views());
        if (route.is_spread || route.is_open_ended || slot->keyspace != session_.keyspace() ||
            (shard != ShardId() && route.shard()->id() != shard) ||
            !may_be_program(spec, slot->arguments.views(), slot->arguments.byte_count())) {
            return false;
        }
    }
    return true;
}

void Pipeline::send_deferred_reads(const CommandSpec& write, Arguments arguments) {
    const kv::Keyspace& keyspace = *session_.keyspace();
    // A weaker read must succeed without a leader.
    if (programs_ > 0 || reads_in_turn_ > 0 || deferred_reads_ != uncertain_reads_ ||
        deferred_reads_ > kStreakLengthMax ||
        deferred_reads_ * seen_read_bytes_ > kStreakReplyBytesMax ||
        session_.allows_stale_reads() || keyspace.is_dropped() || keyspace.has_closing_shard() ||
        hub_.access().level() < mvcc::kRevisionBreakLevel ||
        !hub_.access().check_programs(keyspace, {}).ok()) {
        return;
    }
    const ProgramRoute route = route_of_write(session_, write, arguments);
    if (route.is_spread ||
        !(write.has(kFlagEndsMulti) || may_be_program(write, arguments, request_bytes_)) ||
        !may_send_deferred_reads(is_order_strict(keyspace) ? route.shard()->id() : ShardId())) {
        return;
    }
    // A read that fails at once must not make the later ones run.
    is_draining_ = true;
    for (Slot* slot = first_; slot != nullptr; slot = slot->next) {
        if (slot->state == Slot::State::kDeferred) {
            slot->state = Slot::State::kPending;
            slot->is_uncertain_read = false;
            --deferred_reads_;
            --uncertain_reads_;
            ++pending_writes_;
            ProgramRoute own{.keyspace = keyspace};
            own.add(*slot->spec, slot->arguments.views());
            start_program(*slot, slot->arguments.views(), own, txn::RequestId());
        }
    }
    is_draining_ = false;
    drain();
}

Outcome Pipeline::run_program(const CommandSpec& spec, Arguments arguments) {
    const kv::KeyspaceHandle& keyspace = session_.keyspace();
    if (keyspace->is_dropped()) {
        push_write(spec).on_failed(keyspace->check_not_dropped());
        return Outcome::kSubmitted;
    }
    ProgramRoute route{.keyspace = *keyspace};
    route.add(spec, arguments);
    if (!may_start(route) && !may_join_cross_shard_queue(spec, route)) {
        return Outcome::kNotNow;
    }
    Slot& slot = push_write(spec);
    // The reply of a script, or of a write such as SPOP, can be as large as that of a read.
    expect(slot, request_bytes_ + read_bytes_);
    slot.keyspace = keyspace;
    start_program(slot,
                  arguments,
                  route,
                  spec.kind == CommandKind::kWrite ? session_.request() : txn::RequestId());
    return Outcome::kSubmitted;
}

void Pipeline::start_program(Slot& slot,
                             Arguments arguments,
                             const ProgramRoute& route,
                             txn::RequestId request) {
    SlotProgram& program = slot.program();
    if (const Status begun = program.begin(); !begun.ok()) {
        program.on_program_failed(begun);
        return;
    }
    note_program(*slot.spec, arguments);
    program.add(arguments);
    submit_program(slot, route, request);
}

std::size_t Pipeline::run_programs(Requests requests, std::size_t begin) {
    const Options& options = hub_.options();
    const std::size_t count_max = std::min(requests.size(), options.commands_waiting_max - size_);
    const std::size_t room = options.waiting_bytes_max - held_bytes_ - expected_bytes_;
    const kv::KeyspaceHandle& keyspace = session_.keyspace();
    const bool has_one_shard = keyspace->shards().size() == 1;
    std::array<redis::RunStep, kv::kRunKeysMax> steps;
    ProgramRoute route{.keyspace = *keyspace};
    std::size_t count = 0;
    std::size_t bytes = 0;
    // As one by one, a command starts while those before it leave any room.
    for (; count < count_max && bytes < room; ++count) {
        const Request& request = requests[count];
        if (!may_join_run(request) || request.end - begin > kRunRequestBytesMax) {
            break;
        }
        if (!has_one_shard) {
            ProgramRoute longer = route;
            longer.add(*request.spec, request.arguments());
            if (longer.is_spread || longer.is_open_ended) {
                break;
            }
            route.first = longer.first;
            route.may_write = longer.may_write;
            route.has_read = longer.has_read;
        }
        steps[count].spec = request.spec;
        bytes = request.end - begin + ((count + 1) * read_bytes_);
    }
    if (count < 2 || !may_start(route) || route.shard()->is_closing()) {
        return 0;
    }
    // A caller without any permission here gets a refusal of its own for each command.
    if (access::Access& access = hub_.access(); access.is_guarded()) {
        const auto* const permissions =
            access.authorizer().find_permissions(session_.reads(), keyspace->info().name);
        if (permissions == nullptr || !permissions->has_any()) {
            return 0;
        }
    }
    Slot& slot = push_write(*requests.front().spec);
    slot.keyspace = keyspace;
    SlotProgram& program = slot.program();
    const Status begun = program.begin();
    if (const std::size_t head_bytes = program.program.size();
        count * head_bytes > kRunHeadBytesMax) {
        count = std::max<std::size_t>(kRunHeadBytesMax / head_bytes, 1);
    }
    slot.use_steps(std::span(steps).first(count));
    size_ += count - 1;
    expect(slot, bytes);
    for (const Request& request : requests.first(count)) {
        note_program(*request.spec, request.arguments());
    }
    program.add_run(requests.first(count));
    begun.ok() ? submit_program(slot, route, txn::RequestId()) : program.refuse(begun);
    return count;
}

void Pipeline::run_waiter(const CommandSpec& spec,
                          Arguments arguments,
                          const redis::WaitRule& rule) {
    KVSTORE_ASSERT(empty());
    Slot& slot = push_slot(spec, Slot::State::kRunning);
    is_awaiting_ = true;
    slot.arguments.assign(arguments);
    slot.keyspace = session_.keyspace();
    async::spawn(Waiter::run(&slot, rule));
}

Outcome Pipeline::propose_program(Slot& slot) {
    Transaction& transaction = *slot.transaction;
    expect(slot, slot.expected_bytes + read_bytes_);
    slot.keyspace = transaction.keyspace();
    SlotProgram& program = slot.program();
    Status begun = slot.keyspace->check_not_dropped();
    begun = begun.ok() ? program.begin() : begun;
    if (!begun.ok()) {
        program.on_program_failed(begun);
        return Outcome::kSubmitted;
    }
    for (const TransactionStep& step : transaction.steps()) {
        if (step.belongs_to_program()) {
            note_access(*step.spec, step.arguments.views());
            program.add(step.arguments.views());
        }
    }
    submit_program(slot,
                   route_of(*slot.keyspace, transaction.steps(), transaction.watched()),
                   transaction.request());
    return Outcome::kSubmitted;
}

void Pipeline::submit_program(Slot& slot, const ProgramRoute& route, txn::RequestId request) {
    const kv::ShardHandle& shard = route.shard();
    if (shard == nullptr || shard->is_closing()) {
        hold_writes_behind(slot);
    }
    const ShardId id = shard != nullptr ? shard->id() : ShardId();
    programs_shard_ = programs_ == 0 || programs_shard_ == id ? id : ShardId();
    are_programs_queued_ = shard == nullptr && slot.transaction == nullptr;
    has_open_ended_ = has_open_ended_ || route.is_open_ended;
    has_read_program_ = has_read_program_ || route.has_read;
    has_write_program_ = has_write_program_ || route.may_write;
    SlotProgram& program = slot.program();
    if (programs_++ > 0) {
        program.lane = programs_lane_;
    }
    program.follows_lane = pending_writes_ > programs_ ? lane_ : 0;
    program.is_counted = true;
    program.request = request;
    programs_lane_ = program.submit(shard);
}

void Pipeline::on_program_done() {
    KVSTORE_ASSERT(programs_ > 0);
    if (--programs_ == 0) {
        has_open_ended_ = has_read_program_ = has_write_program_ = false;
        streak_length_ = 0;
    }
}

}  // namespace kvstore::resp
