// DUMP and RESTORE of collections. The differential test exchanges payloads with Redis.
#include <chrono>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "frontend/resp/testing/resp_fixture.h"
#include "rdb/payload_writer.h"
#include "rdb/stream_writer.h"

namespace kvstore::resp {
namespace {

// With pages.
Bytes large_set_payload(ByteView last_member) {
    rdb::CollectionWriter set(rdb::Type::kSet);
    for (int i = 0; i < 1000; ++i) {
        set.add({.name = "member " + std::to_string(i)});
    }
    set.add({.name = last_member});
    return std::move(set).finish();
}

class RespPayloads : public NewestRespFixture {
protected:
    RespPayloads() { wait_for_shard_levels(); }

    std::string dump(const std::string& key) {
        const std::string reply = call("DUMP " + key);
        const std::size_t start = reply.find('\n') + 1;
        return reply.substr(start, reply.size() - start - 2);
    }
    std::string send(const std::vector<std::string>& words) { return connect()->call_words(words); }
};

TEST_F(RespPayloads, CopyAHashWithItsDeadlines) {
    call("HSET h a 1 b 2 gone 3");
    call("HPEXPIREAT h 4000000000000 FIELDS 1 b");
    call("HPEXPIRE h 60000 FIELDS 1 gone");
    const std::string payload = dump("h");
    world_.run_for(std::chrono::seconds(61));

    EXPECT_EQ(send({"RESTORE", "copy", "4000000000001", payload, "ABSTTL"}), "+OK\r\n");

    EXPECT_EQ(call("HPEXPIRETIME copy FIELDS 3 a b gone"),
              "*3\r\n:-1\r\n:4000000000000\r\n:-2\r\n");
    EXPECT_EQ(call("PEXPIRETIME copy"), ":4000000000001\r\n");
}

TEST_F(RespPayloads, CopyAStreamWithAPendingEntryThatWasDeleted) {
    call("XADD s 1-1 f v\r\nXADD s 2-1 f w\r\nXGROUP CREATE s g 0");
    call("XREADGROUP GROUP g c STREAMS s >\r\nXDEL s 2-1");

    EXPECT_EQ(send({"RESTORE", "copy", "0", dump("s")}), "+OK\r\n");

    EXPECT_EQ(call("XINFO STREAM copy FULL"), call("XINFO STREAM s FULL"));
}

TEST_F(RespPayloads, ReplaceAKeyAndItsTtlOnlyWhenAsked) {
    const Bytes payload = large_set_payload("last");
    call("SET k old EX 100");

    EXPECT_TRUE(send({"RESTORE", "k", "0", payload}).starts_with("-BUSYKEY"));
    EXPECT_EQ(send({"RESTORE", "k", "0", payload, "REPLACE", "FREQ", "1"}), "+OK\r\n");

    EXPECT_EQ(call("SCARD k\r\nTTL k"), ":1001\r\n:-1\r\n");
    EXPECT_EQ(dump("k").size(), payload.size());
    EXPECT_EQ(call("MULTI\r\nDUMP k\r\nEXEC"), "+OK\r\n+QUEUED\r\n*1\r\n" + call("DUMP k"));
}

TEST_F(RespPayloads, ThatAreBadChangeNothing) {
    rdb::StreamWriter stream;
    stream.add_entry({5, 0}, std::vector<ByteView>{"f", "v"});
    call("SET k old");

    for (const Bytes& payload :
         {large_set_payload("member 0"),
          rdb::CollectionWriter(rdb::Type::kList).finish(),
          std::move(stream).finish({.last_id = {4, 0}, .entries_added = 1})}) {
        EXPECT_EQ(send({"RESTORE", "k", "0", payload, "REPLACE"}), "-ERR Bad data format\r\n");
    }

    EXPECT_EQ(call("GET k"), "$3\r\nold\r\n");
    EXPECT_EQ(access_->default_keyspace()->group().facts().hidden.count, 0) << "a page is left";
}

// At the first level, where no program can run.
TEST_F(RespFixture, DumpAndRestoreOfStringsNeedNoPrograms) {
    const Bytes payload = rdb::dump_string("v");
    const std::unique_ptr<TestClient> client = connect();

    client->call("MULTI");
    client->call_words({"RESTORE", "k", "0", payload});
    client->call("DUMP k");

    EXPECT_THAT(client->call("EXEC"),
                ::testing::AllOf(::testing::StartsWith("*2\r\n+OK\r\n"),
                                 ::testing::EndsWith(payload + "\r\n")));
    EXPECT_THAT(client->call_words({"RESTORE", "set", "0", large_set_payload("last")}),
                ::testing::HasSubstr("cluster version 3"));
}

}  // namespace
}  // namespace kvstore::resp
