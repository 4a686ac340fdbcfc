// The options of other modules, as far as they follow from a node's settings.
#pragma once

#include <cstddef>

#include "frontend/resp/server.h"
#include "http/server.h"
#include "metrics/registry.h"
#include "replication/host.h"
#include "server/options.h"

namespace kvstore::server {

[[nodiscard]] replication::HostOptions host_options(const NodeOptions& config,
                                                    metrics::Registry& registry);
[[nodiscard]] http::ServerOptions http_options(const NodeOptions& config);
[[nodiscard]] resp::Options redis_options(const NodeOptions& config);
// The memory budget for clients.
[[nodiscard]] std::size_t client_bytes_of(const NodeOptions& config);

}  // namespace kvstore::server
