// The Lease service.
#include <algorithm>
#include <memory>
#include <utility>

#include "frontend/etcd/internal/methods.h"
#include "frontend/etcd/internal/request_queue.h"

namespace kvstore::etcd {
namespace {

constexpr std::int64_t kTtlSecondsMin = 2;
constexpr std::int64_t kRefusedTtlSeconds = 9'000'000'000;

std::int64_t seconds_of(std::uint64_t ms) {
    return static_cast<std::int64_t>(ms / 1000);
}

Done answer_keep_alives(Call* call, RequestQueue<pb::LeaseKeepAliveRequest>* queue) {
    for (;;) {
        KVSTORE_CO_TRY(const auto requests, co_await queue->take());
        if (requests.empty()) {
            co_return Status();
        }
        KVSTORE_CO_TRY_OK(call->check_keyspace());
        std::vector<kv::LeaseId> leases;
        for (const pb::LeaseKeepAliveRequest& request : requests) {
            if (request.id() > 0) {
                leases.push_back(lease_of(request.id()));
            }
        }
        // Before the renewal, so that a delete of the lease's keys has a later revision.
        pb::LeaseKeepAliveResponse response;
        call->put_header(*response.mutable_header());
        const auto keep = [&](kv::CallContext step) {
            return repeatable(call->access().leases().keep(
                std::move(step), call->keyspace(), leases, kv::Outages::kOutlast));
        };
        const Result<std::vector<std::uint64_t>> ttls = co_await call->retry(keep);
        // A client logs in again when it opens the next stream, which it does after UNAVAILABLE.
        if (ttls.status().code() == Code::kUnauthenticated) {
            co_return Status(Code::kUnavailable, "the login has ended");
        }
        KVSTORE_CO_TRY_OK(ttls.status());
        auto next = ttls->begin();
        for (const pb::LeaseKeepAliveRequest& request : requests) {
            response.set_id(request.id());
            response.set_ttl(request.id() > 0 ? seconds_of(*next++) : 0);
            call->exchange().write(response.SerializeAsString());
        }
        KVSTORE_CO_TRY_OK(co_await call->exchange().wait_for_room());
    }
}

Done add_leased_keys(Call* call, kv::LeaseId lease, pb::LeaseTimeToLiveResponse* response) {
    for (Bytes from;;) {
        const auto list = [&](kv::CallContext step) {
            return call->access().leases().list_keys(
                std::move(step), call->keyspace(), lease, from);
        };
        KVSTORE_CO_TRY(std::vector<Bytes> keys, co_await call->retry(list));
        if (keys.empty()) {
            co_return Status();
        }
        from = keys.back() + '\0';
        std::size_t bytes = 0;
        for (Bytes& key : keys) {
            bytes += sizeof(Bytes) + key.size();
            response->add_keys(std::move(key));
        }
        KVSTORE_CO_TRY_OK(call->hold(bytes));
    }
}

}  // namespace

Done grant_lease(Call* call,
                 const pb::LeaseGrantRequest* request,
                 pb::LeaseGrantResponse* response) {
    if (request->ttl() > kRefusedTtlSeconds) {
        co_return Status(Code::kOutOfRange, "etcdserver: too large lease TTL");
    }
    if (request->id() < 0) {
        co_return Status(Code::kInvalidArgument,
                         "kvstore needs a positive lease ID; send 0 to have it choose one");
    }
    KVSTORE_CO_TRY_OK(call->shared().keyspace.check_no_import());
    const std::int64_t ttl =
        std::clamp(request->ttl(), kTtlSecondsMin, seconds_of(kv::kLeaseMsMax));
    // This node's replica may not have the earlier writes yet.
    const auto session = std::make_shared<kv::SessionToken>();
    const auto grant = [&](kv::CallContext step) {
        step.session = session;
        auto granting = call->access().leases().grant(std::move(step),
                                                      call->keyspace(),
                                                      static_cast<std::uint64_t>(ttl) * 1000,
                                                      lease_of(request->id()),
                                                      kv::Outages::kOutlast);
        // A lease whose id no client has learned has no keys, and just expires.
        return request->id() == 0 ? repeatable(std::move(granting)) : std::move(granting);
    };
    const Result<kv::LeaseId> lease = co_await call->retry(grant);
    if (lease.status().code() == Code::kAlreadyExists) {
        co_return failed_precondition("lease already exists");
    }
    KVSTORE_CO_TRY_OK(lease.status());
    call->put_header(session->seen(call->shard()), *response->mutable_header());
    response->set_id(etcd_id_of(*lease));
    response->set_ttl(ttl);
    co_return Status();
}

Done keep_leases(Call* call) {
    RequestQueue<pb::LeaseKeepAliveRequest> queue(*call);
    Status served = co_await answer_keep_alives(call, &queue);
    co_await queue.stop();
    co_return served;
}

Done revoke_lease(Call* call,
                  const pb::LeaseRevokeRequest* request,
                  pb::LeaseRevokeResponse* response) {
    if (request->id() <= 0) {
        co_return mvcc::no_lease_status();
    }
    const auto session = std::make_shared<kv::SessionToken>();
    const auto revoke = [&](kv::CallContext step) {
        step.session = session;
        return call->access().leases().revoke(
            std::move(step), call->keyspace(), lease_of(request->id()));
    };
    KVSTORE_CO_TRY_OK(co_await call->retry(revoke));
    call->put_header(session->seen(call->shard()), *response->mutable_header());
    co_return Status();
}

Done describe_lease(Call* call,
                    const pb::LeaseTimeToLiveRequest* request,
                    pb::LeaseTimeToLiveResponse* response) {
    const kv::LeaseId lease = lease_of(std::max<std::int64_t>(request->id(), 0));
    const auto describe = [&](kv::CallContext step) {
        return call->access().leases().describe(std::move(step), call->keyspace(), lease);
    };
    const Result<kv::LeaseInfo> facts = co_await call->retry(describe);
    call->put_header(*response->mutable_header());
    response->set_id(request->id());
    if (facts.status().code() == Code::kNoLease) {
        response->set_ttl(-1);
        co_return Status();
    }
    KVSTORE_CO_TRY_OK(facts.status());
    response->set_ttl(seconds_of(facts->left_ms));
    response->set_grantedttl(seconds_of(facts->ttl_ms));
    if (!request->keys()) {
        co_return Status();
    }
    co_return co_await add_leased_keys(call, lease, response);
}

Done list_leases(Call* call,
                 const pb::LeaseLeasesRequest* /*request*/,
                 pb::LeaseLeasesResponse* response) {
    for (kv::LeaseId after = 0;;) {
        const auto list = [&](kv::CallContext step) {
            return call->access().leases().list(std::move(step), call->keyspace(), after);
        };
        KVSTORE_CO_TRY(const std::vector<kv::LeaseInfo> leases, co_await call->retry(list));
        if (leases.empty()) {
            break;
        }
        KVSTORE_CO_TRY_OK(call->hold(leases.size() * sizeof(pb::LeaseStatus)));
        for (const kv::LeaseInfo& each : leases) {
            response->add_leases()->set_id(etcd_id_of(each.lease));
        }
        after = leases.back().lease;
    }
    call->put_header(*response->mutable_header());
    co_return Status();
}

}  // namespace kvstore::etcd
