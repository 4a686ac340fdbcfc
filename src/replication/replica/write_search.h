// Searches encoded commands, in the order of their stamps, for the first write to a key.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "base/bytes.h"
#include "base/hlc.h"
#include "mvcc/command.h"

namespace kvstore::replication {

// Any operation that names the key counts as a write.
class WriteSearch {
public:
    // The search ends at the first command that is stamped `before_ms` or later. `key` outlives it.
    WriteSearch(ByteView key, std::uint64_t before_ms) : key_(key), before_ms_(before_ms) {}

    // `encoded` is a command, or a bundle of which only the last `count_max` commands count.
    // Anything malformed is skipped, since applying it fails.
    void search(ByteView encoded, std::size_t count_max = SIZE_MAX);

    [[nodiscard]] bool has_ended() const { return has_ended_; }
    // The stamp of the write.
    [[nodiscard]] std::optional<std::uint64_t> found_ms() const { return found_ms_; }

private:
    void search_command(ByteView encoded);
    void check(Version stamp, const mvcc::Operation& operation);

    ByteView key_;
    std::uint64_t before_ms_;
    mvcc::Command command_;
    std::optional<std::uint64_t> found_ms_;
    bool has_ended_ = false;
};

}  // namespace kvstore::replication
