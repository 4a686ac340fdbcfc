#include "kv/tables/table_store.h"

#include <chrono>
#include <utility>
#include <vector>

#include "base/fields.h"
#include "base/upgrade/feature.h"
#include "env/retry.h"
#include "kv/types/keyspace_record.h"

namespace kvstore::kv {
namespace {

Status store_tables(const Keyspace& keyspace,
                    Level level,
                    TablesEdit& edit,
                    metadata::Transaction& transaction) {
    KVSTORE_TRY_OK(keyspace.check_not_dropped());
    // Only while the keyspace exists, since dropping it is what removes the row.
    transaction.require_unchanged(keyspace_key(keyspace.info().name));
    const Bytes key = tables_key(keyspace.info().shard);
    const Bytes before = transaction.find(key).value_or(encode_fields(mvcc::TableDefinitions()));
    KVSTORE_TRY(mvcc::TableDefinitions tables, mvcc::TableDefinitions::decode(before));
    KVSTORE_TRY_OK(edit(tables));
    KVSTORE_TRY_OK(tables.check_level(level));
    if (encode_fields(tables) == before) {
        return {};
    }
    ++tables.version;
    Bytes after = encode_fields(tables);
    if (after.size() > mvcc::kDefinitionsBytesMax && after.size() > before.size()) {
        return {Code::kTooLarge, "the schemas of one keyspace have at most 1 MiB together"};
    }
    transaction.set(key, std::move(after));
    return {};
}

// A shard that splits afterwards passes the definitions on. One that has split refuses them.
async::Task<Status> send_tables(Proposer* proposer,
                                KeyspaceHandle keyspace,
                                async::Deadline deadline) {
    const TablesHandle tables = proposer->core().tables_of(*keyspace);
    std::vector<Pending> proposals;
    for (const ShardHandle& shard : std::vector(keyspace->shards())) {
        proposals.push_back(propose_tables(*proposer, shard->id(), *tables, deadline));
    }
    Status first;
    for (const Pending& proposal : proposals) {
        const Result<CommandOutcome> outcome = co_await proposal->done();
        first = first.ok() ? outcome.status() : first;
        // A shard rises within a second after its cluster, and refuses newer definitions until then.
        if (first.ok() && !outcome->operations.empty() &&
            outcome->operations.front().code == Code::kUnimplemented) {
            first = Status(Code::kUnavailable, "the shard is not at the cluster's version yet");
        }
    }
    co_return first;
}

}  // namespace

Status check_has_tables(CoreContext& core, const Keyspace& keyspace, std::string_view what) {
    KVSTORE_TRY_OK(keyspace.require(Capability::kKeyOrder, what));
    return check_feature({.name = what, .level = mvcc::kTablesLevel}, core.level());
}

Pending propose_tables(Proposer& proposer,
                       ShardId shard,
                       const mvcc::TableDefinitions& tables,
                       async::Deadline deadline) {
    const Bytes encoded = encode_fields(tables);
    mvcc::Command command;
    command.operations.push_back(
        {.kind = mvcc::OperationKind::kSetOption, .key = mvcc::kTablesOption, .argument = encoded});
    return proposer.propose_own(shard, command, deadline);
}

async::Task<Result<TablesHandle>> change_tables(Proposer* proposer,
                                                KeyspaceHandle keyspace,
                                                TablesEdit edit) {
    CoreContext& core = proposer->core();
    const Inside inside = core.enter();
    KVSTORE_CO_TRY_OK(inside.status());
    KVSTORE_CO_TRY_OK(check_has_tables(core, *keyspace, "a table"));
    metadata::Store& store = core.metadata();
    const async::Deadline deadline = store.deadline_after();
    metadata::Edit of_rows = [&](metadata::Transaction& transaction) {
        return store_tables(*keyspace, core.level(), edit, transaction);
    };
    metadata::UpdateOptions options{.after_write = metadata::AfterWrite::kReturn};
    KVSTORE_CO_TRY_OK(co_await store.update(std::move(of_rows), std::move(options)));
    Status done = co_await store.refresh();
    KVSTORE_CO_TRY_OK(done.with_unknown_effect());
    env::Retry retry(core.env(),
                     {.pause_first = std::chrono::milliseconds(5),
                      .pause_max = std::chrono::milliseconds(200),
                      .deadline = deadline});
    co_await core.wait_for_workers();
    for (bool tries = true; tries;) {
        done = co_await send_tables(proposer, keyspace, deadline);
        tries = co_await retry.wait_if(done.code() == Code::kMoved || is_outage(done));
        tries = tries && !core.is_refusing();
    }
    if (!done.ok()) {
        co_return Status(Code::kUnavailable,
                         Effect::kUnknown,
                         "the change is stored, but a shard has not confirmed it yet, and will "
                         "apply it when it is back: " +
                             std::string(done.message()));
    }
    co_return core.tables_of(*keyspace);
}

}  // namespace kvstore::kv
