#include <gtest/gtest.h>

#include "fake_node.h"

namespace kvstore::test {
namespace {

Answer members(const FakeNode& one, const FakeNode& other) {
    return reply("nodes {name: 'a' grpc_address: '" + one.address() +
                 "'} nodes {name: 'b' zone: 'near' grpc_address: '" + other.address() + "'}");
}

// Returns: how many of 30 gets reach `node`.
std::size_t share_of_gets(const Client& client, const FakeNode& node) {
    const std::size_t before = node.seen("Get").size();
    for (int i = 0; i < 30; ++i) {
        client.get("k").value();
    }
    return node.seen("Get").size() - before;
}

}  // namespace

TEST(Connections, GoToADiscoveredNodeOfTheOwnZone) {
    FakeNode given;
    FakeNode near;
    given.on("ListNodes", {members(given, near)});
    near.on("ListNodes", {members(given, near)});
    const Client client = given.client({}, {.endpoints = {}, .zone = "near"});

    EXPECT_TRUE(eventually([&] { return share_of_gets(client, near) == 30; }));
}

TEST(Connections, AvoidAListedAddressThatLeadsToAnotherCluster) {
    FakeNode given;
    const FakeNode stranger;
    given.on("ListNodes", {members(given, stranger)});
    const Client client = given.client();

    ASSERT_TRUE(
        eventually([&] { return client.get("k").ok() && !stranger.seen("ListNodes").empty(); }));

    EXPECT_EQ(share_of_gets(client, stranger), 0U);
}

TEST(Connections, RestANodeThatFailsAndUseItAgainLater) {
    const FakeNode good;
    FakeNode bad;
    bad.on("Get", {refusal("UNAVAILABLE")});
    const Client client = good.client({}, {.endpoints = {bad.address()}});

    ASSERT_TRUE(
        eventually([&] { return share_of_gets(client, bad) == 0 && !bad.seen("Get").empty(); }));
    bad.on("Get", {reply()});

    EXPECT_TRUE(eventually([&] { return share_of_gets(client, bad) > 5; }));
}

TEST(Connections, ResolveNames) {
    const FakeNode node;
    const std::string port = node.address().substr(node.address().find(':'));

    EXPECT_EQ(verdict(Client::connect("kvstore://localhost" + port)->get("k")), "ok");
}

TEST(Connections, EndWhenAPingIsNotAnswered) {
    FakeNode node;
    node.on("Watch",
            {{.replies = {"position: 'p'"}, .then = Answer::Then::kFreeze},
             streamed({"events {} position: 'q'"})});
    const Client client =
        node.client({.ping_after = Milliseconds(50), .ping_answer = Milliseconds(300)});

    EXPECT_TRUE(client.watch({}).next(Milliseconds(15000))->has_value());
}

TEST(Connections, CloseWhenIdleAndOpenAgain) {
    const FakeNode node;
    const Client client = node.client({.idle = Milliseconds(400)});
    client.get("k").value();

    EXPECT_TRUE(eventually([&] { return node.open_connections == 0; }));
    EXPECT_EQ(verdict(client.get("k")), "ok");
}

TEST(Connections, AreReplacedAfterALongSilence) {
    const FakeNode node;
    const Client client = node.client({.stale_after = Milliseconds(200)});
    client.get("k").value();
    detail::pause_until(detail::Clock::now() + Milliseconds(600), {});

    client.get("k").value();

    EXPECT_GE(node.connections, 2);
}

TEST(Connections, ToABalancerAreThreeAndAreRenewed) {
    const FakeNode node;
    const Client client =
        node.client({.renew_after = Milliseconds(400)}, {.endpoints = {}, .discover = false});

    EXPECT_TRUE(eventually([&] {
        return client.get("k").ok() && node.connections >= 6 && node.open_connections == 3;
    }));
    EXPECT_TRUE(node.seen("ListNodes").empty());
}

TEST(Connections, GrowWhenTheirStreamsAreTaken) {
    FakeNode node;
    node.on("Get", {silence()});
    const Client client = node.client({.streams_per_connection = 2});

    for (int i = 0; i < 6; ++i) {
        client.async_get("k", {.timeout = Milliseconds::max()}, {});
    }

    EXPECT_TRUE(eventually([&] { return node.seen("Get").size() == 6; }));
    EXPECT_GE(node.connections, 3);
}

}  // namespace kvstore::test
