#include "replication/quorum/coordinator.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <optional>
#include <utility>

#include "base/assert.h"
#include "replication/planted_bugs.h"
#include "replication/quorum/additions.h"
#include "replication/quorum/slice.h"

namespace kvstore::replication::slices {
namespace {

using quorum::ChangeKind;
using quorum::Wanted;

// Keys of one slice whose rounds run at a time.
constexpr std::size_t kRunningMax = 2048;
// Bounds the comparisons behind reads at `one`, which would otherwise cost more than `quorum`.
constexpr Duration kComparisonPause = std::chrono::milliseconds(10);
constexpr std::uint64_t kCeilingMs = 250;

bool is_addition(const KeyCall* call) {
    return call->change && call->change->kind == ChangeKind::kAdd;
}

void show_to(KeyCall& call, Row row, std::uint64_t now_ms) {
    const auto size = static_cast<std::int64_t>(row.value.size());
    call.lacks_value = size > 0 && call.room != nullptr && call.room->fetch_sub(size) <= 0;
    row.value = call.lacks_value ? ByteView() : row.value;
    call.shown = quorum::show(row, now_ms);
}

// Whether its look may miss an acknowledged write.
bool is_weak(const KeyCall& call, const quorum::Ring& ring) {
    return call.level == Wanted::kOne || !ring.partition_of(call.token).readers().overlap();
}

// Whether it depends on what stands there.
bool needs_row(const KeyCall* call) {
    return call->change && call->change->kind >= ChangeKind::kSetEnd;
}

// Has the look wait for what the sessions have seen. A put just stamps above that, unless it lies too
// far ahead to be believed. Returns: whether the look must ask all replicas.
bool wait_for_sessions(Round& round, std::span<KeyCall* const> batch, const Shared& shared) {
    bool asks_all = false;
    for (const KeyCall* const call : batch) {
        if (call->seen == KeyCall::kSeenAnything) {
            asks_all = true;
        } else if (call->seen != Version() &&
                   (needs_row(call) || quorum::StampClock::is_far(call->seen, shared.now_ms()))) {
            round.seen = std::max(round.seen, call->seen);
            quorum::merge_heads(round.seen_head, call->seen_head);
        }
    }
    return asks_all;
}

// The date up to which a write quorum may have acted without this replica; 0: not recently.
std::uint64_t missed_ms(Slice& slice, Token token, std::uint64_t now_ms) {
    // While it is cut off, a counter gets one new share in this time at most.
    constexpr Duration kSharePause = std::chrono::seconds(1);
    // After this time, hints and comparisons have brought the missed writes.
    constexpr Duration kCatchUp = std::chrono::seconds(30);
    const quorum::Replicas& readers = slice.ring()->partition_of(token).readers();
    Peers& peers = slice.shared.peers;
    std::array<Duration, quorum::kReplicasMax> ages{};
    std::size_t count = 0;
    for (const NodeId node : readers.nodes) {
        if (node != slice.shared.self()) {
            const Duration age = slice.now() - peers.away_until(node, Rounds::kAway);
            ages.at(count++) = age != Duration() ? age : kSharePause;
        }
    }
    if (count == 0) {
        return 0;
    }
    std::ranges::sort(std::span(ages).first(count));
    const Duration age = ages.at(std::clamp<std::size_t>(readers.w, 1, count) - 1);
    const auto age_ms = static_cast<std::uint64_t>(age / std::chrono::milliseconds(1));
    return age < kCatchUp ? now_ms - std::min(now_ms, age_ms) : 0;
}

}  // namespace

Coordinator::Coordinator(Slice& slice)
    : slice_(slice),
      clock_(slice.shared.self(), slice.shared.env.entropy.next()),
      lines_(0, SeededHash{slice.shared.env.entropy.next()}),
      turns_(slice.shared.env.scheduler, kRunningMax) {}

void Coordinator::submit(KeyCall& call) {
    if (const Status serves = slice_.check_serves(); !serves.ok()) {
        finish(call, serves);
        return;
    }
    if (!call.change) {
        slice_.gate.spawn(read(&call));
        return;
    }
    Bytes name = quorum::place_of(call.token, call.key);
    name.push_back(static_cast<char>(call.level));
    if (const auto line = lines_.find(name); line != lines_.end()) {
        line->second->push_back(&call);
    } else {
        slice_.gate.spawn(serve_line(std::move(name), &call));
    }
}

void Coordinator::finish(KeyCall& call, const Status& status) {
    if (!status.ok()) {
        call.status = status;
        slice_.shared.instruments.failed_requests.add();
    }
    slice_.send_back(call);
}

// ---- reads ----

async::Task<void> Coordinator::read(KeyCall* call) {
    const Bytes place = quorum::place_of(call->token, call->key);
    Round round(place, call->level, call->deadline);
    round.seen = call->seen;
    round.seen_head = call->seen_head;
    co_await turns_.acquire();
    // Of the beginning: a row that runs out during the read may have been replaced in time.
    const std::uint64_t now_ms = slice_.shared.now_ms();
    Status status = co_await slice_.rounds.run(round, Round::Kind::kLook);
    if (status.ok() && !round.is_settled) {
        slice_.shared.instruments.read_repairs.add();
        round.seen = round.row.highest();
        status = co_await slice_.rounds.run(round, Round::Kind::kWrite);
    } else if (status.code() == Code::kUnavailable && call->level == Wanted::kOne) {
        status = co_await look_for_stand_in(&round, status);
        call->is_stand_in = status.ok();
    }
    turns_.release();
    if (status.ok()) {
        show_to(*call, round.row, now_ms);
        call->version = session_time(round.row);
        call->head = quorum::session_head(round.row);
    }
    if (status.ok() && is_weak(*call, *slice_.ring()) && slice_.now() >= next_comparison_) {
        next_comparison_ = slice_.now() + kComparisonPause;
        slice_.gate.spawn(compare(place));
    }
    finish(*call, status);
}

// Returns: `why`, unless this node keeps a row of the key that is new enough.
async::Task<Status> Coordinator::look_for_stand_in(Round* round, Status why) {
    const Result<Bytes> kept =
        co_await slice_.store.load(storage::Table::kLog, note_key(0, round->place));
    Row row = (kept.ok() ? quorum::decode_row(*kept) : std::nullopt).value_or(Row());
    quorum::trim(row, slice_.ring()->floor);
    round->merge(row);
    co_return row.is_absent() || !round->is_new_enough() ? why : Status();
}

// Read repair behind an answer.
async::Task<void> Coordinator::compare(Bytes place) {
    Round round(place, Wanted::kAll, slice_.shared.in(Rounds::kAway));
    const Status looked = co_await slice_.rounds.run(round, Round::Kind::kLook);
    if (looked.ok() && !round.is_settled) {
        slice_.shared.instruments.read_repairs.add();
        round.seen = round.row.highest();
        static_cast<void>(co_await slice_.rounds.run(round, Round::Kind::kWrite));
    }
}

// ---- writes ----

bool Coordinator::can_add(Token token) const {
    return slice_.store.holding(token) == Holding::kFull &&
           slice_.ring()->partition_of(token).readers().contains(slice_.shared.self());
}

async::Task<void> Coordinator::serve_line(Bytes name, KeyCall* first) {
    const ByteView place = ByteView(name).substr(0, name.size() - 1);
    Calls waiting;
    Calls taken;
    lines_.emplace(name, &waiting);
    co_await turns_.acquire();
    for (Batch rest(&first, 1); !rest.empty();) {
        // Additions that go to another node cannot share a round with other writes.
        const auto is_alike = [&rest, is_here = can_add(rest[0]->token)](const KeyCall* call) {
            return is_here || (is_addition(call) == is_addition(rest[0]) &&
                               call->was_forwarded == rest[0]->was_forwarded);
        };
        const Batch most = rest.first(std::min(rest.size(), kPageRows));
        const Batch batch(most.begin(), std::ranges::find_if_not(most, is_alike));
        const Status status = co_await write(place, batch);
        for (KeyCall* const call : batch) {
            finish(*call, status);
        }
        rest = rest.subspan(batch.size());
        if (rest.empty()) {
            taken = std::exchange(waiting, {});
            rest = taken;
        }
    }
    turns_.release();
    lines_.erase(name);
}

async::Task<Status> Coordinator::write(ByteView place, Batch batch) {
    async::Deadline deadline{.at = {}};
    for (const KeyCall* const call : batch) {
        deadline.at = std::max(deadline.at, call->deadline.at);
    }
    while (slice_.shared.groups.clock.is_unsure() && !deadline.has_passed(slice_.now()) &&
           slice_.check_serves().ok()) {
        co_await slice_.shared.env.clock.sleep(kComparisonPause);
    }
    for (;;) {
        const bool adds = std::ranges::any_of(batch, is_addition);
        if (adds && !can_add(batch[0]->token)) {
            if (!std::ranges::all_of(batch, is_addition) ||
                std::ranges::any_of(batch, &KeyCall::was_forwarded)) {
                co_return Status(Code::kNotLeader, "the counter has moved; try again");
            }
            const Status sent = co_await forward_additions(&slice_, place, batch, deadline);
            if (sent.code() != Code::kNotLeader) {
                co_return sent;
            }
            continue;
        }
        if (slice_.is_memory_full() && std::ranges::all_of(batch, &KeyCall::was_forwarded)) {
            co_return replica_memory_full_status(slice_.shared.self());
        }
        Round round(place, batch[0]->level, deadline);
        round.needs_self = adds;
        const Status status = co_await write_once(&round, batch);
        if (adds && status.effect() == Effect::kUnknown && !round.is_kept_here) {
            life_salt_ = slice_.shared.env.entropy.next();
        }
        if (!round.is_outdated || status.effect() == Effect::kUnknown) {
            co_return status;
        }
    }
}

async::Task<Status> Coordinator::write_once(Round* round, Batch batch) {
    const bool is_blind = std::ranges::none_of(batch, needs_row);
    const bool asks_all = wait_for_sessions(*round, batch, slice_.shared);
    const bool may_stand_in =
        is_blind && round->seen == Version() &&
        (round->level == Wanted::kOne || planted_bug(bugs::kQuorumCountsStandIns));
    const async::Deadline deadline = round->deadline;
    const auto wait_at_most = [&](Duration span) {
        round->deadline.at = std::min(deadline.at, slice_.now() + span);
    };
    round->wants_value = !is_blind || std::ranges::any_of(batch, &KeyCall::wants_previous);
    wait_at_most(may_stand_in ? slice_.timeout_at_one(batch[0]->token) : kRequestTimeout);
    round->level = asks_all ? Wanted::kAll : round->level;
    Status status = co_await slice_.rounds.run(*round, Round::Kind::kLook);
    round->level = batch[0]->level;
    if (may_stand_in && status.code() == Code::kUnavailable) {
        status = co_await look_for_stand_in(round, Status());
    }
    KVSTORE_CO_TRY_OK(status);
    if (planted_bug(bugs::kQuorumSkipsFirstRound) && is_blind) {
        round->row = Row();
    }
    apply_changes(*round, batch);
    if (round->fresh == Version() && round->is_settled) {
        co_return Status();
    }
    const bool is_holder = quorum::takes_rows(slice_.store.holding(batch[0]->token));
    wait_at_most(may_stand_in && !is_holder ? 2 * Rounds::kAway : kRequestTimeout);
    status = co_await slice_.rounds.run(*round, Round::Kind::kWrite);
    // A stand-in would deliver the row later, past the replicas' memory limit.
    if (status.ok() || !may_stand_in || round->is_outdated || status.code() == Code::kMemoryFull) {
        co_return status;
    }
    round->deadline = deadline;
    const Status kept = co_await slice_.rounds.run(*round, Round::Kind::kStandIn);
    if (!kept.ok()) {
        co_return kept.effect() == Effect::kUnknown ? status.with_unknown_effect() : status;
    }
    slice_.shared.instruments.stand_in_writes.add(batch.size());
    for (KeyCall* const call : batch) {
        call->is_stand_in = true;
    }
    co_return Status();
}

void Coordinator::apply_changes(Round& round, Batch batch) {
    const std::uint64_t now_ms = slice_.shared.now_ms();
    round.seen = round.row.highest();
    const bool may_be_behind = is_weak(*batch[0], *slice_.ring());
    const std::uint64_t missed =
        may_be_behind && round.needs_self ? missed_ms(slice_, batch[0]->token, now_ms) : 0;
    // Each level has a line of its own, and only one line may write a share.
    const std::uint64_t life = round.life + life_salt_ + static_cast<std::uint64_t>(round.level);
    for (KeyCall* const call : batch) {
        if (call->wants_previous) {
            show_to(*call, round.row, now_ms);
        }
        // A client can write any time into its session token.
        const Version seen =
            quorum::StampClock::is_far(call->seen, now_ms) ? Version() : call->seen;
        const Version above = std::max({round.row.highest(), seen, slice_.ring()->stamp_floor()});
        const quorum::Writer writer{.stamp = stamp_above(above, now_ms),
                                    .now_ms = now_ms,
                                    .life = life,
                                    .may_be_behind = may_be_behind,
                                    .missed_ms = missed};
        KVSTORE_ASSERT(call->change.has_value());
        quorum::Change change = *call->change;
        if (change.is_span) {
            // While two clocks disagree, a key must not end early by either.
            const std::uint64_t latest_ms = slice_.shared.groups.clock.latest_ms();
            change.end_ms += latest_ms > now_ms + NodeClock::kSkewMsMax ? latest_ms - now_ms : 0;
        }
        call->changed = quorum::apply(change, writer, round.row);
        call->version = session_time(round.row);
        call->head = quorum::session_head(round.row);
        if (call->changed.code == Code::kOk && round.fresh == Version()) {
            round.fresh = writer.stamp.time;
        }
    }
}

// ---- stamps ----

// The ceiling enters the log ahead of the write, and the write does not wait for it.
quorum::Stamp Coordinator::stamp_above(Version above, std::uint64_t now_ms) {
    if (slice_.shared.groups.clock.knows_date()) {
        clock_.correct(now_ms);
    }
    const quorum::Stamp stamp = clock_.next(now_ms, above);
    const Version wanted(clock_.last().milliseconds() + kCeilingMs, 0);
    if (wanted < ceiling_ || wanted.milliseconds() > ceiling_.milliseconds() + (kCeilingMs / 2)) {
        ceiling_ = wanted;
        slice_.store.propose(encode_entry({.kind = Entry::Kind::kCeiling, .number = wanted.raw()}),
                             {});
    }
    return stamp;
}

void Coordinator::note_stamp(Version time) {
    if (time > clock_.last() && (time.milliseconds() == clock_.last().milliseconds() ||
                                 !quorum::StampClock::is_far(time, slice_.shared.now_ms()))) {
        clock_.raise(time);
    }
}

void Coordinator::begin_above(Version ceiling) {
    clock_.raise(planted_bug(bugs::kQuorumStampsFall) ? Version() : ceiling);
}

}  // namespace kvstore::replication::slices
