#include <memory>
#include <string>
#include <utility>

#include <gtest/gtest.h>

#include "env/timer.h"
#include "http/client.h"
#include "sim/world.h"

namespace kvstore::http {
namespace {

constexpr std::string_view kChunkedHead = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n";

// A server that answers with `head`, and then sends what the test tells it to.
class HttpClientStream : public ::testing::Test {
protected:
    class Speaker final : public env::ConnectionHandler {
    public:
        explicit Speaker(HttpClientStream& test) : test_(test) {}
        void on_input(env::Connection& connection) override {
            const bool is_whole = connection.input().ends_with("\r\n\r\n");
            if (is_whole) {
                connection.consume(connection.input().size());
                test_.connection_ = &connection;
                test_.say(test_.head_);
            }
        }
        void on_closed(env::Connection& /*connection*/, const Status& /*reason*/) override {}

    private:
        HttpClientStream& test_;
    };

    HttpClientStream()
        : world_(1),
          host_(world_.add_host("n1")),
          listener_(*host_.env().network.listen(
              {.host = "n1", .port = 8080},
              [this](env::Connection&) { return std::make_unique<Speaker>(*this); })),
          client_(host_.env(), {.host = "n1", .port = 8080}, {.body_bytes_max = 1000}) {}

    async::Deadline soon() { return async::Deadline::after(world_.now(), std::chrono::seconds(5)); }
    Result<Response> open(std::string_view head) {
        head_ = head;
        return world_.block_on(host_, client_.open_stream({.target = "/s"}, soon()));
    }
    Result<Bytes> read() { return world_.block_on(host_, client_.read(soon())); }
    // Returns: `size` bytes, or what came before the end or an error.
    Bytes read(std::size_t size) {
        Bytes all;
        while (all.size() < size) {
            const auto piece = read();
            if (!piece.ok() || piece->empty()) {
                break;
            }
            all += *piece;
        }
        return all;
    }
    void say(std::string_view bytes) {
        connection_->output() += bytes;
        connection_->flush_later();
    }
    void let_time_pass() {
        world_.block_on(host_, host_.env().clock.sleep(std::chrono::seconds(2)));
    }

    sim::World world_;
    sim::Host& host_;
    std::unique_ptr<env::Listener> listener_;
    Client client_;
    env::Connection* connection_ = nullptr;
    std::string head_;
};

TEST_F(HttpClientStream, AClientThatNeedsOnlyTheHeadIgnoresWhatGoesWrongWithTheBody) {
    Client client(
        host_.env(), {.host = "n1", .port = 8080}, {.body_bytes_max = 10, .needs_only_head = true});
    const auto status_of = [&](const std::string& response) {
        head_ = response;
        const auto got = world_.block_on(host_, client.request({.target = "/s"}, soon()));
        return got.ok() ? got->status : 0;
    };
    const std::string accepted = "HTTP/1.1 202 Accepted\r\nContent-Length: ";

    EXPECT_EQ(status_of(accepted + "2\r\n\r\nok"), 202);
    EXPECT_TRUE(client.is_connected());
    EXPECT_EQ(status_of(accepted + "99999\r\n\r\n" + std::string(20, 'x')), 202);
    EXPECT_FALSE(client.is_connected());
    EXPECT_EQ(status_of(accepted + "5\r\n\r\n"), 202);
    EXPECT_EQ(status_of(std::string(kChunkedHead) + "no chunk\r\n"), 200);
    EXPECT_EQ(status_of(accepted), 0);
    EXPECT_EQ(status_of("HTTP/1.1 100 Continue\r\n\r\n"), 0);
}

TEST_F(HttpClientStream, GivesTheBodyAsItComes) {
    ASSERT_EQ(open(kChunkedHead)->status, 200);
    say("2\r\nab\r\n");
    EXPECT_EQ(read(2), "ab");
    say("1\r\nc\r\n0\r\n\r\n");
    EXPECT_EQ(read(1), "c");
    EXPECT_EQ(*read(), "");
}

TEST_F(HttpClientStream, GivesAnyOtherStatusWithItsWholeBody) {
    EXPECT_EQ(open("HTTP/1.1 410 Gone\r\nContent-Length: 4\r\n\r\ngone")->body, "gone");
}

TEST_F(HttpClientStream, GivesWhatCameBeforeItTellsOfABrokenConnection) {
    ASSERT_TRUE(open(kChunkedHead).ok());
    say("2\r\nab\r\n");
    connection_->close(env::Connection::CloseMode::kAfterFlush);
    let_time_pass();
    EXPECT_EQ(*read(), "ab");
    EXPECT_EQ(read().status().code(), Code::kUnavailable);
}

TEST_F(HttpClientStream, EndsWhenTheServerIsSilentUntilTheDeadline) {
    ASSERT_TRUE(open(kChunkedHead).ok());
    EXPECT_EQ(read().status().code(), Code::kDeadlineExceeded);
    EXPECT_FALSE(client_.is_connected());
}

TEST_F(HttpClientStream, HoldsLittleOfALongBodyThatIsNotRead) {
    constexpr std::size_t kSize = 16U << 20U;
    ASSERT_TRUE(open("HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n").ok());
    for (int i = 0; i < 256; ++i) {
        say(Bytes(kSize / 256, 'x'));
        let_time_pass();
    }
    const std::size_t held = read()->size();
    EXPECT_LT(held, kSize / 4);
    EXPECT_EQ(held + read(kSize - held).size(), kSize);
}

TEST_F(HttpClientStream, EndsAReadAndLaterRequestsWhenItIsCancelled) {
    ASSERT_TRUE(open(kChunkedHead).ok());
    env::Timer timer(host_.env().clock);
    timer.start(world_.now() + std::chrono::seconds(1), [this] { client_.cancel(); });
    EXPECT_EQ(read().status().code(), Code::kUnavailable);
    EXPECT_EQ(open(kChunkedHead).status().code(), Code::kUnavailable);
}

}  // namespace
}  // namespace kvstore::http
