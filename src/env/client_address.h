// The address of a client, and what a proxy or a certificate says about it.
#pragma once

#include <memory>
#include <string>

#include "env/network.h"

namespace kvstore::env {

struct ClientFacts {
    // The other end of the socket, if it is a proxy that speaks for the client. Else empty.
    std::string proxy_host{};
    std::string spiffe_id{};  // empty: none
    // `spiffe_id` is the proxy's word, and a certificate of the connection is the proxy's own.
    bool is_identity_forwarded = false;
};

struct ClientAddress : Address {
    std::shared_ptr<const ClientFacts> facts{};  // null: a direct client without a SPIFFE id

    [[nodiscard]] Address& address() { return *this; }
    // Whether the other end of the socket is on loopback, whatever it says about its client.
    [[nodiscard]] bool comes_over_loopback() const {
        return facts != nullptr && !facts->proxy_host.empty()
                   ? Address{.host = facts->proxy_host}.is_loopback()
                   : is_loopback();
    }
};

}  // namespace kvstore::env
