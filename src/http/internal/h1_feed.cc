#include "http/internal/h1_feed.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/assert.h"
#include "env/timer.h"

namespace kvstore::http::internal {
namespace {

// A feed waits for room above this.
constexpr std::size_t kFeedUnsentBytesMax = 64U << 10U;
// A connection reports drained output only from a mebibyte on, which is too much for each of
// thousands of feeds. So a feed looks for room itself, less often the longer there is none.
constexpr Duration kLookPauseMin = std::chrono::milliseconds(1);
constexpr Duration kLookPauseMax = std::chrono::milliseconds(500);
// After so many messages, or a large one, other connections run.
constexpr std::size_t kReadsAtOnceMax = 64;
constexpr std::size_t kSmallMessageBytes = 1024;

}  // namespace

H1Feed::H1Feed(env::Env& env,
               env::Connection& connection,
               env::ClientAccount& account,
               FeedForm form,
               const Feed& feed,
               Callback<void()> on_read)
    : env_(env),
      connection_(&connection),
      account_(account),
      reader_(feed.reads_messages() ? FrameReader::Messages::kDeliver
                                    : FrameReader::Messages::kSkip),
      on_read_(std::move(on_read)),
      readable_(env.scheduler),
      form_(form),
      is_reading_(form == FeedForm::kWebSocket && feed.reads_messages()) {}

// ---- the connection ----

void H1Feed::on_input() {
    using enum FrameReader::Step::Kind;
    while (form_ == FeedForm::kWebSocket && may_send()) {
        if (has_message_) {
            return;
        }
        FrameReader::Step step = reader_.take(connection_->input());
        connection_->consume(step.used);
        switch (step.kind) {
            case kNeedsMore: return;
            case kSkipped: break;
            case kPiece:
            case kLastPiece:
                if (is_reading_) {
                    message_ += step.text;
                    has_message_ = step.kind == kLastPiece;
                }
                if (has_message_) {
                    readable_.set();
                }
                break;
            case kPing:
                owed_pong_ = std::move(step.text);
                send_pong();
                break;
            case kClose:
                send_close(step.code, step.text);
                end(End::kClientLeft);
                break;
        }
    }
    // Some clients send an empty line after a body.
    const ByteView rest = connection_->input();
    has_discarded_input_ = has_discarded_input_ || rest.find_first_not_of("\r\n") != ByteView::npos;
    connection_->consume(rest.size());
}

void H1Feed::on_closed() {
    connection_ = nullptr;
    end(End::kClientLeft);
}

void H1Feed::end(End why) {
    if (end_ == End::kNone) {
        end_ = why;
        readable_.set();
        wake();
    }
}

void H1Feed::finish() {
    if (!may_send()) {
        return;
    }
    if (form_ == FeedForm::kWebSocket) {
        send_close(end_ == End::kServerStops ? CloseCode::kGoingAway : CloseCode::kNormal, "");
    } else if (form_ == FeedForm::kChunked) {
        append_chunk(connection_->output(), {});
        connection_->flush_later();
    }
}

// ---- input ----

async::Task<Result<std::optional<Bytes>>> H1Feed::read() {
    if (++read_count_ % kReadsAtOnceMax == 0 || message_.size() > kSmallMessageBytes) {
        co_await async::next_turn(env_.scheduler);
    }
    while (is_reading_ && !has_message_ && end_ == End::kNone) {
        readable_.reset();
        co_await readable_;
    }
    if (!is_reading_) {
        co_return std::optional<Bytes>();
    }
    KVSTORE_CO_TRY_OK(check_waiting());
    std::optional<Bytes> message = std::exchange(message_, {});
    has_message_ = false;
    on_read_();
    co_return message;
}

void H1Feed::stop_reading() {
    is_reading_ = has_message_ = false;
    Bytes().swap(message_);
    readable_.set();
    on_read_();
}

// ---- output ----

bool H1Feed::has_room() const {
    return connection_->output_size() <= kFeedUnsentBytesMax;
}

void H1Feed::send(ByteView bytes, Fragment fragment) {
    if (!may_send()) {
        return;
    }
    if (form_ == FeedForm::kWebSocket) {
        const bool goes_on = std::exchange(is_in_message_, fragment == Fragment::kMoreFollow);
        const Opcode opcode = goes_on ? Opcode::kContinuation : Opcode::kText;
        append_frame(connection_->output(), opcode, fragment, bytes);
    } else if (form_ == FeedForm::kRaw) {
        connection_->output() += bytes;
    } else if (!bytes.empty()) {
        append_chunk(connection_->output(), bytes);
    }
    connection_->flush_later();
    account_.update();
}

void H1Feed::send_pong() {
    if (owed_pong_ && has_room()) {
        append_frame(connection_->output(), Opcode::kPong, Fragment::kLast, *owed_pong_);
        connection_->flush_later();
        owed_pong_.reset();
    }
}

void H1Feed::send_close(CloseCode code, std::string_view why) {
    append_close(connection_->output(), code, why);
    connection_->flush_later();
    has_sent_close_ = true;
}

void H1Feed::hold(std::size_t bytes) {
    held_bytes_ = bytes;
    account_.update();
}

// ---- waiting ----

Status H1Feed::check_waiting() const {
    switch (end_) {
        case End::kNone: break;
        case End::kClientLeft:
            return {Code::kUnavailable, "the client has closed its side of the connection"};
        case End::kServerStops: return {Code::kUnavailable, "the server is stopping"};
    }
    return {};
}

async::Task<Status> H1Feed::wait_for_room() {
    if (end_ == End::kNone && !has_room()) {
        co_await async::next_turn(env_.scheduler);  // output leaves at the end of a turn
    }
    for (Duration span = kLookPauseMin; end_ == End::kNone && !has_room();
         span = std::min(2 * span, kLookPauseMax)) {
        co_await wait(span);
    }
    KVSTORE_CO_TRY_OK(check_waiting());
    send_pong();
    co_return Status();
}

async::Task<Status> H1Feed::pause(Duration span) {
    if (end_ == End::kNone && !is_nudged_) {
        co_await wait(span);
    }
    is_nudged_ = false;
    co_return check_waiting();
}

async::Task<void> H1Feed::wait(Duration span) {
    KVSTORE_ASSERT(waiter_ == nullptr);
    async::OneShot<bool> woken(env_.scheduler);
    env::Timer timer(env_.clock);
    timer.start(env_.clock.now() + span, [this] { wake(); });
    waiter_ = &woken;
    co_await woken;
}

void H1Feed::nudge() {
    if (!std::exchange(is_nudged_, true)) {
        wake();
    }
}

void H1Feed::wake() {
    if (waiter_ != nullptr) {
        std::exchange(waiter_, nullptr)->set(/*value=*/true);
    }
}

}  // namespace kvstore::http::internal
