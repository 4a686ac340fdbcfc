#include "mvcc/ledger/verdicts.h"

#include <utility>

#include "base/coding.h"
#include "mvcc/planted_bugs.h"

namespace kvstore::mvcc {
namespace {

Bytes verdict_name(txn::Id id) {
    Bytes name;
    txn::put_id(name, id);
    return name;
}

}  // namespace

const Verdict* Verdicts::find(txn::Id id) const {
    const auto found = verdicts_.find(id);
    return found != verdicts_.end() ? &found->second : nullptr;
}

bool Verdicts::is_below_floor(txn::Id id) const {
    const auto floor = floors_.find(id.coordinator);
    return floor != floors_.end() && id.number < floor->second;
}

std::vector<txn::Id> Verdicts::find_old(std::uint64_t now_ms) const {
    std::vector<txn::Id> floors;
    for (const auto& [coordinator, floor] : floors_) {
        std::uint64_t raised = floor;
        for (auto at = verdicts_.lower_bound({.coordinator = coordinator, .number = floor});
             at != verdicts_.end() && at->first.coordinator == coordinator &&
             at->second.at_ms + kKeptMs <= now_ms;
             ++at) {
            raised = at->first.number + 1;
        }
        if (raised > floor) {
            floors.push_back({.coordinator = coordinator, .number = raised});
        }
    }
    return floors;
}

void Verdicts::store(txn::Id id, const Verdict& verdict) {
    Bytes value;
    put_fixed(value, verdict.kind);
    put_varint(value, verdict.at_ms);
    put_varint(value, verdict.revision.value());
    put_length_prefixed(value, verdict.mark);
    value.append(verdict.outcome);
    rows_.put(RowKind::kVerdict, verdict_name(id), value);
}

void Verdicts::add(txn::Id id, Verdict verdict) {
    if (verdict.kind == Verdict::Kind::kUnsettled) {
        unsettled_.insert(id);
    }
    floors_.try_emplace(id.coordinator);
    store(id, verdict);
    verdicts_.emplace(id, std::move(verdict));
}

Verdicts::Map::iterator Verdicts::forget(Map::iterator at) {
    rows_.erase(RowKind::kVerdict, verdict_name(at->first));
    unsettled_.erase(at->first);
    return verdicts_.erase(at);
}

void Verdicts::note_settled(txn::Id id) {
    if (unsettled_.erase(id) == 0) {
        return;
    }
    const auto found = verdicts_.find(id);
    if (is_below_floor(id)) {
        forget(found);
        return;
    }
    found->second.kind = Verdict::Kind::kCommitted;
    store(id, found->second);
}

void Verdicts::raise_floor(txn::Id floor) {
    std::uint64_t& known = floors_[floor.coordinator];
    if (floor.number <= known) {
        return;
    }
    auto at = verdicts_.lower_bound({.coordinator = floor.coordinator, .number = known});
    while (at != verdicts_.end() && at->first < floor) {
        const bool stays = at->second.kind == Verdict::Kind::kUnsettled &&
                           !planted_bug(bugs::kTxnForgetsDecisionEarly);
        at = stays ? std::next(at) : forget(at);
    }
    known = floor.number;
    Bytes name;
    put_big_endian64(name, floor.coordinator);
    Bytes value;
    put_varint(value, known);
    rows_.put(RowKind::kFloor, name, value);
}

bool Verdicts::load_floor(ByteView name, ByteView value) {
    Decoder named(name);
    Decoder from(value);
    floors_[named.big_endian64()] = from.varint();
    return named.at_end() && from.at_end();
}

bool Verdicts::load(ByteView name, ByteView value) {
    Decoder named(name);
    const txn::Id id = txn::take_id(named);
    Decoder from(value);
    Verdict& verdict = verdicts_[id];
    verdict.kind = from.fixed<Verdict::Kind>();
    verdict.at_ms = from.varint();
    verdict.revision = Revision(from.varint());
    verdict.mark = from.length_prefixed();
    verdict.outcome = from.rest();
    if (verdict.kind == Verdict::Kind::kUnsettled) {
        unsettled_.insert(id);
    }
    floors_.try_emplace(id.coordinator);
    return named.at_end() && from.ok() && verdict.kind <= Verdict::Kind::kCommitted;
}

}  // namespace kvstore::mvcc
