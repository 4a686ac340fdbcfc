#include "kv/catalog/resharder.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "base/landmark.h"
#include "base/log.h"
#include "kv/catalog/split_keys.h"
#include "kv/planted_bugs.h"
#include "kv/shard/retention.h"
#include "kv/types/keyspace_record.h"

namespace kvstore::kv {

namespace {

using cluster::ClusterView;
using cluster::Resharding;
using cluster::ReshardRequest;
using cluster::ShardRecord;

constexpr Duration kPollInterval = std::chrono::milliseconds(500);
// Between two looks, however often the map changes.
constexpr Duration kLookPause = std::chrono::milliseconds(10);
// How long another node has to finish a split or merge that it has begun.
constexpr Duration kClosedTimeout = std::chrono::milliseconds(500);
constexpr Duration kAnnouncedTimeout = std::chrono::seconds(5);
// After this, a child's missing replica is reported as the reason why it does not split or merge.
constexpr Duration kFoundingTimeout = std::chrono::seconds(10);
// A shard seems larger than it is from a flush until the compaction that follows.
constexpr Duration kLargeTimeMin = std::chrono::seconds(5);
// Expiry times are of the shard's clock, and a merge keeps them.
constexpr std::int64_t kClockDistanceMsMax = 100;

constexpr std::string_view kNoSpareCore =
    "the keyspace has as many busy shards as the cluster has cores; add cores or nodes";

cluster::KeyspaceSize size_of(const ClusterView& view, const Keyspace& keyspace) {
    cluster::KeyspaceSize size{
        .node_count = static_cast<std::size_t>(std::ranges::count(
            view.metadata.nodes, cluster::NodeState::kActive, &cluster::NodeRecord::state))};
    for (const ShardRecord& shard : view.map->shards(keyspace.info().name)) {
        size.bytes += shard.resharding.bytes;
        size.busy_count += shard.resharding.load != 0 ? 1U : 0U;
    }
    return size;
}

bool is_being_made_from(const ShardRecord& child, ShardId parent) {
    const auto& parents = child.resharding.parents;
    return child.epoch == kFounding &&
           std::ranges::find(parents, parent, &cluster::ShardParent::id) != parents.end();
}

async::Task<Status> refusal(std::string why) {
    co_return Status(Code::kOutOfRange, std::move(why));
}

}  // namespace

Resharder::Resharder(ShardClient& reader,
                     SystemStore& store,
                     Reconciler& reconciler,
                     Follower& follower,
                     env::Worker& worker,
                     ReshardNotices::Drain drain)
    : core_(reader.core()),
      reader_(reader),
      store_(store),
      reconciler_(reconciler),
      worker_(worker),
      notices_(core_, store, reconciler, follower, std::move(drain)),
      steps_(reader, store, notices_) {}

void Resharder::start() {
    notices_.start();
    core_.directory().add_listener([this](const ClusterView& /*newest*/) { wake_if_needed(); });
    wake_if_needed();
}

async::Task<void> Resharder::stop() {
    worker_.request_stop();
    co_await notices_.stop();
}

void Resharder::wake_if_needed() {
    worker_.wake();
    const auto splits = [](const auto& named) {
        return named.second->may_have_split();
    };
    if (!is_running_ && !worker_.is_stopping() &&
        std::ranges::any_of(core_.keyspaces().by_name(), splits)) {
        is_running_ = true;
        worker_.spawn(run());
    }
}

async::Task<void> Resharder::run() {
    const auto space = co_await core_.env().disk.space();
    volume_bytes_ = space.ok() ? space->total : 0;
    while (!worker_.is_stopping()) {
        co_await worker_.sleep(kLookPause);
        co_await worker_.wait(Duration());  // this round serves all earlier wake-ups
        if (core_.is_alone() && !worker_.is_stopping()) {
            // Nothing else retries these on such a node.
            static_cast<void>(co_await notices_.follow());
            co_await reconciler_.end_founding();
            static_cast<void>(co_await store_.refresh());
        }
        if (worker_.is_stopping()) {
            break;
        }
        if (core_.is_open() && !core_.is_refusing()) {
            look();
        }
        co_await worker_.wait(kPollInterval);
    }
}

void Resharder::look() {
    const std::shared_ptr<const ClusterView> view = core_.view();
    const MonotonicTime now = core_.env().clock.now();
    std::erase_if(watched_, [this](const auto& entry) {
        return !core_.host().standing(entry.first).is_here;
    });
    const std::vector<Replica> replicas = core_.host().statistics();
    std::map<std::string_view, cluster::KeyspaceSize> sizes;
    std::vector<Local> all;
    for (const Replica& replica : replicas) {
        const ShardRecord* const record = view->map->find(replica.description.id);
        const KeyspaceHandle keyspace =
            record != nullptr ? core_.keyspaces().find(record->keyspace) : nullptr;
        if (keyspace == nullptr || !keyspace->may_have_split() || !replica.health.ok()) {
            continue;
        }
        const cluster::Activity::Counts counts{.at = now,
                                               .revision = replica.state.revision,
                                               .reads = replica.read_count,
                                               .other_reads = replica.other_read_count};
        Watched& watched =
            watched_
                .try_emplace(record->id,
                             Watched{.activity = cluster::Activity(counts), .small_at = now})
                .first->second;
        watched.activity.note(core_.options().sizing, counts);
        // Until the trim, the files also hold the sibling's rows.
        watched.bytes =
            replica.engine.has_foreign_rows ? record->resharding.bytes : replica.engine.data_bytes;
        watched.row_count = replica.state.record_count();
        watched.closed_bytes = replica.state.is_superseded ? replica.engine.disk_bytes : 0;
        watched.clock_ahead_ms = replica.state.clock_ahead_ms;
        const std::uint64_t announcement = record->resharding.is_closing()
                                               ? record->resharding.announcement
                                               : replica.state.announcement;
        if (std::exchange(watched.announcement, announcement) != announcement) {
            watched.announced_at = now;
        }
        if (!replica.state.is_closed()) {
            if (!sizes.contains(record->keyspace)) {
                sizes.emplace(record->keyspace, size_of(*view, *keyspace));
            }
            if (watched.bytes <=
                split_threshold(core_.options().sizing, sizes.at(record->keyspace))) {
                watched.small_at = now;
            }
            all.push_back({.record = *record,
                           .replica = replica,
                           .keyspace = *keyspace,
                           .size = sizes.at(record->keyspace),
                           .watched = watched});
        }
    }
    const std::optional<ShardId> on_wrong_core = find_shard_on_wrong_core(all);
    for (const Local& local : all) {
        const ShardRecord& record = local.record;
        // First, so that the children of a split by load inherit it.
        const bool is_open = !record.resharding.is_closed() && local.watched.announcement == 0 &&
                             lists(record.voters, core_.self()) && !is_aside(record.keyspace);
        if (is_open) {
            record_load(local);
        }
        if (local.replica.leader == core_.self() && !busy_.contains(record.id)) {
            tend(local);
        }
        if (is_open) {
            ask_for_relief(local, record.id == on_wrong_core);
        }
    }
}

void Resharder::tend(const Local& local) {
    const ShardRecord& record = local.record;
    if (record.resharding.is_closed()) {
        if (may_retire(local)) {
            start_job({record.id}, retire(record));
        }
    } else if (local.watched.announcement != 0) {
        if (needs_recovery(local)) {
            start_job({record.id}, steps_.recover(record, local.watched.announcement));
        }
    } else if (!is_aside(record.keyspace)) {
        const bool may_begin = local.keyspace.info().options.splits && may_reshard(record);
        if (!may_begin || (!tend_split(local) && !tend_merge(local))) {
            update_record(local);
        }
    }
}

// ---- decisions ----

bool Resharder::is_stuck_too_large(const Replica& replica) const {
    const ShardRecord* const record = core_.view()->map->find(replica.description.id);
    const KeyspaceHandle keyspace =
        record != nullptr ? core_.keyspaces().find(record->keyspace) : nullptr;
    if (keyspace == nullptr || record->resharding.is_closed() ||
        (keyspace->info().options.splits && record->resharding.refusal.empty())) {
        return false;
    }
    return replica.engine.data_bytes >
           cluster::split_threshold(core_.options().sizing, size_of(*core_.view(), *keyspace));
}

bool Resharder::needs_recovery(const Local& local) const {
    return core_.env().clock.now() - local.watched.announced_at >=
           (local.replica.state.is_superseded ? kClosedTimeout : kAnnouncedTimeout);
}

bool Resharder::exceeds_parent_bytes(ShardId parent) const {
    constexpr std::uint64_t kVolumeDivisor = 10;
    const std::uint64_t set = core_.options().sizing.parent_bytes_max;
    const std::uint64_t limit = set != 0 ? set : volume_bytes_ / kVolumeDivisor;
    std::uint64_t bytes = 0;
    for (auto newer = watched_.lower_bound(parent); newer != watched_.end(); ++newer) {
        bytes += newer->second.closed_bytes;
    }
    return limit != 0 && bytes > limit;
}

bool Resharder::may_retire(const Local& local) const {
    const Resharding& closed = local.record.resharding;
    const ClusterView& view = *core_.view();
    if (planted_bug(bugs::kSplitRetiresEarly)) {
        return true;
    }
    const bool is_needed =
        !local.replica.state.is_superseded ||
        (local.replica.has_unsettled_decisions && !planted_bug(bugs::kSplitRetiresUnsettled)) ||
        std::ranges::any_of(view.map->shards(local.record.keyspace),
                            [&local](const ShardRecord& child) {
                                return is_being_made_from(child, local.record.id);
                            });
    if (is_needed || closed.request == ReshardRequest::kRetire) {
        return !is_needed;
    }
    const Revision last = local.replica.state.revision;
    const auto has_passed = [&](Duration span) {
        return core_.now_ms() >= closed.closed_ms + milliseconds(span);
    };
    const bool has_expired = has_passed(local.keyspace.info().options.history) &&
                             local.replica.state.compacted_revision >= last;
    return has_passed(core_.options().sizing.parent_lifetime) &&
           (has_expired || exceeds_parent_bytes(local.record.id)) &&
           history_floor(view, local.record.id, local.replica.engine.history_bytes) > last;
}

// Linking and trimming take much of a disk, so a node takes part in one split at a time.
bool Resharder::may_reshard(const ShardRecord& record) const {
    const auto shares_busy_node = [&record](const ShardRecord& other) {
        return other.resharding.is_closing() &&
               std::ranges::find_first_of(other.voters, record.voters) != other.voters.end();
    };
    // An extra voter is about to lose its replica, and then could not make the children.
    const KeyspaceHandle keyspace = core_.keyspaces().find(record.keyspace);
    const bool is_moving = keyspace == nullptr || !record.learners.empty() ||
                           record.voters.size() > keyspace->info().options.replication_factor;
    return !is_resharding_ && record.epoch != kFounding && !is_moving &&
           std::ranges::none_of(core_.view()->map->shards(), shares_busy_node);
}

bool Resharder::tend_split(const Local& local) {
    const bool may_decide = local.record.resharding.request == ReshardRequest::kNone &&
                            !local.replica.engine.has_foreign_rows &&
                            core_.env().clock.now() >= local.watched.retry_at;
    const bool is_large = may_decide && local.watched.row_count > 0 &&
                          core_.env().clock.now() - local.watched.small_at >= kLargeTimeMin;
    const bool is_busy =
        may_decide && may_split_for_load(local) && !local.watched.activity.is_mostly_reads();
    ShardRecord record = local.record;
    record.resharding.bytes = local.watched.bytes;
    if (is_large || is_busy || record.resharding.asks_for_split()) {
        start_resharding({record.id}, record, split(record, is_busy && !is_large));
    } else if (record.resharding.request == ReshardRequest::kChangeCore) {
        start_resharding({record.id}, record, steps_.replace(record));
    } else {
        return false;
    }
    return true;
}

bool Resharder::may_split_for_load(const Local& local) const {
    return local.watched.activity.is_busy(core_.options().sizing) &&
           local.record.resharding.load != 0 && !local.replica.engine.has_foreign_rows &&
           has_spare_core(local.size);
}

// More busy shards than cores would only make batches smaller.
bool Resharder::has_spare_core(const cluster::KeyspaceSize& size) const {
    return size.busy_count < size.node_count * core_.env().cores.count();
}

bool Resharder::wants_merge(const Local& local) const {
    const ShardRecord* const left = core_.view()->map->left_of(local.record);
    if (left == nullptr || !local.keyspace.info().options.splits) {
        return false;
    }
    if (local.record.resharding.request == ReshardRequest::kMerge) {
        return true;
    }
    const cluster::SizingOptions& options = core_.options().sizing;
    const auto left_here = watched_.find(left->id);
    return local.record.resharding.has_automatic_start && local.record.wanted.empty() &&
           local.record.resharding.load + left->resharding.load == 0 &&
           local.watched.activity.is_idle(options) &&
           (left_here == watched_.end() || left_here->second.activity.is_idle(options)) &&
           local.watched.row_count +
                   (left_here != watched_.end() ? left_here->second.row_count : 0) <=
               cluster::kAutomaticallyMergedRowsMax &&
           local.watched.bytes + left->resharding.bytes <=
               cluster::merge_threshold(options, local.size);
}

bool Resharder::tend_merge(const Local& local) {
    const bool is_requested = local.record.resharding.request == ReshardRequest::kMerge;
    if (!wants_merge(local) ||
        (!is_requested && core_.env().clock.now() < local.watched.retry_at)) {
        return false;
    }
    const ShardRecord& left = *core_.view()->map->left_of(local.record);
    const auto left_here = watched_.find(left.id);
    const std::uint64_t left_bytes =
        left_here != watched_.end() ? left_here->second.bytes : left.resharding.bytes;
    const auto refuse = [&](std::string why) {
        start_resharding({local.record.id}, local.record, refusal(std::move(why)));
        return true;
    };
    const std::uint64_t left_rows = left_here != watched_.end() ? left_here->second.row_count : 0;
    if (local.watched.bytes + left_bytes > cluster::kMergedBytesMax ||
        local.watched.row_count + left_rows > cluster::kMergedRowsMax) {
        return refuse(
            "the two shards hold more than 256 MiB or 250,000 keys, and a merge would block them "
            "while it copies");
    }
    if (left.voters != local.record.voters && !local.record.wanted.empty()) {
        return refuse(
            "`kvstore shard move` has pinned the shard to other nodes than its neighbour's");
    }
    if (left.voters != local.record.voters || left_here == watched_.end() ||
        busy_.contains(left.id) || !may_reshard(left) || left_here->second.announcement != 0) {
        return false;
    }
    if (std::abs(left_here->second.clock_ahead_ms - local.watched.clock_ahead_ms) >
        kClockDistanceMsMax) {
        return refuse(
            "the clocks of the two shards differ, so a merge would change when keys expire");
    }
    start_resharding({left.id, local.record.id}, local.record, steps_.merge(left, local.record));
    return true;
}

std::optional<std::string> Resharder::current_refusal(const Local& local) const {
    const cluster::SizingOptions& options = core_.options().sizing;
    const Resharding& recorded = local.record.resharding;
    const bool is_large = local.watched.bytes > cluster::split_threshold(options, local.size);
    // A follower's reads show only in the record, which may be a third off.
    const bool is_busy = local.watched.activity.is_busy(options) ||
                         (recorded.load != 0 && recorded.load_reporter != core_.self() &&
                          recorded.load >= options.split_writes_per_second * 2 / 3);
    const bool is_due = is_large || is_busy;
    if (local.keyspace.info().options.splits &&
        (is_due || recorded.request != ReshardRequest::kNone) && local.record.epoch == kFounding &&
        core_.now_ms() >= recorded.born_ms + milliseconds(kFoundingTimeout)) {
        return "a node has not created its replica yet; see `kvstore doctor`";
    }
    if (core_.env().clock.now() < local.watched.refused_at + options.split_busy_time) {
        return std::nullopt;  // an operator may be waiting for it
    }
    const bool lacks_core = local.keyspace.info().options.splits && !is_large && is_busy &&
                            recorded.request == ReshardRequest::kNone &&
                            !has_spare_core(local.size);
    if (lacks_core) {
        return std::string(kNoSpareCore);
    }
    if (!is_due || recorded.refusal == kNoSpareCore) {
        return "";
    }
    return std::nullopt;
}

void Resharder::update_record(const Local& local) {
    const Resharding& recorded = local.record.resharding;
    const std::uint64_t threshold = cluster::split_threshold(core_.options().sizing, local.size);
    const bool follows_left = wants_merge(local);
    const std::optional<std::string> refusal = current_refusal(local);
    const bool cancels =
        recorded.request != ReshardRequest::kNone && !local.keyspace.info().options.splits;
    if (!cluster::has_size_drifted(recorded.bytes, local.watched.bytes, threshold) &&
        follows_left == recorded.follows_left && !cancels &&
        refusal.value_or(recorded.refusal) == recorded.refusal) {
        return;
    }
    Callback<bool(Resharding&)> change = [=, bytes = local.watched.bytes](Resharding& resharding) {
        resharding.bytes = std::max<std::uint64_t>(bytes, 1);
        resharding.follows_left = follows_left;
        resharding.refusal = refusal.value_or(resharding.refusal);
        if (cancels) {
            resharding.request = ReshardRequest::kNone;
            resharding.requested_key.clear();
        }
        return !resharding.is_closed();
    };
    start_job({local.record.id}, steps_.change_record(local.record.id, std::move(change)));
}

// ---- load ----

// Any voter may raise the figure. Only the one that gave it can tell that it has fallen.
void Resharder::record_load(const Local& local) {
    const std::optional<std::uint64_t> measured = local.watched.activity.load();
    if (!measured || busy_.contains(local.record.id)) {
        return;
    }
    const NodeId reporter = local.record.resharding.load_reporter;
    const NodeJudge* const judge = core_.options().cluster.judge;
    const bool may_lower = reporter == core_.self() || !lists(local.record.voters, reporter) ||
                           (judge != nullptr && !judge->is_usable(reporter));
    const auto change = [=, this, actual = *measured](Resharding& resharding) {
        const std::uint64_t load = load_to_record(core_.options().sizing, resharding.load, actual);
        const bool is_news = load > resharding.load || (load < resharding.load && may_lower &&
                                                        resharding.load_reporter == reporter);
        resharding.load = load;
        resharding.load_reporter = load != 0 ? core_.self() : NodeId();
        return is_news && !resharding.is_closed();
    };
    const std::uint64_t recorded = local.record.resharding.load;
    if (Resharding trial{.load = recorded, .load_reporter = reporter}; change(trial)) {
        start_job({local.record.id}, steps_.change_record(local.record.id, change));
    }
}

std::optional<ShardId> Resharder::find_shard_on_wrong_core(const std::vector<Local>& all) const {
    std::vector<cluster::ShardOnCore> busy;
    for (const Local& local : all) {
        const Resharding& recorded = local.record.resharding;
        if (recorded.load == 0 || !lists(local.record.voters, core_.self())) {
            continue;
        }
        // A child's load is only inherited until it has been measured.
        const replication::Group* const group = core_.host().find_group(local.record.id);
        if (group == nullptr || !local.watched.activity.load() ||
            recorded.request != ReshardRequest::kNone || recorded.is_closing()) {
            return std::nullopt;
        }
        busy.push_back({.shard = local.record.id,
                        .core = group->far_core().value_or(env::kHomeCore).value(),
                        .load = recorded.load});
    }
    return choose_shard_to_move(core_.options().sizing, busy, core_.env().cores.count());
}

void Resharder::ask_for_relief(const Local& local, bool is_on_wrong_core) {
    const ShardRecord& record = local.record;
    const cluster::Activity& activity = local.watched.activity;
    const bool needs_split = may_split_for_load(local) && activity.is_mostly_reads();
    const MonotonicTime now = core_.env().clock.now();
    if ((!needs_split && !is_on_wrong_core) || !local.keyspace.info().options.splits ||
        record.resharding.request != ReshardRequest::kNone || now < local.watched.ask_at ||
        busy_.contains(record.id) || !may_reshard(record)) {
        return;
    }
    local.watched.ask_at = now + (2 * core_.options().sizing.split_busy_time);
    if (needs_split && now >= local.watched.retry_at) {
        start_resharding(
            {record.id}, record, ask_for_split(record.id, activity.reads_per_second()));
    } else if (is_on_wrong_core) {
        start_job({record.id}, ask_leader(record.id, ReshardRequest::kChangeCore, Bytes()));
    }
}

async::Task<Status> Resharder::ask_for_split(ShardId shard, std::uint64_t reads_per_second) {
    KVSTORE_CO_TRY(Bytes key, co_await find_key_for_reads(&core_.host(), shard, reads_per_second));
    co_return co_await ask_leader(shard, ReshardRequest::kSplitForReads, std::move(key));
}

async::Task<Status> Resharder::ask_leader(ShardId shard, ReshardRequest kind, Bytes key) {
    Callback<bool(Resharding&)> ask = [kind, &key](Resharding& resharding) {
        const bool is_free = resharding.request == ReshardRequest::kNone &&
                             !resharding.is_closed() && !resharding.is_closing();
        resharding.request = kind;
        resharding.requested_key = key;
        resharding.refusal.clear();
        return is_free;
    };
    co_return co_await steps_.change_record(shard, std::move(ask));
}

// ---- jobs ----

void Resharder::start_resharding(std::vector<ShardId> shards,
                                 const ShardRecord& record,
                                 async::Task<Status> steps) {
    start_job(std::move(shards), reshard(record.id, record.resharding.request, std::move(steps)));
}

void Resharder::start_job(std::vector<ShardId> shards, async::Task<Status> job) {
    // Each job changes the map, and those that run together would mostly repeat each other's reads.
    constexpr std::size_t kBusyShardsMax = 8;
    if (busy_.size() < kBusyShardsMax) {
        busy_.insert(shards.begin(), shards.end());
        worker_.spawn(run_job(std::move(shards), std::move(job)));
    }
}

async::Task<void> Resharder::run_job(std::vector<ShardId> shards, async::Task<Status> job) {
    co_await async::yield(core_.env().scheduler);  // look() still uses the view and the keyspaces
    const Status done = co_await std::move(job);
    if (!done.ok() && !worker_.is_stopping()) {
        log_info("a shard could not be split, merged or removed",
                 {{"shard", shards.back().value()}, {"reason", done.to_string()}});
        co_await worker_.sleep(kPollInterval);
    }
    for (const ShardId shard : shards) {
        busy_.erase(shard);
    }
    worker_.wake();
}

async::Task<Status> Resharder::split(ShardRecord record, bool is_for_load) {
    Bytes key = record.resharding.requested_key;
    if (!record.resharding.asks_for_split()) {
        const ShardHandle shard = core_.keyspaces().find_shard(record.id);
        auto finding = is_for_load && shard != nullptr
                           ? find_key_for_writes(&reader_, shard)
                           : find_key_for_size(&core_.host(), record.id);
        KVSTORE_CO_TRY(key, co_await std::move(finding));
    }
    if (!record.contains(key) || key == record.range_start || mvcc::is_page_key(key)) {
        co_return Status(Code::kOutOfRange, "no key inside the shard was found to split at");
    }
    co_return co_await steps_.split(std::move(record), std::move(key));
}

// Runs a split or merge, and writes into the record why it failed.
async::Task<Status> Resharder::reshard(ShardId shard,
                                       ReshardRequest served,
                                       async::Task<Status> steps) {
    if (std::exchange(is_resharding_, true)) {
        co_return Status();  // another began in the same look
    }
    const Status done = co_await std::move(steps);
    is_resharding_ = false;
    if (done.ok() || done.code() == Code::kConflict || worker_.is_stopping()) {
        co_return done;
    }
    if (const auto watched = watched_.find(shard); watched != watched_.end()) {
        // Finding no key by size has read the whole shard.
        constexpr int kHopelessFactor = 10;
        const int factor = done.code() == Code::kOutOfRange ? kHopelessFactor : 1;
        watched->second.refused_at = core_.env().clock.now();
        watched->second.retry_at =
            core_.env().clock.now() + (factor * core_.options().sizing.split_busy_time);
    }
    Callback<bool(Resharding&)> refuse = [&done, served](Resharding& resharding) {
        if (std::exchange(resharding.request, ReshardRequest::kNone) != served) {
            return false;  // a newer request gets its own answer
        }
        resharding.requested_key.clear();
        resharding.refusal = done.message();
        return !resharding.is_closed() && !resharding.is_closing();
    };
    static_cast<void>(co_await steps_.change_record(shard, std::move(refuse)));
    co_return done;
}

async::Task<Status> Resharder::retire(ShardRecord record) {
    metadata::Edit edit = [&record](metadata::Transaction& transaction) {
        const Bytes key = cluster::shard_key(record.id);
        if (transaction.find(key) != cluster::encode_shard(record)) {
            return metadata::conflict_status();
        }
        transaction.set(key, std::nullopt);
        return Status();
    };
    KVSTORE_CO_TRY_OK(co_await store_.update(std::move(edit)));
    reach(Landmark::kParentRemoved);
    log_info("closed shard removed", {{"keyspace", record.keyspace}, {"shard", record.id.value()}});
    co_return Status();
}

}  // namespace kvstore::kv
