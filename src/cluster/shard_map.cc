#include "cluster/shard_map.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/assert.h"

namespace kvstore::cluster {
namespace {

std::string shard_text(const ShardRecord& shard) {
    return "shard " + std::to_string(shard.id.value());
}

// A key in a message: what can be printed, and no more than tells it apart.
std::string key_text(ByteView key) {
    constexpr std::size_t kShown = 32;
    constexpr std::string_view kHex = "0123456789abcdef";
    std::string text = "'";
    for (const char c : key.substr(0, kShown)) {
        const auto byte = static_cast<unsigned char>(c);
        if (byte >= 0x20 && byte < 0x7f) {
            text += c;
        } else {
            text += "\\x";
            text += kHex[byte >> 4U];
            text += kHex[byte & 0xfU];
        }
    }
    return text + (key.size() > kShown ? "...'" : "'");
}

Status corrupt(std::string_view keyspace, const std::string& what) {
    return {Code::kCorruption, "keyspace '" + std::string(keyspace) + "': " + what};
}

// Whether `after` begins where `before` ends.
Status check_border(const ShardRecord& before, const ShardRecord& after) {
    if (before.range_end == after.range_start && !before.range_end.empty()) {
        return {};
    }
    const bool overlaps = before.range_end.empty() || before.range_end > after.range_start;
    if (overlaps) {
        return corrupt(after.keyspace,
                       shard_text(before) + " and " + shard_text(after) + " overlap at " +
                           key_text(after.range_start));
    }
    return corrupt(after.keyspace,
                   "no shard holds the keys from " + key_text(before.range_end) + " (end of " +
                       shard_text(before) + ") to " + key_text(after.range_start) + " (start of " +
                       shard_text(after) + ")");
}

Status check_cover(std::span<const ShardRecord> shards) {
    KVSTORE_ASSERT(!shards.empty());
    const ShardRecord& first = shards.front();
    if (!first.range_start.empty()) {
        return corrupt(first.keyspace,
                       "no shard holds the keys before " + key_text(first.range_start) +
                           " (start of " + shard_text(first) + ")");
    }
    for (std::size_t i = 1; i < shards.size(); ++i) {
        KVSTORE_TRY_OK(check_border(shards[i - 1], shards[i]));
    }
    const ShardRecord& last = shards.back();
    if (!last.range_end.empty()) {
        return corrupt(last.keyspace,
                       "no shard holds the keys from " + key_text(last.range_end) + " (end of " +
                           shard_text(last) + ") on");
    }
    return {};
}

}  // namespace

Result<std::shared_ptr<const ShardMap>> ShardMap::build(MapVersion version,
                                                        std::vector<ShardRecord> shards) {
    std::ranges::sort(shards, {}, [](const ShardRecord& shard) {
        return std::tuple(std::string_view(shard.keyspace),
                          shard.resharding.is_closed(),
                          ByteView(shard.range_start),
                          shard.id);
    });
    auto map = std::make_shared<ShardMap>();
    map->version_ = version;
    map->shards_ = std::move(shards);
    KVSTORE_TRY_OK(map->index_ids());
    KVSTORE_TRY_OK(map->index_keyspaces());
    return std::shared_ptr<const ShardMap>(std::move(map));
}

Status ShardMap::index_ids() {
    by_id_.reserve(shards_.size());
    for (std::size_t i = 0; i < shards_.size(); ++i) {
        by_id_.emplace_back(shards_[i].id, i);
    }
    std::ranges::sort(by_id_);
    const auto twice = std::ranges::adjacent_find(by_id_, {}, &decltype(by_id_)::value_type::first);
    if (twice != by_id_.end()) {
        const ShardRecord& shard = shards_[twice->second];
        return corrupt(shard.keyspace,
                       shard_text(shard) + " appears twice, at " + key_text(shard.range_start) +
                           " and at " + key_text(shards_[std::next(twice)->second].range_start));
    }
    return {};
}

Status ShardMap::index_keyspaces() {
    for (std::size_t i = 0; i < shards_.size(); ++i) {
        if (keyspaces_.empty() || keyspaces_.back().name != shards_[i].keyspace) {
            keyspaces_.push_back(
                {.name = shards_[i].keyspace, .first = i, .count = 0, .open_count = 0});
        }
        ++keyspaces_.back().count;
        keyspaces_.back().open_count += shards_[i].resharding.is_closed() ? 0U : 1U;
    }
    for (const Keyspace& keyspace : keyspaces_) {
        if (keyspace.open_count == 0) {
            return corrupt(keyspace.name, "all its shards are closed");
        }
        KVSTORE_TRY_OK(check_cover(shards().subspan(keyspace.first, keyspace.open_count)));
    }
    return {};
}

const ShardMap::Keyspace* ShardMap::find_keyspace(std::string_view name) const noexcept {
    const auto found = std::ranges::lower_bound(keyspaces_, name, {}, &Keyspace::name);
    return found != keyspaces_.end() && found->name == name ? &*found : nullptr;
}

std::span<const ShardRecord> ShardMap::shards(std::string_view keyspace) const noexcept {
    const Keyspace* const found = find_keyspace(keyspace);
    return found != nullptr ? shards().subspan(found->first, found->open_count) : shards().first(0);
}

std::span<const ShardRecord> ShardMap::all_shards(std::string_view keyspace) const noexcept {
    const Keyspace* const found = find_keyspace(keyspace);
    return found != nullptr ? shards().subspan(found->first, found->count) : shards().first(0);
}

std::span<const ShardRecord> ShardMap::closed_shards(std::string_view keyspace) const noexcept {
    return all_shards(keyspace).subspan(shards(keyspace).size());
}

const ShardRecord* ShardMap::left_of(const ShardRecord& shard) const noexcept {
    const auto before = overlapping(shard.keyspace, {}, shard.range_start);
    return shard.range_start.empty() || before.empty() ? nullptr : &before.back();
}

const ShardRecord* ShardMap::find(std::string_view keyspace, ByteView key) const noexcept {
    const auto all = shards(keyspace);
    if (all.empty()) {
        return nullptr;
    }
    // The first shard starts at the first of all keys, so one before the bound always exists.
    const auto after = std::ranges::upper_bound(all, key, {}, &ShardRecord::range_start);
    return &*std::prev(after);
}

const ShardRecord* ShardMap::find(ShardId id) const noexcept {
    const auto found =
        std::ranges::lower_bound(by_id_, id, {}, &decltype(by_id_)::value_type::first);
    return found == by_id_.end() || found->first != id ? nullptr : &shards_[found->second];
}

std::span<const ShardRecord> ShardMap::overlapping(std::string_view keyspace,
                                                   ByteView start,
                                                   ByteView end) const noexcept {
    const auto all = shards(keyspace);
    if (all.empty() || (!end.empty() && start >= end)) {
        return {};
    }
    const auto first =
        std::prev(std::ranges::upper_bound(all, start, {}, &ShardRecord::range_start));
    const auto last =
        end.empty() ? all.end() : std::ranges::lower_bound(all, end, {}, &ShardRecord::range_start);
    return {first, last};
}

}  // namespace kvstore::cluster
