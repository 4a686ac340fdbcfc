// Which shard holds a key: all shards of all keyspaces, as they stood at one version of the map.
//
// The version of the map is a number that rises with every change of any shard's record; the
// revision of the system shard that holds the records will do. A node that hears of a newer one
// (gossip.h) fetches the records and builds the next snapshot from them; requests that began with
// the old one keep it as long as they need it.
//
// A map may always be out of date. It says where to ask; whether that is right is decided there, by
// the epoch that the request carries.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/id.h"
#include "base/status.h"
#include "cluster/records.h"

namespace kvstore::cluster {

// A snapshot of the map.
//
// Lifetime   Shared by whoever reads it; pointers and spans from it last as long as it.
// Runs on    Any thread; immutable.
//
// Invariants
//   the open shards of each keyspace cover every key once; lookups by key find only those
//   no two shards have one id
class ShardMap {
public:
    // The map of no shards, at version 0.
    ShardMap() = default;

    // Makes a map of records in any order.
    // Errors: kCorruption with the keyspace, the shards and the bounds concerned: a gap, an
    //         overlap, or one id twice.
    static Result<std::shared_ptr<const ShardMap>> build(MapVersion version,
                                                         std::vector<ShardRecord> shards);

    [[nodiscard]] MapVersion version() const noexcept { return version_; }

    // The shard that holds `key`; null when there is no such keyspace. O(log n), without an
    // allocation, as the next two.
    [[nodiscard]] const ShardRecord* find(std::string_view keyspace, ByteView key) const noexcept;
    [[nodiscard]] const ShardRecord* find(ShardId id) const noexcept;

    // The shards that hold keys from `start` on and before `end` (empty: to the last key), in the
    // order of their keys. Empty when the range is empty or there is no such keyspace.
    [[nodiscard]] std::span<const ShardRecord> overlapping(std::string_view keyspace,
                                                           ByteView start,
                                                           ByteView end) const noexcept;

    // The open ones of a keyspace, in the order of their keys.
    [[nodiscard]] std::span<const ShardRecord> shards(std::string_view keyspace) const noexcept;
    // The closed parents of a keyspace.
    [[nodiscard]] std::span<const ShardRecord> closed_shards(
        std::string_view keyspace) const noexcept;
    // Both: first the open ones, then the closed ones.
    [[nodiscard]] std::span<const ShardRecord> all_shards(std::string_view keyspace) const noexcept;
    // The open shard that ends where `shard` begins; null: it is the first.
    [[nodiscard]] const ShardRecord* left_of(const ShardRecord& shard) const noexcept;
    // All, by keyspace and then as in all_shards().
    [[nodiscard]] std::span<const ShardRecord> shards() const noexcept { return shards_; }

private:
    struct Keyspace {
        std::string name;
        std::size_t first = 0;  // of shards_
        std::size_t count = 0;
        std::size_t open_count = 0;
    };

    [[nodiscard]] const Keyspace* find_keyspace(std::string_view name) const noexcept;
    Status index_ids();
    Status index_keyspaces();

    MapVersion version_;
    std::vector<ShardRecord> shards_;
    std::vector<Keyspace> keyspaces_;                     // by name
    std::vector<std::pair<ShardId, std::size_t>> by_id_;  // place in shards_, by id
};

}  // namespace kvstore::cluster
