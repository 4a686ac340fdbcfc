// The memory of requests and replies, under a small budget.
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "frontend/resp/testing/resp_fixture.h"

namespace kvstore::resp {
namespace {

class RespMemory : public DurableRespFixture {
protected:
    static constexpr std::size_t kValueBytes = 100'000;
    static constexpr std::size_t kReplyBytes = kValueBytes + 11;

    RespMemory() {
        stop();
        budget_.emplace(8U << 20U);
        start();
        client_->call_words({"SET", "a", std::string(kValueBytes, 'v')});
    }

    static std::string times(int count, const std::string& text) {
        std::string all;
        for (int i = 0; i < count; ++i) {
            all += text;
        }
        return all;
    }
    std::string ask_patiently(TestClient& client, const std::string& bytes) {
        client.send(bytes);
        world_.run_for(std::chrono::seconds(10));
        return client.take();
    }
};

TEST_F(RespMemory, AnswersReadsBehindAWriteAsFastAsTheClientTakesThem) {
    const std::string replies =
        ask_patiently(*client_, times(3, "SET b 1\r\n" + times(100, "GET a\r\n")));
    EXPECT_EQ(replies.size(), 3 * (5 + (100 * kReplyBytes)));
}

TEST_F(RespMemory, RunsWritesLargerThanTheBudgetBehindUnreadReplies) {
    const auto writer = connect();
    writer->stop_reading();
    const std::string set = TestClient::encode({"SET", "b", std::string(kValueBytes, 'v')});

    ask_patiently(*writer, times(20, "GET a\r\n") + times(120, set) + "SET done 1\r\n");

    EXPECT_EQ(call("EXISTS done"), ":1\r\n");
}

TEST_F(RespMemory, RefusesALargeReplyAndGoesOn) {
    for (int i = 0; i < 150; ++i) {
        client_->call_words({"SET", std::to_string(i) + std::string(60'000, 'k'), "v"});
    }
    call("SET b " + std::string(1000, 'v'));
    for (const std::string& request : {"MGET" + times(100, " a"),
                                       std::string("LCS a b"),
                                       std::string("KEYS *"),
                                       "COMMAND INFO" + times(20'000, " x")}) {
        const std::string replies = ask_patiently(*client_, "PING\r\n" + request + "\r\nPING\r\n");
        EXPECT_THAT(replies.substr(0, 300),
                    ::testing::MatchesRegex(".PONG..-ERR .*limits.client_bytes_max.*PONG.."));
    }
}

TEST_F(RespMemory, EndsAConnectionThatHoldsTooMuchAndServesTheOthers) {
    const std::string echo = TestClient::encode({"ECHO", std::string(kValueBytes, 'v')});
    std::uint64_t evictions = 0;
    for (const std::string& requests :
         {times(150, echo),
          times(200, "GETEX a PERSIST\r\n"),
          "*900000\r\n" + times(400'000, "$0\r\n\r\n"),
          "MULTI\r\n" + times(100, echo),
          "MULTI\r\n" + times(100, "GET a\r\n") + "EXEC\r\n",
          "MULTI\r\nMGET" + times(100, " a") + "\r\nEXEC\r\n",
          "MULTI\r\n" + times(2000, "COMMAND\r\n") + "INCR n\r\nEXEC\r\n"}) {
        const auto greedy = connect();
        greedy->stop_reading();

        ask_patiently(*greedy, requests);

        ASSERT_EQ(budget_->statistics().evictions, ++evictions) << requests.substr(0, 30);
        EXPECT_EQ(call("GET a").size(), kReplyBytes);
        EXPECT_LT(budget_->measure(), 1000);
    }
    EXPECT_EQ(call("GET n"), "$1\r\n1\r\n") << "a transaction that has begun is applied whole";
}

TEST_F(RespMemory, TellsTheLargestHolderWhyItIsDisconnected) {
    const auto large = connect();
    ask_patiently(*large,
                  "MULTI\r\n" + TestClient::encode({"SET", "b", std::string(7U << 20U, 'v')}));

    EXPECT_EQ(ask_patiently(*client_, "MGET" + times(20, " a") + "\r\n").size(),
              5 + (20 * kReplyBytes));

    EXPECT_THAT(large->take(), ::testing::StartsWith("-BUSY the connection uses 7"));
    EXPECT_TRUE(large->is_closed());
}

}  // namespace
}  // namespace kvstore::resp
