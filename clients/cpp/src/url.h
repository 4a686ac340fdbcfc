// Addresses of nodes and proxies. Errors never quote what may be a password.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kvstore/options.h"

namespace kvstore::detail {

struct Endpoint {
    std::string host{};  // without brackets
    std::uint16_t port = 0;

    static Result<Endpoint> parse(std::string_view text, std::uint16_t default_port = 9090);
    [[nodiscard]] std::string text() const;
    [[nodiscard]] bool is_loopback() const;
};

// An HTTP proxy that takes CONNECT.
struct Proxy {
    Endpoint endpoint{};
    std::string login{};
    std::vector<std::string> exceptions{};

    // `exceptions` is a list as in no_proxy. Returns: nullopt unless `url` names an HTTP proxy.
    static std::optional<Proxy> parse(std::string_view url, std::string_view exceptions);
    static std::optional<Proxy> from_environment();
    [[nodiscard]] bool serves(const Endpoint& target) const;
    [[nodiscard]] std::string request_for(const Endpoint& target) const;
};

}  // namespace kvstore::detail
