#include "query/pattern/pattern.h"

#include <string>

#include <gmock/gmock.h>

namespace kvstore::query {
namespace {

Result<Pattern> compile_pattern(std::string_view text) {
    UnicodeProperties properties;
    return Pattern::compile(text, properties);
}

bool is_found(std::string_view pattern, std::string_view text) {
    std::size_t steps_left = 1U << 20U;
    return compile_pattern(pattern).value().is_found_in(text, steps_left);
}

struct PatternCase {
    std::string_view pattern;
    std::string_view matching;
    std::string_view other;
};

// tests/conformance/schemas compares random patterns with Node.js.
TEST(Pattern, MatchesAsEcmaScriptDoes) {
    for (const auto& [pattern, matching, other] : std::initializer_list<PatternCase>{
             {"b+", "abc", "ac"},
             {"^a$", "a", "a\n"},
             {"^.$", "😀", "\u2028"},
             {R"(^\d\w\s$)", "1_\u00a0", "١_ "},
             {R"(^[\w-.]+$)", "a-.", "a,"},
             {"^[^]$|[]", "\n", ""},
             {R"(^\uD83D\uDE00\u{e9}\x41\cJ\/$)", "😀éA\n/", "😀eA\n/"},
             {R"(^\p{Lu}\pL\P{N}\p{Script=Greek}$)", "Éa-λ", "éa-λ"},
             {R"(\bcat\b)", "a cat.", "cats"},
             {"^(?<year>a{2,3}?)$", "aaa", "aaaa"},
             {"0A|0[aA]", "0a", "0b"},
             {R"(^(?!\.)(?!.*\.\.)[a-z.]+$)", "a.b", "a..b"},
             {R"(^0*(?=[\d.]{1,4}0*$)\d*\.\d*$)", "0012.300", "12.34"},
             {"^(?:(?!ab).)*$", "aacb", "caba"},
             {"^(?:(?=[ab]).(?!b))+$", "baa", "ab"},
             {"a(?=b(?!c))", "abcab", "abc"},
             {"a$(?!b)", "ba", "ab"}}) {
        EXPECT_TRUE(is_found(pattern, matching)) << pattern;
        EXPECT_FALSE(is_found(pattern, other)) << pattern;
    }
}

TEST(Pattern, NamesWhatItCannotTake) {
    const std::string deep = std::string(40, '(') + std::string(40, ')');
    const std::string huge(5000, 'a');
    for (const auto& [pattern, message] :
         std::initializer_list<std::pair<std::string_view, const char*>>{
             {R"(é(a)\1)", "at character 5 of the pattern, a backreference"},
             {"(?<!a)b", "a lookbehind"},
             {"(?i)a", "a flag"},
             {R"(\Aa)", "write ^ or $"},
             {"[[:alpha:]]", "a POSIX class"},
             {R"(\p{Klingon})", "property 'Klingon'"},
             {"a++", "possessive"},
             {"(a", "'(' is not closed"},
             {"[a", "'[' is not closed"},
             {"a)", "closes no group"},
             {"^*", "nothing to repeat"},
             {"[b-a]", "ends before its start"},
             {"a{,2}", "a count must be"},
             {"a{99999999999}", "above 1,000"},
             {"(a{100}){100}", "1,000 repetitions"},
             {"(abcdefghijklmnopqrstuvwxyz){1000}", "20,000 parts"},
             {"(?:(?=a)|b){2}", "can be empty"},
             {deep, "32 levels"},
             {huge, "4,096 bytes"}}) {
        EXPECT_THAT(compile_pattern(pattern).status().message(), ::testing::HasSubstr(message));
    }
}

TEST(Pattern, LeavesRe2RoomAtItsOwnLimit) {
    EXPECT_TRUE(is_found("(?:abcdefghijklmnopqrs){0,1000}$", "x"));
    EXPECT_TRUE(is_found("^(?:a?b?c?d?e?f?g?h?i?){0,1000}$", "abi"));
}

// These figures are part of the verdicts.
TEST(Pattern, CountsItsStepsWithoutRe2) {
    const auto steps_of = [](std::string_view pattern, std::size_t length) {
        std::size_t steps_left = 1U << 20U;
        static_cast<void>(
            compile_pattern(pattern)->is_found_in(std::string(length, 'a'), steps_left));
        return (1U << 20U) - steps_left;
    };

    EXPECT_EQ(steps_of("^.{1,1000}$", 1000), 2017U);
    EXPECT_EQ(steps_of("a[ab]{159}c", 500), 6'017U);
    EXPECT_EQ(steps_of("a[ab]{159}c", 1000), 163'017U);
    EXPECT_LT(steps_of("^(?!.*b)a*$", 10'000), 100'000U);
    EXPECT_EQ(steps_of("(?=.*b)", 10'000), 1U << 20U);
    std::size_t steps_left = 1U << 30U;
    EXPECT_FALSE(compile_pattern("a{450}")->is_found_in(std::string(1U << 20U, 'a'), steps_left));
    EXPECT_EQ(steps_left, 0U);
}

}  // namespace
}  // namespace kvstore::query
