#include "access/interaction.h"

#include "access/kv_handle.h"

namespace kvstore::access {

AuthorizedInteraction::AuthorizedInteraction(Access& access, kv::KeyspaceHandle keyspace)
    : access_(access),
      keyspace_(keyspace),
      inner_(access.unchecked_kv().kv->transactions(), std::move(keyspace)) {}

async::Task<Result<kv::Records>> AuthorizedInteraction::read(kv::CallContext context,
                                                             std::vector<Bytes> keys) {
    KVSTORE_CO_TRY_OK(access_.authorizer().authorize(context, *keyspace_, Verb::kRead, keys));
    co_return co_await inner_.read(std::move(context), std::move(keys));
}

async::Task<Result<mvcc::ScanPage>> AuthorizedInteraction::scan(kv::CallContext context,
                                                                Bytes from,
                                                                Bytes to,
                                                                std::size_t limit) {
    const security::KeyRange range{.from = from, .to = to};
    KVSTORE_CO_TRY_OK(access_.authorizer().authorize(context, *keyspace_, Verb::kRead, range));
    co_return co_await inner_.scan(std::move(context), std::move(from), std::move(to), limit);
}

async::Task<Result<kv::CommandOutcome>> AuthorizedInteraction::commit(kv::CallContext context) {
    if (access_.is_guarded()) {
        const mvcc::Command all = inner_.command();
        KVSTORE_CO_TRY_OK(co_await access_.leases().authorize(&context, keyspace_, &all));
    }
    co_return co_await inner_.commit(std::move(context));
}

}  // namespace kvstore::access
