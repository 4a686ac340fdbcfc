// Exact replies, times, events and waiting of the commands on streams.
#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "frontend/resp/testing/resp_fixture.h"

namespace kvstore::resp {
namespace {

using testing::HasSubstr;
using testing::StartsWith;

class RespStreams : public NewestRespFixture {
protected:
    RespStreams() {
        wait_for_shard_levels();
        call("XGROUP CREATE s g 0 MKSTREAM");
    }

    // The reply of XREAD or XREADGROUP with one entry of `s`.
    static std::string one_entry(const std::string& id) {
        return "*1\r\n*2\r\n$1\r\ns\r\n*1\r\n*2\r\n$3\r\n" + id + "\r\n" +
               TestClient::encode({"f", "v"});
    }

    std::unique_ptr<TestClient> blocked(const std::string& command) {
        std::unique_ptr<TestClient> client = connect();
        EXPECT_EQ(client->call(command), "");
        return client;
    }

    // Longer than the interval of the polls.
    void settle() { world_.run_for(std::chrono::seconds(2)); }

    // Whether `command` or anything else writes `s` within some seconds.
    bool is_written_after(const std::string& command) {
        const std::unique_ptr<TestClient> watcher = connect();
        watcher->call("WATCH s");
        call(command);
        settle();
        return watcher->call("MULTI\r\nXLEN s\r\nEXEC").ends_with("*-1\r\n");
    }
};

TEST_F(RespStreams, TheKeysOfAReadFollowTheWordStreams) {
    EXPECT_EQ(call("COMMAND GETKEYS XREAD COUNT 1 STREAMS a b 0 0"),
              TestClient::encode({"a", "b"}));
    EXPECT_EQ(call("COMMAND GETKEYS XREADGROUP GROUP streams streams STREAMS a >"),
              TestClient::encode({"a"}));
    EXPECT_THAT(call("COMMAND INFO XREAD"), HasSubstr("+movablekeys\r\n"));
}

TEST_F(RespStreams, AnEmptyStreamIsCopiedAndRenamedWithItsGroups) {
    EXPECT_EQ(call("COPY s t\r\nRENAME t u\r\nTYPE u"), ":1\r\n+OK\r\n+stream\r\n");
    EXPECT_EQ(call("XINFO GROUPS u"), call("XINFO GROUPS s"));
}

TEST_F(RespStreams, AnAttemptWithoutEntriesCreatesTheConsumer) {
    call("XREADGROUP GROUP g ada STREAMS s >");

    EXPECT_THAT(call("XINFO CONSUMERS s g"), HasSubstr("inactive\r\n:-1\r\n"));
    EXPECT_EQ(call("XGROUP CREATECONSUMER s g ada"), ":0\r\n");
}

TEST_F(RespStreams, CommandsThatChangeNothingWriteNothing) {
    call("XADD s 1 f v\r\nXADD s 2 f v");
    settle();

    EXPECT_FALSE(is_written_after("XTRIM s MAXLEN ~ 1"));
    EXPECT_FALSE(is_written_after("XACK s g 1"));
    call("XREADGROUP GROUP g ada STREAMS s >");
    EXPECT_FALSE(is_written_after("XREADGROUP GROUP g ada STREAMS s >"));
    // By now, the time at which the consumer was seen is too old.
    EXPECT_TRUE(is_written_after("XREADGROUP GROUP g ada STREAMS s >"));
}

TEST_F(RespStreams, OnlyIdleEntriesAreClaimed) {
    call("XADD s 1 f v\r\nXREADGROUP GROUP g ada STREAMS s >");

    EXPECT_EQ(call("XCLAIM s g bob 2000 1 JUSTID"), "*0\r\n");
    settle();
    EXPECT_EQ(call("XCLAIM s g bob 2000 1 JUSTID"), TestClient::encode({"1-0"}));
}

TEST_F(RespStreams, TheCommandsOfARedisPrimaryRebuildAGroup) {
    call("XADD s 1 f v\r\nXCLAIM s g ada 0 1-0 TIME 7 RETRYCOUNT 3 FORCE JUSTID LASTID 1-0");

    const std::string info = call("XINFO STREAM s FULL");
    EXPECT_THAT(info, HasSubstr("last-delivered-id\r\n$3\r\n1-0\r\n"));
    EXPECT_THAT(info, HasSubstr("1-0\r\n$3\r\nada\r\n:7\r\n:3\r\n"));
}

TEST_F(RespStreams, TheLastIdCannotFallBelowADeletedOne) {
    call("XADD s 5 f v\r\nXDEL s 5");

    EXPECT_THAT(call("XSETID s 4"), HasSubstr("smaller than current max_deleted_entry_id"));
}

TEST_F(RespStreams, ALongNameIsRefused) {
    const std::string name(1025, 'n');
    for (const std::string& command : {"XGROUP CREATE s " + name + " 0",
                                       "XGROUP CREATECONSUMER s g " + name,
                                       "XREADGROUP GROUP g " + name + " STREAMS s >",
                                       "XCLAIM s g " + name + " 0 1",
                                       "XAUTOCLAIM s g " + name + " 0 0"}) {
        EXPECT_THAT(call(command), HasSubstr("at most 1024"));
    }
}

TEST_F(RespStreams, AnErrorForOneStreamDeliversNothingFromTheOthers) {
    call("XADD s 1 f v");

    EXPECT_THAT(call("XREADGROUP GROUP g ada STREAMS s none > >"), StartsWith("-NOGROUP"));
    EXPECT_EQ(call("XREADGROUP GROUP g ada STREAMS s s > >"), one_entry("1-0"));
}

TEST_F(RespStreams, EventsAreThoseOfRedis) {
    ASSERT_EQ(call("CONFIG SET notify-keyspace-events Kt"), "+OK\r\n");
    const std::unique_ptr<TestClient> subscriber = connect();
    settle();
    subscriber->call("SUBSCRIBE __keyspace@0__:s");

    call("XADD s 1 f v\r\nXADD s MAXLEN 1 2 f v\r\nXREADGROUP GROUP g ada STREAMS s >");
    call("XACK s g 2\r\nXDEL s 2\r\nXSETID s 3\r\nXGROUP SETID s g 0\r\nXGROUP DESTROY s g");
    settle();

    std::string expected;
    for (const char* event : {"xadd",
                              "xadd",
                              "xtrim",
                              "xgroup-createconsumer",
                              "xdel",
                              "xsetid",
                              "xgroup-setid",
                              "xgroup-destroy"}) {
        expected += TestClient::encode({"message", "__keyspace@0__:s", event});
    }
    EXPECT_EQ(subscriber->take(), expected);
}

// ---- waiting ----

TEST_F(RespStreams, EachReaderGetsTheEntryAfterTheLastIdThatItSaw) {
    call("XADD s 1 f v");
    const auto first = blocked("XREAD BLOCK 0 STREAMS other s $ $");
    const auto second = blocked("XREAD BLOCK 0 STREAMS s $");

    call("XADD s 2 f v");
    settle();

    EXPECT_EQ(first->take(), one_entry("2-0"));
    EXPECT_EQ(second->take(), one_entry("2-0"));
}

TEST_F(RespStreams, EachGroupGivesAnEntryToItsFirstWaitingConsumer) {
    call("XGROUP CREATE s h 0");
    const auto first = blocked("XREADGROUP GROUP g ada BLOCK 0 STREAMS s >");
    const auto second = blocked("XREADGROUP GROUP g bob BLOCK 0 STREAMS s >");
    const auto other = blocked("XREADGROUP GROUP h eve BLOCK 0 STREAMS s >");

    call("XADD s 1 f v");
    settle();

    EXPECT_EQ(first->take(), one_entry("1-0"));
    EXPECT_EQ(other->take(), one_entry("1-0"));
    EXPECT_EQ(second->take(), "");
}

TEST_F(RespStreams, TheEntriesOfOneCommitReachAllConsumersThatStay) {
    const auto leaving = blocked("XREADGROUP GROUP g ada COUNT 1 BLOCK 0 STREAMS s >");
    const auto first = blocked("XREADGROUP GROUP g bob COUNT 1 BLOCK 0 STREAMS s >");
    const auto second = blocked("XREADGROUP GROUP g eve COUNT 1 BLOCK 0 STREAMS s >");
    settle();

    // The pause keeps the woken consumer from its entry until it has left.
    call("MULTI\r\nXADD s 1 f v\r\nXADD s 2 f v\r\nEXEC\r\nCLIENT PAUSE 1000 WRITE");
    leaving->close();
    settle();

    EXPECT_EQ(first->take(), one_entry("1-0"));
    EXPECT_EQ(second->take(), one_entry("2-0"));
}

TEST_F(RespStreams, ManyConsumersAreServedInOrderAndShareCommits) {
    constexpr std::size_t kEntryCount = 150;
    std::vector<std::unique_ptr<TestClient>> consumers(kEntryCount + 50);
    for (auto& consumer : consumers) {
        consumer = blocked("XREADGROUP GROUP g ada COUNT 1 BLOCK 0 STREAMS s >");
    }
    settle();
    const std::uint64_t records = host_->wal_statistics().record_count;

    call("EVAL \"for i = 1, ARGV[1] do redis.call('xadd', 's', i, 'f', 'v') end\" 0 " +
         std::to_string(kEntryCount));
    settle();

    for (std::size_t i = 0; i < consumers.size(); ++i) {
        const std::string reply = consumers[i]->take();
        EXPECT_EQ(reply.empty(), i >= kEntryCount) << i;
        EXPECT_TRUE(reply.empty() || reply.contains('\n' + std::to_string(i + 1) + "-0")) << i;
    }
    EXPECT_LT(host_->wal_statistics().record_count - records, 20U);
}

TEST_F(RespStreams, AWokenConsumerThatFindsNothingWritesNothing) {
    const auto consumer = blocked("XREADGROUP GROUP g ada BLOCK 0 STREAMS s >");
    settle();

    call("XGROUP DELCONSUMER s g ada");
    settle();

    EXPECT_EQ(call("XINFO CONSUMERS s g"), "*0\r\n");
}

TEST_F(RespStreams, ReplacingTheStreamEndsTheWaitOfAConsumerButNotOfAReader) {
    const auto consumer = blocked("XREADGROUP GROUP g ada BLOCK 0 STREAMS s >");
    const auto reader = blocked("XREAD BLOCK 0 STREAMS s $");

    call("SET s text");
    settle();
    call("DEL s\r\nXADD s 1 f v");
    settle();

    EXPECT_THAT(consumer->take(), StartsWith("-WRONGTYPE"));
    EXPECT_EQ(reader->take(), one_entry("1-0"));
}

TEST_F(RespStreams, BlockEndsAtItsTimeoutAndDoesNotWaitInMultiOrAScript) {
    const auto reader = blocked("XREAD BLOCK 1500 STREAMS s $");
    settle();

    EXPECT_EQ(reader->take(), "*-1\r\n");
    EXPECT_EQ(call("MULTI\r\nXREAD BLOCK 0 STREAMS s $\r\nEXEC"),
              "+OK\r\n+QUEUED\r\n*1\r\n*-1\r\n");
    EXPECT_EQ(reader->call_words(
                  {"EVAL", "return redis.call('XREAD', 'BLOCK', 0, 'STREAMS', 's', '$')", "0"}),
              "$-1\r\n");
}

}  // namespace
}  // namespace kvstore::resp
