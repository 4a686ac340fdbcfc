// Keyspaces that are dropped and recreated, over whole nodes: what one node has answered holds on
// all others, also on those that have not heard of it yet.
#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include <gtest/gtest.h>

#include "base/log.h"
#include "base/random.h"
#include "http/client.h"
#include "mvcc/planted_bugs.h"
#include "replication/strong/raft_group.h"
#include "sim/world.h"
#include "simulation/internal/fleet.h"

namespace kvstore::simulation {
namespace {

using internal::Fleet;
using internal::Member;
using std::chrono::seconds;

constexpr Duration kTimeout = seconds(60);
constexpr std::size_t kNodes = 3;
constexpr std::string_view kJson = "application/json";

struct Stage {
    explicit Stage(std::uint64_t seed) : world(seed), random(seed) {}

    sim::World world;
    Random random;
    std::optional<Fleet> fleet;
};

// Three nodes, and a client that asks them over HTTP.
class KeyspaceDrop : public testing::Test {
protected:
    KeyspaceDrop() {
        set_log_level(LogLevel::kOff);
        stage_->fleet.emplace(world(), stage_->random, kNodes, 0);
        for (const auto& member : fleet().members()) {
            fleet().start(*member);
        }
        until([&] { return fleet().all_up(); });
        until([&] {
            return std::ranges::all_of(fleet().members(), [](const auto& member) {
                return member->node->kv().keyspaces().default_keyspace() != nullptr;
            });
        });
    }
    ~KeyspaceDrop() override {
        sim::internal::bury(std::move(stage_));  // nodes run in it
        set_log_level(LogLevel::kInfo);
    }

    [[nodiscard]] sim::World& world() { return stage_->world; }
    [[nodiscard]] Fleet& fleet() { return *stage_->fleet; }
    [[nodiscard]] Member& member(std::size_t number) { return fleet().at(number - 1); }
    [[nodiscard]] kv::Kv& kv(std::size_t number) { return member(number).node->kv(); }
    template <typename Condition>
    void until(Condition condition) {
        ASSERT_TRUE(world().run_until(condition, kTimeout));
    }

    // Returns: the status; `body_` is the answer's from then on.
    unsigned ask(std::size_t number,
                 http::Method method,
                 std::string target,
                 std::string text = {}) {
        http::ClientRequest request;
        request.method = method;
        request.target = std::move(target);
        request.body = std::move(text);
        request.headers.emplace_back("Content-Type", kJson);
        http::Client client(desk_.env(), {.host = member(number).name, .port = 8080});
        const auto answer = world().block_on(
            desk_, client.request(std::move(request), async::Deadline()), kTimeout);
        EXPECT_TRUE(answer.ok()) << answer.status().to_string();
        body_ = answer.ok() ? answer->body : std::string();
        return answer.ok() ? answer->status : 0;
    }
    unsigned make(std::size_t number) {
        return ask(
            number, http::Method::kPost, "/v1/keyspaces", R"({"name":"t","engine":"memory"})");
    }
    unsigned drop(std::size_t number) {
        return ask(number, http::Method::kDelete, "/v1/keyspaces/t");
    }
    unsigned put(std::size_t number, const std::string& key) {
        return ask(
            number, http::Method::kPut, "/v1/keys/" + key + "?keyspace=t", R"({"value":"1"})");
    }
    unsigned get(std::size_t number, const std::string& key) {
        return ask(number, http::Method::kGet, "/v1/keys/" + key + "?keyspace=t");
    }
    // The node that leads the keyspace's shard.
    std::size_t leader() {
        const ShardId shard = kv(1).keyspaces().find("t")->info().shard;
        for (std::size_t number = 1; number <= kNodes; ++number) {
            const replication::RaftGroup* const group =
                dynamic_cast<replication::LocalHost&>(kv(number).host()).find_raft_group(shard);
            if (group != nullptr && group->is_leader()) {
                return number;
            }
        }
        ADD_FAILURE() << "nobody leads";
        return 1;
    }
    // All nodes know what there is by then.
    void settle() { world().run_for(seconds(2)); }

    std::string body_;

private:
    std::shared_ptr<Stage> stage_ = std::make_shared<Stage>(1);
    sim::Host& desk_ = stage_->world.add_host("desk");
};

TEST_F(KeyspaceDrop, AWriteBehindItGoesToTheKeyspaceThatWasRecreated) {
    ASSERT_EQ(make(1), 201U) << body_;
    for (std::size_t round = 0; round < 6; ++round) {
        settle();
        // Whoever leads the old shard could go on with it.
        const std::size_t other = leader();
        const std::size_t asked = 1 + ((other + round % 2) % kNodes);
        ASSERT_EQ(put(other, "before"), 201U) << body_;
        ASSERT_EQ(drop(asked), 204U) << body_;
        ASSERT_EQ(make(asked), 201U) << body_;
        EXPECT_EQ(get(other, "before"), 404U) << body_;
        EXPECT_EQ(put(other, "after"), 201U) << body_;
        settle();
        for (std::size_t number = 1; number <= kNodes; ++number) {
            EXPECT_EQ(get(number, "after"), 200U) << "round " << round << ": " << body_;
        }
    }
    EXPECT_EQ(fleet().failure(), "");
}

TEST_F(KeyspaceDrop, AChangeUnderWayLeavesTheOtherOptionsOfTheNextKeyspace) {
    ASSERT_EQ(ask(1,
                  http::Method::kPost,
                  "/v1/keyspaces",
                  R"({"name":"t","engine":"memory","split_at":["b","c","d"]})"),
              201U);
    settle();
    member(3).host->spawn([](kv::Kv* store) -> async::Task<void> {
        kv::KeyspaceChange change;
        change.history = seconds(77);
        (void)co_await store->catalog().change(kv::CallContext(), "t", change);
    }(&kv(3)));
    until([&] {
        return kv(3).keyspaces().find("t")->shards().front()->group().facts().history_ms == 77'000;
    });
    world().pause(*member(3).host);
    world().run_for(seconds(3));
    ASSERT_EQ(drop(1), 204U) << body_;
    ASSERT_EQ(ask(1,
                  http::Method::kPost,
                  "/v1/keyspaces",
                  R"({"name":"t","engine":"memory","replication_factor":1})"),
              201U)
        << body_;

    world().resume(*member(3).host);
    world().run_for(seconds(10));

    EXPECT_EQ(kv(1).keyspaces().find("t")->info().options.replication_factor, 1U);
}

TEST_F(KeyspaceDrop, NoNodeAnswersForAKeyspaceThatIsGone) {
    for (std::size_t asked = 1; asked <= kNodes; ++asked) {
        ASSERT_EQ(make(asked), 201U) << body_;
        for (std::size_t number = 1; number <= kNodes; ++number) {
            EXPECT_EQ(put(number, "k"), number == 1 ? 201U : 200U)
                << "made a moment ago: " << body_;
        }
        settle();
        ASSERT_EQ(drop(asked), 204U) << body_;
        for (std::size_t number = 1; number <= kNodes; ++number) {
            EXPECT_EQ(put(number, "k"), 404U) << body_;
            EXPECT_EQ(get(number, "k"), 404U) << body_;
            EXPECT_EQ(ask(number, http::Method::kGet, "/v1/keyspaces/t"), 404U) << body_;
        }
    }
}

TEST_F(KeyspaceDrop, IsFinishedByOthersWhereTheNodeDiesThatBeganIt) {
    ASSERT_EQ(make(1), 201U) << body_;
    settle();
    ASSERT_EQ(put(2, "k"), 201U) << body_;
    const ShardId shard = kv(1).keyspaces().find("t")->info().shard;
    const auto is_closed = [&](std::size_t number) {
        replication::Group* const group = kv(number).host().find_group(shard);
        return group != nullptr && group->facts().is_closed();
    };
    member(1).host->spawn([](kv::Kv* store) -> async::Task<void> {
        (void)co_await store->catalog().drop(kv::CallContext(), "t");
    }(&kv(1)));
    until([&] { return is_closed(2) || is_closed(3); });
    ASSERT_NE(kv(2).keyspaces().find("t"), nullptr) << "the records are deleted already";
    fleet().crash(member(1), sim::CrashKind::kPowerLoss);

    EXPECT_GE(put(2, "k"), 400U) << "the node that died may have led it: " << body_;
    EXPECT_EQ(make(3), 201U) << body_;
    EXPECT_EQ(put(2, "later"), 201U) << body_;
    fleet().start(member(1));
    until([&] { return fleet().all_up(); });
    settle();
    for (std::size_t number = 1; number <= kNodes; ++number) {
        EXPECT_EQ(get(number, "later"), 200U) << body_;
        EXPECT_EQ(get(number, "k"), 404U) << body_;
    }
}

// Its only replica is on a node that is down, which would take writes again when it comes back.
TEST_F(KeyspaceDrop, SaysThatAShardDidNotAnswerAndDeletesItAllTheSame) {
    ASSERT_EQ(ask(1,
                  http::Method::kPost,
                  "/v1/keyspaces",
                  R"({"name":"t","engine":"memory","replication_factor":1})"),
              201U)
        << body_;
    settle();
    const std::size_t home = leader();
    const std::size_t other = 1 + (home % kNodes);
    ASSERT_EQ(put(other, "k"), 201U) << body_;
    fleet().crash(member(home), sim::CrashKind::kPowerLoss);
    settle();

    EXPECT_EQ(drop(other), 503U);
    EXPECT_NE(body_.find("did not respond"), std::string::npos) << body_;
    EXPECT_NE(body_.find("\"effect\":\"unknown\""), std::string::npos) << body_;
    EXPECT_EQ(drop(other), 404U) << "it is deleted: " << body_;
    EXPECT_EQ(make(other), 201U) << body_;
    EXPECT_EQ(put(other, "later"), 201U) << body_;
    fleet().start(member(home));
    until([&] { return fleet().all_up(); });
    settle();
    EXPECT_EQ(get(home, "k"), 404U) << body_;
    EXPECT_EQ(get(home, "later"), 200U) << body_;
}

#ifdef KVSTORE_PLANTED_BUGS
TEST_F(KeyspaceDrop, LosesWritesWhereTheOldShardGoesOn) {
    const ScopedPlantedBug planted(bugs::kMvccForgetsClosing);
    std::size_t lost = 0;
    ASSERT_EQ(make(1), 201U) << body_;
    for (std::size_t round = 0; round < 6; ++round) {
        settle();
        const std::size_t other = leader();
        const std::size_t asked = 1 + (other % kNodes);
        ASSERT_EQ(drop(asked), 204U) << body_;
        ASSERT_EQ(make(asked), 201U) << body_;
        const bool is_taken = put(other, "after") < 300U;
        settle();
        lost += is_taken && get(other, "after") == 404U ? 1U : 0U;
    }
    EXPECT_GT(lost, 0U);
}
#endif

}  // namespace
}  // namespace kvstore::simulation
