// Bitmaps, HyperLogLogs and MSETEX.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "frontend/resp/testing/resp_fixture.h"

namespace kvstore::resp {
namespace {

using testing::HasSubstr;

using RespStringPrograms = NewestRespFixture;

TEST_F(RespStringPrograms, AValueDoesNotGrowBeyondTheLimit) {
    stop();
    options_ = Options();
    limits_.value_bytes_max = 1024;
    start();

    EXPECT_EQ(call("SETBIT k 8191 1"), ":0\r\n");
    EXPECT_THAT(call("SETBIT k 8192 1"), HasSubstr("--limits-value-bytes-max"));
    EXPECT_THAT(call("BITFIELD k SET u8 0 1 SET u8 4294967295 1"),
                HasSubstr("--limits-value-bytes-max"));
    EXPECT_THAT(call("EVAL \"for i = 1, 1000 do redis.call('pfadd', 'h', i) end\" 0"),
                HasSubstr("--limits-value-bytes-max"));
    EXPECT_EQ(client_->ask("BITCOUNT k\r\nSTRLEN k\r\n"), ":1\r\n:1024\r\n");
}

TEST_F(RespStringPrograms, ACorruptHyperLogLogIsReportedAndStaysAsItIs) {
    client_->ask("PFADD h a b c\r\nAPPEND h hello\r\n");
    const std::string before = call("GET h");

    for (const char* line :
         {"PFADD h d", "PFCOUNT h", "PFCOUNT none h", "PFMERGE h", "PFMERGE new h"}) {
        EXPECT_EQ(call(line), "-INVALIDOBJ Corrupted HLL object detected\r\n") << line;
    }
    EXPECT_EQ(call("GET h"), before);
    EXPECT_EQ(call("EXISTS new"), ":0\r\n");
}

TEST_F(RespStringPrograms, CountingIsNoWrite) {
    client_->ask("PFADD h a b c\r\nWATCH h\r\n");

    EXPECT_EQ(call("PFCOUNT h"), ":3\r\n");
    EXPECT_EQ(client_->ask("MULTI\r\nPFCOUNT h h\r\nEXEC\r\n"), "+OK\r\n+QUEUED\r\n*1\r\n:3\r\n");
}

TEST_F(RespStringPrograms, MsetexWritesAllKeysOrNone) {
    EXPECT_EQ(call("MSETEX 2 a 1 b 1 NX EX 100"), ":1\r\n");
    EXPECT_EQ(call("MSETEX 2 c 2 a 2 NX"), ":0\r\n");
    EXPECT_EQ(call("MSETEX 2 a 2 c 2 XX"), ":0\r\n");
    EXPECT_EQ(client_->ask("MULTI\r\nMSETEX 1 a 3 XX KEEPTTL\r\nMSETEX 1 b 4\r\nEXEC\r\n"),
              "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n:1\r\n:1\r\n");

    EXPECT_EQ(call("MGET a b c"), "*3\r\n$1\r\n3\r\n$1\r\n4\r\n$-1\r\n");
    EXPECT_EQ(client_->ask("PERSIST a\r\nPERSIST b\r\n"), ":1\r\n:0\r\n");
    EXPECT_EQ(call("COMMAND GETKEYS MSETEX 2 a 1 b 2 NX"), "*2\r\n$1\r\na\r\n$1\r\nb\r\n");
}

TEST_F(RespStringPrograms, MsetexHasTheErrorsOfRedis8) {
    EXPECT_EQ(call("MSETEX 0 a 1"), "-ERR invalid numkeys value\r\n");
    EXPECT_EQ(call("MSETEX 2 a 1 b"), "-ERR wrong number of key-value pairs\r\n");
    EXPECT_EQ(call("MSETEX 1 a 1 EX 0"), "-ERR invalid expire time in 'msetex' command\r\n");
    for (const std::string options : {"GET", "NX XX", "IFEQ 1", "EX 1 KEEPTTL", "EX"}) {
        EXPECT_EQ(call("MSETEX 1 a 1 " + options), "-ERR syntax error\r\n") << options;
    }
    EXPECT_EQ(call("DBSIZE"), ":0\r\n");
}

using RespStringsBeforeUpgrade = RespFixture;

TEST_F(RespStringsBeforeUpgrade, BitsCanBeReadButNotWritten) {
    call("SET k a");

    EXPECT_EQ(call("BITCOUNT k"), ":3\r\n");
    EXPECT_THAT(call("SETBIT k 0 1"), HasSubstr("SETBIT needs cluster version 3"));
}

}  // namespace
}  // namespace kvstore::resp
