// What whole simulated nodes do about busy shards: split them, and give them other cores.
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/log.h"
#include "base/random.h"
#include "sim/world.h"
#include "simulation/internal/fleet.h"

namespace kvstore::simulation {
namespace {

using internal::Member;
using std::chrono::milliseconds;
using std::chrono::seconds;

struct Traffic {
    std::string prefix{};
    std::uint64_t key_count = 100;
    bool writes = false;
    bool rises = false;          // each key is above the last one
    bool reads_far_key = false;  // with each key, in one request
    Duration pause = milliseconds(2);
    bool is_stopped = false;
    std::uint64_t failures = 0;
};

async::Task<void> send_traffic(kv::Kv* kv, Traffic* traffic) {
    for (Random random(1); !traffic->is_stopped; co_await kv->env().clock.sleep(traffic->pause)) {
        const kv::KeyspaceHandle keyspace = kv->keyspaces().find("busy");
        const std::uint64_t number =
            traffic->rises ? 10'000 + traffic->key_count++ : 100 + random.below(traffic->key_count);
        const Bytes key = traffic->prefix + std::to_string(number);
        const mvcc::Command put{.operations = {{.kind = mvcc::OperationKind::kPut, .key = key}}};
        Status done;
        if (traffic->writes) {
            const auto outcome = co_await kv->writes().execute(kv::CallContext(), keyspace, &put);
            done = outcome.status();
        } else if (traffic->reads_far_key) {
            std::vector<Bytes> keys{key, "z"};
            const auto found =
                co_await kv->reads().get_many(kv::CallContext(), keyspace, std::move(keys), 1'000);
            done = found.status();
        } else {
            const auto found = co_await kv->reads().get(kv::CallContext(), keyspace, key, {});
            done = found.status();
        }
        traffic->failures += done.ok() ? 0U : 1U;
    }
}

struct LoadStage {
    sim::World world{1};
    Random random{1};
    std::optional<internal::Fleet> fleet;
    Traffic first;
    Traffic second;
};

// Nodes have two cores. A shard splits at 40 writes or 160 reads a second.
class BusyShards : public ::testing::Test {
protected:
    ~BusyShards() override {
        EXPECT_EQ(stage_->first.failures + stage_->second.failures, 0U);
        sim::internal::bury(std::move(stage_));  // nodes run in it
        set_log_level(LogLevel::kInfo);
    }

    void begin(std::uint32_t nodes, std::vector<Bytes> bounds = {}) {
        set_log_level(LogLevel::kOff);
        internal::Fleet& fleet = stage_->fleet.emplace(world(), stage_->random, nodes, 0U);
        for (const auto& member : fleet.members()) {
            member->config.kv.sizing = {.split_writes_per_second = 40,
                                        .split_busy_time = seconds(2),
                                        .merge_idle_time = seconds(5)};
            world().crash(*member->host, sim::CrashKind::kKill);  // it runs with one core
            member->host->set_core_count(2);
            fleet.start(*member);
        }
        ASSERT_TRUE(world().run_until([&] { return fleet.all_up(); }, seconds(30)));
        world().run_for(seconds(5));
        auto creating = kv().catalog().create({}, "busy", {.splits = true}, std::move(bounds));
        ASSERT_TRUE(world().block_on(*fleet.at(0).host, std::move(creating)).ok());
        world().run_for(seconds(5));
    }

    sim::World& world() { return stage_->world; }
    kv::Kv& kv() { return stage_->fleet->at(0).node->kv(); }
    std::vector<kv::ShardHandle> shards() { return kv().keyspaces().find("busy")->shards(); }
    bool until_shards(std::size_t count) {
        return world().run_until([&] { return shards().size() == count; }, seconds(30));
    }
    env::CoreId core_of(std::size_t place) {
        return kv().host().find_group(shards()[place]->id())->far_core().value_or(env::kHomeCore);
    }
    Member& follower() {
        return **std::ranges::find_if(stage_->fleet->members(), [this](const auto& member) {
            return !member->node->kv().host().standing(shards().front()->id()).is_leader;
        });
    }
    static void send(Member& member, Traffic& traffic) {
        member.host->spawn(send_traffic(&member.node->kv(), &traffic));
    }

    std::shared_ptr<LoadStage> stage_ = std::make_shared<LoadStage>();
};

TEST_F(BusyShards, ReadsOfAFollowerSplitAShardWhichMergesOnlyWhenTheyStop) {
    begin(3);
    stage_->first.pause = milliseconds(3);
    send(follower(), stage_->first);

    ASSERT_TRUE(until_shards(2));
    const Bytes bound = shards().back()->range_start();
    EXPECT_TRUE(bound >= "14" && bound <= "16") << bound;
    EXPECT_FALSE(until_shards(1));

    stage_->first.is_stopped = true;
    EXPECT_TRUE(until_shards(1));
}

TEST_F(BusyShards, OneHotKeyIsNotSplitAndTheRecordSaysWhy) {
    begin(3);
    stage_->first.key_count = 1;
    send(follower(), stage_->first);

    EXPECT_FALSE(until_shards(2));

    EXPECT_THAT(shards().front()->resharding().refusal, ::testing::HasSubstr("one key"));
    EXPECT_GT(shards().front()->resharding().load, 40U);
}

TEST_F(BusyShards, WritesSplitABusyShardAmongMoreIdleOnesThanCores) {
    begin(1, {"a", "b", "c"});
    stage_->first.writes = true;
    send(stage_->fleet->at(0), stage_->first);

    ASSERT_TRUE(until_shards(5));

    EXPECT_FALSE(until_shards(6)) << "two busy shards use both cores";
    EXPECT_NE(core_of(0), core_of(1));
    EXPECT_THAT(shards().front()->resharding().refusal, ::testing::HasSubstr("add cores"));
}

TEST_F(BusyShards, RisingKeysAreNotSplitAndTheReasonGoesWithTheLoad) {
    begin(1);
    stage_->first = {.writes = true, .rises = true, .pause = milliseconds(15)};
    send(stage_->fleet->at(0), stage_->first);

    EXPECT_FALSE(until_shards(2));
    EXPECT_THAT(shards().front()->resharding().refusal, ::testing::HasSubstr("rising"));

    stage_->first.is_stopped = true;
    world().run_for(seconds(7));
    EXPECT_EQ(shards().front()->resharding().refusal, "");
}

TEST_F(BusyShards, ReadsOverSeveralShardsAndByOtherCoresAreLoad) {
    begin(1, {"a", "b", "c"});
    const std::size_t far = core_of(1) != env::kHomeCore ? 1 : 2;
    ASSERT_NE(core_of(far), env::kHomeCore);
    stage_->first = {.reads_far_key = true, .pause = milliseconds(10)};
    stage_->second = {.prefix = shards()[far]->range_start(), .pause = milliseconds(10)};
    send(stage_->fleet->at(0), stage_->first);
    send(stage_->fleet->at(0), stage_->second);

    world().run_for(seconds(10));

    for (const std::size_t place : {std::size_t{0}, far, std::size_t{3}}) {
        EXPECT_GT(shards().at(place)->resharding().load, 10U) << place;
    }
    EXPECT_EQ(shards().at(3 - far)->resharding().load, 0U);
}

TEST_F(BusyShards, OneOfTwoOnTheSameCoreMovesOnce) {
    begin(1, {"a", "b", "c"});
    const std::size_t rival = core_of(1) == core_of(0) ? 1 : core_of(2) == core_of(0) ? 2 : 3;
    ASSERT_EQ(core_of(0), core_of(rival));
    stage_->first = {.writes = true, .pause = milliseconds(30)};
    stage_->second = stage_->first;
    stage_->second.prefix = shards()[rival]->range_start();
    send(stage_->fleet->at(0), stage_->first);
    send(stage_->fleet->at(0), stage_->second);

    world().run_for(seconds(40));

    ASSERT_EQ(shards().size(), 4U);
    EXPECT_NE(core_of(0), core_of(rival));
    EXPECT_EQ(kv().keyspaces().find("busy")->closed_shards().size(), 1U);
}

}  // namespace
}  // namespace kvstore::simulation
