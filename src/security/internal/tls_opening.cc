#include "security/internal/tls_opening.h"

#include <chrono>
#include <optional>
#include <utility>

#include "base/log.h"
#include "env/duplex_handler.h"
#include "security/internal/tls_connection.h"

namespace kvstore::security::internal {
namespace {

// Nullopt: more bytes must come. A frame between nodes begins with a checksum, which can look like
// a record of TLS; its tenth byte is 0, where a handshake has the 3 of its version.
std::optional<bool> begins_with_tls(ByteView first, crypto::Counterpart counterpart) {
    constexpr char kHandshakeRecord = 0x16;
    constexpr std::size_t kVersionAt = 9;
    if (first.front() != kHandshakeRecord || counterpart != crypto::Counterpart::kNode) {
        return first.front() == kHandshakeRecord;
    }
    return first.size() > kVersionAt ? std::optional(first[kVersionAt] == 3) : std::nullopt;
}

ProvenPeer proven_peer(const crypto::TlsStream& stream, crypto::Counterpart counterpart) {
    ProvenPeer peer;
    if (std::optional<crypto::CertificateFacts> shown = stream.peer_certificate()) {
        peer.user = counterpart == crypto::Counterpart::kUser ? std::move(shown->name) : "";
        peer.node = std::move(shown->node);
        peer.fingerprint = std::move(shown->fingerprint);
        peer.ends_ms = shown->expires_at_ms;
        peer.spiffe_id = std::move(shown->spiffe_id);
    }
    return peer;
}

}  // namespace

// ---- Lobby ----

Lobby::Lobby(env::Env& env, std::shared_ptr<TlsCounts> counts)
    : env_(env), counts_(std::move(counts)) {}

std::uint64_t Lobby::enter(Opening& opening) {
    openings_.emplace(++last_number_, &opening);
    return last_number_;
}

// Handshakes that stall must not keep the port from those that would succeed.
bool Lobby::try_begin_handshake(std::uint64_t number) {
    constexpr Duration kFairTime = std::chrono::seconds(1);
    if (handshakes_.size() >= TlsNetwork::kHandshakesMax) {
        const auto [oldest, began] = *handshakes_.begin();
        if (env_.clock.now() - began < kFairTime) {
            return false;
        }
        openings_.at(oldest)->give_up({Code::kOverloaded, "replaced by a newer handshake"});
    }
    handshakes_.emplace(number, env_.clock.now());
    return true;
}

void Lobby::ask_for_step(std::uint64_t number) {
    steps_.push_back(number);
    if (!std::exchange(is_posted_, true)) {
        env_.scheduler.post([self = shared_from_this()] { self->run_steps(); });
    }
}

void Lobby::run_steps() {
    for (std::size_t done = 0; done < TlsNetwork::kHandshakeStepsOfATurn && !steps_.empty();) {
        const auto next = openings_.find(steps_.front());
        steps_.pop_front();
        if (next != openings_.end()) {
            next->second->step();
            ++done;
        }
    }
    is_posted_ = !steps_.empty();
    if (is_posted_) {
        env_.scheduler.post_for_next_turn([self = shared_from_this()] { self->run_steps(); });
    }
}

void Lobby::leave(std::uint64_t number) {
    openings_.erase(number);
    handshakes_.erase(number);
}

void Lobby::end_all_of(std::uint64_t port) {
    for (auto at = openings_.begin(); at != openings_.end();) {
        Opening& opening = *(at++)->second;
        if (opening.port() == port) {
            opening.give_up(Status());
        }
    }
}

void Lobby::note_outcome(const env::Address& peer, const Status& outcome) {
    constexpr Duration kWarningPause = std::chrono::seconds(10);
    if (counts_ != nullptr) {
        ++(outcome.ok() ? counts_->established : counts_->failed);
    }
    if (!outcome.ok() && env_.clock.now() >= next_warning_) {
        next_warning_ = env_.clock.now() + kWarningPause;
        log_warning("a TLS handshake failed",
                    {{"with", peer.to_string()}, {"reason", outcome.message()}});
    }
}

// ---- Opening ----

class Opening::Relay final : public env::DuplexHandler {
public:
    explicit Relay(std::shared_ptr<Opening> opening) : opening_(std::move(opening)) {}

    void on_input(env::Connection& raw) override {
        if (opening_->next_ != nullptr) {
            opening_->next_->on_input(raw);
        } else {
            opening_->on_input();
        }
    }
    void on_output_drained(env::Connection& raw) override {
        if (opening_->next_ != nullptr) {
            opening_->next_->on_output_drained(raw);
        }
    }
    void on_input_end(env::Connection& raw) override {
        if (opening_->next_ == nullptr) {
            opening_->on_input_end();
        }
        if (opening_->next_ != nullptr) {
            opening_->next_->on_input_end(raw);
        }
    }
    void on_closed(env::Connection& raw, const Status& reason) override {
        if (opening_->next_ != nullptr) {
            opening_->next_->on_closed(raw, reason);
            opening_->next_.reset();
        } else {
            opening_->give_up(
                {Code::kUnavailable, "the connection ended during the TLS handshake"});
        }
    }

private:
    const std::shared_ptr<Opening> opening_;
};

Opening::Opening(std::shared_ptr<Lobby> lobby, std::shared_ptr<const crypto::TlsContext> context)
    : lobby_(std::move(lobby)), context_(std::move(context)), timer_(lobby_->env().clock) {}

Opening::~Opening() {
    leave_lobby();
}

std::unique_ptr<env::ConnectionHandler> Opening::make_handler(std::shared_ptr<Opening> opening) {
    return std::make_unique<Relay>(std::move(opening));
}

std::uint64_t Opening::now_ms() const {
    return to_unix_ms(lobby_->env().clock.wall_now());
}

void Opening::leave_lobby() {
    timer_.cancel();
    lobby_->leave(std::exchange(number_, 0));
}

void Opening::await_peer(env::Connection& raw,
                         std::uint64_t port,
                         TlsNetwork::Alpn alpn,
                         env::AcceptHandler accept) {
    raw_ = &raw;
    port_ = port;
    alpn_ = alpn;
    accept_ = std::move(accept);
    number_ = lobby_->enter(*this);
    timer_.start(lobby_->env().clock.now() + TlsNetwork::kHandshakeTimeMax,
                 [this] { on_time_up(); });
}

void Opening::call_peer(env::Connection& raw,
                        const std::string& host,
                        MonotonicTime deadline,
                        async::OneShot<Status>* outcome) {
    if (has_ended_) {
        outcome->set({Code::kUnavailable, "it closed the connection at once"});
        return;
    }
    raw_ = &raw;
    outcome_ = outcome;
    const crypto::TlsStream::Options options{.now_ms = now_ms(), .host = host};
    stream_ = std::make_unique<crypto::TlsStream>(*context_, options);
    timer_.start(deadline, [this] { on_time_up(); });
    step();
}

void Opening::on_input() {
    if (raw_ == nullptr) {
        return;
    }
    has_heard_peer_ = true;
    if (!accept_) {
        step();
        return;
    }
    if (stream_ == nullptr) {
        const std::optional<bool> is_tls = begins_with_tls(raw_->input(), context_->counterpart());
        if (!is_tls.has_value()) {
            return;
        }
        if (!*is_tls) {
            admit_plain();
            return;
        }
        const crypto::TlsStream::Options options{.now_ms = now_ms(),
                                                 .offers_http = alpn_ == TlsNetwork::Alpn::kHttp};
        stream_ = std::make_unique<crypto::TlsStream>(*context_, options);
        if (!lobby_->try_begin_handshake(number_)) {
            give_up({Code::kOverloaded, "too many handshakes are in progress"});
            return;
        }
    }
    raw_->pause_input();
    lobby_->ask_for_step(number_);
}

// A probe of the port connects and leaves, which is no failure.
void Opening::on_input_end() {
    give_up({Code::kUnavailable, "it closed the connection during the TLS handshake"});
}

// A pool may open its connections long before it has a request.
void Opening::on_time_up() {
    if (stream_ == nullptr) {
        admit_plain();
    } else {
        give_up({Code::kDeadlineExceeded, "the TLS handshake took too long"});
    }
}

void Opening::step() {
    const ByteView received = raw_->input();
    const Status taken = stream_->receive(received, early_input_, raw_->output());
    raw_->consume(received.size());
    raw_->flush_later();
    if (!taken.ok()) {
        give_up(taken);
    } else if (accept_) {
        raw_->resume_input();
        if (stream_->is_established()) {
            admit_tls();
        }
    } else if (stream_->is_established()) {
        timer_.cancel();
        raw_->pause_input();
        lobby_->note_outcome(raw_->peer(), Status());
        std::exchange(outcome_, nullptr)->set(Status());
    }
}

void Opening::give_up(const Status& why) {
    has_ended_ = true;
    if (raw_ == nullptr) {
        return;
    }
    if (stream_ != nullptr && has_heard_peer_ && !why.ok()) {
        lobby_->note_outcome(raw_->peer(), why);
    }
    leave_lobby();
    // After a refusal, the alert that says why still leaves.
    const bool has_alert = raw_->output_size() > 0;
    std::exchange(raw_, nullptr)
        ->close(has_alert ? env::Connection::CloseMode::kAfterFlush
                          : env::Connection::CloseMode::kNow);
    stream_.reset();
    if (outcome_ != nullptr) {
        std::exchange(outcome_, nullptr)->set(why);
    }
}

void Opening::admit_plain() {
    leave_lobby();
    context_.reset();
    next_ = accept_(*raw_);
    if (next_ == nullptr) {
        std::exchange(raw_, nullptr)->close(env::Connection::CloseMode::kNow);
    } else if (!raw_->input().empty()) {
        next_->on_input(*raw_);
    }
}

void Opening::admit_tls() {
    leave_lobby();
    lobby_->note_outcome(raw_->peer(), Status());
    ProvenPeer peer = proven_peer(*stream_, context_->counterpart());
    context_.reset();
    auto connection = std::make_unique<TlsConnection>(
        lobby_->env(), *raw_, std::move(stream_), std::move(peer), std::move(early_input_));
    std::unique_ptr<env::ConnectionHandler> handler = accept_(*connection);
    if (handler == nullptr) {
        std::exchange(raw_, nullptr)->close(env::Connection::CloseMode::kNow);
        return;
    }
    connection->start(std::move(handler));
    next_ = std::move(connection);
}

env::Connection* Opening::hand_over(std::unique_ptr<env::ConnectionHandler> handler) {
    if (raw_ == nullptr) {
        return nullptr;
    }
    ProvenPeer peer = proven_peer(*stream_, context_->counterpart());
    context_.reset();
    auto connection = std::make_unique<TlsConnection>(
        lobby_->env(), *raw_, std::move(stream_), std::move(peer), std::move(early_input_));
    env::Connection* const made = connection.get();
    connection->start(std::move(handler));
    next_ = std::move(connection);
    raw_->resume_input();
    return made;
}

}  // namespace kvstore::security::internal
