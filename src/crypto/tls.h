// TLS over bytes. The caller carries them, so the same code runs on sockets and in the simulator.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "base/bytes.h"
#include "base/status.h"
#include "crypto/certificate.h"

namespace kvstore::crypto {

// Who is at the other end, and so what its certificate must be.
enum class Counterpart : std::uint8_t {
    kUser,    // a client: it shows a user's certificate, or none
    kNode,    // another node, whichever end connects: it shows a node's certificate
    kServer,  // the server of this client: its certificate names the host that was called
};

// A certificate to show, and the authorities to trust.
//
// Runs on   Any thread; immutable. Streams keep what they need of it.
class TlsContext {
public:
    struct Options {
        Counterpart counterpart = Counterpart::kUser;
        Identity identity{};  // empty: none, which only a client may have
        // Empty: a client trusts those of the operating system, and a server asks for no certificate.
        std::string authorities{};
        bool asks_for_http2 = false;  // as a client, by ALPN; gRPC servers require it
        bool accepts_tls12 = false;   // from users; nodes always need TLS 1.3
    };

    // Errors: kInvalidArgument: OpenSSL refuses the identity, as it does weak keys.
    static Result<std::shared_ptr<const TlsContext>> make(const Options& options);

    struct State;
    TlsContext(Counterpart counterpart, std::unique_ptr<State> state);
    TlsContext(const TlsContext&) = delete;
    TlsContext& operator=(const TlsContext&) = delete;
    ~TlsContext();

    [[nodiscard]] Counterpart counterpart() const { return counterpart_; }

private:
    friend class TlsStream;

    const Counterpart counterpart_;
    const std::unique_ptr<State> state_;
};

// One end of one connection. Every function appends what must be sent to `wire`, also when it fails.
//
// Runs on   One thread at a time.
// Never     Resumes a session or takes early data.
class TlsStream {
public:
    struct Options {
        std::uint64_t now_ms = 0;           // certificates are judged at this time
        std::optional<std::string> host{};  // whom this end calls; nullopt: it accepts
        bool offers_http = false;           // it accepts, and agrees to h2 and http/1.1 by ALPN
    };

    // Shakes hands in memory with a client that trusts the certificates of `identity`.
    // Errors: kInvalidArgument: clients could not connect to a server that shows it.
    static Status check_can_serve(const Identity& identity, std::uint64_t now_ms);

    TlsStream(const TlsContext& context, const Options& options);
    TlsStream(const TlsStream&) = delete;
    TlsStream& operator=(const TlsStream&) = delete;
    ~TlsStream();

    // Takes all of `received`, cut anywhere, and appends the data in it to `plain`. The end that
    // calls begins the handshake with empty input.
    // Errors: kUnauthenticated: either end refuses the other's certificate. kUnavailable: the bytes
    //         are not valid TLS, or were changed. The stream is useless after an error.
    Status receive(ByteView received, Bytes& plain, Bytes& wire);
    // Requires: is_established(). Errors: as receive().
    Status send(ByteView plain, Bytes& wire);
    // Tells the other end that no more data follow. It may still send its own.
    void end(Bytes& wire);

    [[nodiscard]] bool is_established() const { return is_established_; }
    [[nodiscard]] bool has_peer_ended() const { return has_peer_ended_; }
    // Requires: is_established(). Nullopt: the other end showed none.
    [[nodiscard]] std::optional<CertificateFacts> peer_certificate() const;

    struct State;

private:
    Status read_records(Bytes& plain);
    [[nodiscard]] Status failure() const;

    const std::unique_ptr<State> state_;
    bool is_established_ = false;
    bool has_peer_ended_ = false;
};

}  // namespace kvstore::crypto
