#include "feeds/base/feed_position.h"

#include <algorithm>
#include <tuple>

#include "base/crc32c.h"
#include "base/fields.h"
#include "base/parse.h"

namespace kvstore::feeds {
namespace {

// The positions of watches begin with 1 or 2.
constexpr std::uint8_t kFeedPositionFormat = 16;

auto fields_of(auto& position, auto& changes) {
    return extended_field_list(field_list(position.generation,
                                          changes,
                                          position.owes_clear,
                                          position.copy_from,
                                          position.copy_began_ms,
                                          position.differences),
                               position.element_rank,
                               position.replaced_in,
                               position.copy_version,
                               position.version_shift);
}

}  // namespace

Result<FeedPosition> FeedPosition::parse(std::string_view text) {
    const Status refusal(Code::kInvalidArgument,
                         "the position does not come from a feed; send one exactly as the feed "
                         "gave it");
    const Bytes bytes = base64_decode(text).value_or(Bytes());
    if (bytes.size() < sizeof(std::uint32_t)) {
        return refusal;
    }
    const ByteView body = ByteView(bytes).substr(0, bytes.size() - sizeof(std::uint32_t));
    Decoder from(body);
    if (load_fixed<std::uint32_t>(&bytes[body.size()]) != crc32c(body) ||
        from.fixed<std::uint8_t>() != kFeedPositionFormat) {
        return refusal;
    }
    FeedPosition position;
    Bytes changes;
    fields_of(position, changes)(from);
    Result<kv::Position> decoded = kv::Position::decode(changes);
    const auto has_no_past = [](const Difference& each) {
        return each.revision == Revision();
    };
    if (!from.at_end() || !decoded.ok() || std::ranges::any_of(position.differences, has_no_past)) {
        return refusal;
    }
    position.changes = *std::move(decoded);
    return position;
}

std::string FeedPosition::text() const {
    Bytes body = base64_decode(changes.text()).value_or(Bytes());
    body.resize(body.size() - sizeof(std::uint32_t));  // without its own checksum
    Bytes bytes;
    put_fixed(bytes, kFeedPositionFormat);
    fields_of(*this, body)(bytes);
    put_fixed(bytes, crc32c(bytes));
    return base64url_encode(bytes);
}

std::vector<std::pair<ShardId, Revision>> FeedPosition::needed() const {
    std::vector<std::pair<ShardId, Revision>> places;
    places.reserve(changes.places.size() + differences.size());
    for (const kv::Position::Place& place : changes.places) {
        places.emplace_back(place.shard, place.revision);
    }
    for (const Difference& difference : differences) {
        places.emplace_back(difference.shard, Revision(difference.revision.value() - 1));
    }
    return places;
}

bool FeedPosition::is_before(const FeedPosition& other) const {
    if (owes_clear != other.owes_clear) {
        return owes_clear;
    }
    if (copy_from || other.copy_from) {
        return copy_from &&
               (!other.copy_from || std::tie(*copy_from, element_rank) <
                                        std::tie(*other.copy_from, other.element_rank));
    }
    bool is_behind = false;
    for (const kv::Position::Place& place : changes.places) {
        const auto same =
            std::ranges::find(other.changes.places, place.shard, &kv::Position::Place::shard);
        if (same == other.changes.places.end() || place.revision > same->revision) {
            return false;
        }
        is_behind = is_behind || place.revision < same->revision;
    }
    return is_behind;
}

bool FeedPosition::has_reached(const FeedPosition& end) const {
    if (owes_clear || end.owes_clear) {
        return end.owes_clear;
    }
    if (copy_from || end.copy_from) {
        return end.copy_from && (!copy_from || std::tie(*copy_from, element_rank) >=
                                                   std::tie(*end.copy_from, end.element_rank));
    }
    // A shard that it does not name is an ancestor or a descendant of its own. Those have lower or
    // higher ids, and go on counting the same revisions.
    const std::vector<std::pair<ShardId, Revision>> own = needed();
    return std::ranges::all_of(end.changes.places, [&](const kv::Position::Place& place) {
        const Revision wanted = place.early.empty() ? place.revision : place.early.back();
        const auto is_same = [&place](const auto& each) {
            return each.first == place.shard;
        };
        const auto has_passed = [&](const auto& each) {
            return !is_same(each) || each.second >= wanted;
        };
        if (std::ranges::any_of(own, is_same)) {
            return std::ranges::all_of(own, has_passed);
        }
        return std::ranges::all_of(own, [&](const auto& each) {
            return each.first > place.shard ||
                   std::ranges::count(
                       end.changes.places, each.first, &kv::Position::Place::shard) != 0;
        });
    });
}

}  // namespace kvstore::feeds
