// How a restored keyspace takes the name of another.
//
//   1. A row of the shelf says so. From then on the leader of the system shard finishes the work.
//   2. The old shards are closed, so a node with older records can neither read nor write them.
//   3. One write renames both keyspaces.
//   4. Every member notes in the row that it has seen this. Then the old shards open again.
//   5. A day later they are dropped.
#include "kv/catalog/restores.h"

#include "base/fields.h"
#include "base/parse.h"
#include "kv/quorum/ring_keeper.h"
#include "kv/shard/backup_requests.h"
#include "kv/types/keyspace_record.h"
#include "mvcc/internal_operations.h"

namespace kvstore::kv {
namespace {

constexpr Duration kShelfLife = std::chrono::hours(24);

struct ShelfRow {
    Publication publication;
    std::vector<NodeId> seen_by{};
    std::uint64_t drop_at_ms = 0;  // 0: it is still closed

    static auto fields(auto& it) {
        auto& its = it.publication;
        return field_list(its.staged,
                          its.name,
                          its.history,
                          its.whole_at,
                          its.replaces,
                          it.seen_by,
                          it.drop_at_ms);
    }
};

Result<ShelfRow> shelf_row(const cluster::ClusterView& view, ShardId keyspace) {
    const std::optional<Bytes> stored = view.rows.find(shelf_key(keyspace));
    if (!stored) {
        return Status(Code::kConflict,
                      "the record of the replaced keyspace was changed concurrently");
    }
    return decode_fields<ShelfRow>(*stored, "the record of a replaced keyspace");
}

void rename_keyspace(const cluster::ClusterView& view,
                     KeyspaceInfo info,
                     std::string name,
                     metadata::Transaction& transaction) {
    transaction.set(keyspace_key(info.name), std::nullopt);
    for (cluster::ShardRecord shard : view.map->all_shards(info.name)) {
        shard.keyspace = name;
        cluster::store_record(transaction, shard);
    }
    info.name = std::move(name);
    transaction.set(keyspace_key(info.name), encode_keyspace(info));
}

// `replaced` is null where the name is free.
void plan_publication(const cluster::ClusterView& view,
                      KeyspaceInfo staged,
                      const Publication& publication,
                      const Keyspace* replaced,
                      metadata::Transaction& transaction) {
    staged.options.history = publication.history;
    staged.restoration = {.whole_at = publication.whole_at,
                          .replaced = publication.replaces,
                          .replaced_count = view.map->shards(publication.name).size()};
    if (replaced != nullptr && replaced->may_have_split()) {
        std::vector<ShardId> children;
        for (const ShardHandle& shard : replaced->all_shards()) {
            children.push_back(shard->id());
        }
        std::ranges::sort(children);
        staged.restoration.replaced_count = replaced->info().first_shard_count;
        staged.restoration.replaced_children =
            std::make_shared<const std::vector<ShardId>>(std::move(children));
    }
    rename_keyspace(view, std::move(staged), publication.name, transaction);
}

}  // namespace

async::Task<Result<std::int64_t>> Restores::execute(KeyspaceHandle keyspace,
                                                    ShardId shard,
                                                    std::vector<mvcc::Operation> operations) {
    constexpr Duration kAsideTimeout = std::chrono::seconds(10);
    KVSTORE_ASSERT(!operations.empty());
    KVSTORE_CO_TRY_OK(keyspace->check_not_dropped());
    if (operations.front().kind == mvcc::OperationKind::kLoad) {
        KVSTORE_CO_TRY_OK(reader_.proposer().admission().check_room(*keyspace));
    }
    const auto deadline = core_.deadline_after(kAsideTimeout);
    const Pending pending =
        reader_.proposer().propose_own(shard, {.operations = std::move(operations)}, deadline);
    KVSTORE_CO_TRY(const CommandOutcome outcome, co_await pending->done());
    std::int64_t number = 0;
    for (const OperationOutcome& result : outcome.operations) {
        if (result.code != Code::kOk) {
            co_return Status(result.code,
                             "keyspace '" + keyspace->info().name +
                                 "' refused a step of its restore; was it changed by hand?");
        }
        number = result.number;
    }
    co_return number;
}

async::Task<Result<bool>> Restores::reopen_shards(KeyspaceHandle keyspace,
                                                  async::Deadline deadline) {
    if (keyspace->is_quorum()) {
        KVSTORE_CO_TRY_OK(co_await reopen_ring(&core_, keyspace->info().shard));
        co_return true;  // a hinted write may still arrive
    }
    const std::vector<ShardHandle> shards = keyspace->shards();
    const std::vector<mvcc::Operation> reopening{
        mvcc::reopen_shard(milliseconds(keyspace->info().options.history))};
    bool has_records = false;
    for (const ShardHandle& shard : shards) {
        // A closed shard says no even to this, so a read tells the outcome.
        static_cast<void>(co_await execute(keyspace, shard->id(), reopening));
        KVSTORE_CO_TRY(
            const auto seen,
            co_await reader_.read(internal_call(deadline), shard->id(), GetShardPoint()));
        has_records = has_records || seen.point.digest != 0;
    }
    co_return has_records;
}

KeyspaceHandle Restores::find_by_id(ShardId id) const {
    const auto& all = core_.keyspaces().by_name();
    const auto found =
        std::ranges::find(all, id, [](const auto& entry) { return entry.second->info().shard; });
    return found != all.end() ? found->second : nullptr;
}

async::Task<Status> Restores::publish(Publication publication) {
    KVSTORE_CO_TRY_OK(co_await store_.refresh());
    const KeyspaceHandle staged = core_.keyspaces().find(publication.staged);
    const KeyspaceHandle old = core_.keyspaces().find(publication.name);
    if (staged == nullptr ||
        (old != nullptr ? old->info().shard : ShardId()) != publication.replaces) {
        co_return Status(Code::kConflict,
                         "keyspace '" + publication.name + "' was changed concurrently");
    }
    metadata::Transaction transaction(core_.view()->rows);
    if (transaction.find(publication.permit.first) != publication.permit.second) {
        co_return Status(Code::kConflict, "the job was changed concurrently");
    }
    if (old == nullptr) {
        plan_publication(
            *core_.view(), staged->info(), publication, /*replaced=*/nullptr, transaction);
    } else {
        transaction.set(shelf_key(publication.replaces),
                        encode_fields(ShelfRow{.publication = publication}));
    }
    KVSTORE_CO_TRY_OK(co_await store_.commit(std::move(transaction), store_.deadline_after()));
    if (old != nullptr) {
        KVSTORE_CO_TRY_OK(co_await swap(publication.replaces));
    }
    KVSTORE_CO_TRY_OK(co_await store_.refresh());
    co_await core_.wait_for_workers();
    co_return Status();
}

// A shard that cannot be closed does not stop it: that may be the reason for the restore.
async::Task<Status> Restores::swap(ShardId shelved) {
    KVSTORE_CO_TRY_OK(co_await store_.refresh());
    const KeyspaceHandle old = find_by_id(shelved);
    if (old == nullptr || is_aside(old->info().name)) {
        co_return Status();
    }
    // Again if a split has added shards meanwhile.
    for (std::optional<std::uint64_t> layout;
         std::exchange(layout, old->layout()) != old->layout();) {
        if (old->is_quorum()) {
            const Status closed = co_await close_ring(&core_, shelved);
            const quorum::RingHandle ring = core_.view()->metadata.find_ring(shelved);
            KVSTORE_CO_TRY_OK(ring != nullptr && ring->is_closed ? Status() : closed);
        } else {
            static_cast<void>(co_await catalog_.close_shards(old));
        }
        KVSTORE_CO_TRY_OK(co_await store_.refresh());
    }
    KVSTORE_CO_TRY(const ShelfRow row, shelf_row(*core_.view(), shelved));
    const KeyspaceHandle staged = core_.keyspaces().find(row.publication.staged);
    if (old->is_dropped() || staged == nullptr) {
        co_return Status(Code::kConflict, "the keyspaces were changed concurrently");
    }
    const cluster::ClusterView& view = *core_.view();
    metadata::Transaction transaction(view.rows);
    rename_keyspace(view, old->info(), shelved_name(old->info().name, shelved), transaction);
    plan_publication(view, staged->info(), row.publication, old.get(), transaction);
    co_return co_await store_.commit(std::move(transaction), store_.deadline_after());
}

async::Task<Status> Restores::tend_shelf() {
    const std::shared_ptr<const cluster::ClusterView> seen = core_.view();
    Status first;
    for (const auto& [key, value] : seen->rows.with_prefix(kShelfPrefix)) {
        const ShardId shelved(parse_uint64(ByteView(key).substr(kShelfPrefix.size())).value_or(0));
        const Status tended = co_await tend_shelved(shelved);
        first = first.ok() ? tended : first;
    }
    if (core_.is_alone()) {
        KVSTORE_CO_TRY_OK(co_await store_.refresh());
    }
    co_return first;
}

async::Task<Status> Restores::tend_shelved(ShardId shelved) {
    const std::shared_ptr<const cluster::ClusterView> seen = core_.view();
    KVSTORE_CO_TRY(ShelfRow row, shelf_row(*seen, shelved));
    const auto write_row = [&](std::optional<Bytes> value) {
        metadata::Transaction transaction(seen->rows);
        transaction.set(shelf_key(shelved), std::move(value));
        return store_.commit(std::move(transaction), store_.deadline_after());
    };
    const KeyspaceHandle old = find_by_id(shelved);
    const bool is_swapped = old != nullptr && is_aside(old->info().name);
    if (is_swapped && row.drop_at_ms == 0 && !lists(row.seen_by, core_.self())) {
        row.seen_by.push_back(core_.self());
        co_return co_await write_row(encode_fields(row));
    }
    if (!core_.is_alone() && !store_.is_leader()) {
        co_return Status();
    }
    if (old == nullptr) {
        co_return co_await write_row(std::nullopt);
    }
    if (!is_swapped && core_.keyspaces().find(row.publication.staged) != nullptr) {
        co_return co_await swap(shelved);
    }
    const bool is_due = row.drop_at_ms != 0 && core_.now_ms() >= row.drop_at_ms;
    if (is_due && is_swapped) {
        co_return co_await catalog_.drop(CallContext(), old->info().name);
    }
    if (is_due) {
        co_return co_await write_row(std::nullopt);
    }
    const auto has_seen = [&row](const cluster::NodeRecord& node) {
        return !cluster::is_member(node.state) || lists(row.seen_by, node.id);
    };
    if ((row.drop_at_ms != 0) ||
        (is_swapped && !std::ranges::all_of(seen->metadata.nodes, has_seen))) {
        co_return Status();
    }
    KVSTORE_CO_TRY(const bool has_records, co_await reopen_shards(old, store_.deadline_after()));
    row.drop_at_ms = core_.now_ms() + (has_records ? milliseconds(kShelfLife) : 0);
    co_return co_await write_row(encode_fields(row));
}

}  // namespace kvstore::kv
