// No header or page breaks a collection, and one that verify() accepts stays valid under any calls.
//
// The input is a byte for the page size, then length-prefixed parts: the calls (two bytes each), the
// header, and the pages from number 1 on. An empty part is a missing page.
#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "base/assert.h"
#include "base/coding.h"
#include "collection/consumer_group.h"
#include "collection/internal/header_codec.h"
#include "collection/list.h"
#include "collection/sorted_set.h"
#include "collection/stream_transfer.h"
#include "collection/table.h"
#include "collection/testing/memory_pages.h"

namespace kvstore::collection {
namespace {

void make_call(Table& table, std::uint8_t kind, std::uint8_t number, bool is_valid) {
    const Bytes name = std::to_string(number);
    switch (kind % 8) {
        case 0:
        case 1: {
            const Bytes value(kind < 128 ? kind / 32U : kind, 'v');
            table.put(name, value, kind % 8 == 0 ? 0 : table.now_ms() + (kind / 8U) + 1);
            KVSTORE_ASSERT(!is_valid || table.find(name) == value);
            break;
        }
        case 2:
            table.erase(name);
            KVSTORE_ASSERT(!is_valid || !table.find(name));
            break;
        case 3:
            kind < 128 ? table.hide_due(number % 64U) : static_cast<void>(table.find(name));
            break;
        case 4: table.erase_due(number); break;
        case 5:
            if (table.size() > 0) {
                const bool is_erased = table.erase(Bytes(table.at(number % table.size()).name));
                KVSTORE_ASSERT(!is_valid || is_erased);
            }
            break;
        case 6: {
            const std::uint64_t cursor = std::uint64_t{number} << 56U;
            const std::uint64_t next = table.scan(cursor, kind / 8U, [](Element) {});
            KVSTORE_ASSERT(next == 0 || next > cursor);
            break;
        }
        default: {
            std::uint64_t visited = 0;
            table.visit([&](Element) { return ++visited > 0; });
            KVSTORE_ASSERT(table.has_failed() || visited == table.size());
        }
    }
}

Range range_of(const Collection& collection, std::uint8_t kind, std::uint8_t number) {
    const std::uint64_t first = number % (collection.size() + 1);
    return {.first = first, .count = std::min<std::uint64_t>(kind / 4U, collection.size() - first)};
}

template <typename Structure>
void visit_range(Structure& collection, Range range, std::uint8_t kind) {
    std::uint64_t visited = 0;
    collection.visit(range,
                     kind < 128 ? Direction::kForward : Direction::kBackward,
                     [&](auto /*element*/) { return ++visited > 0; });
    KVSTORE_ASSERT(collection.has_failed() || visited == range.count);
}

void make_call(List& list, std::uint8_t kind, std::uint8_t number, bool is_valid) {
    const Bytes element(kind < 128 ? kind / 32U : kind, 'v');
    const Range range = range_of(list, kind, number);
    switch (kind % 4) {
        case 0:
            list.insert(range.first, element);
            KVSTORE_ASSERT(!is_valid || list.at(range.first) == element);
            break;
        case 1:
            range.count > 0 ? list.replace(range.first, element)
                            : list.insert(list.size(), element);
            break;
        case 2: list.erase(range); break;
        default: visit_range(list, range, kind);
    }
}

void make_call(SortedSet& set, std::uint8_t kind, std::uint8_t number, bool is_valid) {
    const Bytes member = Bytes(number % 2 == 0 ? 0 : 60, 'm') + std::to_string(number);
    const Scored element{.member = member, .score = kind < 128 ? 0.0 : kind};
    const Range range = range_of(set, kind, number);
    switch (kind % 8) {
        case 0:
        case 1:
            set.put(element);
            KVSTORE_ASSERT(!is_valid || set.find(member) == element.score);
            KVSTORE_ASSERT(!is_valid || set.at(set.rank_of(element)).member == member);
            break;
        case 2:
            set.erase(member);
            KVSTORE_ASSERT(!is_valid || !set.find(member));
            break;
        case 3: set.erase(range); break;
        case 4: set.scan(std::uint64_t{number} << 56U, kind / 8U, [](Scored) {}); break;
        case 5: {
            const std::uint64_t size = set.size();
            KVSTORE_ASSERT(set.count_up_to_score(number, Bound::kInclusive) <= size);
            KVSTORE_ASSERT(set.count_up_to_member(member, Bound::kExclusive) <= size);
            break;
        }
        default: visit_range(set, range, kind);
    }
}

void make_call(ConsumerGroup& group, std::uint8_t kind, std::uint8_t number, bool is_valid) {
    const Bytes name(1, static_cast<char>('a' + (number % 3)));
    const StreamId id{.ms = number};
    switch (kind % 8) {
        case 0:
        case 1:
            group.put_consumer({.name = name});
            group.deliver({.count_max = kind / 32U, .consumer = name},
                          [](StreamId, StreamFields) { return true; });
            break;
        case 2:
            group.put_consumer({.name = name});
            group.put_pending({.id = id, .consumer = name});
            KVSTORE_ASSERT(!is_valid || group.find_pending_from(id, name).value().id == id);
            break;
        case 3:
        case 4:
            group.erase_pending(id);
            KVSTORE_ASSERT(!is_valid || !group.find_pending(id));
            break;
        case 5: group.erase_consumer(name, [] { return true; }); break;
        case 6:
            static_cast<void>(group.lag());
            static_cast<void>(group.last_pending_id());
            break;
        default: kind < 128 ? group.set_position({.last_delivered_id = id}) : group.destroy();
    }
}

void make_call(Stream& stream, std::uint8_t kind, std::uint8_t number, bool is_valid) {
    const StreamId id{.ms = (number / 2U) + 1U};
    const Bytes name(1, kind % 64 < 48 ? 'g' : 'h');
    const Range range = range_of(stream, kind, number);
    if (number % 2 == 0) {
        std::optional<ConsumerGroup> group = ConsumerGroup::find(stream, name);
        if (!group) {
            group = ConsumerGroup::create(stream, name, {});
        }
        make_call(*group, kind, number / 2U, is_valid);
        return;
    }
    switch (kind % 6) {
        case 0:
        case 1:
            stream.put(id, std::to_array<ByteView>({"f", Bytes(kind < 128 ? 1 : kind, 'v')}));
            KVSTORE_ASSERT(!is_valid || stream.range_of(id, id).count == 1);
            break;
        case 2: stream.erase(id); break;
        case 3:
            stream.trim(stream.round_to_blocks(range.count, {.entries_max = 4, .bytes_max = 64}));
            break;
        case 4:
            stream.visit(stream.range_after(id), Direction::kBackward, [](StreamId, StreamFields) {
                return true;
            });
            break;
        default: {
            const Bytes cursor{
                static_cast<char>(kind / 48U), 1, 'g', 0, static_cast<char>(number), 0};
            static_cast<void>(scan_items(stream, cursor, [](const StreamItem&) { return true; }));
        }
    }
}

// Returns: the new header.
template <typename Structure>
Bytes make_calls(ByteView header, Pages& pages, NodeSizes sizes, Decoder calls, bool is_valid) {
    Structure collection(header, pages, sizes);
    while (calls.rest().size() >= 2) {
        const auto kind = calls.fixed<std::uint8_t>();
        make_call(collection, kind, calls.fixed<std::uint8_t>(), is_valid);
    }
    const Bytes after = collection.finish(Event::kHset, has_room_for_event(header, Event::kHset));
    return has_dropped_pages(after) ? Structure(after, pages, sizes).delete_dropped_pages() : after;
}

void fuzz_collection(Decoder input) {
    const std::size_t page_max = input.fixed<std::uint8_t>();
    const Decoder calls(input.length_prefixed().substr(0, 128));
    const Bytes header(input.length_prefixed());
    const std::optional<Header> decoded = decode_header(header);
    testing::MemoryPages pages;
    for (std::uint64_t number = 1; decoded && input.ok() && !input.at_end(); ++number) {
        const ByteView node = input.length_prefixed();
        if (!node.empty() && number < decoded->paging.next_page) {
            pages.nodes[{decoded->paging.id, number}] = node;
        }
    }

    const std::optional<std::uint64_t> page_count = verify(header, pages);
    testing::MemoryPages copied_pages;
    const std::optional<Bytes> copy = copy_pages(header, pages, copied_pages);
    KVSTORE_ASSERT(copied_pages.calls.misuses == 0);
    KVSTORE_ASSERT(!page_count || (copy && verify(*copy, copied_pages) == page_count));

    const bool is_valid = page_count && decoded->paging.next_page < kNumberMax / 2;
    const std::size_t unused_pages = pages.nodes.size() - page_count.value_or(0);
    const NodeSizes sizes{
        .page_max = page_max, .root_leaf_max = 2 * page_max, .erase_work_max = 1 + (page_max % 8)};
    const std::optional<std::uint64_t> sampled = measure(header, pages, Precision::kSample);
    KVSTORE_ASSERT(!page_count || sampled);
    Bytes after = header;
    switch (decoded ? decoded->type : Type::kTable) {
        case Type::kTable: after = make_calls<Table>(header, pages, sizes, calls, is_valid); break;
        case Type::kList: after = make_calls<List>(header, pages, sizes, calls, is_valid); break;
        case Type::kSortedSet:
            after = make_calls<SortedSet>(header, pages, sizes, calls, is_valid);
            break;
        case Type::kStream:
            after = make_calls<Stream>(header, pages, sizes, calls, is_valid);
            break;
    }
    if (is_valid) {
        KVSTORE_ASSERT(verify(after, pages) == pages.nodes.size() - unused_pages);
        KVSTORE_ASSERT(pages.calls.misuses == 0);
    }
}

}  // namespace
}  // namespace kvstore::collection

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    // NOLINTNEXTLINE(cppcoreguidelines-pro-type-reinterpret-cast): libFuzzer's bytes are unsigned
    const kvstore::ByteView input(reinterpret_cast<const char*>(data), size);
    kvstore::collection::fuzz_collection(kvstore::Decoder(input));
    return 0;
}
