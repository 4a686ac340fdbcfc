#include "access/leases.h"

#include <string>
#include <utility>

namespace kvstore::access {

using kv::CallContext;
using kv::KeyspaceHandle;
using kv::LeaseId;

// Reads only the gaps between the caller's ranges, so it costs the same for any number of keys.
async::Task<Status> Leases::check_all_keys(const CallContext* context,
                                           KeyspaceHandle keyspace,
                                           Verb verb,
                                           std::set<LeaseId> leases) {
    const std::string name = keyspace->info().name;
    if (authorizer_.may_all(*context, verb, name)) {
        co_return Status();
    }
    KVSTORE_CO_TRY_OK(authorizer_.check_any(*context, name, verb));
    KVSTORE_CO_TRY(const auto* const permissions, authorizer_.check_permissions(*context, name));
    const std::vector<security::KeyRange> gaps = permissions->of(verb).gaps();
    for (const LeaseId lease : leases) {
        for (const security::KeyRange& gap : gaps) {
            KVSTORE_CO_TRY(const std::vector<Bytes> keys,
                           co_await leases_.list_keys(*context, keyspace, lease, gap.from));
            if (keys.empty()) {
                break;
            }
            if (gap.to.empty() || keys.front() < gap.to) {
                const Lack lack{.verb = verb, .key = keys.front()};
                co_return authorizer_.deny(*context, name, lack);
            }
        }
    }
    co_return Status();
}

async::Task<Status> Leases::check_one_key(const CallContext* context,
                                          KeyspaceHandle keyspace,
                                          LeaseId lease) {
    const std::string name = keyspace->info().name;
    KVSTORE_CO_TRY(const auto* const permissions, authorizer_.check_permissions(*context, name));
    const security::KeySet writable = permissions->of(Verb::kWrite);
    std::vector<Bytes> starts(1);
    for (const security::KeyRange& gap : writable.gaps()) {
        if (!gap.to.empty()) {
            starts.push_back(gap.to);
        }
    }
    for (const Bytes& from : starts) {
        KVSTORE_CO_TRY(const std::vector<Bytes> keys,
                       co_await leases_.list_keys(*context, keyspace, lease, from));
        if (keys.empty() ? from.empty() : writable.contains(keys.front())) {
            co_return Status();
        }
        if (keys.empty()) {
            break;
        }
    }
    const Lack lack{.verb = Verb::kWrite, .key = {}};
    co_return authorizer_.deny(*context, name, lack);
}

// A key of one user on the lease of another would keep that one from revoking it.
async::Task<Status> Leases::authorize(const CallContext* context,
                                      KeyspaceHandle keyspace,
                                      const mvcc::Command* command) {
    std::set<LeaseId> leases;
    for (const auto* operations : {&command->operations, &command->else_operations}) {
        for (const mvcc::Operation& operation : *operations) {
            if (kv::names_lease(operation)) {
                leases.insert(operation.lease);
            }
        }
    }
    if (!leases.empty()) {
        KVSTORE_CO_TRY_OK(
            co_await check_all_keys(context, keyspace, Verb::kWrite, std::move(leases)));
    }
    co_return authorizer_.authorize(*context, *keyspace, *command);
}

async::Task<Result<LeaseId>> Leases::grant(CallContext context,
                                           KeyspaceHandle keyspace,
                                           std::uint64_t ttl_ms,
                                           LeaseId wanted,
                                           kv::Outages outages) {
    KVSTORE_CO_TRY_OK(authorizer_.check_any(context, keyspace->info().name, Verb::kWrite));
    co_return co_await leases_.grant(
        std::move(context), std::move(keyspace), ttl_ms, wanted, outages);
}

async::Task<Result<std::vector<std::uint64_t>>> Leases::keep(CallContext context,
                                                             KeyspaceHandle keyspace,
                                                             std::vector<LeaseId> leases,
                                                             kv::Outages outages) {
    if (!authorizer_.may_all(context, Verb::kWrite, keyspace->info().name)) {
        KVSTORE_CO_TRY_OK(authorizer_.check_any(context, keyspace->info().name, Verb::kWrite));
        const std::set<LeaseId> each(leases.begin(), leases.end());
        for (const LeaseId lease : each) {
            // One key is enough, or a user who renames one could make the lease expire.
            KVSTORE_CO_TRY_OK(co_await check_one_key(&context, keyspace, lease));
        }
    }
    co_return co_await leases_.keep(
        std::move(context), std::move(keyspace), std::move(leases), outages);
}

async::Task<Status> Leases::revoke(CallContext context, KeyspaceHandle keyspace, LeaseId lease) {
    std::set<LeaseId> one{lease};
    KVSTORE_CO_TRY_OK(co_await check_all_keys(&context, keyspace, Verb::kWrite, std::move(one)));
    authorizer_.audit_use(context, *keyspace, Verb::kWrite, /*key=*/{}, "lease revoke");
    co_return co_await leases_.revoke(std::move(context), std::move(keyspace), lease);
}

async::Task<Result<kv::LeaseInfo>> Leases::describe(CallContext context,
                                                    KeyspaceHandle keyspace,
                                                    LeaseId lease) {
    KVSTORE_CO_TRY_OK(authorizer_.check_any(context, keyspace->info().name, std::nullopt));
    co_return co_await leases_.describe(std::move(context), std::move(keyspace), lease);
}

async::Task<Result<std::vector<Bytes>>> Leases::list_keys(CallContext context,
                                                          KeyspaceHandle keyspace,
                                                          LeaseId lease,
                                                          Bytes from) {
    // All of its keys are checked, or `from` would reveal where the others are.
    std::set<LeaseId> one{lease};
    KVSTORE_CO_TRY_OK(co_await check_all_keys(&context, keyspace, Verb::kList, std::move(one)));
    KVSTORE_CO_TRY(std::vector<Bytes> keys,
                   co_await leases_.list_keys(context, keyspace, lease, std::move(from)));
    KVSTORE_CO_TRY_OK(authorizer_.authorize(context, *keyspace, Verb::kList, keys));
    co_return keys;
}

async::Task<Result<std::vector<kv::LeaseInfo>>> Leases::list(CallContext context,
                                                             KeyspaceHandle keyspace,
                                                             LeaseId after) {
    KVSTORE_CO_TRY_OK(authorizer_.authorize(context, *keyspace, Verb::kList, security::KeyRange()));
    co_return co_await leases_.list(std::move(context), std::move(keyspace), after);
}

}  // namespace kvstore::access
