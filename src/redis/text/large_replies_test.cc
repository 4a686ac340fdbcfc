#include "redis/text/large_replies.h"

#include <gtest/gtest.h>

#include "base/random.h"

namespace kvstore::redis {
namespace {

Bytes numbered_bytes(std::size_t size) {
    Bytes bytes(size, '\0');
    for (std::size_t at = 0; at < size; ++at) {
        bytes[at] = static_cast<char>(1 + (at % 251));
    }
    return bytes;
}

TEST(LargeReplies, AMovedPartArrivesWholeAndItsNeighboursStay) {
    Random random(1);
    const Bytes whole = numbered_bytes(6 * kReturnedBytesMin);
    for (int round = 0; round < 20; ++round) {
        Bytes buffer = whole;
        const std::size_t begin = random.below(kReturnedBytesMin);
        const std::size_t size = random.below(whole.size() - begin);
        Bytes to = "head";

        move_part(buffer, ByteView(buffer).substr(begin, size), to);

        EXPECT_TRUE(to == "head" + whole.substr(begin, size));
        EXPECT_TRUE(buffer.erase(begin, size) == Bytes(whole).erase(begin, size));
    }
}

TEST(LargeReplies, AFullBufferGetsSpareCapacityAndKeepsItsContent) {
    const Bytes whole = numbered_bytes(3 * kReturnedBytesMin);
    Bytes buffer = whole;

    keep_spare_capacity(buffer);

    EXPECT_GE(buffer.capacity(), 2 * whole.size());
    EXPECT_TRUE(buffer == whole);
}

}  // namespace
}  // namespace kvstore::redis
