// The roots are stored from the last to the first, and the fields and counts follow them. An append
// to the first root then changes only the last bytes.
#include "collection/internal/header_codec.h"

#include <limits>

#include "base/assert.h"
#include "base/coding.h"

namespace kvstore::collection {
namespace {

constexpr std::size_t kPrefixBytesMax = 1 + 8 + 8;
constexpr std::size_t kTrailerBytesMax =
    (((2 * kTreesMax) + 1) * kVarintBytesMax) + 8 + 1 + (kEventRunsMax * 6) + 1;
static_assert(kTrailerBytesMax <= 256);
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

bool is_plausible(Root root, const Paging& paging) noexcept {
    if (root.node.empty() || (root.size == 0) != (root.node == kEmptyLeaf)) {
        return false;
    }
    if (height_of(root.node) == 0) {
        return root.size <= root.node.size() / 2;  // An entry has at least two bytes.
    }
    return paging.id != 0 && height_of(root.node) <= kHeightMax && root.node.size() > kFirstEntry &&
           root.size <= kNumberMax;
}

// Takes the other roots from the front of `body`, and the fields from its back.
bool decode_more(Decoder& trailer, ByteView& body, Header& header) noexcept {
    const std::size_t last_tree = trailer.fixed<std::uint8_t>();
    if (last_tree >= layout_of(header.type).tree_count) {
        return false;
    }
    Decoder nodes(body);
    for (std::size_t tree = last_tree; tree > 0; --tree) {
        Root& root = header.roots[tree];
        root.size = trailer.varint();
        root.node = nodes.bytes(trailer.varint());
        if (!is_plausible(root, header.paging)) {
            return false;
        }
    }
    body = nodes.rest();
    const std::uint64_t fields_size = trailer.varint();
    if (fields_size > body.size()) {
        return false;
    }
    header.fields = body.substr(body.size() - fields_size);
    body.remove_suffix(fields_size);
    return true;
}

// Returns: the end of what it has stored.
char* store_trailer(char* to, const Header& header, std::optional<std::size_t> last_tree) {
    char* end = store_varint(to, header.roots[0].size);
    if (header.paging.id != 0) {
        end = store_varint(end, header.paging.next_page);
        store_fixed(end, header.change_tag);
        end += sizeof(header.change_tag);
    }
    if (last_tree) {
        *end++ = static_cast<char>(*last_tree);
        for (std::size_t tree = *last_tree; tree > 0; --tree) {
            end = store_varint(end, header.roots[tree].size);
            end = store_varint(end, header.roots[tree].node.size());
        }
        end = store_varint(end, header.fields.size());
    }
    for (std::size_t i = 0; i < header.events.size; ++i) {
        *end++ = static_cast<char>(header.events.runs[i].event);
        end = store_varint(end, header.events.runs[i].count);
    }
    *end = static_cast<char>(end - to);
    return end + 1;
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
    const std::size_t type = format & (kHasMoreFlag - 1U);
    const bool has_id = (format & kHasIdFlag) != 0;
    if (has_id) {
        header.paging.id = front.fixed<std::uint64_t>();
        header.paging.seed = front.fixed<std::uint64_t>();
    }
    ByteView body = front.rest();
    if (!front.ok() || body.empty() || type == 0 || type > kLayouts.size() ||
        (has_id && header.paging.id == 0)) {
        return std::nullopt;
    }
    header.type = static_cast<Type>(type);
    const std::size_t trailer_size = static_cast<unsigned char>(body.back());
    body.remove_suffix(1);
    if (trailer_size > body.size()) {
        return std::nullopt;
    }
    Decoder trailer(body.substr(body.size() - trailer_size));
    body.remove_suffix(trailer_size);

    header.roots[0].size = trailer.varint();
    if (has_id) {
        header.paging.next_page = trailer.varint();
        header.change_tag = trailer.fixed<std::uint64_t>();
        if (header.paging.next_page == 0 || header.paging.next_page > kNumberMax) {
            return std::nullopt;
        }
    }
    if ((format & kHasMoreFlag) != 0 && !decode_more(trailer, body, header)) {
        return std::nullopt;
    }
    header.roots[0].node = body;
    if (!decode_events(trailer, header.events) || !is_plausible(header.roots[0], header.paging)) {
        return std::nullopt;
    }
    return header;
}

Bytes encode_header(const Header& header) {
    std::size_t last_tree = 0;
    std::size_t size = kPrefixBytesMax + header.fields.size();
    for (std::size_t tree = 0; tree < kTreesMax; ++tree) {
        last_tree = header.roots[tree].size != 0 ? tree : last_tree;
        size += header.roots[tree].node.size();
    }
    const bool has_id = header.paging.id != 0;
    const bool has_more = last_tree != 0 || !header.fields.empty();
    std::array<char, kTrailerBytesMax> room;  // NOLINT(*-member-init): written below
    const ByteView trailer(
        room.data(),
        store_trailer(room.data(), header, has_more ? std::optional(last_tree) : std::nullopt));

    Bytes bytes;
    bytes.reserve(size + trailer.size());
    bytes.push_back(static_cast<char>(static_cast<unsigned>(header.type) |
                                      (has_id ? kHasIdFlag : 0U) | (has_more ? kHasMoreFlag : 0U)));
    if (has_id) {
        put_fixed(bytes, header.paging.id);
        put_fixed(bytes, header.paging.seed);
    }
    for (std::size_t tree = last_tree + 1; tree-- > 0;) {
        bytes.append(header.roots[tree].node);
    }
    bytes.append(header.fields).append(trailer);
    return bytes;
}

}  // namespace kvstore::collection
