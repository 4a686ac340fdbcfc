// The sizes of ranges at past revisions.
//
// Each page of a list needs the number of keys that are left. Without this cache, a list would
// count its range once for each page.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <tuple>

#include "frontend/etcd/internal/keys.h"

namespace kvstore::etcd {

// Runs on  One core.
class CountCache {
public:
    static constexpr std::size_t kEntriesMax = 1024;
    static constexpr std::size_t kBoundBytesMax = 4096;

    [[nodiscard]] std::optional<std::uint64_t> find(ShardId shard,
                                                    Revision at,
                                                    const KeyRange& range) const {
        const auto found = counts_.find({shard, at, range.from, range.to});
        return found != counts_.end() ? std::optional(found->second) : std::nullopt;
    }

    // Forgets the oldest entry when it is full.
    void add(ShardId shard, Revision at, const KeyRange& range, std::uint64_t count) {
        if (range.from.size() + range.to.size() > kBoundBytesMax) {
            return;
        }
        if (const auto [entry, is_new] =
                counts_.try_emplace({shard, at, range.from, range.to}, count);
            is_new) {
            by_age_.push_back(entry);
        }
        if (by_age_.size() > kEntriesMax) {
            counts_.erase(by_age_.front());
            by_age_.pop_front();
        }
    }

private:
    using Counts = std::map<std::tuple<ShardId, Revision, Bytes, Bytes>, std::uint64_t>;

    Counts counts_;
    std::deque<Counts::iterator> by_age_;
};

}  // namespace kvstore::etcd
