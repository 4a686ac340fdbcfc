#include "replication/quorum/slice.h"

#include <algorithm>
#include <chrono>
#include <optional>

#include "base/assert.h"
#include "base/log.h"
#include "replication/fenced_replicas.h"
#include "replication/planted_bugs.h"
#include "replication/quorum/additions.h"
#include "replication/quorum/hints.h"
#include "replication/quorum/scan.h"
#include "replication/quorum/slice_host.h"
#include "replication/quorum/slice_id.h"

namespace kvstore::replication::slices {
namespace {

constexpr Duration kUpkeepPause = std::chrono::milliseconds(250);
constexpr Duration kMakingPause = std::chrono::seconds(1);
constexpr Duration kSharingPause = std::chrono::milliseconds(100);
constexpr Duration kReportTimeout = std::chrono::seconds(1);
// Of other nodes, at a time.
constexpr std::size_t kCallsMax = 4096;
// In rounds of upkeep rather than time, since one round may copy a large partition for minutes.
constexpr std::uint64_t kRoundsToHearPeer = 8;
constexpr std::uint64_t kRoundsToStall = 60;

}  // namespace

Slice::Slice(SliceHost& host, Shared& its_shared, ShardId id)
    : shared(its_shared),
      gate(shared.env.scheduler),
      store(shared, id),
      host_(host),
      id_(id),
      wake_(shared.env),
      persisted_at_(now()) {}

void Slice::start() {
    if (const State* const state = store.state()) {
        coordinator.begin_above(state->facts().ceiling);
        follow(state->ring());
    } else {
        note_peer_ring(Epoch());  // it has no rows that could be outdated
    }
    gate.spawn(keep_up());
}

void Slice::refuse(const Status& why) {
    refusal_ = refusal_.ok() ? why : refusal_;
    rounds.advance_all();
    store.refuse();
    wake_.notify();
}

async::Task<Status> Slice::stop() {
    KVSTORE_ASSERT(!refusal_.ok());
    co_await gate.close();
    co_return co_await store.close();
}

// ---- the ring ----

Status Slice::check_serves() const {
    if (!refusal_.ok() || ring_ == nullptr) {
        return refusal_.ok() ? not_ready_status() : refusal_;
    }
    return ring_->is_closed ? closed_status() : Status();
}

void Slice::follow(RingHandle ring) {
    const bool fits = ring->keyspace == keyspace_of(id_) && number_of(id_) < ring->settings.slices;
    if (!fits ||
        (ring_ != nullptr && (ring->epoch <= ring_->epoch || ring->leaf_bits != ring_->leaf_bits ||
                              ring->settings.slices != ring_->settings.slices))) {
        return;
    }
    ring_ = std::move(ring);
    range_ = TokenRange::of_piece(number_of(id_), ring_->slice_bits());
    store.follow(*ring_);
    rounds.advance_all();
    wake_.notify();
}

void Slice::share_ring(NodeId node) {
    auto& [epoch, at] = shared_with_[node];
    if (epoch != ring_->epoch || now() - at >= kSharingPause) {
        epoch = ring_->epoch;
        at = now();
        send(node, {.kind = Message::Kind::kRing, .body = quorum::encode_ring(*ring_)});
    }
}

// ---- other nodes ----

bool Slice::send(NodeId node, Message message) {
    message.slice = id_;
    return shared.peers.send(node, message);
}

void Slice::on_message(NodeId from, const Message& message) {
    if (!refusal_.ok()) {
        return;
    }
    if (message.kind == Message::Kind::kRing) {
        if (Result<RingHandle> ring = quorum::decode_ring(message.body); ring.ok()) {
            follow(*std::move(ring));
        }
    } else if (message.kind != Message::Kind::kAnswer) {
        replica.on_request(from, message);
    } else {
        if (message.verdict == Verdict::kNewerRing) {
            share_ring(from);
        }
        rounds.on_answer(from, message.request, message.verdict, message.body);
    }
}

async::Task<Result<Parcel>> Slice::ask(NodeId node, Parcel question, async::Deadline deadline) {
    KVSTORE_CO_TRY_OK(refusal_);
    if (node == shared.self()) {
        co_return co_await answer(&question);
    }
    question.slice = id_;
    question.newest = ring_->epoch;
    KVSTORE_CO_TRY(Parcel reply,
                   co_await shared.peers.call(node, encode_parcel(question), deadline));
    if (reply.newest != Epoch()) {
        note_peer_ring(reply.newest);
    }
    if (reply.newest < ring_->epoch) {
        share_ring(node);
    }
    if (reply.verdict != Verdict::kDone) {
        co_return not_ready_status();
    }
    co_return reply;
}

void Slice::on_call(NodeId from, Parcel question, rpc::Responder responder) {
    if (!refusal_.ok() || call_count_ >= kCallsMax) {
        responder.fail(not_ready_status());
        return;
    }
    note_peer_ring(question.newest);
    if (question.newest < ring_->epoch) {
        share_ring(from);
    }
    gate.spawn(serve_call(std::move(question), std::move(responder)));
}

async::Task<void> Slice::serve_call(Parcel question, rpc::Responder responder) {
    ++call_count_;
    Result<Parcel> answered = co_await answer(&question);
    --call_count_;
    if (answered.status().code() == Code::kTooLarge) {
        responder.fail(answered.status());
        co_return;
    }
    // A refusal names the ring too, so that the asker can send a newer one.
    Parcel reply = answered.ok() ? *std::move(answered) : Parcel{.verdict = Verdict::kNotReady};
    reply.newest = ring_->epoch;
    responder.answer(encode_parcel(reply));
}

async::Task<Result<Parcel>> Slice::answer(const Parcel* question) {
    using enum Parcel::Kind;
    const auto has_range = [this](TokenRange range) {
        return range_.contains(range);
    };
    const auto has_item = [this](const Item& item) {
        return range_.contains(quorum::token_in(item.place));
    };
    if (!std::ranges::all_of(question->ranges, has_range) ||
        !std::ranges::all_of(question->items, has_item)) {
        co_return malformed_question();
    }
    switch (question->kind) {
        case kSums:
        case kLeaves:
        case kRows: co_return co_await exchange.answer(question);
        case kOffer: co_return co_await answer_offer(this, question);
        case kCopies: co_return co_await answer_copies(this, question);
        case kScan: co_return co_await answer_scan(this, question);
        case kAdd: co_return co_await answer_additions(this, question);
        case kReport: break;
    }
    const auto what = static_cast<Survey>(question->numbers.empty() ? 0 : question->numbers[0]);
    if (what == Survey::kAcceptLoss) {
        log_warning("an operator has accepted the loss of rows that no replica has",
                    {{"keyspace", name_}, {"slice", id_.value()}});
        exchange.accept_loss();
    }
    if (what == Survey::kRepair || what == Survey::kAcceptLoss) {
        exchange.ask_for_repair();
        wake_.notify();
    }
    co_return Parcel{.numbers = encode_report(report(what))};
}

std::vector<NodeId> Slice::readers_by_speed(Token token) {
    std::vector<NodeId> readers = ring_->partition_of(token).readers().nodes;
    std::ranges::sort(readers, {}, [this](NodeId node) {
        return std::pair(shared.peers.is_silent(node, Rounds::kAway),
                         node.value() - shared.self().value());
    });
    return readers;
}

Duration Slice::timeout_at_one(Token token) {
    if (store.holding(token) == Holding::kFull) {
        return Rounds::kAway;
    }
    const bool is_any_there =
        std::ranges::any_of(ring_->partition_of(token).readers().nodes, [this](NodeId node) {
            return node != shared.self() && !shared.peers.is_silent(node, Rounds::kAway);
        });
    return is_any_there ? Rounds::kAway : Duration();
}

// ---- reports ----

quorum::Report Slice::report(Survey what) {
    State* const state = store.state();
    if (state == nullptr) {
        return {};
    }
    const quorum::Ring& ring = *state->ring();
    const State::Facts& facts = state->facts();
    quorum::Report report{.epoch = ring.epoch,
                          .confirmed = exchange.confirmed(),
                          .now_ms = shared.now_ms(),
                          .highest = facts.highest,
                          .rows = facts.rows,
                          .mortal_rows = facts.mortal_rows,
                          .stand_in_rows = facts.stand_in_rows,
                          .repaired_rows = state->repaired_rows(),
                          .open_repairs = exchange.has_open_repair() ? 1U : 0U,
                          .lacks_memory = shared.lacks_memory,
                          .hints = state->hints()};
    for (const TokenRange range : ring.ranges_in(range_)) {
        const State::Held& held = state->held(range.first);
        // A tree that is not built yet equals no other.
        const std::uint64_t doubt = state->is_tree_built ? 0 : shared.self().value();
        report.partitions.push_back(
            {.holding = held.holding,
             .has_copied = held.copied == ring.partition_of(range.first).epoch,
             .sum = what == Survey::kWithSums ? state->tree().sum(range) + doubt : 0});
    }
    return report;
}

async::Task<Surveyed> Slice::survey(std::vector<NodeId> nodes, Survey what) {
    Surveyed surveyed;
    async::Gate asking(shared.env.scheduler);
    for (const NodeId node : nodes) {
        asking.spawn(ask_for_report(node, what, &surveyed.reports));
    }
    co_await asking.close();
    surveyed.ring = ring_;
    co_return surveyed;
}

async::Task<void> Slice::ask_for_report(NodeId node, Survey what, quorum::Reports* reports) {
    Parcel question{.kind = Parcel::Kind::kReport, .numbers = {static_cast<std::uint64_t>(what)}};
    const Result<Parcel> reply = co_await ask(node, std::move(question), shared.in(kReportTimeout));
    if (auto told = reply.ok() ? decode_report(reply->numbers) : std::nullopt) {
        reports->emplace(node, *std::move(told));
    }
}

std::size_t Slice::unfilled_count() {
    return static_cast<std::size_t>(
        std::ranges::count_if(ring_->ranges_in(range_), [this](TokenRange range) {
            return ring_->partition_of(range.first).readers().contains(shared.self()) &&
                   store.holding(range.first) != Holding::kFull;
        }));
}

bool Slice::is_refilling() {
    const quorum::Member* const self = ring_->find_member(shared.self());
    const std::size_t unfilled = unfilled_count();
    const bool is_stalled = unfilled == last_unfilled_count_ && idle_round_count_ >= kRoundsToStall;
    if (self == nullptr || ring_->members.size() == 1 || is_stalled ||
        planted_bug(bugs::kQuorumReadyWhileUnfilled)) {
        return false;
    }
    const State* const state = store.state();
    if (state == nullptr) {
        // The creation of a keyspace must not make all nodes unready at once.
        return unfilled > 0 && self->has_slices && store.should_make(*ring_);
    }
    // Only a newer ring tells a returning node that it has missed a mark.
    const bool may_lack_ring = first_peer_ring_ ? state->ring()->epoch < *first_peer_ring_
                                                : idle_round_count_ < kRoundsToHearPeer;
    return unfilled > 0 || may_lack_ring;
}

// ---- upkeep ----

void Slice::note_progress() {
    const std::size_t unfilled = ring_ != nullptr ? unfilled_count() : 0;
    const bool has_changed = std::exchange(last_unfilled_count_, unfilled) != unfilled;
    idle_round_count_ = has_changed ? 0 : idle_round_count_ + 1;
}

void Slice::send_back(KeyCall& call) {
    host_.send_back(call);
}

async::Task<bool> Slice::set_holding(Epoch epoch,
                                     Token token,
                                     Holding holding,
                                     std::uint64_t life) {
    return store.apply({.kind = Entry::Kind::kHolding,
                        .epoch = epoch,
                        .number = life,
                        .place = quorum::place_of(token),
                        .row = Bytes(1, static_cast<char>(holding))});
}

// Ends early for a new ring or a stop.
async::Task<void> Slice::rest_until(MonotonicTime end) {
    if (refusal_.ok() && now() < end) {
        co_await wake_.wait(end - now());
    }
}

async::Task<void> Slice::pace(MonotonicTime began, std::size_t bytes) {
    const std::uint64_t rate = shared.settings.quorum.repair_bytes_per_second;
    const std::uint64_t span_us = rate == 0 ? 0 : bytes * ring_->settings.slices * 1'000'000 / rate;
    return rest_until(began + std::chrono::microseconds(span_us));
}

// One job after the other, so none goes on over a store that was recreated.
async::Task<void> Slice::keep_up() {
    while (refusal_.ok()) {
        store.fail(std::exchange(failure_, Status()));
        if (ring_ != nullptr && !ring_->is_closed && !name_.empty() &&
            (store.should_make(*ring_) || (exchange.accepts_loss() && is_damage(store.health())))) {
            exchange.forget_confirmation();
            co_await store.make(ring_, name_);
        }
        if (std::exchange(should_give_up_log_, false) && !store.health().ok()) {
            co_await store.give_up_log();
        }
        co_await do_upkeep();
        note_progress();
        co_await rest_until(now() + (store.health().ok() ? kUpkeepPause : kMakingPause));
    }
}

async::Task<void> Slice::do_upkeep() {
    // A node that was removed keeps what it has, for people.
    const auto may_work = [this] {
        return check_serves().ok() && store.state() != nullptr &&
               ring_->find_member(shared.self()) != nullptr;
    };
    if (ring_ != nullptr) {
        store.follow(*ring_);
    }
    if (may_work()) {
        static_cast<void>(co_await sweeper_.run());
    }
    if (may_work()) {
        co_await deliver_hints(this);
    }
    if (may_work()) {
        co_await exchange.run();
    }
}

void Slice::tend() {
    store.tend();
    if (ring_ != nullptr) {
        store.follow(*ring_);
    }
    const Duration interval = shared.settings.snapshot_interval;
    if (interval > Duration() && now() - persisted_at_ >= interval) {
        gate.spawn(persist());
    }
}

void Slice::shorten_log(bool is_very_long) {
    gate.spawn(persist());
    // The entries of a slice that does not serve are kept, but not at any price.
    should_give_up_log_ = is_very_long && !store.is_unmade() && ring_ != nullptr &&
                          std::ranges::all_of(ring_->partitions, [](const auto& partition) {
                              return partition.replicas.size() > 1;
                          });
}

async::Task<void> Slice::persist() {
    if (!store.health().ok() || std::exchange(is_persisting_, true)) {
        co_return;
    }
    const Status persisted = co_await store.care(Store::Care::kPersist);
    if (!persisted.ok()) {
        log_warning("a quorum keyspace could not be flushed to its files; the log keeps its rows",
                    {{"slice", id_.value()}, {"reason", persisted.to_string()}});
    }
    persisted_at_ = now();
    is_persisting_ = false;
}

}  // namespace kvstore::replication::slices
