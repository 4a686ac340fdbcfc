// A copy of a submitted write, with which its caller can route it again after a split that this node
// has missed. docs/internals/split.md has the rules.
#pragma once

#include <chrono>
#include <cstddef>

#include "base/bytes.h"
#include "base/time.h"
#include "mvcc/command.h"

namespace kvstore::kv {

// For the earlier commands of its client, each of which may wait for a leader. It then fails.
inline constexpr Duration kRerouteTimeout = std::chrono::seconds(30);

class KeptWrite {
public:
    // Requires of both: empty().
    void keep(const mvcc::Operation& operation);
    void keep(const mvcc::Command& command);
    void clear() {
        if (!empty()) [[unlikely]] {
            release();
        }
    }

    [[nodiscard]] bool empty() const { return bytes_.empty(); }
    [[nodiscard]] std::size_t byte_count() const { return bytes_.size(); }
    // Views this object. Requires: not empty().
    [[nodiscard]] mvcc::Command command() const;

private:
    void release();

    Bytes bytes_;
    bool is_operation_ = false;
};

}  // namespace kvstore::kv
