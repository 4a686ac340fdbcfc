// A connection whose handshake is over.
#pragma once

#include <cstddef>
#include <memory>

#include "async/scheduler.h"
#include "crypto/tls.h"
#include "env/duplex_handler.h"
#include "env/env.h"
#include "env/timer.h"

namespace kvstore::security::internal {

struct ProvenPeer : env::TlsPeer {
    std::string spiffe_id;  // as in crypto::CertificateFacts
};

struct DetachedTls final : env::DetachedConnection {
    std::unique_ptr<env::DetachedConnection> raw;
    std::unique_ptr<crypto::TlsStream> stream;
    ProvenPeer peer;
};

// The handler of the raw connection, and the connection of the protocol. Input is decrypted as it
// comes, so pausing the raw connection holds everything back. The output of a turn is encrypted in
// one piece at its end.
//
// Lifetime  Owned by the raw connection.
// Runs on   One core.
class TlsConnection final : public env::Connection,
                            public env::DuplexHandler,
                            private async::TurnEndHook {
public:
    // `input` came with the end of the handshake.
    TlsConnection(env::Env& env,
                  env::Connection& raw,
                  std::unique_ptr<crypto::TlsStream> stream,
                  ProvenPeer peer,
                  Bytes input);

    // Requires: not null; once, before the raw connection calls.
    void start(std::unique_ptr<env::ConnectionHandler> handler);

    [[nodiscard]] ByteView input() const override { return ByteView(input_).substr(consumed_); }
    void consume(std::size_t size) override;
    void expect_input(std::size_t size) override { expected_ = size; }
    [[nodiscard]] Bytes& output() override;
    [[nodiscard]] std::size_t output_size() const override;
    void flush_later() override;
    void pause_input() override;
    void resume_input() override;
    void close(CloseMode mode) override;
    [[nodiscard]] std::unique_ptr<env::DetachedConnection> detach() override;
    [[nodiscard]] const env::Address& peer() const override { return raw_.peer(); }
    [[nodiscard]] const env::Address& local() const override { return raw_.local(); }
    [[nodiscard]] const env::TlsPeer* tls() const override { return &peer_; }
    [[nodiscard]] const std::string& spiffe_id() const { return peer_.spiffe_id; }
    [[nodiscard]] const env::Connection& raw() const { return raw_; }

    void on_input(env::Connection& raw) override;
    void on_output_drained(env::Connection& raw) override;
    void on_input_end(env::Connection& raw) override;
    void on_closed(env::Connection& raw, const Status& reason) override;

private:
    void run_at_turn_end() override;
    void encrypt_output();
    void tell_input();
    void tell_input_later();
    void drop_consumed();
    void look_at_output();
    void set_raw_pause();
    void fail(const Status& why);

    async::Scheduler& scheduler_;
    env::Clock& clock_;
    env::Connection& raw_;
    std::unique_ptr<crypto::TlsStream> stream_;  // null once detached
    const ProvenPeer peer_;
    Bytes input_;
    std::size_t consumed_ = 0;  // of input_
    std::size_t expected_ = 0;
    Bytes output_;  // not encrypted yet
    Status failure_;
    bool is_open_ = true;
    bool is_duplex_ = false;
    bool is_paused_ = false;
    bool is_throttled_ = false;  // too much output waits, and the handler is not duplex
    bool has_new_input_ = false;
    bool has_input_ended_ = false;
    bool has_told_end_ = false;
    mutable bool owes_drained_ = false;  // output_size() has passed the high water
    env::Timer input_timer_;
    env::Timer output_timer_;
    std::unique_ptr<env::ConnectionHandler> handler_;  // last, since it may use all the others
};

}  // namespace kvstore::security::internal
