#include "frontend/resp/sentinel/sentinel_server.h"

#include <gtest/gtest.h>

#include "frontend/resp/testing/resp_fixture.h"

namespace kvstore::resp {
namespace {

class SentinelPort : public NewestRespFixture {
protected:
    static constexpr std::uint16_t kSentinelPort = 26379;

    SentinelPort() {
        call("PING");
        sentinel_.emplace(*access_,
                          SentinelServer::Options{.service = "jobs", .connections_max = 3});
        port_ = machine_.env()
                    .network
                    .listen({.host = machine_.name(), .port = kSentinelPort},
                            [this](env::Connection& connection) {
                                return sentinel_->accept(connection);
                            })
                    .value();
        name_entry("a", 6379);
        asker_ = connect(kSentinelPort);
    }
    ~SentinelPort() override {
        port_.reset();
        world_.block_on(machine_, sentinel_->stop());
    }

    void name_entry(const std::string& host, std::uint16_t port) {
        sentinel_->update(
            {.own_id = "me",
             .entry = SentinelView::Node{.id = "id", .address = {.host = host, .port = port}},
             .others = {{.id = "other", .address = {.host = "b", .port = 26380}}}});
    }

    std::optional<SentinelServer> sentinel_;
    std::unique_ptr<env::Listener> port_;
    std::unique_ptr<TestClient> asker_;
};

TEST_F(SentinelPort, NamesTheEntryNodeAsTheMasterOfItsServiceOnly) {
    EXPECT_EQ(asker_->call("sentinel get-master-addr-by-name jobs"),
              TestClient::encode({"a", "6379"}));
    EXPECT_EQ(asker_->call("SENTINEL MASTERS"),
              "*1\r\n" + TestClient::encode({"name",
                                             "jobs",
                                             "ip",
                                             "a",
                                             "port",
                                             "6379",
                                             "runid",
                                             "id",
                                             "flags",
                                             "master",
                                             "num-slaves",
                                             "0",
                                             "num-other-sentinels",
                                             "1",
                                             "quorum",
                                             "2"}));
    EXPECT_EQ(asker_->call("SENTINEL SENTINELS jobs"),
              "*1\r\n" + TestClient::encode({"name",
                                             "other",
                                             "ip",
                                             "b",
                                             "port",
                                             "26380",
                                             "runid",
                                             "other",
                                             "flags",
                                             "sentinel"}));
    EXPECT_EQ(asker_->call("SENTINEL REPLICAS jobs"), "*0\r\n");
    EXPECT_EQ(asker_->call("SENTINEL GET-MASTER-ADDR-BY-NAME mymaster"), "*-1\r\n");
    EXPECT_EQ(asker_->call("SENTINEL MASTER mymaster"), "-ERR No such master with that name\r\n");
    EXPECT_TRUE(asker_->call("SENTINEL MASTER").starts_with("-ERR wrong number"));
    EXPECT_TRUE(asker_->call("SENTINEL FAILOVER jobs").starts_with("-ERR unknown subcommand"));
}

TEST_F(SentinelPort, SaysWhyItKnowsNoEntryNode) {
    sentinel_->update({.own_id = "me", .why_no_entry = "not yet"});

    EXPECT_EQ(asker_->call("SENTINEL MASTERS"), "-ERR not yet\r\n");
    EXPECT_EQ(asker_->call("SENTINEL MYID"), "$2\r\nme\r\n");
}

TEST_F(SentinelPort, HasNoKeysAndNoPublish) {
    for (const char* const line : {"GET a", "SET a 1", "PUBLISH +switch-master x"}) {
        EXPECT_TRUE(asker_->call(line).starts_with("-ERR unknown command")) << line;
    }
}

TEST_F(SentinelPort, AnnouncesOnlyAChangeOfTheAddress) {
    const auto by_pattern = connect(kSentinelPort);
    asker_->call("SUBSCRIBE +switch-master");
    by_pattern->call("HELLO 3");
    by_pattern->call("PSUBSCRIBE *down");

    name_entry("a", 6379);
    name_entry("b", 6380);

    EXPECT_EQ(asker_->ask(""),
              TestClient::encode({"message", "+switch-master", "jobs a 6379 b 6380"}));
    EXPECT_EQ(
        by_pattern->ask(""),
        ">" + TestClient::encode({"pmessage", "*down", "+sdown", "master jobs a 6379"}).substr(1));
    EXPECT_TRUE(asker_->call("ROLE").starts_with("-ERR Can't execute 'role'"));
    EXPECT_EQ(asker_->call("UNSUBSCRIBE"),
              "*3\r\n$11\r\nunsubscribe\r\n$14\r\n+switch-master\r\n:0\r\n");
}

TEST_F(SentinelPort, AnswersARequestThatArrivesByteByByte) {
    std::string replies;
    for (const char byte : TestClient::encode({"PING", "x"}) + "PING\r\n") {
        replies += asker_->ask(std::string(1, byte));
    }

    EXPECT_EQ(replies, "$1\r\nx\r\n+PONG\r\n");
}

TEST_F(SentinelPort, BoundsRequestsSubscriptionsAndConnections) {
    std::vector<std::string> words(130, "channel");
    words.front() = "SUBSCRIBE";
    EXPECT_TRUE(asker_->call_words(words).starts_with("-ERR a connection to the Sentinel port"));
    const std::array others{connect(kSentinelPort), connect(kSentinelPort), connect(kSentinelPort)};
    EXPECT_EQ(others[1]->call("PING"), "+PONG\r\n");
    EXPECT_TRUE(others[2]->is_closed());

    EXPECT_TRUE(asker_->ask("*1\r\n$70000\r\n").starts_with("-ERR Protocol error"));
    EXPECT_TRUE(asker_->is_closed());
}

}  // namespace
}  // namespace kvstore::resp
