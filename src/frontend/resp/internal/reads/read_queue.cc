#include "frontend/resp/internal/reads/read_queue.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>

#include "base/assert.h"
#include "frontend/resp/internal/command_log/sampling.h"
#include "frontend/resp/internal/hub.h"
#include "frontend/resp/internal/reads/read_run.h"
#include "frontend/resp/internal/session.h"
#include "frontend/resp/planted_bugs.h"

namespace kvstore::resp {
namespace {

// Of a pipeline with queued reads. That is a few thousand reads of short keys.
constexpr std::size_t kQueuedReadBytesMax = 512U << 10U;
// Larger requests are copied only if they have to wait.
constexpr std::size_t kCollectedRequestBytesMax = 64U << 10U;
// About as much as a batch fetches ahead of its replies.
constexpr std::size_t kPrefetchedBytes = 1U << 20U;
// After a run has had to wait twice, this many start one at a time.
constexpr std::size_t kSerialRunCount = 64;

bool needs_program(ReadRun::Stop stop) {
    return stop == ReadRun::Stop::kProgram || stop == ReadRun::Stop::kSlowProgram;
}

}  // namespace

ReadQueue::ReadQueue(Hub& hub, Session& session) : hub_(hub), session_(session) {}

ReadQueue::~ReadQueue() {
    KVSTORE_ASSERT(empty());
}

void ReadQueue::abandon() {
    for (Entry& entry : entries_) {
        entry.slot->state = Slot::State::kDone;
        hub_.release(std::move(entry.run));
    }
    entries_.clear();
    is_open_ = is_paused_ = false;
}

void ReadQueue::on_rules_changed() {
    for (Entry& entry : entries_) {
        entry.has_old_permissions = true;
    }
}

// ---- starting reads ----

// Only the first waits of runs overlap. Where they need more (for cold, expiring or changing keys),
// many small runs would wait in turn. Reads that stay in the input form one large run instead.
bool ReadQueue::takes_no_more() const {
    Pipeline& pipeline = session_.pipeline();
    return pipeline.byte_count() >= kQueuedReadBytesMax ||
           (serial_runs_left_ > 0 && !is_open_ && entries_.back().slot == pipeline.last() &&
            may_share_slot());
}

// A read that is timed, traced or not answered needs a slot of its own.
bool ReadQueue::may_share_slot() const {
    return session_.client().reply_mode == ReplyMode::kOn && !hub_.is_observed() &&
           !session_.reads().trace.is_set();
}

bool ReadQueue::may_collect(Requests requests) const {
    return may_share_slot() && bytes_of(requests).size() <= kCollectedRequestBytesMax;
}

#ifdef __clang__  // GCC would also inline the callees of callees, which takes gigabytes.
[[gnu::flatten]]
#endif
void ReadQueue::add(Requests requests) {
    if (session_.has_slots() || session_.client().reply_mode != ReplyMode::kOn ||
        (expects_wait_ && may_collect(requests))) {
        add_to_queue(requests);
        return;
    }
    ReadRun& run = hub_.spare_read_run();
    run.borrow(requests);
    run.start(session_, session_.reads(), *this);
    Bytes& output = session_.connection().output();
    const std::size_t mark = output.size();
    const ReadRun::Stop stop = run.answer({.reply = session_.writer(output)});
    hub_.count_output(output.size() - mark);
    if (stop == ReadRun::Stop::kDone) [[likely]] {
        run.clear();
        return;
    }
    push(hub_.take_read_run());
    keep_last();
    if (needs_program(stop)) {
        start_program(stop == ReadRun::Stop::kSlowProgram);
    }
    serve();
}

[[gnu::noinline]] void ReadQueue::add_to_queue(Requests requests) {
    if (!may_collect(requests)) {
        start_open_run();
        push(hub_.take_read_run());
        entries_.back().run->append(requests);
        start_last();
        return;
    }
    if (!std::exchange(is_open_, true)) {
        push(hub_.take_read_run());
    }
    const Entry& last = entries_.back();
    KVSTORE_ASSERT(last.slot == session_.pipeline().last());
    last.run->append(requests);
    last.slot->spec = requests.back().spec;
    session_.pipeline().hold(*last.slot, last.run->byte_count());
}

void ReadQueue::adopt(Slot& slot) {
    if (!std::exchange(is_open_, true)) {
        push(hub_.take_read_run(), slot);
    }
    const Arguments arguments = slot.arguments.views();
    const Request request{
        .spec = slot.spec, .first = arguments.data(), .count = arguments.size(), .end = 0};
    entries_.back().run->append({&request, 1});
}

void ReadQueue::push(std::unique_ptr<ReadRun> run) {
    push(std::move(run), session_.pipeline().push_reads());
}

void ReadQueue::push(std::unique_ptr<ReadRun> run, Slot& slot) {
    if (&slot == session_.pipeline().first()) {
        programs_.clear();
        was_held_up_ = false;
        serial_runs_left_ -= serial_runs_left_ > 0 ? 1U : 0U;
    }
    entries_.push_back({.run = std::move(run), .slot = &slot});
}

void ReadQueue::start_last() {
    is_open_ = false;
    ReadRun& run = *entries_.back().run;
    if (planted_bug(bugs::kRespReusesReadBarrier) && entries_.size() > 1) {
        const kv::CallContext unconfirmed{.consistency = kv::Consistency::kEventual};
        run.start(session_, unconfirmed, *this);
        keep_last();
        return;
    }
    // An adopted read starts after its connection has gone on to other commands.
    std::optional<kv::CallContext> traced;
    if (const Slot& slot = *entries_.back().slot; slot.trace.is_set()) [[unlikely]] {
        traced.emplace(session_.reads()).trace = slot.trace;
    }
    run.start(session_, traced ? *traced : session_.reads(), *this);
    entries_.back().has_prefetched = entries_.back().slot != session_.pipeline().first();
    run.prefetch();
    keep_last();
    serve();
}

void ReadQueue::keep_last() {
    ReadRun& run = *entries_.back().run;
    Slot& slot = *entries_.back().slot;
    run.keep();
    expects_wait_ = run.is_waiting();
    slot.spec = run.pending().back().spec;
    Pipeline& pipeline = session_.pipeline();
    const std::size_t each = pipeline.read_bytes();
    pipeline.expect(slot, std::max(each, std::min(run.pending().size() * each, kPrefetchedBytes)));
    pipeline.hold(slot, run.byte_count());
}

// ---- answering ----

void ReadQueue::on_reads_ready() {
    expects_wait_ = true;
    serve();
}

void ReadQueue::serve() {
    if (std::exchange(is_serving_, true)) {
        return;
    }
    is_paused_ = false;
    while (entries_.size() > (is_open_ ? 1U : 0U) && !entries_.front().run->is_waiting() &&
           !is_paused_) {
        is_paused_ = !serve_first();
    }
    is_serving_ = false;
    session_.on_reads_served();
}

void ReadQueue::refresh_first(bool is_first_slot) {
    Entry& first = entries_.front();
    const bool have_programs_ended =
        std::exchange(first.follows_programs, !is_first_slot) && is_first_slot;
    if (std::exchange(first.has_prefetched, false) || have_programs_ended) {
        first.run->catch_up();
    }
    if (was_held_up_ && std::exchange(first.has_old_permissions, false)) {
        first.run->start(session_, session_.reads(), *this);
        first.run->keep();
    }
}

// Returns: false if it has to pause.
bool ReadQueue::serve_first() {
    ReadRun& run = *entries_.front().run;
    Slot& slot = *entries_.front().slot;
    Pipeline& pipeline = session_.pipeline();
    const bool is_first = &slot == pipeline.first();
    if (is_first && !slot.reply.empty()) {
        hub_.count_output(slot.reply.size());
        session_.connection().output().append(std::exchange(slot.reply, {}));
    }
    if (!session_.takes_replies()) {
        was_held_up_ = true;
        return false;
    }
    // Behind its own programs it goes on, so that further ones wait concurrently.
    if (!is_first && (programs_.empty() || programs_.layout() != session_.keyspace()->layout() ||
                      !pipeline.has_room(hub_.options()))) {
        return false;
    }
    refresh_first(is_first);
    Bytes& to = is_first && !slot.is_silent ? session_.connection().output() : slot.reply;
    const std::size_t mark = to.size();
    const std::uint64_t errors = hub_.statistics().errors;
    const Requests before = run.pending();
    const InlineTimer timer(session_, before.front());
    const ReadRun::Stop stop =
        run.answer({.reply = ReplyWriter(to, slot.answer.reply.protocol(), &hub_),
                    .is_buffered = !is_first,
                    .programs = programs_.empty() ? nullptr : &programs_});
    hub_.count_output(&to != &slot.reply ? to.size() - mark : 0);
    if (const std::size_t count = before.size() - run.pending().size(); count > 0) {
        timer.stop(count);
        pipeline.note_read_size((to.size() - mark) / count, count);
    }
    if (hub_.statistics().errors > errors) {
        kv::note_error(slot.span, hub_.last_error());
    }
    if (stop == ReadRun::Stop::kWaiting) {
        serial_runs_left_ = kSerialRunCount;
    }
    if (stop == ReadRun::Stop::kDone) {
        pipeline.on_slot_done(pop());
    } else if (needs_program(stop)) {
        start_program(stop == ReadRun::Stop::kSlowProgram);
    } else {
        run.keep();
        pipeline.hold(slot, run.byte_count() + slot.reply.size());
        was_held_up_ = was_held_up_ || !session_.takes_replies();
    }
    return stop != ReadRun::Stop::kPaused;
}

// The first run's slot becomes up to three: its buffered replies, the program, and its other reads.
void ReadQueue::start_program(bool is_slow) {
    if (is_slow) {
        programs_.invite_followers();
    }
    Pipeline& pipeline = session_.pipeline();
    Entry& first = entries_.front();
    if (Slot& answered = *first.slot; !answered.reply.empty()) {
        first.slot = &pipeline.split_reads(answered);
        pipeline.on_slot_done(answered);
    }
    Slot& slot = *first.slot;
    const Request& request = first.run->pending().front();
    slot.spec = request.spec;
    slot.arguments.assign(request.arguments());
    first.follows_programs = true;
    first.run->skip_first();
    if (first.run->pending().empty()) {
        pop();
    } else {
        first.slot = &pipeline.split_reads(slot);
    }
    pipeline.read_by_program(slot);
}

ProgramPlace ReadQueue::place_program(const Slot& slot) {
    const kv::Keyspace& keyspace = *slot.keyspace;
    const Arguments keys = keys_of_read(*slot.spec, slot.arguments.views());
    if (keyspace.is_dropped() || keys.empty()) {
        return {};
    }
    programs_.set_layout(keyspace.layout());
    const kv::KeyspaceShard& shard = *keyspace.shard_of(keys.front());
    if (std::ranges::all_of(keys, [&shard](ByteView key) { return shard.is_in_range(key); })) {
        return programs_.append(shard.id(), hub_.env().scheduler);
    }
    for (const ByteView key : keys) {
        programs_.add(keyspace.shard_of(key)->id());
    }
    return programs_.append_spanning(hub_.env().scheduler);
}

// Returns: the slot of the first run, which the caller finishes.
Slot& ReadQueue::pop() {
    Slot& slot = *entries_.front().slot;
    hub_.release(std::move(entries_.front().run));
    entries_.erase(entries_.begin());
    session_.pipeline().hold(slot, 0);
    return slot;
}

}  // namespace kvstore::resp
