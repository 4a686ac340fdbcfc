// Hash fields while time passes. The differential test has the arguments and replies.
#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "frontend/resp/testing/resp_fixture.h"

namespace kvstore::resp {
namespace {

class RespFieldExpiry : public NewestRespFixture {
protected:
    RespFieldExpiry() { wait_for_shard_levels(); }

    // `command` is followed by FIELDS, and `count` names with values.
    void set_fields(std::vector<std::string> command, int count) {
        command.insert(command.end(), {"FIELDS", std::to_string(count)});
        for (int i = 0; i < count; ++i) {
            command.insert(command.end(), {"field" + std::to_string(i), "value"});
        }
        ASSERT_EQ(client_->call_words(command), ":1\r\n");
    }
    // At the very deadline of the fields a and b, before the leader has looked for them.
    std::string call_while_due(const std::string& commands) {
        const std::uint64_t deadline_ms = kv_->now_ms() + 5000;
        call("HSETEX h PXAT " + std::to_string(deadline_ms) + " FIELDS 2 a 1 b 2");
        call("HSET h kept 3");
        world_.run_for(std::chrono::milliseconds(deadline_ms + 2 - kv_->now_ms()));
        return call(commands);
    }
    std::uint64_t hidden_count() {
        std::uint64_t count = 0;
        for (const auto& shard : host_->statistics()) {
            count += shard.state.hidden.count + shard.state.hidden.expiring_count;
        }
        return count;
    }
};

TEST_F(RespFieldExpiry, ReadsSkipAFieldFromItsDeadlineOn) {
    const std::string one = TestClient::encode({"kept"});

    EXPECT_EQ(call_while_due("HLEN h\r\nHGET h a\r\nHEXISTS h b\r\nHKEYS h\r\nHRANDFIELD h -1\r\n"
                             "HSCAN h 0 NOVALUES\r\nHTTL h FIELDS 1 a"),
              ":1\r\n$-1\r\n:0\r\n" + one + one + "*2\r\n$1\r\n0\r\n" + one + "*1\r\n:-2\r\n");
}

TEST_F(RespFieldExpiry, WritesTreatADueFieldAsAbsent) {
    EXPECT_EQ(call_while_due("HINCRBY h a 5\r\nHDEL h b\r\nHTTL h FIELDS 1 a"),
              ":5\r\n:0\r\n*1\r\n:-1\r\n");
}

TEST_F(RespFieldExpiry, HsetClearsADeadlineAndHincrbyKeepsIt) {
    call("HSETEX h EXAT 4102444800 FIELDS 2 a 1 b 1");

    call("HSET h a 1\r\nHINCRBY h b 1");

    EXPECT_EQ(call("HEXPIRETIME h FIELDS 2 a b"), "*2\r\n:-1\r\n:4102444800\r\n");
}

TEST_F(RespFieldExpiry, TheLeaderRemovesDueFieldsAndThenTheKeyWithoutAnAccess) {
    ASSERT_EQ(call("CONFIG SET notify-keyspace-events Khg"), "+OK\r\n");
    const std::unique_ptr<TestClient> subscriber = connect();
    world_.run_for(std::chrono::seconds(2));
    subscriber->call("SUBSCRIBE __keyspace@0__:h");

    call("HSETEX h EX 2 FIELDS 2 a 1 b 2");
    call("HEXPIRE h 4 FIELDS 1 b");
    world_.run_for(std::chrono::seconds(5));

    std::string expected;
    for (const char* event : {"hset", "hexpire", "hexpire", "hexpired", "hexpired", "del"}) {
        expected += TestClient::encode({"message", "__keyspace@0__:h", event});
    }
    EXPECT_EQ(subscriber->take(), expected);
    EXPECT_EQ(call("DBSIZE"), ":0\r\n");
}

TEST_F(RespFieldExpiry, CopiesOfALargeHashExpireTooAndLeaveNoPages) {
    set_fields({"HSETEX", "h", "EX", "5"}, 400);
    EXPECT_EQ(call("COPY h copied\r\nRENAME h renamed"), ":1\r\n+OK\r\n");
    call("HSET renamed kept 1");

    world_.run_for(std::chrono::seconds(7));

    EXPECT_EQ(call("KEYS *"), TestClient::encode({"renamed"}));
    EXPECT_EQ(call("HKEYS renamed"), TestClient::encode({"kept"}));
    EXPECT_EQ(hidden_count(), 0U);
}

TEST_F(RespFieldExpiry, AnEarlierDeadlineIsNotMissedAfterALaterOneWasSeen) {
    call("HSETEX late EX 1000 FIELDS 1 a 1");
    world_.run_for(std::chrono::seconds(1));

    call("HSETEX early EX 1 FIELDS 1 a 1");
    world_.run_for(std::chrono::seconds(2));

    EXPECT_EQ(call("KEYS *"), TestClient::encode({"late"}));
}

TEST_F(RespFieldExpiry, FieldsThatExpiredWhileTheNodeWasDownGoAfterItsStart) {
    call("HSETEX h EX 2 FIELDS 1 a 1");
    stop();
    world_.run_for(std::chrono::seconds(3));

    options_ = Options();
    start();
    world_.run_for(std::chrono::seconds(2));

    EXPECT_EQ(call("EXISTS h"), ":0\r\n");
}

TEST_F(RespFieldExpiry, ANameThatIsTooLongGetsNoDeadline) {
    const std::string name((1U << 20U) + 1, 'n');

    EXPECT_THAT(client_->call_words({"HSETEX", "h", "EX", "9", "FIELDS", "1", name, "v"}),
                testing::HasSubstr("use a shorter name"));
    EXPECT_EQ(call("EXISTS h"), ":0\r\n");
}

TEST_F(RespFieldExpiry, AWriteToAKeyOfAnotherTypeLeavesNoPages) {
    call("SET s text");
    std::vector<std::string> words{"HSET", "s"};
    for (int i = 0; i < 1000; ++i) {
        words.push_back("word" + std::to_string(i));
    }

    EXPECT_THAT(client_->call_words(words), testing::StartsWith("-WRONGTYPE"));
    EXPECT_EQ(hidden_count(), 0U);
}

}  // namespace
}  // namespace kvstore::resp
