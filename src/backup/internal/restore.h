// A restore: every keyspace is filled aside, and only then does each get its name.
#pragma once

#include <map>
#include <string>

#include "backup/internal/backup_catalog.h"
#include "backup/internal/moment.h"
#include "security/policy.h"

namespace kvstore::access {
class PolicySync;
}  // namespace kvstore::access

namespace kvstore::backup {

// In the name of a keyspace that is being filled, before the number of its job.
inline constexpr std::string_view kStagedSign = "@restoring-";

// Lifetime  Within its parts. It keeps its progress in the record, from which another can go on.
class Restore {
public:
    struct Parts {
        BackupCatalog& backup_catalog;
        access::PolicySync& policy_sync;
        StepRunner& steps;
        OpenedRepository& source;
        JobRecord& record;
        // Stores the record. Errors: the job is no longer this node's.
        Callback<async::Task<Status>()> save;
    };

    Restore(Parts parts, Moment moment);

    // Errors: kAlreadyExists, kInvalidArgument: before anything is done. kCorruption, kDiskFull,
    //         kMemoryFull; those of the repository.
    async::Task<Status> run();

private:
    [[nodiscard]] std::string name_of(const Standing& standing) const;
    [[nodiscard]] std::string staged_name_of(const Standing& standing) const;
    [[nodiscard]] const kv::KeyspaceOptions& options_of(const Standing& standing) const;
    [[nodiscard]] std::uint64_t uncertain_cache_share(const Standing& standing) const;
    async::Task<Status> load_settings();
    async::Task<Status> begin();
    // Returns: the highest revision of the keyspace that has the name. Errors: it must stay.
    async::Task<Result<Revision>> check_name(std::string name);
    async::Task<Result<kv::KeyspaceHandle>> stage(const Standing* standing, bool must_exist);
    async::Task<Status> restore_tables(const Standing* standing, kv::KeyspaceHandle staged);
    async::Task<Status> fill_all();
    async::Task<Status> end_load(const Standing* standing, kv::KeyspaceHandle staged);
    async::Task<Status> publish(const Standing* standing);
    async::Task<Status> restore_functions();
    async::Task<Result<security::Policy>> load_saved_policy();
    async::Task<Status> restore_users();
    async::Task<void> note_omitted_users();

    Parts parts_;
    kv::Kv& kv_ = parts_.backup_catalog.kv();
    StepRunner& steps_ = parts_.steps;
    Repository& repository_ = *parts_.source.repository;
    const ArchiveIndex& index_ = parts_.source.loaded.index;
    BackupJob& job_ = parts_.record.job;
    RestoreProgress& progress_ = parts_.record.restore;
    Moment moment_;
    std::map<ChangeStreamId, kv::KeyspaceOptions> settings_;  // those that the catalog has
};

}  // namespace kvstore::backup
