// A TCP connection that never blocks, through a proxy and with TLS where those are set.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include <poll.h>
#include <sys/socket.h>

#include "settings.h"

namespace kvstore::detail {

struct Address {
    sockaddr_storage storage{};
    socklen_t length = 0;
    std::string text{};
};

enum class Lookup : std::uint8_t { kNumeric, kBlocking };
Result<std::vector<Address>> resolve(const Endpoint& endpoint, Lookup lookup);

Result<std::shared_ptr<SSL_CTX>> load_tls(const Tls& files);

// Runs on  A thread that blocks SIGPIPE, since OpenSSL writes without MSG_NOSIGNAL.
class Socket {
public:
    Socket() = default;
    Socket(const Socket&) = delete;
    Socket& operator=(const Socket&) = delete;
    ~Socket();

    // `address` is that of the proxy if one serves `target`.
    Status connect(const Address& address, const Endpoint& target, const Settings& settings);
    // Goes on with the handshakes. Requires: what wait() asked for has come.
    Status advance();
    [[nodiscard]] bool is_open() const { return phase_ == Phase::kOpen; }
    [[nodiscard]] pollfd wait() const;

    // Both return 0 if they would block.
    Result<std::size_t> read(std::span<char> buffer);
    Result<std::size_t> write(std::string_view bytes);

private:
    enum class Phase : std::uint8_t { kConnect, kTunnel, kHandshake, kOpen };

    Status finish_connect();
    Status read_tunnel_answer();
    Result<std::size_t> tls_result(int returned);

    int descriptor_ = -1;
    SSL* tls_ = nullptr;
    Phase phase_ = Phase::kConnect;
    bool wants_to_write_ = true;
    std::string tunnel_request_;
    std::string tunnel_answer_;
};

}  // namespace kvstore::detail
