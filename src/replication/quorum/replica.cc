#include "replication/quorum/replica.h"

#include <utility>

#include "replication/quorum/slice.h"

namespace kvstore::replication::slices {
namespace {

constexpr std::size_t kLoadsMax = 1024;

Verdict judge_epoch(Epoch own, Epoch asked) {
    if (quorum::serves(own, asked)) {
        return Verdict::kDone;
    }
    return own > asked ? Verdict::kOlderRing : Verdict::kNewerRing;
}

// A put or an addition does. A delete, a new expiry time and a read repair do not.
bool brings_new_value(const Entry& entry, const Row& row) {
    return (row.has_value || !row.shares.empty()) && row.version() > Version(entry.number);
}

}  // namespace

void Replica::on_request(NodeId from, const Message& message) {
    if (message.kind == Message::Kind::kLook) {
        Row row;
        const std::optional<Look> asked = decode_look(message.body);
        if (const auto verdict = asked ? look(from, message.request, *asked, row) : std::nullopt) {
            answer_look(from, message.request, *verdict, row);
        }
        return;
    }
    const std::optional<Entry> entry = decode_entry(message.body);
    const std::optional<Row> row = entry ? quorum::decode_row(entry->row) : std::nullopt;
    if (!entry || !row || entry->kind != Entry::Kind::kWrite) {
        return;
    }
    slice_.coordinator.note_stamp(row->highest());
    // This spares the log. The verdict that counts is that of the state, in the log's order.
    Verdict verdict = judge_epoch(slice_.ring()->partition_of(quorum::token_in(entry->place)).epoch,
                                  entry->epoch);
    if (verdict == Verdict::kDone && slice_.is_memory_full() && brings_new_value(*entry, *row)) {
        verdict = Verdict::kMemoryFull;
    }
    verdict = verdict == Verdict::kDone ? write(from, message) : verdict;
    if (verdict != Verdict::kDone) {
        answer(from, message.request, verdict);
    }
}

Verdict Replica::write(NodeId from, const Message& message) {
    return slice_.store.propose(Bytes(message.body),
                                [this, from, request = message.request](Verdict verdict) {
                                    answer(from, request, verdict);
                                });
}

Verdict Replica::judge_read(TokenRange range, Epoch epoch) {
    const State* const state = slice_.store.state();
    if (state == nullptr || !slice_.range().contains(range)) {
        return Verdict::kNotReady;
    }
    const quorum::Ring& ring = *state->ring();
    if (const Verdict verdict = judge_epoch(ring.epoch_of(range), epoch);
        verdict != Verdict::kDone) {
        return verdict;
    }
    const unsigned bits = ring.partition_bits();
    for (std::size_t partition = quorum::piece_of(range.first, bits);
         partition <= quorum::piece_of(range.last, bits);
         ++partition) {
        if (!quorum::answers_reads(
                state->held(TokenRange::of_piece(partition, bits).first).holding)) {
            return Verdict::kNotReady;
        }
    }
    return Verdict::kDone;
}

std::optional<Verdict> Replica::look(NodeId from,
                                     std::uint64_t request,
                                     const Look& look,
                                     Row& row) {
    const Token token = quorum::token_in(look.place);
    if (const Verdict verdict = judge_read({.first = token, .last = token}, look.epoch);
        verdict != Verdict::kDone) {
        return verdict;
    }
    ByteView stored;
    switch (slice_.store.find(look.place, &stored)) {
        case storage::Lookup::kFound: return show(look, stored, row);
        case storage::Lookup::kAbsent: return Verdict::kDone;
        case storage::Lookup::kMustWait: break;
    }
    if (load_count_ >= kLoadsMax ||
        !slice_.gate.spawn(load(from, request, look, Bytes(look.place)))) {
        return Verdict::kNotReady;
    }
    return std::nullopt;
}

Verdict Replica::show(const Look& look, ByteView stored, Row& row) {
    std::optional<Row> decoded = quorum::decode_row(stored);
    if (!decoded) {
        slice_.fail_soon(unreadable("a row"));
        return Verdict::kNotReady;
    }
    row = *std::move(decoded);
    quorum::trim(row, slice_.store.state()->ring()->floor);
    if (row.value.empty() || (look.wants_value && quorum::head_digest(row) != look.unless)) {
        return Verdict::kDone;
    }
    row.value = {};
    return Verdict::kHead;
}

async::Task<void> Replica::load(NodeId from, std::uint64_t request, Look look, Bytes place) {
    look.place = place;
    ++load_count_;
    co_await async::yield(slice_.shared.env.scheduler);  // the asker may be inside its round
    const Result<Bytes> stored = co_await slice_.store.load(storage::Table::kCurrent, place);
    --load_count_;
    const Token token = quorum::token_in(place);
    Verdict verdict =
        stored.ok() ? judge_read({.first = token, .last = token}, look.epoch) : Verdict::kNotReady;
    Row row;
    if (verdict == Verdict::kDone && !stored->empty()) {
        verdict = show(look, *stored, row);
    }
    answer_look(from, request, verdict, row);
}

void Replica::answer_look(NodeId to, std::uint64_t request, Verdict verdict, const Row& row) {
    answer(to, request, verdict, row.is_absent() ? Bytes() : quorum::encode_row(row));
}

void Replica::answer(NodeId to, std::uint64_t request, Verdict verdict, ByteView row) {
    if (to == slice_.shared.self()) {
        slice_.rounds.on_answer(to, request, verdict, row);
        return;
    }
    if (verdict == Verdict::kOlderRing) {
        slice_.share_ring(to);
    }
    slice_.send(
        to, {.kind = Message::Kind::kAnswer, .verdict = verdict, .request = request, .body = row});
}

}  // namespace kvstore::replication::slices
