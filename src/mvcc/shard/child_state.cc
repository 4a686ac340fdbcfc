#include "mvcc/shard/child_state.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/coding.h"
#include "base/fields.h"
#include "mvcc/internal/entries.h"
#include "mvcc/internal/keys.h"
#include "mvcc/ledger/ledger.h"
#include "mvcc/page_key.h"
#include "mvcc/planted_bugs.h"
#include "mvcc/programs/field_timers.h"

namespace kvstore::mvcc {

storage::RowBounds bounds_of(ByteView from, ByteView to) {
    storage::RowBounds bounds{.records = {}, .timer_prefix = Bytes(kTimerPrefix)};
    if (from < kPagePrefix) {
        bounds.records.push_back(
            {.from = Bytes(from),
             .to = Bytes(to.empty() ? kPagePrefix : std::min(to, kPagePrefix))});
    }
    PageRange pages = pages_of(from, to);
    bounds.records.push_back({.from = std::move(pages.from), .to = std::move(pages.to)});
    if (to.empty() || to > kPagesEnd) {
        bounds.records.push_back({.from = Bytes(std::max(from, kPagesEnd)), .to = Bytes(to)});
    }
    return bounds;
}

bool ChildState::contains(ByteView key) const {
    return key >= from_ && (to_.empty() || key < to_);
}

bool ChildState::is_home_of(std::uint64_t lease) const {
    Bytes key;
    put_big_endian64(key, lease);
    return contains(key) || planted_bug(bugs::kSplitLeaseHasTwoHomes);
}

Status ChildState::add_parent(Shard& parent) {
    const std::optional<SplitState>& split = parent.split_state();
    KVSTORE_ASSERT(split && split->closing);
    if (parent.cleared_below() != Revision()) {
        return {Code::kLocked, "the parent is still removing keys after a delete of all"};
    }
    const ShardState& closed = parent.state();

    RecordSums sums = RecordSums::of(closed);
    if (!split->key.empty() && from_ == split->key) {
        sums = split->upper;
    } else if (!split->key.empty()) {
        KVSTORE_ASSERT(to_ == split->key);
        sums -= split->upper;
    }
    sums += RecordSums::of(state_);
    sums.store_in(state_);

    const bool is_first = !std::exchange(has_parent_, true);
    if (is_first) {
        state_.history_ms = split->closing->history_ms;
        state_.clock_ahead_ms = closed.clock_ahead_ms;
    }
    if (is_first || !planted_bug(bugs::kMergeTakesOneRevision)) {
        state_.revision = std::max(state_.revision, closed.revision);
    }
    state_.compacted_revision = state_.revision;
    state_.last_stamp = std::max(state_.last_stamp, Version(split->closing->stamp));
    state_.level = std::max(state_.level, split->closing->level);

    if (parent.ledger().links.version > links_.version) {
        links_ = parent.ledger().links;
    }
    if (parent.ledger().recorded.version > recorded_.version) {
        recorded_ = parent.ledger().recorded;
    }
    if (parent.ledger().tables.version > tables_.version) {
        tables_ = parent.ledger().tables;
    }
    if (is_first) {
        indexes_ = parent.ledger().indexes;
    } else {
        indexes_.merge(parent.ledger().indexes);
    }
    indexes_.follow(tables_, state_.level);
    add_leases(parent.ledger().leases);
    return planted_bug(bugs::kSplitDropsRequests) ? Status() : add_ledger_rows(parent.engine());
}

void ChildState::add_leases(const Leases& leases) {
    for (const auto& [id, lease] : leases.all()) {
        const bool stays_home = !lease.is_guest() && is_home_of(id);
        const auto first = lease.keys.lower_bound(from_);
        const auto end = to_.empty() ? lease.keys.end() : lease.keys.lower_bound(to_);
        if (!stays_home && first == end) {
            continue;
        }
        const auto [kept, is_new] = leases_.try_emplace(id);
        kept->second.keys.insert(first, end);
        if (is_new || stays_home) {
            kept->second.ttl_ms = stays_home ? lease.ttl_ms : 0;
            kept->second.due_ms = lease.due_ms;
            kept->second.is_revoked = lease.is_revoked;
        }
    }
}

// Any child may be asked for any request again, so each gets all request rows.
Status ChildState::add_ledger_rows(storage::Engine& engine) {
    const Bytes requests = ledger_key(RowKind::kRequest, {});
    const Bytes horizon = ledger_key(RowKind::kHorizon, {});
    const Bytes missing = ledger_key(RowKind::kMissingKey, {});
    return engine.visit_ledger([&](ByteView key, ByteView value) {
        if (key.starts_with(requests) ||
            (key.starts_with(missing) && contains(key.substr(missing.size())))) {
            ledger_rows_.emplace(key, value);
        } else if (key.starts_with(horizon)) {
            std::uint64_t& horizon_ms = horizons_ms_[Bytes(key)];
            horizon_ms = std::max(horizon_ms, Decoder(value).varint());
        }
        return Status();
    });
}

storage::FirstState ChildState::first_state(Index applied) const {
    KVSTORE_ASSERT(has_parent_);
    storage::FirstState first{.applied = applied, .bounds = bounds(), .meta = {}};
    const auto add_number = [&first](ByteView key, std::uint64_t number) {
        if (number != 0) {
            put_varint(first.meta.emplace_back(key, Bytes()).second, number);
        }
    };
    const auto state = internal::encode_state(state_, applied);
    first.meta.emplace_back(internal::kStateKey, Bytes(state.data(), state.size()));
    first.meta.emplace_back(internal::kHiddenKey, internal::encode_hidden(state_.hidden));
    add_number(internal::kClockKey, zigzag_encode(state_.clock_ahead_ms));
    for (const auto& [key, horizon_ms] : horizons_ms_) {
        add_number(key, horizon_ms);
    }
    if (links_.version != 0) {
        first.meta.emplace_back(ledger_key(RowKind::kOption, kLinksOption), encode_fields(links_));
    }
    if (recorded_.version != 0) {
        first.meta.emplace_back(ledger_key(RowKind::kOption, kRecordedOption),
                                encode_fields(recorded_));
    }
    if (tables_.version != 0) {
        first.meta.emplace_back(ledger_key(RowKind::kOption, kTablesOption),
                                encode_fields(tables_));
    }
    if (!indexes_.all.empty()) {
        first.meta.emplace_back(kIndexStatesKey, encode_fields(indexes_));
    }
    first.meta.insert(first.meta.end(), ledger_rows_.begin(), ledger_rows_.end());
    for (const auto& [id, lease] : leases_) {
        first.meta.emplace_back(ledger_key(RowKind::kLease, lease_name(id)), encode_terms(lease));
        for (const Bytes& key : lease.keys) {
            first.meta.emplace_back(ledger_key(RowKind::kLeasedKey, lease_name(id, key)), Bytes());
        }
    }
    return first;
}

}  // namespace kvstore::mvcc
