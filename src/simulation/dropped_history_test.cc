// Reads of history that some replicas have dropped, as they do when their disks are full.
#include <vector>

#include <gtest/gtest.h>

#include "feeds/read/backlog.h"
#include "feeds/read/reader.h"
#include "kv/shard/backup_requests.h"
#include "kv/shard/history_requests.h"
#include "kv/shard/shard_client.h"
#include "replication/local_group.h"
#include "simulation/testing/redis_cluster_fixture.h"
#include "storage/history/change_log.h"

namespace kvstore::simulation {
namespace {

// One of the four nodes has no replica. Three writes follow the revision `start_`.
class DroppedHistory : public RedisCluster {
protected:
    DroppedHistory() : RedisCluster(4), start_(keyspace_of(leader())->group().revision()) {
        ask(*connect(leader()), "SET a 1;SET a 2;SET a 3;", 3);
        world().run_for(seconds(1));
        for (const auto& member : fleet().members()) {
            if (keyspace_of(*member)->group().has_replica() && !leads(*member)) {
                followers_.push_back(member.get());
            }
        }
    }

    static kv::KeyspaceHandle keyspace_of(Member& member) {
        return member.node->kv().keyspaces().default_keyspace();
    }
    static void drop_history(Member& member) {
        auto& group = dynamic_cast<replication::LocalGroup&>(keyspace_of(member)->group());
        storage::ChangeLog& log = *group.shard().engine().changes();
        log.raise_floor(log.last());
    }
    template <typename Request>
    auto read(Member& member, const Request& request) {
        const ShardId shard = keyspace_of(member)->info().shard;
        const kv::CallContext context{.consistency = kv::Consistency::kEventual};
        return world().block_on(*member.host,
                                member.node->kv().shard_client().read(context, shard, request));
    }
    void leave_history_on_a_silent_replica() {
        Member& last = *followers_.at(1);
        for (Member* replica : {&leader(), followers_.at(0), &last}) {
            // In place of a stored feed's pin, without which a leader compacts what it has dropped.
            EXPECT_TRUE(read(*replica, kv::KeepHistory{.revision = start_}).ok());
        }
        drop_history(leader());
        drop_history(*followers_.at(0));
        cut_off(last);
    }
    kv::Position start_position(Member& member) const {
        kv::Position position = kv::Position::in(*keyspace_of(member), member.node->kv().options());
        position.places = {{.shard = position.keyspace, .revision = start_}};
        return position;
    }
    // Returns: how many events a feed at `start_` delivers first.
    Result<std::size_t> read_feed(Member& member) {
        return world().block_on(*member.host,
                                first_events(&member.node->kv(), start_position(member)));
    }
    static async::Task<void> examine(kv::Kv* kv, feeds::FeedRecord* feed) {
        env::Signal signal(kv->env());
        const env::Worker stop(kv->env());
        feeds::Backlog backlog(*kv, *feed, signal);
        const Status looked = co_await backlog.look(&stop);
        backlog.apply_to(*feed, looked, /*advances=*/true);
    }
    static async::Task<Result<std::size_t>> first_events(kv::Kv* kv, kv::Position position) {
        feeds::Reader reader(
            *kv, {.keyspace = "default"}, {.changes = std::move(position)}, /*site=*/"", [] {});
        KVSTORE_CO_TRY_OK(co_await reader.start());
        feeds::Delivery delivery;
        while (delivery.events.empty()) {
            co_await kv->env().clock.sleep(milliseconds(10));
            const Result<bool> has_read = co_await reader.next(&delivery, feeds::DeliverySize());
            KVSTORE_CO_TRY_OK(has_read.status());
        }
        co_return delivery.events.size();
    }

    const Revision start_;
    std::vector<Member*> followers_;
};

TEST_F(DroppedHistory, EveryNodeReadsItFromTheLastReplicaThatHasIt) {
    const Revision last = start_.plus(3);
    drop_history(leader());
    drop_history(*followers_.at(0));

    for (const auto& member : fleet().members()) {
        const auto changes = read(*member, kv::ReadChanges{.after = start_});
        const auto exported =
            read(*member, kv::ExportChanges{.after = start_, .through = last, .bytes = 1000});

        ASSERT_TRUE(changes.ok()) << changes.status().to_string();
        ASSERT_FALSE(changes->empty());
        EXPECT_EQ(changes->back().revision, last);
        ASSERT_TRUE(exported.ok()) << exported.status().to_string();
        EXPECT_EQ(exported->through, last);
    }
}

TEST_F(DroppedHistory, ItIsCompactedOnceNoReachableReplicaHasIt) {
    drop_history(leader());
    drop_history(*followers_.at(0));
    cut_off(*followers_.at(1));

    for (const auto& member : fleet().members()) {
        if (member.get() != followers_.at(1)) {
            EXPECT_EQ(read(*member, kv::ReadChanges{.after = start_}).status().code(),
                      Code::kCompacted);
        }
    }
}

TEST_F(DroppedHistory, AFeedWaitsForTheLastReplicaThatMayHaveIt) {
    leave_history_on_a_silent_replica();

    EXPECT_EQ(read_feed(leader()).status().code(), Code::kUnavailable);
    EXPECT_EQ(read_feed(*followers_.at(0)).status().code(), Code::kUnavailable);
    world().heal_all();
    world().run_for(seconds(10));

    const Result<std::size_t> events = read_feed(*followers_.at(0));
    ASSERT_TRUE(events.ok()) << events.status().to_string();
    EXPECT_EQ(*events, 3U);
}

TEST_F(DroppedHistory, AFeedWaitsNoLongerThanItsHold) {
    leave_history_on_a_silent_replica();
    feeds::FeedRecord feed{.name = "f", .definition = {.keyspace = "default", .hold = seconds(30)}};
    feed.move_to({.changes = start_position(leader())});
    const auto examine_after = [&](Duration pause) {
        world().run_for(pause);
        world().block_on(*leader().host, examine(&leader().node->kv(), &feed));
    };

    examine_after(seconds(0));
    examine_after(seconds(10));
    EXPECT_FALSE(feed.is_lost()) << feed.lost.to_string();
    EXPECT_GE(feed.lag_seconds(leader().node->kv().now_ms()), 10);

    examine_after(seconds(21));
    EXPECT_TRUE(feed.lost.message().contains("hold of 30s")) << feed.lost.to_string();
}

TEST_F(DroppedHistory, AFeedIsLostOnceEveryReplicaLacksIt) {
    drop_history(leader());
    drop_history(*followers_.at(0));
    drop_history(*followers_.at(1));

    for (const auto& member : fleet().members()) {
        EXPECT_EQ(read_feed(*member).status().code(), Code::kCompacted);
    }
}

}  // namespace
}  // namespace kvstore::simulation
