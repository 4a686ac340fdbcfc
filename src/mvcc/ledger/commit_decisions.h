// The transactions that are over in a shard: those that it decided, and parts that have ended.
//
// A decision stays until all parts of its transaction have settled and its coordinator's floor has
// passed it. A shard takes no prepare or commit from below the floor, so none that comes late finds
// its transaction unknown.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <vector>

#include "base/id.h"
#include "mvcc/ledger/rows.h"
#include "txn/id.h"

namespace kvstore::mvcc {

struct CommitDecision {
    enum class Kind : std::uint8_t {
        kEnded = 0,      // refused here, or a part that was settled or aborted
        kUnsettled = 1,  // committed here, and other parts may be prepared yet
        kCommitted = 2,
    };

    Kind kind = Kind::kEnded;
    std::uint64_t at_ms = 0;
    Revision revision{};  // of its changes here
    Bytes mark{};
    Bytes outcome{};  // outcome_codec.h; empty: too large

    [[nodiscard]] bool is_committed() const { return kind != Kind::kEnded; }
};

class CommitDecisions {
public:
    // After so long the floor of a silent coordinator rises by itself.
    static constexpr std::uint64_t kKeptMs = 300'000;

    explicit CommitDecisions(LedgerRows& rows) : rows_(rows) {}

    [[nodiscard]] const CommitDecision* find(txn::Id id) const;
    [[nodiscard]] bool is_below_floor(txn::Id id) const;
    [[nodiscard]] bool is_over(txn::Id id) const {
        return find(id) != nullptr || is_below_floor(id);
    }
    [[nodiscard]] const std::set<txn::Id>& unsettled() const { return unsettled_; }
    // For each coordinator with old decisions, the floor that forgets them.
    [[nodiscard]] std::vector<txn::Id> find_old(std::uint64_t now_ms) const;

    // Requires: not is_over(id).
    void add(txn::Id id, CommitDecision decision);
    void note_settled(txn::Id id);
    void raise_floor(txn::Id floor);
    void store_deferred();

    // Both return false for a row that is malformed.
    bool load_floor(ByteView name, ByteView value);
    bool load(ByteView name, ByteView value);

private:
    struct Decided {
        CommitDecision decision;
        DeferredRow row{};
    };
    struct Floor {
        std::uint64_t number = 0;  // 0 has no row
        DeferredRow row;
    };
    using Map = std::map<txn::Id, Decided>;

    // The view lasts until the next call.
    ByteView encode(const CommitDecision& decision);
    ByteView encode(const Floor& floor);
    void defer(txn::Id id, Decided& decided);
    Map::iterator forget(Map::iterator at);

    LedgerRows& rows_;
    std::map<std::uint64_t, Floor> floors_;  // by coordinator
    Map decisions_;
    std::set<txn::Id> unsettled_;
    // Of the rows that are due. Some of the decisions are forgotten by now.
    std::vector<txn::Id> due_decisions_;
    std::vector<std::uint64_t> due_floors_;
    Bytes encoded_;
};

}  // namespace kvstore::mvcc
