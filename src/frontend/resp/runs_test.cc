// Consecutive commands that are served together: they must look as if each had run alone.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "access/policy_sync.h"
#include "frontend/resp/internal/session.h"
#include "frontend/resp/planted_bugs.h"
#include "frontend/resp/testing/pipelines.h"
#include "frontend/resp/testing/resp_fixture.h"
#include "kv/testing/fake_group.h"

namespace kvstore::resp {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using ::testing::HasSubstr;

std::string repeated(std::size_t count, std::string_view text) {
    std::string all;
    for (std::size_t i = 0; i < count; ++i) {
        all += text;
    }
    return all;
}

// Database 0 has one shard, and database 1 has four.
class RespRuns : public NewestRespFixture {
protected:
    RespRuns() {
        kv::KeyspaceOptions options;
        options.engine = replication::EngineKind::kMemory;
        std::vector<Bytes> split_at{"g", "n", "t"};
        const auto made = world_.block_on(
            machine_, kv_->catalog().create({}, "redis/1", options, std::move(split_at)));
        EXPECT_TRUE(made.ok()) << made.status().to_string();
        wait_for_shard_levels();
    }

    void restart() {
        stop();
        start();
        wait_for_shard_levels();
        EXPECT_EQ(call("PING"), "+PONG\r\n");
    }

    // The network may cut what is sent. The server reads these bytes at once, after
    // resume_input(). Requires: `client_` is the newest connection.
    void send_held(std::string_view bytes) {
        served_->pause_input();
        client_->send(bytes);
        world_.run_for(milliseconds(10));
    }
    void send_whole(std::string_view bytes) {
        send_held(bytes);
        served_->resume_input();
    }
    std::string ask_whole(std::string_view commands) {
        send_whole(pipeline_of(commands));
        return summary_of(client_->ask(""));
    }
    // Returns: how many commands started in the turn that read the pipeline.
    double start_whole(std::string_view commands) {
        const double before = started_count();
        send_whole(pipeline_of(commands));
        EXPECT_TRUE(world_.run_until([&] { return started_count() > before; }, seconds(1)));
        return started_count() - before;
    }
    double started_count() { return registry_.value("kvstore_resp_commands_total"); }

    // Ends the only connection from the server's side.
    void end_connection(bool evicts) {
        if (evicts) {
            budget_->measure();
            EXPECT_TRUE(budget_->evict_largest_above(0));
        } else {
            served_->close(env::Connection::CloseMode::kNow);
        }
        EXPECT_TRUE(world_.run_until([&] { return client_->is_closed(); }, seconds(1)));
    }

    replication::Group& default_group() { return kv_->keyspaces().default_keyspace()->group(); }
};

// ---- beside single commands ----

class StoreOfRuns : public RespRuns {
public:
    TestClient& client() { return *client_; }

private:
    void TestBody() override {}
};

// KVSTORE_SEED chooses the first seed.
TEST(RespRandomRuns, GiveTheRepliesAndCountersOfTheirCommandsOneAtATime) {
    constexpr std::uint64_t kSeedCount = 20;
    const char* const text = std::getenv("KVSTORE_SEED");
    const std::uint64_t first = text != nullptr ? std::stoull(text) : 1;
    for (std::uint64_t seed = first; seed < first + kSeedCount; ++seed) {
        const std::vector<std::string> commands = random_pipeline(seed);
        StoreOfRuns single;
        const PipelineAnswers expected = ask_one_at_a_time(single.client(), commands);
        StoreOfRuns pipelined;

        const PipelineAnswers actual =
            ask_in_one_piece(pipelined.client(), commands, expected.replies.size());

        ASSERT_TRUE(are_same(expected, actual)) << "KVSTORE_SEED=" << seed;
    }
}

// ---- bounds and refusals ----

TEST_F(RespRuns, WritesTakeOneLogEntryAndARevisionEach) {
    const replication::ReplicaFacts before = default_group().facts();

    EXPECT_EQ(ask_whole(repeated(10, "SET a 1;INCR a;SET b 1 EX 100;DEL a;") + "PING"),
              repeated(10, "+OK :2 +OK :1 ") + "+PONG");

    EXPECT_EQ(default_group().facts().applied, before.applied.next());
    EXPECT_EQ(default_group().revision(), before.revision.plus(40));
}

TEST_F(RespRuns, AValueOverTheLimitIsRefusedAlone) {
    limits_.value_bytes_max = 1'000;
    restart();
    const std::string longest(1'000, 'v');

    EXPECT_EQ(ask_whole("SET a 1;SET b " + longest + ";SET a v" + longest + ";INCR a;INCR a"),
              "+OK +OK -ERR :2 :3");

    EXPECT_EQ(call("STRLEN b"), ":1000\r\n");
}

TEST_F(RespRuns, FullMemoryRefusesOnlyTheWritesThatAddData) {
    ASSERT_EQ(ask_whole("SET a 1;SET b 1;CONFIG SET maxmemory 1"), "+OK +OK +OK");

    EXPECT_EQ(ask_whole("DEL a;SET c 1;INCR b;DEL c;GET a;GET b"), ":1 -OOM -OOM :0 nil 1");
}

TEST_F(RespRuns, EachWriteCountsAgainstTheCommandsThatMayWait) {
    options_.commands_waiting_max = 5;
    restart();

    EXPECT_EQ(start_whole(repeated(12, "INCR n;")), 5);

    EXPECT_EQ(summary_of(client_->ask("")), ":1 :2 :3 :4 :5 :6 :7 :8 :9 :10 :11 :12");
}

TEST_F(RespRuns, ReadsStopAtTheReplyThatFillsTheOutput) {
    constexpr std::size_t kValueBytes = 500'000;
    constexpr std::size_t kReplyBytes = kValueBytes + 11;
    constexpr std::size_t kCount = 32;
    ASSERT_EQ(client_->call_words({"SET", "a", std::string(kValueBytes, 'v')}), "+OK\r\n");
    client_->stop_reading();

    start_whole(repeated(kCount, "GET a;"));

    EXPECT_LE(served_->output_size(), env::Connection::kOutputHighWater + kReplyBytes);
    client_->read_on();
    std::size_t received = 0;
    const auto has_all = [&] {
        received += client_->take().size();
        return received >= kCount * kReplyBytes;
    };
    world_.run_until(has_all, seconds(10));
    EXPECT_EQ(received, kCount * kReplyBytes);
}

// ---- dropped keyspaces, and connections that end ----

async::Task<Status> propose_closing(replication::Group* group) {
    const mvcc::Operation closing{.kind = mvcc::OperationKind::kConfigure,
                                  .delta = static_cast<std::int64_t>(mvcc::kClosingHistoryMs)};
    co_return group->propose(closing, /*proposal=*/nullptr);
}

TEST_F(RespRuns, EveryWriteBehindTheClosingOfItsShardIsToldOfTheDrop) {
    ASSERT_EQ(call("SELECT 2"), "+OK\r\n");
    wait_for_shard_levels();
    replication::Group& group = kv_->keyspaces().find("redis/2")->group();
    send_held(pipeline_of("SET a 1;INCR n;DEL a;PING"));

    // The run is proposed while the closing waits for the disk.
    ASSERT_TRUE(world_.block_on(machine_, propose_closing(&group)).ok());
    served_->resume_input();

    EXPECT_EQ(client_->ask(""),
              repeated(3, "-ERR keyspace 'redis/2' was dropped\r\n") + "+PONG\r\n");
    EXPECT_THAT(call("INFO errorstats"), HasSubstr("errorstat_ERR:count=3\r\n"));
}

TEST_F(RespRuns, EveryCommandOnADroppedKeyspaceFailsUntilItIsSelectedAgain) {
    ASSERT_EQ(ask_whole("SELECT 1;SET a 1;SET z 1"), "+OK +OK +OK");

    ASSERT_TRUE(world_.block_on(machine_, kv_->catalog().drop({}, "redis/1")).ok());

    EXPECT_EQ(ask_whole("GET a;GET z;SET a 2;SET z 2;SELECT 1;SET a 3;SET b 3;GET a;GET z"),
              "-ERR -ERR -ERR -ERR +OK +OK +OK 3 nil");
}

// The parameter is whether the memory budget ends the connection.
class RespRunsOfAnEndedConnection : public RespRuns, public ::testing::WithParamInterface<bool> {};

TEST_P(RespRunsOfAnEndedConnection, AreAppliedWholeAndLeaveNothingBehind) {
    const Revision before = default_group().revision();
    ASSERT_EQ(start_whole(repeated(20, "INCR n;") + "GET n;" + repeated(20, "INCR n;")), 41);
    ASSERT_EQ(default_group().revision(), before);

    end_connection(GetParam());

    EXPECT_EQ(client_->take(), "");
    ASSERT_TRUE(world_.run_until([&] { return default_group().revision() > before; }, seconds(1)));
    // This connection takes over the slots.
    EXPECT_EQ(summary_of(connect()->ask("INCR n\r\nINCR n\r\nINCR n\r\nINCR n\r\nGET n\r\n")),
              ":41 :42 :43 :44 44");
}

INSTANTIATE_TEST_SUITE_P(Evicted, RespRunsOfAnEndedConnection, ::testing::Bool());

// ---- programs ----

class RespProgramRuns : public RespRuns {
protected:
    // A new connection starts few programs at once, until it knows the size of their replies.
    RespProgramRuns() { EXPECT_EQ(ask_whole(repeated(20, "SREM s m;") + "PING").back(), 'G'); }

    void lock(ByteView key) {
        const mvcc::Command prepare{
            .operations = {{.kind = mvcc::OperationKind::kPut, .key = key, .argument = "locked"}},
            .control = mvcc::Control{.step = mvcc::Step::kPrepare,
                                     .id = kLockId,
                                     .deciding = ShardId(99),
                                     .timeout_ms = 60'000}};
        ASSERT_TRUE(world_.block_on(machine_, propose(&default_group(), &prepare)).ok());
        world_.run_for(milliseconds(10));
    }
    void unlock() {
        const mvcc::Command abort{.control =
                                      mvcc::Control{.step = mvcc::Step::kAbort, .id = kLockId}};
        ASSERT_TRUE(world_.block_on(machine_, propose(&default_group(), &abort)).ok());
    }
    // Returns: the summary of what the client receives within `limit`, up to `last`.
    std::string wait_for(TestClient& client, std::string_view last, Duration limit) {
        std::string received;
        const auto has_last = [&] {
            received += client.take();
            return summary_of(received).ends_with(last);
        };
        world_.run_until(has_last, limit);
        return summary_of(received);
    }

private:
    static constexpr txn::Id kLockId{.coordinator = 1, .number = 1};

    static async::Task<Status> propose(replication::Group* group, const mvcc::Command* command) {
        co_return group->propose(*command, /*proposal=*/nullptr);
    }
};

TEST_F(RespProgramRuns, EachCountsAgainstTheCommandsThatMayWait) {
    options_.commands_waiting_max = 5;
    restart();

    EXPECT_EQ(start_whole(repeated(12, "RPUSH l e;")), 5);

    EXPECT_EQ(summary_of(client_->ask("")), ":1 :2 :3 :4 :5 :6 :7 :8 :9 :10 :11 :12");
}

TEST_F(RespProgramRuns, AllAreToldThatTheirKeyspaceWasDropped) {
    ASSERT_EQ(call("SELECT 2"), "+OK\r\n");
    wait_for_shard_levels();
    replication::Group& group = kv_->keyspaces().find("redis/2")->group();
    send_held(pipeline_of("RPUSH l e;HSET h f v;RPOP l;PING"));

    ASSERT_TRUE(world_.block_on(machine_, propose_closing(&group)).ok());
    served_->resume_input();

    EXPECT_EQ(client_->ask(""),
              repeated(3, "-ERR keyspace 'redis/2' was dropped\r\n") + "+PONG\r\n");
}

TEST_F(RespProgramRuns, LeaveASlotInWhichACommandCanFailBeforeItBegins) {
    const auto other = std::exchange(client_, connect());
    ASSERT_EQ(other->call("SELECT 1"), "+OK\r\n");
    ASSERT_TRUE(world_.block_on(machine_, kv_->catalog().drop({}, "redis/1")).ok());
    // The slot does not keep the memory of programs that are this long.
    const std::string push = "RPUSH l " + std::string(3'000, 'e');
    ASSERT_EQ(ask_whole(push + ";" + push), ":1 :2");

    EXPECT_EQ(other->call("BLPOP l 0"), "-ERR keyspace 'redis/1' was dropped\r\n");
}

TEST_F(RespProgramRuns, AreAppliedWholeAfterTheirConnectionHasClosed) {
    ASSERT_EQ(start_whole(repeated(20, "RPUSH l e;")), 20);

    end_connection(/*evicts=*/false);

    EXPECT_EQ(summary_of(connect()->ask("RPUSH l e\r\nRPUSH l e\r\n")), ":21 :22");
}

TEST_F(RespProgramRuns, ALockedKeyDelaysOnlyTheClientsThatUseIt) {
    const auto other = connect();
    std::vector<std::unique_ptr<TestClient>> waiting(50);
    std::ranges::generate(waiting, [this] { return connect(); });
    lock("a");

    client_->send(pipeline_of("RPUSH b e;RPUSH a e;RPUSH b e;RPUSH a e"));
    for (const auto& client : waiting) {
        client->send(pipeline_of("LPOP a;LPUSHX c e"));
    }
    world_.run_for(milliseconds(10));
    other->send(pipeline_of("HSET h f v;HSET h g v;PING"));

    EXPECT_EQ(wait_for(*other, "+PONG", milliseconds(300)), ":1 :1 +PONG");
    EXPECT_EQ(other->call("LLEN b"), ":1\r\n") << "a client's programs keep their order";
    waiting.clear();
    unlock();
    EXPECT_THAT(wait_for(*client_, "never", seconds(1)), ::testing::MatchesRegex(":1 :1 :2 :[12]"));
}

TEST_F(RespProgramRuns, APlainWriteOfALockedKeyDelaysOnlyItsOwnClient) {
    const auto other = connect();
    lock("a");

    client_->send(pipeline_of("SET a 1;RPUSH l own;GET a;PING"));
    world_.run_for(milliseconds(10));
    other->send(pipeline_of("SET b 1;RPUSH l other;PING"));

    EXPECT_EQ(wait_for(*other, "+PONG", milliseconds(300)), "+OK :1 +PONG");
    unlock();
    EXPECT_EQ(wait_for(*client_, "+PONG", seconds(1)), "+OK :2 1 +PONG");
}

TEST_F(RespProgramRuns, ASplitWaitsForOneThatSleepsBetweenItsAttemptsAtALock) {
    lock("a");
    client_->send(pipeline_of("RPUSH a e"));
    world_.run_for(milliseconds(10));
    const auto may_close = [shard = kv_->keyspaces().find("default")->shards().front()->id(),
                            this] {
        return !kv_->programs().has_unmovable(shard);
    };

    EXPECT_FALSE(world_.run_until(may_close, seconds(1)));
    unlock();
    EXPECT_TRUE(world_.run_until(may_close, seconds(1)));
}

TEST_F(RespProgramRuns, AMessageWaitsForEarlierWritesAlsoAfterItsConnectionHasClosed) {
    const auto subscriber = std::exchange(client_, connect());
    subscriber->call("SUBSCRIBE c");
    lock("a");
    ASSERT_EQ(start_whole("SET a 1;PUBLISH c first;SET b 1;PUBLISH c last"), 4);

    end_connection(/*evicts=*/false);
    world_.run_for(seconds(1));
    EXPECT_EQ(subscriber->take(), "");
    unlock();
    world_.run_for(seconds(1));

    EXPECT_EQ(subscriber->take(),
              TestClient::encode({"message", "c", "first"}) +
                  TestClient::encode({"message", "c", "last"}));
}

TEST_F(RespProgramRuns, AMessageOfAClosedConnectionPrecedesThatOfALaterScript) {
    const auto subscriber = std::exchange(client_, connect());
    subscriber->call("SUBSCRIBE 1");
    ASSERT_EQ(start_whole("HSET h f v;PUBLISH 1 2;EVAL redis.call(ARGV[1],1,3) 0 publish"), 3);

    end_connection(/*evicts=*/false);
    world_.run_for(seconds(1));

    EXPECT_EQ(
        subscriber->take(),
        TestClient::encode({"message", "1", "2"}) + TestClient::encode({"message", "1", "3"}));
}

TEST_F(RespProgramRuns, AWriteWaitsForAnEarlierReadOfAnotherShard) {
    ASSERT_EQ(call("SELECT 1"), "+OK\r\n");

    EXPECT_EQ(start_whole("HSET c f v;GET a;SET b 1;SET y 1;SET z 1"), 3);
}

TEST_F(RespProgramRuns, AReadWaitsForAnEarlierWriteOfAnotherShard) {
    ASSERT_EQ(call("SELECT 1"), "+OK\r\n");

    EXPECT_EQ(start_whole("HSET c f v;GET a;GET y;GET z"), 2);
    client_->ask("");
    EXPECT_EQ(start_whole("SET y 1;HSET c f v;GET a;GET b"), 2);
    client_->ask("");
    EXPECT_EQ(start_whole("SET b 1;HSET c f v;GET a;GET b"), 4);
}

TEST_F(RespProgramRuns, AWriteWaitsForAnEarlierTransactionThatReadsAnotherShard) {
    ASSERT_EQ(call("SELECT 1"), "+OK\r\n");
    // The first write makes the transaction wait for the log.
    for (const std::string first : {"SET c 1;MULTI;GET a;EXEC", "HSET d f v;MULTI;HGET a f;EXEC"}) {
        const double alone = start_whole(first);
        client_->ask("");

        EXPECT_EQ(start_whole(first + ";SET y 1"), alone) << first;
        client_->ask("");
    }
}

TEST_F(RespProgramRuns, TransactionsThatOnlyReadWaitForNoOtherReadOrWriteOfTheirShard) {
    ASSERT_EQ(call("SELECT 1"), "+OK\r\n");
    const std::string read = "MULTI;GET a;EXEC;";
    const double alone = start_whole(read + "PING") - 1;
    client_->ask("");

    EXPECT_EQ(start_whole(read + "MULTI;GET y;EXEC;PING"), (2 * alone) + 1);
    client_->ask("");
    EXPECT_EQ(start_whole(read + "SET a 1;" + read + "SET b 1"), (2 * alone) + 2);
    EXPECT_EQ(summary_of(client_->ask("")), "+OK +QUEUED nil +OK +OK +QUEUED 1 +OK");
}

TEST_F(RespProgramRuns, EachPlainWriteAmongThemHasItsOwnRevision) {
    const Revision before = default_group().revision();

    EXPECT_EQ(ask_whole("HSET h a 1;SET u 1;GET u;SET u 2;DEL u;HSET h b 2;HSET h c 3;HLEN h"),
              ":1 +OK 1 +OK :1 :1 :1 :3");

    EXPECT_EQ(default_group().revision().value() - before.value(), 4U);
}

TEST_F(RespProgramRuns, PlainReadsAmongThemResetTheIdleTime) {
    ASSERT_EQ(ask_whole("SET a 1;SET b 1"), "+OK +OK");
    world_.run_for(seconds(10));

    ask_whole("MULTI;TOUCH a;EXEC");

    EXPECT_EQ(ask_whole("HSET h f v;GET b;OBJECT IDLETIME b;OBJECT IDLETIME a"), ":1 1 :0 :0");
}

TEST_F(RespProgramRuns, LargeRepliesLeaveBeforeTheLastProgramIsDone) {
    const std::string element(20'000, 'e');
    ASSERT_EQ(client_->call_words({"RPUSH", "l", element, "last"}), ":2\r\n");
    lock("a");

    send_whole(pipeline_of("LPOP l;RPUSH a e;LPOP l"));

    world_.run_for(seconds(1));
    EXPECT_TRUE(client_->take() == "$20000\r\n" + element + "\r\n");
    EXPECT_EQ(wait_for(*client_, "last", seconds(5)), "-TRYAGAIN last");
}

TEST_F(RespProgramRuns, OneFailsAloneWhenItsKeyStaysLocked) {
    lock("a");

    client_->send(pipeline_of("RPUSH a e;RPUSH b e;RPUSH b e;PING"));

    EXPECT_EQ(wait_for(*client_, "+PONG", seconds(4)), "");
    EXPECT_EQ(wait_for(*client_, "+PONG", seconds(2)), "-TRYAGAIN :1 :2 +PONG");
}

// ---- permissions ----

// The policy sync is not started. The tests install rules, and make `ada` the connection's caller.
class RespRunsOfAUser : public RespRuns {
protected:
    RespRunsOfAUser() {
        EXPECT_EQ(ask_whole("SET a1 1;SET a2 2;SET b1 secret"), "+OK +OK +OK");
        access::PolicySyncOptions options;
        options.settings.audit_hashes_keys = false;
        sync_ = std::make_unique<access::PolicySync>(*kv_, cores_, std::move(options));
        auto ada = std::make_shared<security::Caller>();
        ada->credential = {.kind = security::Credential::Kind::kCertificate, .name = "ada"};
        dynamic_cast<Session&>(*handler_).use_caller(std::move(ada));
    }

    void grant(security::Verbs verbs, Bytes prefix = "a") {
        grant_all({{.verbs = verbs, .scope = {.prefix = std::move(prefix)}}});
    }
    void grant_all(std::vector<security::Grant> grants) {
        auto policy = std::make_shared<security::Policy>();
        policy->roles["some"] = std::move(grants);
        policy->users["ada"].roles = {{.role = "some"}};
        policy->audited = audited_;
        auto rules = std::make_shared<security::Rules>();
        rules->serial = ++serial_;
        rules->policy = std::move(policy);
        rules->stage = security::Stage::kRequired;
        rules->confirmed_until = MonotonicTime::max();
        rules->allows_plain = true;
        access_->authenticator().install(*sync_, std::move(rules));
    }

    // Returns: the event and the key of each line of the audit log, such as "read a1".
    std::vector<std::string> audit_lines() {
        const auto member = [](const std::string& line, const std::string& name) {
            const std::size_t begin = line.find("\"" + name + "\":\"") + name.size() + 4;
            return line.substr(begin, line.find('"', begin) - begin);
        };
        const auto page = world_.block_on(machine_, sync_->auditor().read({}));
        std::vector<std::string> lines;
        for (const std::string& line : page.value().lines) {
            lines.push_back(member(line, "event") + " " + member(line, "key"));
        }
        return lines;
    }

    security::Policy::Named<security::Audited> audited_;  // for the next grant()
    const access::AccessByCore cores_ = access::AccessByCore(1);
    std::unique_ptr<access::PolicySync> sync_;
    std::uint64_t serial_ = 0;
};

TEST_F(RespRunsOfAUser, ADeniedKeyAmongReadsIsRefusedAloneAndAudited) {
    grant(security::kKeyVerbs);

    EXPECT_EQ(ask_whole("GET a1;GET a2;GET b1;GET a1;STRLEN b2;MGET a1 b1 a2;MGET a2 a1"),
              "1 2 -NOPERM 1 -NOPERM -NOPERM 2 1");

    EXPECT_THAT(audit_lines(), ::testing::ElementsAre("refusal b1", "refusal b2", "refusal b1"));
}

TEST_F(RespRunsOfAUser, ADeniedKeyAmongWritesIsRefusedAloneAndAudited) {
    grant(security::kKeyVerbs);

    EXPECT_EQ(ask_whole("INCR a1;INCR a1;SET b1 x;INCR a1;DEL b1;SET a2 x"),
              ":2 :3 -NOPERM :4 -NOPERM +OK");

    EXPECT_THAT(audit_lines(), ::testing::ElementsAre("refusal b1", "refusal b1"));
    grant(security::kKeyVerbs, /*prefix=*/"");
    EXPECT_EQ(ask_whole("GET a1;GET a2;GET b1"), "4 x secret");
}

TEST_F(RespRunsOfAUser, ADeniedKeyAmongProgramsIsRefusedAloneAndAudited) {
    grant(security::kKeyVerbs);

    EXPECT_EQ(
        ask_whole("RPUSH a3 e;RPUSH a3 e;RPUSH b3 e;RPUSH a3 e;LMOVE a3 b4 LEFT LEFT;RPOP a3"),
        ":1 :2 -NOPERM :3 -NOPERM e");

    EXPECT_THAT(audit_lines(), ::testing::ElementsAre("refusal b3", "refusal b4"));
}

TEST_F(RespRunsOfAUser, LongPermissionsDoNotMakeProgramsTooLarge) {
    const auto prefix = [](std::size_t number) {
        Bytes bytes = std::to_string(number);
        bytes.resize(security::kPrefixBytesMax, 'p');
        return bytes;
    };
    std::vector<security::Grant> grants;
    grants.reserve(security::kGrantsMax);
    for (std::size_t i = 0; i < security::kGrantsMax; ++i) {
        grants.push_back({.verbs = security::kKeyVerbs, .scope = {.prefix = prefix(i)}});
    }
    grant_all(std::move(grants));

    EXPECT_EQ(ask_whole(repeated(kv::kRunKeysMax, "LPOP " + prefix(0) + ";") + "PING"),
              repeated(kv::kRunKeysMax, "nil ") + "+PONG");
}

TEST_F(RespRunsOfAUser, AWriteThatShowsAValueNeedsThePermissionToRead) {
    grant(security::verbs_of(security::Verb::kWrite));

    EXPECT_EQ(ask_whole("SET a3 1;INCR a1;SET a1 5 GET;SET a4 1;GET a1"),
              "+OK -NOPERM -NOPERM +OK -NOPERM");
}

TEST_F(RespRunsOfAUser, AUserWhoMayOnlyListSeesNoValueBetweenTheNames) {
    grant(security::verbs_of(security::Verb::kList));

    EXPECT_EQ(ask_whole("EXISTS a1;TTL a1;GET a1;TYPE a1;STRLEN a1;EXISTS a1 a2 a3;EXISTS b1;"
                        "EXISTS a3;MGET a1 a2;GETRANGE a1 0 1"),
              ":1 :-1 -NOPERM +string -NOPERM :2 -NOPERM :0 -NOPERM -NOPERM");
}

TEST_F(RespRunsOfAUser, EveryKeyOfAnAuditedKeyspaceIsAudited) {
    audited_["default"] = security::Audited::kAll;
    grant(security::kKeyVerbs);

    EXPECT_EQ(ask_whole("GET a1;GET a2;EXISTS a3;MGET a4 a5;SET a6 1;SET a7 1;DEL a8"),
              "1 2 :0 nil nil +OK +OK :0");

    const std::vector<std::string> expected{
        "read a1", "read a2", "list a3", "read a4", "read a5", "write a6", "write a7", "write a8"};
    EXPECT_EQ(audit_lines(), expected);
}

TEST_F(RespRunsOfAUser, ADeniedCollectionAmongReadsIsRefusedAloneAndAuditedOnce) {
    grant(security::kKeyVerbs);

    EXPECT_EQ(ask_whole("GET a1;HGET b2 f;HGET a3 f;SINTER a3 b3;GET a2"),
              "1 -NOPERM nil -NOPERM 2");

    EXPECT_THAT(audit_lines(), ::testing::ElementsAre("refusal b2", "refusal b3"));
}

TEST_F(RespRunsOfAUser, ReadsThatTheClientHoldsUpLoseARevokedPermission) {
    grant(security::kKeyVerbs);
    ASSERT_EQ(client_->call_words({"SET", "a3", std::string(500'000, 'v')}), "+OK\r\n");
    client_->stop_reading();
    ASSERT_EQ(start_whole(repeated(15, "GET a3;") + "GET a1"), 16);

    grant(security::kKeyVerbs, /*prefix=*/"a3");
    client_->read_on();
    world_.run_for(seconds(10));

    const std::string replies = client_->take();
    EXPECT_THAT(replies.substr(std::size_t{15} * 500'011), ::testing::StartsWith("-NOPERM"));
}

TEST_F(RespRunsOfAUser, AConnectionWithoutALoginIsRefusedEveryCommand) {
    grant(security::kKeyVerbs);

    EXPECT_EQ(summary_of(connect()->ask(pipeline_of("GET a1;GET a1;SET a1 x;SET a1 x;GET a1"))),
              "-NOAUTH -NOAUTH -NOAUTH -NOAUTH -NOAUTH");
}

// ---- the read barrier ----

// Database 0 as a replica that needs barriers, and counts them. Whole clusters are tested in
// simulation/redis_cluster_test.cc.
class RespReadBarrier : public RespRuns {
protected:
    RespReadBarrier() {
        EXPECT_EQ(call("SET a 1"), "+OK\r\n");
        *keyspace_ = kv::Keyspace(keyspace_->info(), &group_);
        group_.confirm_for(kv_->reads());
    }
    ~RespReadBarrier() override { *keyspace_ = kv::Keyspace(keyspace_->info(), &real_); }

    void begin_barrier(std::string_view bytes) {
        group_.waits_in_barrier = true;
        send_whole(bytes);
        EXPECT_TRUE(world_.run_until([&] { return group_.barriers > 0; }, seconds(1)));
    }
    // The last byte of the second read arrives while the barrier of the first is under way.
    int count_barriers_of_a_late_read() {
        const std::string bytes = pipeline_of("GET a;GET a");
        begin_barrier(bytes.substr(0, bytes.size() - 1));
        EXPECT_EQ(client_->ask(bytes.substr(bytes.size() - 1)), "");
        group_.end_wait(Status());
        EXPECT_EQ(summary_of(client_->ask("")), "1 1");
        return group_.barriers;
    }

    kv::KeyspaceHandle keyspace_ = kv_->keyspaces().default_keyspace();
    replication::Group& real_ = keyspace_->group();
    kv::testing::FakeGroup group_{machine_.env(), real_};
};

TEST_F(RespReadBarrier, OneServesAllReadsThatHaveArrivedAndNoLaterOne) {
    const std::string reads = "GET a;GET b;EXISTS a;TTL a;MGET a b;EXISTS b a a;STRLEN a;";

    EXPECT_EQ(ask_whole(repeated(10, reads) + "GET a"),
              repeated(10, "1 nil :1 :-1 1 nil :2 :1 ") + "1");
    EXPECT_EQ(group_.barriers, 1);

    EXPECT_EQ(ask_whole("GET a;GET a"), "1 1");
    EXPECT_EQ(group_.barriers, 2);
}

TEST_F(RespReadBarrier, AReadThatArrivesWhileOneIsUnderWayGetsAnother) {
    EXPECT_EQ(count_barriers_of_a_late_read(), 2);
}

#ifdef KVSTORE_PLANTED_BUGS
TEST_F(RespReadBarrier, ReusingOneForALaterReadIsCaught) {
    const ScopedPlantedBug planted(bugs::kRespReusesReadBarrier);

    EXPECT_EQ(count_barriers_of_a_late_read(), 1);
}
#endif

TEST_F(RespReadBarrier, ColdReadsThatArriveOneByOneShareTheirWaits) {
    // The first run needs a confirmation and two fetches, of which the second waits.
    group_.while_reading = [this] {
        group_.waits_in_barrier = group_.barriers == 2;
    };
    send_whole(pipeline_of(repeated(519, "GET a;") + "GET a"));
    ASSERT_TRUE(world_.run_until([&] { return group_.barriers == 3; }, seconds(1)));
    for (int i = 0; i < 10; ++i) {
        send_whole(pipeline_of("GET a"));
        world_.run_for(milliseconds(5));
    }

    group_.end_wait(Status());

    EXPECT_EQ(client_->ask(""), repeated(530, "$1\r\n1\r\n"));
    EXPECT_EQ(group_.barriers, 3 + 2);
}

TEST_F(RespReadBarrier, AWriteOfTheConnectionEndsIt) {
    // SELECT of another database waits for the write, so the last reads find the pipeline empty.
    EXPECT_EQ(ask_whole("GET a;SET a 2;SELECT 1;SELECT 0;GET a;GET a"), "1 +OK +OK +OK 2 2");

    EXPECT_EQ(group_.barriers, 2);  // the reads behind it share one
}

TEST_F(RespReadBarrier, AnyOtherCommandEndsIt) {
    EXPECT_EQ(ask_whole("GET a;GET a;PING;GET a"), "1 1 +PONG 1");

    EXPECT_EQ(group_.barriers, 2);
}

TEST_F(RespReadBarrier, ReadsThatNoBatchTakesKeepTheirPlace) {
    EXPECT_EQ(ask_whole("GET a;GET;GET a;OBJECT NOSUCH a;GET a;SORT_RO a;GET a"),
              "1 -ERR 1 -ERR 1 -WRONGTYPE 1");
}

TEST_F(RespReadBarrier, InlineReadsOfAConnectionWithAModeShareIt) {
    ASSERT_EQ(ask_whole("CLIENT NO-TOUCH on"), "+OK");

    send_whole(repeated(30, "GET a\r\nHGET h f\r\nZUNION 2 x y\r\nOBJECT REFCOUNT a\r\n"));

    EXPECT_EQ(client_->ask(""), repeated(30, "$1\r\n1\r\n$-1\r\n*0\r\n:1\r\n"));
    EXPECT_EQ(group_.barriers, 1);
}

TEST_F(RespReadBarrier, AWaitingReadKeepsItsProtocolAndReplyMode) {
    send_whole(pipeline_of("GET b;CLIENT REPLY skip;GET a;GET b;HELLO 3;GET b;QUIT"));

    const std::string replies = client_->ask("");

    EXPECT_THAT(replies, ::testing::StartsWith("$-1\r\n$-1\r\n%"));
    EXPECT_THAT(replies, ::testing::EndsWith("_\r\n+OK\r\n"));
}

TEST_F(RespReadBarrier, OnlyAFewThousandReadsWaitForIt) {
    constexpr std::size_t kCount = 20'000;
    begin_barrier(pipeline_of(repeated(kCount - 1, "GET a;") + "GET a"));
    world_.run_for(milliseconds(100));

    EXPECT_LT(started_count(), kCount / 2);

    group_.waits_in_barrier = false;
    group_.end_wait(Status());
    world_.run_for(seconds(1));
    EXPECT_EQ(client_->take(), repeated(kCount, "$1\r\n1\r\n"));
}

TEST_F(RespReadBarrier, ItsFailureAnswersAllReadsThatHaveArrivedAndNoLaterOne) {
    group_.barrier = Status(Code::kUnavailable, "no majority has confirmed the read");

    EXPECT_EQ(ask_whole(repeated(20, "GET a;MGET a b;") + "PING"), repeated(40, "-ERR ") + "+PONG");

    EXPECT_EQ(group_.barriers, 1);
    EXPECT_THAT(call("INFO commandstats"),
                ::testing::ContainsRegex("cmdstat_get:calls=20,[^\r]*failed_calls=20\r"));
    group_.barrier = Status();
    EXPECT_EQ(ask_whole("GET a"), "1");
}

// The parameter is whether the memory budget ends the connection.
class RespBarrierOfAnEndedConnection : public RespReadBarrier,
                                       public ::testing::WithParamInterface<bool> {};

TEST_P(RespBarrierOfAnEndedConnection, EndsWithoutStartingTheCommandsBehindIt) {
    begin_barrier(pipeline_of("GET a;SET a 2"));

    end_connection(GetParam());
    group_.end_wait(Status());

    EXPECT_EQ(connect()->call("GET a"), "$1\r\n1\r\n");
    EXPECT_EQ(group_.barriers, 2);
    EXPECT_EQ(client_->take(), "");
}

INSTANTIATE_TEST_SUITE_P(Evicted, RespBarrierOfAnEndedConnection, ::testing::Bool());

}  // namespace
}  // namespace kvstore::resp
