#include <cstdlib>
#include <filesystem>
#include <future>

#include <gtest/gtest.h>

#include "fake_node.h"

namespace kvstore::test {
namespace {

std::future<std::string> start_put(const Client& client, const WriteOptions& options = {}) {
    const auto promise = std::make_shared<std::promise<std::string>>();
    auto future = promise->get_future();
    client.async_put("k", "value", options, [promise](const auto& result) {
        promise->set_value(verdict(result));
    });
    return future;
}

std::ptrdiff_t entries_of(const char* folder) {
    return std::distance(std::filesystem::directory_iterator(folder), {});
}

bool can_set_up_tls() {
    return Client::connect("kvstore://localhost?tls=on").ok();  // only a call would connect
}

// The handler is older than any of OpenSSL, so it runs later, like the destructor of a global.
[[noreturn]] void use_tls_before_and_during_exit() {
    (void)std::atexit([] { std::_Exit(can_set_up_tls() ? 0 : 1); });
    (void)can_set_up_tls();
    std::exit(2);  // NOLINT(concurrency-mt-unsafe): it is what the test is about
}

}  // namespace

TEST(Lifetime, TlsStillWorksWhileTheProgramExits) {
    GTEST_FLAG_SET(death_test_style, "threadsafe");

    EXPECT_EXIT(use_tls_before_and_during_exit(), testing::ExitedWithCode(0), "");
}

TEST(Lifetime, CancellingTellsWhetherAWriteWasSent) {
    FakeNode node;
    node.on("Put", {silence()});
    const Client client = node.client({.running_calls = 1});
    const std::stop_source first;
    const std::stop_source second;
    auto sent = start_put(client, {.stop = first.get_token()});
    auto waiting = start_put(client, {.stop = second.get_token()});
    ASSERT_TRUE(eventually([&] { return !node.seen("Put").empty(); }));

    second.request_stop();
    EXPECT_EQ(waiting.get(), "Cancelled");
    first.request_stop();
    EXPECT_EQ(sent.get(), "UnknownOutcome");
    EXPECT_TRUE(eventually([&] { return node.open_streams == 0; }));
}

TEST(Lifetime, CallsBeyondTheLimitsWaitOrAreRefused) {
    FakeNode node;
    node.on("Put", {silence()});
    const Client client = node.client({.running_bytes = 15, .accepted_bytes = 25});
    auto sent = start_put(client);
    ASSERT_TRUE(eventually([&] { return !node.seen("Put").empty(); }));

    EXPECT_EQ(start_put(client, {.timeout = Milliseconds(30)}).get(), "Busy");
    auto waiting = start_put(client);
    EXPECT_EQ(start_put(client, {.timeout = Milliseconds::max()}).get(), "Busy");
    client.close();

    EXPECT_EQ(sent.get(), "UnknownOutcome");
    EXPECT_EQ(waiting.get(), "Closed");
    EXPECT_EQ(verdict(client.get("k")), "Closed");
}

TEST(Lifetime, ACallbackCannotBlockButMayDestroyItsClient) {
    const FakeNode node;
    std::optional client = node.client();
    std::promise<std::string> inner;
    auto answer = inner.get_future();

    client->async_get("k", {}, [&](const auto&) {
        const std::string blocked = verdict(client->get("k"));
        client.reset();
        inner.set_value(blocked);
    });

    EXPECT_EQ(answer.get(), "InvalidArgument");
    EXPECT_TRUE(eventually([&] { return node.open_connections == 0; }));
}

TEST(Lifetime, ClosingUnderLoadLeavesNoThreadOrDescriptor) {
    std::thread([] {}).join();  // the thread sanitizer starts its own with the first
    const auto threads = entries_of("/proc/self/task");
    const auto descriptors = entries_of("/proc/self/fd");

    for (int round = 0; round < 10; ++round) {
        const FakeNode node;
        const Client client = node.client();
        std::vector<std::jthread> callers(4);
        for (std::jthread& caller : callers) {
            caller = std::jthread([&] {
                while (node.seen("Get").size() < 20 && client.get("k").ok()) {
                }
                client.close();
            });
        }
    }

    EXPECT_TRUE(eventually([&] { return entries_of("/proc/self/task") <= threads; }));
    EXPECT_LE(entries_of("/proc/self/fd"), descriptors);
}

}  // namespace kvstore::test
