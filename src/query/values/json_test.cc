// These verdicts are replicated state. A new version of simdjson must not change one.
#include "query/values/json.h"

#include <gtest/gtest.h>

#include "query/values/field.h"
#include "query/values/ordered.h"

namespace kvstore::query {
namespace {

std::string rewritten(std::string_view text) {
    JsonParser parser;
    const std::optional<Json> json = parser.try_parse(text);
    std::string again = json ? "" : "no JSON";
    if (json) {
        append_json(again, *json);
    }
    return again;
}

Bytes ordered(std::string_view text) {
    JsonParser parser;
    Bytes bytes;
    put_json(bytes, *parser.parse(text));
    return bytes;
}

std::string nested(std::size_t levels, const std::string& middle) {
    return std::string(levels, '[') + middle + std::string(levels, ']');
}

TEST(Json, KeepsNumbersOf64BitsAndDoublesExactly) {
    for (const char* text : {"18446744073709551615",
                             "-9223372036854775808",
                             "0.30000000000000004",
                             "5e-324",
                             "1.7976931348623157e+308",
                             "1e+21"}) {
        EXPECT_EQ(rewritten(text), text);
    }
    EXPECT_EQ(rewritten("123456789012345678901234.5"), "1.2345678901234569e+23");
}

TEST(Json, RefusesNumbersOutOfRangeAndMalformedText) {
    for (const char* text : {"18446744073709551616",
                             "-9223372036854775809",
                             "1e999",
                             "NaN",
                             "01",
                             "1.",
                             "",
                             "{} {}",
                             "[1,]",
                             "\"\xff\"",
                             "\"\\ud800\"",
                             "\"\n\"",
                             "\xef\xbb\xbf{}"}) {
        EXPECT_EQ(rewritten(text), "no JSON") << text;
    }
}

TEST(Json, SaysThatAnIntegerIsTooLarge) {
    EXPECT_EQ(JsonParser().parse("[123456789012345678901234567890]").status().message(),
              "not JSON: a number is malformed or too large");
}

TEST(Json, HasAtMost32LevelsThatAreNotEmpty) {
    EXPECT_EQ(rewritten(nested(32, "1")), nested(32, "1"));
    EXPECT_EQ(rewritten(nested(33, "1")), "no JSON");
    EXPECT_EQ(rewritten(nested(33, "")), nested(33, ""));
    EXPECT_EQ(rewritten(nested(100'000, "")), "no JSON");
    EXPECT_EQ(size_of_first(ordered(nested(33, ""))), 66U);
}

TEST(Json, TakesTheFirstOfTwoMembersWithOneName) {
    JsonParser parser;
    const std::string text = R"({"x":[{"b":2,"a":1,"\u0062":3}]})";

    EXPECT_EQ(parser.parse(text)->find("x")->items()[0].find("b")->as_integer(), 2);
    EXPECT_EQ(parser.parse(text)->find_repeated_name(), "b");
    EXPECT_EQ(rewritten(text), R"({"x":[{"a":1,"b":2}]})");
    EXPECT_EQ(ordered(text), ordered(R"({"x":[{"a":1,"b":2}]})"));
}

TEST(Json, FindsARepeatAmongManyNames) {
    JsonParser parser;
    std::string start = "{";
    for (int number = 0; number < 40; ++number) {
        start += "\"n" + std::to_string(number) + "\":0,";
    }

    EXPECT_EQ(parser.parse(start + R"("n3":0})")->find_repeated_name(), "n3");
    EXPECT_EQ(parser.parse(start + R"("n30":0})")->find_repeated_name(), "n30");
    EXPECT_FALSE(parser.parse(start + R"("n40":0})")->find_repeated_name());
}

TEST(Ordered, SortsAsTheValuesDoAndReadsBack) {
    Bytes previous;
    for (const char* text : {"null",
                             "false",
                             "true",
                             "-1e+300",
                             "-9223372036854775808",
                             "-9223372036854775807",
                             "-9007199254740993",
                             "-9007199254740992",
                             "-1.5",
                             "-1",
                             "-5e-324",
                             "0",
                             "5e-324",
                             "1",
                             "9007199254740992",
                             "9007199254740993",
                             "9007199254740994",
                             "18446744073709549568",
                             "18446744073709551615",
                             "1.8446744073709552e+19",
                             R"("")",
                             R"("\u0000")",
                             R"("\u0000\u0000")",
                             R"("\u0001")",
                             R"("a")",
                             R"("a\u0000")",
                             R"("ab")",
                             R"("é")",
                             "[]",
                             "[null]",
                             R"([1,"a"])",
                             "[2]",
                             "{}",
                             R"({"a":[],"b":{}})"}) {
        const Bytes bytes = ordered(text);
        std::string again;
        append_as_json(again, bytes);

        EXPECT_LT(previous, bytes) << text;
        EXPECT_EQ(again, text);
        EXPECT_EQ(size_of_first(bytes + bytes), bytes.size());
        EXPECT_FALSE(size_of_first(bytes.substr(0, bytes.size() - 1))) << text;
        previous = bytes;
    }
}

TEST(Ordered, HasOneFormForEqualNumbers) {
    EXPECT_EQ(ordered("1"), ordered("1.0"));
    EXPECT_EQ(ordered("0"), ordered("-0.0"));
    EXPECT_EQ(ordered("9007199254740992"), ordered("9007199254740993.0"));
}

TEST(Ordered, HasTheStoredLayout) {
    using std::string_view_literals::operator""sv;

    EXPECT_EQ(ordered(R"([null,true,9007199254740993,"a\u0000"])"),
              "\x05\x01\x02\x01\x03\xc3\x40\0\0\0\0\0\0\0\x01\x04"
              "a\0\xff\0\x01\0"sv);
}

TEST(HashAsJson, ConvertsOnlyTheNumbersThatTheSchemaNames) {
    JsonParser parser;
    const std::vector<std::pair<ByteView, ByteView>> fields{
        {"a", "1"}, {"b", "2.5"}, {"c", "1,\"x\":2"}, {"\"", ""}};
    const std::vector<std::pair<ByteView, ByteView>> binary{{"a", "\xff"}};
    const std::vector<std::string> numeric{"b", "c"};

    EXPECT_EQ(hash_as_json(parser, fields, numeric),
              R"({"a":"1","b":2.5,"c":"1,\"x\":2","\"":""})");
    EXPECT_FALSE(hash_as_json(parser, binary, numeric));
}

}  // namespace
}  // namespace kvstore::query
