#include "quorum/ring.h"

#include <string>
#include <utility>

#include "base/assert.h"
#include "base/coding.h"

namespace kvstore::quorum {
namespace {

constexpr std::uint64_t kRingLayout = 1;

void put_numbers(Bytes& to, auto... numbers) {
    (put_varint(to, static_cast<std::uint64_t>(numbers)), ...);
}

void put_holders(Bytes& to, const Holders& holders) {
    put_varint(to, holders.size());
    for (const NodeId node : holders.nodes) {
        put_varint(to, node.value());
    }
    put_numbers(to, holders.r, holders.w);
}

// A number that is too large stays too large.
std::uint32_t take_count(Decoder& from) {
    return static_cast<std::uint32_t>(std::min<std::uint64_t>(from.varint(), UINT32_MAX));
}

bool take_holders(Decoder& from, Holders& holders) {
    const std::uint32_t count = take_count(from);
    for (NodeId before; holders.size() < std::min(count, kHoldersMax);) {
        const NodeId node(from.varint());
        if (node <= std::exchange(before, node)) {
            return false;
        }
        holders.nodes.push_back(node);
    }
    holders.r = take_count(from);
    holders.w = take_count(from);
    return count <= kHoldersMax && std::min(holders.r, holders.w) >= 1 &&
           std::max(holders.r, holders.w) <= count;
}

bool take_parts(Decoder& from, Ring& ring) {
    const std::uint32_t count = take_count(from);
    if (!std::has_single_bit(count) || count > kPartsMax || count < ring.settings.slices) {
        return false;
    }
    ring.parts.resize(count);
    for (Part& part : ring.parts) {
        part.epoch = Epoch(from.varint());
        part.stage = from.fixed<Stage>();
        if (part.epoch > ring.epoch || part.stage > Stage::kTurn ||
            !take_holders(from, part.holders) ||
            (part.is_moving() && !take_holders(from, part.next))) {
            return false;
        }
    }
    return ring.part_bits() <= ring.leaf_bits && ring.leaf_bits <= kLeafBitsMax;
}

}  // namespace

std::vector<TokenRange> Ring::ranges_in(TokenRange range) const {
    std::vector<TokenRange> ranges;
    const unsigned bits = part_bits();
    for (std::size_t i = piece_of(range.first, bits); i <= piece_of(range.last, bits); ++i) {
        ranges.push_back(TokenRange::of_piece(i, bits));
    }
    return ranges;
}

Epoch Ring::epoch_of(TokenRange range) const {
    Epoch newest;
    const unsigned bits = part_bits();
    for (std::size_t i = piece_of(range.first, bits); i <= piece_of(range.last, bits); ++i) {
        newest = std::max(newest, parts[i].epoch);
    }
    return newest;
}

const Member* Ring::find_member(NodeId node) const {
    const auto found = std::ranges::find(members, node, &Member::id);
    return found == members.end() ? nullptr : &*found;
}

std::size_t Ring::count_parts_on(NodeId node) const {
    return static_cast<std::size_t>(
        std::ranges::count_if(parts, [node](const Part& part) { return part.is_on(node); }));
}

Holders Ring::holders_of(std::vector<NodeId> nodes) const {
    KVSTORE_ASSERT(!nodes.empty());
    KVSTORE_ASSERT(nodes.size() <= kHoldersMax);
    std::ranges::sort(nodes);
    const auto count = static_cast<std::uint32_t>(nodes.size());
    return {.nodes = std::move(nodes), .r = settings.r_of(count), .w = settings.w_of(count)};
}

void Ring::renew_parts() {
    for (Part& part : parts) {
        part.epoch = epoch;
    }
}

Bytes ring_key(ShardId keyspace) {
    return Bytes(kRingKeyPrefix) + std::to_string(keyspace.value());
}

Bytes encode_ring(const Ring& ring) {
    Bytes to;
    const Settings& settings = ring.settings;
    put_numbers(to, kRingLayout, ring.keyspace.value(), ring.epoch.value(), ring.factor);
    put_numbers(to, settings.r, settings.w, settings.virtual_nodes, settings.slices);
    put_numbers(to, settings.grace_ms, ring.leaf_bits, ring.evicts, ring.is_closed);
    put_numbers(to, ring.floor.mark_ms, ring.floor.flush.raw(), ring.fence_ms);
    put_numbers(to, ring.comparing.value(), ring.members.size());
    for (const Member& member : ring.members) {
        put_numbers(to, member.id.value(), member.has_slices, member.is_stale, member.is_leaving);
    }
    put_varint(to, ring.parts.size());
    for (const Part& part : ring.parts) {
        put_numbers(to, part.epoch.value(), part.stage);
        put_holders(to, part.holders);
        if (part.is_moving()) {
            put_holders(to, part.next);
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
              .floor = {.mark_ms = from.varint(), .flush = Version(from.varint())},
              .fence_ms = from.varint(),
              .comparing = Epoch(from.varint())};
    for (std::uint64_t left = from.varint(); left > 0 && from.ok(); --left) {
        ring.members.push_back({.id = NodeId(from.varint()),
                                .has_slices = from.varint() != 0,
                                .is_stale = from.varint() != 0,
                                .is_leaving = from.varint() != 0});
    }
    if (layout != kRingLayout || !ring.settings.check(ring.factor).ok() ||
        ring.floor.mark_ms > ring.fence_ms || !take_parts(from, ring) || !from.at_end()) {
        return Status(Code::kCorruption, "the ring of a quorum keyspace cannot be read");
    }
    return std::make_shared<const Ring>(std::move(ring));
}

}  // namespace kvstore::quorum
