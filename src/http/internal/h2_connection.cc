#include "http/internal/h2_connection.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/assert.h"
#include "base/parse.h"
#include "http/internal/h2_stream.h"

namespace kvstore::http::internal {
namespace {

// Of replies that wait for the client. The client may be waiting for a call that has not begun, so
// the bound rises by as much after each kAllowancePause in which it takes little.
constexpr std::size_t kAllowanceBytes = 8U << 20U;
constexpr Duration kAllowancePause = std::chrono::milliseconds(250);
constexpr std::size_t kLittleBytes = 256U << 10U;

constexpr std::size_t kWorkOfBeginning = 256;

// Of large messages that arrive or are worked on. One may always arrive.
constexpr std::size_t kLargeBytesMax = 32U << 20U;

// A ping is early when less than this has passed since the last, and nothing was answered.
constexpr Duration kPingPauseMin = std::chrono::seconds(5);
constexpr unsigned kEarlyPingsMax = 100;

constexpr std::size_t kSessionBytes = 8U << 10U;

// The coroutine frames and other state of a long-lived stream. A connection's first ones are not
// counted, so that an ordinary client is not refused while others fill the budget.
constexpr std::size_t kLongLivedBytes = 8U << 10U;
constexpr std::size_t kUncountedLongLivedMax = 100;
// Long-lived streams leave a quarter of the budget to other calls, or at most this much.
constexpr std::size_t kReserveBytesMax = 32U << 20U;

}  // namespace

H2Connection::H2Connection(Server& server,
                           env::Connection& connection,
                           std::unique_ptr<H2Session> session)
    : server_(server),
      number_(++server.connections_ever_),
      connection_(&connection),
      session_(std::move(session)),
      account_(server.budget_, *this),
      allowance_(kAllowanceBytes),
      allowance_timer_(env().clock),
      turn_timer_(env().clock),
      life_timer_(env().clock),
      heard_at_(env().clock.now()) {
    if (session_ == nullptr) {
        session_ = std::make_unique<H2Session>(H2Session::Limits{
            .streams_max = options().streams_max, .header_bytes_max = options().header_bytes_max});
    } else {
        last_begun_ = session_->last_stream();
    }
    session_->tell(this);
    server_.connections_.emplace(number_, this);
    check_life();
}

H2Connection::~H2Connection() {
    KVSTORE_ASSERT(connection_ == nullptr);
}

// ---- the connection ----

void H2Connection::on_input() {
    const ByteView input = connection_->input();
    std::size_t taken = input.size();
    if (is_open()) {
        heard_at_ = env().clock.now();
        is_busy_ = true;
        taken = session_->receive(input);
        is_busy_ = false;
    }
    connection_->consume(taken);
    settle();
}

// No window can open any more, so what is unanswered may never leave.
void H2Connection::on_input_end() {
    close();
}

void H2Connection::on_closed(const Status& /*reason*/) {
    connection_ = nullptr;
    allowance_timer_.cancel();
    turn_timer_.cancel();
    life_timer_.cancel();
    newest_ = nullptr;
    for (const auto& [id, stream] : std::exchange(streams_, {})) {
        stream->on_closed();
    }
    session_.reset();
    account_.update();
    server_.connections_.erase(number_);
    if (!has_moved_) {
        server_.totals_.connections.remove();
    }
}

void H2Connection::close_when_idle() {
    is_draining_ = true;
    for (const auto& [id, stream] : streams_) {
        stream->wake();
    }
    if (is_open()) {
        session_->drain(last_begun_);
        settle();
    }
}

void H2Connection::close() {
    if (!std::exchange(is_closing_, true)) {
        connection_->close(env::Connection::CloseMode::kAfterFlush);
    }
}

void H2Connection::abort() {
    is_closing_ = true;
    connection_->close(env::Connection::CloseMode::kNow);
}

std::unique_ptr<env::DetachedConnection> H2Connection::try_release() {
    if (!is_open() || is_draining_ || !streams_.empty() || running_count_ > 0) {
        return nullptr;
    }
    auto moved = std::make_unique<MovedH2>();
    moved->stream = connection_->detach();
    if (moved->stream == nullptr) {
        return nullptr;
    }
    moved->session = std::move(session_);
    has_moved_ = is_closing_ = true;
    return moved;
}

void H2Connection::check_life() {
    const MonotonicTime now = env().clock.now();
    const MonotonicTime ping_at = heard_at_ + options().silence_max;
    const MonotonicTime end = ping_at + options().ping_timeout;
    if (now >= end) {
        abort();
        return;
    }
    life_timer_.start(now < ping_at ? ping_at : end, [this] { check_life(); });
    if (now >= ping_at && is_open()) {
        session_->ping();
        settle();
    }
}

// ---- what the session tells ----

H2Stream* H2Connection::find_stream(StreamId id) const {
    if (newest_ != nullptr && newest_->id() == id) {
        return newest_;
    }
    const auto found = streams_.find(id);
    return found != streams_.end() ? found->second.get() : nullptr;
}

void H2Connection::on_stream_begun(StreamId id) {
    used_at_ = heard_at_;
    Request head;
    head.note_origin(*connection_);
    head.account = &account_;
    auto stream = std::make_shared<H2Stream>(*this, id, std::move(head));
    newest_ = stream.get();
    streams_.emplace_hint(streams_.end(), id, std::move(stream));
}

void H2Connection::on_header(StreamId id, Field field) {
    if (H2Stream* const stream = find_stream(id)) {
        stream->take_header(field);
    }
}

void H2Connection::on_headers_end(StreamId id) {
    if (H2Stream* const stream = find_stream(id)) {
        if (const auto& resolver = options().client_resolver) {
            stream->resolve_client(*resolver, *connection_);
        }
        stream->end_headers(heard_at_);
    }
}

void H2Connection::on_data(StreamId id, ByteView data) {
    if (H2Stream* const stream = find_stream(id)) {
        stream->take_data(data);
    }
}

void H2Connection::on_request_end(StreamId id) {
    if (H2Stream* const stream = find_stream(id)) {
        stream->end_input();
    }
}

void H2Connection::on_stream_closed(StreamId id) {
    large_.erase(id);
    newest_ = nullptr;
    if (const auto node = streams_.extract(id)) {
        node.mapped()->on_closed();
    }
}

void H2Connection::on_ping() {
    const bool is_early = heard_at_ < std::exchange(pinged_at_, heard_at_) + kPingPauseMin;
    early_ping_count_ = is_early ? early_ping_count_ + 1 : 0;
    if (early_ping_count_ == kEarlyPingsMax) {
        count_refusal();
        session_->dismiss("too_many_pings");  // gRPC clients know these words, and ping less
    }
}

H2Events::Piece H2Connection::next_piece(StreamId id, std::size_t size_max) {
    H2Stream* const stream = find_stream(id);
    KVSTORE_ASSERT(stream != nullptr);
    Piece piece = stream->next_piece(size_max);
    if (piece.ready_bytes > piece.size) {
        // Calls that wait for the same confirmation reply together, and often with similar sizes.
        constexpr std::size_t kSimilarRepliesMax = 8;
        piece.ready_bytes *= std::min(streams_.size(), kSimilarRepliesMax);
    }
    return piece;
}

void H2Connection::give(StreamId id, std::size_t size, Bytes& to) {
    H2Stream* const stream = find_stream(id);
    KVSTORE_ASSERT(stream != nullptr);
    stream->give(size, to);
    given_bytes_ += size;
}

// ---- pace ----

void H2Connection::recount(const StreamSizes& before, const StreamSizes& now) {
    sizes_.input += now.input - before.input;  // a fall wraps around twice
    sizes_.output += now.output - before.output;
    sizes_.admitted += now.admitted - before.admitted;
    sizes_.held += now.held - before.held;
    sizes_.kept += now.kept - before.kept;
}

void H2Connection::note_work(std::size_t work) {
    turn_work_ += work;
    env().scheduler.at_turn_end(*this, Phase::kFlush);
}

bool H2Connection::is_backed_up() const {
    return connection_->output_size() > env::Connection::kOutputHighWater;
}

void H2Connection::settle() {
    if (is_busy_) {
        return;
    }
    is_busy_ = true;
    for (bool has_more = is_open(); has_more;) {
        send();
        const bool has_admitted = admit_large();
        has_more = (begin_streams() || has_admitted) && is_open();
    }
    is_busy_ = false;
    account_.update();
    if (!is_open()) {
        return;
    }
    if (session_->is_over()) {
        close();
    } else if (is_paused_ != is_backed_up()) {
        is_paused_ = !is_paused_;
        heard_at_ = env().clock.now();  // a client that cannot be heard shows life by reading
        is_paused_ ? connection_->pause_input() : connection_->resume_input();
    }
}

void H2Connection::send() {
    if (is_backed_up()) {
        return;
    }
    const std::size_t before = connection_->output_size();
    const std::size_t open_count = streams_.size();
    const std::uint64_t given = given_bytes_;
    session_->send(connection_->output(), env::Connection::kOutputHighWater + 1 - before);
    if (connection_->output_size() != before) {
        connection_->flush_later();
    }
    if (given_bytes_ != given || streams_.size() != open_count) {
        early_ping_count_ = 0;
    }
    if (is_paused_) {
        heard_at_ = env().clock.now();
    }
}

bool H2Connection::admit_large() {
    bool has_admitted = false;
    while (!large_.empty() && sizes_.admitted + sizes_.held - sizes_.kept < kLargeBytesMax) {
        find_stream(large_.extract(large_.begin()).value())->admit();
        has_admitted = true;
    }
    return has_admitted;
}

bool H2Connection::begin_streams() {
    if (sizes_.output <= kAllowanceBytes) {
        allowance_ = kAllowanceBytes;
    }
    const StreamId before = last_begun_;
    while (is_open() && !is_draining_ && !session_->is_over() &&
           running_count_ < (2 * options().streams_max) + long_lived_count_) {
        const auto next = streams_.upper_bound(last_begun_);
        if (next == streams_.end() || !next->second->has_headers()) {
            break;
        }
        if (sizes_.output > allowance_) {
            allow_more_later();
            break;
        }
        if (has_used_turn()) {
            turn_timer_.start(env().clock.now() + Duration(1), [this] { settle(); });
            break;
        }
        note_work(kWorkOfBeginning);
        last_begun_ = next->first;
        begin_stream(next->second);
    }
    return last_begun_ != before;
}

void H2Connection::begin_stream(const std::shared_ptr<H2Stream>& stream) {
    if (!server_.gate_.try_enter()) {
        return;
    }
    ++running_count_;
    stream->begin(stream);
    if (stream->stage() == H2Stream::Stage::kDeclined) {
        async::spawn(run(shared_from_this(), stream));
    } else if (stream->stage() != H2Stream::Stage::kPending) {
        end_stream();
    } else if (pending_count_++ == 0) {
        self_ = shared_from_this();
    }
}

void H2Connection::end_stream() {
    --running_count_;
    server_.gate_.leave();
}

void H2Connection::end_pending(std::shared_ptr<H2Stream> stream) {
    if (ended_.empty()) {
        ended_.reserve(pending_count_);
        env().scheduler.post([this] { continue_ended(); });
    }
    ended_.push_back(std::move(stream));
}

void H2Connection::continue_ended() {
    pending_count_ -= ended_.size();
    const std::shared_ptr<H2Connection> self = pending_count_ == 0 ? std::move(self_) : nullptr;
    for (const std::shared_ptr<H2Stream>& stream : std::exchange(ended_, {})) {
        KVSTORE_ASSERT(stream->stage() == H2Stream::Stage::kAnswered);
        end_stream();
    }
    settle();
}

async::Task<void> H2Connection::run(std::shared_ptr<H2Connection> self,
                                    std::shared_ptr<H2Stream> stream) {
    co_await stream->serve();
    --self->running_count_;
    self->settle();
    self->server_.gate_.leave();
}

void H2Connection::allow_more_later() {
    if (allowance_timer_.is_running()) {
        return;
    }
    allowance_timer_.start(env().clock.now() + kAllowancePause, [this, given = given_bytes_] {
        // Behind a full socket a new reply could not leave either.
        if (given_bytes_ - given < kLittleBytes && !is_backed_up()) {
            allowance_ = sizes_.output + kAllowanceBytes;
        }
        settle();
    });
}

// ---- memory ----

Status H2Connection::add_long_lived() {
    if (long_lived_count_ >= kUncountedLongLivedMax) {
        const std::size_t budget = server_.budget_.bytes_max();
        if (!account_.make_room(std::min(budget / 4, kReserveBytesMax)).ok()) {
            return {Code::kOverloaded,
                    "no memory for another long-lived stream: this connection has " +
                        std::to_string(long_lived_count_) + ", and all clients may use " +
                        format_size(budget) +
                        "; put several watches on one stream, or raise limits.client_bytes_max"};
        }
        sizes_.input += kLongLivedBytes;
    }
    ++long_lived_count_;
    // In steps, since the client must acknowledge each change.
    const std::size_t wanted = long_lived_count_ + options().streams_max;
    if (is_open() && wanted > session_->streams_max() + (options().streams_max / 2)) {
        session_->raise_streams_max(wanted);
    }
    return {};
}

void H2Connection::remove_long_lived() {
    if (--long_lived_count_ >= kUncountedLongLivedMax) {
        sizes_.input -= kLongLivedBytes;
    }
}

env::Holding H2Connection::measure() {
    if (connection_ == nullptr) {
        return {.bytes = 0, .pinned_bytes = sizes_.held};
    }
    // Further replies must leave room for the copy of these in the socket's output.
    const std::size_t to_copy =
        ended_.empty() ? 0 : std::min(sizes_.output, 2 * env::Connection::kOutputHighWater);
    return {.bytes = kSessionBytes + sizes_.input + sizes_.output + connection_->output_size(),
            .pinned_bytes = sizes_.held + to_copy};
}

std::string H2Connection::describe() const {
    return "http/2 " + connection_->peer().to_string();
}

void H2Connection::evict(const Status& /*why*/) {
    abort();
}

}  // namespace kvstore::http::internal
