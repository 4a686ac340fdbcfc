// Quorum keyspaces on whole simulated nodes, one directed story for each rule. A story tells whether
// its promise held. It is told again with the bug planted that the rule prevents.
#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "base/random.h"
#include "http/client.h"
#include "kv/quorum/ring_status.h"
#include "quorum/planted_bugs.h"
#include "replication/planted_bugs.h"
#include "replication/quorum/slice_host.h"
#include "replication/quorum/slice_id.h"
#include "replication/shard_folder.h"
#include "simulation/internal/fleet.h"

namespace kvstore::simulation {
namespace {

using kv::Consistency;
using std::chrono::seconds;
constexpr Consistency kOne = Consistency::kEventual;
constexpr Consistency kQuorum = Consistency::kLinearizable;

// Nodes are numbered from 1. The keyspace has one slice.
class RingCluster {
public:
    explicit RingCluster(std::uint32_t nodes) : fleet_(world, random_, nodes, /*joiners=*/0) {}

    template <typename Change>
    void configure(Change change) {
        for (const auto& each : fleet_.members()) {
            change(each->config);
        }
    }

    void begin(std::uint32_t factor = 3) {
        for (const auto& each : fleet_.members()) {
            each->config.host.snapshot_interval = Duration();
            fleet_.start(*each);
        }
        EXPECT_TRUE(world.run_until([this] { return fleet_.all_up(); }, seconds(30)));
        world.run_for(seconds(2));
        create(factor);
        EXPECT_TRUE(settles());
    }

    void create(std::uint32_t factor) {
        const kv::KeyspaceOptions options{
            .replication = kv::Replication::kQuorum,
            .replication_factor = factor,
            .engine = engine,
            .quorum = {.virtual_nodes = 2, .slices = 1, .grace_ms = grace_ms}};
        const auto made = run(1, kv(1).catalog().create({}, "q", options));
        ASSERT_TRUE(made.ok());
        folder = replication::shard_folder(replication::slices::slice_id((*made)->info().shard, 0));
    }

    sim::Host& host(std::size_t node) { return *fleet_.at(node - 1).host; }
    kv::Kv& kv(std::size_t node) { return fleet_.at(node - 1).node->kv(); }
    template <typename T>
    T run(std::size_t node, async::Task<T> task) {
        return world.block_on(host(node), std::move(task));
    }

    void kill(std::initializer_list<std::size_t> nodes) {
        for (const std::size_t node : nodes) {
            fleet_.crash(fleet_.at(node - 1), sim::CrashKind::kPowerLoss);
        }
        world.run_for(seconds(7));
    }
    void start(std::initializer_list<std::size_t> nodes, Duration then = seconds(3)) {
        for (const std::size_t node : nodes) {
            fleet_.start(fleet_.at(node - 1));
        }
        for (const std::size_t node : nodes) {
            EXPECT_TRUE(world.run_until([&] { return fleet_.at(node - 1).is_up(); }, seconds(30)));
        }
        world.run_for(then);
    }

    bool is_ready(std::size_t node) {
        desk_ = desk_ != nullptr ? desk_ : &world.add_host("desk");
        http::Client client(desk_->env(), {.host = host(node).name(), .port = 8080});
        const http::ClientRequest request{.target = "/readyz"};
        const auto answer = world.block_on(*desk_, client.request(request, async::Deadline()));
        return answer.ok() && answer->status == 200;
    }
    double metric(std::size_t node, const std::string& name) {
        const std::string text = run(node, expose(&host(node), fleet_.at(node - 1).node));
        return std::stod(text.substr(text.find("\n" + name + " ") + name.size() + 2));
    }

    Result<kv::CommandOutcome> write(std::size_t node,
                                     const mvcc::Operation& operation,
                                     Consistency level = kQuorum) {
        const mvcc::Command command{.operations = {operation}};
        return run(node,
                   kv(node).writes().execute(at(level), kv(node).keyspaces().find("q"), &command));
    }
    Result<kv::CommandOutcome> put(std::size_t node,
                                   ByteView key,
                                   ByteView value,
                                   Consistency level = kQuorum) {
        return write(
            node, {.kind = mvcc::OperationKind::kPut, .key = key, .argument = value}, level);
    }
    // "absent" and "refused" stand for themselves.
    Bytes get(std::size_t node, ByteView key, Consistency level = kQuorum) {
        const auto found = run(
            node, kv(node).reads().get(at(level), kv(node).keyspaces().find("q"), Bytes(key), {}));
        return found.ok() ? found->value_or(kv::OwnedRecord{.value = "absent", .record = {}}).value
                          : "refused";
    }

    kv::RingFacts ring() { return *run(1, kv::describe_ring(&kv(1), {}, "q")); }
    Status accept_loss() {
        return run(1, kv::repair_ring(&kv(1), {}, {.keyspace = "q", .accepts_loss = true}))
            .status();
    }

    void wipe(std::initializer_list<std::size_t> nodes) {
        kill(nodes);
        for (const std::size_t node : nodes) {
            EXPECT_TRUE(host(node).remove_path(folder).ok());
        }
        start(nodes);
    }

    bool settles() {
        const auto is_done = [](const kv::RingNodeFacts& node) {
            return node.state == "up" && node.hints.empty() && node.stand_in_rows == 0;
        };
        for (int i = 0; i < 5; ++i) {
            world.run_for(seconds(2));
            const kv::RingFacts now = ring();
            if (now.moving_partitions + now.differing_partitions == 0 &&
                std::ranges::all_of(now.nodes, is_done)) {
                return true;
            }
        }
        return false;
    }

    sim::World world{16};
    std::string folder;
    std::shared_ptr<kv::SessionToken> session;
    std::uint64_t grace_ms = 1000;
    replication::EngineKind engine = kv::KeyspaceOptions().engine;

private:
    static async::Task<std::string> expose(sim::Host* on, server::Node* node) {
        co_return node->registry().expose(on->env().clock.now());
    }

    [[nodiscard]] kv::CallContext at(Consistency level) const {
        kv::CallContext context;
        context.consistency = level;
        context.session = session;
        return context;
    }

    Random random_{16};
    internal::Fleet fleet_;
    sim::Host* desk_ = nullptr;  // the host of is_ready(), made at its first call
};

constexpr mvcc::Operation kDeleteK{.kind = mvcc::OperationKind::kDelete, .key = "k"};
constexpr mvcc::Operation kAddToK{.kind = mvcc::OperationKind::kIncrement, .key = "k", .delta = 1};
constexpr mvcc::Operation kPersistK{.kind = mvcc::OperationKind::kSetExpiry, .key = "k"};

mvcc::Operation ending_after(std::uint64_t span_ms, mvcc::Operation operation = kPersistK) {
    operation.expiry_mode = mvcc::ExpiryMode::kAfter;
    operation.expires_at_ms = span_ms;
    return operation;
}

bool a_key_of_next_year_can_be_written(RingCluster& cluster) {
    constexpr Duration kYear = std::chrono::hours(24 * 365);
    cluster.begin();
    for (const Duration jump : {kYear, -kYear}) {
        for (const std::size_t node : {1U, 2U, 3U}) {
            cluster.host(node).jump_wall_clock(jump);
        }
        cluster.world.run_for(seconds(25));
        EXPECT_TRUE(cluster.put(1, "k", jump == kYear ? "first" : "second").ok());
    }
    return cluster.get(2, "k") == "second";
}

bool one_replica_is_no_quorum(RingCluster& cluster) {
    cluster.begin();
    cluster.kill({3});
    EXPECT_TRUE(cluster.put(1, "k", "v").ok());
    EXPECT_EQ(cluster.get(1, "k", Consistency::kAll), "refused");
    cluster.kill({2});
    EXPECT_TRUE(cluster.put(1, "k", "w", kOne).ok());
    const Status refused = cluster.put(1, "k", "x").status();
    return refused.effect() == Effect::kNone && refused.message() ==
                                                    "1 of 3 replicas responded, 2 are needed; "
                                                    "consistency level `one` is still available";
}

bool a_wiped_replica_answers_no_read(RingCluster& cluster) {
    cluster.begin();
    cluster.kill({3});
    EXPECT_TRUE(cluster.put(1, "k", "v").ok());
    cluster.kill({1, 2});
    EXPECT_TRUE(cluster.host(2).remove_path(cluster.folder).ok());
    cluster.start({2, 3});
    const Bytes meanwhile = cluster.get(3, "k");
    cluster.start({1});
    return meanwhile == "refused" && cluster.settles() && cluster.get(2, "k", kOne) == "v";
}

bool a_stale_replica_brings_nothing_back(RingCluster& cluster) {
    cluster.configure(
        [](server::NodeOptions& config) { config.host.quorum.stale_after = seconds(2); });
    cluster.begin();
    EXPECT_TRUE(cluster.put(1, "k", "v", Consistency::kAll).ok());
    EXPECT_TRUE(cluster.put(1, "stays", "v", Consistency::kAll).ok());
    cluster.kill({3});
    EXPECT_TRUE(cluster.write(1, kDeleteK).ok());
    cluster.world.run_for(seconds(15));
    EXPECT_EQ(cluster.ring().nodes[0].rows, 1U);
    cluster.start({3});
    return cluster.settles() && cluster.get(3, "k", kOne) == "absent" &&
           cluster.get(3, "stays", kOne) == "v";
}

bool a_tombstone_waits_for_every_replica(RingCluster& cluster) {
    cluster.begin();
    EXPECT_TRUE(cluster.put(1, "k", "v", Consistency::kAll).ok());
    cluster.kill({3});
    EXPECT_TRUE(cluster.write(1, kDeleteK).ok());
    cluster.world.run_for(seconds(15));
    cluster.start({3});
    cluster.world.run_for(seconds(10));
    return cluster.get(3, "k") == "absent" && cluster.ring().nodes[0].rows == 0;
}

bool a_hint_stays_until_it_is_confirmed(RingCluster& cluster) {
    cluster.begin();
    cluster.kill({3});
    EXPECT_TRUE(cluster.put(1, "k", "v").ok());
    cluster.kill({1, 2});
    // Node 3 answers, and takes nothing: its disk cannot be written.
    cluster.start({1, 2});
    cluster.world.isolate(cluster.host(3));
    cluster.start({3});
    cluster.host(3).disk_faults().is_read_only = true;
    cluster.world.heal_all();
    cluster.world.run_for(seconds(6));
    return cluster.ring().nodes[0].hints.contains("n3");
}

bool stamps_rise_over_a_restart(RingCluster& cluster) {
    cluster.begin();
    const Version before = cluster.put(1, "a", "v", Consistency::kAll)->stamp;
    cluster.kill({1, 2, 3});
    cluster.host(1).jump_wall_clock(-std::chrono::minutes(10));
    cluster.start({1});
    return cluster.put(1, "b", "v", kOne)->stamp > before;
}

bool a_far_clock_gives_no_stamp(RingCluster& cluster) {
    cluster.begin();
    cluster.host(1).jump_wall_clock(std::chrono::minutes(10));
    cluster.world.run_for(seconds(15));
    return cluster.put(1, "k", "v", kOne)->stamp.milliseconds() < cluster.kv(2).now_ms() + 1000;
}

// Node 1 loses its log with an addition that only node 2 has, and adds again before that is back.
bool a_counter_survives_a_lost_log(RingCluster& cluster) {
    const mvcc::Operation add{.kind = mvcc::OperationKind::kIncrement, .key = "n", .delta = 1};
    cluster.begin(5);
    EXPECT_TRUE(cluster.write(1, add, kOne).ok());
    EXPECT_TRUE(cluster.settles());
    // Node 1 must not notice, or it takes a new share.
    for (const std::size_t node : {3U, 4U, 5U}) {
        cluster.world.isolate(cluster.host(node));
    }
    EXPECT_TRUE(cluster.write(1, add, kOne).ok());
    cluster.world.run_for(seconds(1));
    cluster.kill({1, 2, 3, 4, 5});
    cluster.world.heal_all();
    EXPECT_TRUE(cluster.host(1).remove_path("wal").ok());
    cluster.start({1, 3, 4, 5});
    cluster.world.run_for(seconds(45));  // soon after a start, it takes a new share anyway
    EXPECT_TRUE(cluster.write(1, add, kOne).ok());
    cluster.start({2});
    return cluster.settles() && cluster.get(3, "n") == "3";
}

// Node 1 is cut off for so long that its parts move. It is a replica of some keys, and a stand-in.
bool both_sides_of_a_partition_keep_their_writes(RingCluster& cluster) {
    cluster.configure([](server::NodeOptions& config) {
        config.kv.replace_after = seconds(3);
        config.host.quorum.hints_max = 2;
    });
    cluster.begin();
    cluster.world.isolate(cluster.host(1));
    cluster.world.run_for(seconds(20));
    std::set<bool> kinds;
    for (std::size_t i = 0; i < 40; ++i) {
        kinds.insert(cluster.put(1 + (i % 2), std::to_string(i), "v", kOne)->is_stand_in);
    }
    cluster.world.heal_all();
    cluster.world.run_for(seconds(5));
    return kinds.size() == 2 && cluster.settles() &&
           *cluster.run(
               3, cluster.kv(3).reads().count_keys({}, cluster.kv(3).keyspaces().find("q"))) == 40;
}

bool the_factor_changes_without_a_failed_request(RingCluster& cluster) {
    cluster.begin(1);
    int count = 0;
    for (const std::uint32_t factor : {5U, 2U, 3U}) {
        const kv::KeyspaceChange change{.history = {}, .replication_factor = factor};
        EXPECT_TRUE(cluster.run(1, cluster.kv(1).catalog().change({}, "q", change)).ok());
        for (std::size_t i = 0; i < 100; ++i) {
            EXPECT_TRUE(cluster.put(1 + (i % 5), std::to_string(count), "v").ok());
            EXPECT_EQ(cluster.get(1 + (i % 4), std::to_string(count++ / 2)), "v");
            cluster.world.run_for(std::chrono::milliseconds(30));
        }
    }
    const bool is_settled = cluster.settles();
    std::uint64_t rows = 0;
    for (const kv::RingNodeFacts& node : cluster.ring().nodes) {
        rows += node.rows;
    }
    return is_settled && rows == 900;
}

bool an_unsynced_replica_compares_before_it_answers(RingCluster& cluster) {
    cluster.configure([](server::NodeOptions& config) {
        config.host.wal.durability = storage::Durability::kInterval;
    });
    cluster.begin();
    EXPECT_TRUE(cluster.put(1, "k", "v", Consistency::kAll).ok());
    cluster.kill({1});
    cluster.kill({2, 3});
    cluster.start({1});
    const Bytes meanwhile = cluster.get(1, "k", kOne);
    cluster.start({2, 3});
    return meanwhile == "refused" && cluster.settles() && cluster.get(1, "k", kOne) == "v";
}

bool a_flush_and_a_drop_reach_an_absent_node(RingCluster& cluster) {
    cluster.begin();
    EXPECT_TRUE(cluster.put(1, "k", "v", Consistency::kAll).ok());
    cluster.kill({3});
    EXPECT_TRUE(cluster
                    .run(1,
                         cluster.kv(1).writes().delete_range(
                             {}, cluster.kv(1).keyspaces().find("q"), "", ""))
                    .ok());
    EXPECT_TRUE(cluster.put(2, "later", "v").ok());
    cluster.start({3});
    EXPECT_TRUE(cluster.settles());
    EXPECT_EQ(cluster.get(3, "k", kOne) + cluster.get(3, "later", kOne), "absentv");
    const std::string dropped = cluster.folder;
    cluster.kill({3});
    EXPECT_TRUE(cluster.run(1, cluster.kv(1).catalog().drop({}, "q")).ok());
    cluster.create(3);
    cluster.start({3});
    return cluster.settles() && cluster.get(3, "later") == "absent" &&
           std::ranges::none_of(cluster.host(3).files(), [&dropped](const std::string& path) {
               return path.starts_with(dropped);
           });
}

bool a_batch_reads_the_writes_before_it(RingCluster& cluster) {
    cluster.begin();
    const std::vector<mvcc::Operation> operations{
        {.kind = mvcc::OperationKind::kPut, .key = "k", .argument = "v"},
        {.key = "k"},
        kDeleteK,
        {.key = "k"}};
    kv::Kv& kv = cluster.kv(1);
    const auto batch =
        cluster.run(1, kv.writes().execute_batch({}, kv.keyspaces().find("q"), &operations));
    return batch->operations[1]->had_previous && !batch->operations[3]->had_previous;
}

// Two of the five nodes forward their additions.
bool a_session_sees_its_additions_on_every_node(RingCluster& cluster) {
    cluster.begin();
    cluster.session = std::make_shared<kv::SessionToken>();
    for (std::size_t i = 1; i <= 40; ++i) {
        const auto added = cluster.write(1 + (i % 5), kAddToK, Consistency::kCausal);
        if (!added.ok() || std::cmp_not_equal(added->operations[0].number, i)) {
            return false;
        }
    }
    return true;
}

bool a_session_waits_for_its_additions_and_ends(RingCluster& cluster) {
    cluster.begin();
    cluster.session = std::make_shared<kv::SessionToken>();
    EXPECT_TRUE(cluster.write(1, kAddToK).ok());
    Bytes shown;
    for (const mvcc::Operation& change : {kAddToK, ending_after(900'000), kPersistK}) {
        EXPECT_TRUE(cluster.settles());
        cluster.world.isolate(cluster.host(3));
        EXPECT_TRUE(cluster.write(1, change).ok());
        shown += cluster.get(3, "k", Consistency::kCausal) + " ";
        cluster.world.heal_all();
    }
    return shown == "refused refused refused " && cluster.settles() &&
           cluster.get(3, "k", Consistency::kCausal) == "2";
}

bool a_counter_outlives_a_missed_persist(RingCluster& cluster) {
    cluster.begin();
    EXPECT_TRUE(cluster.put(1, "k", "10").ok());
    EXPECT_TRUE(cluster.write(1, ending_after(3000), Consistency::kAll).ok());
    cluster.world.isolate(cluster.host(3));
    EXPECT_TRUE(cluster.write(1, kPersistK).ok());
    cluster.world.run_for(seconds(15));
    EXPECT_TRUE(cluster.write(3, kAddToK, kOne).ok());
    cluster.world.heal_all();
    return cluster.settles() && cluster.get(2, "k") == "11";
}

// The marks are writes to the system shard, which is on the memory engine too.
bool full_memory_is_freed_before_the_grace_ends(RingCluster& cluster) {
    cluster.grace_ms = 3'600'000;
    cluster.engine = replication::EngineKind::kMemory;
    cluster.begin();
    EXPECT_TRUE(
        cluster
            .write(1,
                   ending_after(1000,
                                {.kind = mvcc::OperationKind::kPut, .key = "e", .argument = "v"}))
            .ok());
    EXPECT_TRUE(cluster.write(1, kDeleteK).ok());
    cluster.world.run_for(seconds(15));
    EXPECT_EQ(cluster.ring().nodes[0].rows, 2U);
    cluster.configure([](server::NodeOptions& config) { config.kv.limits.memory_bytes_max = 1; });
    cluster.kill({1, 2, 3});
    cluster.start({1, 2, 3});
    EXPECT_EQ(cluster.put(1, "k", "v").status().code(), Code::kMemoryFull);
    cluster.world.run_for(seconds(10));
    return cluster.ring().nodes[0].rows == 0;
}

bool each_loss_waits_until_it_is_accepted(RingCluster& cluster) {
    cluster.begin();
    EXPECT_TRUE(cluster.put(1, "k", "v", Consistency::kAll).ok());
    for (int i = 0; i < 2; ++i) {
        cluster.wipe({1, 2});
        cluster.kill({3});
        EXPECT_EQ(cluster.accept_loss().code(), Code::kUnavailable);
        cluster.start({3});
        EXPECT_EQ(cluster.get(1, "k"), "refused");
        EXPECT_TRUE(cluster.accept_loss().ok());
    }
    return cluster.get(1, "k", kOne) == "v" && cluster.settles();
}

bool the_loss_of_an_only_copy_can_be_accepted(RingCluster& cluster) {
    cluster.begin(1);
    cluster.wipe({2});
    return !cluster.settles() && cluster.accept_loss().ok() && cluster.settles();
}

bool an_accepted_loss_falls_back_on_a_stale_replica(RingCluster& cluster) {
    cluster.configure(
        [](server::NodeOptions& config) { config.host.quorum.stale_after = seconds(2); });
    cluster.begin();
    EXPECT_TRUE(cluster.put(1, "stays", "v", Consistency::kAll).ok());
    cluster.kill({3});
    EXPECT_TRUE(cluster.write(1, kDeleteK).ok());
    cluster.world.run_for(seconds(15));
    cluster.wipe({1, 2});
    cluster.start({3});
    EXPECT_FALSE(cluster.settles());
    const Status accepted = cluster.accept_loss();
    EXPECT_TRUE(accepted.ok()) << accepted.to_string();
    EXPECT_EQ(cluster.get(1, "stays"), "v");
    return cluster.settles();
}

bool every_node_knows_a_keyspace_that_was_just_made(RingCluster& cluster) {
    cluster.begin();
    EXPECT_TRUE(cluster.run(1, cluster.kv(1).catalog().drop({}, "q")).ok());
    cluster.world.run_for(seconds(2));
    cluster.host(3).disk_faults().slowness = 50;
    cluster.create(3);
    cluster.kill({1, 2, 3});
    cluster.host(3).disk_faults().slowness = 1;
    for (const std::size_t node : {1U, 2U, 3U}) {
        cluster.start({node});
        if (cluster.kv(node).keyspaces().find("q") == nullptr ||
            !cluster.put(node, "k", "v", kOne).ok()) {
            return false;
        }
        cluster.kill({node});
    }
    return true;
}

// An empty replica drops the value under a new end as a late copy, so it must not confirm that write.
bool a_filling_replica_confirms_no_write_that_it_dropped(RingCluster& cluster) {
    cluster.begin();
    EXPECT_TRUE(cluster.put(1, "k", "v", Consistency::kAll).ok());
    EXPECT_TRUE(cluster.write(1, {.kind = mvcc::OperationKind::kDelete, .key = "other"}).ok());
    cluster.world.run_for(seconds(10));
    cluster.kill({3});
    EXPECT_TRUE(cluster.write(1, ending_after(900'000)).ok());
    EXPECT_TRUE(cluster.host(3).remove_path(cluster.folder).ok());
    cluster.start({3});
    const bool is_owed = cluster.ring().nodes[0].hints.contains("n3");
    EXPECT_TRUE(cluster.put(3, "meanwhile", "w").ok());
    return is_owed && cluster.settles() &&
           cluster.get(3, "k", kOne) + cluster.get(3, "meanwhile", kOne) == "vw";
}

struct BoundRead final : replication::slices::KeyCall {
    virtual ~BoundRead() = default;
    void on_done() override {}
};

async::Task<bool> lacks_value(kv::Kv* kv, std::atomic<std::int64_t>* room) {
    BoundRead read;
    read.slice = replication::slices::slice_id(kv->keyspaces().find("q")->info().shard, 0);
    read.key = "k";
    read.token = quorum::token_of(read.key);
    read.room = room;
    kv->host().slices().submit(read);
    co_await kv->env().clock.sleep(replication::slices::kRequestTimeout + seconds(1));
    co_return read.lacks_value&& read.shown&& read.shown->value.empty();
}

bool reads_bring_no_values_beyond_their_room(RingCluster& cluster) {
    cluster.begin();
    EXPECT_TRUE(cluster.put(1, "k", "value").ok());
    std::atomic<std::int64_t> room = 3;
    EXPECT_FALSE(cluster.run(1, lacks_value(&cluster.kv(1), &room)));
    return cluster.run(1, lacks_value(&cluster.kv(1), &room));
}

bool a_forgotten_key_is_not_learned_from_a_replica_that_is_behind(RingCluster& cluster) {
    constexpr Consistency kCausal = Consistency::kCausal;
    cluster.begin();
    EXPECT_TRUE(cluster.put(1, "k", "1", Consistency::kAll).ok());
    cluster.kill({3});
    cluster.session = std::make_shared<kv::SessionToken>();
    for (std::size_t i = 1; i <= kv::SessionToken::kMarksMax + 1; ++i) {
        EXPECT_TRUE(cluster.put(1, Bytes(i, 'k'), "100", kCausal).ok());
    }
    cluster.kill({1, 2});
    cluster.start({3});
    EXPECT_FALSE(cluster.write(3, kAddToK, kCausal).ok());
    EXPECT_FALSE(cluster.write(3, kPersistK, kCausal).ok());
    EXPECT_EQ(cluster.get(3, "k", kOne), "1");
    EXPECT_EQ(cluster.get(3, "k", kCausal), "refused");
    cluster.start({1, 2});
    return cluster.write(3, kAddToK, kCausal).ok() && cluster.get(3, "k", kCausal) == "101";
}

bool the_slower_of_two_clocks_shortens_no_lifetime(RingCluster& cluster) {
    cluster.begin();
    cluster.kill({2, 3});
    cluster.host(2).jump_wall_clock(-std::chrono::minutes(10));
    cluster.start({2});
    EXPECT_TRUE(cluster.put(2, "k", "v").ok());
    EXPECT_TRUE(cluster.write(2, ending_after(300'000)).ok());
    EXPECT_EQ(cluster.get(1, "k"), "v");
    cluster.start({3});
    cluster.world.run_for(seconds(25));  // until the third clock has decided
    return cluster.get(1, "k") == "v";
}

bool a_far_stamp_outlives_no_put_of_its_session_and_no_flush(RingCluster& cluster) {
    cluster.begin();
    cluster.kill({1, 2, 3});
    cluster.host(3).jump_wall_clock(std::chrono::hours(1));
    cluster.start({3});
    cluster.session = std::make_shared<kv::SessionToken>();
    EXPECT_TRUE(cluster.put(3, "k", "first", Consistency::kCausal).ok());
    cluster.kill({3});
    cluster.host(3).jump_wall_clock(-std::chrono::hours(1));
    cluster.start({1, 2});
    EXPECT_FALSE(cluster.put(1, "k", "second", Consistency::kCausal).ok());
    cluster.start({3});
    EXPECT_TRUE(cluster.put(1, "k", "second", Consistency::kCausal).ok() && cluster.settles());
    EXPECT_EQ(cluster.get(2, "k"), "second");
    kv::Kv& kv = cluster.kv(1);
    EXPECT_TRUE(
        cluster.run(1, kv.writes().delete_range({}, kv.keyspaces().find("q"), "", "")).ok());
    return cluster.get(2, "k") == "absent" &&
           cluster.put(1, "new", "v")->stamp.milliseconds() < kv.now_ms() + 1000;
}

// Node 3 has a share in the counter, misses its reset, and then adds alone.
template <typename Reset>
Bytes sum_after_missed(RingCluster& cluster, Reset reset) {
    cluster.grace_ms = 3'600'000;
    cluster.begin();
    EXPECT_TRUE(cluster.write(3, kAddToK, kOne).ok());
    cluster.kill({3});
    EXPECT_TRUE(reset());
    cluster.kill({1, 2});
    cluster.start({3});
    for (int i = 0; i < 10; ++i) {
        EXPECT_TRUE(cluster.write(3, kAddToK, kOne).ok());
    }
    cluster.start({1, 2});
    EXPECT_TRUE(cluster.settles());
    Bytes sum = cluster.get(1, "k", Consistency::kAll);
    const bool is_lost = sum == "0" || sum == "absent";
    EXPECT_EQ(cluster.metric(3, "kvstore_quorum_unseen_overwrites_total"), is_lost ? 1 : 0);
    return sum;
}

bool additions_outlive_a_missed_put(RingCluster& cluster) {
    return sum_after_missed(cluster, [&] { return cluster.put(1, "k", "0").ok(); }) == "10";
}

bool additions_outlive_a_missed_flush(RingCluster& cluster) {
    const auto flush = [&cluster] {
        kv::Kv& kv = cluster.kv(1);
        return cluster.run(1, kv.writes().delete_range({}, kv.keyspaces().find("q"), "", "")).ok();
    };
    return sum_after_missed(cluster, flush) == "10";
}

bool additions_outlive_a_delete_beyond_a_partition(RingCluster& cluster) {
    cluster.grace_ms = 3'600'000;
    cluster.begin();
    cluster.world.isolate(cluster.host(3));
    EXPECT_TRUE(cluster.write(3, kAddToK, kOne).ok());
    cluster.world.run_for(seconds(3));
    EXPECT_TRUE(cluster.write(1, kDeleteK).ok());
    cluster.world.run_for(seconds(2));
    EXPECT_TRUE(cluster.write(3, kAddToK, kOne).ok());
    cluster.world.heal_all();
    return cluster.settles() && cluster.get(1, "k", Consistency::kAll) == "1";
}

// As in a rolling restart: node 2 stops as soon as the stale node 3 says that it is ready.
bool a_returned_node_is_ready_only_when_it_is_filled(RingCluster& cluster) {
    cluster.configure([](server::NodeOptions& config) {
        config.host.quorum.stale_after = seconds(2);
        config.host.quorum.repair_bytes_per_second = 20'000;
    });
    cluster.begin();
    for (int i = 0; i < 20; ++i) {
        EXPECT_TRUE(cluster.put(1, std::to_string(i), Bytes(5000, 'v')).ok());
    }
    cluster.kill({3});
    EXPECT_TRUE(cluster.write(1, kDeleteK).ok());
    cluster.world.run_for(seconds(15));
    cluster.start({3}, Duration());
    for (int i = 0; i < 2000 && !cluster.is_ready(3); ++i) {
        cluster.world.run_for(std::chrono::milliseconds(20));
    }
    cluster.kill({2});
    for (int i = 0; i < 20; ++i) {
        if (cluster.get(1, std::to_string(i)) == "refused") {
            return false;
        }
    }
    return cluster.is_ready(3);
}

// Otherwise a loss in one keyspace would take the nodes out of service for all keyspaces.
bool a_refill_that_needs_an_operator_leaves_the_node_ready(RingCluster& cluster) {
    cluster.begin();
    cluster.wipe({1, 2});
    EXPECT_FALSE(cluster.is_ready(1));
    cluster.world.run_for(seconds(20));
    return cluster.is_ready(1) && cluster.metric(1, "kvstore_quorum_unfilled_parts") > 0;
}

bool hints_and_metrics_count_right_beyond_memory(RingCluster& cluster) {
    constexpr int kKeys = 100;
    cluster.configure([](server::NodeOptions& config) { config.lsm_memory_bytes = 1U << 20U; });
    cluster.engine = replication::EngineKind::kLsm;
    cluster.begin();
    for (int i = 0; i < kKeys; ++i) {
        EXPECT_TRUE(cluster.put(1, std::to_string(i), Bytes(30'000, 'v')).ok());
    }
    EXPECT_TRUE(cluster.settles());
    cluster.kill({3});
    for (int round = 0; round < 3; ++round) {
        EXPECT_TRUE(cluster.put(1, "k", "v").ok());
        EXPECT_TRUE(cluster.run(1, cluster.kv(1).host().persist_all()).ok());
        for (int i = 0; i < kKeys; ++i) {
            EXPECT_EQ(cluster.get(1, std::to_string(i), kOne).size(), 30'000U);
        }
        cluster.world.run_for(seconds(2));
    }
    const ShardId keyspace = cluster.kv(1).keyspaces().find("q")->info().shard;
    const std::uint64_t held = cluster.kv(1).host().slices().usage(keyspace).memory_bytes;
    double of_shards = 0;
    for (const replication::ShardStatistics& shard : cluster.kv(1).host().statistics()) {
        of_shards += static_cast<double>(shard.engine.memory_bytes);
    }
    EXPECT_EQ(cluster.metric(1, "kvstore_storage_memory_bytes"),
              of_shards + static_cast<double>(held));
    EXPECT_GT(cluster.metric(1, "kvstore_storage_cold_reads_total"), 0);
    EXPECT_EQ(cluster.metric(1, "kvstore_quorum_hints"), 1);
    return held > 0;
}

bool a_node_takes_no_rows_before_it_has_saved_the_keyspace(RingCluster& cluster) {
    cluster.begin();
    EXPECT_TRUE(cluster.run(1, cluster.kv(1).catalog().drop({}, "q")).ok());
    sim::DiskFaults& faults = cluster.host(3).disk_faults();
    faults.path_prefix = replication::shard_folder(kvstore::cluster::kSystemShardId) + "/";
    faults.on(sim::DiskCall::kOpen).chance = 1'000'000;
    cluster.create(3);
    const bool has_slice = std::ranges::any_of(
        cluster.host(3).files(),
        [&cluster](const std::string& path) { return path.starts_with(cluster.folder); });
    faults = {};
    return !has_slice && cluster.settles() && cluster.put(3, "k", "v", Consistency::kAll).ok();
}

struct Story {
    const char* name;
    bool (*holds)(RingCluster&);
    std::vector<PlantedBug> bugs{};
    std::uint32_t nodes = 3;

    [[nodiscard]] bool tell() const {
        auto cluster = std::make_shared<RingCluster>(nodes);
        const bool has_held = holds(*cluster);
        sim::internal::bury(std::move(cluster));
        return has_held;
    }
};

class QuorumStory : public ::testing::TestWithParam<Story> {};

TEST_P(QuorumStory, HoldsAndCatchesItsBugs) {
    EXPECT_TRUE(GetParam().tell());
#ifdef KVSTORE_PLANTED_BUGS
    for (const PlantedBug bug : GetParam().bugs) {
        const ScopedPlantedBug planted(bug);
        EXPECT_FALSE(GetParam().tell()) << bug.name();
    }
#endif
}

std::vector<Story> quorum_stories() {
    return {
        {"KeyOfNextYear", a_key_of_next_year_can_be_written, {bugs::kQuorumSkipsFirstRound}},
        {"OneReplica", one_replica_is_no_quorum, {bugs::kQuorumCountsStandIns}},
        {"WipedReplica", a_wiped_replica_answers_no_read, {bugs::kQuorumCountsUnfilled}},
        {"StaleReplica", a_stale_replica_brings_nothing_back, {bugs::kQuorumMergesStaleReplica}},
        {"Tombstone", a_tombstone_waits_for_every_replica, {bugs::kQuorumMarksByTime}},
        {"Hint",
         a_hint_stays_until_it_is_confirmed,
         {bugs::kQuorumHintOutsideBatch, bugs::kQuorumForgetsHintEarly}},
        {"Restart", stamps_rise_over_a_restart, {bugs::kQuorumStampsFall}},
        {"FarClock", a_far_clock_gives_no_stamp, {bugs::kQuorumTrustsFarClock}},
        {"LostLog", a_counter_survives_a_lost_log, {bugs::kQuorumReusesCounterLife}, 5},
        {"Partition", both_sides_of_a_partition_keep_their_writes, {}, 5},
        {"OtherFactor", the_factor_changes_without_a_failed_request, {}, 5},
        {"SessionAdds", a_session_sees_its_additions_on_every_node, {}, 5},
        {"SessionWaits", a_session_waits_for_its_additions_and_ends},
        {"MissedPersist", a_counter_outlives_a_missed_persist},
        {"FullMemory", full_memory_is_freed_before_the_grace_ends},
        {"Loss", each_loss_waits_until_it_is_accepted},
        {"LossOfOnlyCopy", the_loss_of_an_only_copy_can_be_accepted},
        {"LossBesideStale", an_accepted_loss_falls_back_on_a_stale_replica},
        {"YoungKeyspace", every_node_knows_a_keyspace_that_was_just_made},
        {"WriteDuringFill", a_filling_replica_confirms_no_write_that_it_dropped},
        {"RoomOfReads", reads_bring_no_values_beyond_their_room},
        {"MixedBatch", a_batch_reads_the_writes_before_it},
        {"PowerCut", an_unsynced_replica_compares_before_it_answers},
        {"ForgottenKey", a_forgotten_key_is_not_learned_from_a_replica_that_is_behind},
        {"SlowClock", the_slower_of_two_clocks_shortens_no_lifetime},
        {"FarStamp", a_far_stamp_outlives_no_put_of_its_session_and_no_flush},
        {"MissedPut", additions_outlive_a_missed_put, {bugs::kQuorumDropsShareByBirth}},
        {"MissedFlush", additions_outlive_a_missed_flush, {bugs::kQuorumDropsShareByBirth}},
        {"MissedDelete",
         additions_outlive_a_delete_beyond_a_partition,
         {bugs::kQuorumDropsShareByBirth}},
        {"Readiness",
         a_returned_node_is_ready_only_when_it_is_filled,
         {bugs::kQuorumReadyWhileUnfilled}},
        {"StalledRefill", a_refill_that_needs_an_operator_leaves_the_node_ready},
        {"BeyondMemory", hints_and_metrics_count_right_beyond_memory},
        {"UnsavedKeyspace", a_node_takes_no_rows_before_it_has_saved_the_keyspace},
        {"FlushAndDrop", a_flush_and_a_drop_reach_an_absent_node}};
}

INSTANTIATE_TEST_SUITE_P(Rules,
                         QuorumStory,
                         ::testing::ValuesIn(quorum_stories()),
                         [](const auto& story) { return std::string(story.param.name); });

}  // namespace
}  // namespace kvstore::simulation
