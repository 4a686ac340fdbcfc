// Members that come, go and move the system shard, over whole nodes.
#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "base/log.h"
#include "base/random.h"
#include "cluster/planted_bugs.h"
#include "http/client.h"
#include "kv/shard/key_requests.h"
#include "kv/shard/read_codec.h"
#include "kv/shard/readable.h"
#include "kv/types/keyspace_record.h"
#include "replication/planted_bugs.h"
#include "replication/strong/raft_group.h"
#include "sim/world.h"
#include "simulation/internal/fleet.h"
#include "simulation/internal/replica_watch.h"

namespace kvstore::simulation {
namespace {

using internal::Fleet;
using internal::Member;
using std::chrono::seconds;

constexpr Duration kPatience = seconds(60);

struct Stage {
    explicit Stage(std::uint64_t seed) : world(seed), random(seed) {}

    sim::World world;
    Random random;
    std::optional<Fleet> fleet;
};

class WholeMembers : public testing::Test {
protected:
    WholeMembers() { set_log_level(LogLevel::kOff); }
    ~WholeMembers() override {
        sim::internal::bury(std::move(stage_));  // nodes run in it
        set_log_level(LogLevel::kInfo);
    }

    // Discards the cluster, and takes a new world.
    void start_over(std::uint64_t seed) {
        sim::internal::bury(std::exchange(stage_, std::make_unique<Stage>(seed)));
    }

    // Of `founders`, and then `joiners` that join it one after another.
    void begin(std::uint32_t founders, std::uint32_t joiners) {
        fleet().emplace(world(), stage_->random, founders, joiners);
        for (const auto& member : fleet()->members()) {
            fleet()->start(*member);
        }
        until([&] { return fleet()->all_up(); }, "the founders did not start");
        for (std::uint32_t i = 0; i < joiners; ++i) {
            fleet()->grow();
            until([&] { return fleet()->all_up(); }, "a node did not join");
        }
        until([&] { return all_are_active(); }, "a node is not taken in");
    }
    // As the first node sees them.
    [[nodiscard]] bool all_are_active() {
        const auto& nodes = kv(1).options().cluster.directory->view()->metadata.nodes;
        return nodes.size() == fleet()->size() &&
               std::ranges::all_of(nodes, [](const cluster::NodeRecord& node) {
                   return node.state == cluster::NodeState::kActive;
               });
    }

    [[nodiscard]] Stage& stage() { return *stage_; }
    [[nodiscard]] std::optional<Fleet>& fleet() { return stage_->fleet; }
    [[nodiscard]] sim::World& world() { return stage_->world; }
    [[nodiscard]] Member& member(std::size_t number) { return fleet()->at(number - 1); }
    [[nodiscard]] kv::Kv& kv(std::size_t number) { return member(number).node->kv(); }
    [[nodiscard]] bool has_system_replica(std::size_t number) {
        return kv(number).host().find_group(kv::kSystemShard) != nullptr;
    }

    struct Places {
        std::size_t from = 0;  // has the system shard
        std::size_t to = 0;    // the only one that does not
    };
    // Five of six nodes have it.
    Places begin_six() {
        begin(5, 1);
        world().run_for(seconds(20));  // balanced
        const std::size_t to = first_without_system_replica();
        return {.from = to == 1 ? 2U : 1U, .to = to};
    }

    [[nodiscard]] std::size_t first_without_system_replica() {
        std::size_t number = 1;
        while (has_system_replica(number)) {
            ++number;
        }
        return number;
    }

    template <typename Condition>
    void until(Condition condition, const char* otherwise) {
        ASSERT_TRUE(world().run_until(condition, kPatience)) << otherwise;
    }
    template <typename T>
    T run(std::size_t number, async::Task<T> task) {
        return world().block_on(*member(number).host, std::move(task), kPatience);
    }

    void restart(std::size_t number) {
        fleet()->crash(member(number), sim::CrashKind::kPowerLoss);
        fleet()->start(member(number));
        until([&] { return member(number).is_up(); }, "a node did not start again");
    }
    // Asks `asked`, as an operator does, until it is done.
    void move_system_shard(std::size_t asked, const std::string& from, const std::string& to) {
        move_shard(asked, kv::kSystemShard, from, to);
    }
    void move_shard(std::size_t asked,
                    ShardId shard,
                    const std::string& from,
                    const std::string& to) {
        administer(asked,
                   "/v1/cluster/shards/" + std::to_string(shard.value()) + "/move",
                   R"({"from":")" + from + R"(","to":")" + to + R"("})");
    }
    void administer(std::size_t asked,
                    const std::string& path,
                    std::string body,
                    std::uint32_t status = 200) {
        http::ClientRequest request;
        request.method = http::Method::kPost;
        request.target = path + "?wait=30s";
        request.body = std::move(body);
        sim::Host& desk = world().add_host("desk" + std::to_string(++desk_count_));
        http::Client client(desk.env(), {.host = member(asked).name, .port = 8080});
        const auto answer = world().block_on(
            desk, client.request(std::move(request), async::Deadline()), kPatience);
        ASSERT_TRUE(answer.ok()) << answer.status().to_string();
        ASSERT_EQ(answer->status, status) << answer->body;
    }
    // Makes a keyspace through `asked`; all who are up see it.
    void create(std::size_t asked, const std::string& name, std::uint32_t factor = 3) {
        kv::KeyspaceOptions options;
        options.replication_factor = factor;
        options.engine = replication::EngineKind::kMemory;
        std::vector<Bytes> unsplit;
        const auto created =
            run(asked,
                kv(asked).catalog().create(kv::CallContext(), name, options, std::move(unsplit)));
        ASSERT_TRUE(created.ok()) << created.status().to_string();
        for (std::size_t number = 1; number <= fleet()->size(); ++number) {
            until([&] { return kv(number).keyspaces().find(name) != nullptr; }, "it is not seen");
        }
    }
    Status read_after_removal_and_crash();
    Status write(std::size_t number,
                 std::string_view keyspace,
                 mvcc::OperationKind kind,
                 kv::Consistency level = kv::Consistency::kLinearizable) {
        kv::CallContext context;
        context.consistency = level;
        context.deadline = async::Deadline::after(world().now(), seconds(10));
        const mvcc::Command command{.operations = {{.kind = kind, .key = "k", .delta = 1}}};
        return run(number,
                   kv(number).writes().execute(
                       context, kv(number).keyspaces().find(keyspace), &command))
            .status();
    }
    // Whether the replacement of node 3 takes its name, or joins beside its record.
    enum class Name : std::uint8_t { kSame, kNew };
    Status change_after_replacement_fills_its_disk(Name name);

private:
    int desk_count_ = 0;
    std::shared_ptr<Stage> stage_ = std::make_shared<Stage>(1);
};

TEST_F(WholeMembers, ANodeThatLeavesTheSystemShardKeepsNoReplicaOfIt) {
    const auto [from, to] = begin_six();

    move_system_shard(from, member(from).name, member(to).name);

    until([&] { return has_system_replica(to) && !has_system_replica(from); }, "it stays behind");
    EXPECT_EQ(fleet()->failure(), "");
}

TEST_F(WholeMembers, ANodeThatLeftTheSystemShardFollowsItThroughOthers) {
    const Places places = begin_six();
    move_system_shard(places.from, member(places.from).name, member(places.to).name);
    until([&] { return !has_system_replica(places.from); }, "it stays behind");

    create(places.to, "seen");
    create(places.from, "made");
    restart(places.from);
    create(places.to, "later");

    EXPECT_FALSE(has_system_replica(places.from));
    EXPECT_NE(kv(places.from).keyspaces().find("seen"), nullptr);
    EXPECT_NE(kv(places.from).keyspaces().find("made"), nullptr);
}

TEST_F(WholeMembers, ANodeThatLeftTheSystemShardMayHoldItAgain) {
    const Places places = begin_six();
    const std::string from = member(places.from).name;
    const std::string to = member(places.to).name;
    move_system_shard(places.from, from, to);
    until([&] { return !has_system_replica(places.from); }, "it stays behind");

    move_system_shard(places.from, to, from);

    until([&] { return has_system_replica(places.from) && !has_system_replica(places.to); },
          "it stays behind");
    create(places.to, "seen");
    restart(places.from);
    EXPECT_TRUE(has_system_replica(places.from));
}

// Nobody tells it: what it has is an old member's replica, which asks for votes.
TEST_F(WholeMembers, ANodeThatWasCutOffLearnsThatTheSystemShardHasMoved) {
    const auto [victim, without] = begin_six();
    const std::size_t asked = victim == 1 && without != 2 ? 2 : 3;
    world().isolate(*member(victim).host);
    world().run_for(seconds(10));
    move_system_shard(asked, member(victim).name, member(without).name);
    EXPECT_TRUE(has_system_replica(victim));

    world().heal_all();

    until([&] { return !has_system_replica(victim); }, "it stays behind");
    create(victim, "made");
}

// It won the votes to ask for votes, and was cut off before it asked, while the leader was heard
// again: the group goes on at an earlier term than the one that it has come to, and tells it
// nothing.
TEST_F(WholeMembers, ANodeOfALaterTermThanTheGroupItLeftFindsItsLeader) {
    const std::size_t without = begin_six().to;
    const auto group = [&](std::size_t number) {
        return dynamic_cast<replication::LocalHost&>(kv(number).host())
            .find_raft_group(kv::kSystemShard);
    };
    std::size_t leader = 0;
    std::size_t victim = 0;
    std::size_t stays = 0;
    for (int round = 0; round < 50; ++round) {
        std::vector<std::size_t> others;
        for (std::size_t number = 1; number <= 6; ++number) {
            if (number != without && group(number)->is_leader()) {
                leader = number;
            } else if (number != without) {
                others.push_back(number);
            }
        }
        ASSERT_EQ(others.size(), 4U);
        const Term before = group(leader)->term();
        const auto asks = [&](std::size_t number) {
            return group(number)->term() > before;
        };
        world().isolate(*member(leader).host);
        until([&] { return std::ranges::any_of(others, asks); }, "nobody asks");
        victim = *std::ranges::find_if(others, asks);
        stays = victim == others[0] ? others[1] : others[0];
        world().heal_all();
        world().isolate(*member(victim).host);
        for (const std::size_t other : others) {
            if (other != victim) {
                world().reset_connections(*member(victim).host, *member(other).host);
            }
        }
        world().run_for(seconds(5));
        if (group(victim)->term() > group(leader)->term() && group(leader)->is_leader()) {
            break;
        }
        world().heal_all();
        world().run_for(seconds(10));
    }
    move_system_shard(stays, member(victim).name, member(without).name);
    ASSERT_GT(group(victim)->term(), group(stays)->term());

    world().heal_all();

    until([&] { return !has_system_replica(victim); }, "it stays behind");
    create(victim, "made");
}

// A start without the replica finds the others by what was noted of them, so that comes first.
TEST_F(WholeMembers, TheOthersAreNotedBeforeTheReplicaGoes) {
    const auto [from, to] = begin_six();
    sim::DiskFaults& faults = member(from).host->disk_faults();
    faults.path_prefix = "members";
    faults.on(sim::DiskCall::kWrite).chance = 1'000'000;
    move_system_shard(from, member(from).name, member(to).name);
    world().run_for(seconds(5));
    EXPECT_TRUE(has_system_replica(from));

    faults = {};

    until([&] { return !has_system_replica(from); }, "it stays behind");
    restart(from);
    create(to, "seen");
}

// Whom it knew has left, and come again under another number and the same address.
TEST_F(WholeMembers, ANodeWhoseOnlyKnownMemberWasReplacedFindsTheClusterAgain) {
    fleet().emplace(world(), stage().random, 1, 2);
    fleet()->start(member(1));
    until([&] { return member(1).is_up(); }, "the founder did not start");
    // Without a vote it may be away.
    administer(1, "/v1/cluster/members", R"({"name":"n2","learner":true})", 201);
    fleet()->grow();
    until([&] { return member(2).is_up() && kv(2).keyspaces().default_keyspace() != nullptr; },
          "a node did not join");
    world().run_for(seconds(2));
    fleet()->crash(member(2), sim::CrashKind::kKill);
    member(2).holds = 1;
    fleet()->grow();
    until([&] { return member(3).is_up() && all_are_active(); }, "a node did not join");
    administer(3, "/v1/cluster/members/n1/decommission", "");
    until(
        [&] {
            const auto view = kv(3).options().cluster.directory->view();
            return cluster::has_left(view->metadata.find_node(NodeId(1))->state);
        },
        "it gives nothing away");
    fleet()->begin_anew(member(1));
    until([&] { return member(1).is_up(); }, "it was not taken in again");

    member(2).holds = 0;
    fleet()->start(member(2));

    until([&] { return member(2).is_up() && kv(2).keyspaces().default_keyspace() != nullptr; },
          "it finds nobody");
    create(1, "seen");
}

TEST_F(WholeMembers, AStateIsSentNoFasterThanItMayBe) {
    constexpr std::uint64_t kRate = 100'000;
    constexpr int kValues = 20;
    fleet().emplace(world(), stage().random, 1, 1);
    for (const auto& each : fleet()->members()) {
        each->config.rpc.stream_bytes_per_second = kRate;
    }
    fleet()->start(member(1));
    until([&] { return fleet()->all_up(); }, "the founder did not start");
    fleet()->grow();
    until([&] { return fleet()->all_up() && all_are_active(); }, "a node did not join");
    world().run_for(seconds(20));  // balanced
    create(1, "large", /*factor=*/1);
    const std::string value(50'000, 'x');
    for (int i = 0; i < kValues; ++i) {
        const std::string key = std::to_string(i);
        mvcc::Command command;
        mvcc::Operation& put = command.operations.emplace_back();
        put.kind = mvcc::OperationKind::kPut;
        put.key = key;
        put.argument = value;
        ASSERT_TRUE(
            run(1, kv(1).writes().execute({}, kv(1).keyspaces().find("large"), &command)).ok());
    }
    const ShardId shard = kv(1).keyspaces().find("large")->shards().front()->id();
    const bool is_on_first =
        dynamic_cast<replication::LocalHost&>(kv(1).host()).find_raft_group(shard) != nullptr;
    const MonotonicTime began = world().now();

    move_shard(1, shard, is_on_first ? "n1" : "n2", is_on_first ? "n2" : "n1");

    EXPECT_GE(world().now() - began, seconds(kValues * value.size() / kRate) * 9 / 10);
}

// Through the node that does not hold it, where it is led elsewhere.
TEST_F(WholeMembers, AReadThroughAnotherNodeIsOfTheSessionAndOfTheShardsOwnKeys) {
    begin(1, 1);
    kv::KeyspaceOptions options;
    options.engine = replication::EngineKind::kMemory;
    std::vector<Bytes> split_at{"m"};
    ASSERT_TRUE(run(1, kv(1).catalog().create({}, "divided", options, std::move(split_at))).ok());
    until([&] { return kv(2).keyspaces().find("divided") != nullptr; }, "it is not seen");
    const kv::ShardHandle shard = kv(1).keyspaces().find("divided")->shards().front();
    const std::size_t other = kv(1).host().find_group(shard->id()) != nullptr ? 2 : 1;
    const kv::KeyspaceHandle there = kv(other).keyspaces().find("divided");
    mvcc::Command command;
    mvcc::Operation& put = command.operations.emplace_back();
    put.kind = mvcc::OperationKind::kPut;
    put.key = "a";
    put.argument = "1";
    ASSERT_TRUE(run(other, kv(other).writes().execute({}, there, &command)).ok());

    kv::CallContext context;
    context.session = std::make_shared<kv::SessionToken>();
    ASSERT_TRUE(run(other, kv(other).reads().get(context, there, "a", Revision())).ok());
    EXPECT_EQ(context.session->seen(shard->id()), Revision(1));

    kv::TypedCall read(kv::GetKeys{.keys = {"z"}});
    const auto answer =
        run(other,
            there->shards().front()->group().ask(
                kv::encode_request({}, read), replication::AskWhom::kLeader, async::Deadline()));
    EXPECT_EQ(answer.status().code(), Code::kUnavailable) << "the other shard holds it";
}

// Who is left alone in a group of two knows it after a crash too: the other one's replica is gone,
// and so is its vote.
TEST_F(WholeMembers, AShardThatMovedToAnotherNodeIsLedAfterACrashOfThatOne) {
    begin(1, 1);
    create(1, "single", /*factor=*/1);
    const ShardId shard = kv(1).keyspaces().find("single")->info().shard;
    const auto has_replica = [&](std::size_t number) {
        return kv(number).host().find_group(shard) != nullptr;
    };
    const std::size_t from = has_replica(1) ? 1 : 2;
    const std::size_t to = 3 - from;
    move_shard(from, shard, member(from).name, member(to).name);

    restart(to);
    until([&] { return !has_replica(from); }, "it stays behind");

    kv::CallContext context;
    context.deadline = async::Deadline::after(world().now(), seconds(5));
    const auto read = run(
        from, kv(from).reads().get(context, kv(from).keyspaces().find("single"), "k", Revision()));
    EXPECT_TRUE(read.ok()) << read.status().to_string();
}

// The same of three: two of those who stay are a majority, whether or not they knew at once that a
// fourth one had gone.
Status WholeMembers::read_after_removal_and_crash() {
    begin(4, 0);
    world().run_for(seconds(20));  // balanced
    const ShardId shard = kv(1).keyspaces().default_keyspace()->info().shard;
    const auto has_replica = [&](std::size_t number) {
        return kv(number).host().find_group(shard) != nullptr;
    };
    std::vector<std::size_t> holders;
    std::size_t free = 0;
    for (std::size_t number = 1; number <= 4; ++number) {
        if (has_replica(number)) {
            holders.push_back(number);
        } else {
            free = number;
        }
    }
    KVSTORE_ASSERT(holders.size() == 3);
    const std::size_t gone = holders[0];
    const std::size_t stays = holders[1];
    move_shard(free, shard, member(gone).name, member(free).name);
    until([&] { return !has_replica(gone); }, "it stays behind");
    world().run_for(seconds(1));  // and its files go

    for (const auto& each : fleet()->members()) {
        fleet()->crash(*each, sim::CrashKind::kPowerLoss);
    }
    for (const std::size_t number : {gone, stays, free}) {
        fleet()->start(member(number));
    }
    until([&] { return member(gone).is_up() && member(stays).is_up() && member(free).is_up(); },
          "a node did not start again");

    kv::CallContext context;
    context.deadline = async::Deadline::after(world().now(), seconds(10));
    const auto read = run(
        gone,
        kv(gone).reads().get(context, kv(gone).keyspaces().default_keyspace(), "k", Revision()));
    return read.status();
}

// Whether the removal becomes durable by chance depends on the seed.
constexpr std::uint64_t kRemovalSeeds = 6;

TEST_F(WholeMembers, AfterACrashNobodyAsksForTheVoteOfOneWhoWasRemoved) {
    for (std::uint64_t seed = 1; seed <= kRemovalSeeds; ++seed) {
        start_over(seed);

        const Status read = read_after_removal_and_crash();

        EXPECT_TRUE(read.ok()) << seed << ": " << read.to_string();
    }
}

#if defined(KVSTORE_PLANTED_BUGS)
TEST_F(WholeMembers, ARemovalThatIsNotSettledIsCaught) {
    const ScopedPlantedBug planted(bugs::kGroupForgetsRemovals);
    bool is_caught = false;

    for (std::uint64_t seed = 1; seed <= kRemovalSeeds && !is_caught; ++seed) {
        start_over(seed);
        is_caught = !read_after_removal_and_crash().ok();
    }

    EXPECT_TRUE(is_caught);
}
#endif

Status system_shard_stopped() {
    return {Code::kInternal, "the system shard takes no writes"};
}

// The disk of the new node fills at the worst moment: when it gets a vote in the system shard.
Status WholeMembers::change_after_replacement_fills_its_disk(Name name) {
    fleet().emplace(world(), stage().random, 3, 1);
    for (const std::size_t number : {1U, 2U, 3U}) {
        fleet()->start(member(number));
    }
    until([&] { return fleet()->all_up(); }, "the founders did not start");
    world().run_for(seconds(3));
    fleet()->crash(member(3), sim::CrashKind::kKill);
    world().run_for(seconds(10));
    const std::size_t fresh = name == Name::kSame ? 3 : 4;
    if (name == Name::kSame) {
        fleet()->begin_anew(member(3));
    } else {
        fleet()->grow();
    }
    const auto has_vote = [&] {
        return std::ranges::any_of(kv(1).host().statistics(), [](const auto& shard) {
            return shard.description.id == kv::kSystemShard &&
                   std::ranges::count(shard.voters, NodeId(4)) > 0;
        });
    };
    for (int ms = 0; ms < 3000 && !has_vote(); ++ms) {
        world().run_for(std::chrono::milliseconds(1));
    }
    member(fresh).host->disk_faults().capacity = 0;
    // The dead voter is removed within milliseconds, sooner than a full disk would stop the log.
    member(fresh).host->disk_faults().on(sim::DiskCall::kWrite).chance =
        name == Name::kSame ? 1'000'000 : 0;
    const std::string large(100'000, 'x');
    for (int i = 0; i < 25; ++i) {  // uses up the log space that was allocated before
        metadata::Transaction changes(kv(1).view()->rows);
        changes.insert("filler" + std::to_string(i), large);
        const auto deadline = async::Deadline::after(world().now(), seconds(10));
        if (!run(1, kv(1).metadata().commit(std::move(changes), deadline)).ok()) {
            return system_shard_stopped();
        }
    }
    EXPECT_FALSE(kv(fresh).host().log_health().ok());
    for (const std::size_t number : {1U, 2U}) {
        restart(number);
        world().run_for(seconds(5));
    }
    KVSTORE_TRY_OK(write(fresh, "default", mvcc::OperationKind::kPut));
    kv::CallContext context;
    context.deadline = async::Deadline::after(world().now(), seconds(10));
    KVSTORE_TRY_OK(run(fresh,
                       kv(fresh).reads().get(
                           context, kv(fresh).keyspaces().default_keyspace(), "k", Revision()))
                       .status());
    kv::KeyspaceOptions options;
    options.engine = replication::EngineKind::kMemory;
    return run(1, kv(1).catalog().create(context, "later", options)).status();
}

TEST_F(WholeMembers, TwoHealthyNodesOutlastAFullReplacementOfTheThird) {
    const Status changed = change_after_replacement_fills_its_disk(Name::kSame);

    EXPECT_TRUE(changed.ok()) << changed.to_string();
}

TEST_F(WholeMembers, TwoHealthyNodesOutlastAFullNodeThatJoinedBesideADeadOne) {
    const Status changed = change_after_replacement_fills_its_disk(Name::kNew);

    EXPECT_TRUE(changed.ok()) << changed.to_string();
}

#if defined(KVSTORE_PLANTED_BUGS)
TEST_F(WholeMembers, AReplacementThatVotesBeforeTheDeadVoterGoesIsCaught) {
    const ScopedPlantedBug planted(bugs::kClusterCountsDeadVoter);
    bool is_caught = false;

    // The disk must fail within the millisecond or so in which both nodes are voters.
    for (std::uint64_t seed = 1; seed <= kRemovalSeeds && !is_caught; ++seed) {
        start_over(seed);
        is_caught = change_after_replacement_fills_its_disk(Name::kSame).code() ==
                    system_shard_stopped().code();
    }

    EXPECT_TRUE(is_caught);
}

TEST_F(WholeMembers, AFourthVoterBesideADeadOneIsCaught) {
    const ScopedPlantedBug planted(bugs::kClusterCountsDeadVoter);

    EXPECT_EQ(change_after_replacement_fills_its_disk(Name::kNew).code(),
              system_shard_stopped().code());
}
#endif

TEST_F(WholeMembers, ANodeWithAFullDiskSendsReadsToTheLeader) {
    begin(3, 0);
    world().run_for(seconds(3));
    const ShardId shard = kv(1).keyspaces().default_keyspace()->info().shard;
    const std::size_t full = kv::is_led_here(kv(3).host(), shard) ? 2 : 3;
    member(full).host->disk_faults().capacity = 0;
    const std::string large(100'000, 'x');
    const mvcc::Command put{
        .operations = {{.kind = mvcc::OperationKind::kPut, .key = "k", .argument = large}}};
    for (int i = 0; i < 25; ++i) {
        ASSERT_TRUE(
            run(1, kv(1).writes().execute({}, kv(1).keyspaces().default_keyspace(), &put)).ok());
    }
    world().run_for(seconds(1));

    const auto read = run(
        full, kv(full).reads().get({}, kv(full).keyspaces().default_keyspace(), "k", Revision()));

    EXPECT_TRUE(read.ok()) << read.status().to_string();
    EXPECT_EQ(kv(full).host().log_health().code(), Code::kDiskFull);
}

async::Task<void> limit_memory(kv::Kv* kv, std::uint64_t bytes) {
    kv->admission().limit_memory(bytes);
    co_return;
}

TEST_F(WholeMembers, ReplicasEnforceTheirMemoryLimitOnWritesThroughOtherNodes) {
    using enum mvcc::OperationKind;
    fleet().emplace(world(), stage().random, 3, 1);
    member(4).config.learner = true;
    for (const std::size_t number : {1U, 2U, 3U}) {
        fleet()->start(member(number));
    }
    until([&] { return fleet()->all_up(); }, "the founders did not start");
    fleet()->grow();
    until([&] { return fleet()->all_up() && all_are_active(); }, "a node did not join");
    const kv::KeyspaceOptions options{.replication = kv::Replication::kQuorum,
                                      .replication_factor = 3,
                                      .engine = replication::EngineKind::kMemory,
                                      .quorum = {.virtual_nodes = 2, .slices = 1}};
    ASSERT_TRUE(run(4, kv(4).catalog().create({}, "q", options)).ok());
    ASSERT_TRUE(write(4, "q", kPut).ok() && write(4, "default", kPut).ok());
    const auto limit_replicas = [&](std::uint64_t bytes) {
        for (const std::size_t number : {1U, 2U, 3U}) {
            run(number, limit_memory(&kv(number), bytes));
        }
    };

    limit_replicas(1);

    EXPECT_EQ(write(4, "q", kPut, kv::Consistency::kEventual).code(), Code::kMemoryFull);
    for (const char* const keyspace : {"default", "q"}) {
        for (const mvcc::OperationKind kind : {kPut, kIncrement}) {
            const Status refused = write(4, keyspace, kind);
            EXPECT_EQ(refused.code(), Code::kMemoryFull) << keyspace;
            EXPECT_EQ(refused.effect(), Effect::kNone) << keyspace;
        }
        EXPECT_TRUE(write(4, keyspace, kDelete).ok()) << keyspace;
    }
    limit_replicas(0);
    EXPECT_TRUE(write(4, "q", kPut).ok() && write(4, "default", kPut).ok());
}

TEST_F(WholeMembers, ACopyDoesNotTakeOverWhileItsOriginalRestarts) {
    begin(3, 0);
    world().run_for(seconds(3));
    fleet()->crash(member(3), sim::CrashKind::kKill);
    const sim::DiskImage copy = member(3).host->disk_image();
    restart(3);
    world().run_for(seconds(3));
    fleet()->start_twin(member(3), copy, seconds(60));
    world().run_for(seconds(2));

    fleet()->crash(member(3), sim::CrashKind::kKill);
    world().run_for(seconds(7));

    const auto view = kv(1).options().cluster.directory->view();
    EXPECT_EQ(view->metadata.find_node(NodeId(3))->peer_address,
              member(3).config.peer_addr.to_string());
}

// Whatever number the nodes' configuration says.
TEST_F(WholeMembers, TheJudgeAsksForAsManyCopiesAsAKeyspaceIsToHaveNow) {
    begin(5, 0);
    world().run_for(seconds(20));  // balanced
    const ShardId shard = kv(1).keyspaces().default_keyspace()->info().shard;
    for (const std::uint32_t factor : {5U, 3U, 5U}) {
        kv::KeyspaceChange change;
        change.replication_factor = factor;
        const auto changed =
            run(1, kv(1).catalog().change(kv::CallContext(), "default", std::move(change)));
        ASSERT_TRUE(changed.ok()) << changed.status().to_string();

        until([&] { return internal::ReplicaWatch::find_unsettled(*fleet()).empty(); },
              "the judge is not content");

        std::size_t copies = 0;
        for (std::size_t number = 1; number <= 5; ++number) {
            copies += kv(number).host().find_group(shard) != nullptr ? 1 : 0;
        }
        EXPECT_GE(copies, factor);
    }
}

}  // namespace
}  // namespace kvstore::simulation
