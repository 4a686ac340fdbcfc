#include "replication/quorum/additions.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "base/coding.h"
#include "env/core_link.h"
#include "replication/quorum/slice.h"

namespace kvstore::replication::slices {
namespace {

constexpr std::size_t kFirstDelta = 2;
constexpr Duration kForwardPause = std::chrono::milliseconds(20);

class ForwardedCall final : public KeyCall {
public:
    virtual ~ForwardedCall() = default;
    void on_done() override { open->leave(); }

    async::Gate* open = nullptr;
};

void take_outcome(ByteView outcome, KeyCall& call) {
    Decoder from(outcome);
    if (from.varint() != 0) {
        call.status = env::take_status(from);
        return;
    }
    call.changed = {.code = std::min(from.fixed<Code>(), Code::kInternal),
                    .was_live = from.varint() != 0,
                    .sum = from.fixed<std::int64_t>()};
    call.version = Version(from.varint());
    call.head = from.rest();
}

Bytes encode_outcome(const KeyCall& call) {
    Bytes to;
    put_varint(to, call.status.ok() ? 0 : 1);
    if (!call.status.ok()) {
        env::put_status(to, call.status);
        return to;
    }
    put_fixed(to, call.changed.code);
    put_varint(to, call.changed.was_live ? 1 : 0);
    put_fixed(to, call.changed.sum);
    put_varint(to, call.version.raw());
    to.append(call.head);
    return to;
}

}  // namespace

async::Task<Status> forward_additions(Slice* slice,
                                      ByteView place,
                                      std::span<KeyCall* const> calls,
                                      async::Deadline deadline) {
    KVSTORE_CO_TRY_OK(slice->check_serves());
    Parcel question{.kind = Parcel::Kind::kAdd,
                    .numbers = {static_cast<std::uint64_t>(calls[0]->level), 0},
                    .items = {{.place = Bytes(place)}}};
    for (const KeyCall* const call : calls) {
        question.numbers[1] = std::max(question.numbers[1], call->seen.raw());
        quorum::merge_heads(question.items[0].row, call->seen_head);
        question.numbers.push_back(zigzag_encode(call->change.value_or(quorum::Change()).delta));
    }
    const std::vector<NodeId> replicas = slice->readers_by_speed(calls[0]->token);
    bool is_any_there = false;
    for (const NodeId holder : replicas) {
        is_any_there = is_any_there || slice->shared.peers.is_connected(holder);
        if (holder == slice->shared.self()) {
            continue;
        }
        const Result<Parcel> reply = co_await slice->ask(holder, question, deadline);
        if (reply.status().effect() == Effect::kUnknown) {
            co_return reply.status();
        }
        if (reply.ok() && reply->items.size() == calls.size()) {
            for (std::size_t i = 0; i < calls.size(); ++i) {
                take_outcome(reply->items[i].row, *calls[i]);
            }
            co_return Status();
        }
    }
    co_await slice->shared.env.clock.sleep(kForwardPause);
    const bool goes_on = is_any_there && !deadline.has_passed(slice->now());
    co_return Status(goes_on ? Code::kNotLeader : Code::kUnavailable,
                     "0 of " + std::to_string(replicas.size()) +
                         " replicas responded, and only a replica can add to a counter");
}

async::Task<Result<Parcel>> answer_additions(Slice* slice, const Parcel* question) {
    const std::vector<std::uint64_t>& numbers = question->numbers;
    if (question->items.size() != 1 || numbers.size() <= kFirstDelta ||
        numbers.size() > kFirstDelta + kPageRows ||
        numbers[0] > static_cast<std::uint64_t>(quorum::Wanted::kAll)) {
        co_return malformed_question();
    }
    const ByteView place = question->items[0].place;
    std::vector<ForwardedCall> calls(numbers.size() - kFirstDelta);
    async::Gate open(slice->shared.env.scheduler);
    for (std::size_t i = 0; i < calls.size() && open.try_enter(); ++i) {
        ForwardedCall& call = calls[i];
        call.open = &open;
        call.token = quorum::token_in(place);
        call.key = place.substr(quorum::kTokenSize);
        call.change = {.kind = quorum::ChangeKind::kAdd,
                       .delta = zigzag_decode(numbers[kFirstDelta + i])};
        call.level = static_cast<quorum::Wanted>(numbers[0]);
        call.seen = Version(numbers[1]);
        call.seen_head = question->items[0].row;
        call.was_forwarded = true;
        call.deadline = slice->shared.in(kRequestTimeout);
        call.origin = slice->shared.env.cores.self();
        slice->coordinator.submit(call);
    }
    co_await open.close();
    if (std::ranges::all_of(
            calls, [](const KeyCall& call) { return call.status.code() == Code::kNotLeader; })) {
        co_return calls[0].status;
    }
    Parcel reply;
    for (const KeyCall& call : calls) {
        reply.items.push_back({.place = quorum::place_of(call.token), .row = encode_outcome(call)});
    }
    co_return reply;
}

}  // namespace kvstore::replication::slices
