// Libraries of functions. Redis' own suite checks the error texts.
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "script/interpreter.h"
#include "script/testing/evaluator.h"

namespace kvstore::script {
namespace {

using ::testing::ElementsAre;
using testing::Evaluator;
using ::testing::HasSubstr;

std::string as_library(const std::string& code) {
    return "#!lua name=lib\n" + code;
}

std::string with_function_f(const std::string& top_level, const std::string& body) {
    return as_library(top_level + " redis.register_function('f', function(keys, args) " + body +
                      " end)");
}

TEST(Libraries, ListTheirFunctionsWithFlagsInTheOrderOfRedis) {
    const auto library = Evaluator().describe(with_function_f(
        "redis.register_function{function_name='G', callback=function() end, description='d', "
        "flags={'ALLOW-OOM', 'no-writes'}}",
        ""));

    ASSERT_TRUE(library.ok()) << library.status().to_string();
    EXPECT_EQ(library->name, "lib");
    ASSERT_EQ(library->functions.size(), 2U);
    EXPECT_EQ(library->functions[0].description, std::nullopt);
    EXPECT_EQ(library->functions[1].name, "G");
    EXPECT_EQ(library->functions[1].description, "d");
    EXPECT_THAT(library->functions[1].flags, ElementsAre("no-writes", "allow-oom"));
}

TEST(Libraries, NoCallSeesTheVariablesOfAnother) {
    Evaluator evaluator;
    const std::string text = with_function_f("local n = 0", "n = n + args[1] return n");

    EXPECT_EQ(evaluator.fcall(text, "f", {"2"}), ":2\r\n");
    EXPECT_EQ(evaluator.fcall(text, "f", {"3"}), ":3\r\n");
}

TEST(Libraries, TheTopLevelReachesNoCommandEvenAfterACall) {
    Evaluator evaluator;
    EXPECT_EQ(evaluator.fcall(with_function_f("", "return redis.call('set', 'a', 1)"), "f"),
              "+OK\r\n");

    for (const std::string code :
         {"redis.call('get', 'a')", "local a = ARGV", "local a = _G", "pcall()"}) {
        EXPECT_THAT(evaluator.describe(as_library(code)).status().message(),
                    HasSubstr("nonexistent global variable"));
        EXPECT_THAT(evaluator.fcall(with_function_f(code, ""), "f"),
                    HasSubstr("nonexistent global variable"));
    }
}

TEST(Libraries, TheTopLevelLogsOnlyWhenItIsLoaded) {
    Evaluator evaluator;
    const std::string text = with_function_f("redis.log(2, 'top')", "redis.log(2, 'call')");

    ASSERT_TRUE(evaluator.describe(text).ok());
    evaluator.fcall(text, "f");

    EXPECT_EQ(evaluator.host.logged, "2:top;2:call;");
}

TEST(Libraries, ALimitEndsTheTopLevelAndLeavesTheInterpreterUsable) {
    Evaluator evaluator(1U << 20U);
    evaluator.host.steps_max = 2'000'000;
    const auto error_of = [&evaluator](const std::string& code) {
        return std::string(evaluator.describe(as_library(code)).status().message());
    };

    EXPECT_THAT(error_of("while true do end"), HasSubstr("FUNCTION LOAD timeout"));
    EXPECT_THAT(error_of("local s = 'x' while true do s = s .. s end"),
                HasSubstr("not enough memory"));
    EXPECT_THAT(error_of("local d = ('x'):rep(1e5) for i = 1, 99 do redis.register_function{"
                         "function_name='f' .. i, callback=function() end, description=d} end"),
                HasSubstr("too long"));
    EXPECT_EQ(evaluator.fcall(with_function_f("while true do end", ""), "f"),
              testing::kStoppedText);
    EXPECT_EQ(evaluator.fcall(with_function_f("", "return math.abs(-1)"), "f"), ":1\r\n");
}

}  // namespace
}  // namespace kvstore::script
