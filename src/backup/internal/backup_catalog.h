// What the nodes of a cluster know about its backups: one row of the system shard.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "backup/internal/repository.h"
#include "base/callback.h"
#include "base/fields.h"
#include "kv/kv.h"

template <>
struct kvstore::Fields<kvstore::backup::BackupSchedule> {
    static auto of(auto& it) { return field_list(it.every, it.keep); }
};

// Without the recovery key.
template <>
struct kvstore::Fields<kvstore::backup::BackupRequest> {
    static auto of(auto& it) {
        return field_list(it.kind,
                          it.name,
                          it.from.url,
                          it.from.key,
                          it.time_ms,
                          it.keyspace,
                          it.as,
                          it.prefix,
                          it.is_incremental,
                          it.replaces,
                          it.keeps_time_left,
                          it.has_users);
    }
};

template <>
struct kvstore::Fields<kvstore::backup::BackupJob> {
    static auto of(auto& it) {
        return field_list(it.id,
                          it.request,
                          it.state,
                          it.trouble,
                          it.bytes_done,
                          it.bytes_total,
                          it.key_count,
                          it.time_ms,
                          it.notes);
    }
};

namespace kvstore::backup {

inline constexpr std::string_view kBackupCatalogKey = "backup/desk";

using JobKind = BackupRequest::Kind;
using JobState = BackupJob::State;

// How far a restore has come.
struct RestoreProgress {
    RestorePointNumber restore_point{};  // 0: it is not chosen yet
    Revision first_revision{};
    std::uint64_t began_ms = 0;
    std::uint64_t shards_done = 0;  // of all keyspaces, in order
    std::uint64_t keys_done = 0;    // in those
    std::uint64_t steps_done = 0;   // of the next shard's merge
    std::uint64_t published = 0;    // keyspaces

    static auto fields(auto& it) {
        return field_list(it.restore_point,
                          it.first_revision,
                          it.began_ms,
                          it.shards_done,
                          it.keys_done,
                          it.steps_done,
                          it.published);
    }
};

struct JobRecord {
    BackupJob job{};
    NodeId node{};  // has its file or its recovery key; 0: the leader of the system shard does it
    bool has_recovery_key = false;
    std::uint64_t claim = 0;  // rises when a node takes it up
    RestoreProgress restore{};

    static auto fields(auto& it) {
        return field_list(it.job, it.node, it.has_recovery_key, it.claim, it.restore);
    }
};

struct BackupCatalogRow {
    std::uint64_t format = 1;

    std::string url{};
    std::string key{};
    KeyBox box{};
    Seeds seeds{};
    std::optional<BackupSchedule> schedule{};
    BackupSchedule last_schedule{.every = std::chrono::hours(24), .keep = std::chrono::days(30)};
    Revision restored_revision{};  // the highest at which a restore began
    std::string damage{};  // the last that was found, until a verify of everything finds none
    std::uint64_t damage_count = 0;  // each asks for new full backups

    // Only the archiver of this term may write what follows.
    std::uint64_t term = 0;
    ObjectRef index{};
    std::vector<std::pair<ShardId, Revision>> floors{};
    std::uint64_t archived_ms = 0;
    std::uint64_t gap_count = 0;
    std::uint64_t erasure_count = 0;  // of `index`
    std::string trouble{};

    std::vector<Erasure> erasures{};  // that the repository does not know yet
    std::vector<ShardId> lent{};      // keyspaces that have history only for the archive
    std::vector<JobRecord> jobs{};    // newest first

    [[nodiscard]] const JobRecord* running() const {
        return !jobs.empty() && jobs[0].job.state == JobState::kRunning ? jobs.data() : nullptr;
    }
    [[nodiscard]] bool is_running(JobKind kind) const {
        return running() != nullptr && running()->job.request.kind == kind;
    }
    // Whether changes go to the repository.
    [[nodiscard]] bool follows() const {
        return schedule.has_value() || is_running(JobKind::kCreate);
    }
    [[nodiscard]] bool needs_history() const { return follows() || is_running(JobKind::kSaveFile); }
    // For people; empty: none is known.
    [[nodiscard]] std::string damage_text() const {
        return damage.empty()
                   ? ""
                   : damage + ", so earlier backups may be lost; see `kvstore backup verify`";
    }
    // Errors: kConflict.
    [[nodiscard]] Status check_has_repository() const;

    static auto fields(auto& it) {
        return field_list(it.format,
                          it.url,
                          it.key,
                          it.box,
                          it.seeds,
                          it.schedule,
                          it.last_schedule,
                          it.restored_revision,
                          it.damage,
                          it.damage_count,
                          it.term,
                          it.index,
                          it.floors,
                          it.archived_ms,
                          it.gap_count,
                          it.erasure_count,
                          it.trouble,
                          it.erasures,
                          it.lent,
                          it.jobs);
    }
};

struct OpenedRepository {
    std::unique_ptr<Repository> repository;
    LoadedIndex loaded{};
    std::vector<Erasure> new_erasures{};
    std::string damage{};      // that this cluster knows of
    bool is_followed = false;  // this cluster is archiving to it
};

// Lifetime  Owned by the service.
// Runs on   The main core.
class BackupCatalog {
public:
    using Edit = Callback<Status(BackupCatalogRow& row)>;

    BackupCatalog(kv::Kv& kv, StoreProvider& provider, Settings settings)
        : kv_(kv), provider_(provider), settings_(settings), began_(kv.env().clock.now()) {}

    [[nodiscard]] kv::Kv& kv() const { return kv_; }
    [[nodiscard]] StoreProvider& provider() const { return provider_; }
    [[nodiscard]] const Settings& settings() const { return settings_; }
    // When this node started.
    [[nodiscard]] MonotonicTime began() const { return began_; }

    // As this node last saw it. Valid until the caller suspends.
    [[nodiscard]] const BackupCatalogRow& seen();
    // Linearizable.
    async::Task<Result<BackupCatalogRow>> load();
    // The same, with the timeout of `steps`.
    async::Task<Result<BackupCatalogRow>> load(StepRunner* steps);
    // Changes the newest row. `change` may run several times, also on its own result.
    // Errors: those of `change`; of a write, once `steps` gives up.
    async::Task<Status> edit(StepRunner* steps, Edit change);

    // With its newest index. Errors: those of a Repository.
    async::Task<Result<OpenedRepository>> open(StepRunner* steps, RepositoryLocation location);
    async::Task<Result<OpenedRepository>> open_file(StepRunner* steps, std::string name);
    // Still locked.
    async::Task<Result<std::unique_ptr<Repository>>> reach(StepRunner* steps,
                                                           std::string url,
                                                           Opening opening);
    // The index of a new repository.
    [[nodiscard]] ArchiveIndex first_index() const;

    // Gives every shard its keyspace's history, or else a minute; and takes all such minutes back.
    async::Task<Status> lend_history(StepRunner* steps, kv::KeyspaceInfo keyspace);
    async::Task<Status> take_history_back(StepRunner* steps);
    // The options of a keyspace, without the history that lend_history() has turned on.
    [[nodiscard]] kv::KeyspaceOptions chosen_options(const kv::KeyspaceInfo& keyspace);

private:
    async::Task<Status> edit_once(Edit* change);
    [[nodiscard]] std::optional<Bytes> floors_of(const BackupCatalogRow& row) const;

    kv::Kv& kv_;
    StoreProvider& provider_;
    Settings settings_;
    MonotonicTime began_;
    BackupCatalogRow seen_;
    MapVersion seen_version_;
};

}  // namespace kvstore::backup
