#include "http/json_source.h"

#include <gtest/gtest.h>

namespace kvstore::http {
namespace {

TEST(JsonSource, FindsTheMemberThatTheParserKeeps) {
    const std::string_view text =
        R"( {"a": 1, "b": {"a": "}\\"}, "c": ["\"]", {}], "\u0061" : 0.10 } )";

    EXPECT_EQ(find_member_source(text, "a"), "0.10");
    EXPECT_EQ(find_member_source(text, "b"), R"({"a": "}\\"})");
    EXPECT_EQ(find_member_source(text, "c"), R"(["\"]", {}])");
    EXPECT_EQ(find_member_source(text, "d"), std::nullopt);
}

TEST(JsonSource, CompactsOnlyOutsideStrings) {
    EXPECT_EQ(compact_json("{ \"a b\" :\r\n\t[1 , \"\\\" \"] }"), R"({"a b":[1,"\" "]})");
}

}  // namespace
}  // namespace kvstore::http
