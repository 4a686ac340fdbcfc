#include "history/checks/pairs.h"

#include <string>

#include <gtest/gtest.h>

#include "history/testing/calls.h"

namespace kvstore::history {
namespace {

using testing::failed_call;
using testing::finding;
using testing::ok_call;
using testing::unknown_call;

// `shown` has the keys that the read found, of a and b.
std::string judged_pair(Call a, Call b, Call read, const std::string& shown) {
    const auto has = [&shown](char key) {
        return shown.contains(key);
    };
    return finding(check_pairs({{"a", a}, {"b", b}}, {{read, {{"a", has('a')}, {"b", has('b')}}}}));
}

TEST(Pairs, TheLaterWriteIsNeverSeenAlone) {
    for (const char* const shown : {"", "a", "ab"}) {
        EXPECT_EQ(judged_pair(ok_call(1, 2), ok_call(3, 4), ok_call(0, 9), shown), "holds");
    }
    for (const Call& later : {ok_call(3, 4), unknown_call(3)}) {
        EXPECT_EQ(judged_pair(ok_call(1, 2), later, ok_call(0, 9), "b"),
                  "a read shows a write and lacks an earlier one");
    }
}

TEST(Pairs, WritesThatOverlapHaveNoOrder) {
    EXPECT_EQ(judged_pair(ok_call(1, 3), ok_call(3, 4), ok_call(0, 9), "b"), "holds");
    EXPECT_EQ(judged_pair(unknown_call(1), ok_call(3, 4), ok_call(5, 9), "b"), "holds");
}

TEST(Pairs, AReadShowsWhatWasAcknowledgedAndNothingElse) {
    const std::string unwritten = "a read shows a key that was never written";

    EXPECT_EQ(judged_pair(ok_call(1, 2), ok_call(3, 9), ok_call(5, 6), ""),
              "a read lacks an acknowledged write");
    EXPECT_EQ(judged_pair(ok_call(1, 2), failed_call(3), ok_call(5, 6), "ab"), unwritten);
    EXPECT_EQ(judged_pair(ok_call(1, 2), ok_call(7, 8), ok_call(5, 6), "ab"), unwritten);
    EXPECT_EQ(judged_pair(ok_call(1, 2), ok_call(3, 4), failed_call(5), ""), "holds");
}

}  // namespace
}  // namespace kvstore::history
