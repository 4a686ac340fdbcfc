#include "kv/catalog/catalog.h"

#include "base/log.h"
#include "base/parse.h"
#include "cluster/default_factor.h"
#include "cluster/idle_pace.h"
#include "kv/catalog/first_voters.h"
#include "kv/catalog/keyspace_markers.h"
#include "kv/planted_bugs.h"
#include "kv/shard/key_requests.h"
#include "kv/types/keyspace_record.h"
#include "mvcc/internal_operations.h"

namespace kvstore::kv {
namespace {

using cluster::ClusterRecord;
using cluster::ClusterView;
using cluster::NodeRecord;
using cluster::ShardRecord;

using kv::is_outage;

template <typename T>
bool is_outage(const Result<T>& outcome) {
    return is_outage(outcome.status());
}

metadata::UpdateOptions without_refresh() {
    return {.after_write = metadata::AfterWrite::kReturn};
}

// The id behind every shard that has one, for directories of the time before there were records.
ShardId first_free_shard(const ClusterView& view) {
    std::uint64_t next = kFirstUserShard;
    if (const std::optional<Bytes> taken = view.rows.find(kNextShardKey)) {
        next += parse_uint64(*taken).value_or(0);
    }
    for (const ShardRecord& shard : view.metadata.shards) {
        next = std::max(next, shard.id.value() + 1);
    }
    return ShardId(next);
}

// How long a shard has to say whether it was closed.
constexpr Duration kLookPatience = std::chrono::seconds(1);

static_assert(mvcc::kClosingHistoryMs > static_cast<std::uint64_t>(kHistoryMax.count()));

void apply_change(const KeyspaceChange& change, KeyspaceOptions& options) {
    options.history = change.history.value_or(options.history);
    options.replication_factor = change.replication_factor.value_or(options.replication_factor);
    options.quorum = change.quorum.over(options.quorum);
    options.cache = change.applied_to(options.cache);
    options.compression = change.compression.value_or(options.compression);
    options.splits = change.splits.value_or(options.splits);
    options.database = change.database.value_or(options.database);
    options.serves_etcd = change.serves_etcd.value_or(options.serves_etcd);
}

// Partitions get their new replicas, R and W by moves.
Status change_ring(metadata::Transaction& transaction,
                   quorum::Ring ring,
                   const KeyspaceInfo& info) {
    if (info.options.quorum.slices != ring.settings.slices ||
        info.options.quorum.virtual_nodes != ring.settings.virtual_nodes) {
        return {Code::kInvalidArgument,
                "slices and virtual_nodes cannot be changed after a keyspace is created"};
    }
    ring.epoch = ring.epoch.next();
    ring.factor = info.options.replication_factor;
    ring.settings = info.options.quorum;
    transaction.set(quorum::ring_key(ring.keyspace), quorum::encode_ring(ring));
    return {};
}

// Whether nobody can take a write to the shard, going by what came of closing it.
bool is_over(const Status& closed) {
    // Closed before; or damaged on every node that has it.
    return closed.ok() || closed.code() == Code::kNotFound || closed.code() == Code::kCorruption;
}

}  // namespace

Catalog::Catalog(ShardClient& reader,
                 Reads& reads,
                 Writes& writes,
                 Callback<void()> on_change,
                 ReshardNotices::Drain drain)
    : core_(reader.core()),
      reader_(reader),
      reads_(reads),
      writes_(writes),
      worker_(core_.env()),
      store_(reader, reads, writes),
      follower_(core_, store_, reader.proposer().admission(), worker_, std::move(on_change)),
      reconciler_(core_, store_),
      resharder_(reader, store_, reconciler_, follower_, worker_, std::move(drain)),
      changes_(core_.env().scheduler, 1) {}

async::Task<void> Catalog::stop() {
    co_await resharder_.stop();
    co_await worker_.stop();
}

// ---- starting ----

async::Task<Status> Catalog::load() {
    replication::Host& host = core_.host();
    KVSTORE_CO_TRY_OK(reconciler_.check_none_missing());
    if (core_.is_alone() && host.find_group(kSystemShard) == nullptr) {
        if (!host.shards().empty() || !core_.options().is_new) {
            co_return Status(Code::kCorruption,
                             "the system shard (shards/1) is missing, but the data directory is "
                             "not empty; put the directory back (is its volume mounted?), or "
                             "restore the data directory from a backup");
        }
        replication::ShardDescription description;
        description.id = kSystemShard;
        description.engine = replication::EngineKind::kMemory;
        description.keyspace = "system";
        const auto created = co_await host.create_shard(std::move(description));
        KVSTORE_CO_TRY_OK(created.status());
    }
    core_.directory().add_listener([this](const ClusterView& newest) { follower_.follow(newest); });
    if (std::optional<metadata::SystemRows> rows = store_.read_local(core_.directory().version())) {
        KVSTORE_CO_TRY_OK(core_.directory().update(*std::move(rows)));
    }
    KVSTORE_CO_TRY_OK(follower_.apply(*core_.view()));
    KVSTORE_CO_TRY_OK(reconciler_.check_not_lost());
    if (core_.is_alone() && !core_.view()->metadata.cluster.has_value()) {
        NodeRecord self;
        self.id = core_.self();
        self.name = "node" + std::to_string(self.id.value());
        self.protocol_version = core_.options().level.value();
        self.state = cluster::NodeState::kActive;
        std::vector<NodeRecord> nodes{self};
        std::vector<NodeId> voters{self.id};
        KVSTORE_CO_TRY_OK(co_await write_first_records(std::move(nodes), std::move(voters)));
    }
    KVSTORE_CO_TRY_OK(co_await reconciler_.reconcile());
    KVSTORE_CO_TRY_OK(reconciler_.check_none_missing());
    follower_.start_ring_loop();
    resharder_.start();
    if (!core_.is_alone()) {
        worker_.spawn(reconcile_loop());
        co_return Status();
    }
    const auto created = co_await ensure("default");
    co_return created.status();
}

async::Task<Status> Catalog::bootstrap(std::vector<NodeRecord> nodes, std::vector<NodeId> voters) {
    const Status written = co_await write_first_records(std::move(nodes), std::move(voters));
    if (!written.ok() && written.code() != Code::kAlreadyExists) {
        co_return written;
    }
    // The node that wrote them may have died before it created `default`.
    const auto created = co_await ensure("default");
    co_return created.status();
}

async::Task<Status> Catalog::write_first_records(std::vector<NodeRecord> nodes,
                                                 std::vector<NodeId> voters) {
    KVSTORE_CO_TRY_OK(co_await store_.refresh());
    if (core_.view()->metadata.cluster.has_value()) {
        co_return Status(Code::kAlreadyExists, "the cluster is already bootstrapped");
    }
    metadata::Transaction transaction(core_.view()->rows);
    ClusterRecord record;
    record.cluster_id = core_.options().cluster_id;
    record.replace_after = core_.options().replace_after;
    record.next_shard_id = first_free_shard(*core_.view());
    record.format_version = core_.options().level.value();
    for (const NodeRecord& node : nodes) {
        record.next_node_id = std::max(record.next_node_id, NodeId(node.id.value() + 1));
        transaction.insert(cluster::node_key(node.id), cluster::encode_node(node));
    }
    KeyspaceInfo system = store_.keyspace()->info();
    system.options.history = Duration(0);
    const ShardRecord system_record = shard_record(system, kFounded, voters);
    transaction.insert(cluster::shard_key(kSystemShard), cluster::encode_shard(system_record));
    // Keyspaces of the time before shards had records: their only replica is here.
    for (const auto& [name, keyspace] : core_.keyspaces().by_name()) {
        const ShardRecord shard = shard_record(keyspace->info(), kFounded, voters);
        transaction.insert(cluster::shard_key(shard.id), cluster::encode_shard(shard));
    }
    transaction.insert(cluster::kClusterKey, cluster::encode_cluster(record));
    KVSTORE_CO_TRY_OK(co_await store_.commit(std::move(transaction), store_.deadline_after()));
    co_return co_await store_.refresh();
}

async::Task<void> Catalog::reconcile_loop() {
    constexpr Duration kReconcileInterval = std::chrono::milliseconds(200);
    cluster::IdlePace pace;
    MapVersion version;
    while (!worker_.is_stopping()) {
        co_await worker_.sleep(kReconcileInterval);
        if (worker_.is_stopping()) {
            break;
        }
        if (std::exchange(version, core_.view()->rows.version) != version) {
            pace.note_change();
        }
        if (!pace.is_due(core_.view()->map->shards().size())) {
            continue;
        }
        const Status done = co_await reconciler_.reconcile();
        if (!done.ok()) {
            log_error("cannot reconcile this node's replicas with the catalog",
                      {{"reason", done.to_string()}});
        }
        co_await reconciler_.end_founding();
        co_await finish_drops();
    }
}

// ---- the newest records ----

async::Task<Result<KeyspaceHandle>> Catalog::find_newest(std::string name,
                                                         async::Deadline deadline) {
    KeyspaceHandle known = core_.keyspaces().find(name);
    if (!core_.is_alone()) {
        CallContext context{.deadline = deadline};
        const auto row = co_await reads_.get(
            std::move(context), store_.keyspace(), keyspace_key(name), Revision());
        KVSTORE_CO_TRY_OK(row.status());
        if (!row->has_value()) {
            co_return Status(Code::kNotFound, "no keyspace '" + name + "'");
        }
        KVSTORE_CO_TRY(const KeyspaceInfo newest, decode_keyspace(name, (*row)->value));
        known = core_.keyspaces().find(name);
        if (known == nullptr || known->info().shard != newest.shard) {
            KVSTORE_CO_TRY_OK(co_await store_.refresh());
            known = core_.keyspaces().find(name);
        }
    }
    if (known == nullptr) {
        co_return Status(Code::kNotFound, "no keyspace '" + name + "'");
    }
    co_return known;
}

async::Task<Status> Catalog::refresh(async::Deadline deadline) {
    if (core_.is_alone()) {
        co_return Status();
    }
    const Inside inside = core_.enter();
    KVSTORE_CO_TRY_OK(inside.status());
    co_return co_await store_.refresh(deadline);
}

async::Task<Result<KeyspaceHandle>> Catalog::ensure(std::string name) {
    if (KeyspaceHandle known = core_.keyspaces().find(name)) {
        co_return known;
    }
    KVSTORE_CO_TRY_OK(check_keyspace_name(name));
    KeyspaceOptions options = name == "default"
                                  ? core_.options().defaults
                                  : defaults_for(core_.options(), Replication::kStrong);
    options.splits = options.splits && options.can_split() && core_.level() >= mvcc::kSplitLevel;
    auto work = create_now(name, options, std::vector<Bytes>());
    auto created = co_await in_turn(name, std::move(work), async::Deadline::never());
    // Another call may have created it while this one waited for its turn.
    if (created.status().code() == Code::kAlreadyExists &&
        core_.keyspaces().find(name) != nullptr) {
        co_return core_.keyspaces().find(name);
    }
    co_return created;
}

// ---- changes, one at a time ----

template <typename T>
async::Task<T> Catalog::in_turn(std::string name, async::Task<T> work, async::Deadline deadline) {
    const Inside inside(worker_.gate());
    KVSTORE_CO_TRY_OK(inside.status());
    const std::uint64_t outages = outage_count_;
    const std::uint64_t number = ++asked_count_;
    co_await changes_.acquire();
    std::erase_if(found_down_, [number](const auto& entry) { return entry.second < number; });
    T outcome = Status(Code::kDeadlineExceeded, "the deadline has passed; nothing was done");
    // Or each change in the queue would wait for a majority by itself, and hold up a stop.
    if (outage_count_ != outages || worker_.is_stopping()) {
        outcome = Status(Code::kUnavailable,
                         "the keyspace catalog cannot be changed now; nothing was done");
    } else if (found_down_.contains(name)) {
        outcome =
            Status(Code::kUnavailable, "the keyspace cannot be reached now; nothing was done");
    } else if (!deadline.has_passed(core_.env().clock.now())) {
        const std::uint64_t misses = store_.miss_count();
        outcome = co_await std::move(work);
        outage_count_ += is_outage(outcome) && store_.miss_count() != misses ? 1U : 0U;
        if (is_outage(outcome)) {
            found_down_[name] = asked_count_;
        }
    }
    changes_.release();
    co_return outcome;
}

async::Task<Result<KeyspaceHandle>> Catalog::create(CallContext context,
                                                    std::string name,
                                                    KeyspaceOptions options,
                                                    std::vector<Bytes> split_at) {
    KVSTORE_CO_TRY_OK(check_keyspace_name(name));
    auto work = create_now(name, options, std::move(split_at));
    auto created = co_await in_turn(std::move(name), std::move(work), context.deadline);
    co_await core_.wait_for_workers();
    co_return created;
}

async::Task<Result<KeyspaceHandle>> Catalog::create_aside(std::string name,
                                                          KeyspaceOptions options,
                                                          std::vector<Bytes> split_at) {
    KVSTORE_ASSERT(is_aside(name));
    options.serves_etcd = false;
    options.database = 0;
    auto work = create_now(name, options, std::move(split_at));
    return in_turn(std::move(name), std::move(work), {});
}

async::Task<Result<KeyspaceInfo>> Catalog::change(CallContext context,
                                                  std::string name,
                                                  KeyspaceChange change) {
    auto work = change_now(name, change);
    auto changed = co_await in_turn(std::move(name), std::move(work), context.deadline);
    co_await core_.wait_for_workers();
    co_return changed;
}

async::Task<Status> Catalog::drop(CallContext context, std::string name) {
    KVSTORE_CO_TRY_OK(
        check_is_not_linked(metadata::Transaction(core_.view()->rows), name, "cannot be dropped"));
    auto work = drop_now(name, ShardId());
    Status dropped = co_await in_turn(std::move(name), std::move(work), context.deadline);
    co_await core_.wait_for_workers();
    co_return dropped;
}

async::Task<Status> Catalog::ensure_etcd_keyspace(async::Deadline deadline) {
    auto work = ensure_etcd_keyspace_now();
    Status ensured = co_await in_turn(std::string(kEtcdKeyspaceName), std::move(work), deadline);
    co_await core_.wait_for_workers();
    co_return ensured;
}

// ---- creating and changing ----

async::Task<Result<KeyspaceHandle>> Catalog::create_now(std::string name,
                                                        KeyspaceOptions options,
                                                        std::vector<Bytes> split_at) {
    KVSTORE_CO_TRY_OK(prepare_quorum(options, split_at, core_.level()));
    if (options.serves_etcd) {
        const KeyspaceInfo wanted{.name = name, .options = options, .shard = {}};
        KVSTORE_CO_TRY_OK(check_may_serve_etcd(wanted, split_at.size() + 1, core_.level()));
    }
    KVSTORE_CO_TRY_OK(check_options(with_default_factor(options, core_.level()), core_.level()));
    // A restore has as many shards as splits had made.
    KVSTORE_CO_TRY_OK(is_aside(name) ? Status() : check_split_points(split_at, core_.limits()));
    const std::size_t count = split_at.size() + 1;
    KeyspaceInfo info{.name = name,
                      .options = options,
                      .shard = {},
                      .first_shard_count = options.splits ? count : 0};
    metadata::AsyncEdit take_ids = [&](metadata::Transaction* transaction) {
        return take_shard_ids(transaction, &info, count);
    };
    KVSTORE_CO_TRY_OK(co_await store_.update(std::move(take_ids), without_refresh()));
    auto recording = options.replication == Replication::kQuorum
                         ? create_ring(std::move(info))
                         : create_shards(std::move(info), std::move(split_at));
    KVSTORE_CO_TRY_OK(co_await std::move(recording));
    const Status refreshed = co_await store_.refresh();
    if (refreshed.ok()) {
        (void)co_await reconciler_.reconcile();
    }
    KeyspaceHandle handle = core_.keyspaces().find(name);
    if (handle == nullptr) {
        co_return Status(
            Code::kUnavailable,
            Effect::kUnknown,
            "keyspace '" + name + "' was created, but is not visible on this node yet");
    }
    co_return handle;
}

Status Catalog::check_may_add(const std::string& name) const {
    if (core_.keyspaces().find(name) != nullptr) {
        return {Code::kAlreadyExists, "keyspace '" + name + "' already exists"};
    }
    const std::size_t count_max = core_.limits().keyspace_count_max;
    if (core_.keyspaces().by_name().size() >= count_max) {
        return {
            Code::kOverloaded,
            "the cluster already has the maximum of " + std::to_string(count_max) + " keyspaces"};
    }
    return {};
}

// They are taken by a write of their own, so that no later shard gets the id of one whose creation
// failed half way.
async::Task<Status> Catalog::take_shard_ids(metadata::Transaction* transaction,
                                            KeyspaceInfo* info,
                                            std::size_t count) {
    if (const KeyspaceHandle known = core_.keyspaces().find(info->name)) {
        const bool is_going = co_await is_being_dropped(known);
        if (!is_going) {
            co_return Status(Code::kAlreadyExists, "keyspace '" + info->name + "' already exists");
        }
        KVSTORE_CO_TRY_OK(co_await drop_now(info->name, known->info().shard));
        transaction->mark_stale();
        co_return Status();
    }
    KVSTORE_CO_TRY_OK(check_may_add(info->name));
    std::optional<ClusterRecord> record = core_.view()->metadata.cluster;
    if (!record) {
        co_return Status(Code::kUnavailable, "the cluster is being formed");
    }
    info->shard = std::exchange(record->next_shard_id, record->next_shard_id.plus(count));
    cluster::store_record(*transaction, *record);
    co_return Status();
}

// After an error with no effect, nothing is left of it.
async::Task<Status> Catalog::create_shards(KeyspaceInfo info, std::vector<Bytes> split_at) {
    const Level level = core_.level();
    const bool marks_factor =
        info.options.replication_factor == 0 && level >= cluster::kDefaultFactorLevel;
    info.options = with_default_factor(info.options, level);
    const std::size_t count = split_at.size() + 1;
    const std::vector<std::vector<NodeId>> voters =
        choose_voters(core_, info.options.replication_factor, count);
    const std::vector<NodeId> here{core_.self()};
    std::vector<ShardRecord> shards;
    std::vector<ShardRecord> only_here;
    for (std::size_t i = 0; i < count; ++i) {
        ShardRecord shard = shard_record(info, voters[i] == here ? kFounded : kFounding, voters[i]);
        shard.id = info.shard.plus(i);
        shard.range_start = i == 0 ? Bytes() : split_at[i - 1];
        shard.range_end = i + 1 == count ? Bytes() : split_at[i];
        shards.push_back(shard);
        if (voters[i] == here) {
            only_here.push_back(std::move(shard));
        }
    }
    metadata::Edit edit = [&](metadata::Transaction& transaction) -> Status {
        KVSTORE_TRY_OK(check_may_add(info.name));
        KVSTORE_TRY_OK(record_database(transaction, level, info));
        if (info.options.serves_etcd) {
            KVSTORE_TRY_OK(check_etcd_keyspace(info, count));
            transaction.set(kEtcdKey, info.name);
        }
        const Bytes factor = std::to_string(info.options.replication_factor);
        transaction.set(cluster::default_factor_key(info.name),
                        marks_factor ? std::optional(factor) : std::nullopt);
        transaction.insert(keyspace_key(info.name), encode_keyspace(info));
        for (const ShardRecord& shard : shards) {
            transaction.insert(cluster::shard_key(shard.id), cluster::encode_shard(shard));
        }
        return {};
    };
    // A refusal should come before any replica is created.
    metadata::Transaction trial(core_.view()->rows);
    KVSTORE_CO_TRY_OK(edit(trial));
    auto recording = store_.update(std::move(edit), without_refresh());
    co_return co_await reconciler_.create_and_record(std::move(only_here), std::move(recording));
}

async::Task<Result<KeyspaceInfo>> Catalog::change_now(std::string name, KeyspaceChange change) {
    KeyspaceInfo info{.name = std::move(name), .options = {}, .shard = {}};
    bool has_configured = false;
    metadata::AsyncEdit edit = [&](metadata::Transaction* transaction) {
        return plan_change(transaction, &change, &info, &has_configured);
    };
    const Status changed = co_await store_.update(std::move(edit));
    KVSTORE_CO_TRY_OK(has_configured ? changed.with_unknown_effect() : changed);
    co_return info;
}

async::Task<Status> Catalog::plan_change(metadata::Transaction* transaction,
                                         const KeyspaceChange* change,
                                         KeyspaceInfo* info,
                                         bool* has_configured) {
    const std::shared_ptr<const ClusterView> view = core_.view();
    const std::string name = info->name;
    const KeyspaceHandle handle = core_.keyspaces().find(name);
    const std::optional<Bytes> stored = transaction->find(keyspace_key(name));
    if (handle == nullptr || !stored.has_value()) {
        co_return Status(Code::kNotFound, "no keyspace '" + name + "'");
    }
    *info = handle->info();
    // With history, a delete of all keys leaves rows that each replica sweeps at its own speed, and
    // the replicas could then disagree about a loaded record.
    if (is_aside(name) && !is_shelved(*view, info->shard) &&
        change->history.value_or(Duration()) != Duration()) {
        co_return Status(
            Code::kInvalidArgument,
            "keyspace '" + name + "' is being restored; change its history after the restore");
    }
    const bool served_etcd = info->options.serves_etcd;
    apply_change(*change, info->options);
    if (info->options.splits && !handle->may_have_split()) {
        info->first_shard_count = handle->shards().size();
    }
    if (change->replication_factor) {
        transaction->set(cluster::default_factor_key(name), std::nullopt);
    }
    if (info->options.history == Duration() || info->options.cache.is_on() ||
        info->options.serves_etcd) {
        KVSTORE_CO_TRY_OK(check_is_not_linked(
            *transaction, name, "needs history and cannot be a cache or serve etcd"));
    }
    if (info->options.serves_etcd) {
        KVSTORE_CO_TRY_OK(check_etcd_keyspace(*info, handle->shards().size()));
        transaction->set(kEtcdKey, name);
    } else if (served_etcd) {
        transaction->set(kEtcdKey, std::nullopt);
    }
    KVSTORE_CO_TRY_OK(check_options(info->options, view->level()));
    KVSTORE_CO_TRY_OK(record_database(*transaction, view->level(), *info));
    KVSTORE_CO_TRY(Bytes record, change_keyspace_record(*stored, *info));
    // The shards may keep another history than the record says, so even a repeat changes something.
    transaction->rewrite(
        keyspace_key(name),
        planted_bug(bugs::kKvForgetsLaterFields) ? encode_keyspace(*info) : std::move(record));
    if (const quorum::RingHandle ring = view->metadata.find_ring(info->shard)) {
        co_return change_ring(*transaction, *ring, *info);
    }
    if (!change->history) {
        co_return Status();
    }
    // The shards first: they act on it, and doing it twice does no harm.
    const Status configured = co_await configure(handle, info->options.history);
    if (configured.code() == Code::kConflict) {
        transaction->mark_stale();
    }
    KVSTORE_CO_TRY_OK(configured);
    *has_configured = true;
    KVSTORE_CO_TRY_OK(co_await store_.refresh());
    follower_.follow(*core_.view());
    // By the newest records, since the controller may have changed some of them meanwhile.
    for (ShardRecord shard : core_.view()->map->shards(name)) {
        transaction->require(cluster::shard_key(shard.id), cluster::encode_shard(shard));
        shard.history_ms = milliseconds(info->options.history);
        cluster::store_record(*transaction, shard);
    }
    co_return Status();
}

async::Task<Status> Catalog::configure(KeyspaceHandle keyspace, Duration history) {
    const std::uint64_t layout = keyspace->layout();
    const std::vector<ShardHandle> shards = keyspace->shards();
    for (std::size_t at = 0; at < shards.size(); ++at) {
        const mvcc::Command command{
            .operations = {mvcc::set_history(shards[at]->range_start(), milliseconds(history))}};
        const auto executed = co_await writes_.execute(CallContext(), keyspace, &command);
        if (!executed.ok()) {
            co_return at == 0 ? executed.status() : executed.status().with_unknown_effect();
        }
        const Code code = executed->operations.front().code;
        if (code != Code::kOk) {
            co_return Status(code, "the shard refused the new history setting");
        }
    }
    if (!keyspace->may_have_split()) {
        co_return Status();
    }
    // A parent that misses this only keeps its history for the old time.
    const mvcc::Command for_parents{.operations = {mvcc::set_history({}, milliseconds(history))}};
    for (const ShardHandle& parent : keyspace->closed_shards()) {
        reader_.proposer().propose_own(parent->id(), for_parents, store_.deadline_after());
    }
    // Children inherit the setting that their parent had at its close.
    const Status settled = co_await resharder_.wait_for_layout(keyspace, layout);
    co_return settled.ok() || settled.code() == Code::kConflict ? settled
                                                                : settled.with_unknown_effect();
}

async::Task<Status> Catalog::create_ring(KeyspaceInfo info) {
    const auto ring = std::make_shared<const quorum::Ring>(plan_first_ring(core_, info));
    metadata::Edit edit = [&](metadata::Transaction& transaction) -> Status {
        KVSTORE_TRY_OK(check_may_add(info.name));
        transaction.insert(keyspace_key(info.name), encode_keyspace(info));
        transaction.insert(quorum::ring_key(info.shard), quorum::encode_ring(*ring));
        return record_database(transaction, core_.level(), info);
    };
    KVSTORE_CO_TRY_OK(co_await store_.update(std::move(edit)));
    // It exists either way. After this, every node that answers knows it over a crash.
    static_cast<void>(co_await spread_ring(&core_, ring));
    co_return Status();
}

// ---- dropping ----

bool Catalog::is_closed(const Keyspace& keyspace) const {
    if (const quorum::RingHandle ring = core_.view()->metadata.find_ring(keyspace.info().shard)) {
        return ring->is_closed && !is_shelved(*core_.view(), ring->keyspace);
    }
    const bool has_closed_shard =
        std::ranges::any_of(keyspace.shards(), [](const ShardHandle& shard) {
            return shard->group().has_replica() && shard->group().facts().is_closed();
        });
    return has_closed_shard && !is_shelved(*core_.view(), keyspace.info().shard);
}

async::Task<bool> Catalog::is_being_dropped(KeyspaceHandle keyspace) {
    if (keyspace->is_quorum()) {
        co_return is_closed(*keyspace);
    }
    if (core_.is_alone()) {
        co_return false;  // a drop closes nothing
    }
    if (keyspace->is_dropped() || is_closed(*keyspace)) {
        co_return true;
    }
    const CallContext context{.deadline = core_.deadline_after(kLookPatience)};
    const GetKey any_key;
    const auto read = co_await reader_.read(context, keyspace->shards().front(), any_key);
    co_return read.status().code() == Code::kNotFound;
}

async::Task<std::vector<ShardRecord>> Catalog::close_shards(KeyspaceHandle keyspace) {
    const auto known = core_.view()->map->shards(keyspace->info().name);
    const std::vector<ShardRecord> shards(known.begin(), known.end());
    std::vector<mvcc::Operation> operations;
    operations.reserve(shards.size());
    for (const ShardRecord& shard : shards) {
        operations.push_back(mvcc::set_history(shard.range_start, mvcc::kClosingHistoryMs));
    }
    const CallContext context{.deadline = store_.deadline_after()};
    const auto closed =
        co_await writes_.execute_batch_in(&context, std::move(keyspace), &operations);
    std::vector<ShardRecord> open;
    for (std::size_t i = 0; i < shards.size(); ++i) {
        const Status status = closed.ok() ? closed->operations[i].status() : closed.status();
        if (!is_over(status)) {
            log_warning("a shard of a dropped keyspace could not be closed",
                        {{"shard", shards[i].id.value()}, {"reason", status.to_string()}});
            open.push_back(shards[i]);
        }
    }
    co_return open;
}

// What the attempts of one drop share.
struct Catalog::Drop {
    std::string name;
    ShardId begun;
    bool is_first_attempt = true;
    std::optional<KeyspaceInfo> quorum_keyspace{};
    std::optional<std::uint64_t> closed_layout{};
    std::vector<ShardRecord> open{};  // could not be closed
};

async::Task<Status> Catalog::drop_now(std::string name, ShardId begun) {
    if (name == "default") {
        co_return Status(Code::kInvalidArgument, "keyspace 'default' cannot be dropped");
    }
    Drop drop{.name = name, .begun = begun};
    metadata::AsyncEdit edit = [&](metadata::Transaction* transaction) {
        return plan_drop(transaction, &drop);
    };
    const Status dropped = co_await store_.update(std::move(edit), without_refresh());
    KVSTORE_CO_TRY_OK(drop.closed_layout ? dropped.with_unknown_effect() : dropped);
    if (drop.quorum_keyspace) {
        co_return co_await drop_ring(*drop.quorum_keyspace);
    }
    const Status refreshed = co_await store_.refresh();
    if (refreshed.ok()) {
        (void)co_await reconciler_.reconcile();
    }
    co_return check_closed(name, drop.open);
}

async::Task<Status> Catalog::plan_drop(metadata::Transaction* transaction, Drop* drop) {
    const std::string name = drop->name;
    const KeyspaceHandle known = core_.keyspaces().find(name);
    const bool is_there = transaction->find(keyspace_key(name)) && known != nullptr;
    if (drop->begun != ShardId() && (!is_there || known->info().shard != drop->begun)) {
        co_return Status();  // another node has finished it
    }
    if (!is_there) {
        co_return Status(Code::kNotFound, "no keyspace '" + name + "'");
    }
    // By older records, the closing of a keyspace that a restore replaces looks like a drop.
    if (std::exchange(drop->is_first_attempt, false) && drop->begun != ShardId() &&
        is_shelved(*core_.view(), drop->begun)) {
        co_return Status(Code::kUnavailable, "keyspace '" + name + "' is being restored");
    }
    if (known->is_quorum()) {
        drop->quorum_keyspace = known->info();
        co_return Status();
    }
    drop->begun = known->info().shard;
    transaction->set(keyspace_key(name), std::nullopt);
    transaction->set(tables_key(drop->begun), std::nullopt);
    forget_markers(*transaction, name);
    for (const ShardRecord& shard : core_.view()->map->all_shards(name)) {
        transaction->set(cluster::shard_key(shard.id), std::nullopt);
    }
    // The write fails if a split has added shards since, and those are closed next time.
    if (!core_.is_alone() &&
        std::exchange(drop->closed_layout, known->layout()) != known->layout()) {
        drop->open = co_await close_shards(known);
    }
    co_return Status();
}

// A node that dies after the closing leaves the rest to finish_drops(), or to the next creation.
async::Task<Status> Catalog::drop_ring(KeyspaceInfo info) {
    const Status closed = co_await close_ring(&core_, info.shard);
    const quorum::RingHandle ring = core_.view()->metadata.find_ring(info.shard);
    if (ring == nullptr || !ring->is_closed) {
        co_return ring == nullptr ? Status() : closed;
    }
    metadata::Edit edit = [this, &info](metadata::Transaction& transaction) {
        const KeyspaceHandle known = core_.keyspaces().find(info.name);
        if (known != nullptr && known->info().shard == info.shard) {
            transaction.set(keyspace_key(info.name), std::nullopt);
            transaction.set(quorum::ring_key(info.shard), std::nullopt);
            forget_markers(transaction, info.name);
        }
        return Status();
    };
    const Status written = co_await store_.update(std::move(edit));
    co_return written.ok() ? closed : written.with_unknown_effect();
}

// Of shards that could not be closed. One whose only replica was here is gone with that.
Status Catalog::check_closed(const std::string& name, const std::vector<ShardRecord>& open) const {
    const std::vector<NodeId> here{core_.self()};
    for (const ShardRecord& shard : open) {
        if (shard.voters != here || reconciler_.is_here(shard.id)) {
            return {Code::kUnavailable,
                    Effect::kUnknown,
                    "keyspace '" + name + "' is deleted, but shard " +
                        std::to_string(shard.id.value()) +
                        " did not respond; an isolated node may accept writes to it until it "
                        "reconnects, and those writes will be lost"};
        }
    }
    return {};
}

// Goes on with the drops that another node began, or this one before it was started again.
async::Task<void> Catalog::finish_drops() {
    std::vector<KeyspaceInfo> closed;
    for (const auto& [name, keyspace] : core_.keyspaces().by_name()) {
        if (is_closed(*keyspace)) {
            closed.push_back(keyspace->info());
        }
    }
    for (const KeyspaceInfo& info : closed) {
        auto work = drop_now(info.name, info.shard);
        const Status dropped =
            co_await in_turn(info.name, std::move(work), async::Deadline::never());
        if (!dropped.ok() && !worker_.is_stopping()) {
            log_warning("cannot finish an interrupted keyspace drop; retrying",
                        {{"keyspace", info.name}, {"reason", dropped.to_string()}});
        }
    }
}

}  // namespace kvstore::kv
