#include "cluster/all_nodes.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "cluster/testing/rows.h"
#include "rpc/testing/test_node.h"

namespace kvstore::cluster {
namespace {

// The first node has two cores. A handler records the start of each request, and responds with the
// number of its node.
class AllNodesCall : public ::testing::Test {
protected:
    using Texts = std::vector<std::string>;
    static constexpr Subject kSubject = Subject::kRedisMessages;
    static constexpr Duration kTimeout = std::chrono::milliseconds(100);

    struct Member {
        std::unique_ptr<AllNodes> all;
        Texts received;
        Duration delay{};
    };

    AllNodesCall() {
        network_.add_all(members_.size());
        network_.host(1).set_core_count(2);
        network_.crash(1);
        network_.restart(1);
        network_.introduce(1, 2);
        network_.introduce(1, 3);
        use_level(kAllNodesLevel);
        for (std::uint64_t number = 1; number <= members_.size(); ++number) {
            env::Env& env = network_.host(number).env();
            member(number).all = std::make_unique<AllNodes>(
                AllNodes::Parts{.env = env,
                                .registry = registry_,
                                .self = NodeId(number),
                                .directory = &directory_,
                                .transport = &network_.transport(number)});
            serve(member(number), env);
        }
    }

    Member& member(std::uint64_t number) { return members_.at(number - 1); }
    sim::World& world() { return network_.world; }

    static async::Task<Bytes> record(Member* member, env::Env* env, ByteView request) {
        member->received.emplace_back(request.substr(0, 8));
        if (member->delay > Duration()) {
            co_await env->clock.sleep(member->delay);
        }
        co_return std::to_string(member->all->self().value());
    }
    static void serve(Member& member, env::Env& env) {
        member.all->serve(kSubject, [&member, &env](NodeId /*from*/, ByteView request) {
            return record(&member, &env, request);
        });
    }

    // Node 4 has left, so it is never called or missed.
    void use_level(Level level) {
        metadata::SystemRows rows = testing::rows_of(directory_.version().value() + 1,
                                                     {testing::node_record(1),
                                                      testing::node_record(2),
                                                      testing::node_record(3),
                                                      testing::node_record(4, NodeState::kRemoved)},
                                                     {});
        ClusterRecord cluster = testing::cluster_record(5);
        cluster.format_version = level.value();
        for (auto& [key, value] : rows.rows) {
            value = key == kClusterKey ? encode_cluster(cluster) : value;
        }
        EXPECT_TRUE(directory_.update(std::move(rows)).ok());
    }

    async::Task<AllNodesResult> start(Bytes request, env::CoreId core = env::kHomeCore) {
        return member(1).all->call(
            &network_.host(1).env(core), kSubject, std::move(request), network_.in(kTimeout));
    }
    static async::Task<void> ignore_result(async::Task<AllNodesResult> task) {
        co_await std::move(task);
    }
    // Returns: the responses in order, and the missing nodes: "1 2 -3".
    std::string call(Bytes request) {
        const MonotonicTime began = world().now();
        const AllNodesResult result = world().block_on(network_.host(1), start(std::move(request)));
        took_ = world().now() - began;
        Texts words;
        for (const AllNodesResult::Response& response : result.responses) {
            EXPECT_EQ(response.bytes, std::to_string(response.node.value()));
            words.push_back(response.bytes);
        }
        std::ranges::sort(words);
        for (const NodeId node : result.missing) {
            words.push_back("-" + std::to_string(node.value()));
        }
        std::string text;
        for (const std::string& word : words) {
            text += (text.empty() ? "" : " ") + word;
        }
        return text;
    }

    metrics::Registry registry_;
    Directory directory_;
    std::array<Member, 3> members_;  // outlive the transports
    rpc::testing::TestCluster network_{1};
    Duration took_{};
};

TEST_F(AllNodesCall, ReachesEveryMemberOnce) {
    EXPECT_EQ(call("a"), "1 2 3");

    EXPECT_LT(took_, kTimeout);
    for (const Member& each : members_) {
        EXPECT_EQ(each.received, Texts{"a"});
    }
}

TEST_F(AllNodesCall, WorksOnANodeWithoutACluster) {
    Member alone;
    env::Env& env = network_.host(2).env();
    alone.all = std::make_unique<AllNodes>(
        AllNodes::Parts{.env = env, .registry = registry_, .self = NodeId(7)});
    serve(alone, env);

    const AllNodesResult result = world().block_on(
        network_.host(2), alone.all->call(&env, kSubject, "a", network_.in(kTimeout)));

    ASSERT_EQ(result.responses.size(), 1U);
    EXPECT_EQ(result.responses.front().bytes, "7");
    EXPECT_TRUE(result.missing.empty());
}

TEST_F(AllNodesCall, KeepsTheOrderOfEachCore) {
    std::array<Texts, 2> sent;
    for (std::uint32_t i = 0; i < 200; ++i) {
        const env::CoreId core(i % 2);
        sent.at(i % 2).push_back(std::to_string(i % 2) + ":" + std::to_string(i));
        network_.host(1).spawn(ignore_result(start(sent.at(i % 2).back(), core)), core);
        world().run_for(std::chrono::microseconds(i % 7 * 10));
    }
    world().run_for(std::chrono::seconds(1));

    for (const Member& each : members_) {
        std::array<Texts, 2> received;
        for (const std::string& request : each.received) {
            received.at(request.starts_with('1') ? 1 : 0).push_back(request);
        }
        EXPECT_EQ(received, sent);
    }
}

TEST_F(AllNodesCall, SendsNothingBelowItsClusterVersion) {
    use_level(Level(2));

    EXPECT_EQ(call("a"), "1 -2 -3");

    EXPECT_FALSE(can_call_all_nodes(*directory_.view()));
    EXPECT_EQ(network_.transport(1).statistics().frames_sent, 0U);
}

TEST_F(AllNodesCall, DoesNotWaitForANodeThatIsDown) {
    network_.stop(3);

    EXPECT_EQ(call("a"), "1 2 -3");
    EXPECT_EQ(call("b"), "1 2 -3");

    EXPECT_LT(took_, kTimeout / 2);
    EXPECT_EQ(registry_.value("kvstore_cluster_broadcast_missing_responses_total"), 2);
}

TEST_F(AllNodesCall, WaitsOnceForAPausedNodeAndStillSendsToIt) {
    ASSERT_EQ(call("a"), "1 2 3");
    world().pause(network_.host(3));

    EXPECT_EQ(call("b"), "1 2 -3");
    EXPECT_GE(took_, kTimeout);
    EXPECT_LT(took_, kTimeout + (kTimeout / 10));
    EXPECT_EQ(call("c"), "1 2 -3");
    EXPECT_LT(took_, kTimeout / 2);

    world().resume(network_.host(3));
    world().run_for(kTimeout);
    EXPECT_EQ(call("d"), "1 2 3");
    EXPECT_EQ(member(3).received, (Texts{"a", "b", "c", "d"}));
}

TEST_F(AllNodesCall, StopsSendingToANodeWhoseBacklogIsFull) {
    constexpr std::size_t kFitting = 7;
    member(3).delay = std::chrono::seconds(8);

    for (std::size_t i = 0; i < kFitting + 2; ++i) {
        call(Bytes(AllNodes::kBacklogBytesMax / (kFitting + 1), 'x'));
        world().run_for(2 * kTimeout);
    }
    world().run_for(member(3).delay);

    EXPECT_EQ(member(2).received.size(), kFitting + 2);
    EXPECT_EQ(member(3).received.size(), kFitting);
    EXPECT_EQ(registry_.value("kvstore_cluster_broadcast_failures_total"), 2);
}

TEST_F(AllNodesCall, ANodeStopsServingAfterItsHandlersAndIsThenMissing) {
    member(2).delay = std::chrono::seconds(1);
    const MonotonicTime began = world().now();
    ASSERT_EQ(call("a"), "1 3 -2");

    world().block_on(network_.host(2), member(2).all->stop_serving(kSubject));

    EXPECT_GE(world().now() - began, member(2).delay);
    world().run_for(kTimeout);
    EXPECT_EQ(call("b"), "1 3 -2");
    EXPECT_EQ(member(2).received, Texts{"a"});
}

TEST_F(AllNodesCall, LooksAsItIsDocumented) {
    const auto ask = [this](Bytes payload) {
        return world().block_on(
            network_.host(1),
            network_.transport(1).call(NodeId(2), 12, std::move(payload), network_.in(kTimeout)));
    };

    EXPECT_EQ(ask("\x01hello").value().bytes, "2");
    EXPECT_EQ(member(2).received, Texts{"hello"});
    EXPECT_EQ(ask("").status().code(), Code::kUnavailable);
    EXPECT_EQ(ask("\xff").status().code(), Code::kUnavailable);
}

}  // namespace
}  // namespace kvstore::cluster
