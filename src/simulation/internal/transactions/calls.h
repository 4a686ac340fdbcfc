// The calls that several kinds of transactional clients make.
#pragma once

#include <cstddef>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "async/task.h"
#include "base/callback.h"
#include "kv/types/position.h"
#include "simulation/internal/transactions/caller.h"

namespace kvstore::simulation::internal::transactions {

// The keys that are present.
using Values = std::map<Bytes, Bytes>;

// A command that owns its bytes. Shared, since a call may outlast its client's timeout.
struct OwnedCommand {
    ByteView keep(Bytes bytes) { return kept.emplace_back(std::move(bytes)); }
    mvcc::Operation operation(mvcc::OperationKind kind, Bytes key, Bytes argument = {}) {
        return {.kind = kind, .key = keep(std::move(key)), .argument = keep(std::move(argument))};
    }
    // The reference lasts until the next call.
    mvcc::Operation& add(mvcc::OperationKind kind, Bytes key, Bytes argument = {}) {
        return command.operations.emplace_back(
            operation(kind, std::move(key), std::move(argument)));
    }

    mvcc::Command command;
    txn::RequestId request;
    bool is_all_or_nothing = false;
    std::shared_ptr<kv::SessionToken> session;
    std::deque<Bytes> kept;
};
using CommandRef = std::shared_ptr<OwnedCommand>;

// An outcome that is ok has one result for each operation of its branch, unless it is aborted.
async::Task<Reply<kv::CommandOutcome>> execute(Caller* caller, CommandRef command);

// The steps of a kv::Interaction: it reads `keys` a few at a time, then `ranges` page by page.
struct Dialogue {
    // Nullopt deletes.
    using Writes = std::map<Bytes, std::optional<Bytes>>;

    std::vector<Bytes> keys{};
    std::vector<KeyRange> ranges{};
    // Empty: it ends without a commit.
    Callback<Writes(const Values& seen)> decide{};
};

struct Interacted {
    Values seen;  // of one moment, whether or not the commit succeeds
    Status committed;
};

async::Task<Reply<Interacted>> interact(Caller* caller, Dialogue dialogue);

// Reads the keys by any of the ways that promise one moment. That moment lies within the call of
// the reply. Requires: some keys, none twice.
async::Task<Reply<Values>> read_together(Caller* caller, std::vector<Bytes> keys);

// ---- work for Caller::call() ----

async::Task<Result<Values>> get_keys(Desk desk, std::vector<Bytes> keys);
// `page_rows` 0: as many as a page takes.
async::Task<Result<Values>> scan_range(Desk desk, KeyRange range, std::size_t page_rows);
async::Task<Result<kv::Position>> snapshot_range(Desk desk, KeyRange range);

}  // namespace kvstore::simulation::internal::transactions
