// The methods of all services. Each reads its requests from the exchange and writes its replies.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "access/access.h"
#include "async/task.h"
#include "frontend/grpc/internal/messages.h"
#include "frontend/grpc/service.h"
#include "http/call.h"
#include "kv/types/request_meter.h"
#include "metrics/registry.h"

namespace kvstore::admin {
struct Operation;
}  // namespace kvstore::admin

namespace kvstore::grpc {

// What the methods of one core share.
struct Shared {
    access::Access& access;
    const admin::Services& admin;
    kv::RequestMeter meter;
    metrics::Counter& writes;
    GrpcService::IsReady is_ready;
    // For those who watch the node's health, so that many cost no more than one.
    bool was_ready = false;
    std::optional<MonotonicTime> was_ready_at{};

    // Requires: the path is that of a method.
    [[nodiscard]] trace::Span begin_span(const http::Request& head) {
        return meter.begin_span_of(head, std::string_view(head.path).substr(1));
    }
    void note_error(Code code, trace::Span& span) {
        meter.count_fault(kv::fault_of(code));
        kv::note_error(span, code);
    }
};

using Ending = async::Task<http::CallEnd>;

// What a call needs before its method runs. access::Access authorizes what the method then does.
enum class Need : std::uint8_t {
    kNothing,
    kKeys,   // each request logs in by itself (target_of())
    kLogin,  // admin methods then check the permission of their operation
};

struct Method {
    // A call is not timed if the client decides how long it takes.
    enum class Timed : std::uint8_t { kYes, kNo };

    std::string_view path;
    Need need;
    Ending (*answer)(Shared* shared, http::Exchange* exchange);
    Timed timed = Timed::kYes;
    kv::RequestKind kind = kv::RequestKind::kOther;
    const admin::Operation* operation = nullptr;  // of a typed admin method
};

// Returns: null if no method has this path.
[[nodiscard]] const Method* find_method(std::string_view path);

// For a method whose call ends with a Status, or with a Result<http::CallEnd>.
template <auto Answer>
Ending with_end(Shared* shared, http::Exchange* exchange) {
    co_return end_of(co_await Answer(shared, exchange));
}

// ---- get.cc ----
// As CallService::try_begin(). Leaves to get() invalid requests, reads of the past, and calls that
// must wait for their login or keyspace.
bool try_begin_get(Shared& shared,
                   const http::Request& head,
                   ByteView message,
                   async::Deadline deadline,
                   http::UnaryAnswer& answer);
async::Task<Status> get(Shared* shared, http::Exchange* exchange);

// ---- keys.cc ----
// As CallService::try_begin(). They leave to the methods invalid and large requests, and calls that
// must wait for their login or keyspace.
bool try_begin_put(Shared& shared,
                   const http::Request& head,
                   ByteView message,
                   async::Deadline deadline,
                   http::UnaryAnswer& answer);
bool try_begin_erase(Shared& shared,
                     const http::Request& head,
                     ByteView message,
                     async::Deadline deadline,
                     http::UnaryAnswer& answer);
Ending put(Shared* shared, http::Exchange* exchange);
Ending erase(Shared* shared, http::Exchange* exchange);

// ---- execute.cc ----
Ending execute(Shared* shared, http::Exchange* exchange);
Ending execute_atomic(Shared* shared, http::Exchange* exchange);

// ---- ranges.cc ----
async::Task<Status> erase_range(Shared* shared, http::Exchange* exchange);
async::Task<Status> scan(Shared* shared, http::Exchange* exchange);

// ---- batch.cc ----
Ending batch(Shared* shared, http::Exchange* exchange);

// ---- interact.cc ----
Ending interact(Shared* shared, http::Exchange* exchange);
async::Task<Status> snapshot(Shared* shared, http::Exchange* exchange);

// ---- watch.cc ----
Ending watch(Shared* shared, http::Exchange* exchange);

// ---- feeds.cc ----
async::Task<Status> read_feed(Shared* shared, http::Exchange* exchange);
async::Task<Status> acknowledge_feed(Shared* shared, http::Exchange* exchange);

// ---- query.cc ----
async::Task<Status> run_query(Shared* shared, http::Exchange* exchange);

// ---- leases.cc ----
async::Task<Status> grant_lease(Shared* shared, http::Exchange* exchange);
async::Task<Status> keep_lease(Shared* shared, http::Exchange* exchange);
async::Task<Status> revoke_lease(Shared* shared, http::Exchange* exchange);
async::Task<Status> get_lease(Shared* shared, http::Exchange* exchange);
async::Task<Status> list_leases(Shared* shared, http::Exchange* exchange);

// ---- admin.cc, cluster.cc, keyspaces.cc ----
std::vector<Method> admin_methods();
std::vector<Method> cluster_methods();
std::vector<Method> keyspace_methods();

// ---- standard.cc ----
async::Task<Status> check_health(Shared* shared, http::Exchange* exchange);
Ending watch_health(Shared* shared, http::Exchange* exchange);
async::Task<Status> reflect(Shared* shared, http::Exchange* exchange);

}  // namespace kvstore::grpc
