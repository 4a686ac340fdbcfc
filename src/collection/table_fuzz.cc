// No header or page breaks a table, and a table that verify() accepts stays valid under any calls.
//
// The input is a byte for the page size, then length-prefixed parts: the calls (two bytes each), the
// header, and the pages from number 1 on. An empty part is a missing page.
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "base/assert.h"
#include "base/coding.h"
#include "collection/internal/header_codec.h"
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
            table.put(name, value);
            KVSTORE_ASSERT(!is_valid || table.find(name) == value);
            break;
        }
        case 2:
            table.erase(name);
            KVSTORE_ASSERT(!is_valid || !table.find(name));
            break;
        case 3: static_cast<void>(table.find(name)); break;
        case 4:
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

void fuzz_table(Decoder input) {
    const std::size_t page_max = input.fixed<std::uint8_t>();
    Decoder calls(input.length_prefixed().substr(0, 128));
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
    Table table(header, pages, {.page_max = page_max, .root_leaf_max = 2 * page_max});
    while (calls.rest().size() >= 2) {
        const auto kind = calls.fixed<std::uint8_t>();
        make_call(table, kind, calls.fixed<std::uint8_t>(), is_valid);
    }
    const Bytes after = table.finish(Event::kHset, has_room_for_event(header, Event::kHset));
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
    kvstore::collection::fuzz_table(kvstore::Decoder(input));
    return 0;
}
