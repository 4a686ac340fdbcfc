// Published messages on one node. test_redis_pubsub.py has several nodes, and compares with Redis.
#include <chrono>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "access/policy_sync.h"
#include "frontend/resp/commands/acl_rules.h"
#include "frontend/resp/internal/hub.h"
#include "frontend/resp/testing/resp_fixture.h"
#include "redis/channel_permissions.h"

namespace kvstore::resp {
namespace {

using testing::HasSubstr;
using testing::StartsWith;

class RespMessages : public NewestRespFixture {
protected:
    std::string received() {
        world_.run_for(std::chrono::seconds(1));
        return subscriber_->take();
    }
    static std::string on_a(const std::vector<std::string>& texts) {
        std::string messages;
        for (const std::string& text : texts) {
            messages += TestClient::encode({"message", "a", text});
        }
        return messages;
    }
    double batch_count() { return registry_.value("kvstore_cluster_broadcasts_total"); }
    Session& newest_session() {
        world_.run_for(std::chrono::milliseconds(10));  // until it has been accepted
        return dynamic_cast<Session&>(*handler_);
    }
    Hub& hub() { return publisher_session_.hub(); }

    Session& publisher_session_ = newest_session();  // of `client_`
    std::unique_ptr<TestClient> subscriber_ = connect();
    Session& subscriber_session_ = newest_session();
};

TEST_F(RespMessages, ReachTheChannelAndEachMatchingPattern) {
    subscriber_->ask("SUBSCRIBE a b\r\nPSUBSCRIBE a* ? x*\r\n");

    EXPECT_EQ(call("PUBLISH a 1"), ":3\r\n");

    EXPECT_EQ(received(),
              on_a({"1"}) + TestClient::encode({"pmessage", "?", "a", "1"}) +
                  TestClient::encode({"pmessage", "a*", "a", "1"}));
    EXPECT_EQ(call("PUBLISH none 1"), ":0\r\n");
}

TEST_F(RespMessages, ShardChannelsAreSeparateFromOthers) {
    subscriber_->ask("SUBSCRIBE b\r\nPSUBSCRIBE s*\r\n");
    EXPECT_EQ(subscriber_->call("SSUBSCRIBE s"), "*3\r\n$10\r\nssubscribe\r\n$1\r\ns\r\n:1\r\n");

    EXPECT_EQ(client_->ask("SPUBLISH s 1\r\nSPUBLISH b 2\r\n"), ":1\r\n:0\r\n");

    EXPECT_EQ(received(), TestClient::encode({"smessage", "s", "1"}));
    EXPECT_EQ(call("PUBSUB SHARDCHANNELS"), TestClient::encode({"s"}));
    EXPECT_EQ(call("PUBSUB SHARDNUMSUB s s"), "*4\r\n$1\r\ns\r\n:1\r\n$1\r\ns\r\n:1\r\n");
    EXPECT_EQ(call("PUBSUB CHANNELS"), TestClient::encode({"b"}));
    EXPECT_THAT(call("CLIENT LIST TYPE pubsub"), HasSubstr(" sub=1 psub=1 ssub=1 "));
    EXPECT_THAT(call("INFO stats"), HasSubstr("pubsubshard_channels:1\r\n"));
    subscriber_->call("RESET");
    EXPECT_EQ(call("SPUBLISH s 1"), ":0\r\n");
}

TEST_F(RespMessages, APipelineSharesBatchesAndKeepsItsOrder) {
    subscriber_->call("SUBSCRIBE a");
    std::string pipeline;
    std::string replies;
    std::vector<std::string> texts;
    for (int i = 0; i < 1000; ++i) {
        texts.push_back(std::to_string(i));
        pipeline += "PUBLISH a " + texts.back() + "\r\nPUBLISH b x\r\n";
        replies += ":1\r\n:0\r\n";
    }

    EXPECT_EQ(client_->ask(pipeline), replies);

    EXPECT_EQ(received(), on_a(texts));
    EXPECT_LT(batch_count(), 100);
}

TEST_F(RespMessages, WaitForEarlierWritesOfTheirConnection) {
    subscriber_->call("SUBSCRIBE a");
    machine_.disk_faults().slowness = 1000;

    client_->send("SET k v\r\nPUBLISH __keyspace@0__:k set\r\nPUBLISH a 1\r\n");
    world_.run_for(std::chrono::milliseconds(20));

    EXPECT_EQ(client_->take() + subscriber_->take(), "");
    machine_.disk_faults().slowness = 1;
    world_.run_for(std::chrono::seconds(10));
    EXPECT_THAT(client_->take(), StartsWith("+OK\r\n-ERR "));
    EXPECT_EQ(received(), on_a({"1"}));
}

TEST_F(RespMessages, OfATransactionLeaveTogetherAfterItsCommit) {
    subscriber_->call("SUBSCRIBE a");
    client_->ask("MULTI\r\nPUBLISH a 1\r\nINCR n\r\nSPUBLISH a 2\r\nPUBLISH a 3\r\n");
    machine_.disk_faults().slowness = 1000;

    client_->send("EXEC\r\nPUBLISH a 4\r\n");
    world_.run_for(std::chrono::milliseconds(20));

    EXPECT_EQ(subscriber_->take(), "");
    machine_.disk_faults().slowness = 1;
    world_.run_for(std::chrono::seconds(10));
    EXPECT_EQ(client_->take(), "*4\r\n:1\r\n:1\r\n:0\r\n:1\r\n:1\r\n");
    EXPECT_EQ(received(), on_a({"1", "3", "4"}));
    EXPECT_EQ(batch_count(), 2);
}

TEST_F(RespMessages, OfATransactionThatDoesNotRunAreNotSent) {
    subscriber_->call("SUBSCRIBE a");

    client_->ask("MULTI\r\nPUBLISH a 1\r\nDISCARD\r\nWATCH k\r\nSET k v\r\n");
    EXPECT_EQ(client_->ask("MULTI\r\nPUBLISH a 2\r\nEXEC\r\n"), "+OK\r\n+QUEUED\r\n*-1\r\n");
    EXPECT_THAT(client_->ask("MULTI\r\nPUBLISH a 3\r\nPUBLISH __keyevent@0__:del k\r\nEXEC\r\n"),
                HasSubstr("-EXECABORT"));

    EXPECT_EQ(received(), "");
}

TEST_F(RespMessages, ArriveBetweenWholeRepliesInVersion3) {
    subscriber_->call("HELLO 3");

    EXPECT_EQ(
        subscriber_->ask("PUBLISH a 0\r\nSUBSCRIBE a\r\nMULTI\r\nPING\r\nPUBLISH a 1\r\nEXEC\r\n"),
        ":0\r\n>3\r\n$9\r\nsubscribe\r\n$1\r\na\r\n:1\r\n+OK\r\n+QUEUED\r\n+QUEUED\r\n>" +
            on_a({"1"}).substr(1) + "*2\r\n+PONG\r\n:1\r\n");
}

TEST_F(RespMessages, CannotPoseAsKeyspaceNotificationsOrHaveAHugeChannel) {
    subscriber_->call("PSUBSCRIBE *");

    EXPECT_THAT(call("PUBLISH __keyspace@0__:k del"), HasSubstr("reserved for keyspace"));
    EXPECT_THAT(
        client_->call_words({"PUBLISH", std::string(redis::kChannelBytesMax + 1, 'c'), "1"}),
        HasSubstr("at most 4096"));
    hub().publish_later(/*is_sharded=*/false, "__keyevent@0__:del", "k");

    EXPECT_EQ(received(), "");
}

TEST_F(RespMessages, ManyPatternsAreMatchedOverSeveralIterationsAndEachOnce) {
    constexpr std::size_t kPatterns = 3000;
    const std::string channel(2000, 'c');
    std::vector<std::string> words{"PSUBSCRIBE"};
    for (std::size_t i = 0; i < kPatterns; ++i) {
        words.push_back("[c" + std::to_string(i) + "]*");
    }
    const auto second = connect();
    for (TestClient* const client : {subscriber_.get(), second.get()}) {
        client->call_words(words);
    }

    client_->send(TestClient::encode({"PUBLISH", channel, "1"}));
    std::string first;
    ASSERT_TRUE(world_.run_until([&] { return !(first = subscriber_->take()).empty(); },
                                 std::chrono::seconds(1)));

    EXPECT_EQ(registry_.value("kvstore_resp_messages_delivered_total"), 0) << "it has not ended";
    const std::size_t size = first.size() + received().size();
    EXPECT_EQ(second->take().size(), size);
    EXPECT_EQ(client_->take(), ":" + std::to_string(2 * kPatterns) + "\r\n");
}

TEST_F(RespMessages, ALargeOneReachesEachSubscriberOnceAndBeforeTheNext) {
    const std::string large(3U << 20U, 'x');
    const auto second = connect();
    subscriber_->call("SUBSCRIBE a");
    second->call("SUBSCRIBE a");

    hub().publish_later(/*is_sharded=*/false, "a", large);
    hub().publish_later(/*is_sharded=*/false, "a", "next");

    EXPECT_TRUE(received() == on_a({large, "next"}));
    EXPECT_TRUE(second->take() == on_a({large, "next"}));
}

TEST_F(RespMessages, ASubscriberThatDoesNotReadIsDisconnected) {
    client_->call_words({"CONFIG", "SET", "client-output-buffer-limit", "pubsub 1mb 0 0"});
    subscriber_->call("SUBSCRIBE a");
    subscriber_->stop_reading();

    std::string reply;
    for (int i = 0; i < 40; ++i) {
        reply = client_->call_words({"PUBLISH", "a", std::string(100'000, 'x')});
    }

    EXPECT_EQ(reply, ":0\r\n");
}

TEST_F(RespMessages, OfScriptsKeepTheirOrderWithThoseOfClients) {
    subscriber_->ask("SUBSCRIBE a\r\nPSUBSCRIBE b*\r\n");
    EXPECT_EQ(hub().count_receivers(/*is_sharded=*/false, "a"), 1U);
    EXPECT_EQ(hub().count_receivers(/*is_sharded=*/false, "bc"), 1U);
    EXPECT_EQ(hub().count_receivers(/*is_sharded=*/true, "bc"), 0U);

    hub().publish_later(/*is_sharded=*/false, "a", "1");
    call("PUBLISH a 2");

    EXPECT_EQ(received(), on_a({"1", "2"}));
}

TEST_F(RespMessages, ABroadcastLeavesOutEmptyResponses) {
    const redis::BroadcastResult result =
        world_.block_on(machine_, hub().broadcast(Broadcast::kSubscriptions, "malformed"));

    EXPECT_TRUE(result.responses.empty());
    EXPECT_EQ(result.missing_nodes, 0U);
}

using RespMessagesBeforeAnUpgrade = RespFixture;

TEST_F(RespMessagesBeforeAnUpgrade, WorkOnASingleOpenNode) {
    EXPECT_EQ(call("PUBLISH a 1"), ":0\r\n");
}

// ---- permissions ----

// The policy sync is not started. `ada` publishes, and `bob` subscribes.
class RespMessagesOfUsers : public RespMessages {
protected:
    RespMessagesOfUsers() {
        access::PolicySyncOptions options;
        options.settings.audit_hashes_keys = false;
        sync_ = std::make_unique<access::PolicySync>(*kv_, cores_, std::move(options));
        log_in(publisher_session_, "ada");
        log_in(subscriber_session_, "bob");
    }

    static void log_in(Session& session, std::string name) {
        auto caller = std::make_shared<security::Caller>();
        caller->credential = {.kind = security::Credential::Kind::kCertificate,
                              .name = std::move(name)};
        session.use_caller(std::move(caller));
    }
    void grant(ByteView ada_publishes, ByteView bob_receives) {
        using security::Verb;
        auto policy = std::make_shared<security::Policy>();
        policy->roles["of-ada"] = {
            security::channel_grant(security::verbs_of(Verb::kPublish), ada_publishes)};
        policy->roles["of-bob"] = {
            security::channel_grant(security::verbs_of(Verb::kSubscribe), bob_receives)};
        policy->users["ada"].roles = {{.role = "of-ada"}};
        policy->users["bob"].roles = {{.role = "of-bob"}};
        auto rules = std::make_shared<security::Rules>();
        rules->serial = ++serial_;
        rules->policy = std::move(policy);
        rules->stage = security::Stage::kRequired;
        rules->confirmed_until = MonotonicTime::max();
        rules->allows_plain = true;
        access_->authenticator().install(*sync_, std::move(rules));
    }

    const access::AccessByCore cores_ = access::AccessByCore(1);
    std::unique_ptr<access::PolicySync> sync_;
    std::uint64_t serial_ = 0;
};

TEST_F(RespMessagesOfUsers, NeedThePermissionToPublishAndARefusalIsAudited) {
    grant("a*", "*");

    EXPECT_EQ(call("PUBLISH a 1"), ":0\r\n");
    EXPECT_THAT(call("SPUBLISH b 1"), StartsWith("-NOPERM 'ada' lacks the permission 'publish'"));
    EXPECT_THAT(subscriber_->call("PUBLISH a 1"), StartsWith("-NOPERM"));
    EXPECT_THAT(call("PUBLISH"), StartsWith("-ERR wrong number"));

    const auto refusals = sync_->auditor().recent_refusals(/*clears=*/false);
    ASSERT_EQ(refusals.size(), 2U);
    EXPECT_EQ(refusals.back().action + " " + refusals.back().key, "publish b");
    const Bytes permissions = redis::publish_permissions_of(*access_, publisher_session_.reads());
    EXPECT_TRUE(redis::may_publish(permissions, "ab"));
    EXPECT_FALSE(redis::may_publish(permissions, "b"));
}

TEST_F(RespMessagesOfUsers, ReachASubscriberOnlyWhileItHasThePermission) {
    grant("*", "a");
    EXPECT_THAT(subscriber_->call("SUBSCRIBE a b"), HasSubstr(":2\r\n"));

    EXPECT_EQ(client_->ask("PUBLISH a 1\r\nPUBLISH b 2\r\n"), ":1\r\n:0\r\n");
    grant("*", "c");
    EXPECT_EQ(call("PUBLISH a 3"), ":0\r\n");

    EXPECT_EQ(received(), on_a({"1"}));
    EXPECT_FALSE(subscriber_->is_closed());
}

TEST_F(RespMessagesOfUsers, AreAuthorizedAgainAtExec) {
    grant("a", "*");
    client_->ask("MULTI\r\nPUBLISH a 1\r\n");

    grant("b", "*");

    EXPECT_THAT(call("EXEC"), StartsWith("-NOPERM"));
}

TEST_F(RespMessagesOfUsers, AUserCountsTheSubscribersOfItsOwnChannelsOnly) {
    grant("a", "*");
    EXPECT_EQ(subscriber_->call("PUBSUB NUMSUB b"), "*2\r\n$1\r\nb\r\n:0\r\n");
    EXPECT_THAT(subscriber_->call("PUBSUB NUMSUB __keyspace@0__:k"), StartsWith("-NOPERM"));
    subscriber_->call("SUBSCRIBE a b");

    EXPECT_EQ(call("PUBSUB NUMSUB a"), "*2\r\n$1\r\na\r\n:1\r\n");
    EXPECT_THAT(call("PUBSUB NUMSUB a b"), StartsWith("-NOPERM"));
    EXPECT_THAT(call("PUBSUB CHANNELS"), StartsWith("-NOPERM"));
}

std::string channels_after(const std::vector<ByteView>& rules, Level level = kNewestLevel) {
    security::User user;
    const Status applied = apply_acl_rules(user, rules, {}, level);
    return applied.ok() ? acl_channels_text(user.selectors.front()) : "refused";
}

TEST(RespChannelRules, AddUpUntilTheyAreReset) {
    EXPECT_EQ(channels_after({"~*", "+@all"}), "");
    EXPECT_EQ(channels_after({"&b*", "&a", "&b*"}), "&b* &a");
    EXPECT_EQ(channels_after({"&a", "allchannels", "&*"}), "&*");
    EXPECT_EQ(channels_after({"&*", "resetchannels", "&a"}), "&a");
    EXPECT_EQ(channels_after({"&a", "reset"}), "");
    EXPECT_EQ(channels_after({"&*", "&a"}), "refused");
    EXPECT_EQ(channels_after({"&"}), "refused");
    EXPECT_EQ(channels_after({"&a b"}), "refused");
}

TEST(RespChannelRules, ThatOlderVersionsAcceptAreNotStoredBeforeAnUpgrade) {
    EXPECT_EQ(channels_after({"resetchannels", "allchannels", "&*"}, Level(2)), "");
}

}  // namespace
}  // namespace kvstore::resp
