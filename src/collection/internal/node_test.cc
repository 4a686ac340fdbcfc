#include "collection/internal/node.h"

#include <algorithm>
#include <vector>

#include <gtest/gtest.h>

#include "base/random.h"
#include "collection/internal/node_buffer.h"

namespace kvstore::collection {
namespace {

// Often a prefix of another one, also when padded with zeros, and sometimes with a long size.
Bytes colliding_key(Random& random) {
    constexpr ByteView kBytes{"\0\1\xff", 3};
    Bytes key(random.chance(1, 20) ? 130 : random.below(11), '\0');
    std::ranges::generate(key, [&] { return kBytes[random.below(kBytes.size())]; });
    return key;
}

TEST(Node, FindGapAgreesWithABinarySearch) {
    Random random(1);
    for (int round = 0; round < 2000; ++round) {
        std::vector<Bytes> keys(random.below(30));
        std::ranges::generate(keys, [&] { return colliding_key(random); });
        std::ranges::sort(keys);
        Bytes node(kEmptyLeaf);
        std::vector<std::size_t> offsets{kFirstEntry};
        for (const Bytes& key : keys) {
            put_entry(node, key, colliding_key(random));
            offsets.push_back(node.size());
        }
        const Bytes wanted = colliding_key(random);

        for (const Side side : {Side::kBeforeEqual, Side::kAfterEqual}) {
            const auto equal = std::ranges::equal_range(keys, wanted);
            const auto index = static_cast<std::size_t>(
                (side == Side::kBeforeEqual ? equal.begin() : equal.end()) - keys.begin());

            const Gap gap = find_gap(node, wanted, side).value();

            ASSERT_EQ(gap.index, index);
            ASSERT_EQ(gap.offset, offsets[index]);
            ASSERT_EQ(gap.previous, offsets[std::max<std::size_t>(index, 1) - 1]);
        }
    }
}

TEST(Node, FindGapRejectsAnEntryThatEndsBeyondTheNode) {
    Bytes node(kEmptyLeaf);
    put_entry(node, "a", Bytes(20, 'v'));
    node.pop_back();

    EXPECT_FALSE(find_gap(node, "b", Side::kBeforeEqual));
}

TEST(NodeBuffer, AgreesWithAString) {
    Random random(1);
    const Bytes stored = "stored";
    NodeBuffer buffer(stored);
    Bytes model = stored;
    for (int step = 0; step < 2000; ++step) {
        if (random.chance(1, 20)) {
            buffer.reset(stored);
            model = stored;
            ASSERT_FALSE(buffer.is_changed());
        }
        const std::size_t end = random.below(model.size() + 1);
        const std::size_t begin = random.below(end + 1);
        const Bytes bytes = colliding_key(random);

        buffer.replace(begin, end, bytes);

        ASSERT_TRUE(buffer.is_changed());
        ASSERT_EQ(buffer.node(), model.replace(begin, end - begin, bytes));
    }
}

}  // namespace
}  // namespace kvstore::collection
