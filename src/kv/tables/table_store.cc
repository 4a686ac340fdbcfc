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

async::Task<Status> store_tables(CoreContext* core,
                                 SystemStore* store,
                                 KeyspaceHandle keyspace,
                                 TablesEdit* edit) {
    KVSTORE_CO_TRY_OK(co_await store->refresh());
    KVSTORE_CO_TRY_OK(keyspace->check_not_dropped());
    const std::shared_ptr<const cluster::ClusterView> view = core->view();
    const Bytes key = tables_key(keyspace->info().shard);
    const Bytes before = view->rows.find(key).value_or(encode_fields(mvcc::TableDefinitions()));
    KVSTORE_CO_TRY(mvcc::TableDefinitions tables, mvcc::TableDefinitions::decode(before));
    KVSTORE_CO_TRY_OK((*edit)(tables));
    KVSTORE_CO_TRY_OK(tables.check_level(core->level()));
    if (encode_fields(tables) == before) {
        co_return Status();
    }
    ++tables.version;
    Bytes after = encode_fields(tables);
    if (after.size() > mvcc::kDefinitionsBytesMax && after.size() > before.size()) {
        co_return Status(Code::kTooLarge,
                         "the schemas of one keyspace have at most 1 MiB together");
    }
    // Only while the keyspace exists, since dropping it is what removes the row.
    const Bytes own_key = keyspace_key(keyspace->info().name);
    std::vector<cluster::MetadataChange> changes;
    changes.push_back(row_change(*view, key, std::move(after)));
    changes.push_back(row_change(*view, own_key, view->rows.find(own_key)));
    KVSTORE_CO_TRY_OK(co_await store->write_records(std::move(changes)));
    const Status refreshed = co_await store->refresh();
    co_return refreshed.ok() ? refreshed : refreshed.with_unknown_effect();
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
                                                SystemStore* store,
                                                KeyspaceHandle keyspace,
                                                TablesEdit edit) {
    CoreContext& core = proposer->core();
    const Inside inside = core.enter();
    KVSTORE_CO_TRY_OK(inside.status());
    KVSTORE_CO_TRY_OK(check_has_tables(core, *keyspace, "a table"));
    const async::Deadline deadline = store->deadline();
    env::Retry retry(core.env(),
                     {.pause_first = std::chrono::milliseconds(5),
                      .pause_max = std::chrono::milliseconds(200),
                      .deadline = deadline});
    Status done;
    for (bool tries = true; tries;) {
        done = co_await store_tables(&core, store, keyspace, &edit);
        tries = co_await retry.wait_if(done.code() == Code::kConflict);
    }
    KVSTORE_CO_TRY_OK(done);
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
