// The roots are stored from the last to the first, and the fields and counts follow them. An append
// to the first root then changes only the last bytes.
#include "collection/internal/header_codec.h"

#include <algorithm>
#include <limits>

#include "base/assert.h"
#include "base/coding.h"

namespace kvstore::collection {
namespace {

constexpr std::size_t kPagedPrefixBytes = 1 + 8 + 8;
constexpr std::size_t kEventRunBytesMax = 1 + kVarintBytesMax;
constexpr std::size_t kTrailerBytesMax =
    (((2 * kTreesMax) + 3) * kVarintBytesMax) + 8 + 1 + (kEventRunsMax * kEventRunBytesMax) + 1;
static_assert(kTrailerBytesMax <= 256);
constexpr std::uint32_t kEventCountMax = std::numeric_limits<std::uint32_t>::max();

bool decode_events(Decoder& trailer, EventRuns& events) noexcept {
    const ByteView all = trailer.rest();
    while (!trailer.at_end()) {
        events.earlier = {all.begin(), trailer.rest().begin()};
        const auto event = static_cast<Event>(trailer.fixed<std::uint8_t>());
        const std::uint64_t count = trailer.varint();
        if (event == Event::kNone || count == 0 || count > kEventCountMax ||
            ++events.size > kEventRunsMax) {
            return false;
        }
        events.last = {.event = event, .count = static_cast<std::uint32_t>(count)};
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

// The fields of the trailer that need an id.
bool decode_paging(Decoder& trailer, std::uint8_t format, Header& header) noexcept {
    Paging& paging = header.paging;
    paging.next_page = trailer.varint();
    header.change_tag = trailer.fixed<std::uint64_t>();
    paging.has_bytes = (format & kHasBytesFlag) != 0;
    paging.bytes = paging.has_bytes ? trailer.varint() : 0;
    const bool has_dropped = (format & kHasDroppedFlag) != 0;
    paging.dropped = has_dropped ? trailer.varint() : 0;
    return paging.dropped < paging.next_page && paging.next_page <= kNumberMax &&
           has_dropped == (paging.dropped != 0);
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

// These return the end of what they have stored.

char* store_run(char* to, EventRun run) noexcept {
    *to = static_cast<char>(run.event);
    return store_varint(to + 1, run.count);
}

char* store_events(char* to, const EventRuns& events, Event added) noexcept {
    KVSTORE_ASSERT(events.has_room_for(added));
    EventRun next{.event = added, .count = 1};
    if (events.size > 0) {
        to = store_bytes(to, events.earlier);
        if (events.last.event == added) {
            next.count = std::min(events.last.count, kEventCountMax - 1) + 1;
        } else {
            to = store_run(to, events.last);
        }
    }
    return added != Event::kNone ? store_run(to, next) : to;
}

// All fields of the trailer before the events.
char* store_counts(char* to, const Header& header, std::optional<std::size_t> last_tree) noexcept {
    to = store_varint(to, header.roots[0].size);
    if (header.paging.id != 0) {
        to = store_varint(to, header.paging.next_page);
        store_fixed(to, header.change_tag);
        to += sizeof(header.change_tag);
        to = header.paging.has_bytes ? store_varint(to, header.paging.bytes) : to;
        to = header.paging.dropped != 0 ? store_varint(to, header.paging.dropped) : to;
    }
    if (last_tree) {
        *to++ = static_cast<char>(*last_tree);
        for (std::size_t tree = *last_tree; tree > 0; --tree) {
            to = store_varint(to, header.roots[tree].size);
            to = store_varint(to, header.roots[tree].node.size());
        }
        to = store_varint(to, header.fields.size());
    }
    return to;
}

}  // namespace

std::optional<Header> decode_header(ByteView bytes) noexcept {
    Header header;
    return decode_header(bytes, header) ? std::optional(header) : std::nullopt;
}

bool decode_header(ByteView bytes, Header& header) noexcept {
    Decoder front(bytes);
    const auto format = front.fixed<std::uint8_t>();
    const std::size_t type = format & (kHasDroppedFlag - 1U);
    const bool has_id = (format & kHasIdFlag) != 0;
    if (has_id) {
        header.paging.id = front.fixed<std::uint64_t>();
        header.paging.seed = front.fixed<std::uint64_t>();
    }
    ByteView body = front.rest();
    if (!front.ok() || body.empty() || type == 0 || type > kLayouts.size() ||
        (has_id && header.paging.id == 0)) {
        return false;
    }
    header.type = static_cast<Type>(type);
    const std::size_t trailer_size = static_cast<unsigned char>(body.back());
    body.remove_suffix(1);
    if (trailer_size > body.size()) {
        return false;
    }
    Decoder trailer(body.substr(body.size() - trailer_size));
    body.remove_suffix(trailer_size);

    header.roots[0].size = trailer.varint();
    if (has_id ? !decode_paging(trailer, format, header)
               : (format & (kHasBytesFlag | kHasDroppedFlag)) != 0) {
        return false;
    }
    if ((format & kHasMoreFlag) != 0 && !decode_more(trailer, body, header)) {
        return false;
    }
    header.roots[0].node = body;
    return decode_events(trailer, header.events) && is_plausible(header.roots[0], header.paging);
}

Bytes encode_header(const Header& header, Event event) {
    std::size_t last_tree = kTreesMax - 1;
    while (last_tree > 0 && header.roots[last_tree].size == 0) {
        --last_tree;
    }
    const bool has_id = header.paging.id != 0;
    const bool has_more = last_tree != 0 || !header.fields.empty();
    std::array<char, kTrailerBytesMax> trailer;  // NOLINT(*-member-init): written below
    char* end =
        store_counts(trailer.data(), header, has_more ? std::optional(last_tree) : std::nullopt);
    end = store_events(end, header.events, event);
    const auto trailer_size = static_cast<std::size_t>(end - trailer.data());

    std::size_t size = (has_id ? kPagedPrefixBytes : 1) + header.fields.size() + trailer_size + 1;
    for (std::size_t tree = 0; tree <= last_tree; ++tree) {
        size += header.roots[tree].node.size();
    }
    Bytes bytes(size, '\0');
    char* to = bytes.data();
    *to++ = static_cast<char>(static_cast<unsigned>(header.type) | (has_id ? kHasIdFlag : 0U) |
                              (has_more ? kHasMoreFlag : 0U) |
                              (header.paging.has_bytes ? kHasBytesFlag : 0U) |
                              (header.paging.dropped != 0 ? kHasDroppedFlag : 0U));
    if (has_id) {
        store_fixed(to, std::array{header.paging.id, header.paging.seed});
        to += kPagedPrefixBytes - 1;
    }
    for (std::size_t tree = last_tree + 1; tree-- > 0;) {
        to = store_bytes(to, header.roots[tree].node);
    }
    to = store_bytes(to, header.fields);
    *std::copy_n(trailer.data(), trailer_size, to) = static_cast<char>(trailer_size);
    return bytes;
}

}  // namespace kvstore::collection
