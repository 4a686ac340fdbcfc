// The sizes of ranges at past revisions.
//
// Each page of a list needs the number of keys that are left. Without this cache, a list would
// count its range once for each page. A client may send each page to another node, so an entry
// also serves ranges that begin behind it.
#pragma once

#include <cstdint>
#include <deque>
#include <iterator>
#include <map>
#include <optional>
#include <tuple>
#include <utility>

#include "frontend/etcd/internal/keys.h"

namespace kvstore::etcd {

// Runs on  One core.
class CountCache {
public:
    static constexpr std::size_t kEntriesMax = 1024;
    static constexpr std::size_t kBoundBytesMax = 4096;

    struct Known {
        Bytes from;
        std::uint64_t count = 0;
    };

    // The smallest known range that contains `range` and has its end.
    [[nodiscard]] std::optional<Known> find(ShardId shard,
                                            Revision at,
                                            const KeyRange& range) const {
        const Key key{{shard, at, range.to}, range.from};
        const auto behind = counts_.upper_bound(key);
        if (behind == counts_.begin()) {
            return std::nullopt;
        }
        const auto& [found, count] = *std::prev(behind);
        return found.first == key.first ? std::optional(Known{.from = found.second, .count = count})
                                        : std::nullopt;
    }

    // Forgets the oldest entry when it is full.
    void add(ShardId shard, Revision at, const KeyRange& range, std::uint64_t count) {
        if (range.from.size() + range.to.size() > kBoundBytesMax) {
            return;
        }
        if (const auto [entry, is_new] =
                counts_.try_emplace(Key{{shard, at, range.to}, range.from}, count);
            is_new) {
            by_age_.push_back(entry);
        }
        if (by_age_.size() > kEntriesMax) {
            counts_.erase(by_age_.front());
            by_age_.pop_front();
        }
    }

private:
    using List = std::tuple<ShardId, Revision, Bytes>;  // with the end of its range
    using Key = std::pair<List, Bytes>;
    using Counts = std::map<Key, std::uint64_t>;

    Counts counts_;
    std::deque<Counts::iterator> by_age_;
};

}  // namespace kvstore::etcd
