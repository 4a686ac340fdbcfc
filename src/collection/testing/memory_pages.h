// Pages in memory, which check that their user keeps the contract of pages.h.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/random.h"
#include "collection/pages.h"

namespace kvstore::collection::testing {

// A view that has expired shows only the byte ff.
class MemoryPages final : public Pages {
public:
    using Key = std::pair<std::uint64_t, std::uint64_t>;  // id and number

    struct Calls {
        std::uint64_t reads = 0;
        std::uint64_t writes = 0;  // with add()
        std::uint64_t erases = 0;
        std::uint64_t randoms = 0;
        // Calls that broke the contract, such as add() of a page that has existed.
        std::uint64_t misuses = 0;
    };

    explicit MemoryPages(std::uint64_t seed = 1) : random_(seed) {}

    std::optional<ByteView> read(PageAddress page, unsigned slot) override;
    void write(PageAddress page, ByteView node) override;
    void add(PageAddress page, ByteView node) override;
    void erase(PageAddress page) override;
    std::uint64_t random() override;
    [[nodiscard]] bool allows_level_4() const override { return is_of_level_4; }

    // Tests may read and change these.
    std::map<Key, Bytes> nodes;
    Calls calls;
    bool is_of_level_4 = true;
    // The read that finds this value in `calls.reads` fails.
    std::optional<std::uint64_t> failing_read;

private:
    struct View {
        Key key;
        std::vector<char> bytes;  // of the exact size, so that a sanitizer sees reads beyond it
        std::vector<char> expired;
    };

    static void expire(View& view);
    void begin_change(Key key, ByteView node);

    Random random_;
    std::map<unsigned, View> views_;  // by slot
    std::set<Key> erased_;
};

}  // namespace kvstore::collection::testing
