// What the tests of all types share.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <iterator>

#include "base/assert.h"
#include "collection/collection.h"
#include "collection/range.h"
#include "collection/testing/memory_pages.h"

namespace kvstore::collection::testing {

inline constexpr NodeSizes kTinySizes{.page_max = 32, .root_leaf_max = 64, .erase_work_max = 4};

// KVSTORE_SEED chooses the first seed of the property tests.
inline std::uint64_t first_seed() {
    const char* const text = std::getenv("KVSTORE_SEED");
    return text == nullptr ? 1 : std::strtoull(text, nullptr, 10);
}

// Often at an end of `size` elements, as queues use them.
inline Range random_range(Random& random, std::uint64_t size, std::uint64_t count_max) {
    const std::uint64_t count = random.below((size < count_max ? size : count_max) + 1);
    const std::uint64_t spare = size - count;
    return {.first = random.chance(1, 2) ? random.below(spare + 1) : spare * random.below(2),
            .count = count};
}

// The bytes that the store logs for a changed record.
inline std::size_t changed_bytes(ByteView before, ByteView after) {
    while (!before.empty() && !after.empty() && before.front() == after.front()) {
        before.remove_prefix(1);
        after.remove_prefix(1);
    }
    while (!before.empty() && !after.empty() && before.back() == after.back()) {
        before.remove_suffix(1);
        after.remove_suffix(1);
    }
    return after.size();
}

// A collection as the store keeps it between commands.
template <typename Structure>
struct Stored {
    explicit Stored(NodeSizes node_sizes = {}, std::uint64_t seed = 1)
        : sizes(node_sizes), pages(seed) {}

    Structure open() { return {header, pages, sizes}; }

    // After a failure the header is one that is_valid() rejects.
    template <typename Change>
    void change(Change run) {
        Structure collection = open();
        run(collection);
        header = collection.has_failed() ? Bytes("failed")
                                         : collection.finish(Event::kHset, /*keeps_events=*/false);
    }

    // Returns: the number of commands that it took.
    unsigned delete_dropped_pages(unsigned commands_max = UINT32_MAX) {
        unsigned commands = 0;
        for (; commands < commands_max && has_dropped_pages(header); ++commands) {
            header = open().delete_dropped_pages();
        }
        return commands;
    }

    [[nodiscard]] Header decoded() const { return decode_header(header).value(); }
    // Also finds leaked pages.
    bool is_valid() {
        return verify(header, pages) == pages.nodes.size() && pages.calls.misuses == 0;
    }
    // In percent of the page size.
    [[nodiscard]] std::size_t mean_fill() const {
        std::size_t bytes = 0;
        for (const auto& [key, node] : pages.nodes) {
            bytes += node.size();
        }
        return 100 * bytes / (pages.nodes.size() * sizes.page_max);
    }

    // Runs `use` on copies in which one read fails, for each read that it makes.
    // Returns: whether it succeeds with all pages, and fails in each copy.
    template <typename Use>
    bool fails_whichever_read_fails(Use use) {
        pages.calls = {};
        Stored counted = *this;
        counted.change(use);
        const std::uint64_t reads = counted.pages.calls.reads;
        bool holds = counted.is_valid();
        for (std::uint64_t read = 0; holds && read < reads; ++read) {
            Stored copy = *this;
            copy.pages.failing_read = read;
            copy.change(use);
            holds = !decode_header(copy.header);
        }
        return holds;
    }

    // Runs `use` on copies in which one random byte of a page differs. A copy that verify() accepts
    // must stay valid, and no copy may crash. Returns: how many copies verify() has rejected.
    template <typename Use>
    unsigned count_detected_damage(Random& random, unsigned copies, Use use) {
        unsigned detected = 0;
        for (unsigned i = 0; i < copies; ++i) {
            Stored copy = *this;
            auto page = copy.pages.nodes.begin();
            std::advance(page, random.below(copy.pages.nodes.size()));
            Bytes& node = page->second;
            char& byte = node[random.below(node.size())];
            byte = static_cast<char>(static_cast<unsigned char>(byte) ^ (1U << random.below(8)));
            const bool was_valid = copy.is_valid();
            copy.change(use);
            KVSTORE_ASSERT(!was_valid || copy.is_valid());
            detected += was_valid ? 0U : 1U;
        }
        return detected;
    }

    NodeSizes sizes;
    MemoryPages pages;
    Bytes header;
};

}  // namespace kvstore::collection::testing
