#include "crypto/tls.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <ctime>
#include <utility>

#include <openssl/err.h>
#include <openssl/ssl.h>

#include "base/assert.h"
#include "base/reason.h"
#include "crypto/internal/octets.h"
#include "crypto/internal/x509.h"

namespace kvstore::crypto {

struct TlsContext::State {
    internal::Held<SSL_CTX, SSL_CTX_free> context;
};

struct TlsStream::State {
    internal::Held<SSL, SSL_free> ssl;
    Counterpart counterpart = Counterpart::kUser;
    bool offers_http = false;
    std::string_view objection;  // ours, against a certificate that OpenSSL would take
    // OpenSSL reads and writes these during a call, so that a stream has no buffers of its own.
    ByteView received;
    Bytes* wire = nullptr;
};

namespace {

constexpr std::size_t kTlsRecordBytesMax = 16U << 10U;
// Of all certificates that the other end shows.
constexpr int kChainBytesMax = 32 << 10;

TlsStream::State& stream_of(const SSL* ssl) {
    return *static_cast<TlsStream::State*>(SSL_get_ex_data(ssl, 0));
}

int read_received(BIO* bio, char* to, std::size_t room, std::size_t* count) {
    ByteView& received = static_cast<TlsStream::State*>(BIO_get_data(bio))->received;
    BIO_clear_retry_flags(bio);
    *count = std::min(room, received.size());
    if (*count == 0) {
        BIO_set_retry_read(bio);
        return 0;
    }
    std::memcpy(to, received.data(), *count);
    received.remove_prefix(*count);
    return 1;
}

int write_to_wire(BIO* bio, const char* from, std::size_t size, std::size_t* count) {
    static_cast<TlsStream::State*>(BIO_get_data(bio))->wire->append(from, size);
    *count = size;
    return 1;
}

const BIO_METHOD* byte_method() {
    static const BIO_METHOD* const kMethod = [] {
        BIO_METHOD* const method =
            BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "bytes");
        BIO_meth_set_read_ex(method, read_received);
        BIO_meth_set_write_ex(method, write_to_wire);
        // NOLINTNEXTLINE(google-runtime-int): OpenSSL's signature
        BIO_meth_set_ctrl(method, [](BIO* /*bio*/, int command, long /*number*/, void* /*data*/) {
            return command == BIO_CTRL_FLUSH ? 1L : 0L;
        });
        return method;
    }();
    return kMethod;
}

std::string_view objection_to(const CertificateFacts& shown, Counterpart counterpart) {
    if (counterpart == Counterpart::kNode && shown.node.empty()) {
        return "it is not a node certificate: it needs one URI kvstore://node/NAME";
    }
    if (counterpart == Counterpart::kUser && shown.has_node_uri) {
        return "it is a node certificate, but a client needs a user certificate";
    }
    if (counterpart == Counterpart::kUser && shown.name.empty() && shown.spiffe_id.empty()) {
        return "it needs one common name, which is the name of the user";
    }
    return {};
}

int judge_certificate(int is_valid, X509_STORE_CTX* check) {
    if (is_valid != 1 || X509_STORE_CTX_get_error_depth(check) != 0) {
        return is_valid;
    }
    TlsStream::State& stream = stream_of(static_cast<const SSL*>(
        X509_STORE_CTX_get_ex_data(check, SSL_get_ex_data_X509_STORE_CTX_idx())));
    stream.objection =
        objection_to(internal::facts_of(X509_STORE_CTX_get0_cert(check)), stream.counterpart);
    if (stream.objection.empty()) {
        return 1;
    }
    X509_STORE_CTX_set_error(check, X509_V_ERR_INVALID_PURPOSE);
    return 0;
}

// A client that offers neither goes on without a protocol: its first bytes tell what it speaks.
int choose_protocol(SSL* ssl,
                    const unsigned char** chosen,
                    unsigned char* chosen_size,
                    const unsigned char* offered,
                    unsigned offered_size,
                    void* /*context*/) {
    constexpr ByteView kOurs = "\x02h2\x08http/1.1";
    unsigned char* common = nullptr;
    if (!stream_of(ssl).offers_http || offered_size == 0 ||
        SSL_select_next_proto(&common,
                              chosen_size,
                              const_octets(kOurs),
                              static_cast<unsigned>(kOurs.size()),
                              offered,
                              offered_size) != OPENSSL_NPN_NEGOTIATED) {
        return SSL_TLSEXT_ERR_NOACK;
    }
    *chosen = common;
    return SSL_TLSEXT_ERR_OK;
}

bool show_identity(SSL_CTX* context, const Identity& identity) {
    const auto chain = internal::parse_certificates(identity.certificates);
    const internal::HeldKey key = internal::parse_private_key(identity.key);
    bool is_taken =
        !chain.empty() && key != nullptr && SSL_CTX_use_certificate(context, chain[0].get()) == 1 &&
        SSL_CTX_use_PrivateKey(context, key.get()) == 1 && SSL_CTX_check_private_key(context) == 1;
    for (std::size_t i = 1; is_taken && i < chain.size(); ++i) {
        is_taken = SSL_CTX_add1_chain_cert(context, chain[i].get()) == 1;
    }
    return is_taken;
}

void set_trust(SSL_CTX* context, const TlsContext::Options& options) {
    // Clients refuse a long list of names. Without a list, they show the certificate that they have.
    constexpr std::size_t kNamedAuthoritiesMax = 32;
    const auto authorities = internal::parse_certificates(options.authorities);
    for (const auto& authority : authorities) {
        X509_STORE_add_cert(SSL_CTX_get_cert_store(context), authority.get());
        if (options.counterpart == Counterpart::kUser &&
            authorities.size() <= kNamedAuthoritiesMax) {
            // A browser asks its user for a certificate only if it has one of these.
            SSL_CTX_add_client_CA(context, authority.get());
        }
    }
    // An intermediate authority that is named is trusted without its root, and without its siblings.
    X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(context), X509_V_FLAG_PARTIAL_CHAIN);
    int mode = SSL_VERIFY_PEER;
    if (options.counterpart == Counterpart::kNode) {
        mode |= SSL_VERIFY_FAIL_IF_NO_PEER_CERT;
    } else if (options.authorities.empty() && options.counterpart == Counterpart::kUser) {
        mode = SSL_VERIFY_NONE;
    } else if (options.authorities.empty()) {
        SSL_CTX_set_default_verify_paths(context);
    }
    SSL_CTX_set_verify(context, mode, judge_certificate);
}

// Many outside services and some clients stop at TLS 1.2. Nodes speak only 1.3, and its handshake
// detects a downgrade.
bool limit_versions(SSL_CTX* context, const TlsContext::Options& options) {
    const bool is_client = options.counterpart == Counterpart::kServer;
    const bool serves_old_users =
        options.counterpart == Counterpart::kUser && options.accepts_tls12;
    if (!is_client && !serves_old_users) {
        return SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION) == 1;
    }
    // In TLS 1.2, renegotiation could change the peer's identity, and a ticket would skip its check.
    SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_TICKET);
    // OpenSSL's configuration file may demand more of a client. A server follows its own setting.
    const bool is_strict = is_client && SSL_CTX_get_min_proto_version(context) >= TLS1_2_VERSION;
    return (is_strict || SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION) == 1) &&
           SSL_CTX_set_cipher_list(context, "ECDHE+AESGCM:ECDHE+CHACHA20") == 1;
}

void expect_host(SSL* ssl, std::string host) {
    X509_VERIFY_PARAM* const checks = SSL_get0_param(ssl);
    if (X509_VERIFY_PARAM_set1_ip_asc(checks, host.c_str()) == 1) {
        return;
    }
    // OpenSSL checks nothing where the name is empty.
    const int is_set = X509_VERIFY_PARAM_set1_host(checks, host.c_str(), host.size());
    KVSTORE_ASSERT(is_set == 1 && !host.empty());
    SSL_ctrl(ssl, SSL_CTRL_SET_TLSEXT_HOSTNAME, TLSEXT_NAMETYPE_host_name, host.data());
}

bool is_alert_about_certificate(int reason) {
    return reason == SSL_R_TLSV1_ALERT_UNKNOWN_CA || reason == SSL_R_SSLV3_ALERT_BAD_CERTIFICATE ||
           reason == SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED ||
           reason == SSL_R_SSLV3_ALERT_UNSUPPORTED_CERTIFICATE ||
           reason == SSL_R_SSLV3_ALERT_CERTIFICATE_UNKNOWN ||
           reason == SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED;
}

}  // namespace

TlsContext::TlsContext(Counterpart counterpart, std::unique_ptr<State> state)
    : counterpart_(counterpart), state_(std::move(state)) {}

TlsContext::~TlsContext() = default;

Result<std::shared_ptr<const TlsContext>> TlsContext::make(const Options& options) {
    ERR_clear_error();
    auto state = std::make_unique<State>();
    state->context.reset(SSL_CTX_new(TLS_method()));
    SSL_CTX* const context = state->context.get();
    if (context == nullptr || !limit_versions(context, options)) {
        return Status(Code::kInvalidArgument,
                      "OpenSSL offers no TLS 1.3: " + internal::take_openssl_error());
    }
    SSL_CTX_set_security_level(
        context, std::max(SSL_CTX_get_security_level(context), internal::kSecurityLevelMin));
    SSL_CTX_set_num_tickets(context, 0);
    SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_NO_AUTO_CHAIN);
    SSL_CTX_set_max_cert_list(context, kChainBytesMax);
    SSL_CTX_set_alpn_select_cb(context, choose_protocol, nullptr);
    if (options.asks_for_http2) {
        constexpr ByteView kHttp2 = "\x02h2";
        SSL_CTX_set_alpn_protos(
            context, const_octets(kHttp2), static_cast<unsigned>(kHttp2.size()));
    }
    const bool is_nameless_client =
        options.counterpart == Counterpart::kServer && options.identity == Identity();
    if (!is_nameless_client && !show_identity(context, options.identity)) {
        return Status(Code::kInvalidArgument,
                      "OpenSSL refuses the certificate or its key (" +
                          internal::take_openssl_error() +
                          "); keys need the strength of P-256 or RSA-2048, and signatures SHA-256");
    }
    set_trust(context, options);
    ERR_clear_error();
    return std::make_shared<const TlsContext>(options.counterpart, std::move(state));
}

TlsStream::TlsStream(const TlsContext& context, const Options& options)
    : state_(std::make_unique<State>()) {
    state_->ssl.reset(SSL_new(context.state_->context.get()));
    state_->counterpart = context.counterpart();
    state_->offers_http = options.offers_http;
    SSL* const ssl = state_->ssl.get();
    BIO* const bio = BIO_new(byte_method());
    KVSTORE_ASSERT(ssl != nullptr && bio != nullptr);
    BIO_set_data(bio, state_.get());
    BIO_set_init(bio, 1);
    SSL_set_bio(ssl, bio, bio);
    SSL_set_ex_data(ssl, 0, state_.get());
    X509_VERIFY_PARAM_set_time(SSL_get0_param(ssl),
                               static_cast<std::time_t>(options.now_ms / 1000));
    if (!options.host) {
        SSL_set_accept_state(ssl);
        return;
    }
    SSL_set_connect_state(ssl);
    if (context.counterpart() == Counterpart::kServer) {
        expect_host(ssl, *options.host);
    }
}

TlsStream::~TlsStream() = default;

Status TlsStream::check_can_serve(const Identity& identity, std::uint64_t now_ms) {
    const TlsContext::Options trusts_it{.counterpart = Counterpart::kServer,
                                        .authorities = identity.certificates};
    KVSTORE_TRY(const auto of_server, TlsContext::make({.identity = identity}));
    KVSTORE_TRY(const auto of_client, TlsContext::make(trusts_it));
    TlsStream server(*of_server, {.now_ms = now_ms});
    TlsStream client(*of_client, {.now_ms = now_ms});
    SSL_set_connect_state(client.state_->ssl.get());  // it calls no host
    Bytes plain;
    Bytes sent;
    // The longest handshake has five flights, with a second hello.
    for (TlsStream* const end : {&client, &server, &client, &server, &client}) {
        const Bytes received = std::exchange(sent, {});
        if (const Status taken = end->receive(received, plain, sent); !taken.ok()) {
            return {Code::kInvalidArgument,
                    "no client could connect (" + std::string(taken.message()) +
                        "); it needs CAs that are currently valid, the usage serverAuth, and a key "
                        "of RSA, P-256, P-384, P-521 or Ed25519"};
        }
    }
    return {};
}

Status TlsStream::receive(ByteView received, Bytes& plain, Bytes& wire) {
    state_->received = received;
    state_->wire = &wire;
    if (ERR_peek_error() != 0) {  // clearing walks the whole queue, even an empty one
        ERR_clear_error();
    }
    if (!is_established_) {
        const int done = SSL_do_handshake(state_->ssl.get());
        if (done != 1) {
            return SSL_get_error(state_->ssl.get(), done) == SSL_ERROR_WANT_READ ? Status()
                                                                                 : failure();
        }
        is_established_ = true;
    }
    return read_records(plain);
}

// Each read gives a whole record, so nothing stays behind in OpenSSL but the beginning of the next.
Status TlsStream::read_records(Bytes& plain) {
    std::array<char, kTlsRecordBytesMax> record;  // NOLINT(cppcoreguidelines-pro-type-member-init)
    while (!state_->received.empty() && !has_peer_ended_) {
        std::size_t size = 0;
        if (SSL_read_ex(state_->ssl.get(), record.data(), record.size(), &size) == 1) {
            plain.append(record.data(), size);
            continue;
        }
        const int error = SSL_get_error(state_->ssl.get(), 0);
        has_peer_ended_ = error == SSL_ERROR_ZERO_RETURN;
        if (!has_peer_ended_ && error != SSL_ERROR_WANT_READ) {
            return failure();
        }
    }
    return {};
}

Status TlsStream::send(ByteView plain, Bytes& wire) {
    KVSTORE_ASSERT(is_established_);
    constexpr std::size_t kRecordOverheadMax = 32;
    const std::size_t needed =
        wire.size() + plain.size() + ((plain.size() / kTlsRecordBytesMax + 1) * kRecordOverheadMax);
    if (needed > wire.capacity()) {
        wire.reserve(needed);
    }
    state_->received = {};
    state_->wire = &wire;
    std::size_t size = 0;
    if (!plain.empty() && SSL_write_ex(state_->ssl.get(), plain.data(), plain.size(), &size) != 1) {
        return failure();
    }
    return {};
}

void TlsStream::end(Bytes& wire) {
    state_->received = {};
    state_->wire = &wire;
    SSL_shutdown(state_->ssl.get());
    ERR_clear_error();
}

std::optional<CertificateFacts> TlsStream::peer_certificate() const {
    KVSTORE_ASSERT(is_established_);
    X509* const shown = SSL_get0_peer_certificate(state_->ssl.get());
    return shown != nullptr ? std::optional(internal::facts_of(shown)) : std::nullopt;
}

Status TlsStream::failure() const {
    const int reason = ERR_GET_REASON(ERR_peek_error());
    const std::string words = internal::take_openssl_error();
    if (const auto verdict = SSL_get_verify_result(state_->ssl.get()); verdict != X509_V_OK) {
        const std::string_view why =
            state_->objection.empty() ? X509_verify_cert_error_string(verdict) : state_->objection;
        return Status(Code::kUnauthenticated, "its certificate is refused: " + std::string(why))
            .with_reason(Reason::kPeerCertificateRefused);
    }
    if (is_alert_about_certificate(reason)) {
        return Status(Code::kUnauthenticated, "the peer rejected our certificate: " + words)
            .with_reason(Reason::kOwnCertificateRefused);
    }
    if (reason == SSL_R_WRONG_VERSION_NUMBER && !is_established_) {
        return {Code::kUnavailable, "it does not speak TLS"};
    }
    if (reason == SSL_R_UNSUPPORTED_PROTOCOL || reason == SSL_R_TLSV1_ALERT_PROTOCOL_VERSION) {
        const bool needs_newest = SSL_get_min_proto_version(state_->ssl.get()) == TLS1_3_VERSION;
        const bool is_optional = needs_newest && state_->counterpart == Counterpart::kUser;
        return {Code::kUnavailable,
                std::string("it does not speak TLS ") + (needs_newest ? "1.3" : "1.2 or 1.3") +
                    ", and older versions are refused" +
                    (is_optional ? "; to accept TLS 1.2, set tls.min_version to 1.2" : "")};
    }
    return {Code::kUnavailable, "TLS failed: " + words};
}

}  // namespace kvstore::crypto
