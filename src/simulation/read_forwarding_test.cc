// Reads through a simulated node that has no replica of their shards.
#include <algorithm>
#include <chrono>
#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "async/sync.h"
#include "base/log.h"
#include "base/random.h"
#include "kv/data/read_batch.h"
#include "kv/forward/forward_format.h"
#include "kv/forward/read_forwarder.h"
#include "mvcc/ledger/ledger.h"
#include "sim/world.h"
#include "simulation/internal/fleet.h"

namespace kvstore::simulation {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

struct ForwardingStage {
    sim::World world{1};
    Random random{1};
    internal::Fleet fleet{world, random, 6, 0};
};

// Six nodes with two cores. Each of the keys "a" to "l" has its own shard, and itself as its value.
class ReadForwarding : public ::testing::Test, protected kv::ForwardWaiter {
protected:
    void SetUp() override {
        set_log_level(LogLevel::kOff);
        for (const auto& member : stage_->fleet.members()) {
            world().crash(*member->host, sim::CrashKind::kKill);
            member->host->set_core_count(2);
            stage_->fleet.start(*member);
        }
        ASSERT_TRUE(world().run_until([&] { return stage_->fleet.all_up(); }, seconds(30)));
        world().run_for(seconds(3));
        const std::vector<Bytes> keys{"a", "b", "c", "d", "e", "f", "g", "h", "i", "j", "k", "l"};
        ASSERT_TRUE(
            run(kv().catalog().create({}, "wide", {}, {keys.begin() + 1, keys.end()})).ok());
        world().run_for(seconds(5));
        for (const Bytes& key : keys) {
            put(key, key);
            if (!shard(key).group().has_replica()) {
                remote_.push_back(key);
            } else {
                local_ = key;
            }
        }
        ASSERT_GE(remote_.size(), 3U);
    }
    ~ReadForwarding() override {
        list_.clear();
        sim::internal::bury(std::move(stage_));  // nodes run in it
        set_log_level(LogLevel::kInfo);
    }

    sim::World& world() { return stage_->world; }
    kv::Kv& kv() { return stage_->fleet.at(0).node->kv(); }
    kv::KeyspaceHandle keyspace() { return kv().keyspaces().find("wide"); }
    const kv::KeyspaceShard& shard(ByteView key) { return *keyspace()->shard_of(key); }
    std::vector<NodeId> voters(ByteView key) { return kv().view()->map->find("wide", key)->voters; }
    internal::Member& member(NodeId id) {
        return **std::ranges::find_if(stage_->fleet.members(), [id](const auto& candidate) {
            return candidate->is_up() && candidate->node->kv().self() == id;
        });
    }
    template <typename T>
    T run(async::Task<T> task) {
        return world().block_on(*stage_->fleet.at(0).host, std::move(task));
    }
    void put(ByteView key, ByteView value) {
        const mvcc::Command command{
            .operations = {{.kind = mvcc::OperationKind::kPut, .key = key, .argument = value}}};
        ASSERT_TRUE(run(kv().writes().execute({}, keyspace(), &command)).ok());
    }

    void on_forwarded() override { ++wake_count_; }
    async::Task<bool> start(kv::CallContext context) {
        co_return kv().forwarder().start(context, list_, *this);
    }
    void fill(const std::vector<Bytes>& keys) {
        list_.clear();
        wake_count_ = 0;
        for (const Bytes& key : keys) {
            list_.add(shard(key), key);
        }
    }
    // The values, with "-" for an absent key and "?" for an unanswered read.
    std::vector<Bytes> forward(const std::vector<Bytes>& keys,
                               const kv::CallContext& context = {}) {
        fill(keys);
        if (run(start(context))) {
            EXPECT_TRUE(world().run_until([&] { return wake_count_ > 0; }, milliseconds(700)));
        }
        std::vector<Bytes> values(keys.size(), "?");
        for (std::size_t i = 0; i < keys.size(); ++i) {
            if (list_.is_answered(i)) {
                const auto& record = list_.records(i).front();
                values[i] = record ? record->value : "-";
            }
        }
        return values;
    }

    void pause_replicas(ByteView key) {
        for (const NodeId node : voters(key)) {
            world().block_on(*member(node).host,
                             member(node).node->kv().host().pause(shard(key).id()));
        }
    }
    // Locks `key` for a transaction that the shard of `deciding` decides.
    void lock(ByteView key, ByteView deciding) {
        const mvcc::Command command{
            .operations = {{.kind = mvcc::OperationKind::kPut, .key = key}},
            .control = mvcc::Control{.step = mvcc::Step::kPrepare,
                                     .id = {.coordinator = 99, .number = 1},
                                     .deciding = shard(deciding).id(),
                                     .timeout_ms = mvcc::Ledger::kTimeoutMs}};
        ASSERT_TRUE(run(propose(shard(key).id(), &command)).ok());
    }
    async::Task<Status> propose(ShardId id, const mvcc::Command* command) {
        const kv::Pending pending =
            kv().transactions().proposer().propose_own(id, *command, async::Deadline::never());
        const auto outcome = co_await pending->done();
        co_return outcome.status();
    }
    // Reads each key in one batch. Returns: the values, with "-" for an absent key and "!" for an error.
    async::Task<std::vector<Bytes>> read_each(std::vector<ByteView> keys) {
        struct Waiter final : kv::ReadWaiter {
            explicit Waiter(async::Scheduler& scheduler) : ready(scheduler) {}
            virtual ~Waiter() = default;
            void on_reads_ready() override { ready.set(); }
            async::Event ready;
        };
        Waiter waiter(kv().env().scheduler);
        const kv::CallContext context;
        const kv::KeyspaceHandle wide = keyspace();
        kv::ReadBatch batch;
        batch.begin(kv().reads(), context, wide);
        batch.add_each(keys);
        std::vector<Bytes> values;
        while (!batch.is_done()) {
            waiter.ready.reset();
            const kv::ReadResults results = batch.peek(&waiter);
            if (results.must_wait()) {
                co_await waiter.ready;
            } else if (results.error != nullptr) {
                values.emplace_back("!");
                batch.advance(1);
            } else {
                values.emplace_back(results.records[0] ? results.records[0]->value : "-");
                batch.advance(1);
            }
        }
        co_return values;
    }

    std::shared_ptr<ForwardingStage> stage_ = std::make_shared<ForwardingStage>();
    std::vector<Bytes> remote_;  // the keys of which the first node has no replica
    Bytes local_;                // one of the others
    kv::ForwardedReads list_;
    std::size_t wake_count_ = 0;
};

TEST_F(ReadForwarding, ShowsEachAcknowledgedWrite) {
    EXPECT_EQ(forward(remote_), remote_);
    const Bytes key = remote_[0];
    for (int i = 0; i < 20; ++i) {
        put(key, std::to_string(i));
        EXPECT_EQ(forward({key + "x", key}), (std::vector<Bytes>{"-", std::to_string(i)}));
        EXPECT_EQ(list_.revision(1), list_.records(1).front().value().mod_revision);
    }
}

TEST_F(ReadForwarding, LeavesALargeValueAndTheLaterReadsOfItsShardToTheCaller) {
    const Bytes key = remote_[0];
    const Bytes large(kv::forward::kBytesMax, 'v');
    put(key + "x", large);

    EXPECT_EQ(forward({key, key + "x", key, remote_[1]}),
              (std::vector<Bytes>{key, "?", "?", remote_[1]}));
    EXPECT_TRUE(run(kv().reads().get({}, keyspace(), key + "x", {}))->value().value == large);
}

TEST_F(ReadForwarding, NeverAnswersFromBehindTheSession) {
    const std::vector<Bytes> keys{remote_[0]};
    ASSERT_EQ(forward(keys), keys);
    const Revision newest = list_.revision(0);
    world().run_for(seconds(1));
    for (const auto level :
         {kv::Consistency::kCausal, kv::Consistency::kBounded, kv::Consistency::kAll}) {
        const kv::CallContext context{.consistency = level,
                                      .session = std::make_shared<kv::SessionToken>()};
        context.note_seen(shard(keys[0]).id(), newest);
        EXPECT_EQ(forward(keys, context), keys);
        context.note_seen(shard(keys[0]).id(), newest.next());
        EXPECT_EQ(forward(keys, context)[0], "?");
    }
}

TEST_F(ReadForwarding, AShardWithoutAMajorityAnswersOnlyWeakReadsAndDoesNotHoldUpOthers) {
    const Bytes lost = remote_[0];
    const std::vector<NodeId> nodes = voters(lost);
    ASSERT_TRUE(std::ranges::any_of(remote_, [&](const Bytes& key) {
        return key != lost && std::ranges::find_first_of(nodes, voters(key)) != nodes.end();
    }));
    pause_replicas(lost);
    kv::CallContext weak{.consistency = kv::Consistency::kEventual,
                         .session = std::make_shared<kv::SessionToken>()};
    EXPECT_EQ(forward({lost}, weak)[0], lost);
    weak.session->forget(shard(lost).id());
    EXPECT_EQ(forward({lost}, weak)[0], "?");

    std::vector<Bytes> expected = remote_;
    expected[0] = "?";
    for (std::size_t i = 0; i < nodes.size(); ++i) {
        const MonotonicTime began = world().now();
        EXPECT_EQ(forward(remote_)[0], "?");
        EXPECT_LT(world().now() - began, milliseconds(50));
        world().run_for(2 * kv::forward::kServeTimeout);
    }
    EXPECT_EQ(forward(remote_), expected);
}

TEST_F(ReadForwarding, AKeyWhoseDecidingShardIsDownFailsAlone) {
    pause_replicas(remote_[1]);
    for (const Bytes& locked : {remote_[0], local_}) {
        const Bytes other = locked + "x";
        put(other, "v");
        lock(locked, remote_[1]);

        EXPECT_EQ(run(read_each({other, locked, other, locked, other})),
                  (std::vector<Bytes>{"v", "!", "v", "!", "v"}));
    }
}

TEST_F(ReadForwarding, ManyReadsOfSuchAKeyDoNotEachWaitForThatShard) {
    pause_replicas(remote_[1]);
    for (const Bytes& locked : {remote_[0], local_}) {
        lock(locked, remote_[1]);
        const MonotonicTime began = world().now();

        EXPECT_EQ(run(read_each(std::vector<ByteView>(100, locked))), std::vector<Bytes>(100, "!"));
        EXPECT_LT(world().now() - began, seconds(8));
    }
}

TEST_F(ReadForwarding, ASilentNodeCostsOneTimeout) {
    ASSERT_EQ(forward(remote_), remote_);
    world().partition(*stage_->fleet.at(0).host, *member(voters(remote_[0])[0]).host);

    int incomplete_count = 0;
    for (int i = 0; i < 40; ++i) {
        incomplete_count += forward(remote_) != remote_ ? 1 : 0;
    }

    EXPECT_EQ(incomplete_count, 1);
}

TEST_F(ReadForwarding, ASilentFollowerDelaysNoReadForLong) {
    const Bytes key = remote_[0];
    const std::vector<NodeId> nodes = voters(key);
    const NodeId leader =
        member(nodes[0]).node->kv().keyspaces().find("wide")->shard_of(key)->group().known_leader();
    sim::Host& follower = *member(nodes[nodes[0] == leader ? 1 : 0]).host;

    for (int pause = 0; pause < 2; ++pause) {
        const MonotonicTime end = world().now() + milliseconds(400);
        world().pause(follower);
        while (world().now() < end) {
            const MonotonicTime began = world().now();
            EXPECT_EQ(run(read_each({key})), std::vector<Bytes>{key});
            EXPECT_LT(world().now() - began, milliseconds(100));
        }
        world().resume(follower);
        world().run_for(milliseconds(300));
    }
}

TEST_F(ReadForwarding, AListLeavesItsCallsWhenItIsClearedOrLate) {
    for (int i = 0; i < 40; ++i) {
        fill(remote_);
        ASSERT_TRUE(run(start({})));
    }
    EXPECT_EQ(forward({remote_[1]})[0], remote_[1]);
    world().run_for(seconds(1));
    EXPECT_EQ(wake_count_, 1U);

    world().isolate(*stage_->fleet.at(0).host);
    const MonotonicTime began = world().now();
    EXPECT_EQ(forward(remote_, {.deadline = kv().deadline_after(milliseconds(20))})[0], "?");
    EXPECT_LT(world().now() - began, milliseconds(50));
    world().run_for(seconds(1));
    EXPECT_EQ(wake_count_, 1U);
}

TEST_F(ReadForwarding, ADestinationRefusesAKeyOutsideTheNamedShard) {
    list_.add(shard(remote_[0]), remote_[1]);

    ASSERT_TRUE(run(start({})));
    ASSERT_TRUE(world().run_until([&] { return wake_count_ > 0; }, seconds(1)));

    EXPECT_FALSE(list_.is_answered(0));
}

}  // namespace
}  // namespace kvstore::simulation
