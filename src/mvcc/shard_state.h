// The facts about a shard that are not in its records.
#pragma once

#include <cstdint>

#include "base/hlc.h"
#include "base/id.h"
#include "base/level.h"

namespace kvstore::mvcc {

// kConfigure with this history closes the shard for good: its keyspace was dropped. It is longer
// than any history that a keyspace may have. Versions that do not know its meaning apply it as a
// history, so replicas of all versions hold the same records.
inline constexpr std::uint64_t kClosingHistoryMs = 315'360'000'001;  // ten years and a millisecond

// Of the pages of collections, which no client sees.
struct HiddenCounts {
    std::uint64_t count = 0;
    std::uint64_t expiring_count = 0;  // drop markers, and the timers of hashes

    friend bool operator==(const HiddenCounts&, const HiddenCounts&) = default;
};

// Equal on every replica at equal applied indexes.
struct ShardState {
    Revision revision;  // of the last change; 0: none yet
    // Reads as of a revision below it, and watches from it or below, are refused. Without history
    // it is `revision`.
    Revision compacted_revision;
    Version last_stamp;
    std::uint64_t key_count = 0;  // with records that have expired but were not deleted yet
    std::uint64_t expiring_key_count = 0;
    std::uint64_t history_ms = 0;  // kClosingHistoryMs: closed
    // How far the shard's time, which is that of its stamps, is ahead of the wall clock, as its
    // leader said last.
    std::int64_t clock_ahead_ms = 0;
    // Sum modulo 2^64 of the hashes of all (key, record) in kCurrent: order-free, so it can roll.
    std::uint64_t digest = 0;
    // The same of the ledger's rows. It is not stored, and so 0 in a state that was read from a view.
    std::uint64_t ledger_digest = 0;
    // Decides which commands it takes (level_of()). It begins at the first, and rises by its log.
    Level level = kFirstLevel;
    HiddenCounts hidden{};           // in neither count of keys
    std::uint64_t announcement = 0;  // of a split or merge (split/split_state.h); 0: there is none
    // It was closed for that. Its records never change again, and its children hold its keys.
    bool is_superseded = false;

    [[nodiscard]] std::uint64_t record_count() const { return key_count + hidden.count; }
    [[nodiscard]] bool has_expiring_records() const {
        return expiring_key_count + hidden.expiring_count > 0;
    }
    [[nodiscard]] std::uint64_t time_of_date(std::uint64_t date_ms) const {
        return date_ms + static_cast<std::uint64_t>(clock_ahead_ms);
    }
    // The number that replicas compare.
    [[nodiscard]] std::uint64_t whole_digest() const { return digest + ledger_digest; }
    // Later writes are refused without effect, and its records are not shown.
    [[nodiscard]] bool is_closed() const {
        return history_ms == kClosingHistoryMs && !forgets_closing();
    }

private:
    // A planted bug. Out of line, because most modules include this header.
    [[nodiscard]] static bool forgets_closing() noexcept;
};

}  // namespace kvstore::mvcc
