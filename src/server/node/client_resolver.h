// Finds the client of each HTTP request and gRPC call behind trusted proxies.
#pragma once

#include <memory>

#include "config/config.h"
#include "http/server.h"

namespace kvstore::server {

// Returns: null if neither trusted_proxies nor security.mesh_identity is set.
[[nodiscard]] std::shared_ptr<const http::ClientResolver> make_client_resolver(
    const config::Config& config);

}  // namespace kvstore::server
