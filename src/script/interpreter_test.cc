#include "script/interpreter.h"

#include <array>
#include <fstream>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "script/testing/evaluator.h"

namespace kvstore::script {
namespace {

using testing::Evaluator;
using ::testing::HasSubstr;
using ::testing::StartsWith;

// As the file of recorded replies writes bytes.
std::string escaped(ByteView bytes) {
    std::string text;
    for (const char byte : bytes) {
        const auto value = static_cast<unsigned char>(byte);
        if (byte == '\r' || byte == '\n') {
            text += byte == '\r' ? "\\r" : "\\n";
        } else if (value < ' ' || value > '~' || byte == '\\') {
            text += "\\" + std::to_string(1000 + value).substr(1);
        } else {
            text += byte;
        }
    }
    return text;
}

TEST(Scripts, ReplyAsRedisDoes) {
    std::ifstream file(KVSTORE_MODULE_DIR "/testdata/redis_replies.txt");
    Evaluator evaluator;
    const std::array<ByteView, 2> keys = {"k1", "k2"};
    evaluator.invocation.keys = keys;
    int count = 0;
    for (std::string script, reply; std::getline(file, script);) {
        if (script.empty() || script.starts_with("# ")) {
            continue;
        }
        std::getline(file, reply);
        for (std::size_t at = 0; (at = script.find("<LF>")) != std::string::npos;) {
            script.replace(at, 4, "\n");
        }
        evaluator.invocation.protocol = script.starts_with("--[[3]]") ? 3 : 2;
        evaluator.host.values.clear();

        EXPECT_EQ(escaped(evaluator.eval(script, {"a1", "a2"})), reply) << script;
        ++count;
    }
    EXPECT_GT(count, 200);
}

TEST(Scripts, GetEveryTypeOfReplyAsRedisGivesIt) {
    Evaluator evaluator;
    evaluator.invocation.protocol = 3;
    const ByteView pass_on = "redis.setresp(3) return redis.pcall('reply', ARGV[1])";
    for (const ByteView reply : {"+fine\r\n",
                                 "-CODE some text\r\n",
                                 ":-7\r\n",
                                 "$3\r\na\r\n\r\n",
                                 "*2\r\n*1\r\n:1\r\n$0\r\n\r\n",
                                 "_\r\n",
                                 "#t\r\n",
                                 "#f\r\n",
                                 ",3.5\r\n",
                                 ",-inf\r\n",
                                 "(123456789012345678901234567890\r\n",
                                 "=6\r\ntxt:ab\r\n",
                                 "%1\r\n$1\r\nk\r\n~1\r\n:2\r\n"}) {
        EXPECT_EQ(evaluator.eval(pass_on, {reply}), reply);
    }
    EXPECT_EQ(evaluator.eval(pass_on, {"*2\r\n$-1\r\n*-1\r\n"}), "*2\r\n#f\r\n#f\r\n");
    EXPECT_EQ(evaluator.eval(pass_on, {"|1\r\n+a\r\n+b\r\n:5\r\n"}), ":5\r\n");
}

TEST(Scripts, GetAnErrorForAMalformedReply) {
    Evaluator evaluator;
    std::string deep;
    for (int i = 0; i < 100'000; ++i) {
        deep += "*1\r\n";
    }
    for (const ByteView reply : std::initializer_list<ByteView>{
             "", ":1", "$5\r\nab\r\n", "*999999999\r\n", "*-2\r\n", "?\r\n", "=1\r\nx\r\n", deep}) {
        EXPECT_THAT(evaluator.eval("return redis.call('reply', ARGV[1])", {reply}),
                    HasSubstr("reply is malformed"));
    }
}

TEST(Scripts, ReturnRecursiveTablesUpToADepthLimit) {
    Evaluator evaluator;
    const Bytes reply = evaluator.eval("local a = {} a[1] = a return a");
    EXPECT_TRUE(testing::is_well_formed(reply));
    EXPECT_TRUE(reply.ends_with("*1\r\n-ERR reached lua stack limit\r\n"));
    EXPECT_TRUE(testing::is_well_formed(evaluator.eval("local a = {} a.map = {k = a} return a")));
}

TEST(Scripts, CannotBreakTheProtocolWithLineEnds) {
    Evaluator evaluator;
    for (const int protocol : {2, 3}) {
        evaluator.invocation.protocol = protocol;
        for (const ByteView script : {"return {ok = ARGV[1]}",
                                      "return {err = ARGV[1]}",
                                      "return {big_number = ARGV[1]}",
                                      "return {verbatim_string = {format = '\\r\\n', string = ''}}",
                                      "error(ARGV[1])",
                                      "error({err = ARGV[1]})",
                                      "error({})",
                                      "return _G[ARGV[1]]",
                                      "loadstring('error()', ARGV[1])()",
                                      "return 1 [[\n+x\n]]",
                                      "#!lua 'a\rb'\n"}) {
            EXPECT_TRUE(testing::is_well_formed(evaluator.eval(script, {"a\r\n+b\nc\r"})))
                << script;
        }
    }
}

TEST(Scripts, ReachTheHostForPermissionsAndLogs) {
    Evaluator evaluator;
    EXPECT_EQ(evaluator.eval("return {redis.acl_check_cmd('get'), server.acl_check_cmd('set')}"),
              "*2\r\n:1\r\n$-1\r\n");
    EXPECT_THAT(evaluator.eval("redis.acl_check_cmd('unknown')"),
                StartsWith("-ERR Invalid command passed to redis.acl_check_cmd() script: "));

    evaluator.eval("redis.log(redis.LOG_NOTICE, 'a', {}, 1.5)");
    EXPECT_EQ(evaluator.host.logged, "2:a 1.5;");
    EXPECT_EQ(evaluator.host.calls, 0);
}

TEST(Scripts, RepeatExactlyWithTheSameSeed) {
    const ByteView script = "return {math.random(1e9), tostring({}), tostring(pcall)}";
    Evaluator one;
    Evaluator other;
    other.eval("math.randomseed(5) return tostring({})");
    EXPECT_EQ(one.eval(script), other.eval(script));

    other.invocation.random_seed = 1;
    EXPECT_NE(one.eval(script), other.eval(script));
    EXPECT_EQ(one.eval("local a = {} return tostring(a) == tostring(a) and "
                       "tostring(a) ~= tostring({})"),
              ":1\r\n");
}

TEST(Scripts, AreStoppedByAReplyAboveTheLimit) {
    Evaluator evaluator(1U << 20U);
    EXPECT_EQ(evaluator.eval("local a = {} a[1], a[2] = a, a return a"), testing::kTooLargeText);

    evaluator.invocation.reply_bytes_max = 9;
    EXPECT_EQ(evaluator.eval("return 'abc'"), "$3\r\nabc\r\n");
    EXPECT_EQ(evaluator.eval("return 'abcd'"), testing::kTooLargeText);
}

TEST(LoadedScripts, HaveTheFlagsOfTheirShebang) {
    Interpreter interpreter(1U << 20U);
    ASSERT_TRUE(interpreter.load("plain", "return 1").ok());
    ASSERT_TRUE(interpreter.load("none", "#!lua flags=\nreturn 1").ok());
    ASSERT_TRUE(interpreter.load("both", "#!lua flags=no-writes,no-cluster,allow-oom\n").ok());

    EXPECT_FALSE(interpreter.find("plain")->has_shebang);
    EXPECT_TRUE(interpreter.find("none")->has_shebang);
    EXPECT_FALSE(interpreter.find("none")->no_writes || interpreter.find("none")->allow_oom);
    EXPECT_TRUE(interpreter.find("both")->no_writes && interpreter.find("both")->allow_oom);
}

TEST(LoadedScripts, AreGoneAfterAFlushOrAnError) {
    Interpreter interpreter(1U << 20U);
    EXPECT_EQ(interpreter.load("bad", "return +").status().code(), Code::kInvalidArgument);
    ASSERT_TRUE(interpreter.load("good", "return 1").ok());
    EXPECT_EQ(interpreter.find("bad"), nullptr);

    interpreter.flush();
    EXPECT_EQ(interpreter.find("good"), nullptr);
}

TEST(LoadedScripts, AreBoundedInNumberAndTheLeastRecentlyUsedGoesFirst) {
    Evaluator evaluator;
    evaluator.eval("return 'used'");
    for (std::size_t i = 1; i < kLoadedScriptsMax; ++i) {
        ASSERT_TRUE(evaluator.interpreter.load(std::to_string(i), "return 1").ok());
    }
    evaluator.eval("return 'used'");

    EXPECT_EQ(evaluator.eval("return 2"), ":2\r\n");

    EXPECT_EQ(evaluator.interpreter.find("1"), nullptr);
    EXPECT_NE(evaluator.interpreter.find("2"), nullptr);
    EXPECT_NE(evaluator.interpreter.find(sha1_hex("return 'used'")), nullptr);
}

TEST(LoadedScripts, AreBoundedInBytes) {
    Interpreter interpreter(16U << 20U);
    for (char name = 'a'; name <= 'j'; ++name) {
        const std::string text = "return '" + std::string(1U << 20U, name) + "'";
        ASSERT_TRUE(interpreter.load(std::string(1, name), text).ok());
    }
    EXPECT_EQ(interpreter.find("a"), nullptr);
    EXPECT_NE(interpreter.find("i"), nullptr);

    interpreter.flush();
    EXPECT_LT(interpreter.memory_bytes(), 1U << 20U);
}

TEST(Compiling, IsBoundedInSizeMemoryAndSteps) {
    Evaluator evaluator(100'000);
    EXPECT_THAT(evaluator.eval(std::string(kTextBytesMax + 1, ' ')), HasSubstr("is longer than"));
    EXPECT_THAT(evaluator.eval("return '" + std::string(200'000, 'x') + "'"),
                HasSubstr("not enough memory"));

    std::string slow = "local a return a";
    for (int i = 0; i < 50'000; ++i) {
        slow += " and a";
    }
    evaluator.host.steps_max = 10'000;
    EXPECT_EQ(evaluator.interpreter.load("slow", slow, &evaluator.host).status().code(),
              Code::kDeadlineExceeded);
    EXPECT_EQ(evaluator.eval("return 1"), ":1\r\n");
}

}  // namespace
}  // namespace kvstore::script
