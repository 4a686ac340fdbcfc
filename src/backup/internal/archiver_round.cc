// One round: the changes up to the waiting cuts go to the store, and then the cuts into the index.
#include <algorithm>
#include <utility>

#include "async/all_of.h"
#include "backup/internal/archiver.h"
#include "base/log.h"
#include "kv/lease/leases.h"
#include "kv/shard/backup_requests.h"
#include "kv/types/keyspace_record.h"
#include "security/policy.h"

namespace kvstore::backup {
namespace {

// After an outage, progress is committed on the way.
constexpr std::size_t kCutsOfARoundMax = 60;
// Cuts that are further apart belong to two spans.
constexpr std::uint64_t kSpanPauseMsMax = 30'000;
// A shard that stays silent for longer misses the round.
constexpr Duration kSilencePatience = std::chrono::seconds(3);
constexpr std::string_view kParentRemoved =
    "a shard was split or merged, and removed before its changes were archived";

template <typename Request>
async::Task<Result<typename Request::Response>> read_with_retry(kv::Kv* kv,
                                                                ShardId shard,
                                                                Request request) {
    Work briefly(kv->env(), kSilencePatience);
    const auto load = [&] {
        return kv->shard_client().read(kv::internal_call(briefly.deadline()), shard, request);
    };
    co_return co_await briefly.insist(load);
}

bool are_alike(const Standing& one, const Standing& other) {
    return one.trail == other.trail && one.points == other.points &&
           one.leases_before == other.leases_before && one.leases_after == other.leases_after;
}

Result<security::Rows> rules_without_secrets(const cluster::SystemRows& all) {
    KVSTORE_TRY(security::Policy rules, security::Policy::of_rows(all.rows));
    rules.keys.clear();
    std::ranges::fill(rules.secret, '\0');
    return rules.rows();
}

}  // namespace

async::Task<Status> Archiver::round() {
    KVSTORE_CO_TRY_OK(co_await look_at_repository());
    Cuts cuts;
    for (; !cuts_.empty() && cuts.size() < kCutsOfARoundMax; cuts_.pop_front()) {
        cuts.push_back(std::move(cuts_.front()));
    }
    if (cuts_.empty()) {
        open_trails(cuts.back());
    } else {
        wants_round_ = true;
    }
    std::map<TrailId, ObjectRef> leases_before;
    std::map<TrailId, std::string> ended;
    std::vector<async::Task<Status>> following;
    for (const Trail& trail : index_.trails) {
        if (trail.is_open) {
            leases_before[trail.id] = trail.leases;
            following.push_back(follow(trail.id, &cuts, &ended));
        }
    }
    static_cast<void>(co_await async::all_of(&kv_.env().scheduler, std::move(following)));
    KVSTORE_CO_TRY_OK(work_.check());
    KVSTORE_CO_TRY_OK(co_await copy_rules(&cuts));
    for (const TakenCut& cut : cuts) {
        record(cut, leases_before);
    }
    for (const auto& [id, why] : ended) {
        lose_trail(id, why);
    }
    const DeskRow& row = desk_.seen();
    if (!row.is_running(JobKind::kRestore) && !row.is_running(JobKind::kVerify) &&
        index_.expire(kv_.now_ms())) {
        wants_sweep_ = true;
    }
    co_return co_await commit();
}

void Archiver::open_trails(const TakenCut& cut) {
    std::erase_if(troubles_, [](const auto& entry) { return entry.first.starts_with("keyspace"); });
    for (const TakenCut::Keyspace& seen : cut.keyspaces) {
        const kv::KeyspaceHandle keyspace = kv_.keyspaces().find(seen.name);
        if (keyspace == nullptr || keyspace->info().shard != seen.id) {
            continue;
        }
        if (!seen.shards.empty() && seen.points.size() != seen.shards.size()) {
            troubles_["keyspace '" + seen.name + "'"] =
                Status(Code::kUnavailable, "one of its shards does not respond");
            continue;
        }
        const kv::KeyspaceOptions options = desk_.chosen_options(keyspace->info());
        const bool can_begin =
            (seen.has_history() || keyspace->is_quorum()) &&
            std::ranges::equal(seen.shards, keyspace->shards(), {}, {}, &kv::KeyspaceShard::id);
        if (Trail* const known = index_.find_open_trail(seen.id)) {
            // Only restore points without settings of their own use these.
            if (kv_.level() < kCatalogSettingsLevel) {
                known->options = options;
            }
        } else if (can_begin) {
            Trail trail{.id = TrailId(++index_.last_id),
                        .name = seen.name,
                        .keyspace = seen.id,
                        .options = options};
            for (std::size_t i = 0; i < seen.points.size(); ++i) {
                const kv::KeyspaceShard& shard = *keyspace->shards()[i];
                trail.shards.push_back({.id = shard.id(),
                                        .range_start = shard.range_start(),
                                        .archived = seen.points[i].revision,
                                        .digest = seen.points[i].digest,
                                        .lineage = {.range_end = shard.range_end()}});
                same_past_.insert(shard.id());
            }
            index_.trails.push_back(std::move(trail));
        }
    }
}

// An empty reason in `ended` says that the keyspace is gone.
async::Task<Status> Archiver::follow(TrailId id,
                                     const Cuts* cuts,
                                     std::map<TrailId, std::string>* ended) {
    const kv::KeyspaceHandle newest = kv_.keyspaces().find(index_.find(id)->name);
    const bool may_have_split = newest != nullptr && newest->may_have_split() &&
                                newest->info().shard == index_.find(id)->keyspace;
    const bool has_lineage = !may_have_split || index_.find(id)->add_children(*newest);
    const Trail trail = *index_.find(id);
    const TakenCut::Keyspace* last_seen = nullptr;
    bool exists = false;
    for (const TakenCut& cut : *cuts) {
        const auto seen = std::ranges::find(cut.keyspaces, trail.keyspace, &TakenCut::Keyspace::id);
        exists = seen != cut.keyspaces.end();
        last_seen = exists && !seen->points.empty() ? &*seen : last_seen;
    }
    const std::vector<kv::ShardPoint> goal =
        last_seen != nullptr ? trail.arrange(last_seen->shards, last_seen->points)
                             : std::vector<kv::ShardPoint>();
    if (!exists || !has_lineage) {
        (*ended)[id] = exists ? std::string(kParentRemoved) : "";
        co_return Status();
    }
    if (trail.is_quorum() || goal.empty()) {
        co_return Status();
    }
    std::vector<async::Task<Status>> copies;
    copies.reserve(goal.size() + 1);
    for (std::size_t i = 0; i < goal.size(); ++i) {
        const Trail::Shard& shard = trail.shards[i];
        if (shard.is_finished()) {
            same_past_.insert(shard.id);
        } else {
            const kv::ShardPoint end{.revision = shard.lineage.last};
            copies.push_back(
                with(&copies_, copy_changes(id, i, shard.is_closed() ? end : goal[i])));
        }
    }
    copies.push_back(copy_leases(id));
    const std::vector<Status> copied =
        co_await async::all_of(&kv_.env().scheduler, std::move(copies));
    // A keyspace that a restore is replacing answers kNotFound too, before it is dropped.
    const auto is_removed_parent = [&newest](const Trail::Shard& shard) {
        return shard.is_closed() && !shard.is_finished() &&
               newest->find_closed(shard.id) == nullptr;
    };
    const bool lacks_parent = may_have_split && !newest->is_dropped() &&
                              std::ranges::any_of(trail.shards, is_removed_parent);
    for (const Status& outcome : copied) {
        if (outcome.code() == Code::kCompacted) {
            (*ended)[id] = "changes could not be archived: " + std::string(outcome.message());
        } else if (outcome.code() == Code::kNotFound && lacks_parent) {
            (*ended)[id] = kParentRemoved;
        } else if (!outcome.ok() && outcome.code() != Code::kNotFound) {
            troubles_["keyspace '" + trail.name + "'"] = outcome;
        }
    }
    co_return Status();
}

// A node that does not sync each write may forget revisions, and give them to other changes.
async::Task<Status> Archiver::check_same_past(Trail::Shard shard) {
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

async::Task<Status> Archiver::copy_changes(TrailId id, std::size_t shard, kv::ShardPoint goal) {
    const Revision until = goal.revision;
    const Trail::Shard known = index_.find(id)->shards[shard];
    KVSTORE_CO_TRY_OK(work_.check());
    if (!same_past_.contains(known.id)) {
        KVSTORE_CO_TRY_OK(co_await check_same_past(known));
    }
    const std::size_t object_bytes = desk_.settings().object_bytes;
    Piece piece{.trail = id, .shard = shard, .after = known.archived, .through = known.archived};
    Bytes rows;
    std::uint64_t proof = 0;
    Status read;
    while (read.ok() && piece.through < until) {
        const kv::ExportChanges request{
            .after = piece.through,
            .through = until,
            .bytes = std::min<std::uint64_t>(4 * kPageBytes, object_bytes)};
        const auto page = co_await read_with_retry(&kv_, known.id, request);
        read = page.ok() ? work_.check() : page.status();
        if (read.ok()) {
            rows += page->rows;
            piece.through = page->through;
            proof = page->last_hash;
        }
        const bool is_last = !read.ok() || piece.through >= until;
        if (piece.through > piece.after && (is_last || rows.size() >= object_bytes)) {
            KVSTORE_CO_TRY_OK(co_await put_changes(piece, std::exchange(rows, Bytes()), proof));
            piece.after = piece.through;
        }
    }
    if (piece.through == until && !known.is_closed()) {
        index_.find(id)->shards[shard].digest = goal.digest;
    }
    co_return read;
}

async::Task<Status> Archiver::put_changes(Piece piece, Bytes rows, std::uint64_t proof) {
    KVSTORE_CO_TRY(piece.object, co_await put(ObjectKind::kChanges, std::move(rows)));
    Trail::Shard& shard = index_.find(piece.trail)->shards[piece.shard];
    KVSTORE_ASSERT(shard.archived == piece.after);
    shard.archived = piece.through;
    shard.changes_hash = proof;
    shard.digest.reset();
    index_.open.pieces.push_back(std::move(piece));
    co_return Status();
}

// History does not tell of leases, so each round lists them.
async::Task<Status> Archiver::copy_leases(TrailId id) {
    const kv::KeyspaceHandle keyspace = kv_.keyspaces().find(index_.find(id)->name);
    if (keyspace == nullptr) {
        co_return Status();
    }
    LeaseList leases;
    for (kv::LeaseId after = 0;; after = leases.back().first) {
        const kv::CallContext context{.deadline = work_.deadline()};
        KVSTORE_CO_TRY(const auto page, co_await kv_.leases().list(context, keyspace, after));
        if (page.empty()) {
            break;
        }
        for (const kv::LeaseFacts& facts : page) {
            leases.emplace_back(facts.lease, facts.ttl_ms);
        }
        KVSTORE_CO_TRY_OK(co_await work_.pause(Duration()));
    }
    Bytes content = encode_fields(leases);
    const std::uint64_t hash = hash64(content);
    if (hash != index_.find(id)->leases_hash) {
        ObjectRef list;
        if (!leases.empty()) {
            KVSTORE_CO_TRY(list, co_await put(ObjectKind::kList, std::move(content)));
        }
        index_.find(id)->leases = list;
        index_.find(id)->leases_hash = hash;
    }
    co_return Status();
}

// Each restore point gets its own catalog, and the current access rules.
async::Task<Status> Archiver::copy_rules(const Cuts* cuts) {
    auto all = index_.open.rules;
    CutNumber since = index_.last_cut.number;
    for (const TakenCut& cut : *cuts) {
        since = since.next();
        KVSTORE_CO_TRY_OK(co_await store_rules(cut.catalog.get()));
        if (rules_.is_set() && (all.empty() || all.back().second != rules_)) {
            all.emplace_back(since, rules_);
        }
    }
    index_.open.rules = std::move(all);
    co_return Status();
}

// A single file is not encrypted, so it has no access rules.
async::Task<Status> Archiver::store_rules(const Catalog* catalog) {
    const bool has_rules = plan_.file.empty() && plan_.keyspace.empty();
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
        KVSTORE_CO_TRY(rules_, co_await put(ObjectKind::kList, encode_fields(rows)));
        rules_version_ = version;
    }
    co_return Status();
}

void Archiver::record(const TakenCut& taken, const std::map<TrailId, ObjectRef>& leases_before) {
    const Cut cut =
        index_.last_cut = {.number = index_.last_cut.number.next(), .time_ms = taken.time_ms};
    Chapter& chapter = index_.open;
    chapter.cuts.push_back(cut);
    bool has_all = true;
    for (const TakenCut::Keyspace& keyspace : taken.keyspaces) {
        Standing standing{.name = keyspace.name, .first = cut.number, .last = cut.number};
        const Trail* const trail = index_.find_open_trail(keyspace.id);
        const std::vector<kv::ShardPoint> points =
            trail != nullptr ? trail->arrange(keyspace.shards, keyspace.points)
                             : std::vector<kv::ShardPoint>();
        if (!points.empty() && extend_bases(*trail, points, taken.began)) {
            extend_span(trail->id);
            standing.trail = trail->id;
            standing.points = points;
            standing.leases_before = leases_before.at(trail->id);
            standing.leases_after = trail->leases;
        }
        has_all = has_all && standing.trail != TrailId();
        const auto before = std::ranges::find(
            chapter.standings.rbegin(), chapter.standings.rend(), keyspace.name, &Standing::name);
        if (before != chapter.standings.rend() && before->last.next() == cut.number &&
            are_alike(*before, standing)) {
            before->last = cut.number;
        } else {
            chapter.standings.push_back(std::move(standing));
        }
    }
    if (has_all) {
        whole_cut_ = cut;
        whole_cut_began_ = taken.began;
    }
}

// Returns: whether a base of the trail restores the newest cut.
bool Archiver::extend_bases(const Trail& trail,
                            const std::vector<kv::ShardPoint>& points,
                            MonotonicTime began) {
    for (std::size_t i = 0; i < points.size(); ++i) {
        const Trail::Shard& shard = trail.shards[i];
        const bool was_closed = shard.is_closed() && shard.lineage.first_child < points.size();
        index_.highest_revision = std::max(index_.highest_revision, points[i].revision);
        if (shard.archived < (was_closed ? shard.lineage.last : points[i].revision) ||
            (!trail.is_quorum() && !same_past_.contains(shard.id))) {
            return false;
        }
    }
    const std::vector<std::size_t> open = trail.open_places(points.size());
    const auto is_behind = [&](const Base& base) {
        return base.shards.size() <= points.size() && std::ranges::all_of(open, [&](std::size_t i) {
                   return i >= base.shards.size() || points[i].revision >= base.shards[i].ended;
               });
    };
    bool is_covered = false;
    for (Base& base : index_.bases) {
        if (base.trail != trail.id || !base.is_open || !base.is_whole() ||
            (whole_since_.contains(base.id) && began < whole_since_[base.id]) || !is_behind(base)) {
            continue;
        }
        if (base.first_cut == CutNumber()) {
            base.first_cut = index_.last_cut.number;
            base.first_ms = index_.last_cut.time_ms;
            whole_since_.erase(base.id);
        }
        base.last_cut = index_.last_cut.number;
        base.last_ms = index_.last_cut.time_ms;
        base.last_age_ms = index_.age_ms;
        base.last_chapter = index_.open.number;
        base.is_scheduled = base.is_scheduled || plan_.schedule.has_value();
        is_covered = true;
    }
    return is_covered;
}

void Archiver::extend_span(TrailId trail) {
    const Cut cut = index_.last_cut;
    const auto span =
        std::ranges::find(index_.spans.rbegin(), index_.spans.rend(), trail, &Span::trail);
    if (span != index_.spans.rend()) {
        const auto [early, late] = std::minmax(span->last.time_ms, cut.time_ms);
        if (late - early <= kSpanPauseMsMax + kv::milliseconds(desk_.settings().interval)) {
            span->last = cut;
            return;
        }
        span->end = "no restore points were archived for a while";
    }
    index_.spans.push_back({.trail = trail, .first = cut, .last = cut});
}

void Archiver::lose_trail(TrailId id, const std::string& why) {
    if (!why.empty() && plan_.schedule && std::ranges::count(index_.spans, id, &Span::trail) != 0) {
        ++index_.gap_count;
        log_error("the backup has a gap; starting a new full backup",
                  {{"keyspace", index_.find(id)->name}, {"reason", why}});
    }
    index_.end_trail(id, why.empty() ? "the keyspace was dropped or replaced" : why);
    wants_round_ = true;
}

}  // namespace kvstore::backup
