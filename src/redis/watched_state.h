// The state in which WATCH found a key.
#pragma once

#include <cstdint>

#include "base/hash.h"
#include "base/id.h"
#include "collection/header.h"
#include "mvcc/record.h"

namespace kvstore::redis {

// The key's mod_revision, or the revision since which its shard knows that it is missing.
//
// A collection gets new revisions while its dropped pages are deleted. Its state is therefore a hash
// of its create_revision and its version count, which only other writes change.
struct WatchedState {
    static constexpr std::uint64_t kMissingSinceBit = std::uint64_t{1} << 63U;
    static constexpr std::uint64_t kCountedBit = std::uint64_t{1} << 62U;

    // With null the key is missing, and only a key that exists at EXEC counts as changed.
    static WatchedState of(const mvcc::Record* record) {
        if (record == nullptr) {
            return {};
        }
        return mvcc::is_collection(record->kind) && collection::has_dropped_pages(record->value)
                   ? counted(*record)
                   : WatchedState{record->mod_revision.value()};
    }
    // Requires: the cluster is at mvcc::kWatchMissingLevel.
    static WatchedState missing_since(Revision revision) {
        return {revision.value() | kMissingSinceBit};
    }

    [[nodiscard]] bool is_missing_since() const { return (encoded & kMissingSinceBit) != 0; }
    [[nodiscard]] bool is_counted() const { return (encoded & kCountedBit) != 0; }
    // Requires: it is not counted.
    [[nodiscard]] Revision revision() const { return Revision(encoded & ~kMissingSinceBit); }
    // Null: the key is missing. Requires: !is_missing_since().
    [[nodiscard]] bool matches(const mvcc::Record* record) const {
        if (record == nullptr) {
            return encoded == 0;
        }
        return is_counted() ? *this == counted(*record) : record->mod_revision == revision();
    }

    friend bool operator==(WatchedState, WatchedState) = default;

    std::uint64_t encoded = 0;  // as in a program

private:
    static WatchedState counted(const mvcc::Record& record) {
        const std::uint64_t hash = mix64(record.create_revision.value()) + record.version_count;
        return {(hash | kCountedBit) & ~kMissingSinceBit};
    }
};

}  // namespace kvstore::redis
