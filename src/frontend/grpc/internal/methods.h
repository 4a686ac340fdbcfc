// The methods of all services. Each reads its requests from the exchange and writes its replies.
#pragma once

#include <optional>

#include "async/task.h"
#include "frontend/grpc/service.h"
#include "http/call.h"
#include "kv/kv.h"
#include "metrics/registry.h"

namespace kvstore::grpc {

// What the methods of one core share.
struct Shared {
    kv::Kv& kv;
    metrics::Counter& writes;
    GrpcService::IsReady is_ready;
    // For those who watch the node's health, so that many cost no more than one.
    bool was_ready = false;
    std::optional<MonotonicTime> was_ready_at{};
};

using Ending = async::Task<http::CallEnd>;

// ---- keys.cc ----
// As CallService::try_call().
bool try_get(Shared& shared, const http::Request& head, ByteView message, Bytes& reply);
Ending get(Shared* shared, http::Exchange* exchange);
Ending put(Shared* shared, http::Exchange* exchange);
Ending erase(Shared* shared, http::Exchange* exchange);
Ending execute(Shared* shared, http::Exchange* exchange);

// ---- ranges.cc ----
Ending erase_range(Shared* shared, http::Exchange* exchange);
Ending scan(Shared* shared, http::Exchange* exchange);

// ---- batch.cc ----
Ending batch(Shared* shared, http::Exchange* exchange);

// ---- interact.cc ----
Ending interact(Shared* shared, http::Exchange* exchange);
Ending snapshot(Shared* shared, http::Exchange* exchange);

// ---- watch.cc ----
Ending watch(Shared* shared, http::Exchange* exchange);

// ---- leases.cc ----
Ending grant_lease(Shared* shared, http::Exchange* exchange);
Ending keep_lease(Shared* shared, http::Exchange* exchange);
Ending revoke_lease(Shared* shared, http::Exchange* exchange);
Ending get_lease(Shared* shared, http::Exchange* exchange);
Ending list_leases(Shared* shared, http::Exchange* exchange);

// ---- standard.cc ----
Ending check_health(Shared* shared, http::Exchange* exchange);
Ending watch_health(Shared* shared, http::Exchange* exchange);
Ending reflect(Shared* shared, http::Exchange* exchange);

}  // namespace kvstore::grpc
