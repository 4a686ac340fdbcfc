// LeaseService.
#include "access/leases.h"

#include <utility>
#include <vector>

#include <kvstore/v1/lease.pb.h>

#include "frontend/grpc/internal/messages.h"
#include "frontend/grpc/internal/methods.h"
#include "frontend/grpc/internal/translate.h"

namespace kvstore::grpc {
namespace {

void put_lease(const kv::LeaseInfo& facts, v1::Lease& to) {
    to.set_lease(facts.lease);
    to.set_ttl_ms(facts.ttl_ms);
    to.set_left_ms(facts.left_ms);
}

}  // namespace

async::Task<Status> grant_lease(Shared* shared, http::Exchange* exchange) {
    v1::GrantLeaseRequest request;
    KVSTORE_CO_TRY(const Target target, co_await begin_call(&shared->access, exchange, &request));
    KVSTORE_CO_TRY(
        const kv::LeaseId lease,
        co_await shared->access.leases().grant(target.context, target.keyspace, request.ttl_ms()));
    v1::GrantLeaseResponse reply;
    reply.set_lease(lease);
    exchange->write(reply.SerializeAsString());
    co_return Status();
}

async::Task<Status> keep_lease(Shared* shared, http::Exchange* exchange) {
    for (const std::size_t none = 0;;) {
        KVSTORE_CO_TRY_OK(co_await exchange->wait_for_room());
        v1::KeepLeaseRequest request;
        KVSTORE_CO_TRY(const std::size_t bytes, co_await read_request(exchange, &request, &none));
        if (bytes == 0) {
            co_return Status();
        }
        KVSTORE_CO_TRY(const Target target,
                       co_await target_of(&shared->access, &request.call(), exchange, nullptr));
        const std::vector<kv::LeaseId> leases(request.leases().begin(), request.leases().end());
        KVSTORE_CO_TRY(
            const std::vector<std::uint64_t> ttls,
            co_await shared->access.leases().keep(target.context, target.keyspace, leases));
        v1::KeepLeaseResponse reply;
        for (std::size_t i = 0; i < leases.size(); ++i) {
            (ttls[i] != 0 ? reply.mutable_kept() : reply.mutable_gone())->Add(leases[i]);
        }
        exchange->hold(0);
        exchange->write(reply.SerializeAsString());
    }
}

async::Task<Status> revoke_lease(Shared* shared, http::Exchange* exchange) {
    v1::RevokeLeaseRequest request;
    KVSTORE_CO_TRY(const Target target, co_await begin_call(&shared->access, exchange, &request));
    KVSTORE_CO_TRY_OK(
        co_await shared->access.leases().revoke(target.context, target.keyspace, request.lease()));
    v1::RevokeLeaseResponse reply;
    reply.set_session(target.session());
    exchange->write(reply.SerializeAsString());
    co_return Status();
}

async::Task<Status> get_lease(Shared* shared, http::Exchange* exchange) {
    v1::GetLeaseRequest request;
    KVSTORE_CO_TRY(const Target target, co_await begin_call(&shared->access, exchange, &request));
    KVSTORE_CO_TRY(const kv::LeaseInfo facts,
                   co_await shared->access.leases().describe(
                       target.context, target.keyspace, request.lease()));
    v1::GetLeaseResponse reply;
    put_lease(facts, *reply.mutable_lease());
    if (request.keys()) {
        KVSTORE_CO_TRY(std::vector<Bytes> keys,
                       co_await shared->access.leases().list_keys(
                           target.context, target.keyspace, facts.lease, request.keys_from()));
        for (Bytes& key : keys) {
            reply.add_keys(std::move(key));
        }
    }
    co_return write_if_room(*exchange, reply);
}

async::Task<Status> list_leases(Shared* shared, http::Exchange* exchange) {
    v1::ListLeasesRequest request;
    KVSTORE_CO_TRY(const Target target, co_await begin_call(&shared->access, exchange, &request));
    for (kv::LeaseId after = 0;;) {
        KVSTORE_CO_TRY(
            const std::vector<kv::LeaseInfo> page,
            co_await shared->access.leases().list(target.context, target.keyspace, after));
        if (page.empty()) {
            co_return Status();
        }
        v1::ListLeasesResponse reply;
        for (const kv::LeaseInfo& facts : page) {
            put_lease(facts, *reply.add_leases());
        }
        after = page.back().lease;
        exchange->write(reply.SerializeAsString());
        co_await async::next_turn(shared->access.env().scheduler);
        KVSTORE_CO_TRY_OK(co_await exchange->wait_for_room());
    }
}

}  // namespace kvstore::grpc
