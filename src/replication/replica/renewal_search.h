// Searches encoded commands, in the order of their stamps, for one that may renew what has expired.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "base/bytes.h"
#include "base/hlc.h"
#include "mvcc/command.h"
#include "replication/local_replica.h"

namespace kvstore::replication {

// Any operation that names a key may renew it. A command that renews fields says so in a condition,
// since a busy hash nearly always has both a pending write and an expired field.
class RenewalSearch {
public:
    // The search ends at the first command that is stamped `expired_ms` or later. That time is
    // `ahead_ms` ahead of the date. `key` outlives the search.
    RenewalSearch(Expired what, ByteView key, std::uint64_t expired_ms, std::int64_t ahead_ms)
        : what_(what),
          key_(key),
          expired_ms_(expired_ms),
          expired_date_ms_(expired_ms - static_cast<std::uint64_t>(ahead_ms)) {}

    // `encoded` is a command, or a bundle of which only the last `count_max` commands count.
    // Anything malformed is skipped, since applying it fails.
    void search(ByteView encoded, std::size_t count_max = SIZE_MAX);

    [[nodiscard]] bool has_ended() const { return has_ended_; }
    // The stamp of that command.
    [[nodiscard]] std::optional<std::uint64_t> found_ms() const { return found_ms_; }

private:
    void search_command(ByteView encoded);
    [[nodiscard]] bool may_renew(const mvcc::Operation& operation) const;
    [[nodiscard]] bool renews(const mvcc::KeyCondition& test) const;
    void note(Version stamp, bool is_found);

    Expired what_;
    ByteView key_;
    std::uint64_t expired_ms_;
    std::uint64_t expired_date_ms_;
    mvcc::Command command_;
    std::optional<std::uint64_t> found_ms_;
    bool has_ended_ = false;
};

}  // namespace kvstore::replication
