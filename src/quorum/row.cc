#include "quorum/row.h"

#include <algorithm>
#include <array>
#include <tuple>
#include <utility>

#include "base/coding.h"
#include "base/hash.h"
#include "quorum/planted_bugs.h"

namespace kvstore::quorum {
namespace {

constexpr unsigned kHasValue = 1;
constexpr unsigned kHasEnd = 2;
constexpr unsigned kHasShares = 4;

void put_end(Bytes& to, const End& end) {
    put_varint(to, end.stamp.raw());
    put_varint(to, end.at_ms);
}

End take_end(Decoder& from) {
    return {.stamp = Version(from.varint()), .at_ms = from.varint()};
}

std::pair<Version, std::uint64_t> name_of(const Share& share) {
    return {share.born, share.life};
}

void set_register(Row& row, const Row& from) {
    row.stamp = from.stamp;
    row.has_value = from.has_value;
    row.end = from.end;
    row.value = from.value;
}

void drop_shares_up_to(Row& row, Version time) {
    std::erase_if(row.shares, [time](const Share& share) { return share.born <= time; });
}

bool merge_register(Row& row, const Row& other) {
    const End before = row.end;
    if (other.stamp != row.stamp) {
        if (other.stamp < row.stamp && !planted_bug(bugs::kQuorumKeepsLowerStamp)) {
            return false;
        }
        set_register(row, other);
        if (planted_bug(bugs::kQuorumExpiryMovesOn) && row.has_value) {
            row.end = std::max(before, row.end);
        }
        return true;
    }
    // Equal stamps with other bytes never arise. If they do, all replicas still choose alike.
    const bool takes =
        std::tie(other.has_value, other.value) > std::tie(row.has_value, row.value) &&
        !planted_bug(bugs::kQuorumKeepsFirstOfEqual);
    if (takes) {
        set_register(row, other);
    }
    row.end = std::max(before, other.end);
    return takes || row.end != before;
}

bool merge_share(Row& row, const Share& other) {
    const auto at = std::ranges::lower_bound(row.shares, name_of(other), {}, name_of);
    if (at == row.shares.end() || name_of(*at) != name_of(other)) {
        row.shares.insert(at, other);
        return true;
    }
    const Share before = *at;
    *at = std::max(before, other);
    at->end = std::max(before.end, other.end);
    if (planted_bug(bugs::kQuorumCounterSendsSteps)) {
        at->sum = before.sum + other.sum;
    }
    return *at != before;
}

// 0: never.
std::uint64_t death_ms(const Row& row) {
    const std::uint64_t end_ms = latest_of(row).end.at_ms;
    return end_ms == 0 ? 0 : std::max(end_ms, row.highest().milliseconds());
}

}  // namespace

Version Row::version() const {
    Version newest = stamp.time;
    for (const Share& share : shares) {
        newest = std::max(newest, share.last);
    }
    return newest;
}

Version Row::highest() const {
    Version newest = std::max(version(), end.stamp);
    for (const Share& share : shares) {
        newest = std::max(newest, share.end.stamp);
    }
    return newest;
}

void put_head(Bytes& to, const Row& row) {
    const bool has_end = row.end != End();
    std::array<char, 1 + sizeof(Version) + (2 * kVarintBytesMax)> raw{};
    raw[0] = static_cast<char>((row.has_value ? kHasValue : 0U) | (has_end ? kHasEnd : 0U) |
                               (row.shares.empty() ? 0U : kHasShares));
    store_fixed(&raw[1], row.stamp.time.raw());
    const char* const end = store_varint(
        store_varint(&raw[1 + sizeof(Version)], row.stamp.node.value()), row.stamp.tie);
    to.append(raw.data(), static_cast<std::size_t>(end - raw.data()));
    if (has_end) {
        put_end(to, row.end);
    }
    if (!row.shares.empty()) {
        put_varint(to, row.shares.size());
    }
    for (const Share& share : row.shares) {
        put_fixed(to, share.born.raw());
        put_fixed(to, share.life);
        put_fixed(to, share.last.raw());
        put_varint(to, zigzag_encode(share.sum));
        put_end(to, share.end);
    }
}

Bytes encode_row(const Row& row) {
    Bytes stored;
    put_head(stored, row);
    stored.append(row.value);
    return stored;
}

std::optional<Row> decode_row(ByteView stored) {
    Decoder from(stored);
    const unsigned flags = from.fixed<std::uint8_t>();
    Row row{.stamp = {.time = Version(from.fixed<std::uint64_t>()),
                      .node = NodeId(from.varint()),
                      .tie = from.varint()},
            .has_value = (flags & kHasValue) != 0};
    if ((flags & kHasEnd) != 0) {
        row.end = take_end(from);
    }
    for (std::uint64_t left = (flags & kHasShares) != 0 ? from.varint() : 0; left > 0; --left) {
        const Share share{.born = Version(from.fixed<std::uint64_t>()),
                          .life = from.fixed<std::uint64_t>(),
                          .last = Version(from.fixed<std::uint64_t>()),
                          .sum = zigzag_decode(from.varint()),
                          .end = take_end(from)};
        if (!from.ok() || share.born <= row.stamp.time || share.last < share.born ||
            (!row.shares.empty() && name_of(share) <= name_of(row.shares.back()))) {
            return std::nullopt;
        }
        row.shares.push_back(share);
    }
    row.value = from.rest();
    const bool is_sound =
        row.has_value ? row.stamp.time != Version() : row.value.empty() && row.end == End();
    if (!from.ok() || flags > (kHasValue | kHasEnd | kHasShares) || !is_sound) {
        return std::nullopt;
    }
    return row;
}

std::uint64_t head_digest(const Row& row) {
    std::uint64_t digest = 0;
    const auto add = [&digest](auto... words) {
        ((digest = mix64(digest + words + 1)), ...);
    };
    add(row.stamp.time.raw(), row.stamp.node.value(), row.stamp.tie);
    add(row.end.stamp.raw(), row.end.at_ms);
    for (const Share& share : row.shares) {
        add(share.born.raw(), share.life, share.last.raw(), share.end.stamp.raw());
    }
    return digest;
}

bool merge(Row& row, const Row& other) {
    bool has_changed = merge_register(row, other);
    drop_shares_up_to(row, row.stamp.time);
    for (const Share& share : other.shares) {
        if (share.born > row.stamp.time) {
            has_changed = merge_share(row, share) || has_changed;
        }
    }
    return has_changed;
}

Latest latest_of(const Row& row) {
    Latest latest{.has_value = row.has_value, .end = row.end};
    for (std::size_t i = 0; i < row.shares.size(); ++i) {
        const Share& share = row.shares[i];
        // Stamps may run ahead of the date. A share that names the end was born before it came.
        if (latest.end.has_passed(share.born.milliseconds()) && share.end != latest.end) {
            latest = {.first_share = i};
        }
        // An end from before the share's birth may be that of an overwritten value.
        if (share.end.stamp >= share.born) {
            latest.end = std::max(latest.end, share.end);
        }
    }
    return latest;
}

bool is_live(const Row& row, std::uint64_t now_ms) {
    return (row.has_value || !row.shares.empty()) && !latest_of(row).end.has_passed(now_ms);
}

std::uint64_t due_ms(const Row& row) {
    const bool has_tombstone = !row.has_value && row.stamp.time != Version();
    return has_tombstone ? row.stamp.time.milliseconds() : death_ms(row);
}

void trim(Row& row, const Floor& floor) {
    if (row.stamp.time <= floor.flush ||
        (!row.has_value && row.stamp.time.milliseconds() <= floor.gc_watermark_ms)) {
        set_register(row, Row());
        drop_shares_up_to(row, floor.flush);
    }
    if (const std::uint64_t death = death_ms(row); death != 0 && death <= floor.gc_watermark_ms) {
        row = Row();
    }
}

void drop_late_pieces(Row& copy, const Row& stored, std::uint64_t gc_watermark_ms) {
    if (planted_bug(bugs::kQuorumTakesLateCopies)) {
        return;
    }
    if (copy.has_value && stored.stamp.time == Version() &&
        copy.stamp.time.milliseconds() <= gc_watermark_ms) {
        set_register(copy, Row());
    }
    std::erase_if(copy.shares, [&](const Share& share) {
        return share.born.milliseconds() <= gc_watermark_ms &&
               !std::ranges::binary_search(stored.shares, name_of(share), {}, name_of);
    });
}

Bytes session_head(const Row& row) {
    Bytes head;
    if (!row.shares.empty() || row.end.stamp != Version()) {
        put_head(head, row);
    }
    return head;
}

void merge_heads(Bytes& head, ByteView other) {
    if (other.empty() || other == head) {
        return;
    }
    Row row = decode_row(head).value_or(Row());
    merge(row, decode_row(other).value_or(Row()));
    head = session_head(row);
}

bool covers(const Row& row, const Row& seen, const Floor& floor) {
    // Every replica had the pieces from below the floor, so a missing one was deleted since.
    const auto is_old = [&floor](Version time) {
        return time <= floor.flush || time.milliseconds() <= floor.gc_watermark_ms;
    };
    const auto has_share = [&](const Share& share) {
        const auto own = std::ranges::find(row.shares, name_of(share), name_of);
        return own != row.shares.end() ? own->last >= share.last && own->end >= share.end
                                       : share.born <= row.stamp.time || is_old(share.born);
    };
    const bool has_register = row.stamp == seen.stamp
                                  ? row.end >= seen.end
                                  : row.stamp > seen.stamp || is_old(seen.stamp.time);
    return has_register && std::ranges::all_of(seen.shares, has_share);
}

}  // namespace kvstore::quorum
