#include "security/internal/tls_connection.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/assert.h"

namespace kvstore::security::internal {
namespace {

// An empty buffer above this size is given back.
constexpr std::size_t kTlsBufferKeepMax = 4U << 10U;
constexpr std::size_t kTlsInputMax = 1U << 30U;
// A protocol that fills the output exactly to the high water is not stopped by the records' headers.
constexpr std::size_t kTlsThrottleAbove = env::Connection::kOutputHighWater + (64U << 10U);
constexpr Duration kTlsDrainPollInterval = std::chrono::milliseconds(5);

void empty_tls_buffer(Bytes& buffer) {
    if (buffer.capacity() > kTlsBufferKeepMax) {
        Bytes().swap(buffer);
    } else {
        buffer.clear();
    }
}

}  // namespace

TlsConnection::TlsConnection(env::Env& env,
                             env::Connection& raw,
                             std::unique_ptr<crypto::TlsStream> stream,
                             ProvenPeer peer,
                             Bytes input)
    : scheduler_(env.scheduler),
      clock_(env.clock),
      raw_(raw),
      stream_(std::move(stream)),
      peer_(std::move(peer)),
      input_(std::move(input)),
      has_new_input_(!input_.empty()),
      has_input_ended_(stream_->has_peer_ended()),
      input_timer_(env.clock),
      output_timer_(env.clock) {}

void TlsConnection::start(std::unique_ptr<env::ConnectionHandler> handler) {
    KVSTORE_ASSERT(handler != nullptr);
    handler_ = std::move(handler);
    is_duplex_ = env::is_duplex(handler_.get());
    tell_input_later();
}

// ---- input ----

void TlsConnection::consume(std::size_t size) {
    KVSTORE_ASSERT(size <= input_.size() - consumed_);
    consumed_ += size;
    // A protocol that waited consumes outside on_input(), and no budget counts that memory any more.
    if (consumed_ == input_.size() && input_.capacity() > kTlsBufferKeepMax &&
        !input_timer_.is_running()) {
        input_timer_.start(clock_.now(), [this] { tell_input(); });
    }
}

// Moves the rest to the front only when that costs less than was consumed.
void TlsConnection::drop_consumed() {
    if (consumed_ == input_.size()) {
        empty_tls_buffer(input_);
        consumed_ = 0;
    } else if (consumed_ >= input_.size() / 2) {
        input_.erase(0, std::exchange(consumed_, 0));
    }
}

void TlsConnection::on_input(env::Connection& raw) {
    const ByteView received = raw.input();
    if (!is_open_ || has_input_ended_) {
        raw.consume(received.size());
        return;
    }
    drop_consumed();
    const std::size_t before = input_.size();
    const std::size_t wanted = consumed_ + std::min(std::exchange(expected_, 0), kTlsInputMax);
    if (wanted > input_.capacity()) {
        input_.reserve(wanted + received.size());
    }
    const std::size_t waiting = raw.output_size();
    Status taken = stream_->receive(received, input_, raw.output());
    raw.consume(received.size());
    if (taken.ok() && input().size() > kTlsInputMax) {
        taken = Status(Code::kTooLarge, "it sent more than the input buffer holds");
    }
    if (!taken.ok()) {
        fail(taken);
        return;
    }
    if (raw.output_size() > waiting) {
        raw.flush_later();
    }
    has_new_input_ = has_new_input_ || input_.size() > before;
    has_input_ended_ = stream_->has_peer_ended();
    tell_input();
}

// An end without TLS's own notice counts as one: every protocol here marks the end of a message.
void TlsConnection::on_input_end(env::Connection& /*raw*/) {
    has_input_ended_ = true;
    tell_input();
}

void TlsConnection::tell_input() {
    if (is_open_ && !is_paused_ && std::exchange(has_new_input_, false)) {
        handler_->on_input(*this);
    }
    if (is_open_ && !is_paused_ && has_input_ended_ && !std::exchange(has_told_end_, true)) {
        handler_->on_input_end(*this);
    }
    drop_consumed();
    if (!has_new_input_ && has_input_ended_ == has_told_end_) {
        input_timer_.cancel();
    }
}

// A handler is never called from within its own call.
void TlsConnection::tell_input_later() {
    if (is_open_ && (has_new_input_ || has_input_ended_ != has_told_end_)) {
        input_timer_.start(clock_.now(), [this] { tell_input(); });
    }
}

void TlsConnection::pause_input() {
    is_paused_ = true;
    set_raw_pause();
}

void TlsConnection::resume_input() {
    is_paused_ = false;
    set_raw_pause();
    tell_input_later();
}

void TlsConnection::set_raw_pause() {
    if (is_paused_ || is_throttled_) {
        raw_.pause_input();
    } else {
        raw_.resume_input();
    }
}

// ---- output ----

Bytes& TlsConnection::output() {
    if (!is_open_) {
        empty_tls_buffer(output_);
    }
    return output_;
}

std::size_t TlsConnection::output_size() const {
    const std::size_t size = (is_open_ ? output_.size() : 0) + raw_.output_size();
    owes_drained_ = owes_drained_ || size > kOutputHighWater;
    return size;
}

// Hooks run in the order in which they were asked for, so the raw connection sends in this turn.
void TlsConnection::flush_later() {
    if (is_open_) {
        scheduler_.at_turn_end(*this, Phase::kFlush);
        raw_.flush_later();
    }
}

void TlsConnection::encrypt_output() {
    const Status sent = stream_->send(output_, raw_.output());
    empty_tls_buffer(output_);
    raw_.flush_later();
    if (!sent.ok()) {
        fail(sent);
    }
}

void TlsConnection::run_at_turn_end() {
    if (!is_open_ || output_.empty()) {
        return;
    }
    encrypt_output();
    if (output_size() > kTlsThrottleAbove && !is_duplex_) {
        is_throttled_ = true;
        set_raw_pause();
    }
    // The raw connection tells of a drain only if it has passed the high water by itself.
    if (owes_drained_ && raw_.output_size() <= kOutputHighWater && !output_timer_.is_running()) {
        output_timer_.start(clock_.now(), [this] { look_at_output(); });
    }
}

void TlsConnection::on_output_drained(env::Connection& /*raw*/) {
    look_at_output();
}

void TlsConnection::look_at_output() {
    if (!is_open_ || !owes_drained_) {
        return;
    }
    if (output_size() >= kOutputLowWater) {
        if (raw_.output_size() <= kOutputHighWater) {
            output_timer_.start(clock_.now() + kTlsDrainPollInterval, [this] { look_at_output(); });
        }
        return;
    }
    owes_drained_ = false;
    if (std::exchange(is_throttled_, false)) {
        set_raw_pause();
    }
    handler_->on_output_drained(*this);
}

// ---- the end ----

void TlsConnection::close(CloseMode mode) {
    if (is_open_ && mode == CloseMode::kAfterFlush) {
        encrypt_output();
        if (is_open_) {
            stream_->end(raw_.output());
        }
    }
    is_open_ = false;
    raw_.close(mode);
}

// The alert that says why still leaves.
void TlsConnection::fail(const Status& why) {
    failure_ = why.with_context(raw_.peer().to_string());
    is_open_ = false;
    raw_.close(CloseMode::kAfterFlush);
}

std::unique_ptr<env::DetachedConnection> TlsConnection::detach() {
    if (!is_open_ || has_input_ended_ || !input().empty() || !output_.empty()) {
        return nullptr;
    }
    auto detached = std::make_unique<DetachedTls>();
    detached->raw = raw_.detach();
    if (detached->raw == nullptr) {
        return nullptr;
    }
    detached->stream = std::move(stream_);
    detached->peer = peer_;
    is_open_ = false;
    return detached;
}

void TlsConnection::on_closed(env::Connection& /*raw*/, const Status& reason) {
    is_open_ = false;
    handler_->on_closed(*this, failure_.ok() ? reason : failure_);
}

}  // namespace kvstore::security::internal
