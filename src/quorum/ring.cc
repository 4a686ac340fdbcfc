#include "quorum/ring.h"

#include <string>
#include <utility>

#include "base/assert.h"
#include "base/fields.h"

namespace kvstore::quorum {
namespace {

constexpr std::uint64_t kRingLayout = 1;

void put_replicas(Bytes& to, const Replicas& replicas) {
    put_fields(to, replicas.nodes, replicas.r, replicas.w);
}

// A number that is too large stays too large.
std::uint32_t take_count(Decoder& from) {
    return static_cast<std::uint32_t>(std::min<std::uint64_t>(from.varint(), UINT32_MAX));
}

bool take_replicas(Decoder& from, Replicas& replicas) {
    const std::uint32_t count = take_count(from);
    for (NodeId before; replicas.size() < std::min(count, kReplicasMax);) {
        const NodeId node(from.varint());
        if (node <= std::exchange(before, node)) {
            return false;
        }
        replicas.nodes.push_back(node);
    }
    replicas.r = take_count(from);
    replicas.w = take_count(from);
    return count <= kReplicasMax && std::min(replicas.r, replicas.w) >= 1 &&
           std::max(replicas.r, replicas.w) <= count;
}

bool take_partitions(Decoder& from, Ring& ring) {
    const std::uint32_t count = take_count(from);
    if (!std::has_single_bit(count) || count > kPartitionsMax || count < ring.settings.slices) {
        return false;
    }
    ring.partitions.resize(count);
    for (Partition& partition : ring.partitions) {
        partition.epoch = Epoch(from.varint());
        partition.stage = from.fixed<Stage>();
        if (partition.epoch > ring.epoch || partition.stage > Stage::kTurn ||
            !take_replicas(from, partition.replicas) ||
            (partition.is_moving() && !take_replicas(from, partition.next))) {
            return false;
        }
    }
    return ring.partition_bits() <= ring.leaf_bits && ring.leaf_bits <= kLeafBitsMax;
}

}  // namespace

std::vector<TokenRange> Ring::ranges_in(TokenRange range) const {
    std::vector<TokenRange> ranges;
    const unsigned bits = partition_bits();
    for (std::size_t i = piece_of(range.first, bits); i <= piece_of(range.last, bits); ++i) {
        ranges.push_back(TokenRange::of_piece(i, bits));
    }
    return ranges;
}

Epoch Ring::epoch_of(TokenRange range) const {
    Epoch newest;
    const unsigned bits = partition_bits();
    for (std::size_t i = piece_of(range.first, bits); i <= piece_of(range.last, bits); ++i) {
        newest = std::max(newest, partitions[i].epoch);
    }
    return newest;
}

const Member* Ring::find_member(NodeId node) const {
    const auto found = std::ranges::find(members, node, &Member::id);
    return found == members.end() ? nullptr : &*found;
}

std::size_t Ring::count_partitions_on(NodeId node) const {
    return static_cast<std::size_t>(std::ranges::count_if(
        partitions, [node](const Partition& partition) { return partition.is_on(node); }));
}

Replicas Ring::replicas_of(std::vector<NodeId> nodes) const {
    KVSTORE_ASSERT(!nodes.empty());
    KVSTORE_ASSERT(nodes.size() <= kReplicasMax);
    std::ranges::sort(nodes);
    const auto count = static_cast<std::uint32_t>(nodes.size());
    return {.nodes = std::move(nodes), .r = settings.r_of(count), .w = settings.w_of(count)};
}

void Ring::renew_partitions() {
    for (Partition& partition : partitions) {
        partition.epoch = epoch;
    }
}

Bytes ring_key(ShardId keyspace) {
    return Bytes(kRingKeyPrefix) + std::to_string(keyspace.value());
}

Bytes encode_ring(const Ring& ring) {
    Bytes to;
    const Settings& settings = ring.settings;
    put_fields(to, kRingLayout, ring.keyspace, ring.epoch, ring.factor);
    put_fields(to, settings.r, settings.w, settings.virtual_nodes, settings.slices);
    put_fields(to, settings.grace_ms, ring.leaf_bits, ring.evicts, ring.is_closed);
    put_fields(to, ring.floor.gc_watermark_ms, ring.floor.flush.raw(), ring.fence_ms);
    put_fields(to, ring.comparing, ring.members.size());
    for (const Member& member : ring.members) {
        put_fields(to, member.id, member.has_slices, member.is_stale, member.is_leaving);
    }
    put_varint(to, ring.partitions.size());
    for (const Partition& partition : ring.partitions) {
        put_fields(to, partition.epoch, partition.stage);
        put_replicas(to, partition.replicas);
        if (partition.is_moving()) {
            put_replicas(to, partition.next);
        }
    }
    return to;
}

Result<RingHandle> decode_ring(ByteView stored) {
    Decoder from(stored);
    const std::uint64_t layout = from.varint();
    Ring ring{.keyspace = ShardId(from.varint()),
              .epoch = Epoch(from.varint()),
              .factor = take_count(from),
              .settings = {.r = take_count(from),
                           .w = take_count(from),
                           .virtual_nodes = take_count(from),
                           .slices = take_count(from),
                           .grace_ms = from.varint()},
              .leaf_bits = take_count(from),
              .evicts = from.varint() != 0,
              .is_closed = from.varint() != 0,
              .floor = {.gc_watermark_ms = from.varint(), .flush = Version(from.varint())},
              .fence_ms = from.varint(),
              .comparing = Epoch(from.varint())};
    for (std::uint64_t left = from.varint(); left > 0 && from.ok(); --left) {
        Member& member = ring.members.emplace_back();
        take_fields(from, member.id, member.has_slices, member.is_stale, member.is_leaving);
    }
    if (layout != kRingLayout || !ring.settings.check(ring.factor).ok() ||
        ring.floor.gc_watermark_ms > ring.fence_ms || !take_partitions(from, ring) ||
        !from.at_end()) {
        return Status(Code::kCorruption, "the ring of a quorum keyspace cannot be read");
    }
    return std::make_shared<const Ring>(std::move(ring));
}

}  // namespace kvstore::quorum
