// Requests and calls that a service answers later, without a coroutine.
#include <chrono>
#include <string>
#include <utility>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "http/testing/h2_client.h"
#include "http/testing/http_fixture.h"

namespace kvstore::http {
namespace {

using testing::call_headers;
using ::testing::ElementsAre;
using testing::H2Client;
using ::testing::HasSubstr;
using testing::message;

class RepeatedLetter final : public MessageEncoder {
public:
    explicit RepeatedLetter(std::size_t count) : count_(count) {}
    virtual ~RepeatedLetter() = default;
    [[nodiscard]] std::size_t size() const override { return count_; }
    void append_to(Bytes& to) const override { to.append(count_, 'x'); }

private:
    std::size_t count_;
};

class PendingAnswer : public testing::HttpFixture {
protected:
    void on_server(Callback<void()> work) {
        machine_.env().scheduler.post(std::move(work));
        deliver();
    }
    void deliver() { world_.run_for(std::chrono::milliseconds(50)); }
    UnaryAnswer& held_call(std::size_t at) { return *service_.scripted_calls.held.at(at); }
    void respond(std::size_t at, const std::string& body) {
        service_.held.at(at)->respond({.body = body});
    }
};

TEST_F(PendingAnswer, KeepsTheOrderOfAPipeline) {
    const auto client = connect();
    client->send(get("/held") + get("/now") + get("/held"));
    deliver();
    EXPECT_EQ(client->received(), "");

    on_server([&] { respond(0, "first"); });
    on_server([&] { respond(1, "third"); });

    EXPECT_THAT(client->take(), ::testing::ContainsRegex("first.*GET /now.*third"));
}

TEST_F(PendingAnswer, DoesNotDelayOtherStreams) {
    H2Client client(connect());
    const auto slow = client.ask(call_headers("/held"), message(""));
    const auto quick = client.ask(call_headers("/held"), message(""));
    const auto plain = client.ask(
        {{":method", "GET"}, {":scheme", "http"}, {":path", "/held"}, {":authority", "n1"}}, "");
    client.talk();

    on_server([&] {
        respond(0, "body");
        held_call(1).set({.reply = "quick"});
    });
    client.talk();
    EXPECT_EQ(client.heard(plain).data, "body");
    EXPECT_THAT(client.heard(quick).messages(), ElementsAre("quick"));
    EXPECT_FALSE(client.heard(slow).has_ended);

    on_server([&] { held_call(0).reply(RepeatedLetter(40'000)); });
    client.talk();
    EXPECT_THAT(client.heard(slow).messages(), ElementsAre(Bytes(40'000, 'x')));
    EXPECT_EQ(client.heard(slow).code(), CallCode::kOk);
}

TEST_F(PendingAnswer, IsDroppedIfItsClientHasGone) {
    const auto plain = connect();
    plain->send(get("/held"));
    H2Client client(connect());
    const auto cancelled = client.ask(call_headers("/held"), message(""));
    client.ask(call_headers("/held"), message(""));
    client.talk();

    client.reset(cancelled);
    client.talk();
    on_server([&] { held_call(0).reply(RepeatedLetter(10)); });
    client.talk();
    EXPECT_EQ(client.heard(cancelled).data, "");

    client.raw().close();
    plain->close();
    deliver();
    on_server([&] {
        held_call(1).reply(RepeatedLetter(10));
        respond(0, "late");
    });
    EXPECT_EQ(budget_->measure(), 0U);
}

TEST_F(PendingAnswer, IsCountedInTheBudgetBeforeTheNextIsBuilt) {
    constexpr std::size_t kBudgetBytes = 4U << 20U;
    constexpr std::size_t kCalls = 200;
    budget_.emplace(kBudgetBytes);
    H2Client client(connect());
    for (std::size_t i = 0; i < kCalls; ++i) {
        client.ask(call_headers("/held"), message(""));
    }
    client.talk();

    std::size_t held_bytes = 0;
    on_server([&] {
        for (std::size_t i = 0; i < kCalls; ++i) {
            held_call(i).reply(RepeatedLetter(60'000));
        }
        held_bytes = budget_->measure();
    });

    EXPECT_LE(held_bytes, kBudgetBytes + 100'000);
    EXPECT_TRUE(client.raw().is_closed());
}

TEST_F(PendingAnswer, IsSentBeforeTheServerStops) {
    const auto plain = connect();
    plain->send(get("/held"));
    H2Client client(connect());
    const auto answered = client.ask(call_headers("/held"), message(""));
    const auto failed = client.ask(call_headers("/held"), message(""));
    client.talk();
    EXPECT_TRUE(server_->release({.used_since = MonotonicTime::min(), .share = 1}).empty());

    world_.after(2 * options_.stop_timeout, [&] {
        respond(0, "body");
        held_call(0).reply(RepeatedLetter(1));
        held_call(1).set({.end = {.code = CallCode::kUnavailable}});
    });
    stop();
    client.talk();

    EXPECT_THAT(plain->take(), HasSubstr("body"));
    EXPECT_THAT(client.heard(answered).messages(), ElementsAre("x"));
    EXPECT_EQ(client.heard(failed).code(), CallCode::kUnavailable);
}

}  // namespace
}  // namespace kvstore::http
