#include "backup/internal/requests.h"

#include <algorithm>
#include <utility>

#include "backup/internal/copies.h"
#include "base/text/ascii.h"
#include "base/time_text.h"
#include "kv/types/keyspace_record.h"
#include "kv/types/position.h"

namespace kvstore::backup {
namespace {

constexpr std::size_t kJobsKept = 8;
constexpr std::size_t kLabelBytesMax = 128;
constexpr std::size_t kRequestBytesMax = 128U << 10U;
constexpr std::size_t kWaitingErasuresMax = 10'000;
// The bits of a term from this one up are random, and constant for the life of a cluster. They tell
// apart clusters that have the same id because they had the same --initial-cluster.
constexpr unsigned kIncarnationShift = 44;

Status check_is_idle(const BackupCatalogRow& row) {
    if (row.running() == nullptr) {
        return {};
    }
    return {
        Code::kConflict,
        "job " + std::to_string(row.running()->job.id) +
            " is running; see `kvstore backup status`, or stop it with `kvstore backup cancel`"};
}

void trim_url(std::string& url) {
    while (url.size() > 1 && url.ends_with('/') && !url.ends_with("://")) {
        url.pop_back();
    }
}

// An `init` that was cut short leaves keys and an index of term 0, and no marker.
async::Task<Status> clear_for_init(Repository* repository, std::string url) {
    std::vector<std::string> leftovers;
    for (std::string after;; after = leftovers.back()) {
        KVSTORE_CO_TRY(const std::vector<std::string> names,
                       co_await repository->list_page("", after));
        if (names.empty() || names.back() <= after) {
            break;
        }
        for (const std::string& name : names) {
            const ObjectRef ref = ObjectRef::parse(name).value_or(ObjectRef());
            if (ref.kind != ObjectKind::kKeys &&
                (ref.kind != ObjectKind::kIndex || ref.serial.term != 0)) {
                co_return Status(Code::kConflict,
                                 url + " is not empty; give the backup its own directory");
            }
            leftovers.push_back(name);
        }
    }
    for (const std::string& name : leftovers) {
        static_cast<void>(co_await repository->store().remove(name));
    }
    co_return Status();
}

// Returns: the recovery key, if it is new.
async::Task<Result<std::string>> add_key(BackupCatalog* backup_catalog,
                                         Repository* repository,
                                         RepositoryLocation location) {
    env::Entropy& entropy = backup_catalog->kv().env().entropy;
    const std::string drawn = location.recovery_key.empty() ? draw_recovery_key(entropy) : "";
    location.recovery_key += drawn;
    KVSTORE_CO_TRY(
        KeyBox box,
        co_await make_key_box(&backup_catalog->provider(), &entropy, location, repository->keys()));
    KVSTORE_CO_TRY_OK(
        co_await repository->unlock(&backup_catalog->provider(), std::move(box), location));
    co_return drawn;
}

Status check_may_init(const BackupCatalogRow& row,
                      const RepositoryLocation& location,
                      bool is_node_encrypted) {
    if (row.schedule && row.url != location.url) {
        return {Code::kConflict,
                "the cluster is archiving to " + row.url +
                    "; to leave that repository, run `kvstore backup stop` first"};
    }
    if (location.key.empty() && (row.box.generation != 0 || is_node_encrypted)) {
        return {Code::kInvalidArgument,
                "the cluster's data or backups are encrypted; give --key SOURCE, or --key none for "
                "unencrypted backups"};
    }
    return check_is_idle(row);
}

Status other_cluster_status(const std::string& url) {
    return {Code::kConflict,
            url +
                " belongs to another cluster; restore from it with --from, and give "
                "this cluster an empty directory"};
}

// Incarnation 0 is that of clusters whose first repository was created before 0.4.0.
std::uint64_t first_term(const Seeds& seeds) {
    constexpr std::uint64_t kIncarnationMax = INT64_MAX >> kIncarnationShift;
    return (1 + (fingerprint_of(seeds, "incarnation").first % kIncarnationMax))
           << kIncarnationShift;
}

// Term 0 is that of `init`, so such a repository has no restore points.
bool may_have_written(const BackupCatalogRow& row, std::uint64_t term) {
    return term == 0 ||
           (term <= row.term && term >> kIncarnationShift == row.term >> kIncarnationShift);
}

Status adopt_repository(BackupCatalogRow& row,
                        const RepositoryLocation& location,
                        const KeyBox& box,
                        const LoadedIndex& loaded) {
    if (row.seeds != loaded.index.seeds) {
        if (!may_have_written(row, loaded.ref.serial.term)) {
            return other_cluster_status(location.url);
        }
        row = {.seeds = loaded.index.seeds,
               .schedule = row.schedule,
               .last_schedule = row.last_schedule,
               .restored_revision = row.restored_revision,
               .term = row.url.empty() ? first_term(loaded.index.seeds) : row.term,
               .gap_count = loaded.index.gap_count,
               .erasure_count = loaded.index.erasure_count,
               .lent = row.lent,
               .jobs = row.jobs};
    }
    if (loaded.index.erasure_count > row.erasure_count + row.erasures.size()) {
        return {Code::kConflict,
                "a copy of this cluster has erased keys in " + location.url +
                    ", and every backup there would lack them; give an empty directory"};
    }
    // An index without floors was not committed by this cluster, so the archiver ends its change
    // streams.
    if (loaded.ref.serial > row.index.serial) {
        row.floors.clear();
    }
    if (loaded.ref.serial >= row.index.serial) {
        row.index = loaded.ref;
    } else if (row.url != location.url) {
        return {Code::kConflict,
                location.url + " is an older copy of " + row.url +
                    "; copy it again, or give an empty directory"};
    }
    if (box.generation >= row.box.generation) {
        row.box = box;
        row.key = location.key;
    }
    row.url = location.url;
    row.trouble.clear();
    row.damage_count = std::max(row.damage_count, loaded.index.healed_count);
    row.term = std::max(row.term, loaded.ref.serial.term) + 1;
    return check_is_idle(row);
}

Status check_request(const BackupRequest& request, std::uint64_t now_ms) {
    constexpr std::uint64_t kClockSlackMs = 2'000;
    const auto wrong = [](const char* why) {
        return Status(Code::kInvalidArgument, why);
    };
    if (request.kind == JobKind::kCreate &&
        (request.name.size() > kLabelBytesMax || !has_letters_or(request.name, "._-:"))) {
        return wrong("a backup name must be 1 to 128 characters from a-z A-Z 0-9 . _ - :");
    }
    if (request.name.empty() &&
        (request.kind == JobKind::kDelete || request.kind >= JobKind::kSaveFile)) {
        return wrong("a name is needed");
    }
    if (!request.name.empty() && request.time_ms != 0) {
        return wrong("give the name of a backup or a time, not both");
    }
    if (request.time_ms > now_ms + kClockSlackMs) {
        return {Code::kInvalidArgument,
                "that time is in the future; the cluster's current time is " + format_time(now_ms)};
    }
    if (request.is_users_only() && (!request.as.empty() || !request.prefix.empty() ||
                                    request.replaces || request.keeps_time_left)) {
        return wrong(
            "--users-only restores no keys; leave out --as, --prefix, --replace and "
            "--keep-time-left");
    }
    if (!request.prefix.empty() && request.replaces) {
        return wrong(
            "--replace with --prefix would leave only the prefix in the keyspace; restore it under "
            "another name with --as NAME");
    }
    if (encode_fields(request).size() > kRequestBytesMax) {
        return {Code::kTooLarge, "the names and the prefix of a job cannot exceed 128 KiB"};
    }
    return request.as.empty() ? Status() : kv::check_keyspace_name(request.as);
}

}  // namespace

async::Task<Result<std::string>> Requests::init(RepositoryLocation location,
                                                bool is_node_encrypted) {
    trim_url(location.url);
    BackupCatalog::Edit check = [&](const BackupCatalogRow& row) {
        return check_may_init(row, location, is_node_encrypted);
    };
    KVSTORE_CO_TRY_OK(co_await backup_catalog_.edit(&steps_, std::move(check)));
    location.key = location.key == "none" ? "" : location.key;
    if (location.key.empty() && !location.recovery_key.empty()) {
        co_return Status(Code::kInvalidArgument, "a recovery key requires --key");
    }
    KVSTORE_CO_TRY(const auto repository,
                   co_await backup_catalog_.reach(&steps_, location.url, Opening::kNew));
    LoadedIndex loaded{.ref = {}, .index = backup_catalog_.first_index()};
    std::string recovery_key;
    const Result<Bytes> marker = co_await repository->load_raw(std::string(kMarkerName));
    if (marker.ok() && *marker != marker_text(loaded.index.cluster)) {
        co_return other_cluster_status(location.url);
    }
    if (marker.ok()) {
        location.recovery_key.clear();
        KVSTORE_CO_TRY_OK(
            co_await repository->unlock_stored(&backup_catalog_.provider(), location));
        KVSTORE_CO_TRY(loaded, co_await repository->load_index(ObjectRef()));
    } else {
        KVSTORE_CO_TRY_OK(marker.status().code() == Code::kNotFound ? Status() : marker.status());
        KVSTORE_CO_TRY_OK(co_await clear_for_init(repository.get(), location.url));
        if (!location.key.empty()) {
            KVSTORE_CO_TRY(recovery_key,
                           co_await add_key(&backup_catalog_, repository.get(), location));
        }
        KVSTORE_CO_TRY(loaded.ref,
                       co_await repository->put(ObjectKind::kIndex, loaded.index.encode()));
        KVSTORE_CO_TRY_OK(co_await repository->put_fixtures(loaded.index.cluster));
    }
    BackupCatalog::Edit adopt = [&](BackupCatalogRow& row) {
        return adopt_repository(row, location, repository->box(), loaded);
    };
    KVSTORE_CO_TRY_OK(co_await backup_catalog_.edit(&steps_, std::move(adopt)));
    co_return recovery_key;
}

async::Task<Result<std::string>> Requests::rotate_keys(RepositoryLocation location) {
    KVSTORE_CO_TRY(const BackupCatalogRow before, co_await backup_catalog_.load());
    KVSTORE_CO_TRY_OK(before.check_has_repository());
    KVSTORE_CO_TRY_OK(check_is_idle(before));
    if (before.box.generation == 0) {
        co_return Status(
            Code::kConflict,
            "the repository is not encrypted; make a new one with `kvstore backup init … --key`");
    }
    const RepositoryLocation own{.recovery_key = location.recovery_key};
    KVSTORE_CO_TRY(const OpenedRepository opened, co_await backup_catalog_.open(&steps_, own));
    Repository& repository = *opened.repository;
    KVSTORE_CO_TRY_OK(co_await check_is_only_writer(&backup_catalog_, &repository, before.index));
    location.key = location.key.empty() ? before.key : location.key;
    KVSTORE_CO_TRY(const std::string recovery_key,
                   co_await add_key(&backup_catalog_, &repository, location));
    KVSTORE_CO_TRY_OK(co_await repository.put_fixtures(opened.loaded.index.cluster));
    BackupCatalog::Edit adopt = [&](BackupCatalogRow& row) {
        if (row.box != before.box && row.box != repository.box()) {
            return Status(Code::kConflict,
                          "the encryption keys were changed concurrently; try again");
        }
        row.box = repository.box();
        row.key = location.key;
        ++row.term;
        return Status();
    };
    const Status adopted = co_await backup_catalog_.edit(&steps_, std::move(adopt));
    if (!adopted.ok()) {
        co_return Status(adopted.code(),
                         Effect::kUnknown,
                         std::string(adopted.message()) +
                             "; the old recovery key may no longer be valid, so rotate again");
    }
    for (const SealedObject& copy : before.box.objects()) {
        static_cast<void>(co_await repository.store().remove(copy.ref.name()));  // or a sweep does
    }
    co_return recovery_key;
}

async::Task<Status> Requests::change_schedule(std::optional<BackupSchedule> schedule) {
    return backup_catalog_.edit(&steps_, [schedule](BackupCatalogRow& row) {
        BackupSchedule& last = row.last_schedule;
        last.every = schedule && schedule->every != Duration() ? schedule->every : last.every;
        last.keep = schedule && schedule->keep != Duration() ? schedule->keep : last.keep;
        if (std::min(last.every, last.keep) < std::chrono::seconds(1)) {
            return Status(Code::kInvalidArgument, "--every and --keep must be at least 1s");
        }
        row.schedule = schedule ? std::optional(last) : std::nullopt;
        row.trouble = schedule ? row.trouble : "";
        return row.check_has_repository();
    });
}

async::Task<Result<BackupStatus>> Requests::load_status() {
    KVSTORE_CO_TRY(const BackupCatalogRow row, co_await backup_catalog_.load(&steps_));
    BackupStatus status{.url = row.url,
                        .is_encrypted = row.box.generation != 0,
                        .schedule = row.schedule,
                        .archived_ms = row.archived_ms,
                        .gap_count = row.gap_count,
                        .trouble = row.trouble};
    if (!row.damage.empty()) {
        status.trouble += (row.trouble.empty() ? "" : "; ") + row.damage_text();
    }
    for (const JobRecord& record : row.jobs) {
        status.jobs.push_back(record.job);
    }
    co_return status;
}

async::Task<Result<BackupListing>> Requests::load_listing(RepositoryLocation location) {
    trim_url(location.url);
    KVSTORE_CO_TRY(const OpenedRepository opened,
                   co_await backup_catalog_.open(&steps_, std::move(location)));
    BackupListing listing = opened.loaded.index.listing();
    listing.damage = opened.damage;
    co_return listing;
}

async::Task<Result<BackupJob>> Requests::add_job(BackupRequest request) {
    KVSTORE_CO_TRY_OK(check_request(request, backup_catalog_.kv().now_ms()));
    trim_url(request.from.url);
    const bool is_of_file = request.kind >= JobKind::kSaveFile;
    JobRecord added{.has_recovery_key = !std::exchange(request.from.recovery_key, {}).empty()};
    added.node = is_of_file || added.has_recovery_key ? backup_catalog_.kv().self() : NodeId();
    const auto request_of = [&request](std::uint64_t id) {
        BackupRequest named = request;
        named.name = request.kind == JobKind::kCreate && request.name.empty()
                         ? "backup-" + std::to_string(id)
                         : request.name;
        return named;
    };
    BackupCatalog::Edit add = [&](BackupCatalogRow& row) {
        KVSTORE_TRY_OK(is_of_file || !request.from.url.empty() ? Status()
                                                               : row.check_has_repository());
        for (JobRecord& known : row.jobs) {
            const bool is_same =
                encode_fields(known.job.request) == encode_fields(request_of(known.job.id)) &&
                (!is_of_file || known.node == added.node);
            if (is_same && (&known == row.running() || known.job.id == added.job.id)) {
                known.claim += added.has_recovery_key || known.has_recovery_key ? 1U : 0U;
                known.node = added.node;
                known.has_recovery_key = added.has_recovery_key;
                added.job = known.job;
                return Status();
            }
        }
        KVSTORE_TRY_OK(check_is_idle(row));
        const std::uint64_t id = row.jobs.empty() ? 1 : row.jobs[0].job.id + 1;
        added.job = {.id = id, .request = request_of(id)};
        row.jobs.insert(row.jobs.begin(), added);
        row.jobs.resize(std::min(row.jobs.size(), kJobsKept));
        return Status();
    };
    KVSTORE_CO_TRY_OK(co_await backup_catalog_.edit(&steps_, std::move(add)));
    co_return added.job;
}

async::Task<Status> Requests::cancel_job(std::uint64_t job) {
    return backup_catalog_.edit(&steps_, [job](BackupCatalogRow& row) {
        if (row.jobs.empty() || row.jobs[0].job.id != job ||
            (row.running() == nullptr && row.jobs[0].job.state != JobState::kCancelled)) {
            return Status(Code::kNotFound, "job " + std::to_string(job) + " is not running");
        }
        row.jobs[0].job.state = JobState::kCancelled;
        row.jobs[0].job.trouble = {};
        return Status();
    });
}

async::Task<Result<bool>> Requests::add_erasure(std::string keyspace,
                                                Bytes prefix,
                                                const kv::Position* erased) {
    Erasure erasure{
        .name = std::move(keyspace), .keyspace = erased->keyspace, .prefix_size = prefix.size()};
    for (const kv::Position::Place& place : erased->places) {
        erasure.until.emplace_back(place.shard, place.revision);
    }
    bool has_repository = false;
    BackupCatalog::Edit add = [&](BackupCatalogRow& row) {
        has_repository = !row.url.empty();
        erasure.prefix = fingerprint_of(row.seeds, prefix);
        // A running restore has read the erasures already.
        if (row.is_running(JobKind::kRestore) &&
            (row.running()->job.request.keyspace.empty() ||
             row.running()->job.request.keyspace == erasure.name)) {
            return check_is_idle(row);
        }
        if (row.erasures.size() >= kWaitingErasuresMax) {
            return Status(Code::kConflict,
                          "too many erasures are waiting to be written to the repository; see "
                          "`kvstore backup status`");
        }
        if (has_repository && std::ranges::count(row.erasures, erasure) == 0) {
            row.erasures.push_back(erasure);
        }
        return Status();
    };
    KVSTORE_CO_TRY_OK(co_await backup_catalog_.edit(&steps_, std::move(add)));
    co_return has_repository;
}

}  // namespace kvstore::backup
