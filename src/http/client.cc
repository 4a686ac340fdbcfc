#include "http/client.h"

#include <algorithm>
#include <optional>
#include <string_view>
#include <utility>

#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/string_body.hpp>

#include "async/sync.h"
#include "base/assert.h"
#include "env/duplex_handler.h"
#include "env/timer.h"

namespace kvstore::http {
namespace {

namespace beast = boost::beast::http;

using Parser = beast::response_parser<beast::string_body>;
using Answer = async::OneShot<Result<Response>>;

constexpr std::size_t kUnreadBytesMax = 1U << 20U;

Status lost(std::string_view why) {
    return {Code::kUnavailable, Effect::kUnknown, std::string(why)};
}

void append_request(Bytes& to, const ClientRequest& request, const env::Address& server) {
    to += method_name(request.method);
    to += ' ';
    to += request.target;
    to += " HTTP/1.1";
    if (!find_header(request.headers, "Host")) {
        to += "\r\nHost: " + server.to_string();
    }
    for (const auto& [name, value] : request.headers) {
        to += "\r\n" + name + ": " + value;
    }
    // Web application firewalls refuse requests without one.
    if (!find_header(request.headers, "User-Agent")) {
        to += "\r\nUser-Agent: kvstore";
    }
    const bool may_have_body = request.method == Method::kPut || request.method == Method::kPost ||
                               request.method == Method::kPatch;
    if (may_have_body || !request.body.empty()) {
        to += "\r\nContent-Length: " + std::to_string(request.body.size());
    }
    to += "\r\n\r\n";
    to += request.body;
}

}  // namespace

// One connection and the answer that is awaited on it. Shared by client and handler, since either
// may go first.
class Client::Link {
public:
    Link(env::Env& env, ClientOptions options)
        : options_(options), timer_(env.clock), has_news_(env.scheduler) {}
    Link(const Link&) = delete;
    Link& operator=(const Link&) = delete;
    ~Link() { KVSTORE_ASSERT(answer_ == nullptr); }

    // False when the connection has ended already.
    [[nodiscard]] bool attach(env::Connection* connection) {
        connection_ = has_ended_ ? nullptr : connection;
        return !has_ended_;
    }
    [[nodiscard]] bool is_open() const { return connection_ != nullptr && !is_closing_; }
    [[nodiscard]] bool is_streaming() const { return parser_.has_value() && answer_ == nullptr; }

    void begin(const ClientRequest& request,
               const env::Address& server,
               Answer* answer,
               async::Deadline deadline,
               Body body);
    async::Task<Result<Bytes>> read(async::Deadline deadline);
    // Fails the answer or the stream that is under way, and closes.
    void fail(Status why);
    void on_input();
    void on_input_end();
    void on_closed(const Status& reason);
    void close();

private:
    void finish(Result<Response> result);
    void expect_head();
    [[nodiscard]] Duration time_of_bodies() const;
    void fail_at(async::Deadline deadline);
    [[nodiscard]] Response head() const;
    void finish_body();
    void pass_on_body();
    bool parse();

    ClientOptions options_;
    env::Connection* connection_ = nullptr;  // null before connecting and once closed
    std::optional<Parser> parser_;           // while an answer or the rest of a stream is to come
    Answer* answer_ = nullptr;               // null while nothing is awaited
    env::Timer timer_;
    Body body_ = Body::kWhole;
    std::size_t sent_bytes_ = 0;  // of the request's body
    Bytes unread_;                // of the stream
    Status stream_end_;
    async::Event has_news_;  // for read()
    bool is_paused_ = false;
    bool is_closing_ = false;
    bool has_ended_ = false;
};

// Duplex, because a server may refuse a large body before it has read it.
class Client::Handler final : public env::DuplexHandler {
public:
    explicit Handler(std::shared_ptr<Link> link) : link_(std::move(link)) {}
    void on_input(env::Connection& /*connection*/) override { link_->on_input(); }
    void on_input_end(env::Connection& /*connection*/) override { link_->on_input_end(); }
    void on_closed(env::Connection& /*connection*/, const Status& reason) override {
        link_->on_closed(reason);
    }

private:
    std::shared_ptr<Link> link_;
};

void Client::Link::begin(const ClientRequest& request,
                         const env::Address& server,
                         Answer* answer,
                         async::Deadline deadline,
                         Body body) {
    KVSTORE_ASSERT(answer_ == nullptr);
    answer_ = answer;
    body_ = body;
    unread_.clear();
    stream_end_ = Status();
    sent_bytes_ = request.body.size();
    expect_head();
    append_request(connection_->output(), request, server);
    connection_->flush_later();
    fail_at(deadline);
}

void Client::Link::expect_head() {
    parser_.emplace();
    parser_->header_limit(static_cast<std::uint32_t>(options_.header_bytes_max));
    // The parser would refuse a Content-Length above its limit before it has finished the head.
    parser_->body_limit(options_.needs_only_head ? UINT64_MAX : options_.body_bytes_max);
}

Duration Client::Link::time_of_bodies() const {
    const std::size_t bytes = sent_bytes_ + (parser_ ? parser_->get().body().size() : 0);
    return options_.time_of_a_byte * static_cast<Duration::rep>(bytes);
}

void Client::Link::fail_at(async::Deadline deadline) {
    if (deadline.at == MonotonicTime::max()) {
        return;
    }
    const Duration granted = time_of_bodies();
    timer_.start(deadline.at + granted, [this, deadline, granted] {
        if (time_of_bodies() > granted) {
            fail_at(deadline);
        } else {
            fail(Status(Code::kDeadlineExceeded, Effect::kUnknown, "no response in time"));
        }
    });
}

void Client::Link::fail(Status why) {
    finish(std::move(why));
    close();
}

async::Task<Result<Bytes>> Client::Link::read(async::Deadline deadline) {
    if (unread_.empty() && is_streaming()) {
        has_news_.reset();
        fail_at(deadline);
        co_await has_news_;
        timer_.cancel();
    }
    if (unread_.empty() && !stream_end_.ok()) {
        co_return stream_end_;
    }
    Bytes piece = std::exchange(unread_, Bytes());
    if (std::exchange(is_paused_, false) && is_open()) {
        connection_->resume_input();
    }
    co_return piece;
}

void Client::Link::finish(Result<Response> result) {
    timer_.cancel();
    if (is_streaming()) {
        stream_end_ = result.status();
        has_news_.set();
    }
    if (!result.ok() && options_.needs_only_head && parser_ && parser_->is_header_done()) {
        result = head();
    }
    parser_.reset();
    if (answer_ != nullptr) {
        std::exchange(answer_, nullptr)->set(std::move(result));
    }
}

void Client::Link::close() {
    is_closing_ = true;
    if (connection_ != nullptr) {
        connection_->close(env::Connection::CloseMode::kNow);
    }
}

Response Client::Link::head() const {
    const auto& message = parser_->get();
    Response response;
    response.status = message.result_int();
    for (const auto& field : message) {
        response.headers.emplace_back(field.name_string(), field.value());
    }
    response.content_type = find_header(response.headers, "Content-Type").value_or("");
    return response;
}

void Client::Link::finish_body() {
    // A stream may have left the input paused, so its connection is not used again. Nor is one on
    // which the answer has overtaken the request.
    const bool is_kept = parser_->keep_alive() && !is_streaming() && connection_ != nullptr &&
                         connection_->output_size() == 0;
    Response response = head();
    response.body = std::move(parser_->get().body());
    finish(std::move(response));
    if (!is_kept) {
        close();
    }
}

// Of a stream: answers with the head once it has come, and hands the body to read().
void Client::Link::pass_on_body() {
    if (body_ != Body::kStream || !parser_->is_header_done() ||
        parser_->get().result_int() != 200) {
        return;
    }
    if (answer_ != nullptr) {
        timer_.cancel();
        parser_->body_limit(boost::none);
        std::exchange(answer_, nullptr)->set(head());
    }
    unread_ += parser_->get().body();
    parser_->get().body().clear();
    if (!unread_.empty()) {
        has_news_.set();
    }
    if (unread_.size() >= kUnreadBytesMax && !std::exchange(is_paused_, true)) {
        connection_->pause_input();
    }
}

// Takes what is there. Returns: whether to go on.
bool Client::Link::parse() {
    const ByteView input = connection_->input();
    if (input.empty()) {
        return false;
    }
    // An eager parser overlooks a Content-Length above the limit when the body follows at once.
    parser_->eager(parser_->is_header_done() || body_ == Body::kStream);
    boost::system::error_code error;
    const std::size_t used =
        parser_->put(boost::asio::const_buffer(input.data(), input.size()), error);
    connection_->consume(used);
    if (error == beast::error::body_limit ||
        (options_.needs_only_head && parser_->get().body().size() > options_.body_bytes_max)) {
        fail(Status(Code::kTooLarge, Effect::kUnknown, "the response is too large"));
        return false;
    }
    if (error && error != beast::error::need_more) {
        fail(lost("the response is not HTTP: " + error.message()));
        return false;
    }
    pass_on_body();
    if (parser_->is_done()) {
        // "100 Continue" and its kind come before the answer.
        if (parser_->get().result_int() / 100 == 1) {
            expect_head();
            return true;
        }
        finish_body();
        return false;
    }
    return error != beast::error::need_more && used > 0;
}

void Client::Link::on_input() {
    while (connection_ != nullptr && parser_ && parse()) {
    }
    if (connection_ != nullptr && !parser_ && !connection_->input().empty()) {
        // Bytes that nobody asked for: whose answer the next would be is unknown.
        close();
    }
}

void Client::Link::on_input_end() {
    on_input();
    if (parser_) {
        // Beast asserts that there was a beginning of what ends.
        boost::system::error_code error;
        const bool has_begun = parser_->got_some();
        if (has_begun) {
            parser_->put_eof(error);
        }
        if (has_begun && !error && parser_->is_done()) {
            finish_body();
        } else {
            finish(lost(is_streaming() ? "the server closed the connection"
                                       : "the server closed the connection before it responded"));
        }
    }
    close();
}

void Client::Link::on_closed(const Status& reason) {
    connection_ = nullptr;
    has_ended_ = true;
    if (parser_) {
        finish(lost(reason.ok() ? "the connection closed before the response"
                                : std::string(reason.message()))
                   .with_reason(reason.reason()));
    }
}

Client::Client(env::Env& env, env::Address server, ClientOptions options)
    : env_(env), server_(std::move(server)), options_(options) {}

Client::~Client() {
    cancel();
}

bool Client::is_connected() const {
    return link_ != nullptr && link_->is_open();
}

async::Task<Status> Client::connect(async::Deadline deadline) {
    if (options_.connect_timeout) {
        deadline.at = std::min(deadline.at, env_.clock.now() + *options_.connect_timeout);
    }
    link_ = std::make_shared<Link>(env_, options_);
    auto connected =
        co_await env_.network.connect(server_, std::make_unique<Handler>(link_), deadline);
    if (!connected.ok()) {
        link_.reset();
        const Status why = connected.status();
        co_return Status(why.code(), Effect::kNone, std::string(why.message()))
            .with_reason(why.reason());
    }
    if (!link_->attach(*connected)) {
        link_.reset();
        co_return Status(Code::kUnavailable, "the server closed the connection at once");
    }
    co_return Status();
}

async::Task<Result<Response>> Client::send(ClientRequest request,
                                           async::Deadline deadline,
                                           Body body) {
    if (link_ != nullptr && link_->is_streaming()) {
        link_->fail(lost("the stream was dropped"));
    }
    if (!is_connected() && !is_cancelled_) {
        KVSTORE_CO_TRY_OK(co_await connect(deadline));
    }
    if (is_cancelled_) {
        co_return Status(Code::kUnavailable, "cancelled");
    }
    if (!options_.authorization.empty()) {
        request.headers.emplace_back("Authorization", options_.authorization);
    }
    Answer answer(env_.scheduler);
    link_->begin(request, server_, &answer, deadline, body);
    co_return co_await answer;
}

async::Task<Result<Response>> Client::request(ClientRequest request, async::Deadline deadline) {
    return send(std::move(request), deadline, Body::kWhole);
}

async::Task<Result<Response>> Client::open_stream(ClientRequest request, async::Deadline deadline) {
    return send(std::move(request), deadline, Body::kStream);
}

async::Task<Result<Bytes>> Client::read(async::Deadline deadline) {
    KVSTORE_ASSERT(link_ != nullptr);
    return link_->read(deadline);
}

void Client::cancel() {
    is_cancelled_ = true;
    if (link_ != nullptr) {
        link_->fail(lost("cancelled"));
    }
}

}  // namespace kvstore::http
