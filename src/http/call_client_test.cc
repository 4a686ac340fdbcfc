#include "http/call_client.h"

#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "http/testing/http_fixture.h"

namespace kvstore::http {
namespace {

using std::chrono::seconds;
using ::testing::ElementsAre;

// Answers anything as a server of HTTP/1.1 does.
class Stranger final : public env::ConnectionHandler {
public:
    void on_input(env::Connection& connection) override {
        connection.consume(connection.input().size());
        connection.output() += "HTTP/1.1 400 Bad Request\r\nContent-Length: 0\r\n\r\n";
        connection.flush_later();
    }
    void on_closed(env::Connection& /*connection*/, const Status& /*reason*/) override {}
};

class GrpcCallClient : public testing::HttpFixture {
protected:
    GrpcCallClient() { start(); }

    void open(const env::Address& address) {
        client_.emplace(machine_.env(), address);
        ASSERT_TRUE(world_.block_on(machine_, client_->connect(async::Deadline::never())).ok());
    }
    Result<CallAnswer> call(CallRequest request, Duration span = seconds(5)) {
        if (!client_) {
            open(listener_->local());
        }
        request.deadline = async::Deadline::after(world_.now(), span);
        return world_.block_on(machine_, client_->call(std::move(request)));
    }
    static CallRequest request(std::string path, std::optional<Bytes> message = "") {
        return {.path = std::move(path), .message = std::move(message), .deadline = {}};
    }

    std::optional<CallClient> client_;
};

TEST_F(GrpcCallClient, CarriesMessagesOfAnySizeOverOneConnection) {
    for (const std::size_t size : {0U, 5U, 70'000U, 6'000'000U}) {
        const auto answer = call(request("/echo", Bytes(size, 'x')));
        ASSERT_TRUE(answer.ok()) << answer.status().to_string();
        EXPECT_TRUE(answer->messages == std::vector{Bytes(size, 'x')});
        EXPECT_EQ(answer->end.code, CallCode::kOk);
    }
    EXPECT_THAT(call(request("/sum", std::nullopt))->messages, ElementsAre("0"));
    EXPECT_EQ(server_->totals().connections.value(), 1U);
}

TEST_F(GrpcCallClient, GivesTheCodeOfACallThatFails) {
    EXPECT_EQ(call(request("/unknown"))->end.code, CallCode::kNotFound);
}

TEST_F(GrpcCallClient, CancelsACallThatHasBroughtEnough) {
    CallRequest flood = request("/flood");
    flood.is_last = [count = 0](ByteView /*reply*/) mutable {
        return ++count == 3;
    };

    EXPECT_EQ(call(std::move(flood))->messages.size(), 3U);
    world_.run_for(seconds(1));
    EXPECT_EQ(service_.scripted_calls.running_count, 0);
    EXPECT_THAT(call(request("/now", "on"))->messages, ElementsAre("on"));
}

TEST_F(GrpcCallClient, DoesNotKnowTheEffectOfACallThatIsLate) {
    const Status late = call(request("/stuck"), std::chrono::milliseconds(100)).status();

    EXPECT_EQ(late.code(), Code::kDeadlineExceeded);
    EXPECT_EQ(late.effect(), Effect::kUnknown);
    EXPECT_TRUE(call(request("/stuck")).ok());
}

TEST_F(GrpcCallClient, SendsNothingOnceTheServerHasLeft) {
    ASSERT_TRUE(call(request("/now")).ok());
    stop();
    world_.run_for(seconds(1));

    EXPECT_FALSE(client_->is_open());
    EXPECT_EQ(call(request("/now")).status().effect(), Effect::kNone);
}

TEST_F(GrpcCallClient, FindsOutAtOnceThatAServerSpeaksNoHttp2) {
    const auto stranger = machine_.env().network.listen(
        {.host = machine_.name(), .port = 1},
        [](env::Connection& /*connection*/) { return std::make_unique<Stranger>(); });
    open((*stranger)->local());
    const MonotonicTime begin = world_.now();

    EXPECT_FALSE(call(request("/now")).ok());
    EXPECT_LT(world_.now() - begin, seconds(1));
    EXPECT_FALSE(client_->is_open());
}

}  // namespace
}  // namespace kvstore::http
