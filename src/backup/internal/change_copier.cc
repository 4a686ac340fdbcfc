#include "backup/internal/change_copier.h"

#include <algorithm>
#include <utility>

#include "async/all_of.h"
#include "base/log.h"
#include "kv/lease/leases.h"
#include "kv/shard/backup_requests.h"
#include "kv/types/keyspace_record.h"
#include "security/policy.h"

namespace kvstore::backup {
namespace {

// Restore points that are further apart belong to two spans.
constexpr std::uint64_t kSpanPauseMsMax = 30'000;
// A shard that stays silent for longer misses the round.
constexpr Duration kSilenceTimeout = std::chrono::seconds(3);
constexpr std::string_view kParentRemoved =
    "a shard was split or merged, and removed before its changes were archived";

template <typename Request>
async::Task<Result<typename Request::Response>> read_with_retry(kv::Kv* kv,
                                                                ShardId shard,
                                                                Request request) {
    StepRunner briefly(kv->env(), kSilenceTimeout);
    const auto load = [&] {
        return kv->shard_client().read(kv::internal_call(briefly.deadline()), shard, request);
    };
    co_return co_await briefly.retry(load);
}

bool are_alike(const Standing& one, const Standing& other) {
    return one.stream == other.stream && one.points == other.points &&
           one.leases_before == other.leases_before && one.leases_after == other.leases_after;
}

Result<security::Rows> rules_without_secrets(const metadata::SystemRows& all) {
    KVSTORE_TRY(security::Policy rules, security::Policy::of_rows(all.rows));
    rules.keys.clear();
    std::ranges::fill(rules.secret, '\0');
    return rules.rows();
}

}  // namespace

async::Task<Status> ChangeCopier::copy_round() {
    KVSTORE_ASSERT(archive_.is_locked());
    const PendingPoints restore_points = queue_.take_for_round();
    if (queue_.empty()) {
        open_streams(restore_points.back());
    }
    std::map<ChangeStreamId, ObjectRef> leases_before;
    std::map<ChangeStreamId, std::string> ended;
    std::vector<async::Task<Status>> following;
    for (const ChangeStream& stream : index_.streams) {
        if (stream.is_open) {
            leases_before[stream.id] = stream.leases;
            following.push_back(follow(stream.id, &restore_points, &ended));
        }
    }
    static_cast<void>(co_await async::all_of(&kv_.env().scheduler, std::move(following)));
    KVSTORE_CO_TRY_OK(steps_.check());
    KVSTORE_CO_TRY_OK(co_await copy_rules(&restore_points));
    for (const PendingPoint& restore_point : restore_points) {
        record(restore_point, leases_before);
    }
    for (const auto& [id, why] : ended) {
        lose_stream(id, why);
    }
    co_return Status();
}

void ChangeCopier::open_streams(const PendingPoint& restore_point) {
    archive_.clear_troubles("keyspace");
    for (const PendingPoint::Keyspace& seen : restore_point.keyspaces) {
        const kv::KeyspaceHandle keyspace = kv_.keyspaces().find(seen.name);
        if (keyspace == nullptr || keyspace->info().shard != seen.id) {
            continue;
        }
        if (!seen.shards.empty() && seen.points.size() != seen.shards.size()) {
            archive_.set_trouble("keyspace '" + seen.name + "'",
                                 Status(Code::kUnavailable, "one of its shards does not respond"));
            continue;
        }
        const kv::KeyspaceOptions options = backup_catalog_.chosen_options(keyspace->info());
        const bool can_begin =
            (seen.has_history() || keyspace->is_quorum()) &&
            std::ranges::equal(seen.shards, keyspace->shards(), {}, {}, &kv::KeyspaceShard::id);
        if (ChangeStream* const known = index_.find_open_stream(seen.id)) {
            // Only restore points without settings of their own use these.
            if (kv_.level() < kCatalogSettingsLevel) {
                known->options = options;
            }
        } else if (can_begin) {
            ChangeStream stream{.id = ChangeStreamId(++index_.last_id),
                                .name = seen.name,
                                .keyspace = seen.id,
                                .options = options};
            for (std::size_t i = 0; i < seen.points.size(); ++i) {
                const kv::KeyspaceShard& shard = *keyspace->shards()[i];
                stream.shards.push_back({.id = shard.id(),
                                         .range_start = shard.range_start(),
                                         .archived = seen.points[i].revision,
                                         .digest = seen.points[i].digest,
                                         .lineage = {.range_end = shard.range_end()}});
                same_past_.insert(shard.id());
            }
            index_.streams.push_back(std::move(stream));
        }
    }
}

// An empty reason in `ended` says that the keyspace is gone.
async::Task<Status> ChangeCopier::follow(ChangeStreamId id,
                                         const PendingPoints* restore_points,
                                         std::map<ChangeStreamId, std::string>* ended) {
    const kv::KeyspaceHandle newest = kv_.keyspaces().find(index_.find(id)->name);
    const bool may_have_split = newest != nullptr && newest->may_have_split() &&
                                newest->info().shard == index_.find(id)->keyspace;
    const bool has_lineage = !may_have_split || index_.find(id)->add_children(*newest);
    const ChangeStream stream = *index_.find(id);
    const PendingPoint::Keyspace* last_seen = nullptr;
    bool exists = false;
    for (const PendingPoint& restore_point : *restore_points) {
        const auto seen = std::ranges::find(
            restore_point.keyspaces, stream.keyspace, &PendingPoint::Keyspace::id);
        exists = seen != restore_point.keyspaces.end();
        last_seen = exists && !seen->points.empty() ? &*seen : last_seen;
    }
    const std::vector<kv::ShardPoint> goal =
        last_seen != nullptr ? stream.arrange(last_seen->shards, last_seen->points)
                             : std::vector<kv::ShardPoint>();
    if (!exists || !has_lineage) {
        (*ended)[id] = exists ? std::string(kParentRemoved) : "";
        co_return Status();
    }
    if (stream.is_quorum() || goal.empty()) {
        co_return Status();
    }
    std::vector<async::Task<Status>> copies;
    copies.reserve(goal.size() + 1);
    for (std::size_t i = 0; i < goal.size(); ++i) {
        const ChangeStream::Shard& shard = stream.shards[i];
        if (shard.is_finished()) {
            same_past_.insert(shard.id);
        } else {
            const kv::ShardPoint end{.revision = shard.lineage.last};
            copies.push_back(
                with_lock(&copies_, copy_changes(id, i, shard.is_closed() ? end : goal[i])));
        }
    }
    copies.push_back(copy_leases(id));
    const std::vector<Status> copied =
        co_await async::all_of(&kv_.env().scheduler, std::move(copies));
    // A keyspace that a restore is replacing answers kNotFound too, before it is dropped.
    const auto is_removed_parent = [&newest](const ChangeStream::Shard& shard) {
        return shard.is_closed() && !shard.is_finished() &&
               newest->find_closed(shard.id) == nullptr;
    };
    const bool lacks_parent = may_have_split && !newest->is_dropped() &&
                              std::ranges::any_of(stream.shards, is_removed_parent);
    for (const Status& outcome : copied) {
        if (outcome.code() == Code::kCompacted) {
            (*ended)[id] = "changes could not be archived: " + std::string(outcome.message());
        } else if (outcome.code() == Code::kNotFound && lacks_parent) {
            (*ended)[id] = kParentRemoved;
        } else if (!outcome.ok() && outcome.code() != Code::kNotFound) {
            archive_.set_trouble("keyspace '" + stream.name + "'", outcome);
        }
    }
    co_return Status();
}

// A node that does not sync each write may forget revisions, and give them to other changes.
async::Task<Status> ChangeCopier::check_same_past(ChangeStream::Shard shard) {
    KVSTORE_CO_TRY(const auto now, co_await read_with_retry(&kv_, shard.id, kv::GetShardPoint()));
    bool is_same = now.point.revision >= shard.archived;
    if (now.point.revision == shard.archived && shard.digest) {
        is_same = now.point.digest == shard.digest;
    } else if (is_same && shard.changes_hash) {
        const kv::ExportChanges last{
            .after = Revision(shard.archived.value() - 1), .through = shard.archived, .bytes = 1};
        // An erasure compacts up to that very revision. If more is gone, the next copy tells.
        const auto again = co_await read_with_retry(&kv_, shard.id, last);
        KVSTORE_CO_TRY_OK(again.status().code() == Code::kCompacted ? Status() : again.status());
        is_same = !again.ok() || again->last_hash == shard.changes_hash;
    }
    if (!is_same) {
        co_return Status(Code::kCompacted, "a shard has lost writes that the archive has");
    }
    same_past_.insert(shard.id);
    co_return Status();
}

async::Task<Status> ChangeCopier::copy_changes(ChangeStreamId id,
                                               std::size_t shard,
                                               kv::ShardPoint goal) {
    const Revision until = goal.revision;
    const ChangeStream::Shard known = index_.find(id)->shards[shard];
    KVSTORE_CO_TRY_OK(steps_.check());
    if (!same_past_.contains(known.id)) {
        KVSTORE_CO_TRY_OK(co_await check_same_past(known));
    }
    const std::size_t object_bytes = backup_catalog_.settings().object_bytes;
    DataObject data_object{
        .stream = id, .shard = shard, .after = known.archived, .through = known.archived};
    Bytes rows;
    std::uint64_t hash = 0;
    Status read;
    while (read.ok() && data_object.through < until) {
        const kv::ExportChanges request{
            .after = data_object.through,
            .through = until,
            .bytes = std::min<std::uint64_t>(4 * kPageBytes, object_bytes)};
        const auto page = co_await read_with_retry(&kv_, known.id, request);
        read = page.ok() ? steps_.check() : page.status();
        if (read.ok()) {
            rows += page->rows;
            data_object.through = page->through;
            hash = page->last_hash;
        }
        const bool is_last = !read.ok() || data_object.through >= until;
        if (data_object.through > data_object.after && (is_last || rows.size() >= object_bytes)) {
            KVSTORE_CO_TRY_OK(
                co_await put_changes(data_object, std::exchange(rows, Bytes()), hash));
            data_object.after = data_object.through;
        }
    }
    if (data_object.through == until && !known.is_closed()) {
        index_.find(id)->shards[shard].digest = goal.digest;
    }
    co_return read;
}

async::Task<Status> ChangeCopier::put_changes(DataObject data_object,
                                              Bytes rows,
                                              std::uint64_t hash) {
    KVSTORE_CO_TRY(data_object.object,
                   co_await archive_.put(ObjectKind::kChanges, std::move(rows)));
    ChangeStream::Shard& shard = index_.find(data_object.stream)->shards[data_object.shard];
    KVSTORE_ASSERT(shard.archived == data_object.after);
    shard.archived = data_object.through;
    shard.changes_hash = hash;
    shard.digest.reset();
    index_.open.data_objects.push_back(std::move(data_object));
    co_return Status();
}

// History does not tell of leases, so each round lists them.
async::Task<Status> ChangeCopier::copy_leases(ChangeStreamId id) {
    const kv::KeyspaceHandle keyspace = kv_.keyspaces().find(index_.find(id)->name);
    if (keyspace == nullptr) {
        co_return Status();
    }
    LeaseList leases;
    for (kv::LeaseId after = 0;; after = leases.back().first) {
        const kv::CallContext context{.deadline = steps_.deadline()};
        KVSTORE_CO_TRY(const auto page, co_await kv_.leases().list(context, keyspace, after));
        if (page.empty()) {
            break;
        }
        for (const kv::LeaseInfo& facts : page) {
            leases.emplace_back(facts.lease, facts.ttl_ms);
        }
        KVSTORE_CO_TRY_OK(co_await steps_.sleep(Duration()));
    }
    Bytes content = encode_fields(leases);
    const std::uint64_t hash = hash64(content);
    if (hash != index_.find(id)->leases_hash) {
        ObjectRef list;
        if (!leases.empty()) {
            KVSTORE_CO_TRY(list, co_await archive_.put(ObjectKind::kList, std::move(content)));
        }
        index_.find(id)->leases = list;
        index_.find(id)->leases_hash = hash;
    }
    co_return Status();
}

// Each restore point gets its own catalog, and the current access rules.
async::Task<Status> ChangeCopier::copy_rules(const PendingPoints* restore_points) {
    auto all = index_.open.rules;
    RestorePointNumber since = index_.last_point.number;
    for (const PendingPoint& restore_point : *restore_points) {
        since = since.next();
        KVSTORE_CO_TRY_OK(co_await store_rules(restore_point.catalog.get()));
        if (rules_.is_set() && (all.empty() || all.back().second != rules_)) {
            all.emplace_back(since, rules_);
        }
    }
    index_.open.rules = std::move(all);
    co_return Status();
}

// A single file is not encrypted, so it has no access rules.
async::Task<Status> ChangeCopier::store_rules(const Catalog* catalog) {
    const bool has_rules = !archive_.is_file() && archive_.plan().keyspace.empty();
    Bytes version =
        has_rules ? kv_.view()->rows.find(security::kVersionKey).value_or(Bytes()) : Bytes();
    version += catalog->version;
    if (version != rules_version_) {
        security::Rows rows;
        if (has_rules) {
            KVSTORE_CO_TRY(rows, rules_without_secrets(kv_.view()->rows));
        }
        rows.insert(rows.end(), catalog->rows.begin(), catalog->rows.end());
        index_.has_functions = index_.has_functions || catalog->has_functions_or_tables;
        KVSTORE_CO_TRY(rules_, co_await archive_.put(ObjectKind::kList, encode_fields(rows)));
        rules_version_ = version;
    }
    co_return Status();
}

void ChangeCopier::record(const PendingPoint& taken,
                          const std::map<ChangeStreamId, ObjectRef>& leases_before) {
    const RestorePoint restore_point =
        index_.last_point = {.number = index_.last_point.number.next(), .time_ms = taken.time_ms};
    IndexSegment& segment = index_.open;
    segment.restore_points.push_back(restore_point);
    bool has_all = true;
    for (const PendingPoint::Keyspace& keyspace : taken.keyspaces) {
        Standing standing{
            .name = keyspace.name, .first = restore_point.number, .last = restore_point.number};
        const ChangeStream* const stream = index_.find_open_stream(keyspace.id);
        const std::vector<kv::ShardPoint> points =
            stream != nullptr ? stream->arrange(keyspace.shards, keyspace.points)
                              : std::vector<kv::ShardPoint>();
        if (!points.empty() && extend_full_backups(*stream, points, taken.began)) {
            extend_span(stream->id);
            standing.stream = stream->id;
            standing.points = points;
            standing.leases_before = leases_before.at(stream->id);
            standing.leases_after = stream->leases;
        }
        has_all = has_all && standing.stream != ChangeStreamId();
        const auto before = std::ranges::find(
            segment.standings.rbegin(), segment.standings.rend(), keyspace.name, &Standing::name);
        if (before != segment.standings.rend() && before->last.next() == restore_point.number &&
            are_alike(*before, standing)) {
            before->last = restore_point.number;
        } else {
            segment.standings.push_back(std::move(standing));
        }
    }
    if (has_all) {
        archive_.complete_point() = restore_point;
        complete_point_began_ = taken.began;
    }
}

// Returns: whether a full backup of the change stream covers the newest restore point.
bool ChangeCopier::extend_full_backups(const ChangeStream& stream,
                                       const std::vector<kv::ShardPoint>& points,
                                       MonotonicTime began) {
    for (std::size_t i = 0; i < points.size(); ++i) {
        const ChangeStream::Shard& shard = stream.shards[i];
        const bool was_closed = shard.is_closed() && shard.lineage.first_child < points.size();
        index_.highest_revision = std::max(index_.highest_revision, points[i].revision);
        if (shard.archived < (was_closed ? shard.lineage.last : points[i].revision) ||
            (!stream.is_quorum() && !same_past_.contains(shard.id))) {
            return false;
        }
    }
    const std::vector<std::size_t> open = stream.open_places(points.size());
    const auto is_behind = [&](const FullBackup& full_backup) {
        return full_backup.shards.size() <= points.size() &&
               std::ranges::all_of(open, [&](std::size_t i) {
                   return i >= full_backup.shards.size() ||
                          points[i].revision >= full_backup.shards[i].ended;
               });
    };
    bool is_covered = false;
    for (FullBackup& full_backup : index_.full_backups) {
        if (full_backup.stream != stream.id || !full_backup.is_open || !full_backup.is_whole() ||
            (whole_since_.contains(full_backup.id) && began < whole_since_[full_backup.id]) ||
            !is_behind(full_backup)) {
            continue;
        }
        if (full_backup.first_point == RestorePointNumber()) {
            full_backup.first_point = index_.last_point.number;
            full_backup.first_ms = index_.last_point.time_ms;
            whole_since_.erase(full_backup.id);
        }
        full_backup.last_point = index_.last_point.number;
        full_backup.last_ms = index_.last_point.time_ms;
        full_backup.last_age_ms = index_.age_ms;
        full_backup.last_segment = index_.open.number;
        full_backup.is_scheduled = full_backup.is_scheduled || archive_.plan().schedule.has_value();
        is_covered = true;
    }
    return is_covered;
}

void ChangeCopier::extend_span(ChangeStreamId stream) {
    const RestorePoint restore_point = index_.last_point;
    const auto span =
        std::ranges::find(index_.spans.rbegin(), index_.spans.rend(), stream, &Span::stream);
    if (span != index_.spans.rend()) {
        const auto [early, late] = std::minmax(span->last.time_ms, restore_point.time_ms);
        if (late - early <=
            kSpanPauseMsMax + kv::milliseconds(backup_catalog_.settings().interval)) {
            span->last = restore_point;
            return;
        }
        span->end = "no restore points were archived for a while";
    }
    index_.spans.push_back({.stream = stream, .first = restore_point, .last = restore_point});
}

void ChangeCopier::lose_stream(ChangeStreamId id, const std::string& why) {
    if (!why.empty() && archive_.plan().schedule &&
        std::ranges::count(index_.spans, id, &Span::stream) != 0) {
        ++index_.gap_count;
        log_error("the backup has a gap; starting a new full backup",
                  {{"keyspace", index_.find(id)->name}, {"reason", why}});
    }
    index_.end_stream(id, why.empty() ? "the keyspace was dropped or replaced" : why);
    queue_.request_round();
}

void ChangeCopier::forget_lists() {
    rules_version_.clear();
    rules_ = {};
    for (ChangeStream& stream : index_.streams) {
        stream.leases = {};
        stream.leases_hash = 0;
    }
}

}  // namespace kvstore::backup
