#include "http/internal/connection_state.h"

#include <chrono>
#include <utility>

#include "base/assert.h"
#include "base/log.h"
#include "http/feed.h"

namespace kvstore::http {
namespace {

// A request counts as this much more than its body, for headers and bookkeeping.
constexpr std::size_t kRequestOverhead = 4096;
// A smaller answer is sent without asking the budget first.
constexpr std::size_t kLargeAnswerBytes = 1U << 20U;

}  // namespace

Server::ConnectionState::ConnectionState(Server& server, env::Connection& connection)
    : server_(server),
      number_(++server.connections_ever_),
      connection_(&connection),
      account_(server.budget_, *this),
      timer_(server.env_.clock) {
    flow_.emplace(server.env_.clock, connection, server.budget_.bytes_max(), [this] { advance(); });
    server_.connections_.emplace(number_, this);
    set_deadline();
}

Server::ConnectionState::~ConnectionState() {
    KVSTORE_ASSERT(connection_ == nullptr);
}

// ---- the connection ----

void Server::ConnectionState::on_output_drained() {
    flow_->on_output_drained();
    // What was not read meanwhile could not be sent.
    header_begin_.reset();
    body_begin_.reset();
    advance();
}

void Server::ConnectionState::on_input_end() {
    has_input_ended_ = true;
    advance();
}

void Server::ConnectionState::on_closed(const Status& reason) {
    if (reason.code() == Code::kTooLarge) {
        log_warning("a client sent too much at once; the connection is closed",
                    {{"client", describe()}});
    }
    timer_.cancel();
    connection_ = nullptr;
    if (feed_ != nullptr) {
        feed_->on_closed();
    }
    flow_.reset();
    reader_.reset();
    account_.update();
    server_.connections_.erase(number_);
    if (!has_moved_) {
        server_.totals_.connections.remove();
    }
}

std::unique_ptr<env::DetachedConnection> Server::ConnectionState::try_release() {
    if (is_answering_ || reader_ || is_closing_ || !keep_alive_) {
        return nullptr;
    }
    std::unique_ptr<env::DetachedConnection> stream = connection_->detach();
    has_moved_ = stream != nullptr;
    is_closing_ = has_moved_;
    return stream;
}

bool Server::ConnectionState::try_hand_over() {
    if (is_closing_) {
        return false;
    }
    has_moved_ = true;
    on_closed({});
    return true;
}

void Server::ConnectionState::close_when_idle() {
    keep_alive_ = false;
    if (feed_ != nullptr) {
        feed_->on_server_stops();
    }
    if (!is_answering_ && !reader_ && !is_closing_) {
        is_closing_ = true;
        connection_->close(env::Connection::CloseMode::kAfterFlush);
    }
}

void Server::ConnectionState::give_up() {
    if (!is_closing_) {
        refuse(503, "the server is stopping");
    }
}

void Server::ConnectionState::abort() {
    connection_->close(env::Connection::CloseMode::kNow);
}

// ---- requests ----

bool Server::ConnectionState::is_waiting() const {
    return connection_ != nullptr && !has_input_ended_ && !server_.is_stopping_;
}

bool Server::ConnectionState::may_take() const {
    return connection_ != nullptr && !is_answering_ && !is_closing_ && !flow_->is_backed_up();
}

// Takes requests and answers them until one must wait, input runs out, or output backs up.
void Server::ConnectionState::advance() {
    if (is_advancing_) {
        return;  // a request that was answered at once: the loop below goes on
    }
    is_advancing_ = true;
    while (may_take() && take()) {
    }
    is_advancing_ = false;
    if (feed_ != nullptr && connection_ != nullptr) {
        feed_->on_input();
        if (has_input_ended_) {
            feed_->on_input_end();
        }
    }
    settle();
}

// Returns: whether to go on.
bool Server::ConnectionState::take() {
    if (!reader_) {
        // Some clients send an empty line behind a body (RFC 9112, 2.2).
        while (connection_->input().starts_with("\r\n")) {
            connection_->consume(2);
        }
    }
    const ByteView input = connection_->input();
    if (input.empty() || (!reader_ && input == "\r")) {
        return false;
    }
    if (!reader_) {
        reader_.emplace(server_.options_.header_bytes_max, server_.options_.body_bytes_max);
        body_mode_ = internal::BodyMode::kSend;
    }
    const bool had_headers = reader_->has_headers();
    const std::size_t used = reader_->take(input);
    connection_->consume(used);
    if (reader_->has_headers() && !had_headers) {
        note_headers();
    }
    if (is_closing_) {
        return false;
    }
    if (reader_->refusal()) {
        refuse(reader_->refusal()->status, reader_->refusal()->why);
        return false;
    }
    const bool is_small = reader_->is_done() && reader_->body_size() <= kRequestOverhead;
    if ((!is_small && !admit(0)) || !reader_->is_done()) {
        return false;
    }
    finish_request();
    return true;
}

void Server::ConnectionState::note_headers() {
    is_http_10_ = reader_->is_http_10();
    if (reader_->head().method == Method::kHead) {
        body_mode_ = internal::BodyMode::kOmit;
    }
    if (reader_->refusal()) {
        return;
    }
    if (reader_->announced() > reader_->body_size() &&
        !admit(reader_->announced() - reader_->body_size())) {
        return;
    }
    if (reader_->awaits_continue()) {
        connection_->output() += "HTTP/1.1 100 Continue\r\n\r\n";
        connection_->flush_later();
    }
}

void Server::ConnectionState::finish_request() {
    used_at_ = server_.env_.clock.now();
    keep_alive_ = keep_alive_ && reader_->keep_alive() && !server_.is_stopping_;
    Request request = reader_->release();
    reader_.reset();
    header_begin_.reset();
    body_begin_.reset();
    request.note_origin(*connection_);
    if (const auto& resolver = server_.options_.client_resolver) {
        request.peer = resolver->resolve(*connection_, request.headers);
    }
    request.account = &account_;
    request.requester = this;
    is_read_ = request.method == Method::kGet;
    if (request.path.empty()) {
        server_.count_refusal();
        send(server_.service_.refuse(400, "malformed request target"));
        return;
    }
    if (try_begin(request)) {
        return;
    }
    Response response;
    if (server_.service_.try_handle(request, response)) {
        send_if_room(response);
        return;
    }
    is_answering_ = true;
    answering_bytes_ = kRequestOverhead + request.body.size();
    if (!server_.gate_.spawn(answer_later(shared_from_this(), std::move(request)))) {
        is_answering_ = false;
        answering_bytes_ = 0;
        refuse(503, "the server is stopping");
    }
}

bool Server::ConnectionState::try_begin(const Request& request) {
    if (!request.body.empty() || server_.gate_.is_closing()) {
        return false;
    }
    is_answering_ = true;
    if (!server_.service_.try_begin_request(request, *this)) {
        is_answering_ = false;
        return false;
    }
    if (is_answering_) {
        const bool has_entered = server_.gate_.try_enter();
        KVSTORE_ASSERT(has_entered);
        answering_bytes_ = kRequestOverhead;
        self_ = shared_from_this();
    }
    return true;
}

void Server::ConnectionState::respond(Response response) {
    KVSTORE_ASSERT(is_answering_ && response.feed == nullptr);
    const std::shared_ptr<ConnectionState> self = std::move(self_);
    end_answer(response);
    if (self != nullptr) {
        server_.gate_.leave();
    }
}

async::Task<void> Server::ConnectionState::answer_later(std::shared_ptr<ConnectionState> self,
                                                        Request request) {
    std::optional<internal::Handshake> handshake;
    request.is_websocket = !self->is_http_10_ && internal::names_websocket(request);
    if (request.is_websocket) {
        handshake = internal::shake_hands(request);
    }
    Response response = co_await self->server_.service_.handle(std::move(request));
    if (response.feed != nullptr && handshake) {
        response = self->upgrade(std::move(response), *std::exchange(handshake, std::nullopt));
    }
    if (response.feed != nullptr && self->connection_ != nullptr && !self->is_closing_) {
        co_await self->send_feed(std::move(response));
        co_return;
    }
    self->end_answer(response);
}

void Server::ConnectionState::end_answer(const Response& response) {
    is_answering_ = false;
    answering_bytes_ = 0;
    if (connection_ != nullptr && !is_closing_) {
        send_if_room(response);
        advance();
    }
}

// ---- answers ----

// Returns: `response` with status 101, or a refusal.
Response Server::ConnectionState::upgrade(Response response, const internal::Handshake& handshake) {
    if (handshake.why.empty()) {
        response.status = handshake.status;
        response.content_type.clear();
    } else {
        server_.count_refusal();
        response = server_.service_.refuse(handshake.status, handshake.why);
    }
    response.headers.insert(
        response.headers.end(), handshake.headers.begin(), handshake.headers.end());
    return response;
}

// Until the feed ends, the connection counts as answering, so it has no timeout.
async::Task<void> Server::ConnectionState::send_feed(Response response) {
    using enum internal::FeedForm;
    const auto form = response.status == 101 ? kWebSocket : (is_http_10_ ? kRaw : kChunked);
    bool stays_open = form == kChunked && keep_alive_ && response.feed->keeps_connection();
    append_feed_head(connection_->output(),
                     response,
                     form,
                     stays_open ? internal::Afterwards::kKeepAlive : internal::Afterwards::kClose);
    connection_->flush_later();
    const std::shared_ptr<Feed> feed = std::exchange(response, {}).feed;
    answering_bytes_ = 0;
    if (body_mode_ == internal::BodyMode::kSend) {
        internal::H1Feed outlet(
            server_.env_, *connection_, account_, form, *feed, [this] { advance(); });
        feed_ = &outlet;
        if (server_.is_stopping_) {
            outlet.on_server_stops();
        }
        advance();
        co_await feed->run(&outlet);
        outlet.finish();
        stays_open = stays_open && outlet.may_take_next_request();
        feed_ = nullptr;
    }
    is_answering_ = false;
    if (stays_open) {
        advance();
    } else if (connection_ != nullptr && !std::exchange(is_closing_, true)) {
        connection_->close(env::Connection::CloseMode::kAfterFlush);
    }
}

// The answer to a write is always sent, since a refusal would say that nothing was done.
void Server::ConnectionState::send_if_room(const Response& response) {
    if (is_read_ && response.body.size() > kLargeAnswerBytes) {
        if (const Status room = account_.make_room(response.body.size()); !room.ok()) {
            server_.count_refusal();
            send(server_.service_.refuse(503, room.message()));
            return;
        }
    }
    send(response);
}

void Server::ConnectionState::send(const Response& response) {
    using internal::Afterwards;
    if (!keep_alive_) {
        send_and_close(response);
        return;
    }
    append_response(connection_->output(),
                    response,
                    body_mode_,
                    is_http_10_ ? Afterwards::kSayKeepAlive : Afterwards::kKeepAlive);
    connection_->flush_later();
}

void Server::ConnectionState::send_and_close(const Response& response) {
    append_response(connection_->output(), response, body_mode_, internal::Afterwards::kClose);
    connection_->flush_later();
    is_closing_ = true;
    connection_->close(env::Connection::CloseMode::kAfterFlush);
    expect_by(MonotonicTime::max());
}

// Answers what never became a request, and closes: where the next request would begin is unknown.
void Server::ConnectionState::refuse(unsigned status, std::string_view why) {
    server_.count_refusal();
    const Response response = server_.service_.refuse(status, why);
    reader_.reset();
    send_and_close(response);
}

// What follows from where the connection stands after it was advanced.
void Server::ConnectionState::settle() {
    account_.update();
    if (connection_ == nullptr || is_closing_) {
        return;
    }
    flow_->update(!may_take());
    if (has_input_ended_ && may_take()) {
        is_closing_ = true;
        connection_->close(env::Connection::CloseMode::kAfterFlush);
        return;
    }
    set_deadline();
}

// ---- time ----

void Server::ConnectionState::set_deadline() {
    const MonotonicTime now = server_.env_.clock.now();
    if (is_answering_) {
        expect_by(MonotonicTime::max());
    } else if (!reader_ || flow_->is_backed_up()) {
        idle_output_ = connection_->output_size();
        expect_by(now + server_.options_.idle_timeout);
    } else if (!reader_->has_headers()) {
        header_begin_ = header_begin_.value_or(now);
        expect_by(*header_begin_ + server_.options_.header_timeout);
    } else {
        body_begin_ = body_begin_.value_or(now);
        const auto seconds = reader_->body_size() / ServerOptions::kBodyBytesPerSecond;
        expect_by(*body_begin_ + server_.options_.body_timeout + std::chrono::seconds(seconds));
    }
}

// A timer that runs is let run where the deadline is later: requests that come whole start none.
void Server::ConnectionState::expect_by(MonotonicTime deadline) {
    deadline_ = deadline;
    if (deadline != MonotonicTime::max() && (!timer_.is_running() || timer_at_ > deadline)) {
        timer_at_ = deadline;
        timer_.start(deadline, [this] { on_timer(); });
    }
}

void Server::ConnectionState::on_timer() {
    if (deadline_ > server_.env_.clock.now()) {
        expect_by(deadline_);
        return;
    }
    if (reader_ && !flow_->is_backed_up()) {
        refuse(408, "the request did not arrive in time");
        return;
    }
    if (flow_->is_backed_up()) {
        if (connection_->output_size() < idle_output_) {
            set_deadline();  // the client reads slowly
            return;
        }
        log_warning("a client does not read its responses; the connection is closed",
                    {{"client", describe()}});
    }
    is_closing_ = true;
    connection_->close(env::Connection::CloseMode::kAfterFlush);
}

// ---- memory ----

// Returns: whether the request that is arriving may hold `bytes` more. If not, it was refused.
bool Server::ConnectionState::admit(std::size_t bytes) {
    const Status room = account_.make_room(bytes);
    if (room.ok()) {
        return true;
    }
    // Behind unread answers the client may never see the refusal.
    if (connection_->output_size() > env::Connection::kOutputLowWater) {
        log_warning("the memory for clients is full; closing a pipelined connection",
                    {{"client", describe()}, {"reason", room.message()}});
    }
    refuse(room.code() == Code::kTooLarge ? 413 : 503, room.message());
    return false;
}

env::Holding Server::ConnectionState::measure() {
    const std::size_t arriving =
        reader_ ? kRequestOverhead + reader_->head_size() + reader_->body_size() : 0;
    const std::size_t fed = feed_ != nullptr ? feed_->held_bytes() : 0;
    return {.bytes = flow_ ? flow_->measure() + arriving + fed : 0,
            .pinned_bytes = answering_bytes_};
}

std::string Server::ConnectionState::describe() const {
    return "http " + connection_->peer().to_string();
}

void Server::ConnectionState::evict(const Status& why) {
    if (reader_ && !is_advancing_ && !is_closing_ && connection_->output_size() == 0) {
        refuse(503, why.message());
        return;
    }
    is_closing_ = true;
    abort();
}

}  // namespace kvstore::http
