// Of the keys that a reader has seen in a shard, those that run out first. That changes no revision,
// so a reader who wants one moment has to ask for them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <iterator>
#include <ranges>
#include <set>
#include <utility>
#include <vector>

#include "base/bytes.h"

namespace kvstore::kv {

class EndingKeys {
public:
    void add(ByteView key, std::uint64_t expires_at_ms) {
        // More than one, since readers are shown ends as dates, which move a little.
        constexpr std::size_t kCountMax = 8;
        if (expires_at_ms != 0 &&
            (keys_.size() < kCountMax || expires_at_ms < keys_.rbegin()->first)) {
            keys_.emplace(expires_at_ms, key);
        }
        if (keys_.size() > kCountMax) {
            keys_.erase(std::prev(keys_.end()));
        }
    }
    [[nodiscard]] std::vector<Bytes> keys() const {
        const auto keys = std::views::values(keys_);
        return {keys.begin(), keys.end()};
    }

private:
    std::set<std::pair<std::uint64_t, Bytes>> keys_;
};

}  // namespace kvstore::kv
