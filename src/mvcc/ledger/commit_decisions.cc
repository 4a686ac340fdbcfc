#include "mvcc/ledger/commit_decisions.h"

#include <utility>

#include "base/coding.h"
#include "mvcc/planted_bugs.h"

namespace kvstore::mvcc {
namespace {

constexpr std::size_t kEncodedBytesKeptMax = 4096;

}  // namespace

const CommitDecision* CommitDecisions::find(txn::Id id) const {
    const auto found = decisions_.find(id);
    return found != decisions_.end() ? &found->second.decision : nullptr;
}

bool CommitDecisions::is_below_floor(txn::Id id) const {
    const auto floor = floors_.find(id.coordinator);
    return floor != floors_.end() && id.number < floor->second.number;
}

std::vector<txn::Id> CommitDecisions::find_old(std::uint64_t now_ms) const {
    std::vector<txn::Id> floors;
    for (const auto& [coordinator, floor] : floors_) {
        std::uint64_t raised = floor.number;
        for (auto at = decisions_.lower_bound({.coordinator = coordinator, .number = raised});
             at != decisions_.end() && at->first.coordinator == coordinator &&
             at->second.decision.at_ms + kKeptMs <= now_ms;
             ++at) {
            raised = at->first.number + 1;
        }
        if (raised > floor.number) {
            floors.push_back({.coordinator = coordinator, .number = raised});
        }
    }
    return floors;
}

ByteView CommitDecisions::encode(const CommitDecision& decision) {
    recycle(encoded_, kEncodedBytesKeptMax);
    put_fixed(encoded_, decision.kind);
    put_varint(encoded_, decision.at_ms);
    put_varint(encoded_, decision.revision.value());
    put_length_prefixed(encoded_, decision.mark);
    return encoded_.append(decision.outcome);
}

ByteView CommitDecisions::encode(const Floor& floor) {
    recycle(encoded_, kEncodedBytesKeptMax);
    put_varint(encoded_, floor.number);
    return encoded_;
}

void CommitDecisions::defer(txn::Id id, Decided& decided) {
    if (!decided.row.is_due) {
        due_decisions_.push_back(id);
    }
    const RowName name(id.coordinator, id.number);
    rows_.defer(RowKind::kDecision, name.view(), encode(decided.decision), decided.row);
}

void CommitDecisions::store_deferred() {
    for (const txn::Id id : due_decisions_) {
        const auto found = decisions_.find(id);
        if (found != decisions_.end() && found->second.row.is_due) {
            const RowName name(id.coordinator, id.number);
            auto& [decision, row] = found->second;
            rows_.store(RowKind::kDecision, name.view(), encode(decision), row);
        }
    }
    for (const std::uint64_t coordinator : due_floors_) {
        Floor& floor = floors_.at(coordinator);
        rows_.store(RowKind::kFloor, RowName(coordinator).view(), encode(floor), floor.row);
    }
    due_decisions_.clear();
    due_floors_.clear();
}

void CommitDecisions::add(txn::Id id, CommitDecision decision) {
    if (decision.kind == CommitDecision::Kind::kUnsettled) {
        unsettled_.insert(id);
    }
    floors_.try_emplace(id.coordinator);
    defer(id, decisions_.emplace(id, Decided{.decision = std::move(decision)}).first->second);
}

CommitDecisions::Map::iterator CommitDecisions::forget(Map::iterator at) {
    const RowName name(at->first.coordinator, at->first.number);
    rows_.erase(RowKind::kDecision, name.view(), at->second.row);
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
    found->second.decision.kind = CommitDecision::Kind::kCommitted;
    defer(id, found->second);
}

void CommitDecisions::raise_floor(txn::Id floor) {
    Floor& known = floors_[floor.coordinator];
    if (floor.number <= known.number) {
        return;
    }
    auto at = decisions_.lower_bound({.coordinator = floor.coordinator, .number = known.number});
    while (at != decisions_.end() && at->first < floor) {
        const bool stays = at->second.decision.kind == CommitDecision::Kind::kUnsettled &&
                           !planted_bug(bugs::kTxnForgetsDecisionEarly);
        at = stays ? std::next(at) : forget(at);
    }
    known.number = floor.number;
    if (!known.row.is_due) {
        due_floors_.push_back(floor.coordinator);
    }
    rows_.defer(RowKind::kFloor, RowName(floor.coordinator).view(), encode(known), known.row);
}

bool CommitDecisions::load_floor(ByteView name, ByteView value) {
    Decoder named(name);
    Decoder from(value);
    floors_[named.big_endian64()] = {.number = from.varint(),
                                     .row = rows_.loaded(RowKind::kFloor, name, value)};
    return named.at_end() && from.at_end();
}

bool CommitDecisions::load(ByteView name, ByteView value) {
    Decoder named(name);
    const txn::Id id = txn::take_id(named);
    Decoder from(value);
    auto& [decision, row] = decisions_[id];
    row = rows_.loaded(RowKind::kDecision, name, value);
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
