// The memory behind SCAN's cursors.
#include "redis/state/cursors.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "base/random.h"

namespace kvstore::redis {
namespace {

TEST(Cursors, KnowTheNewestAndNoOthers) {
    constexpr std::size_t kMore = 50'000;
    Random random(1);
    Cursors cursors;
    std::vector<std::uint64_t> given;
    given.reserve(Cursors::kCountMax + kMore);
    for (std::size_t i = 0; i < Cursors::kCountMax + kMore; ++i) {
        given.push_back(cursors.add(std::to_string(i), random.next()));
    }
    for (std::size_t i = 0; i < given.size(); ++i) {
        const auto key = cursors.find(given[i]);
        ASSERT_EQ(key.has_value(), i >= kMore) << i;
        ASSERT_EQ(key.value_or(std::to_string(i)), std::to_string(i));
        ASSERT_LT(given[i], 100'000'000'000'000U) << "Lua prints 14 digits";
    }
}

TEST(Cursors, DoNotKnowThoseOfAnother) {
    Random random(2);
    Cursors here;
    Cursors elsewhere;
    for (int i = 0; i < 1000; ++i) {
        here.add("here", random.next());
        EXPECT_FALSE(here.find(elsewhere.add("there", random.next())).has_value());
    }
}

TEST(Cursors, AreBoundedInBytes) {
    constexpr std::size_t kLarge = 1U << 20U;
    Random random(3);
    Cursors cursors;
    const std::uint64_t first = cursors.add(Bytes(kLarge, 'a'), random.next());
    for (int i = 0; i < 32; ++i) {
        cursors.add(Bytes(kLarge, 'b'), random.next());
    }
    EXPECT_FALSE(cursors.find(first).has_value());
}

}  // namespace
}  // namespace kvstore::redis
