// /v1/cluster: what is asked reaches the administration, and what it says comes back.
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "admin/single_node.h"
#include "frontend/rest/testing/rest_fixture.h"

namespace kvstore::rest {
namespace {

namespace json = boost::json;

using http::Method;
using testing::Answer;
using ::testing::ElementsAre;
using testing::expect_problem;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

// ---- on a node of a cluster ----

// Writes down what it is asked, and answers what a test wants.
class Scripted final : public cluster::Administration {
public:
    async::Task<Result<std::vector<cluster::MemberInfo>>> members() override {
        cluster::MemberInfo member;
        member.record.id = NodeId(4);
        member.record.name = "n4";
        member.record.state = cluster::NodeState::kDraining;
        member.record.http_address = "h:1";
        member.record.zone = zone;
        member.record.is_learner = true;
        member.liveness = cluster::Liveness::kSuspected;
        member.replicas = 3;
        member.leaders = 1;
        member.damaged = 2;
        member.disk = cluster::DiskState::kSlow;
        cluster::MemberInfo expected;
        expected.record.id = NodeId(5);
        expected.record.name = "n5";
        expected.record.state = cluster::NodeState::kExpected;
        expected.disk = cluster::DiskState::kWrongClock;
        std::vector<cluster::MemberInfo> members{member, expected};
        co_return members;
    }
    async::Task<Result<std::vector<cluster::ShardInfo>>> shards() override {
        cluster::ShardInfo shard;
        shard.record.id = ShardId(16);
        shard.record.keyspace = "default";
        shard.record.epoch = cluster::ShardEpoch(7);
        shard.record.range_end = "\xff";
        shard.record.voters = {NodeId(1), NodeId(2), NodeId(4)};
        shard.record.preferred_leader = NodeId(2);
        shard.record.wanted = {NodeId(1), NodeId(2), NodeId(5)};
        shard.leader = NodeId(4);
        std::vector<cluster::ShardInfo> shards(1, shard);
        co_return shards;
    }
    async::Task<Result<std::vector<std::string>>> judge_stop(std::string node) override {
        co_return std::vector<std::string>(1, node + " is needed");
    }
    async::Task<Result<cluster::NewMember>> add_member(std::string name,
                                                       cluster::MemberRole role) override {
        asked.push_back("add " + name + (role == cluster::MemberRole::kLearner ? " learner" : ""));
        KVSTORE_CO_TRY_OK(refusal);
        cluster::NewMember member;
        member.record.id = NodeId(9);
        member.record.name = std::move(name);
        member.record.is_learner = role == cluster::MemberRole::kLearner;
        member.join = {"a:1", "b:2"};
        co_return member;
    }
    async::Task<Result<cluster::Progress>> change_member(std::string node,
                                                         cluster::MemberChange change,
                                                         Duration wait) override {
        return answer(std::string(cluster::member_change_name(change)) + " " + node, wait);
    }
    async::Task<Result<cluster::Progress>> move_leader(ShardId shard,
                                                       std::optional<std::string> node,
                                                       Duration wait) override {
        return answer("lead " + std::to_string(shard.value()) + " " + node.value_or("automatic"),
                      wait);
    }
    async::Task<Result<cluster::Progress>> move_shard(ShardId shard,
                                                      std::optional<Move> move,
                                                      Duration wait) override {
        return answer("move " + std::to_string(shard.value()) + " " +
                          (move ? move->from + " " + move->to : "automatic"),
                      wait);
    }

    async::Task<Result<cluster::Upgrade>> upgrade() override { co_return mixed; }
    async::Task<Result<cluster::Upgrade>> end_upgrade(Duration wait) override {
        asked.push_back("end upgrade wait " + std::to_string(wait / std::chrono::milliseconds(1)));
        KVSTORE_CO_TRY_OK(refusal);
        co_return mixed;
    }

    std::vector<std::string> asked;
    std::string zone = "east";
    Status refusal;
    cluster::Progress progress;
    cluster::Upgrade mixed;

private:
    async::Task<Result<cluster::Progress>> answer(std::string what, Duration wait) {
        if (wait.count() > 0) {
            what += " wait " + std::to_string(wait / std::chrono::milliseconds(1));
        }
        asked.push_back(std::move(what));
        KVSTORE_CO_TRY_OK(refusal);
        co_return progress;
    }
};

class RestCluster : public testing::RestFixture {
protected:
    RestCluster() {
        auto scripted = std::make_unique<Scripted>();
        script_ = scripted.get();
        administration_ = std::move(scripted);
    }

    Scripted* script_;
};

// Older nodes told each other zones as a file had them, whatever its coding.
TEST_F(RestCluster, ShowsNamesThatAreNoTextAsText) {
    script_->zone = "Z\xfcrich";
    const Answer answer = get("/v1/cluster/members");
    EXPECT_THAT(answer.body, HasSubstr("\"Z\xef\xbf\xbdrich\""));
    EXPECT_EQ(answer.at("members").as_array().size(), 2);
}

TEST_F(RestCluster, ShowsMembers) {
    const Answer answer = get("/v1/cluster/members");

    ASSERT_EQ(answer.status, 200U);
    const json::value members = answer.at("members");
    const json::object& first = members.as_array().at(0).as_object();
    EXPECT_EQ(json::serialize(first),
              R"({"id":4,"name":"n4","state":"draining","liveness":"suspected","role":"learner",)"
              R"("zone":"east","addresses":{"peer":"","http":"h:1","grpc":"","resp":""},)"
              R"("replicas":3,"leaders":1,"damaged":2,"disk":"slow"})");
    const json::object& second = members.as_array().at(1).as_object();
    EXPECT_EQ(second.at("liveness"), "unknown");
    EXPECT_EQ(second.at("disk"), "ok");
    EXPECT_EQ(second.at("clock"), "wrong");
}

TEST_F(RestCluster, ShowsShards) {
    const Answer answer = get("/v1/cluster/shards");

    ASSERT_EQ(answer.status, 200U);
    EXPECT_EQ(json::serialize(answer.at("shards")),
              R"([{"id":16,"keyspace":"default","epoch":7,"voters":[1,2,4],"learners":[],)"
              R"("leader":4,"preferred_leader":2,"wanted":[1,2,5],"start":"",)"
              R"("end_base64":"/w=="}])");
}

TEST_F(RestCluster, AddsMembers) {
    const Answer added = post("/v1/cluster/members", R"({"name":"n9","learner":true})");

    EXPECT_EQ(added.status, 201U);
    EXPECT_EQ(added.body, R"({"id":9,"name":"n9","role":"learner","join":["a:1","b:2"]})");
    EXPECT_EQ(post("/v1/cluster/members", R"({"name":"n8"})").text("role"), "full");
    EXPECT_THAT(script_->asked, ElementsAre("add n9 learner", "add n8"));

    for (const char* body : {"", "[]", "{}", R"({"name":4})", R"({"name":"a","learner":1})"}) {
        expect_problem(post("/v1/cluster/members", body), 400, "invalid argument");
    }
    script_->refusal = Status(Code::kAlreadyExists, "taken");
    expect_problem(post("/v1/cluster/members", R"({"name":"n9"})"), 409, "already exists");
}

TEST_F(RestCluster, PassesOnWhatIsAskedOfANode) {
    script_->progress.node = NodeId(4);
    for (const char* change : {"drain", "undrain", "decommission", "recommission", "promote"}) {
        const Answer answer = post("/v1/cluster/members/n4/" + std::string(change));
        EXPECT_EQ(answer.body, R"({"node":4,"done":true,"left":[]})");
        EXPECT_EQ(answer.status, 200U);
    }
    EXPECT_EQ(erase("/v1/cluster/members/a%2Fdrain?wait=250ms").status, 200U);

    EXPECT_THAT(script_->asked,
                ElementsAre("drain n4",
                            "undrain n4",
                            "decommission n4",
                            "recommission n4",
                            "promote n4",
                            "remove a/drain wait 250"));
}

TEST_F(RestCluster, SaysWhatIsLeft) {
    script_->progress.left = {"shard 16 is led by it"};

    const Answer answer = post("/v1/cluster/members/n4/drain?wait=1s");

    EXPECT_EQ(answer.status, 202U);
    EXPECT_EQ(answer.body, R"({"done":false,"left":["shard 16 is led by it"]})");
}

TEST_F(RestCluster, SaysWhyNot) {
    script_->refusal = Status(Code::kConflict, "no other node is active");
    const Answer refused = post("/v1/cluster/members/n4/drain");
    expect_problem(refused, 412, "conflict");
    EXPECT_EQ(refused.text("detail"), "no other node is active");

    script_->refusal = Status(Code::kUnavailable, Effect::kUnknown, "no majority");
    EXPECT_EQ(post("/v1/cluster/members/n4/drain").text("effect"), "unknown");
}

TEST_F(RestCluster, MovesShardsAndLeaders) {
    EXPECT_EQ(post("/v1/cluster/shards/16/move", R"({"from":"n1","to":4})").body,
              R"({"shard":16,"done":true,"left":[]})");
    post("/v1/cluster/shards/16/move", R"({"automatic":true})");
    post("/v1/cluster/shards/16/leader?wait=2s", R"({"node":"n2"})");
    post("/v1/cluster/shards/16/leader", R"({"automatic":true})");

    EXPECT_THAT(
        script_->asked,
        ElementsAre(
            "move 16 n1 4", "move 16 automatic", "lead 16 n2 wait 2000", "lead 16 automatic"));
}

TEST_F(RestCluster, ShowsAndEndsAnUpgrade) {
    cluster::Upgrade& upgrade = script_->mixed;
    upgrade.next = Level(2);
    upgrade.members.resize(2);
    upgrade.members[0].record.name = "n1";
    upgrade.members[0].program = {.newest = Level(2), .version = "1.2"};
    upgrade.members[1].record.name = "n2";
    upgrade.members[1].trouble = Status(Code::kUnavailable, "refused");
    upgrade.hindrances = {"n2 does not answer"};

    EXPECT_EQ(get("/v1/cluster/upgrade").body,
              R"({"level":1,"next_level":2,"can_end":false,"done":false,)"
              R"("left":["n2 does not answer"],"members":[)"
              R"({"id":0,"name":"n1","version":"1.2","level":2,"error":""},)"
              R"({"id":0,"name":"n2","version":"","level":1,"error":"refused"}]})");

    script_->refusal = Status(Code::kConflict, "n2 is too old");
    expect_problem(post("/v1/cluster/upgrade"), 412, "conflict");
    script_->refusal = Status();
    upgrade = {.level = Level(2), .next = Level(2), .members = {}, .hindrances = {}};
    upgrade.shards_below = 3;
    const Answer under_way = post("/v1/cluster/upgrade?wait=1s");
    EXPECT_EQ(under_way.status, 202U);
    EXPECT_THAT(under_way.body, HasSubstr("3 shards are not upgraded yet"));
    upgrade.shards_below = 0;
    EXPECT_EQ(post("/v1/cluster/upgrade").status, 200U);
    EXPECT_THAT(script_->asked,
                ElementsAre("end upgrade wait 0", "end upgrade wait 1000", "end upgrade wait 0"));
}

TEST_F(RestCluster, RefusesWhatMakesNoSense) {
    for (const char* body : {"",
                             "{}",
                             R"({"from":"a"})",
                             R"({"to":"a"})",
                             R"({"from":"a","to":[]})",
                             R"({"automatic":false})",
                             R"({"automatic":true,"from":"a","to":"b"})"}) {
        expect_problem(post("/v1/cluster/shards/16/move", body), 400, "invalid argument");
    }
    for (const char* body : {"", "{}", R"({"node":true})", R"({"node":"a","automatic":true})"}) {
        expect_problem(post("/v1/cluster/shards/16/leader", body), 400, "invalid argument");
    }
    expect_problem(
        post("/v1/cluster/shards/x/move", R"({"automatic":true})"), 400, "invalid argument");
    for (const char* wait : {"", "x", "31s", "-1s"}) {
        expect_problem(post("/v1/cluster/members/n1/drain?wait=" + std::string(wait)),
                       400,
                       "invalid argument");
    }
    expect_problem(post("/v1/cluster/members/n1/explode"), 405, "method not allowed");
    EXPECT_THAT(script_->asked, IsEmpty());
}

// ---- on a node that is alone ----

class RestAlone : public testing::RestFixture {};

TEST_F(RestAlone, IsOneMemberThatHoldsEverything) {
    const json::value members = get("/v1/cluster/members").at("members");
    const json::value shards = get("/v1/cluster/shards").at("shards");

    ASSERT_EQ(members.as_array().size(), 1U);
    const json::object& self = members.as_array().front().as_object();
    EXPECT_EQ(self.at("name"), "n1");
    EXPECT_EQ(self.at("state"), "active");
    EXPECT_EQ(self.at("liveness"), "alive");
    EXPECT_EQ(self.at("leaders"), shards.as_array().size());
    EXPECT_EQ(shards.as_array().front().as_object().at("keyspace"), "default");
}

TEST_F(RestAlone, EndsItsUpgradeByItself) {
    EXPECT_THAT(get("/v1/cluster/upgrade").body,
                HasSubstr(R"("level":1,"next_level":4,"can_end":true,"done":false)"));

    EXPECT_EQ(post("/v1/cluster/upgrade").status, 200U);

    EXPECT_THAT(get("/v1/cluster/upgrade").body,
                HasSubstr(R"("level":4,"next_level":4,"can_end":false,"done":true)"));
}

TEST_F(RestAlone, RefusesWhatNeedsOthersAndSaysWhy) {
    for (const char* change : {"drain", "decommission"}) {
        const Answer refused = post("/v1/cluster/members/n1/" + std::string(change));
        expect_problem(refused, 412, "conflict");
        EXPECT_THAT(refused.text("detail"), HasSubstr("this is a single node"));
    }
    expect_problem(erase("/v1/cluster/members/1"), 412, "conflict");
    expect_problem(post("/v1/cluster/members", R"({"name":"n2"})"), 412, "conflict");
    expect_problem(post("/v1/cluster/members/n2/drain"), 404, "not found");
    EXPECT_EQ(post("/v1/cluster/members/n1/undrain").body, R"({"node":1,"done":true,"left":[]})");
}

TEST_F(RestAlone, LeadsItsShardsWhereverTheyAreMoved) {
    const auto number = get("/v1/cluster/shards").at("shards").as_array().front().at("id");
    const std::string shard = "/v1/cluster/shards/" + json::serialize(number);

    EXPECT_EQ(post(shard + "/leader", R"({"node":"n1"})").status, 200U);
    EXPECT_EQ(post(shard + "/move", R"({"automatic":true})").status, 200U);
    expect_problem(post(shard + "/leader", R"({"node":"n2"})"), 404, "not found");
    expect_problem(post(shard + "/move", R"({"from":"n1","to":"n1"})"), 412, "conflict");
    expect_problem(post("/v1/cluster/shards/99/leader", R"({"node":"n1"})"), 404, "not found");
}

}  // namespace
}  // namespace kvstore::rest
