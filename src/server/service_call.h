// One HTTP request to a service outside the cluster, such as Vault or a token issuer.
#pragma once

#include <cstddef>

#include "async/task.h"
#include "base/status.h"
#include "env/env.h"
#include "http/client.h"
#include "http/proxy_network.h"

namespace kvstore::server {

struct ServiceCall {
    env::Address server;
    bool has_tls = false;  // verified with the CAs of the operating system
    http::ClientRequest request;
    std::size_t response_bytes_max = 0;
    http::FindVariable find_variable = nullptr;  // for HTTPS_PROXY and NO_PROXY
};

// Sends the request on a new connection, with a timeout of 5 seconds. TLS to another machine goes
// through HTTPS_PROXY, if that is set.
//
// Returns: the response, whatever its status. Redirects are not followed.
// Errors:  those of http::Client::request(). kInvalidArgument: HTTPS_PROXY is malformed.
async::Task<Result<http::Response>> call_service(env::Env* env, ServiceCall call);

}  // namespace kvstore::server
