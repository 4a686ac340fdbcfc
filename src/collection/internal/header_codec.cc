// The fields that change follow the root. An append to a root leaf then changes only the last bytes.
#include "collection/internal/header_codec.h"

#include <limits>

#include "base/assert.h"
#include "base/coding.h"

namespace kvstore::collection {
namespace {

constexpr std::uint8_t kTableFormat = 0x01;
constexpr std::size_t kPrefixBytesMax = 1 + 8 + 8;
constexpr std::size_t kTrailerBytesMax = (2 * kVarintBytesMax) + 8 + (kEventRunsMax * 6) + 1;
constexpr std::uint32_t kEventCountMax = std::numeric_limits<std::uint32_t>::max();

bool decode_events(Decoder& trailer, EventRuns& events) noexcept {
    while (!trailer.at_end()) {
        const auto event = static_cast<Event>(trailer.fixed<std::uint8_t>());
        const std::uint64_t count = trailer.varint();
        if (event == Event::kNone || count == 0 || count > kEventCountMax ||
            events.size == kEventRunsMax) {
            return false;
        }
        events.runs[events.size++] = {.event = event, .count = static_cast<std::uint32_t>(count)};
    }
    return true;
}

bool is_root_plausible(const Header& header) noexcept {
    const ByteView root = header.root;
    if (root.empty() || (header.length == 0) != (root == kEmptyLeaf)) {
        return false;
    }
    if (height_of(root) == 0) {
        return header.length <= root.size() / 2;  // An entry has at least two bytes.
    }
    return header.paging.id != 0 && height_of(root) <= kHeightMax && root.size() > kFirstEntry &&
           header.length <= kNumberMax;
}

}  // namespace

bool EventRuns::has_room_for(Event event) const noexcept {
    return event == Event::kNone || size < kEventRunsMax || runs.back().event == event;
}

void EventRuns::add(Event event) noexcept {
    KVSTORE_ASSERT(has_room_for(event));
    if (event == Event::kNone) {
        return;
    }
    if (size == 0 || runs[size - 1].event != event) {
        runs[size++] = {.event = event, .count = 1};
    } else if (runs[size - 1].count < kEventCountMax) {
        ++runs[size - 1].count;
    }
}

std::optional<Header> decode_header(ByteView bytes) noexcept {
    Header header;
    Decoder front(bytes);
    const auto format = front.fixed<std::uint8_t>();
    const bool has_id = format == (kTableFormat | kHasIdFlag);
    if (has_id) {
        header.paging.id = front.fixed<std::uint64_t>();
        header.paging.seed = front.fixed<std::uint64_t>();
    }
    ByteView rest = front.rest();
    if (!front.ok() || rest.empty() || (has_id ? header.paging.id == 0 : format != kTableFormat)) {
        return std::nullopt;
    }
    const std::size_t trailer_size = static_cast<unsigned char>(rest.back());
    rest.remove_suffix(1);
    if (trailer_size > rest.size()) {
        return std::nullopt;
    }
    header.root = rest.substr(0, rest.size() - trailer_size);

    Decoder trailer(rest.substr(header.root.size()));
    header.length = trailer.varint();
    if (has_id) {
        header.paging.next_page = trailer.varint();
        header.change_tag = trailer.fixed<std::uint64_t>();
        if (header.paging.next_page == 0 || header.paging.next_page > kNumberMax) {
            return std::nullopt;
        }
    }
    if (!decode_events(trailer, header.events) || !is_root_plausible(header)) {
        return std::nullopt;
    }
    return header;
}

Bytes encode_header(const Header& header) {
    const bool has_id = header.paging.id != 0;
    std::array<char, kTrailerBytesMax> trailer{};
    char* end = store_varint(trailer.data(), header.length);
    if (has_id) {
        end = store_varint(end, header.paging.next_page);
        store_fixed(end, header.change_tag);
        end += sizeof(header.change_tag);
    }
    for (std::size_t i = 0; i < header.events.size; ++i) {
        *end++ = static_cast<char>(header.events.runs[i].event);
        end = store_varint(end, header.events.runs[i].count);
    }
    const auto trailer_size = static_cast<std::size_t>(end - trailer.data());
    *end = static_cast<char>(trailer_size);

    Bytes bytes;
    bytes.reserve((has_id ? kPrefixBytesMax : 1) + header.root.size() + trailer_size + 1);
    bytes.push_back(static_cast<char>(has_id ? kTableFormat | kHasIdFlag : kTableFormat));
    if (has_id) {
        put_fixed(bytes, header.paging.id);
        put_fixed(bytes, header.paging.seed);
    }
    bytes.append(header.root).append(trailer.data(), trailer_size + 1);
    return bytes;
}

}  // namespace kvstore::collection
