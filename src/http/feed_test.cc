// Answers that go on: over HTTP/1.1, as a WebSocket, and over HTTP/2.
#include "http/feed.h"

#include <chrono>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "http/internal/websocket.h"
#include "http/testing/h2_client.h"
#include "http/testing/http_fixture.h"

namespace kvstore::http {
namespace {

using std::chrono::hours;
using std::chrono::milliseconds;
using std::chrono::minutes;
using std::chrono::seconds;
using std::string_literals::operator""s;
using ::testing::EndsWith;
using testing::H2Client;
using ::testing::HasSubstr;
using testing::masked_frame;
using testing::RawClient;
using testing::status_of;

class FeedFixture : public testing::HttpFixture {
protected:
    static constexpr std::size_t kHeldBytesMax = 100'000;

    void nudge() {
        ASSERT_NE(service_.feeding, nullptr);
        world_.block_on(machine_, nudge_now(service_.feeding));
        world_.run_for(milliseconds(100));
    }
    static std::string body_of(const std::string& answer) {
        return answer.substr(answer.find("\r\n\r\n") + 4);
    }

private:
    static async::Task<void> nudge_now(Outlet* outlet) {
        outlet->nudge();
        co_return;
    }
};

// ---- HTTP/1.1 ----

class ChunkedFeed : public FeedFixture {};

TEST_F(ChunkedFeed, SendsEachPieceAsItIsWrittenAndHasNoIdleTimeout) {
    const auto client = connect();

    EXPECT_EQ(client->ask(get("/feed")),
              "HTTP/1.1 200 OK\r\nX-Content-Type-Options: nosniff\r\n"
              "Transfer-Encoding: chunked\r\nConnection: close\r\n\r\n"
              "5\r\nhello\r\n");
    world_.run_for(hours(1));
    nudge();

    EXPECT_EQ(client->take(), "1\r\na\r\n2\r\nbc\r\n");
}

TEST_F(ChunkedFeed, FollowsEarlierAnswersAndEndsItsConnection) {
    const auto client = connect();

    const std::string answers = client->ask(get("/now") + get("/short") + get("/now"));

    EXPECT_EQ(testing::count_answers(answers), 2);
    EXPECT_THAT(answers, EndsWith("5\r\nhello\r\n0\r\n\r\n"));
    EXPECT_TRUE(client->is_closed());
}

TEST_F(ChunkedFeed, MayKeepItsConnectionUntilTheIdleTimeout) {
    const auto client = connect();

    EXPECT_THAT(client->ask(get("/short?keep=1")),
                EndsWith("chunked\r\n\r\n5\r\nhello\r\n0\r\n\r\n"));
    EXPECT_EQ(status_of(client->ask(get("/now"))), 200);
    client->ask(get("/short?keep=1") + "\r\n");
    EXPECT_FALSE(client->is_closed());

    world_.run_for(hours(1));
    EXPECT_TRUE(client->is_closed());
}

TEST_F(ChunkedFeed, DoesNotKeepItsConnectionAfterADiscardedRequestOrIfAskedToClose) {
    const auto pipelining = connect();
    const auto closing = connect();

    pipelining->ask(get("/short?keep=1&late=1") + get("/now"));
    world_.run_for(service_.delay + milliseconds(100));
    const std::string answer =
        closing->ask("GET /short?keep=1 HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n");

    EXPECT_TRUE(pipelining->is_closed());
    EXPECT_THAT(answer, HasSubstr("Connection: close\r\n\r\n5\r\nhello"));
    EXPECT_TRUE(closing->is_closed());
}

TEST_F(ChunkedFeed, IsRawForHttp10WhichHasNoUpgrade) {
    EXPECT_EQ(ask("GET /short HTTP/1.0\r\nUpgrade: websocket\r\n\r\n"),
              "HTTP/1.1 200 OK\r\nX-Content-Type-Options: nosniff\r\n"
              "Connection: close\r\n\r\nhello");
}

TEST_F(ChunkedFeed, IsNotBegunForHead) {
    const std::string answer = ask("HEAD /feed HTTP/1.1\r\n\r\n");

    EXPECT_EQ(status_of(answer), 200);
    EXPECT_EQ(body_of(answer), "");
    EXPECT_EQ(service_.feed_count, 0);
}

TEST_F(ChunkedFeed, EndsAtOnceWhenItsClientGoes) {
    const auto client = connect();
    client->ask(get("/feed"));
    ASSERT_NE(service_.feeding, nullptr);

    client->close();

    EXPECT_EQ(service_.feeding, nullptr);
    EXPECT_EQ(server_->totals().connections.value(), 0);
}

TEST_F(ChunkedFeed, EndsWhenItsClientHasGoneBeforeItBegins) {
    const auto client = connect();
    client->ask(get("/feed?late"));

    client->close();
    world_.run_for(seconds(2));

    EXPECT_EQ(service_.feeding, nullptr);
    EXPECT_EQ(server_->totals().connections.value(), 0);
}

TEST_F(ChunkedFeed, HasTheLastWordWhenTheServerStopsAlsoIfItHadNotBegun) {
    const auto running = connect();
    const auto late = connect();
    running->ask(get("/feed"));
    late->ask(get("/feed?late"));

    stop();
    world_.run_for(milliseconds(100));

    EXPECT_THAT(running->take(), EndsWith("the server is stopping\r\n0\r\n\r\n"));
    EXPECT_THAT(late->take(), EndsWith("the server is stopping\r\n0\r\n\r\n"));
}

TEST_F(ChunkedFeed, WaitsForAClientThatDoesNotReadAndGoesOnAfterwards) {
    const auto client = connect();
    client->stop_reading();
    client->ask(get("/flood"));
    world_.run_for(seconds(1));
    const std::size_t fed = service_.fed_bytes;

    world_.run_for(minutes(5));
    EXPECT_EQ(service_.fed_bytes, fed);
    EXPECT_GT(budget_->held().bytes, 64U << 10U);
    EXPECT_LT(budget_->measure(), kHeldBytesMax);

    client->read_on();
    world_.run_until([&] { return service_.fed_bytes > 2 * fed; }, seconds(1));
    EXPECT_GT(service_.fed_bytes, 2 * fed);
}

TEST_F(ChunkedFeed, IsEndedWhenItHoldsMoreThanTheBudget) {
    budget_.emplace(1U << 20U);
    const auto client = connect();

    client->ask(get("/feed?hold=2000000"));

    EXPECT_TRUE(client->is_closed());
    EXPECT_EQ(service_.feeding, nullptr);
    EXPECT_EQ(budget_->measure(), 0);
}

TEST_F(ChunkedFeed, KeepsNothingOfWhatItsClientSends) {
    const auto client = connect();
    client->ask(get("/feed"));

    client->send(std::string(2U << 20U, 'x'));
    world_.run_for(seconds(5));

    EXPECT_EQ(client->unsent(), 0);
    EXPECT_EQ(budget_->measure(), 0);
    EXPECT_NE(service_.feeding, nullptr);
}

// ---- WebSocket ----

class WebSocket : public FeedFixture {
protected:
    // The example of RFC 6455, 1.3.
    static std::string handshake(const std::string& path, const std::string& first_header = "") {
        return "GET " + path + " HTTP/1.1\r\n" + first_header +
               "Upgrade: WebSocket\r\nConnection: keep-alive, Upgrade\r\n"
               "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\nSec-WebSocket-Version: 13\r\n\r\n";
    }
    std::unique_ptr<RawClient> open() {
        auto client = connect();
        EXPECT_EQ(status_of(client->ask(handshake("/feed"))), 101);
        return client;
    }
};

TEST_F(WebSocket, ShakesHandsSendsTextAndCloses) {
    EXPECT_EQ(ask(handshake("/short")),
              "HTTP/1.1 101 Switching Protocols\r\nX-Content-Type-Options: nosniff\r\n"
              "Upgrade: websocket\r\nConnection: Upgrade\r\n"
              "Sec-WebSocket-Accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo=\r\n\r\n"
              "\x81\x05hello\x88\x02\x03\xe8");
    EXPECT_TRUE(service_.requests.back().is_websocket);
}

TEST_F(WebSocket, RefusesAWrongHandshakeOfAFeedAlone) {
    const std::string old = ask(handshake("/feed", "Sec-WebSocket-Version: 8\r\n"));

    EXPECT_EQ(status_of(old), 426);
    EXPECT_THAT(old, HasSubstr("Sec-WebSocket-Version: 13\r\n"));
    EXPECT_EQ(status_of(ask(handshake("/feed", "Sec-WebSocket-Key: c2hvcnQ=\r\n"))), 400);
    EXPECT_EQ(status_of(ask(handshake("/feed", "Connection: close\r\n"))), 400);
    EXPECT_EQ(status_of(ask(handshake("/soon", "Sec-WebSocket-Version: 8\r\n"))), 200);
    EXPECT_EQ(service_.feed_count, 0);
}

TEST_F(WebSocket, SendsPiecesAsFragmentsOfOneMessage) {
    const auto client = open();

    nudge();
    nudge();

    const std::string message = "\x01\x01"s + "a\x00\x00\x80\x02"s + "bc";
    EXPECT_EQ(client->take(), message + message);
}

TEST_F(WebSocket, WritesEachSizeInItsShortestForm) {
    const std::vector<std::pair<std::size_t, std::string>> heads{
        {125, "\x81\x7d"},
        {126, "\x81\x7e\x00\x7e"s},
        {65'535, "\x81\x7e\xff\xff"},
        {65'536, "\x81\x7f\x00\x00\x00\x00\x00\x01\x00\x00"s}};
    for (const auto& [size, head] : heads) {
        Bytes frame;
        append_frame(frame, internal::Opcode::kText, internal::Fragment::kLast, Bytes(size, 'x'));
        EXPECT_EQ(frame.substr(0, frame.size() - size), head);
    }
}

TEST_F(WebSocket, AnswersPingsAndSkipsMessagesHoweverTheyAreCut) {
    const auto client = open();
    const std::string frames = masked_frame(0x01, std::string(200, 'x')) +
                               masked_frame(0x89, "there?") + masked_frame(0x80, "y") +
                               masked_frame(0x8a, "") + masked_frame(0x82, "") +
                               masked_frame(0x89, "");
    const std::string pongs = "\x8a\x06there?\x8a\x00"s;

    EXPECT_EQ(client->ask(frames), pongs);
    std::string heard;
    for (const char byte : frames) {
        heard += client->ask({&byte, 1});
    }
    EXPECT_EQ(heard, pongs);
}

TEST_F(WebSocket, DeliversMessagesHoweverTheyAreCutUntilTheFeedStopsReading) {
    const auto client = connect();
    client->ask(handshake("/feed?echo"));
    const std::string frames = masked_frame(0x01, "abcde") + masked_frame(0x89, "?") +
                               masked_frame(0x00, "fg") + masked_frame(0x80, "") +
                               masked_frame(0x82, "") + masked_frame(0x81, "next");
    const std::string answers = "\x8a\x01?\x81\x07"s + "abcdefg\x81\x00\x81\x04next"s;

    EXPECT_EQ(client->ask(frames), answers);
    std::string heard;
    for (const char byte : frames) {
        heard += client->ask({&byte, 1});
    }
    EXPECT_EQ(heard, answers);
    EXPECT_EQ(client->ask(masked_frame(0x81, "stop")), "\x81\x04stop");
    EXPECT_EQ(client->ask(frames), "\x8a\x01?");
}

TEST_F(WebSocket, StopsAClientThatSendsMessagesAndDoesNotRead) {
    const auto client = connect();
    client->ask(handshake("/feed?echo"));
    client->stop_reading();

    const std::string message = masked_frame(0x81, std::string(1000, 'x'));
    std::size_t count = 0;
    while (client->unsent() == 0 && count < 20'000) {
        for (int i = 0; i < 100; ++i, ++count) {
            client->send(message);
        }
        world_.run_for(seconds(1));
    }
    EXPECT_GT(client->unsent(), 0);
    EXPECT_LT(budget_->measure(), 1'000'000);

    client->read_on();
    world_.run_for(seconds(60));
    EXPECT_EQ(client->take().size(), count * 1004);
}

TEST_F(WebSocket, AnswersACloseWithItsCodeAndNothingBehindIt) {
    const auto client = open();

    EXPECT_EQ(client->ask(masked_frame(0x88, "\x0f\xa0gone") + masked_frame(0x89, "")),
              "\x88\x02\x0f\xa0");
    EXPECT_TRUE(client->is_closed());
    EXPECT_EQ(service_.feeding, nullptr);
}

TEST_F(WebSocket, ClosesWithTheReasonWhenAClientBreaksTheRules) {
    const std::string breach = "\x03\xea";
    const std::string too_large = "\x03\xf1";
    const std::string half(40'000, 'x');
    const std::vector<std::pair<std::string, std::string>> cases{
        {"\x81\x01x", breach},
        {masked_frame(0xc1, "x"), breach},
        {masked_frame(0xa1, "x"), breach},
        {masked_frame(0x91, "x"), breach},
        {masked_frame(0x83, "x"), breach},
        {masked_frame(0x8b, "x"), breach},
        {masked_frame(0x09, "x"), breach},
        {masked_frame(0x89, std::string(126, 'x')), breach},
        {masked_frame(0x80, "x"), breach},
        {masked_frame(0x01, "x") + masked_frame(0x81, "x"), breach},
        {masked_frame(0x88, "x"), breach},
        {masked_frame(0x88, "\x03\xed"), breach},
        // The head is enough. Bytes after it would reset the simulated connection.
        {masked_frame(0x02, half) + masked_frame(0x80, half).substr(0, 8), too_large},
        {"\x82" + std::string(13, '\xff'), too_large}};
    for (const auto& [frames, code] : cases) {
        const auto client = open();
        const std::string heard = client->ask(frames);
        ASSERT_GT(heard.size(), 4) << ::testing::PrintToString(frames.substr(0, 8));
        EXPECT_EQ(heard[0] + heard.substr(2, 2), "\x88" + code) << heard;
        EXPECT_TRUE(client->is_closed());
    }
}

TEST_F(WebSocket, HoldsLittleForAClientThatPingsAndDoesNotRead) {
    const auto client = open();
    client->stop_reading();

    const std::string ping = masked_frame(0x89, std::string(125, 'x'));
    for (int i = 0; i < 40'000; ++i) {
        client->send(ping);
    }
    client->send(masked_frame(0x89, "last"));
    world_.run_for(seconds(10));
    EXPECT_EQ(client->unsent(), 0);
    EXPECT_LT(budget_->measure(), kHeldBytesMax);

    nudge();
    client->read_on();
    world_.run_for(seconds(5));
    EXPECT_THAT(client->take(), EndsWith("\x8a\x04last"));
}

TEST_F(WebSocket, SaysThatItGoesAwayWhenTheServerStops) {
    const auto client = open();

    stop();
    world_.run_for(milliseconds(100));

    EXPECT_EQ(client->take(), "\x81\x16the server is stopping\x88\x02\x03\xe9");
}

// ---- HTTP/2 ----

class Http2Feed : public FeedFixture {
protected:
    std::uint32_t begin(std::string path, std::string method = "GET") {
        if (client_ == nullptr) {
            client_ = std::make_unique<H2Client>(connect());
        }
        const std::uint32_t stream = client_->begin({{":method", std::move(method)},
                                                     {":scheme", "http"},
                                                     {":path", std::move(path)},
                                                     {":authority", "n1"}});
        client_->talk();
        client_->end(stream);
        client_->talk();
        return stream;
    }

    std::unique_ptr<H2Client> client_;
};

TEST_F(Http2Feed, GoesOnBesideOtherStreamsAndBeyondTheTimeForABody) {
    const std::uint32_t brief = begin("/short");
    const std::uint32_t feed = begin("/feed");
    world_.run_for(options_.body_timeout + seconds(1));
    nudge();
    client_->talk();

    EXPECT_EQ(client_->heard(feed).header(":status"), "200");
    EXPECT_EQ(client_->heard(feed).header("content-length"), "");
    EXPECT_EQ(client_->heard(feed).data, "helloabc");
    EXPECT_FALSE(client_->heard(feed).has_ended);
    EXPECT_EQ(client_->heard(brief).data, "hello");
    EXPECT_TRUE(client_->heard(brief).has_ended);
}

TEST_F(Http2Feed, IsNotBegunForHead) {
    const std::uint32_t stream = begin("/feed", "HEAD");

    EXPECT_TRUE(client_->heard(stream).has_ended);
    EXPECT_EQ(service_.feed_count, 0);
}

TEST_F(Http2Feed, EndsAtOnceWhenItsStreamIsReset) {
    const std::uint32_t stream = begin("/feed?hold=1000000");
    EXPECT_GT(budget_->held().bytes, 1'000'000);

    client_->reset(stream);
    client_->talk();

    EXPECT_EQ(service_.feeding, nullptr);
    EXPECT_LT(budget_->measure(), kHeldBytesMax);
}

TEST_F(Http2Feed, KeepsToTheWindowOfItsClient) {
    const std::uint32_t stream = begin("/flood");
    EXPECT_LT(service_.fed_bytes, 150'000);

    client_->open_window(stream, 1'000'000);
    client_->talk();

    EXPECT_EQ(client_->heard(stream).data.size(), 1'065'535);
    EXPECT_LT(service_.fed_bytes, 1'150'000);
}

TEST_F(Http2Feed, HasTheLastWordWhenTheServerStops) {
    const std::uint32_t stream = begin("/feed");

    stop();
    client_->talk();

    EXPECT_EQ(client_->heard(stream).data, "hellothe server is stopping");
    EXPECT_TRUE(client_->heard(stream).has_ended);
}

}  // namespace
}  // namespace kvstore::http
