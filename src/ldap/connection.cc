// libldap's own timeouts cover neither a TLS handshake nor half a response. So the socket is
// opened here, and a layer below libldap's TLS does all the waiting.
#include "ldap/connection.h"

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <memory>
#include <system_error>

#include <lber.h>
#include <ldap.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openldap.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/clean_text.h"
#include "base/parse.h"
#include "base/text/ascii.h"

namespace kvstore::ldap {
namespace {

constexpr std::size_t kResponseBytesMax = 8U << 20U;
constexpr const char* kSystemAuthorities = "/etc/ssl/certs/ca-certificates.crt";

// Returns: false, with errno set, if a limit ends the wait.
bool wait_for(int socket, std::int16_t events, Limits& limits) {
    constexpr int kStopCheckMs = 20;
    pollfd watched{.fd = socket, .events = events, .revents = 0};
    while (limits.is_stopping == nullptr || !*limits.is_stopping) {
        if (std::chrono::steady_clock::now() >= limits.deadline) {
            limits.has_timed_out = true;
            break;
        }
        if (::poll(&watched, 1, kStopCheckMs) > 0) {
            return true;
        }
    }
    errno = ETIMEDOUT;
    return false;
}

Limits& limits_of(Sockbuf_IO_Desc* layer) {
    return *static_cast<Limits*>(layer->sbiod_pvt);
}

bool wait_in_layer(Sockbuf_IO_Desc* layer, std::int16_t events) {
    int socket = -1;
    ber_sockbuf_ctrl(layer->sbiod_sb, LBER_SB_OPT_GET_FD, &socket);
    return wait_for(socket, events, limits_of(layer));
}

ber_slen_t read_in_layer(Sockbuf_IO_Desc* layer, void* data, ber_len_t size) {
    std::size_t& left = limits_of(layer).bytes_left;
    if (left == 0 || !wait_in_layer(layer, POLLIN)) {
        errno = ECONNABORTED;
        return -1;
    }
    const ber_slen_t count = LBER_SBIOD_READ_NEXT(layer, data, std::min<ber_len_t>(size, left));
    left -= count > 0 ? static_cast<std::size_t>(count) : 0;
    return count;
}

ber_slen_t write_in_layer(Sockbuf_IO_Desc* layer, void* data, ber_len_t size) {
    return wait_in_layer(layer, POLLOUT) ? LBER_SBIOD_WRITE_NEXT(layer, data, size) : -1;
}

// libldap reads at once, and does not wait by itself, if it is told that data is ready.
int control_layer(Sockbuf_IO_Desc* layer, int option, void* value) {
    return option == LBER_SB_OPT_DATA_READY ? 1 : LBER_SBIOD_CTRL_NEXT(layer, option, value);
}

int set_up_layer(Sockbuf_IO_Desc* layer, void* limits) {
    layer->sbiod_pvt = limits;
    return 0;
}

Sockbuf_IO* waiting_layer() {
    static Sockbuf_IO layer{.sbi_setup = set_up_layer,
                            .sbi_remove = nullptr,
                            .sbi_ctrl = control_layer,
                            .sbi_read = read_in_layer,
                            .sbi_write = write_in_layer,
                            .sbi_close = nullptr};
    return &layer;
}

// Returns: the socket, or minus the error number.
int connect_to(const addrinfo& address, Limits limits) {
    const int socket = ::socket(address.ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (socket < 0) {
        return -errno;
    }
    int error = ::connect(socket, address.ai_addr, address.ai_addrlen) == 0 ? 0 : errno;
    if (error == EINPROGRESS) {
        socklen_t size = sizeof(error);
        error = ETIMEDOUT;
        if (wait_for(socket, POLLOUT, limits)) {
            ::getsockopt(socket, SOL_SOCKET, SO_ERROR, &error, &size);
        }
    }
    if (error != 0) {
        ::close(socket);
        return -error;
    }
    const int on = 1;
    ::setsockopt(socket, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
    return socket;
}

Result<int> open_socket(const env::Address& to, const Limits& limits) {
    addrinfo hints{};
    hints.ai_socktype = SOCK_STREAM;
    addrinfo* found = nullptr;
    if (const int error =
            ::getaddrinfo(to.host.c_str(), std::to_string(to.port).c_str(), &hints, &found)) {
        return Status(Code::kUnavailable,
                      "cannot resolve " + to.host + ": " + ::gai_strerror(error) +
                          "; check security.ldap.urls");
    }
    int socket = -EHOSTUNREACH;
    for (const addrinfo* address = found; address != nullptr && socket < 0;
         address = address->ai_next) {
        // A silent address leaves time for the next.
        Limits share = limits;
        if (address->ai_next != nullptr) {
            share.deadline -= (limits.deadline - std::chrono::steady_clock::now()) / 2;
        }
        socket = connect_to(*address, share);
    }
    ::freeaddrinfo(found);
    if (socket < 0) {
        return Status(Code::kUnavailable,
                      "cannot connect: " + std::generic_category().message(-socket) +
                          "; check security.ldap.urls, and that the server runs and is reachable");
    }
    return socket;
}

// Returns: false if the CA file cannot be used.
bool configure_tls(LDAP* handle, const std::string& ca) {
    const int demand = LDAP_OPT_X_TLS_DEMAND;
    // The common name counts only in a certificate without alternative names.
    const int if_present = LDAP_OPT_X_TLS_TRY;
    const int version_min = LDAP_OPT_X_TLS_PROTOCOL_TLS1_2;
    const int is_server = 0;
    char* library = nullptr;
    ldap_get_option(handle, LDAP_OPT_X_TLS_PACKAGE, static_cast<void*>(&library));
    const bool is_gnutls = library != nullptr && std::string_view(library) == "GnuTLS";
    ldap_memfree(library);
    const auto set = [handle](int option, const void* value) {
        return ldap_set_option(handle, option, value) == LDAP_OPT_SUCCESS;
    };
    return set(LDAP_OPT_X_TLS_REQUIRE_CERT, &demand) &&
           set(LDAP_OPT_X_TLS_REQUIRE_SAN, &if_present) &&
           (is_gnutls ? set(LDAP_OPT_X_TLS_CIPHER_SUITE, "NORMAL:-VERS-TLS1.0:-VERS-TLS1.1")
                      : set(LDAP_OPT_X_TLS_PROTOCOL_MIN, &version_min)) &&
           set(LDAP_OPT_X_TLS_CACERTFILE, ca.c_str()) && set(LDAP_OPT_X_TLS_NEWCTX, &is_server);
}

Entry read_entry(LDAP* handle, LDAPMessage* message, const std::vector<std::string>& attributes) {
    char* const dn = ldap_get_dn(handle, message);
    Entry entry{.dn = dn != nullptr ? dn : ""};
    ldap_memfree(dn);
    for (const std::string& attribute : attributes) {
        berval** const values = ldap_get_values_len(handle, message, attribute.c_str());
        for (berval** value = values; value != nullptr && *value != nullptr; ++value) {
            entry.values[lower_case(attribute)].emplace_back((*value)->bv_val, (*value)->bv_len);
        }
        ldap_value_free_len(values);
    }
    return entry;
}

}  // namespace

Connection::Connection(const Settings& settings,
                       const Server& server,
                       const std::atomic<bool>* is_stopping)
    : settings_(settings), server_(server), limits_{.is_stopping = is_stopping} {
    restart_timeout();
}

Connection::~Connection() {
    if (handle_ != nullptr) {
        // Closing may send, and must not wait for a response.
        limits_.bytes_left = 0;
        limits_.deadline = std::chrono::steady_clock::now() + std::chrono::milliseconds(20);
        ldap_unbind_ext(handle_, nullptr, nullptr);
    }
}

void Connection::restart_timeout() {
    limits_.deadline = std::chrono::steady_clock::now() + settings_.timeout;
    limits_.bytes_left = kResponseBytesMax;
}

Status Connection::connect() {
    KVSTORE_TRY(const int socket, open_socket(server_.address, limits_));
    if (ldap_init_fd(socket, LDAP_PROTO_TCP, server_.url.c_str(), &handle_) != LDAP_SUCCESS) {
        ::close(socket);
        return {Code::kUnavailable, "libldap cannot make a connection"};
    }
    const int version = LDAP_VERSION3;
    ber_len_t message_bytes_max = kResponseBytesMax;
    Sockbuf* buffer = nullptr;
    const bool is_set_up =
        ldap_set_option(handle_, LDAP_OPT_PROTOCOL_VERSION, &version) == LDAP_OPT_SUCCESS &&
        ldap_set_option(handle_, LDAP_OPT_REFERRALS, LDAP_OPT_OFF) == LDAP_OPT_SUCCESS &&
        ldap_get_option(handle_, LDAP_OPT_SOCKBUF, static_cast<void*>(&buffer)) == 0 &&
        ber_sockbuf_ctrl(buffer, LBER_SB_OPT_SET_MAX_INCOMING, &message_bytes_max) == 1 &&
        ber_sockbuf_add_io(buffer, waiting_layer(), LBER_SBIOD_LEVEL_PROVIDER + 1, &limits_) == 0;
    return is_set_up ? Status() : Status(Code::kUnavailable, "libldap rejects an option");
}

Status Connection::start_tls() {
    if (!uses_tls()) {
        return {};
    }
    const std::string ca = settings_.ca.empty() ? kSystemAuthorities : settings_.ca;
    if (!configure_tls(handle_, ca)) {
        return {Code::kUnavailable,
                "cannot read certificates from " + ca + "; set security.ldap.ca"};
    }
    if (!server_.is_ldaps) {
        const int code = ldap_extended_operation_s(
            handle_, LDAP_EXOP_START_TLS, nullptr, nullptr, nullptr, nullptr, nullptr);
        if (code != LDAP_SUCCESS) {
            return failure(
                "StartTLS",
                code,
                "give the server a certificate, or use ldaps:// if the port expects TLS");
        }
    }
    if (const int code = ldap_install_tls(handle_); code != LDAP_SUCCESS) {
        return failure("TLS",
                       code,
                       "the port must speak TLS 1.2 or later, and the server's certificate must be "
                       "valid now, name " +
                           server_.address.host + ", and be signed by a CA in " + ca +
                           " (security.ldap.ca)");
    }
    return {};
}

Status Connection::bind_as_service(const Bytes& password) {
    KVSTORE_TRY(const int code, send_bind(settings_.bind_dn, password));
    if (code == LDAP_SUCCESS) {
        return {};
    }
    const Status refused =
        failure("the login of the service account",
                code,
                code == LDAP_INVALID_CREDENTIALS
                    ? "check security.ldap.bind_dn and security.ldap.bind_password_file"
                    : "check that security.ldap.bind_dn is active, and may log in with a password");
    return {Code::kUnauthenticated, std::string(refused.message())};
}

Result<bool> Connection::bind(const std::string& dn, const Bytes& password) {
    KVSTORE_TRY(const int code, send_bind(dn, password));
    return code == LDAP_SUCCESS;
}

Result<int> Connection::send_bind(const std::string& dn, const Bytes& password) {
    if (dn.empty() || password.empty()) {
        return LDAP_INVALID_CREDENTIALS;
    }
    Bytes copy = password;
    berval secret{.bv_len = copy.size(), .bv_val = copy.data()};
    const int code =
        ldap_sasl_bind_s(handle_, dn.c_str(), LDAP_SASL_SIMPLE, &secret, nullptr, nullptr, nullptr);
    if (code == LDAP_SUCCESS || code == LDAP_INVALID_CREDENTIALS ||
        code == LDAP_INAPPROPRIATE_AUTH || code == LDAP_CONSTRAINT_VIOLATION ||
        code == LDAP_UNWILLING_TO_PERFORM) {  // 389 Directory Server, for an inactive account
        return code;
    }
    return failure("the login as " + dn,
                   code,
                   code == LDAP_INVALID_DN_SYNTAX
                       ? "security.ldap.bind_dn must be a full distinguished name"
                       : "check that the server accepts simple binds on this connection");
}

Result<std::vector<Entry>> Connection::search(const Search& search) {
    // "1.1" asks for no attribute.
    std::vector<std::string> names =
        search.attributes.empty() ? std::vector<std::string>{"1.1"} : search.attributes;
    std::vector<char*> pointers(names.size() + 1);
    std::ranges::transform(names, pointers.begin(), [](std::string& name) { return name.data(); });
    LDAPMessage* response = nullptr;
    const int code = ldap_search_ext_s(handle_,
                                       search.base.c_str(),
                                       LDAP_SCOPE_SUBTREE,
                                       search.filter.c_str(),
                                       pointers.data(),
                                       /*attrsonly=*/0,
                                       nullptr,
                                       nullptr,
                                       nullptr,
                                       static_cast<int>(search.entries_max + 1),
                                       &response);
    const std::unique_ptr<LDAPMessage, int (*)(LDAPMessage*)> owner(response, ldap_msgfree);
    if (code != LDAP_SUCCESS && code != LDAP_SIZELIMIT_EXCEEDED) {
        return failure(
            "the search below " + search.base,
            code,
            std::string(code == LDAP_REFERRAL ? "referrals are not followed, so " : "") +
                "check that this server has security.ldap.base and "
                "security.ldap.group_base, and that security.ldap.bind_dn may read them");
    }
    // This passes over references to other servers.
    std::vector<Entry> entries;
    for (LDAPMessage* message = ldap_first_entry(handle_, response); message != nullptr;
         message = ldap_next_entry(handle_, message)) {
        entries.push_back(read_entry(handle_, message, search.attributes));
    }
    if (code == LDAP_SIZELIMIT_EXCEEDED || entries.size() > search.entries_max) {
        return Status(Code::kTooLarge, "too many entries match");
    }
    return entries;
}

std::string Connection::diagnostic() const {
    constexpr std::size_t kDiagnosticBytesMax = 200;
    char* text = nullptr;
    ldap_get_option(handle_, LDAP_OPT_DIAGNOSTIC_MESSAGE, static_cast<void*>(&text));
    const std::string copy = text != nullptr ? text : "";
    ldap_memfree(text);
    // GnuTLS has these words for a certificate that it does not trust.
    return copy == "(unknown error code)" ? "" : clean_text(copy.substr(0, kDiagnosticBytesMax));
}

Status Connection::failure(const std::string& step, int code, std::string advice) const {
    if (limits_.has_timed_out) {
        return {Code::kUnavailable,
                step + " did not finish within " + format_duration(settings_.timeout) +
                    "; check the server and the URL's scheme, or raise security.ldap.timeout"};
    }
    if (limits_.bytes_left == 0) {
        advice = "the server sent more than 8 MiB";
    }
    const std::string detail = diagnostic();
    return {Code::kUnavailable,
            step + " failed: " + ldap_err2string(code) +
                (detail.empty() ? "" : " (" + detail + ")") + "; " + advice};
}

}  // namespace kvstore::ldap
