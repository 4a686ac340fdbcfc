// The keys of the transactional clients. Each shard has the keys of one letter: "a/...", "b/...".
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/random.h"
#include "simulation/internal/plan.h"

namespace kvstore::simulation::internal::transactions {

inline constexpr std::string_view kKeyspaceName = "transactions";

// The first letter of a key's name tells which clients use it.
enum class Family : char {
    kAccount = 'b',
    kLeased = 'e',
    kList = 'l',
    kAllOrNothing = 'n',
    kCounter = 'o',
    kPair = 'p',
};

struct KeyRange {
    Bytes from;  // inclusive
    Bytes to;    // exclusive; empty: to the last key

    [[nodiscard]] bool has(ByteView key) const { return key >= from && (to.empty() || key < to); }
};

// The lowest key of a shard.
[[nodiscard]] inline Bytes border_of(std::uint64_t shard) {
    return Bytes(1, static_cast<char>('a' + shard));
}

// A keyspace that is split at these borders.
[[nodiscard]] inline KeyspacePlan plan_keyspace(std::string_view name,
                                                std::uint64_t shards,
                                                std::optional<Duration> history = std::nullopt) {
    KeyspacePlan plan{.name = std::string(name), .split_at = {}, .history = history};
    for (std::uint64_t shard = 1; shard < shards; ++shard) {
        plan.split_at.push_back(border_of(shard));
    }
    return plan;
}

// "b/l12.": what the keys of a family, in one group and one shard, begin with.
[[nodiscard]] inline Bytes prefix_of(std::uint64_t shard, Family family, std::uint64_t group) {
    return border_of(shard) + "/" + static_cast<char>(family) + std::to_string(group) + ".";
}

[[nodiscard]] inline Bytes key_of(std::uint64_t shard,
                                  Family family,
                                  std::uint64_t group,
                                  std::uint64_t number = 0) {
    return prefix_of(shard, family, group) + std::to_string(number);
}

[[nodiscard]] inline bool is_of(Family family, ByteView key) {
    return key.size() > 2 && key[2] == static_cast<char>(family);
}

// At most `count` of the keys, in any order.
[[nodiscard]] inline std::vector<Bytes> some_of(Random& random,
                                                std::vector<Bytes> keys,
                                                std::size_t count) {
    for (std::size_t i = 1; i < keys.size(); ++i) {
        keys[i].swap(keys[random.below(i + 1)]);
    }
    keys.resize(std::min(keys.size(), count));
    return keys;
}

}  // namespace kvstore::simulation::internal::transactions
