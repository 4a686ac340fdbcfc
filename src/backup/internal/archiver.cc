#include "backup/internal/archiver.h"

#include <algorithm>
#include <utility>

#include "backup/internal/copies.h"
#include "kv/types/keyspace_record.h"

namespace kvstore::backup {
namespace {

constexpr Duration kBetweenCuts = std::chrono::seconds(1);
constexpr Duration kBetweenCutsMax = std::chrono::seconds(8);
// A cut seldom has to block a shard with fewer writes.
constexpr Duration kBetweenBusyWrites = std::chrono::milliseconds(20);
// A copy of this cluster is not to draw the same term.
constexpr std::uint64_t kTermStepMax = 1U << 20U;
constexpr std::size_t kShardsCopiedAtOnce = 8;
// Between two cuts. From there on a base takes only a small share of the time.
constexpr std::uint64_t kBusyChanges = 10'000;
// A round begins early for so many, since a long one would add to the lag.
constexpr std::uint64_t kRoundChanges = 200'000;
// Of all cuts that wait for the store. Beyond it every second cut goes.
constexpr std::size_t kWaitingPointsMax = 500'000;

std::vector<ShardId> open_shards_of(const cluster::ClusterView& view, std::string_view keyspace) {
    std::vector<ShardId> ids;
    std::ranges::transform(
        view.map->shards(keyspace), std::back_inserter(ids), &cluster::ShardRecord::id);
    return ids;
}

Status deposed_status() {
    return {Code::kLocked, "another node has taken over archiving"};
}

}  // namespace

Archiver::Archiver(Desk& desk, Plan plan)
    : desk_(desk),
      kv_(desk.kv()),
      clock_(kv_.env().clock),
      plan_(std::move(plan)),
      steps_(kv_.env(), plan_.file.empty() ? Duration::max() : Duration()),
      catalog_(desk, /*reads_functions=*/plan_.keyspace.empty()),
      rounds_(kv_.env().scheduler, 1),
      chores_(kv_.env().scheduler, 1),
      copies_(kv_.env().scheduler, kShardsCopiedAtOnce) {}

async::Task<void> Archiver::run() {
    async::Gate& loops = steps_.worker().gate();
    if (plan_.follows) {
        loops.spawn(guard(cut_loop()));
    }
    auto opening = plan_.file.empty() ? open() : open_file();
    co_await guard(std::move(opening));
    if (!steps_.worker().is_stopping()) {
        aged_at_ = clock_.now();
        committed_ = std::make_shared<const ArchiveIndex>(index_);
        loops.spawn(guard(round_loop()));
        loops.spawn(guard(chore_loop()));
    }
    co_await loops.close();
}

void Archiver::stop_if_failed(const Status& outcome) {
    if (!outcome.ok() && !steps_.worker().is_stopping()) {
        failure_ = outcome;
        steps_.worker().request_stop();
    }
}

async::Task<void> Archiver::guard(async::Task<Status> loop) {
    const Status ended = co_await std::move(loop);
    stop_if_failed(ended);
}

async::Task<Status> Archiver::with(async::Semaphore* turn, async::Task<Status> task) {
    co_await turn->acquire();
    Status done = co_await std::move(task);
    turn->release();
    co_return done;
}

Status Archiver::trouble() const {
    Status first = failure_.ok() ? steps_.trouble() : failure_;
    for (const auto& [what, why] : troubles_) {
        first = first.ok() && !why.ok() ? why.with_context(what) : first;
    }
    return first;
}

async::Task<Status> Archiver::open() {
    KVSTORE_CO_TRY_OK(co_await wait_for_original(&desk_, &steps_));
    const auto reach_own = [this] {
        return desk_.reach(&steps_, desk_.seen().url, Opening::kExisting);
    };
    KVSTORE_CO_TRY(const auto locked, co_await steps_.retry(reach_own));
    KVSTORE_CO_TRY_OK(co_await check_is_only_writer(&desk_, locked.get(), desk_.seen().index));
    std::uint64_t term = 0;
    bool is_adopted = false;
    Desk::Edit claim = [&](DeskRow& row) {
        term = row.term += 1 + (kv_.env().entropy.next() % kTermStepMax);
        newest_ = row.index;
        is_adopted = row.floors.empty();
        return Status();
    };
    KVSTORE_CO_TRY_OK(co_await desk_.edit(&steps_, std::move(claim)));
    term_ = term;
    const auto open_own = [this] {
        return desk_.open(&steps_, {});
    };
    KVSTORE_CO_TRY(OpenedRepository opened, co_await steps_.retry(open_own));
    if (opened.loaded.ref.serial > newest_.serial) {
        co_return opened.loaded.ref.serial.term > term_ ? deposed_status() : other_writer_status();
    }
    repository_ = std::move(opened.repository);
    index_ = std::move(opened.loaded.index);
    newest_ = opened.loaded.ref;
    if (index_.cluster != kv_.options().cluster_id) {
        co_return Status(Code::kConflict,
                         "the repository belongs to the cluster from before the recovery; it can "
                         "still be restored. Give `kvstore backup init` an empty directory");
    }
    KVSTORE_CO_TRY_OK(co_await note_damage(opened.loaded.passed_over));
    // The writer of that index may have given the same revisions and shard ids to other data.
    for (const Trail& trail : index_.trails) {
        if (is_adopted && trail.is_open) {
            lose_trail(trail.id, "`backup init` took over the repository");
        }
    }
    repository_->begin_term(term_);
    index_.keep_ms = plan_.schedule ? kv::milliseconds(plan_.schedule->keep) : index_.keep_ms;
    co_return co_await repository_->put_fixtures(index_.cluster);
}

async::Task<Status> Archiver::open_file() {
    KVSTORE_CO_TRY(auto store, co_await desk_.outside().open_file(plan_.file, Opening::kNew));
    repository_ = std::make_unique<Repository>(steps_, std::move(store));
    index_ = desk_.first_index();
    co_return co_await repository_->put_fixtures(index_.cluster);
}

// ---- cuts ----

std::vector<kv::KeyspaceInfo> Archiver::keyspaces() const {
    std::vector<kv::KeyspaceInfo> all = kv_.keyspaces().list();
    std::erase_if(all, [this](const kv::KeyspaceInfo& info) {
        return plan_.keyspace.empty() ? kv::is_aside(info.name) : info.name != plan_.keyspace;
    });
    return all;
}

// A cut blocks the writes of all busy shards, and the longer the more they are. Each round needs one.
Duration Archiver::time_between_cuts() const {
    constexpr std::size_t kHeldShardsPerSecond = 32;
    const Duration wanted = std::chrono::seconds(busy_shard_count_ / kHeldShardsPerSecond);
    return std::max(kBetweenCuts, std::min({wanted, kBetweenCutsMax, desk_.settings().interval}));
}

async::Task<Status> Archiver::cut_loop() {
    for (;;) {
        const MonotonicTime next = clock_.now() + time_between_cuts();
        const bool is_wanted = std::exchange(wants_cut_, false);
        const Status taken = co_await take_cut();
        troubles_["the last restore point"] = taken;
        wants_round_ = wants_round_ || is_wanted;
        while (clock_.now() < next && !wants_cut_) {
            KVSTORE_CO_TRY_OK(co_await steps_.sleep(std::min(kNap, next - clock_.now())));
        }
        KVSTORE_CO_TRY_OK(steps_.check());
    }
}

async::Task<Status> Archiver::take_cut() {
    TakenCut cut{.began = clock_.now()};
    const std::vector<kv::KeyspaceInfo> known = keyspaces();
    std::vector<std::vector<ShardId>> shards(known.size());
    for (std::size_t i = 0; i < known.size(); ++i) {
        shards[i] = open_shards_of(*kv_.view(), known[i].name);
    }
    KVSTORE_CO_TRY(auto points, co_await kv_.past().take_cluster_cut(shards));
    cut.time_ms = kv_.now_ms() + 1;
    const std::shared_ptr<const Catalog> catalog_then = catalog_.read(keyspaces());
    // A keyspace that was made meanwhile may have writes from before the cut.
    KVSTORE_CO_TRY_OK(co_await kv_.keyspaces().refresh(steps_.deadline()));
    cut.catalog = catalog_.read(keyspaces());
    // A restore point must not contain a change that was made after its time.
    if (cut.catalog != catalog_then) {
        cut.time_ms = kv_.now_ms() + 1;
    }
    for (const kv::KeyspaceInfo& info : keyspaces()) {
        cut.keyspaces.push_back({.name = info.name, .id = info.shard});
        const auto asked = std::ranges::find(known, info.shard, &kv::KeyspaceInfo::shard);
        if (info.options.replication == kv::Replication::kQuorum) {
            cut.keyspaces.back().shards.push_back(info.shard);
            cut.keyspaces.back().points.emplace_back();
        } else if (asked != known.end()) {
            const auto at = static_cast<std::size_t>(asked - known.begin());
            // So may the children of a shard that was split meanwhile.
            if (shards[at] == open_shards_of(*kv_.view(), info.name)) {
                cut.keyspaces.back().shards = std::move(shards[at]);
                cut.keyspaces.back().points = std::move(points[at]);
            } else {
                wants_cut_ = true;
            }
        }
    }
    keep_cut(std::move(cut));
    co_return Status();
}

void Archiver::keep_cut(TakenCut cut) {
    std::uint64_t changes = 0;
    const std::map<ShardId, Revision> before = std::exchange(last_revisions_, {});
    without_history_.clear();
    busy_shard_count_ = 0;
    const auto changes_min = static_cast<std::uint64_t>(
        (cut.began - std::exchange(last_cut_began_, cut.began)) / kBetweenBusyWrites);
    for (const TakenCut::Keyspace& keyspace : cut.keyspaces) {
        const kv::KeyspaceHandle handle = kv_.keyspaces().find(keyspace.name);
        const bool splits = handle != nullptr && handle->may_have_split();
        if (!keyspace.has_history()) {
            without_history_.insert(keyspace.id);
        }
        for (std::size_t i = 0; i < keyspace.points.size(); ++i) {
            const Revision revision = last_revisions_[keyspace.shards[i]] =
                keyspace.points[i].revision;
            const auto known = before.find(keyspace.shards[i]);
            const std::uint64_t own =
                known != before.end() ? revision.value() - known->second.value() : 0;
            changes += own;
            busy_shard_count_ += splits && own > changes_min ? 1U : 0U;
            wants_round_ = wants_round_ || known == before.end();
        }
    }
    is_busy_ = changes >= kBusyChanges;
    waiting_changes_ += changes;
    if (cuts_.size() * (last_revisions_.size() + cut.keyspaces.size()) > kWaitingPointsMax) {
        bool goes = true;
        std::erase_if(cuts_, [&goes](const TakenCut& /*each*/) { return goes = !goes; });
    }
    cuts_.push_back(std::move(cut));
}

// ---- the index ----

async::Task<Status> Archiver::round_loop() {
    for (MonotonicTime next = clock_.now();;) {
        const bool is_due =
            wants_round_ || clock_.now() >= next || waiting_changes_ >= kRoundChanges;
        if (is_due && !cuts_.empty()) {
            next = clock_.now() + desk_.settings().interval;
            wants_round_ = false;
            waiting_changes_ = 0;
            KVSTORE_CO_TRY_OK(co_await with(&rounds_, round()));
        } else if (plan_.file.empty() && !desk_.seen().erasures.empty()) {
            KVSTORE_CO_TRY_OK(co_await with(&rounds_, commit()));
        }
        KVSTORE_CO_TRY_OK(co_await steps_.sleep(kNap));
    }
}

// A refusal that waiting does not mend ends the archiver, whichever loop meets it.
async::Task<Result<ObjectRef>> Archiver::put(ObjectKind kind, Bytes content) {
    repository_->set_level(kv_.level());
    Result<ObjectRef> stored = co_await repository_->put(kind, std::move(content));
    stop_if_failed(stored.status());
    if (stored.ok() && kind != ObjectKind::kIndex) {
        index_.bytes += stored->size;
        written_bytes_ += stored->size;
    }
    co_return stored;
}

async::Task<Status> Archiver::seal_chapter() {
    const Chapter full = std::exchange(index_.open, {.number = index_.open.number.next()});
    KVSTORE_CO_TRY(ObjectRef object, co_await put(ObjectKind::kChapter, encode_fields(full)));
    index_.chapters.push_back(ref_of(full, std::move(object)));
    co_return Status();
}

async::Task<Status> Archiver::commit() {
    constexpr std::size_t kChapterRefBytes = 48;
    const std::vector<Erasure> erasures =
        plan_.file.empty() ? desk_.seen().erasures : std::vector<Erasure>();
    for (const Erasure& erasure : erasures) {
        if (std::ranges::count(index_.erasures, erasure) == 0) {
            index_.erasures.push_back(erasure);
            ++index_.erasure_count;
        }
    }
    // Chapters grow with their number, so an index grows with the square root of the archive.
    if (encode_fields(index_.open).size() >=
        std::max(desk_.settings().chapter_bytes, kChapterRefBytes * index_.chapters.size())) {
        KVSTORE_CO_TRY_OK(co_await seal_chapter());
    }
    const std::uint64_t passed_ms = kv::milliseconds(clock_.now() - aged_at_);
    aged_at_ += std::chrono::milliseconds(passed_ms);
    index_.age_ms += passed_ms;
    auto index = std::make_shared<const ArchiveIndex>(index_);
    KVSTORE_CO_TRY(const ObjectRef ref, co_await put(ObjectKind::kIndex, index->encode()));
    if (plan_.file.empty()) {
        KVSTORE_CO_TRY_OK(co_await publish(ref, erasures));
    }
    committed_ = std::move(index);
    const ObjectRef outdated = std::exchange(former_, std::exchange(newest_, ref));
    if (outdated.is_set()) {
        static_cast<void>(
            co_await repository_->store().remove(outdated.name()));  // or a sweep does
    }
    co_return Status();
}

std::vector<std::pair<ShardId, Revision>> Archiver::history_floors() const {
    std::vector<std::pair<ShardId, Revision>> floors;
    for (const Trail& trail : index_.trails) {
        for (std::size_t i = 0; trail.is_open && i < trail.shards.size(); ++i) {
            const Trail::Shard& shard = trail.shards[i];
            const auto is_to_read_it = [&](const Base& base) {
                return base.trail == trail.id && base.is_open && i >= base.shards_done &&
                       i < base.shards.size() && !base.shards[i].is_skipped();
            };
            if (!shard.is_finished() || std::ranges::any_of(index_.bases, is_to_read_it)) {
                // The next archiver reads the last archived revision once more.
                floors.emplace_back(shard.id,
                                    std::max<std::uint64_t>(shard.archived.value(), 1) - 1);
            } else if (kv_.view()->map->find(shard.id) != nullptr) {
                floors.emplace_back(shard.id, UINT64_MAX);  // which lets it be removed
            }
        }
        // Parents that were closed before the trail began are of no use to it.
        for (const cluster::ShardRecord& parent : kv_.view()->map->closed_shards(trail.name)) {
            if (trail.is_open &&
                parent.id < std::ranges::max(trail.shards, {}, &Trail::Shard::id).id &&
                std::ranges::count(trail.shards, parent.id, &Trail::Shard::id) == 0) {
                floors.emplace_back(parent.id, UINT64_MAX);
            }
        }
    }
    return floors;
}

async::Task<Status> Archiver::publish(ObjectRef ref, std::vector<Erasure> erasures) {
    const std::vector<std::pair<ShardId, Revision>> floors = history_floors();
    bool is_deposed = false;
    Desk::Edit name_it = [&](DeskRow& row) {
        is_deposed = row.term != term_;
        if (!is_deposed) {
            row.index = ref;
            row.floors = floors;
            row.gap_count = index_.gap_count;
            row.erasure_count = index_.erasure_count;
            row.archived_ms = whole_cut_.time_ms != 0 ? whole_cut_.time_ms : row.archived_ms;
            row.trouble = trouble().ok() && retention_trouble().ok() ? "" : row.trouble;
            std::erase_if(row.erasures, [&](const Erasure& each) {
                return std::ranges::count(erasures, each) != 0;
            });
        }
        return Status();
    };
    const Status edited = co_await desk_.edit(&steps_, std::move(name_it));
    const Status named = edited.ok() && is_deposed ? deposed_status() : edited;
    // A second index that the row does not name would look like another writer's.
    stop_if_failed(named);
    co_return named.ok() ? failure_ : named;
}

}  // namespace kvstore::backup
