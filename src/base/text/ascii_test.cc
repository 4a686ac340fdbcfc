#include "base/text/ascii.h"

#include <gtest/gtest.h>

namespace kvstore {
namespace {

TEST(Ascii, OtherBytesHaveNoClassAndNoCase) {
    EXPECT_EQ(lower_case("@AZ[\xc4"), "@az[\xc4");
    EXPECT_EQ(upper_case("`az{\xe4"), "`AZ{\xe4");
    EXPECT_TRUE(equals_ignoring_case("Host", "hOST"));
    EXPECT_FALSE(equals_ignoring_case("host", "hosts"));
    EXPECT_TRUE(has_letters_or("aZ09-", "-"));
    EXPECT_FALSE(has_letters_or("\xe4", "-"));
    EXPECT_TRUE(is_visible_ascii("!~"));
    EXPECT_FALSE(is_visible_ascii("a b"));
}

TEST(Ascii, StripsOnlyTheEnds) {
    EXPECT_EQ(strip("\t a b ", " \t"), "a b");
    EXPECT_EQ(strip("  ", " "), "");
}

TEST(Ascii, TakesPiecesUpToASeparator) {
    std::string_view text = "a,,bc";
    EXPECT_EQ(take_until(text, ','), "a");
    EXPECT_EQ(take_until(text, ','), "");
    EXPECT_EQ(take_until(text, ','), "bc");
    EXPECT_EQ(text, "");
    EXPECT_EQ(take_until(text, ','), "");
}

TEST(Ascii, QuotesForAShell) {
    EXPECT_EQ(single_quoted("it's $x"), R"('it'\''s $x')");
}

TEST(Ascii, WritesAndReadsDigits) {
    EXPECT_EQ(hex_text("\x01\xfe"), "01fe");
    EXPECT_EQ(hex_number(0x1fe), "00000000000001fe");
    EXPECT_EQ(with_zeros(7, 3), "007");
    EXPECT_EQ(with_zeros(1234, 3), "1234");
    EXPECT_EQ(parse_whole<int>("007"), 7);
    EXPECT_EQ(parse_whole<int>("7x"), std::nullopt);
    EXPECT_EQ(parse_whole<int>(""), std::nullopt);
}

}  // namespace
}  // namespace kvstore
