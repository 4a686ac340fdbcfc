#include "backup/internal/restore.h"

#include <algorithm>
#include <set>
#include <utility>

#include "access/policy_sync.h"
#include "backup/format/catalog.h"
#include "backup/internal/loader.h"
#include "base/parse.h"
#include "base/time_text.h"
#include "kv/catalog/function_store.h"
#include "kv/catalog/restores.h"
#include "kv/shard/backup_requests.h"
#include "kv/tables/table_store.h"
#include "kv/types/databases.h"
#include "kv/types/keyspace_record.h"
#include "mvcc/internal_operations.h"

namespace kvstore::backup {
namespace {

// Beyond every revision that the lost state may have handed out.
constexpr std::uint64_t kRevisionJump = 1'000'000'000;
constexpr std::size_t kGrantsAtOnce = 1'000;
// The notes of a job are stored in one row of the system shard.
constexpr std::size_t kDisabledNamesBytesMax = 64U << 10U;
constexpr std::string_view kFunctionsOmitted = "no function library was restored: ";

std::string list_disabled_users(const security::Policy& saved) {
    std::string names;
    std::size_t omitted = 0;
    for (const auto& [name, user] : saved.users) {
        if (user.is_disabled && names.size() < kDisabledNamesBytesMax) {
            names += (names.empty() ? "'" : ", '") + name + "'";
        } else if (user.is_disabled) {
            ++omitted;
        }
    }
    return omitted == 0 ? names : names + " and " + std::to_string(omitted) + " more";
}

// Adds the users, roles, revoked certificates and audited keyspaces that `policy` lacks. New users
// are disabled, and the stricter audit level wins. Existing users and roles stay as they are.
// Returns: notes for the operator.
std::vector<std::string> merge_saved_policy(const security::Policy& saved,
                                            security::Policy& policy) {
    policy.roles.insert(saved.roles.begin(), saved.roles.end());
    std::size_t added = 0;
    std::size_t dropped_ids = 0;
    std::set<std::string> spiffe_ids;
    for (const auto& [name, user] : policy.users) {
        spiffe_ids.insert(user.spiffe_id);
    }
    for (auto [name, user] : saved.users) {
        if (!user.spiffe_id.empty() && spiffe_ids.contains(user.spiffe_id)) {
            user.spiffe_id.clear();
            dropped_ids += policy.users.contains(name) ? 0U : 1U;
        }
        user.is_disabled = true;
        added += policy.users.emplace(name, std::move(user)).second ? 1U : 0U;
    }
    policy.revoked.insert(saved.revoked.begin(), saved.revoked.end());
    for (const auto& [keyspace, level] : saved.audited) {
        security::Audited& current = policy.audited.try_emplace(keyspace, level).first->second;
        current = std::max(current, level);
    }

    std::vector<std::string> notes{"users restored, and disabled until `kvstore user enable`: " +
                                   std::to_string(added)};
    if (const std::string names = list_disabled_users(saved); !names.empty()) {
        notes.push_back("users that were already disabled in the backup, and should stay so: " +
                        names);
    }
    if (dropped_ids > 0) {
        notes.push_back(
            "users restored without their SPIFFE id, because another user has it now: " +
            std::to_string(dropped_ids));
    }
    if (!saved.revoked.empty()) {
        notes.push_back("certificate revocations restored: " +
                        std::to_string(saved.revoked.size()));
    }
    if (!saved.audited.empty()) {
        notes.push_back("keyspace audit settings restored: " +
                        std::to_string(saved.audited.size()));
    }
    return notes;
}

// Adds the libraries that the cluster lacks. One that differs is replaced only if `replaces`.
// Returns: notes for the operator.
std::vector<std::string> merge_saved_functions(const kv::FunctionLibraries& saved,
                                               bool replaces,
                                               kv::FunctionLibraries& current) {
    kv::FunctionLibraries merged = current;
    for (const auto& [name, library] : saved.by_name()) {
        if (replaces) {
            merged.erase(name);
        }
    }
    std::size_t kept = 0;
    for (const auto& [name, library] : saved.by_name()) {
        if (const auto found = merged.by_name().find(name); found != merged.by_name().end()) {
            kept += found->second.code != library.code ? 1U : 0U;
        } else if (const Status added = merged.add(library); !added.ok()) {
            return {std::string(kFunctionsOmitted) + std::string(added.message())};
        }
    }
    current = std::move(merged);
    std::vector<std::string> notes{"function libraries restored: " +
                                   std::to_string(saved.by_name().size() - kept)};
    if (kept > 0) {
        notes.push_back(
            "function libraries that differ from the backup, and were kept because --replace was "
            "not given: " +
            std::to_string(kept));
    }
    return notes;
}

// Continues the note about a restored keyspace.
std::string cache_note(const mvcc::CacheOptions& saved, const kv::KeyspaceInfo& restored) {
    if (saved.bytes_max == 0) {
        return {};
    }
    if (!restored.options.cache.is_on()) {
        return "; its keys exceed the cache limit of " + format_size(saved.bytes_max) +
               ", which may be newer than the restore point, so cache mode is off. To turn it on, "
               "run `kvstore keyspace change " +
               restored.name + " --max-memory " + std::to_string(saved.bytes_max) + " --eviction " +
               std::string(mvcc::name_of(saved.policy)) + "`";
    }
    return saved.policy == mvcc::CachePolicy::kNoEviction
               ? ""
               : "; it is a cache, and evicts the keys that exceed " + format_size(saved.bytes_max);
}

// Empty unless the keyspace is `redis/N`, and another one has the number N.
std::string hidden_database_note(const metadata::SystemRows& rows, const std::string& name) {
    const std::optional<std::uint32_t> database = kv::standard_database_of(name);
    const std::string holder = database ? kv::database_name(rows, *database) : name;
    return holder == name
               ? ""
               : "; Redis clients cannot reach it until you run `kvstore keyspace change " +
                     holder + " --no-database`";
}

// Gives a restored keyspace a role that only one can have. If another has it, `note` says so.
async::Task<Status> restore_role(
    kv::Kv* kv, std::string name, kv::KeyspaceChange change, std::string role, std::string* note) {
    const auto changed = co_await kv->catalog().change(kv::CallContext(), std::move(name), change);
    const Status why = changed.status();
    if (why.code() == Code::kInvalidArgument || why.code() == Code::kUnimplemented) {
        *note += "; it " + role + ", and " + (change.serves_etcd ? "does" : "is") +
                 " not now: " + std::string(why.message());
    } else if (!why.ok()) {
        co_return Status(Code::kUnavailable, std::string(why.message()));
    }
    co_return Status();
}

}  // namespace

Restore::Restore(Parts parts, Moment moment)
    : parts_(std::move(parts)), moment_(std::move(moment)) {
    if (job_.request.is_users_only()) {
        moment_.keyspaces.clear();
    }
}

std::string Restore::name_of(const Standing& standing) const {
    return job_.request.as.empty() ? standing.name : job_.request.as;
}

std::string Restore::staged_name_of(const Standing& standing) const {
    return name_of(standing) + std::string(kStagedSign) + std::to_string(job_.id);
}

const kv::KeyspaceOptions& Restore::options_of(const Standing& standing) const {
    const auto own = settings_.find(standing.stream);
    return own != settings_.end() ? own->second : index_.find(standing.stream)->options;
}

std::uint64_t Restore::uncertain_cache_share(const Standing& standing) const {
    const ChangeStream& stream = *index_.find(standing.stream);
    if (settings_.contains(stream.id) || stream.options.cache.bytes_max == 0) {
        return 0;
    }
    const std::size_t shard_count = stream.open_places(standing.points.size()).size();
    return std::max<std::uint64_t>(stream.options.cache.bytes_max / shard_count, 1);
}

async::Task<Status> Restore::load_settings() {
    const auto rows = co_await repository_.load_fields<security::Rows>(moment_.rules);
    // The keys can be restored without that object.
    if (rows.status().code() == Code::kCorruption) {
        const std::string note = "check the settings of the restored keyspaces, since " +
                                 std::string(rows.status().message());
        std::erase(job_.notes, note);
        job_.notes.push_back(note);
        co_return Status();
    }
    KVSTORE_CO_TRY_OK(rows.status());
    for (const Standing& standing : moment_.keyspaces) {
        const ChangeStream& stream = *index_.find(standing.stream);
        KVSTORE_CO_TRY(const auto own, find_settings(*rows, stream.keyspace));
        if (!own) {
            continue;
        }
        if (own->replication != stream.options.replication) {
            co_return Status(Code::kCorruption, "the index of the backup is inconsistent");
        }
        settings_.emplace(stream.id, *own);
    }
    co_return Status();
}

async::Task<Status> Restore::run() {
    if (progress_.restore_point == RestorePointNumber()) {
        KVSTORE_CO_TRY_OK(co_await begin());
        KVSTORE_CO_TRY_OK(co_await parts_.save());
    }
    if (moment_.restore_point.time_ms != job_.time_ms) {
        co_return Status(Code::kConflict,
                         "the backup has changed during the restore; restore again");
    }
    KVSTORE_CO_TRY_OK(co_await load_settings());
    KVSTORE_CO_TRY_OK(co_await fill_all());
    for (; progress_.published < moment_.keyspaces.size(); ++progress_.published) {
        KVSTORE_CO_TRY_OK(co_await parts_.save());
        KVSTORE_CO_TRY_OK(co_await steps_.retry(
            &Restore::publish, this, &moment_.keyspaces[progress_.published]));
    }
    // The libraries belong to no keyspace, so a restore of a part leaves them alone.
    if (job_.request.keyspace.empty() && job_.request.as.empty() && job_.request.prefix.empty()) {
        const Status restored = co_await steps_.retry(&Restore::restore_functions, this);
        KVSTORE_CO_TRY_OK(steps_.check());
        // The keyspaces are restored by now, so this does not fail the job.
        if (!restored.ok()) {
            job_.notes.push_back(std::string(kFunctionsOmitted) + std::string(restored.message()));
        }
    }
    if (!job_.request.has_users) {
        co_await note_omitted_users();
        co_return Status();
    }
    co_return co_await steps_.retry(&Restore::restore_users, this);
}

async::Task<Status> Restore::begin() {
    if (!job_.request.as.empty() && moment_.keyspaces.size() != 1) {
        co_return Status(Code::kInvalidArgument,
                         "the backup holds " + std::to_string(moment_.keyspaces.size()) +
                             " keyspaces, but only one can be renamed; choose it with --keyspace");
    }
    if (job_.request.has_users && parts_.policy_sync.stage() == security::Stage::kOpen) {
        co_return Status(
            Code::kInvalidArgument,
            std::string(job_.request.is_users_only() ? "--users-only" : "--with-users") +
                " needs a secured cluster; run `kvstore security enable` first");
    }
    if (job_.request.is_users_only()) {
        KVSTORE_CO_TRY(const security::Policy saved, co_await load_saved_policy());
        if (saved.version == 0) {
            co_return Status(Code::kNotFound,
                             "this backup has no users; its cluster was not secured");
        }
    }
    // Dropped results of earlier restores have handed out revisions too.
    Revision highest =
        std::max(index_.highest_revision, parts_.backup_catalog.seen().restored_revision);
    // Damage is to show before any keyspace has its name.
    std::vector<ObjectRef> lists{job_.request.has_users ? moment_.rules : ObjectRef()};
    for (const Standing& standing : moment_.keyspaces) {
        KVSTORE_CO_TRY_OK(kv::check_keyspace_name(name_of(standing)));
        const Result<Revision> in_use =
            co_await steps_.retry(&Restore::check_name, this, name_of(standing));
        if (in_use.status().code() == Code::kAlreadyExists && job_.request.has_users) {
            co_return Status(
                Code::kAlreadyExists,
                std::string(in_use.status().message()) + "; --users-only restores the users alone");
        }
        KVSTORE_CO_TRY_OK(in_use.status());
        highest = std::max(highest, *in_use);
        lists.insert(lists.end(), {standing.leases_before, standing.leases_after});
    }
    KVSTORE_CO_TRY_OK(co_await repository_.check_all(std::move(lists)));
    progress_ = {.restore_point = moment_.restore_point.number,
                 .first_revision = highest.plus(kRevisionJump),
                 .began_ms = kv_.now_ms()};
    job_.time_ms = moment_.restore_point.time_ms;
    co_return Status();
}

async::Task<Result<Revision>> Restore::check_name(std::string name) {
    KVSTORE_CO_TRY_OK(co_await kv_.keyspaces().refresh(steps_.deadline()));
    const kv::KeyspaceHandle old = kv_.keyspaces().find(name);
    if (old == nullptr || kv::is_shelved(*kv_.view(), old->info().shard)) {
        co_return Revision();
    }
    const Status not_empty(
        Code::kAlreadyExists,
        "keyspace '" + name +
            "' is not empty; use --as NAME to restore under another name, or --replace");
    Revision highest = old->info().restoration.whole_at;
    if (old->is_quorum()) {
        if (kv_.level() < kv::kReplaceRingLevel) {
            co_return Status(Code::kAlreadyExists,
                             "quorum keyspace '" + name +
                                 "' exists, and replacing it needs cluster version 4; drop it "
                                 "first, or use --as NAME");
        }
        if (!job_.request.replaces) {
            const kv::CallContext context{.deadline = steps_.deadline()};
            KVSTORE_CO_TRY(const std::uint64_t count,
                           co_await kv_.reads().count_keys(context, old));
            KVSTORE_CO_TRY_OK(count == 0 ? Status() : not_empty);
        }
        co_return highest;
    }
    const std::vector<kv::ShardHandle> shards = old->shards();
    for (const kv::ShardHandle& shard : shards) {
        const auto seen = co_await kv_.shard_client().read(
            kv::internal_call(steps_.deadline()), shard->id(), kv::GetShardPoint());
        if (!seen.ok() && job_.request.replaces) {
            break;  // that may be the reason for the restore
        }
        KVSTORE_CO_TRY_OK(seen.status());
        if (seen->point.digest != 0 && !job_.request.replaces) {
            co_return not_empty;
        }
        highest = std::max(highest, seen->point.revision);
    }
    co_return highest;
}

async::Task<Result<kv::KeyspaceHandle>> Restore::stage(const Standing* standing, bool must_exist) {
    KVSTORE_CO_TRY_OK(co_await kv_.keyspaces().refresh(steps_.deadline()));
    const std::string name = staged_name_of(*standing);
    if (kv::KeyspaceHandle known = kv_.keyspaces().find(name)) {
        co_return known;
    }
    if (must_exist) {
        co_return kv::dropped_status(name);
    }
    if (kv_.keyspaces().list().size() >= kv_.limits().keyspace_count_max) {
        co_return Status(Code::kTooLarge,
                         "the cluster has the maximum number of keyspaces; drop one");
    }
    const ChangeStream& stream = *index_.find(standing->stream);
    kv::KeyspaceOptions options = options_of(*standing);
    options.history = Duration();
    std::vector<Bytes> split_at;
    for (const std::size_t place : stream.open_places(standing->points.size())) {
        if (!stream.shards[place].range_start.empty()) {
            split_at.push_back(stream.shards[place].range_start);
        }
    }
    auto made = co_await kv_.catalog().create_aside(name, options, std::move(split_at));
    if (made.status().code() == Code::kAlreadyExists || made.status().code() == Code::kConflict) {
        co_return Status(Code::kUnavailable, std::string(made.status().message()));
    }
    co_return made;
}

// Before the records, so that loading them writes the entries of indexes.
async::Task<Status> Restore::restore_tables(const Standing* standing, kv::KeyspaceHandle staged) {
    if (!index_.has_functions) {
        co_return Status();
    }
    KVSTORE_CO_TRY(const auto rows,
                   co_await repository_.load_fields<security::Rows>(moment_.rules));
    const Bytes key = kv::tables_key(index_.find(standing->stream)->keyspace);
    const auto row = std::ranges::find(rows, key, &security::Rows::value_type::first);
    if (row == rows.end()) {
        co_return Status();
    }
    KVSTORE_CO_TRY(const auto saved, mvcc::TableDefinitions::decode(row->second));
    if (saved.all.empty()) {
        co_return Status();
    }
    kv::TablesEdit copy = [&saved](mvcc::TableDefinitions& tables) {
        tables.all = saved.all;
        tables.last_index_id = saved.last_index_id;
        return Status();
    };
    const auto changed =
        co_await kv::change_tables(&kv_.shard_client().proposer(), staged, std::move(copy));
    co_return changed.status();
}

async::Task<Status> Restore::fill_all() {
    std::vector<Erasure> erasures = index_.erasures;
    std::ranges::copy(parts_.source.new_erasures, std::back_inserter(erasures));
    struct Step {
        const Standing* standing;
        std::size_t shard;
        ShardPlan plan;
    };
    std::vector<Step> steps;
    job_.bytes_total = job_.bytes_done = 0;
    for (const Standing& standing : moment_.keyspaces) {
        const FullBackup* const full_backup =
            index_.find_full_backup(standing.stream, moment_.restore_point.number);
        KVSTORE_CO_TRY(auto plans,
                       co_await plan_shards(&repository_, &index_, full_backup, &standing));
        for (std::size_t i = 0; i < plans.size(); ++i) {
            job_.bytes_total += plans[i].bytes();
            job_.bytes_done += steps.size() < progress_.shards_done ? plans[i].bytes() : 0;
            steps.push_back({.standing = &standing, .shard = i, .plan = std::move(plans[i])});
        }
    }
    while (progress_.shards_done < steps.size()) {
        const Step& step = steps[progress_.shards_done];
        const auto find = [&] {
            return stage(step.standing, step.shard != 0 || progress_.steps_done != 0);
        };
        KVSTORE_CO_TRY(const kv::KeyspaceHandle staged, co_await steps_.retry(find));
        if (step.shard == 0) {
            KVSTORE_CO_TRY_OK(
                co_await steps_.retry(&Restore::restore_tables, this, step.standing, staged));
        }
        std::map<std::uint64_t, ErasedKeys> erased;
        for (const DataObject& data_object : step.plan.data_objects) {
            erased.try_emplace(data_object.shard,
                               index_.seeds,
                               erasures,
                               *index_.find(data_object.stream),
                               data_object.shard);
        }
        Loader loader(kv_,
                      steps_,
                      parts_.record,
                      {.keyspace = staged,
                       .shard = staged->info().shard.plus(step.shard),
                       .erased = std::move(erased),
                       .clock_ahead_ms = step.plan.point.clock_ahead_ms,
                       .uncertain_cache_bytes_max = uncertain_cache_share(*step.standing)});
        Merge merge(
            repository_, index_.seeds, step.plan, parts_.backup_catalog.settings().merge_keys_max);
        KVSTORE_CO_TRY_OK(co_await loader.fill(&merge));
    }
    co_return Status();
}

// All leases stand before any shard asks for one.
async::Task<Status> Restore::end_load(const Standing* standing, kv::KeyspaceHandle staged) {
    KVSTORE_CO_TRY(LeaseList leases,
                   co_await repository_.load_fields<LeaseList>(standing->leases_before));
    KVSTORE_CO_TRY(const LeaseList later,
                   co_await repository_.load_fields<LeaseList>(standing->leases_after));
    leases.insert(leases.end(), later.begin(), later.end());
    std::ranges::sort(leases);
    leases.erase(std::ranges::unique(leases).begin(), leases.end());
    for (std::size_t next = 0; next < leases.size() && !staged->is_dropped();) {
        const ShardId home = kv::home_of(*staged, leases[next].first)->id();
        std::vector<mvcc::Operation> grants;
        for (; next < leases.size() && grants.size() < kGrantsAtOnce &&
               kv::home_of(*staged, leases[next].first)->id() == home;
             ++next) {
            grants.push_back(mvcc::grant_lease(leases[next].first, leases[next].second));
        }
        const auto granted = co_await kv_.restores().execute(staged, home, std::move(grants));
        KVSTORE_CO_TRY_OK(granted.status().code() == Code::kAlreadyExists ? Status()
                                                                          : granted.status());
    }
    const Duration history = options_of(*standing).history;
    const std::vector<mvcc::Operation> ending{mvcc::end_load(kv::milliseconds(history))};
    const std::vector<kv::ShardHandle> shards = staged->shards();
    for (const kv::ShardHandle& shard : shards) {
        const auto ended = co_await kv_.restores().execute(staged, shard->id(), ending);
        KVSTORE_CO_TRY_OK(ended.status());
    }
    co_return Status();
}

async::Task<Status> Restore::publish(const Standing* standing) {
    const ChangeStream& stream = *index_.find(standing->stream);
    const kv::KeyspaceOptions& options = options_of(*standing);
    kv::Publication publication{.staged = staged_name_of(*standing),
                                .name = name_of(*standing),
                                .history = options.history,
                                .whole_at = progress_.first_revision.next(),
                                .replaces = {}};
    KVSTORE_CO_TRY_OK(co_await kv_.keyspaces().refresh(steps_.deadline()));
    if (const kv::KeyspaceHandle staged = kv_.keyspaces().find(publication.staged)) {
        const Result<Revision> checked = co_await check_name(publication.name);
        Status done = checked.status();
        if (done.ok() && !stream.is_quorum()) {
            done = co_await end_load(standing, staged);
        }
        // The keyspace of a job that was cancelled may be half dropped.
        if (const JobRecord* const running = parts_.backup_catalog.seen().running();
            running == nullptr || running->job.id != job_.id) {
            co_return Status(Code::kConflict, "the job has ended");
        }
        if (done.ok()) {
            publication.permit = {Bytes(kBackupCatalogKey),
                                  encode_fields(parts_.backup_catalog.seen())};
            const kv::KeyspaceHandle old = kv_.keyspaces().find(publication.name);
            publication.replaces = old != nullptr ? old->info().shard : ShardId();
            done = co_await kv_.restores().publish(publication);
        }
        // An earlier try may have been finished meanwhile.
        if (done.code() == Code::kConflict || done.code() == Code::kNotFound ||
            (!done.ok() && staged->is_dropped())) {
            co_return Status(Code::kUnavailable, std::string(done.message()));
        }
        KVSTORE_CO_TRY_OK(done);
    }
    const kv::KeyspaceHandle shown = kv_.keyspaces().find(publication.name);
    if (shown == nullptr || shown->info().restoration.whole_at != publication.whole_at) {
        co_return kv_.keyspaces().find(publication.staged) == nullptr
            ? kv::dropped_status(publication.staged)
            : Status(Code::kUnavailable, "the keyspaces were changed concurrently");
    }
    std::string note = "keyspace '" + publication.name + "' is restored";
    if (stream.is_quorum()) {
        note += " from its full backup of " +
                format_time(
                    index_.find_full_backup(stream.id, moment_.restore_point.number)->began_ms) +
                ", since a quorum keyspace has no history";
    }
    if (const ShardId replaced = shown->info().restoration.replaced;
        replaced != ShardId() && job_.request.replaces) {
        note += "; its former keys, if it had any, stay for a day in '" +
                kv::shelved_name(publication.name, replaced) + "'";
    }
    if (options.serves_etcd && job_.request.as.empty() && !shown->info().options.serves_etcd) {
        kv::KeyspaceChange change;
        change.serves_etcd = true;
        KVSTORE_CO_TRY_OK(
            co_await restore_role(&kv_, publication.name, change, "served the etcd API", &note));
    }
    if (options.database != 0 && job_.request.as.empty() && shown->info().options.database == 0) {
        kv::KeyspaceChange change;
        change.database = options.database;
        std::string role = "was Redis database " + std::to_string(options.database);
        KVSTORE_CO_TRY_OK(
            co_await restore_role(&kv_, publication.name, change, std::move(role), &note));
    }
    note += hidden_database_note(kv_.view()->rows, publication.name);
    job_.notes.push_back(note + cache_note(options.cache, shown->info()));
    co_return Status();
}

async::Task<Status> Restore::restore_functions() {
    KVSTORE_CO_TRY(const auto rows,
                   co_await repository_.load_fields<security::Rows>(moment_.rules));
    KVSTORE_CO_TRY(const kv::FunctionLibraries saved, kv::FunctionLibraries::of_rows(rows));
    if (saved.by_name().empty()) {
        co_return Status();
    }
    std::vector<std::string> notes;
    kv::FunctionsEdit add = [&](kv::FunctionLibraries& libraries) {
        notes = merge_saved_functions(saved, job_.request.replaces, libraries);
        return Status();
    };
    KVSTORE_CO_TRY_OK(co_await kv::change_functions(&kv_, std::move(add)));
    KVSTORE_CO_TRY_OK(co_await steps_.sleep(kv::kFunctionsSpreadTime));
    job_.notes.insert(job_.notes.end(), notes.begin(), notes.end());
    co_return Status();
}

async::Task<Result<security::Policy>> Restore::load_saved_policy() {
    KVSTORE_CO_TRY(const auto rows,
                   co_await repository_.load_fields<security::Rows>(moment_.rules));
    co_return security::Policy::of_rows(rows);
}

async::Task<Status> Restore::restore_users() {
    KVSTORE_CO_TRY(const security::Policy saved, co_await load_saved_policy());
    std::vector<std::string> notes;
    access::RulesEdit add = [&](security::Policy& policy) {
        notes = merge_saved_policy(saved, policy);
        return Status();
    };
    security::Caller owner;
    owner.credential.kind = security::Credential::Kind::kOwner;
    const auto changed = co_await parts_.policy_sync.change(std::move(owner), std::move(add));
    KVSTORE_CO_TRY_OK(changed.status());
    job_.notes.insert(job_.notes.end(), notes.begin(), notes.end());
    co_return Status();
}

// The keyspaces are restored by now, so a failure to read the rules does not fail the job.
async::Task<void> Restore::note_omitted_users() {
    const Result<security::Policy> saved = co_await load_saved_policy();
    const Result<security::Policy> current = security::Policy::of_rows(kv_.view()->rows.rows);
    if (!saved.ok() || !current.ok()) {
        co_return;
    }
    security::Policy merged = *current;
    merge_saved_policy(*saved, merged);
    if (merged != *current) {
        job_.notes.emplace_back(
            "the backup has users or access rules that this cluster lacks; to restore them, run "
            "`kvstore backup restore --users-only` on the same backup");
    }
}

}  // namespace kvstore::backup
