#include "mvcc/ledger/commit_decisions.h"

#include <utility>

#include "base/coding.h"
#include "mvcc/planted_bugs.h"

namespace kvstore::mvcc {
namespace {

Bytes decision_name(txn::Id id) {
    Bytes name;
    txn::put_id(name, id);
    return name;
}

}  // namespace

const CommitDecision* CommitDecisions::find(txn::Id id) const {
    const auto found = decisions_.find(id);
    return found != decisions_.end() ? &found->second : nullptr;
}

bool CommitDecisions::is_below_floor(txn::Id id) const {
    const auto floor = floors_.find(id.coordinator);
    return floor != floors_.end() && id.number < floor->second;
}

std::vector<txn::Id> CommitDecisions::find_old(std::uint64_t now_ms) const {
    std::vector<txn::Id> floors;
    for (const auto& [coordinator, floor] : floors_) {
        std::uint64_t raised = floor;
        for (auto at = decisions_.lower_bound({.coordinator = coordinator, .number = floor});
             at != decisions_.end() && at->first.coordinator == coordinator &&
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

void CommitDecisions::store(txn::Id id, const CommitDecision& decision) {
    Bytes value;
    value.reserve(decision.mark.size() + decision.outcome.size() +
                  (decision.is_committed() ? 4 * kVarintBytesMax : 0));
    put_fixed(value, decision.kind);
    put_varint(value, decision.at_ms);
    put_varint(value, decision.revision.value());
    put_length_prefixed(value, decision.mark);
    value.append(decision.outcome);
    rows_.put(RowKind::kDecision, decision_name(id), value);
}

void CommitDecisions::add(txn::Id id, CommitDecision decision) {
    if (decision.kind == CommitDecision::Kind::kUnsettled) {
        unsettled_.insert(id);
    }
    floors_.try_emplace(id.coordinator);
    store(id, decision);
    decisions_.emplace(id, std::move(decision));
}

CommitDecisions::Map::iterator CommitDecisions::forget(Map::iterator at) {
    rows_.erase(RowKind::kDecision, decision_name(at->first));
    unsettled_.erase(at->first);
    return decisions_.erase(at);
}

void CommitDecisions::note_settled(txn::Id id) {
    if (unsettled_.erase(id) == 0) {
        return;
    }
    const auto found = decisions_.find(id);
    if (is_below_floor(id)) {
        forget(found);
        return;
    }
    found->second.kind = CommitDecision::Kind::kCommitted;
    store(id, found->second);
}

void CommitDecisions::raise_floor(txn::Id floor) {
    std::uint64_t& known = floors_[floor.coordinator];
    if (floor.number <= known) {
        return;
    }
    auto at = decisions_.lower_bound({.coordinator = floor.coordinator, .number = known});
    while (at != decisions_.end() && at->first < floor) {
        const bool stays = at->second.kind == CommitDecision::Kind::kUnsettled &&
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

bool CommitDecisions::load_floor(ByteView name, ByteView value) {
    Decoder named(name);
    Decoder from(value);
    floors_[named.big_endian64()] = from.varint();
    return named.at_end() && from.at_end();
}

bool CommitDecisions::load(ByteView name, ByteView value) {
    Decoder named(name);
    const txn::Id id = txn::take_id(named);
    Decoder from(value);
    CommitDecision& decision = decisions_[id];
    decision.kind = from.fixed<CommitDecision::Kind>();
    decision.at_ms = from.varint();
    decision.revision = Revision(from.varint());
    decision.mark = from.length_prefixed();
    decision.outcome = from.rest();
    if (decision.kind == CommitDecision::Kind::kUnsettled) {
        unsettled_.insert(id);
    }
    floors_.try_emplace(id.coordinator);
    return named.at_end() && from.ok() && decision.kind <= CommitDecision::Kind::kCommitted;
}

}  // namespace kvstore::mvcc
