// HTTP/2 and gRPC, frame by frame.
#include <algorithm>
#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/random.h"
#include "http/internal/call_framing.h"
#include "http/internal/gzip.h"
#include "http/testing/h2_client.h"
#include "http/testing/http_fixture.h"

namespace kvstore::http {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using testing::call_headers;
using ::testing::ElementsAre;
using testing::Frame;
using testing::frame;
using testing::H2Client;
using ::testing::HasSubstr;
using testing::Heard;
using testing::message;

constexpr std::size_t kMebibyte = 1U << 20U;

class Http2 : public testing::HttpFixture {
protected:
    H2Client& client() {
        if (client_ == nullptr) {
            client_ = std::make_unique<H2Client>(connect());
        }
        return *client_;
    }
    static Headers plain(std::string method, std::string path) {
        return {{":method", std::move(method)},
                {":scheme", "http"},
                {":path", std::move(path)},
                {":authority", "n1"}};
    }
    void pass(Duration span) {
        world_.run_for(span);
        client().talk();
    }
    void expect_it_still_serves() {
        EXPECT_THAT(client().call(call_headers("/now"), message("on")).messages(),
                    ElementsAre("on"));
    }
    testing::ScriptedCalls& calls() { return service_.scripted_calls; }

    std::unique_ptr<H2Client> client_;
};

// ---- calls ----

TEST_F(Http2, AnswersACallWithoutACoroutineWhereTheServiceCan) {
    const Heard& heard = client().call(call_headers("/now"), message("hello"));

    EXPECT_EQ(heard.header(":status"), "200");
    EXPECT_EQ(heard.header("content-type"), "application/grpc");
    EXPECT_THAT(heard.messages(), ElementsAre("hello"));
    EXPECT_EQ(heard.code(), CallCode::kOk);
    EXPECT_EQ(calls().begun_count, 0);
}

TEST_F(Http2, EndsACallWhoseClientIsSilentForLongerThanItsServiceAllows) {
    const std::uint32_t id = client().begin(call_headers("/hasty"));
    for (int sent = 0; sent < 3; ++sent) {
        client().write(id, message("on"));
        client().talk();
        pass(milliseconds(500));
    }
    EXPECT_FALSE(client().heard(id).has_ended);

    pass(milliseconds(500));
    EXPECT_EQ(client().heard(id).code(), CallCode::kDeadlineExceeded);
}

TEST_F(Http2, EndsACallWhoseClientReadsNothingForLongerThanItsServiceAllows) {
    const std::uint32_t id = client().begin(call_headers("/hasty-flood"));
    for (int round = 0; round < 3; ++round) {
        client().open_window(id, 20'000);
        client().open_window(0, 20'000);
        client().talk();
        pass(milliseconds(600));
    }
    EXPECT_EQ(service_.scripted_calls.running_count, 1);

    pass(milliseconds(1500));
    EXPECT_EQ(service_.scripted_calls.running_count, 0);
}

TEST_F(Http2, KnowsItsPrefaceByteByByte) {
    const auto raw = connect();
    for (const char letter : testing::kPreface) {
        raw->send({&letter, 1});
        world_.run_for(milliseconds(1));
    }

    EXPECT_EQ(raw->take().at(3), static_cast<char>(Frame::kSettings));
}

TEST_F(Http2, CarriesMessagesWholeHoweverTheyAreCut) {
    Random random(7);
    const std::uint32_t id = client().begin(call_headers("/echo"));
    client().open_window(id, 1U << 30U);
    std::vector<Bytes> sent;
    Bytes bytes;
    for (char letter = 'a'; letter <= 'z'; ++letter) {
        bytes += message(sent.emplace_back(random.below(1ULL << random.below(19)), letter));
    }
    for (ByteView rest = bytes; !rest.empty();) {
        const ByteView piece = rest.substr(0, 1 + random.below(1ULL << random.below(17)));
        client().write(id, piece);
        client().talk();
        rest.remove_prefix(piece.size());
    }
    client().end(id);
    client().talk();

    EXPECT_TRUE(client().heard(id).messages() == sent);
    EXPECT_EQ(client().heard(id).code(), CallCode::kOk);
}

TEST_F(Http2, SendsTheStatusBeforeItResetsAStreamThatIsStillOpen) {
    const std::uint32_t id = client().begin(call_headers("/no", {{"x-say", "50% \xc3\xa4 \xff"}}));
    client().talk();

    const Heard& heard = client().heard(id);
    EXPECT_EQ(heard.code(), CallCode::kNotFound);
    EXPECT_EQ(heard.header("grpc-message"), "50%25 %C3%A4 %EF%BF%BD");
    EXPECT_EQ(heard.header("grpc-status-details-bin"), "NTAlIMOkIP8");
    EXPECT_EQ(heard.reset, 0U);
}

TEST_F(Http2, EndsAWaitAtTheDeadline) {
    const std::uint32_t id = client().begin(call_headers("/echo", {{"grpc-timeout", "02S"}}));
    client().talk();
    pass(seconds(1));
    EXPECT_EQ(client().heard(id).code(), std::nullopt);

    pass(seconds(1));
    EXPECT_EQ(client().heard(id).code(), CallCode::kDeadlineExceeded);
}

TEST_F(Http2, EndsTheWaitsOfAClientThatResetsOrGoes) {
    std::vector<std::uint32_t> ids;
    for (const char* path : {"/echo", "/flood", "/deaf", "/echo", "/flood", "/deaf"}) {
        ids.push_back(client().begin(call_headers(path)));
    }
    client().talk();
    for (std::size_t i = 0; i < 3; ++i) {
        client().reset(ids[i]);
    }
    client().talk();
    EXPECT_EQ(calls().running_count, 3);

    client().raw().close();
    EXPECT_EQ(calls().running_count, 0);
    EXPECT_EQ(budget_->measure(), 0U);
}

TEST_F(Http2, TakesAndGivesGzip) {
    const Bytes text(50'000, 'z');
    const Headers headers = call_headers("/now", {{"grpc-encoding", "gzip"}});
    const Heard& heard =
        client().call(headers, message(internal::gzip(text), 1) + message("plain"));

    EXPECT_EQ(heard.header("grpc-encoding"), "gzip");
    EXPECT_EQ(heard.data, message(internal::gzip(text), 1) + message("plain"));
}

TEST_F(Http2, RefusesDamagedCallsOneByOne) {
    options_.message_bytes_max = kMebibyte;
    const Headers gzip{{"grpc-encoding", "gzip"}};
    const Bytes packed = internal::gzip("some text");
    struct Case {
        Headers more;
        Bytes data;
        CallCode code;
    };
    using enum CallCode;
    const std::vector<Case> cases{
        {{}, message("abc").substr(0, 7), kInvalidArgument},
        {{}, message("abc", 2), kInvalidArgument},
        {{}, message("abc") + message("abc", '\x80'), kInvalidArgument},
        {{}, message(packed, 1), kInvalidArgument},
        {{}, message(Bytes(kMebibyte + 1, 'x')), kResourceExhausted},
        {gzip, message("no gzip", 1), kInvalidArgument},
        {gzip, message(packed.substr(0, packed.size() - 1), 1), kInvalidArgument},
        {gzip, message(packed + "x", 1), kInvalidArgument},
        {gzip, message(internal::gzip(Bytes(kMebibyte + 1, 'x')), 1), kResourceExhausted},
        {{{"grpc-encoding", "snappy"}}, message("abc"), kUnimplemented},
        {{{"grpc-timeout", "5 seconds"}}, message("abc"), kInvalidArgument},
        {{{"grpc-timeout", "0n"}}, message("abc"), kDeadlineExceeded},
        {{{"x-long", Bytes(20'000, 'x')}}, message("abc"), kResourceExhausted},
    };
    for (const auto& [more, data, code] : cases) {
        const Heard& heard = client().call(call_headers("/now", more), data);
        EXPECT_EQ(heard.code(), code) << heard.header("grpc-message");
    }
    expect_it_still_serves();
}

TEST(CallFraming, ReadsTimeoutsOfAnyLength) {
    using internal::parse_call_timeout;
    EXPECT_EQ(parse_call_timeout("1H"), seconds(3600));
    EXPECT_EQ(parse_call_timeout("00000250m"), milliseconds(250));
    EXPECT_EQ(parse_call_timeout("99999999H"), std::chrono::hours(365 * 24));
    for (const char* wrong : {"", "S", "5", "-1S", "1.5S", "5s"}) {
        EXPECT_EQ(parse_call_timeout(wrong), std::nullopt) << wrong;
    }
}

TEST(CallCodes, NeverInviteARepeatOfWhatMayBeDone) {
    EXPECT_EQ(call_code_of({Code::kUnavailable, ""}), CallCode::kUnavailable);
    EXPECT_EQ(call_code_of({Code::kUnavailable, Effect::kUnknown, ""}), CallCode::kUnknown);
}

// ---- flow ----

TEST_F(Http2, AServiceThatDoesNotReadStopsItsClientAndNoOtherStream) {
    std::vector<std::uint32_t> ids;
    for (int i = 0; i < 40; ++i) {
        ids.push_back(client().begin(call_headers("/deaf")));
        for (int count = 0; count < 200; ++count) {
            client().write(ids.back(), message(Bytes(1000, 'x')));
        }
    }
    client().talk();

    EXPECT_GT(client().unsent(ids.front()), 100'000U);
    expect_it_still_serves();
}

TEST_F(Http2, AClientThatDoesNotReadStopsItsService) {
    const std::uint32_t id = client().begin(call_headers("/flood"));
    client().talk();
    EXPECT_LT(calls().written_bytes, 150'000U);

    client().open_window(id, 5'000'000);
    client().talk();
    EXPECT_EQ(client().heard(id).data.size(), 5'065'535U);

    client().raw().stop_reading();
    client().open_window(id, 1U << 30U);
    pass(seconds(1));
    EXPECT_LT(budget_->measure(), 2 * kMebibyte);
}

TEST_F(Http2, CallsWaitWhileManyRepliesAreUntakenButNotForEver) {
    const std::uint32_t busy = client().begin(call_headers("/echo"));
    for (int i = 0; i < 20; ++i) {
        client().ask(call_headers("/large"), message(""));
    }
    const std::uint32_t last = client().ask(call_headers("/now"), message("last"));
    client().talk();
    EXPECT_LT(calls().begun_count, 20);

    for (int i = 0; i < 5; ++i) {
        client().write(busy, message("a trickle"));
        client().talk();
    }
    EXPECT_EQ(client().heard(last).code(), CallCode::kOk);
}

TEST_F(Http2, SendsALargeMessageInPiecesAndOthersAfterIt) {
    budget_.emplace(kMebibyte / 2);
    const std::uint32_t id = client().begin(call_headers("/pieces"));
    client().talk();
    pass(seconds(2));
    for (int i = 0; i < 16; ++i) {
        client().open_window(id, 1U << 16U);
        client().talk();
    }

    EXPECT_TRUE(client().heard(id).data ==
                message("start" + Bytes(kMebibyte, 'x')) + message("after"));
    EXPECT_EQ(client().heard(id).code(), CallCode::kOk);
}

TEST_F(Http2, FinishesALargeMessageWhoseCallEndsMeanwhile) {
    const std::uint32_t late = client().begin(call_headers("/pieces", {{"grpc-timeout", "500m"}}));
    const std::uint32_t gone = client().begin(call_headers("/pieces"));
    client().talk();
    client().reset(gone);
    pass(seconds(2));
    client().open_window(late, 2 * kMebibyte);
    client().talk();

    EXPECT_TRUE(client().heard(late).data == message("start" + Bytes(kMebibyte, 'x')));
    EXPECT_EQ(client().heard(late).code(), CallCode::kDeadlineExceeded);
    EXPECT_EQ(calls().running_count, 0);
}

TEST_F(Http2, StreamsTakeTurns) {
    const std::uint32_t first = client().ask(call_headers("/large"), message(""));
    const std::uint32_t second = client().ask(call_headers("/now"), message(""));
    client().open_window(first, 2 * kMebibyte);
    client().talk();

    EXPECT_EQ(client().heard(second).code(), CallCode::kOk);
    EXPECT_LT(client().heard(second).ended_at, 100'000U);
}

TEST_F(Http2, TheStatusNeedsNoWindow) {
    const std::uint32_t id = client().begin(call_headers("/echo"));
    client().write(id, message(Bytes(65'530, 'x')));
    client().talk();
    client().end(id);
    client().talk();

    EXPECT_EQ(client().heard(id).code(), CallCode::kOk);
}

TEST_F(Http2, GivesUpALargeMessageThatStandsStill) {
    const std::uint32_t id = client().begin(call_headers("/sum"));
    client().write(id, message(Bytes(kMebibyte, 'x')).substr(0, 100));
    client().talk();

    pass(seconds(31));
    EXPECT_EQ(client().heard(id).code(), CallCode::kDeadlineExceeded);
}

TEST_F(Http2, LargeMessagesThatTogetherExceedTheBudgetTakeTurns) {
    budget_.emplace(40 * kMebibyte);
    std::vector<std::uint32_t> ids;
    const Bytes large = message(Bytes(kMebibyte, 'x'));
    // Each stops short of its end, as when a client sends them side by side.
    for (int i = 0; i < 60; ++i) {
        ids.push_back(client().begin(call_headers("/sum")));
        client().write(ids.back(), ByteView(large).substr(0, kMebibyte));
    }
    client().talk();
    for (const std::uint32_t id : ids) {
        client().write(id, ByteView(large).substr(kMebibyte));
        client().end(id);
    }
    client().talk();

    for (const std::uint32_t id : ids) {
        EXPECT_THAT(client().heard(id).messages(), ElementsAre("1048576"));
    }
}

TEST_F(Http2, ServesAThousandStreamsAndRefusesOneMore) {
    std::uint32_t id = 0;
    for (int i = 0; i <= 1000; ++i) {
        id = client().begin(call_headers("/echo"));
    }
    client().talk();

    EXPECT_EQ(calls().running_count, 1000);
    EXPECT_EQ(client().heard(id).reset, 7U) << "REFUSED_STREAM";
}

TEST_F(Http2, LongLivedStreamsLeaveRoomForOtherCalls) {
    options_.streams_max = 4;
    for (int i = 0; i < 40; ++i) {
        client().begin(call_headers(i < 20 ? "/deaf" : "/echo"));
        client().talk();
        pass(milliseconds(100));
    }

    EXPECT_EQ(calls().running_count, 40);
    expect_it_still_serves();
}

TEST_F(Http2, CallsThatWorkDoNotRaiseTheLimitOnStreams) {
    options_.streams_max = 4;
    for (int i = 0; i < 4; ++i) {
        client().ask(call_headers("/stuck"), message(""));
    }
    client().talk();

    EXPECT_EQ(client().call(call_headers("/now"), message("")).code(), std::nullopt);
    EXPECT_TRUE(client().goodbye()) << "it has exceeded a limit that it had acknowledged";
}

TEST_F(Http2, RefusesALongLivedStreamWithoutMemoryAndServesOtherCalls) {
    budget_.emplace(2 * kMebibyte);
    std::vector<std::uint32_t> ids(400);
    std::ranges::generate(ids, [this] { return client().begin(call_headers("/deaf")); });
    client().talk();

    EXPECT_FALSE(client().heard(ids.front()).has_ended);
    const auto refused = std::ranges::find_if(
        ids, [this](std::uint32_t id) { return client().heard(id).has_ended; });
    ASSERT_NE(refused, ids.end());
    EXPECT_EQ(client().heard(*refused).code(), CallCode::kResourceExhausted);
    EXPECT_THAT(client().heard(*refused).header("grpc-message"), HasSubstr("client_bytes_max"));
    expect_it_still_serves();

    std::ranges::for_each(ids, [this](std::uint32_t id) { client().reset(id); });
    client().talk();
    EXPECT_LE(budget_->measure(), env::ClientBudget::kExemptBytes);
}

TEST_F(Http2, StreamsThatWereResetAndStillRunAreBounded) {
    options_.streams_max = 5;
    for (int round = 0; round < 3; ++round) {
        std::vector<std::uint32_t> ids(5);
        std::ranges::generate(ids, [this] { return client().begin(call_headers("/stuck")); });
        client().talk();
        std::ranges::for_each(ids, [this](std::uint32_t id) { client().reset(id); });
    }
    EXPECT_EQ(calls().begun_count, 10);

    pass(seconds(2));
    expect_it_still_serves();
}

TEST_F(Http2, BearsAClientThatCancelsThousandsOfCalls) {
    for (int i = 0; i < 5000; ++i) {
        client().reset(client().begin(call_headers("/echo")));
    }
    expect_it_still_serves();
}

// ---- the connection ----

TEST_F(Http2, EndsAConnectionThatBreaksTheProtocol) {
    constexpr std::uint8_t kPadded = 8;
    Bytes endless = frame(Frame::kHeaders, 0, 1, testing::header_block(call_headers("/now")));
    for (int i = 0; i < 20; ++i) {
        endless += frame(Frame::kContinuation, 0, 1, "");
    }
    for (const Bytes& breach : {frame(Frame::kData, 0, 0, "x"),
                                frame(Frame::kPing, 0, 0, "short"),
                                frame(Frame::kHeaders, testing::kEndHeaders, 1, "\xff\xff\xff\xff"),
                                frame(Frame::kHeaders, 0, 1, Bytes(20'000, 'x')),
                                frame(Frame::kHeaders, testing::kEndHeaders, 0, ""),
                                frame(Frame::kHeaders, kPadded, 1, "\x7fx"),
                                frame(Frame::kHeaders, 0, 1, "") + frame(Frame::kData, 0, 1, "x"),
                                frame(Frame::kContinuation, testing::kEndHeaders, 1, ""),
                                frame(Frame::kPush, testing::kEndHeaders, 1, Bytes(4, '\0')),
                                frame(Frame::kSettings, 0, 0, "short"),
                                frame(Frame::kSettings, 0, 1, ""),
                                frame(Frame::kSettings, 0, 0, Bytes("\0\4\xff\xff\xff\xff", 6)),
                                frame(Frame::kWindow, 0, 0, Bytes(4, '\0')),
                                frame(Frame::kWindow, 0, 0, "\x7f\xff\xff\xff"),
                                frame(Frame::kReset, 0, 0, Bytes(4, '\0')),
                                frame(Frame::kGoaway, 0, 0, "short"),
                                endless}) {
        H2Client breaker(connect());
        breaker.send_raw(breach);
        breaker.talk();

        EXPECT_TRUE(breaker.goodbye() && breaker.goodbye()->code != 0)
            << ::testing::PrintToString(breach.substr(0, 20));
        EXPECT_TRUE(breaker.raw().is_closed());
    }
    expect_it_still_serves();
}

TEST_F(Http2, ResetsAStreamWithMalformedHeaders) {
    for (const Headers& headers : {Headers{{":method", "GET"}},
                                   call_headers("/now", {{":path", "/again"}}),
                                   call_headers("/now", {{"Capital", "x"}}),
                                   call_headers("/now", {{"connection", "close"}}),
                                   call_headers("/now", {{"transfer-encoding", "chunked"}}),
                                   call_headers("/now", {{"te", "gzip"}}),
                                   call_headers("/now", {{"", "x"}}),
                                   call_headers("/now", {{"x", "a\r\nb"}}),
                                   call_headers("/now", {{"x", " a"}}),
                                   call_headers("/now", {{"host", "a/b"}}),
                                   call_headers("/now", {{"content-length", "1"}}),
                                   call_headers("/now", {{"content-length", "9"}}),
                                   call_headers("/now", {{"content-length", "8x"}}),
                                   call_headers("/now", {{"content-length", "-0"}}),
                                   call_headers("now"),
                                   call_headers("/n ow"),
                                   plain("G T", "/now"),
                                   plain("CONNECT", "/now"),
                                   Headers{{":status", "200"}}}) {
        EXPECT_EQ(client().call(headers, message("abc")).reset, 1U)
            << ::testing::PrintToString(headers);
    }
    EXPECT_EQ(client().call(call_headers("/now", {{"content-length", "8"}}), message("abc")).code(),
              CallCode::kOk);
}

TEST_F(Http2, AcceptsOnlyTrailersThatEndTheStreamAndHaveNoPseudoHeader) {
    const auto send = [this](const Headers& trailers, std::uint8_t flags) {
        const std::uint32_t id = client().begin(call_headers("/echo"));
        client().send_raw(frame(Frame::kHeaders, flags, id, testing::header_block(trailers)));
        client().talk();
        return client().heard(id);
    };
    constexpr std::uint8_t kLast = testing::kEndHeaders | testing::kEndStream;

    EXPECT_EQ(send({{"x", "y"}}, kLast).code(), CallCode::kOk);
    EXPECT_EQ(send({{"x", "y"}}, testing::kEndHeaders).reset, 1U);
    EXPECT_EQ(send({{":path", "/now"}}, kLast).reset, 1U);
}

TEST_F(Http2, OnlyACallMayHaveAnInvalidAuthority) {
    for (const char* authority : {"http://127.0.0.1:2379", "#initially=[a:1;b:2]"}) {
        Headers headers = plain("POST", "/now");
        headers.back().second = authority;
        EXPECT_EQ(client().call(headers, message("abc")).reset, 1U);

        headers.emplace_back("content-type", "application/grpc");
        EXPECT_EQ(client().call(headers, message("abc")).code(), CallCode::kOk);
    }
}

TEST_F(Http2, IgnoresTheResetOfAStreamThatNeverBegan) {
    client().talk();
    for (const char byte : frame(Frame::kReset, 0, 3, Bytes(4, '\0'))) {
        client().send_raw({&byte, 1});
        client().talk();
    }
    client().reset(5);

    expect_it_still_serves();
}

TEST_F(Http2, KeepsASilentClientWhileItAnswersPings) {
    client().begin(call_headers("/echo"));
    for (int i = 0; i < 60; ++i) {
        pass(seconds(10));
    }
    EXPECT_EQ(calls().running_count, 1);

    world_.run_for(seconds(81));
    EXPECT_EQ(calls().running_count, 0);
    EXPECT_TRUE(client().raw().is_closed());
}

TEST_F(Http2, DismissesOnlyAClientThatPingsOftenAndAsksNothing) {
    const auto ping = [this](Duration pause, bool asks) {
        for (int i = 0; i < 120 && !client().goodbye(); ++i) {
            client().send_raw(frame(Frame::kPing, 0, 0, "12345678"));
            asks ? expect_it_still_serves() : client().talk();
            pass(pause);
        }
        return client().goodbye().value_or(H2Client::Goodbye()).why;
    };

    EXPECT_EQ(ping(seconds(10), false), "");
    EXPECT_EQ(ping(milliseconds(1), true), "");
    EXPECT_EQ(ping(seconds(1), false), "too_many_pings");
}

TEST_F(Http2, AStopFinishesWorkAndEndsWaits) {
    const std::uint32_t working = client().ask(call_headers("/stuck"), message(""));
    const std::uint32_t waiting = client().begin(call_headers("/echo"));
    const std::uint32_t unread = client().begin(call_headers("/flood"));
    client().talk();

    stop();
    client().talk();

    EXPECT_EQ(client().heard(working).code(), CallCode::kOk);
    EXPECT_EQ(client().heard(waiting).code(), CallCode::kUnavailable);
    EXPECT_EQ(client().goodbye().value_or(H2Client::Goodbye()).last_stream, unread);
}

TEST_F(Http2, MovesBetweenCallsWithItsState) {
    const std::uint32_t open = client().begin(call_headers("/echo"));
    expect_it_still_serves();
    const env::MoveOrder all{.used_since = MonotonicTime::min(), .share = 1};
    EXPECT_TRUE(server_->release(all).empty());
    client().end(open);
    client().talk();

    Server::Streams moved;
    world_.after({}, [&] { moved = server_->release(all); });
    world_.run_for(milliseconds(1));
    ASSERT_EQ(moved.size(), 1U);
    world_.after({}, [&] { server_->adopt(std::move(moved)); });
    world_.run_for(milliseconds(1));

    EXPECT_EQ(client().call(call_headers("/now"), message("")).code(), CallCode::kOk);
}

// ---- plain requests ----

TEST_F(Http2, AnswersPlainRequestsInAnyOrder) {
    const Bytes body(300'000, 'b');
    const std::uint32_t slow = client().ask(plain("PUT", "/slow"), body);
    client().open_window(slow, kMebibyte);
    const Heard& quick = client().call(plain("GET", "/now?a=b"), "");
    const Heard& head = client().call(plain("HEAD", "/now"), "");
    EXPECT_EQ(quick.data, "GET /now ");
    EXPECT_EQ(head.header("content-length"), "10");
    EXPECT_TRUE(head.has_ended && head.data.empty());
    EXPECT_EQ(service_.requests.front().header("Host"), "n1");
    EXPECT_FALSE(client().heard(slow).has_ended);

    pass(seconds(1));
    EXPECT_TRUE(client().heard(slow).data == "PUT /slow " + body);
}

TEST_F(Http2, RefusesPlainRequestsThatAreTooLargeOrTooSlow) {
    options_.body_bytes_max = 100'000;
    const std::uint32_t slow = client().begin(plain("PUT", "/now"));
    const Heard& large = client().call(plain("PUT", "/now"), Bytes(3 * kMebibyte, 'b'));
    EXPECT_EQ(large.header(":status"), "413");
    const std::string long_target = "/" + std::string(options_.header_bytes_max, 'a');
    EXPECT_EQ(client().call(plain("GET", long_target), "").header(":status"), "431");
    EXPECT_THAT(client().call(plain("GET", "/now?a=%"), "").data, HasSubstr("malformed"));

    pass(seconds(31));
    EXPECT_EQ(client().heard(slow).header(":status"), "408");
    EXPECT_TRUE(service_.requests.empty());
}

}  // namespace
}  // namespace kvstore::http
