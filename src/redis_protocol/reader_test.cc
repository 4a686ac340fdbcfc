#include "redis_protocol/reader.h"

#include <vector>

#include <gtest/gtest.h>

namespace kvstore::redis_protocol {
namespace {

TEST(RedisProtocol, ReadsAReplyWholeOrNotAtAll) {
    const ByteView input = "*4\r\n$1\r\na\r\n*2\r\n:-7\r\n$-1\r\n+b\r\n-ERR no\r\n";
    Reply reply;

    ASSERT_EQ(*parse_reply(Bytes(input) + "+next", &reply), input.size());
    EXPECT_EQ(reply.field("a")[0].number, -7);
    EXPECT_EQ(reply.field("a")[1].kind, Reply::Kind::kNull);
    EXPECT_TRUE(reply.field("b").is_error());
    EXPECT_EQ(reply.field("c")[5].kind, Reply::Kind::kNull);
    for (std::size_t size = 0; size < input.size(); ++size) {
        EXPECT_EQ(*parse_reply(input.substr(0, size), /*reply=*/nullptr), 0) << size;
    }
    for (const ByteView wrong : {"HTTP/1.1 400\r\n", "$1\r\nab\r\n", "$-2\r\n", ":x\r\n"}) {
        EXPECT_EQ(parse_reply(wrong, &reply).status().code(), Code::kCorruption) << wrong;
    }
}

TEST(RedisProtocol, TellsANullFromANegativeInteger) {
    Reader reader(":-1\r\n$-1\r\n*-1\r\n$0\r\n\r\n*0\r\n", kNoLimits);
    Token token;

    for (const bool is_null : {false, true, true, false, false}) {
        ASSERT_TRUE(reader.read(token));
        EXPECT_EQ(token.is_null(), is_null);
    }
    EXPECT_FALSE(reader.read(token));
    EXPECT_FALSE(reader.is_malformed());
}

TEST(RedisProtocol, LimitsLinesAndNestingButNotStrings) {
    const Limits limits{.line_bytes_max = 6, .depth_max = 1};
    Reply reply;

    for (const ByteView good : {"+abc\r\n", "$7\r\nabcdefg\r\n", "*1\r\n:1\r\n"}) {
        EXPECT_EQ(*parse_reply(good, &reply, limits), good.size()) << good;
    }
    for (const ByteView bad : {"+abcd\r\n", "*1\r\n*1\r\n:1\r\n"}) {
        EXPECT_EQ(parse_reply(bad, &reply, limits).status().code(), Code::kCorruption) << bad;
        EXPECT_EQ(*parse_reply(bad, &reply, kNoLimits), bad.size()) << bad;
    }
}

TEST(RedisProtocol, WaitsForWhatAHugeLengthAnnounces) {
    Reply reply;

    EXPECT_EQ(*parse_reply("$9223372036854775807\r\nab", &reply), 0);
    EXPECT_EQ(*parse_reply("*9223372036854775807\r\n:1\r\n", &reply), 0);
}

TEST(RedisProtocol, ReadsACommandOnlyAsAnArrayOfStrings) {
    const ByteView input = "*2\r\n$3\r\nGET\r\n$2\r\n\r\n\r\n";
    std::vector<ByteView> words;

    for (std::size_t size = 0; size < input.size(); ++size) {
        EXPECT_EQ(*parse_command(input.substr(0, size), words), 0) << size;
    }
    EXPECT_EQ(*parse_command(input, words), input.size());
    EXPECT_EQ(words, (std::vector<ByteView>{"GET", "\r\n"}));
    for (const ByteView wrong : {"PING", "*0\r\n", "*-1\r\n", "*1\r\n:", "*1\r\n$-1\r\n"}) {
        EXPECT_EQ(parse_command(wrong, words).status().code(), Code::kCorruption) << wrong;
    }
}

}  // namespace
}  // namespace kvstore::redis_protocol
