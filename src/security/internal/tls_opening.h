// Connections from their first byte to the end of their handshake.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>

#include "async/sync.h"
#include "crypto/tls.h"
#include "env/env.h"
#include "env/timer.h"
#include "security/tls_network.h"

namespace kvstore::security::internal {

class Opening;

// The accepted connections of one core that no protocol has got yet. Handshakes take turns here, so
// that a crowd of new clients does not hold up the requests of the others.
//
// Lifetime  Shared by its network and its openings.
class Lobby final : public std::enable_shared_from_this<Lobby> {
public:
    Lobby(env::Env& env, std::shared_ptr<TlsCounts> counts);

    [[nodiscard]] env::Env& env() const { return env_; }

    // Returns: the number of the opening, for the other calls.
    std::uint64_t enter(Opening& opening);
    // Returns: false when there are too many handshakes.
    [[nodiscard]] bool try_begin_handshake(std::uint64_t number);
    // Has Opening::step() called in one of the next turns.
    void ask_for_step(std::uint64_t number);
    void leave(std::uint64_t number);
    void end_all_of(std::uint64_t port);

    // Counts a handshake, and logs a failed one now and then.
    void note_outcome(const env::Address& peer, const Status& outcome);

private:
    void run_steps();

    env::Env& env_;
    const std::shared_ptr<TlsCounts> counts_;
    std::map<std::uint64_t, Opening*> openings_;
    std::map<std::uint64_t, MonotonicTime> handshakes_;  // when each began
    std::deque<std::uint64_t> steps_;
    std::uint64_t last_number_ = 0;
    bool is_posted_ = false;
    MonotonicTime next_warning_;
};

// Lifetime  Shared by the handler of the raw connection, and by a connect() under way.
// Runs on   One core.
class Opening final {
public:
    Opening(std::shared_ptr<Lobby> lobby, std::shared_ptr<const crypto::TlsContext> context);
    Opening(const Opening&) = delete;
    Opening& operator=(const Opening&) = delete;
    ~Opening();

    // The handler for the raw connection.
    [[nodiscard]] static std::unique_ptr<env::ConnectionHandler> make_handler(
        std::shared_ptr<Opening> opening);

    // As the end that accepted: calls `accept` when the connection is ready, or never.
    void await_peer(env::Connection& raw,
                    std::uint64_t port,
                    TlsNetwork::Alpn alpn,
                    env::AcceptHandler accept);

    // As the end that called: sets `outcome` once. After a success, hand_over() follows.
    void call_peer(env::Connection& raw,
                   const std::string& host,
                   MonotonicTime deadline,
                   async::OneShot<Status>* outcome);
    // Returns: the connection for `handler`; null: it has ended meanwhile.
    env::Connection* hand_over(std::unique_ptr<env::ConnectionHandler> handler);
    [[nodiscard]] bool has_heard_peer() const { return has_heard_peer_; }

    // Goes on with the handshake, by the input that waits.
    void step();
    // Closes the connection before its protocol has got it.
    void give_up(const Status& why);
    [[nodiscard]] std::uint64_t port() const { return port_; }

private:
    class Relay;

    void on_input();
    void on_input_end();
    void on_time_up();
    void admit_plain();
    void admit_tls();
    void leave_lobby();
    [[nodiscard]] std::uint64_t now_ms() const;

    const std::shared_ptr<Lobby> lobby_;
    std::shared_ptr<const crypto::TlsContext> context_;
    env::Connection* raw_ = nullptr;  // null before its beginning and after a failure
    std::uint64_t number_ = 0;        // in the lobby; 0: not there
    std::uint64_t port_ = 0;
    TlsNetwork::Alpn alpn_ = TlsNetwork::Alpn::kNone;
    env::AcceptHandler accept_;                  // empty: this end called
    async::OneShot<Status>* outcome_ = nullptr;  // until it is set
    std::unique_ptr<crypto::TlsStream> stream_;  // null while it may be plain
    Bytes early_input_;
    bool has_heard_peer_ = false;
    bool has_ended_ = false;
    env::Timer timer_;
    // Gets all events once it is there: the protocol's own handler, or a TlsConnection.
    std::unique_ptr<env::ConnectionHandler> next_;
};

}  // namespace kvstore::security::internal
