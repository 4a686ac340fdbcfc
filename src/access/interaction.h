// Interactive transactions for front ends.
#pragma once

#include <cstddef>
#include <utility>
#include <vector>

#include "access/access.h"
#include "kv/txn/interaction.h"

namespace kvstore::access {

// A kv::Interaction whose reads are authorized one by one, and all steps again at its commit.
//
// Lifetime  Outlives its calls; the Access outlives it.
class AuthorizedInteraction {
public:
    AuthorizedInteraction(Access& access, kv::KeyspaceHandle keyspace);

    async::Task<Result<kv::Records>> read(kv::CallContext context, std::vector<Bytes> keys);
    async::Task<Result<mvcc::ScanPage>> scan(kv::CallContext context,
                                             Bytes from,
                                             Bytes to,
                                             std::size_t limit);
    // Authorized at the commit, since it is only buffered until then.
    Status write(Bytes key, kv::Interaction::Write write) {
        return inner_.write(std::move(key), std::move(write));
    }
    async::Task<Result<kv::CommandOutcome>> commit(kv::CallContext context);
    // Requires: a step has failed as kConflict.
    async::Task<Status> give_up(kv::CallContext context) {
        return inner_.give_up(std::move(context));
    }
    [[nodiscard]] std::size_t memory_bytes() const { return inner_.memory_bytes(); }

private:
    Access& access_;
    kv::KeyspaceHandle keyspace_;
    kv::Interaction inner_;
};

}  // namespace kvstore::access
