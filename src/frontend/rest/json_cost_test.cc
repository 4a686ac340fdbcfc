#include "frontend/rest/internal/json_cost.h"

#include <gtest/gtest.h>

namespace kvstore::rest {
namespace {

TEST(JsonCost, CountsValuesButNotTheTextInStrings) {
    EXPECT_EQ(count_json_values(R"({"a":[1,2],"":"[{,"})", 100), 5);
    EXPECT_EQ(count_json_values(R"(["\",,,","\\",1])", 100), 4);
    EXPECT_EQ(count_json_values(R"(["open,,,)", 100), 2);
    EXPECT_EQ(count_json_values("[1,2,3,4,5,6]", 3), 4);
}

TEST(JsonCost, KnowsHowBytesGrowInAnAnswer) {
    EXPECT_EQ(json_size_of("a\"\x01"), 9);
    EXPECT_EQ(json_size_of("\xff\xff\xff\xff"), 8);
}

}  // namespace
}  // namespace kvstore::rest
