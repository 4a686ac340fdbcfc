// Which nodes hold the keys of a quorum keyspace: equal partitions of the ring, each with its replicas.
//
// The system shard has the ring under "ring/<keyspace's id>", and each slice keeps a copy. All is
// varints, in the order of the fields below, behind the layout (1). Lists begin with their length.
#pragma once

#include <algorithm>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "base/id.h"
#include "base/status.h"
#include "quorum/row.h"
#include "quorum/settings.h"
#include "quorum/token.h"

namespace kvstore::quorum {

// Counts the changes of a ring. The first is 1.
using Epoch = StrongId<struct RingEpochTag>;

inline constexpr std::size_t kPartitionsMax = 1U << 14U;
inline constexpr unsigned kLeafBitsOfPartition = 10;
inline constexpr unsigned kLeafBitsMax = 20;

struct Replicas {
    std::vector<NodeId> nodes{};  // rising
    std::uint32_t r = 0;
    std::uint32_t w = 0;

    [[nodiscard]] std::uint32_t size() const { return static_cast<std::uint32_t>(nodes.size()); }
    [[nodiscard]] bool contains(NodeId node) const {
        return std::ranges::find(nodes, node) != nodes.end();
    }
    // Whether every read meets every write.
    [[nodiscard]] bool overlap() const { return r + w > size(); }
    template <typename Test>
    [[nodiscard]] std::uint32_t count(Test test) const {
        return static_cast<std::uint32_t>(std::ranges::count_if(nodes, test));
    }

    friend bool operator==(const Replicas&, const Replicas&) = default;
};

// While a partition moves, writes need both its replicas and its next replicas.
enum class Stage : std::uint8_t {
    kSettled,
    kCopy,  // reads ask the replicas, and the next replicas copy from them
    kTurn,  // reads ask the next replicas
};

struct Partition {
    Epoch epoch{};  // of its last change; a replica serves only requests that name it
    Stage stage = Stage::kSettled;
    Replicas replicas{};
    Replicas next{};  // none while it is settled

    [[nodiscard]] bool is_moving() const { return stage != Stage::kSettled; }
    [[nodiscard]] const Replicas& readers() const {
        return stage == Stage::kTurn ? next : replicas;
    }
    [[nodiscard]] bool is_on(NodeId node) const {
        return replicas.contains(node) || next.contains(node);
    }

    friend bool operator==(const Partition&, const Partition&) = default;
};

// A node that may keep rows. A replica that is no member has left the cluster for good.
struct Member {
    NodeId id{};
    bool has_slices = false;  // so an empty slice there has lost its rows
    bool is_stale = false;    // away for so long that marks do not wait for it
    bool is_leaving = false;  // takes no rows as a stand-in

    friend bool operator==(const Member&, const Member&) = default;
};

// Invariants  the number of partitions is a power of two, and each lies within one slice
//             floor.gc_watermark_ms <= fence_ms; a change of these or of the flush changes every partition's epoch
struct Ring {
    ShardId keyspace{};
    Epoch epoch{};
    std::uint32_t factor = 0;
    Settings settings{};
    unsigned leaf_bits = 0;  // the hash tree has two to this power leaves
    bool evicts = true;      // the engine is `lsm`
    bool is_closed = false;  // the keyspace is being dropped or replaced
    Floor floor{};
    std::uint64_t fence_ms = 0;  // the next mark; no write is stamped at or below it
    Epoch comparing{};           // replicas compare for that mark since then; 0: not yet
    std::vector<Member> members{};
    std::vector<Partition> partitions{};

    [[nodiscard]] unsigned partition_bits() const {
        return static_cast<unsigned>(std::countr_zero(partitions.size()));
    }
    [[nodiscard]] unsigned slice_bits() const {
        return static_cast<unsigned>(std::countr_zero(settings.slices));
    }
    [[nodiscard]] const Partition& partition_of(Token token) const {
        return partitions[piece_of(token, partition_bits())];
    }
    // The ranges of the partitions that meet `range`.
    [[nodiscard]] std::vector<TokenRange> ranges_in(TokenRange range) const;
    // Changes whenever one of those partitions does.
    [[nodiscard]] Epoch epoch_of(TokenRange range) const;
    [[nodiscard]] const Member* find_member(NodeId node) const;
    [[nodiscard]] std::size_t count_partitions_on(NodeId node) const;
    // New stamps lie above it.
    [[nodiscard]] Version stamp_floor() const {
        return std::max(floor.flush, Version(fence_ms + 1, 0));
    }
    [[nodiscard]] Replicas replicas_of(std::vector<NodeId> nodes) const;
    // Gives every partition the ring's epoch.
    void renew_partitions();

    friend bool operator==(const Ring&, const Ring&) = default;
};
using RingHandle = std::shared_ptr<const Ring>;

inline constexpr std::string_view kRingKeyPrefix = "ring/";
[[nodiscard]] Bytes ring_key(ShardId keyspace);
[[nodiscard]] Bytes encode_ring(const Ring& ring);
// Errors: kCorruption.
Result<RingHandle> decode_ring(ByteView stored);

}  // namespace kvstore::quorum
