// Keys and hash fields that are renewed at their deadline: none is reported as gone and comes back.
#include <algorithm>
#include <array>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "simulation/testing/redis_cluster_fixture.h"

namespace kvstore::simulation {
namespace {

using ::testing::AnyOf;
using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::UnorderedElementsAre;

struct Renewal {
    std::string_view write;  // with a lifetime of 200 ms
    std::string_view renew;
    std::string_view read;  // its last reply is "v"
    std::size_t reply_count = 1;
};

constexpr std::string_view kExpiringKey = "SET k v PX 200;";
constexpr std::string_view kExpiringField = "HSET k other v f v;HPEXPIRE k 200 FIELDS 1 f;";
constexpr std::string_view kPersistField = "HPERSIST k FIELDS 1 f;";

constexpr std::array kRenewals{
    Renewal{.write = kExpiringKey, .renew = "PERSIST k;", .read = "GET k;"},
    Renewal{.write = kExpiringKey, .renew = "SET k v XX;", .read = "GET k;"},
    Renewal{.write = kExpiringKey,
            .renew = "PEXPIRE k 60000;",
            .read = "MGET a a a a a a k;",
            .reply_count = 7},
    Renewal{.write = "HSET k f v;PEXPIRE k 200;", .renew = "PERSIST k;", .read = "HGET k f;"},
    Renewal{.write = kExpiringField, .renew = kPersistField, .read = "HGET k f;"},
    Renewal{.write = kExpiringField,
            .renew = kPersistField,
            .read = "HMGET k other f;",
            .reply_count = 2},
    Renewal{.write = kExpiringField,
            .renew = kPersistField,
            .read = "EVAL_RO return(redis.call('hget',KEYS[1],'f')) 1 k;"},
};

class RedisExpiry : public RedisCluster, public ::testing::WithParamInterface<std::uint32_t> {
protected:
    RedisExpiry() : RedisCluster(GetParam()) {}

    void set_disk_slowness(std::uint32_t slowness) {
        for (const auto& member : fleet().members()) {
            member->host->disk_faults().slowness = slowness;
        }
    }
    // Sends `commands` shortly before what `write` sets expires. Returns well after that time, but
    // before they are committed.
    void send_before_deadline(RawClient& client,
                              std::string_view write,
                              std::string_view commands) {
        set_disk_slowness(1);
        world().run_for(seconds(2));
        ask(client, "DEL k;" + std::string(write), 1 + parts_ending_with(write, ";").size());
        world().run_for(milliseconds(170));
        set_disk_slowness(400);
        client.send(redis_arrays(commands));
        world().run_for(milliseconds(60));
        ASSERT_EQ(client.received(), "");
    }
};

INSTANTIATE_TEST_SUITE_P(Nodes, RedisExpiry, ::testing::Values(1U, 3U));

TEST_P(RedisExpiry, AReadWaitsForARenewalThatIsBeingCommitted) {
    const auto writer = connect(leader());
    for (const auto& member : fleet().members()) {
        const auto reader = connect(*member);
        for (const Renewal& renewal : kRenewals) {
            send_before_deadline(*writer, renewal.write, renewal.renew);

            EXPECT_EQ(ask(*reader, renewal.read, renewal.reply_count).back(), "v")
                << renewal.renew << renewal.read;
            EXPECT_THAT(wait_for_replies(*writer, 1), ElementsAre(AnyOf(":1", "+OK")));
        }
    }
}

TEST_P(RedisExpiry, AReadWaitsForAScriptThatDeletesAndWritesAField) {
    const auto writer = connect(leader());
    const auto reader = connect(follower());
    for (const std::string_view remove : {"'del','k'", "'hdel','k','f'"}) {
        send_before_deadline(*writer,
                             kExpiringField,
                             "EVAL local\tn=redis.call(" + std::string(remove) +
                                 ")redis.call('hset','k','f','v')return(n) 1 k;");

        EXPECT_THAT(ask(*reader, "HGET k f;", 1), ElementsAre("v")) << remove;
        EXPECT_THAT(wait_for_replies(*writer, 1), ElementsAre(":1"));
    }
}

TEST_P(RedisExpiry, AKeyStaysExpiredIfThePendingWriteDoesNotRenewIt) {
    const auto writer = connect(leader());
    send_before_deadline(*writer, kExpiringKey, "APPEND k w;");

    EXPECT_THAT(ask(*connect(follower()), "GET k;", 1), ElementsAre("$-1"));
    EXPECT_THAT(wait_for_replies(*writer, 1), ElementsAre(":2"));
}

TEST_P(RedisExpiry, AReadOfAnExpiredKeyDoesNotWaitForOtherWrites) {
    const auto writer = connect(leader());
    const auto reader = connect(follower());
    send_before_deadline(*writer, kExpiringKey, "SET kk v;");
    writer->send(redis_arrays("SET k late;"));

    EXPECT_THAT(ask(*reader, "GET k;", 1), ElementsAre("$-1"));
    EXPECT_EQ(writer->received(), "");
}

TEST_P(RedisExpiry, AReadOfAHashWithAnExpiredFieldDoesNotWaitForWritesOfOtherFields) {
    const auto writer = connect(leader());
    const auto reader = connect(leader());
    send_before_deadline(*writer, kExpiringField, "HSET k other w;");

    EXPECT_THAT(ask(*reader, "HGET k f;", 1), ElementsAre("$-1"));
    EXPECT_EQ(writer->received(), "");
}

TEST_P(RedisExpiry, AReadOfNamedFieldsDoesNotWaitForTheRenewalOfAnotherField) {
    const auto writer = connect(leader());
    for (const auto& member : fleet().members()) {
        const auto reader = connect(*member);
        send_before_deadline(*writer, kExpiringField, kPersistField);

        EXPECT_THAT(ask(*reader,
                        "HGET k other;HMGET k none other;HEXISTS k none;HSTRLEN k other;"
                        "HTTL k FIELDS 1 other;",
                        6),
                    ElementsAre("v", "$-1", "v", ":0", ":1", ":-1"));
        EXPECT_EQ(writer->received(), "");
        EXPECT_THAT(wait_for_replies(*writer, 1), ElementsAre(":1"));
    }
}

TEST_P(RedisExpiry, ADumpHasAFieldUntilItsDeadline) {
    const auto client = connect(follower());
    ask(*client, kExpiringField, 2);
    const RedisTexts whole = ask(*client, "DUMP k;", 1);
    world().run_for(milliseconds(175));

    EXPECT_EQ(ask(*client, "DUMP k;", 1), whole);
    EXPECT_THAT(ask(*client, "HGET k f;", 1), ElementsAre("v"));
}

TEST_P(RedisExpiry, ADumpWaitsForTheRenewalOfAField) {
    const auto writer = connect(leader());
    for (const auto& member : fleet().members()) {
        const auto reader = connect(*member);
        send_before_deadline(*writer, kExpiringField, kPersistField);

        const RedisTexts during = ask(*reader, "DUMP k;", 1);

        EXPECT_THAT(wait_for_replies(*writer, 1), ElementsAre(":1"));
        EXPECT_EQ(during, ask(*reader, "DUMP k;", 1));
    }
}

TEST_P(RedisExpiry, ACopyToAnotherDatabaseWaitsForARenewal) {
    const auto writer = connect(leader());
    const auto copier = connect(follower());
    const auto target = connect(follower());
    ask(*target, "SELECT 1;SET other 1;", 2);
    for (const std::string& padding : {std::string("x"), std::string(100'000, 'x')}) {
        for (const auto& [expire, renew] :
             {std::pair<std::string_view, std::string_view>("PEXPIRE k 200;", "PERSIST k;"),
              {"HPEXPIRE k 200 FIELDS 1 f;", kPersistField}}) {
            send_before_deadline(
                *writer, "HSET k f v padding " + padding + ";" + std::string(expire), renew);

            EXPECT_THAT(ask(*copier, "COPY k k DB 1 REPLACE;", 1), ElementsAre(":1")) << renew;

            EXPECT_THAT(wait_for_replies(*writer, 1), ElementsAre(":1"));
            EXPECT_THAT(ask(*target, "HGET k f;DEL k;", 2), ElementsAre("v", ":1")) << renew;
        }
    }
}

TEST_P(RedisExpiry, AHashMovesWhileItsFieldsExpire) {
    const auto client = connect(follower());
    ask(*client, "SELECT 1;SET other 1;SELECT 0;", 3);
    set_disk_slowness(30);
    for (const std::string& padding : {std::string("x"), std::string(100'000, 'x')}) {
        ask(*client,
            "DEL k;HSET k padding " + padding +
                ";EVAL for\ti=1,999\tdo\tredis.call('hsetex',KEYS[1],'px',i*40,'fields',1,i,1)end "
                "1 "
                "k;",
            3);
        for (int i = 0; i < 20; ++i) {
            world().run_for(milliseconds(37));

            ASSERT_THAT(ask(*client, "MOVE k 1;EXISTS k;SELECT 1;MOVE k 0;EXISTS k;SELECT 0;", 6),
                        ElementsAre(":1", ":0", "+OK", ":1", ":0", "+OK"));
        }
    }
}

// Fields expire during every attempt, but the second has locked the source.
TEST_P(RedisExpiry, ALargeHashMovesWhileItsFieldsExpire) {
    const auto client = connect(follower());
    ask(*client,
        "SELECT 1;SET other 1;SELECT 0;EVAL "
        "for\ti=1,999\tdo\tredis.call('hsetex',KEYS[1],'px',i*40,"
        "'fields',1,i,string.rep('x',5000))end 1 k;",
        4);
    set_disk_slowness(20);

    EXPECT_THAT(ask(*client, "MOVE k 1;", 1), ElementsAre(":1"));
}

TEST_P(RedisExpiry, TheExpiredFieldsOfAMovedHashAreRemoved) {
    const auto client = connect(follower());
    ask(*client, "SELECT 1;SET other 1;SELECT 0;", 3);
    ASSERT_THAT(ask(*client, "HSETEX k PX 300 FIELDS 1 f v;MOVE k 1;SELECT 1;", 3),
                ElementsAre(":1", ":1", "+OK"));

    world().run_for(milliseconds(1400));

    EXPECT_THAT(ask(*client, "EXISTS k;", 1), ElementsAre(":0"));
}

// The loser deletes its copy, in which a field has expired meanwhile.
TEST_P(RedisExpiry, OfTwoMovesOfAHashWithExpiringFieldsOneLeavesNoCopy) {
    const auto client = connect(follower());
    const auto rival = connect(follower());
    ask(*client, "SELECT 1;SET other 1;SELECT 2;SET other 1;SELECT 0;", 5);
    set_disk_slowness(30);
    for (int i = 0; i < 20; ++i) {
        ask(*client,
            "HSET k f v;EVAL "
            "for\ti=1,99\tdo\tredis.call('hsetex',KEYS[1],'px',i*10,'fields',1,i,1)end 1 k;",
            2);
        rival->send(redis_arrays("MOVE k 2;"));

        const RedisTexts moved{ask(*client, "MOVE k 1;", 1).front(),
                               wait_for_replies(*rival, 1).front()};

        ASSERT_THAT(moved, UnorderedElementsAre(":0", ":1"));
        ASSERT_THAT(ask(*client, "SELECT 1;DEL k;SELECT 2;DEL k;SELECT 0;", 5),
                    ElementsAre("+OK", moved[0], "+OK", moved[1], "+OK"));
    }
}

// A field expires every 10 ms, so each read of the whole hash is a program.
TEST_P(RedisExpiry, PipelinedReadsOfAHashWithCloseDeadlinesShareTheirRoundTrips) {
    const auto reader = connect(follower());
    for (const auto& member : fleet().members()) {
        delay(*member, leader(), milliseconds(5));
    }
    for (const std::string field_count : {"30", "500"}) {
        ask(*connect(leader()),
            "DEL k;HSET k f v;EVAL for\ti=1," + field_count +
                "\tdo\tredis.call('hsetex',KEYS[1],'px',i*10,'fields',1,i,1)end 1 k;",
            3);
        std::string reads;
        RedisTexts expected;
        for (int i = 0; i < 40; ++i) {
            reads += "HSCAN k 0 MATCH f COUNT 999;GET a;MGET a;EXISTS a a;PING;";
            expected.insert(expected.end(), {"0", "f", "v", "old", "old", ":2", "+PONG"});
        }
        const MonotonicTime began = world().now();

        EXPECT_EQ(ask(*reader, reads, expected.size()), expected);

        EXPECT_LT(world().now() - began, milliseconds(80)) << field_count;
    }
}

TEST_P(RedisExpiry, AReadBehindAHashWithACloseDeadlineResetsTheIdleTime) {
    const auto client = connect(follower());
    world().run_for(seconds(5));
    ask(*client, "HSET k f v g v;HPEXPIRE k 25 FIELDS 1 g;", 2);

    EXPECT_THAT(ask(*client, "HSCAN k 0 MATCH none;GET a;OBJECT IDLETIME a;", 3),
                ElementsAre("0", "old", ":0"));
}

// A single node proposes the later writes before the read runs. A read that waited would see DEL.
TEST_P(RedisExpiry, AReadBetweenWritesAgreesWithALaterRenewalOfItsPipeline) {
    const auto client = connect(leader());
    int renewed_count = 0;
    for (const Renewal& renewal : kRenewals) {
        const std::string commands =
            "SET x 1;" + std::string(renewal.read) + std::string(renewal.renew) + "DEL k;";
        send_before_deadline(*client, renewal.write, commands);

        const RedisTexts replies = wait_for_replies(*client, renewal.reply_count + 3);
        const std::string& renewed = replies.at(renewal.reply_count + 1);
        if (renewed == ":1" || renewed == "+OK") {
            ++renewed_count;
            EXPECT_EQ(replies.at(renewal.reply_count), "v") << commands;
        }
    }
    EXPECT_GE(renewed_count, GetParam() == 1 ? 4 : 0);
}

TEST_P(RedisExpiry, AReadBehindASlowWriteDoesNotShowWhatExpiredBeforeItArrived) {
    const auto client = connect(leader());
    send_before_deadline(*client, kExpiringKey, "SET k w PX 20;");

    EXPECT_THAT(ask(*client, "GET k;SET x 1;", 3), ElementsAre("+OK", "$-1", "+OK"));
}

// Slow writes of another client delay the script between its start and its commit.
TEST_P(RedisExpiry, ALongScriptDoesNotRenewWhatHasExpiredWhileItRan) {
    const auto client = connect(leader());
    const auto reader = connect(leader());
    const auto other = connect(leader());
    for (const auto& [write, read, renew] :
         {std::array<std::string_view, 3>{kExpiringKey, "GET k;", "'persist','k'"},
          {kExpiringField, "HGET k f;", "'hpersist','k','fields',1,'f'"}}) {
        RedisTexts outcomes;
        for (int ms = 0; ms < 200; ms += 30) {
            set_disk_slowness(1);
            world().run_for(seconds(2));
            ask(*client, "DEL k;" + std::string(write), 1 + parts_ending_with(write, ";").size());
            world().run_for(milliseconds(ms));
            set_disk_slowness(15);
            client->send(redis_arrays("EVAL for\ti=1,3e6\tdo\tend\treturn(redis.call(" +
                                      std::string(renew) + ")) 1 k;"));
            RedisTexts seen;
            while (client->received().empty()) {
                other->send(redis_arrays("SET x 1;"));
                seen.push_back(ask(*reader, read, 1).front());
            }

            outcomes.push_back(wait_for_replies(*client, 1).front());
            EXPECT_TRUE(outcomes.back() != ":1" || std::ranges::count(seen, "$-1") == 0) << ms;
        }
        EXPECT_EQ(outcomes.front(), ":1");
        EXPECT_THAT(outcomes.back(), AnyOf(":0", ":-2"));
    }
}

// Database 1 has the keys "k", "mark" and "z" in three shards.
class RedisExpiryAcrossShards : public RedisCluster {
protected:
    static constexpr std::string_view kReadField =
        "EVAL return(redis.call('hget',KEYS[1],'f')) 2 k z;";

    RedisExpiryAcrossShards() {
        Member& first = fleet().at(0);
        auto creating = first.node->kv().catalog().create({}, "redis/1", {}, {"m", "y"});
        EXPECT_TRUE(world().block_on(*first.host, std::move(creating)).ok());
        world().run_for(seconds(20));
        const kv::KeyspaceHandle keyspace = first.node->kv().keyspaces().find("redis/1");
        for (const auto& member : fleet().members()) {
            const auto leads_key = [&](ByteView key) {
                return member->node->kv().host().standing(keyspace->shard_of(key)->id()).is_leader;
            };
            if (leads_key("k")) {
                leader_ = member.get();
            } else if (!leads_key("mark")) {
                other_ = member.get();
            }
        }
    }

    std::unique_ptr<RawClient> open(const Member& member) {
        auto client = connect(member);
        ask(*client, "SELECT 1;", 1);
        return client;
    }
    void skew_other_node(int skew_ms) {
        other_->host->set_wall_clock_skew(milliseconds(skew_ms));
        world().run_for(seconds(15));
    }
    void write_field(RawClient& client) { ask(client, "DEL k;" + std::string(kExpiringField), 3); }
    // Repeats a read, and returns each reply that differs from the one before.
    RedisTexts read_for(Duration span, RawClient& client, std::string_view read) {
        RedisTexts replies;
        for (const MonotonicTime end = world().now() + span; world().now() < end;) {
            replies.push_back(ask(client, read, 1).front());
        }
        replies.erase(std::unique(replies.begin(), replies.end()), replies.end());
        return replies;
    }

    Member* leader_ = nullptr;  // of "k"
    Member* other_ = nullptr;   // leads neither "k" nor "mark"
};

TEST_F(RedisExpiryAcrossShards, ReadsOfAFieldAndOfSeveralShardsShareTheirRoundTrips) {
    const auto reader = open(*other_);
    ask(*reader,
        "MSET a 1 z 2;HSET k f v;EVAL "
        "for\ti=1,500\tdo\tredis.call('hsetex',KEYS[1],'px',i*10,'fields',1,i,1)end 1 k;",
        3);
    delay(*other_, *leader_, milliseconds(5));
    RedisTexts expected;
    for (int i = 0; i < 40; ++i) {
        expected.insert(expected.end(), {"v", "1", "2"});
    }
    const MonotonicTime began = world().now();

    EXPECT_EQ(ask(*reader, redis_times(40, "HGET k f;MGET a z;"), expected.size()), expected);

    EXPECT_LT(world().now() - began, milliseconds(50));
}

TEST_F(RedisExpiryAcrossShards, AScriptDoesNotMissAFieldThatIsRenewedInTime) {
    skew_other_node(15);
    const auto writer = open(*leader_);
    const auto reader = open(*other_);
    int renewed_count = 0;
    for (int ms = 170; ms < 200; ms += 3) {
        write_field(*writer);
        const RedisTexts seen = read_for(milliseconds(ms), *reader, kReadField);

        if (ask(*writer, kPersistField, 1).front() == ":1") {
            ++renewed_count;
            EXPECT_THAT(seen, ElementsAre("v")) << ms;
        }
    }
    EXPECT_GT(renewed_count, 2);
}

TEST_F(RedisExpiryAcrossShards, AScriptDoesNotShowAFieldThatTheLeaderHasReportedAsExpired) {
    skew_other_node(-15);
    const auto client = open(*leader_);
    const auto reader = open(*other_);
    for (int i = 0; i < 5; ++i) {
        write_field(*client);
        world().run_for(milliseconds(180));
        while (ask(*client, "HGET k f;", 1).front() == "v") {
        }

        EXPECT_THAT(ask(*reader, kReadField, 1), ElementsAre("$-1"));
    }
}

// The script reads the field before its deadline, and may commit after it.
TEST_F(RedisExpiryAcrossShards, AScriptDoesNotRenewAFieldThatHasExpiredBeforeItsCommit) {
    const auto client = open(*leader_);
    const auto renewer = open(*other_);
    delay(*other_, *leader_, milliseconds(70));
    RedisTexts outcomes;
    for (int ms = 0; ms < 120; ms += 10) {
        write_field(*client);
        world().run_for(milliseconds(ms));
        renewer->send(
            redis_arrays("EVAL return(redis.call('hpersist',KEYS[1],'fields',1,'f')) 2 k z;"));

        const RedisTexts seen = read_for(milliseconds(400), *client, "HGET k f;");

        outcomes.push_back(wait_for_replies(*renewer, 1).front());
        EXPECT_EQ(seen, outcomes.back() == ":1" ? RedisTexts{"v"} : (RedisTexts{"v", "$-1"})) << ms;
    }
    EXPECT_THAT(outcomes, Contains(":1"));
    EXPECT_THAT(outcomes, Contains(":-2"));
}

// The mark is set only after the field has expired. Slow links keep the script's reads apart.
TEST_F(RedisExpiryAcrossShards, AScriptDoesNotSeeAFieldTogetherWithAWriteFromAfterItsDeadline) {
    const auto client = open(*leader_);
    const auto reader = open(*other_);
    for (const auto& member : fleet().members()) {
        delay(*other_, *member, milliseconds(12));
    }
    const std::string script =
        "EVAL local\tv=redis.call('hget',KEYS[1],'f')return(v)and(redis.call('get','mark'))";
    for (const std::string keys : {" 3 k z mark;", " 2 k z;"}) {
        for (int ms = 130; ms < 200; ms += 2) {
            ask(*client, "DEL mark;", 1);
            write_field(*client);
            world().run_for(milliseconds(ms));
            reader->send(redis_arrays(script + keys));
            while (ask(*client, "HGET k f;", 1).front() == "v") {
            }
            ask(*client, "SET mark 1;", 1);

            EXPECT_THAT(wait_for_replies(*reader, 1), ElementsAre("$-1")) << keys << ms;
        }
    }
}

TEST_F(RedisExpiryAcrossShards, AScriptRenewsFieldsWhoseDeadlinesAreCloserThanItsCommitTakes) {
    const auto client = open(*other_);
    ask(*client,
        "EVAL for\ti=1,500\tdo\tredis.call('hsetex',KEYS[1],'px',i*10,'fields',1,i,1)end 1 k;",
        1);
    delay(*other_, *leader_, milliseconds(20));

    ask(*client, "EVAL for\ti=1,500\tdo\tredis.call('hpersist',KEYS[1],'fields',1,i)end 2 k z;", 1);

    world().run_for(seconds(6));
    EXPECT_GT(std::stoi(ask(*client, "HLEN k;", 1).front().substr(1)), 350);
}

TEST_F(RedisExpiryAcrossShards, AScriptRenewsADeadlineThatItHasSetItself) {
    const auto client = open(*other_);
    ask(*client, "HSET k f v g v;HEXPIRE k 600 FIELDS 1 g;", 2);
    delay(*other_, *leader_, milliseconds(20));

    EXPECT_THAT(ask(*client,
                    "EVAL redis.call('hpexpire',KEYS[1],1,'fields',1,'f')"
                    "return(redis.call('hpersist',KEYS[1],'fields',1,'f')) 2 k z;",
                    1),
                ElementsAre(":1"));
}

}  // namespace
}  // namespace kvstore::simulation
