#include "replication/quorum/rounds.h"

#include <algorithm>

#include "base/assert.h"
#include "base/coding.h"
#include "replication/quorum/slice.h"

namespace kvstore::replication::slices {
namespace {

using quorum::Wanted;

constexpr unsigned kIndexBits = 16;
constexpr std::uint64_t kIndexMask = (1U << kIndexBits) - 1;
constexpr Duration kRoundTick = std::chrono::milliseconds(10);
// After this time a look goes to all replicas.
constexpr Duration kHedge = std::chrono::milliseconds(20);
// An unanswered message is sent again after this time, and later for each of its bytes.
constexpr Duration kResend = std::chrono::seconds(1);
constexpr Duration kResendPerByte = std::chrono::nanoseconds(200);
// A request waits so long for a connection that has just broken.
constexpr Duration kReconnect = std::chrono::seconds(1);
// Beyond it, looks that have no value yet wait.
constexpr std::size_t kHeldBytesMax = 32U << 20U;
constexpr unsigned kDoublingsMax = 7;

}  // namespace

Round::~Round() {
    if (held_bytes_ != nullptr) {
        *held_bytes_ -= value_.size();
    }
}

void Round::merge(const Row& other) {
    if (quorum::merge(row, other) && row.value.data() != value_.data()) {
        *held_bytes_ += row.value.size() - value_.size();
        value_.assign(row.value);
        row.value = value_;
    }
}

bool Round::is_new_enough() const {
    const quorum::Floor& floor = ring_->floor;
    if (seen > std::max(session_time(row), floor.flush) &&
        seen.milliseconds() > floor.gc_watermark_ms) {
        return false;
    }
    return seen_head.empty() ||
           quorum::covers(row, quorum::decode_row(seen_head).value_or(Row()), floor);
}

Round::Slot* Round::find(NodeId node) {
    for (Slot& slot : slots()) {
        if (slot.node == node) {
            return &slot;
        }
    }
    return nullptr;
}

std::string too_few_text(const quorum::Tally& tally, Wanted level) {
    return std::to_string(tally.answered) + " of " + std::to_string(tally.replicas) +
           " replicas responded, " + std::to_string(tally.needed) +
           (tally.needed == 1 ? " is needed" : " are needed") +
           (level != Wanted::kOne && tally.answered > 0
                ? "; consistency level `one` is still available"
                : "");
}

Rounds::Rounds(Slice& slice)
    : slice_(slice), serial_(slice.shared.env.entropy.next()), timer_(slice.shared.env.clock) {}

Rounds::Awaiter Rounds::run(Round& round, Round::Kind kind) {
    if (free_.empty()) {
        KVSTORE_ASSERT(running_.size() < kIndexMask);
        free_.push_back(running_.size());
        running_.push_back(nullptr);
    }
    round.request_ = free_.back();
    free_.pop_back();
    running_[round.request_] = &round;
    round.kind_ = kind;
    round.held_bytes_ = &held_bytes_;
    round.outcome_.reset();
    round.waiter_ = nullptr;
    round.began_ = slice_.now();
    begin(round);
    advance(round);
    keep_ticking();
    return {round};
}

void Rounds::keep_ticking() {
    if (!timer_.is_running() && free_.size() < running_.size()) {
        timer_.start(slice_.now() + kRoundTick, [this] { advance_all(); });
    }
}

void Rounds::advance_all() {
    for (Round* const round : running_) {
        if (round != nullptr) {
            advance(*round);
        }
    }
    keep_ticking();
}

// The replica here comes first, then those behind it in the order of ids.
void Rounds::begin(Round& round) {
    const NodeId self = slice_.shared.self();
    round.request_ = (++serial_ << kIndexBits) | (round.request_ & kIndexMask);
    if (round.ring_ != slice_.ring()) {
        round.ring_ = slice_.ring();
        round.partition_ = &round.ring_->partition_of(quorum::token_in(round.place));
    }
    round.slot_count_ = 0;
    round.entry_.clear();
    const auto add = [&round](std::span<const NodeId> nodes) {
        for (const NodeId node : nodes) {
            if (round.find(node) == nullptr) {
                round.slots_.at(round.slot_count_++) = {.node = node, .at = {}};
            }
        }
    };
    if (round.kind_ == Round::Kind::kLook) {
        round.row = Row();
        const std::span<const NodeId> readers = round.partition_->readers().nodes;
        add({std::ranges::lower_bound(readers, self), readers.end()});
        add(readers);
    } else if (round.kind_ == Round::Kind::kWrite) {
        add(round.partition_->replicas.nodes);
        add(round.partition_->next.nodes);
    } else {
        add({&self, 1});
    }
}

Status Rounds::check_ring(Round& round) {
    KVSTORE_TRY_OK(slice_.check_serves());
    const RingHandle& ring = slice_.ring();
    if (round.ring_ != ring &&
        ring->partition_of(quorum::token_in(round.place)).epoch != round.partition_->epoch) {
        begin(round);
    }
    const bool is_fenced = round.fresh != Version() && round.fresh.milliseconds() <= ring->fence_ms;
    const bool has_moved =
        round.needs_self && !round.is_kept_here && round.find(slice_.shared.self()) == nullptr;
    round.is_outdated = is_fenced || has_moved;
    return round.is_outdated ? Status(Code::kUnavailable, "the ring has changed; try again")
                             : Status();
}

void Rounds::advance(Round& round) {
    if (const Status usable = check_ring(round); !usable.ok()) {
        finish(round, usable);
        return;
    }
    // Also with enough answers: a replica may have forgotten one that is so old.
    if (round.deadline.has_passed(slice_.now())) {
        finish(round, failure_of(round));
        return;
    }
    if (!is_done(round)) {
        for (Slot& slot : round.slots()) {
            revise(round, slot);
        }
        if (round.kind_ == Round::Kind::kLook) {
            send_looks(round);
        } else {
            send_writes(round);
        }
        if (!is_done(round)) {
            if (is_hopeless(round)) {
                finish(round, failure_of(round));
            }
            return;
        }
    }
    if (round.kind_ == Round::Kind::kLook && round.wants_value) {
        const std::uint64_t newest = quorum::head_digest(round.row);
        round.is_settled = round.row.is_absent() ||
                           quorum::is_settled(*round.partition_, round.level, [&](NodeId node) {
                               const Slot* const slot = round.find(node);
                               return slot != nullptr && slot->state == Slot::State::kAnswered &&
                                      slot->digest == newest;
                           });
    }
    finish(round, Status());
}

void Rounds::revise(Round& round, Slot& slot) {
    const MonotonicTime now = slice_.now();
    if (slot.state == Slot::State::kAsked && slot.node != slice_.shared.self() && slot.at != now) {
        const auto bytes = static_cast<Duration::rep>(round.entry_.size());
        if (now - slot.at > kResend + (bytes * kResendPerByte) ||
            slice_.shared.peers.changed_at(slot.node) > slot.at) {
            slot.state = Slot::State::kDue;
        }
    } else if (slot.state == Slot::State::kParked) {
        const bool may_come = std::ranges::any_of(round.slots(), [now](const Slot& other) {
            return other.state == Slot::State::kAsked && !other.is_brief && now - other.at < kHedge;
        });
        if (slot.digest == quorum::head_digest(round.row)) {
            slot.state = Slot::State::kAnswered;
        } else if (!may_come) {
            slot.state = Slot::State::kDue;
        }
    }
}

// ---- sending ----

// A replica asks as few others as it needs. Another node asks all, and one of them for the value.
void Rounds::send_looks(Round& round) {
    const NodeId self = slice_.shared.self();
    const MonotonicTime now = slice_.now();
    const bool asks_all = now - round.began_ > kHedge ||
                          (round.level != Wanted::kOne && round.slots().front().node != self);
    const auto needs_more = [&] {
        const auto is_in = [](const Slot& slot) {
            return slot.state == Slot::State::kAnswered;
        };
        const auto is_coming = [](const Slot& slot) {
            return slot.state != Slot::State::kDue;
        };
        return !is_done(round) && (asks_all || !tally(round, is_coming).is_enough() ||
                                   tally(round, is_in).is_enough());
    };
    for (const bool takes_slow : {false, true}) {
        for (Slot& slot : round.slots()) {
            if (slot.state != Slot::State::kDue || slot.at > now) {
                continue;
            }
            if (!needs_more()) {
                return;
            }
            if (takes_slow || slot.node == self ||
                !slice_.shared.peers.is_silent(slot.node, kHedge)) {
                send_look(round, slot);
            }
        }
    }
}

void Rounds::send_look(Round& round, Slot& slot) {
    slot.is_brief = round.wants_value && slot.try_count == 0 &&
                    std::ranges::any_of(round.slots(), [](const Slot& other) {
                        return other.state == Slot::State::kAsked && !other.is_brief;
                    });
    slot.state = Slot::State::kAsked;
    slot.at = slice_.now();
    const Look look{.epoch = round.partition_->epoch,
                    .unless = round.wants_value ? quorum::head_digest(round.row) : 0,
                    .wants_value = round.wants_value && !slot.is_brief,
                    .place = round.place};
    if (slot.node == slice_.shared.self()) {
        Row row;
        if (const auto verdict = slice_.replica.look(slot.node, round.request_, look, row)) {
            take(round, slot, *verdict, row);
        }
        return;
    }
    scratch_.clear();
    put_look(scratch_, look);
    if (!slice_.send(slot.node, {.request = round.request_, .body = scratch_})) {
        take(round, slot, Verdict::kNotReady, Row());
    }
}

void Rounds::encode_write(Round& round) {
    constexpr std::size_t kUsualHeadBytes = 48;
    Bytes away;
    for (const Slot& slot : round.slots()) {
        if (slot.node != slice_.shared.self() && slice_.shared.peers.is_silent(slot.node, kAway)) {
            put_varint(away, slot.node.value());
        }
    }
    const bool is_stand_in = round.kind_ == Round::Kind::kStandIn;
    round.entry_.reserve(kUsualHeadBytes + round.place.size() + round.row.value.size());
    put_entry(round.entry_,
              {.kind = is_stand_in ? Entry::Kind::kStandIn : Entry::Kind::kWrite,
               .epoch = round.partition_->epoch,
               .number = (is_stand_in ? round.fresh : round.seen).raw(),
               .nodes = away,
               .place = round.place});
    quorum::put_head(round.entry_, round.row);
    round.entry_.append(round.row.value);
}

void Rounds::send_writes(Round& round) {
    const NodeId self = slice_.shared.self();
    if (round.entry_.empty()) {
        // A write that cannot succeed is not begun, so that it fails without effect.
        const auto is_reachable = [&](const Slot& slot) {
            return slot.node == self || slice_.shared.peers.is_connected(slot.node);
        };
        if (!tally(round, is_reachable).is_enough()) {
            return;
        }
        encode_write(round);
    }
    const Message message{
        .kind = Message::Kind::kWrite, .request = round.request_, .body = round.entry_};
    for (Slot& slot : round.slots()) {
        if (slot.state != Slot::State::kDue || slot.at > slice_.now() ||
            (round.needs_self && !round.is_kept_here && slot.node != self)) {
            continue;
        }
        slot.state = Slot::State::kAsked;
        slot.at = slice_.now();
        ++round.unrefused_count_;
        Verdict sent = Verdict::kDone;
        if (slot.node == self) {
            sent = slice_.replica.write(self, message);
        } else if (!slice_.send(slot.node, message)) {
            sent = Verdict::kNotReady;
        }
        if (sent != Verdict::kDone) {
            take(round, slot, sent, Row());
        }
    }
}

// ---- answers ----

void Rounds::on_answer(NodeId from, std::uint64_t request, Verdict verdict, ByteView row) {
    const std::size_t index = request & kIndexMask;
    Round* const round = index < running_.size() ? running_[index] : nullptr;
    Slot* const slot = round != nullptr && round->request_ == request ? round->find(from) : nullptr;
    const std::optional<Row> decoded = row.empty() ? Row() : quorum::decode_row(row);
    if (slot == nullptr || slot->state == Slot::State::kAnswered || !decoded) {
        return;
    }
    const bool was_held_back = round->needs_self && !round->is_kept_here;
    take(*round, *slot, verdict, *decoded);
    if (was_held_back && round->is_kept_here) {
        send_writes(*round);  // also where this answer is enough
    }
    advance(*round);
}

void Rounds::take(Round& round, Slot& slot, Verdict verdict, const Row& row) {
    const bool is_self = slot.node == slice_.shared.self();
    slot.verdict = verdict;
    slot.try_count = static_cast<std::uint8_t>(std::min(slot.try_count + 1U, kDoublingsMax));
    if (round.kind_ != Round::Kind::kLook) {
        const bool is_taken = verdict == Verdict::kDone || verdict == Verdict::kUncounted;
        round.is_kept_here = round.is_kept_here || (is_taken && is_self);
        round.unrefused_count_ -= is_taken || verdict == Verdict::kUnknown ? 0 : 1;
        if (verdict == Verdict::kDone || (is_taken && round.level == Wanted::kOne)) {
            slot.state = Slot::State::kAnswered;
            return;
        }
    } else if (const bool has_room =
                   held_bytes_ < kHeldBytesMax || row.value.empty() || !round.value_.empty();
               has_room && (verdict == Verdict::kDone || verdict == Verdict::kHead)) {
        // The answer says what it is, since it may be to an earlier question of this round.
        const bool lacks_value =
            verdict == Verdict::kHead && round.wants_value && row.stamp > round.row.stamp;
        slot.state = lacks_value ? Slot::State::kParked : Slot::State::kAnswered;
        slot.digest = quorum::head_digest(row);
        if (!lacks_value) {
            round.merge(row);
        }
        if (is_self && round.needs_self) {
            round.life = slice_.store.state()->held(quorum::token_in(round.place)).life;
        }
        return;
    }
    slot.state = Slot::State::kDue;
    slot.at = slice_.now() + std::chrono::milliseconds(1U << slot.try_count);
}

// ---- the end ----

template <typename Test>
quorum::Tally Rounds::tally(Round& round, Test test) {
    const auto has = [&round, &test](NodeId node) {
        return test(*round.find(node));
    };
    switch (round.kind_) {
        case Round::Kind::kLook: return quorum::tally_read(*round.partition_, round.level, has);
        case Round::Kind::kWrite: return quorum::tally_write(*round.partition_, round.level, has);
        case Round::Kind::kStandIn: break;
    }
    return {.answered = test(round.slots().front()) ? 1U : 0U, .needed = 1, .replicas = 1};
}

bool Rounds::is_done(Round& round) const {
    const auto is_in = [](const Slot& slot) {
        return slot.state == Slot::State::kAnswered;
    };
    if (!tally(round, is_in).is_enough()) {
        return false;
    }
    if (round.kind_ != Round::Kind::kLook) {
        return true;
    }
    return round.is_new_enough() && (!round.needs_self || is_in(*round.find(slice_.shared.self())));
}

bool Rounds::may_answer(const Round& round, const Slot& slot) const {
    Peers& peers = slice_.shared.peers;
    if (slot.state == Slot::State::kAnswered) {
        return true;
    }
    if (slot.verdict == Verdict::kDiskFull || slot.verdict == Verdict::kMemoryFull) {
        return false;
    }
    if (slot.node == slice_.shared.self()) {
        return slice_.store.health().ok() || slice_.store.is_unmade();
    }
    if (round.level == Wanted::kOne && round.kind_ == Round::Kind::kWrite) {
        return !peers.is_silent(slot.node, kAway);
    }
    return peers.is_connected(slot.node) || slice_.now() - peers.changed_at(slot.node) < kReconnect;
}

// It first hears those that were asked, so that the words of the failure are true.
bool Rounds::is_hopeless(Round& round) const {
    bool has_more = false;
    for (const Slot& slot : round.slots()) {
        if (slot.state != Slot::State::kAnswered && may_answer(round, slot)) {
            if (slot.state == Slot::State::kAsked) {
                return false;
            }
            has_more = true;
        }
    }
    return !has_more ||
           !tally(round, [&](const Slot& slot) { return may_answer(round, slot); }).is_enough();
}

Status Rounds::failure_of(Round& round) const {
    const bool is_look = round.kind_ == Round::Kind::kLook;
    const quorum::Tally got = tally(round, [&](const Slot& slot) {
        const bool is_unsent = !is_look && round.entry_.empty();
        return is_unsent ? may_answer(round, slot) : slot.state >= Slot::State::kParked;
    });
    if (got.is_enough()) {
        return {Code::kUnavailable,
                is_look && !round.is_new_enough()
                    ? "no reachable replica has the version of the key that this session has seen"
                    : "the replicas did not respond in time"};
    }
    const std::string text = too_few_text(got, round.level);
    const auto slots = round.slots();
    if (const auto full = std::ranges::find(slots, Verdict::kMemoryFull, &Slot::verdict);
        full != slots.end()) {
        return replica_memory_full_status(full->node);
    }
    if (std::ranges::find(slots, Verdict::kDiskFull, &Slot::verdict) != slots.end()) {
        return {Code::kDiskFull, "the disk of a replica is full: " + text};
    }
    const Status& health = slice_.store.health();
    if (!health.ok() && round.find(slice_.shared.self()) != nullptr) {
        return {Code::kUnavailable, text + "; on this node: " + std::string(health.message())};
    }
    return {Code::kUnavailable, text};
}

void Rounds::finish(Round& round, const Status& outcome) {
    const std::size_t index = round.request_ & kIndexMask;
    KVSTORE_ASSERT(running_[index] == &round);
    running_[index] = nullptr;
    free_.push_back(index);
    const bool may_be_done =
        !outcome.ok() && round.unrefused_count_ > 0 && round.fresh != Version();
    round.outcome_ = may_be_done ? outcome.with_unknown_effect() : outcome;
    if (round.waiter_) {
        slice_.shared.env.scheduler.post([waiter = round.waiter_] { waiter.resume(); });
    }
}

}  // namespace kvstore::replication::slices
