#include "redis/state/access_times.h"

#include <string>

#include <gtest/gtest.h>

namespace kvstore::redis {
namespace {

TEST(AccessTimes, KeysThatDifferInAnyPartSeldomShareAPlace) {
    constexpr std::uint64_t kNowMs = 100'000;
    for (std::size_t before = 0; before <= 13; ++before) {
        for (std::size_t after = 0; after <= 13; ++after) {
            const auto key = [=](int number) {
                return Bytes(before, 'k') + std::to_string(number) + Bytes(after, 'k');
            };
            AccessTimes times(0, 1);
            for (int number = 1000; number < 2000; ++number) {
                times.note(key(number), kNowMs, 0);
            }

            int seemingly_read = 0;
            for (int number = 2000; number < 3000; ++number) {
                seemingly_read += times.idle_ms(key(number), kNowMs) == 0 ? 1 : 0;
            }

            EXPECT_EQ(times.idle_ms(key(1500), kNowMs), 0U);
            EXPECT_LT(seemingly_read, 100) << key(2000);  // 15 are expected by chance
        }
    }
}

}  // namespace
}  // namespace kvstore::redis
