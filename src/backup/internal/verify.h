// Verifies a repository without restoring it.
#pragma once

#include "backup/internal/merge.h"

namespace kvstore::backup {

// Lifetime  Within what it is given. It reports its progress and its findings in `job`.
class Verifier {
public:
    Verifier(Repository& repository,
             const ArchiveIndex& index,
             const Settings& settings,
             BackupJob& job)
        : repository_(repository), index_(index), settings_(settings), job_(job) {}

    // Reads every object that a kept restore point needs, and compares the digests at the last
    // restore point of each full backup. Continues after damage. `known`: damage that was found
    // before.
    // Errors: kCorruption; those of the repository.
    async::Task<Status> verify_all(Status known);
    // Reads what a restore of it would read.
    async::Task<Status> verify_moment(const Moment* moment);
    // Returns: how many keys the keyspace has at the full backup's last restore point.
    async::Task<Result<std::uint64_t>> verify_full_backup(const FullBackup* full_backup);

    // Awaited after each object of a verification, with how long that took. Empty: nothing is.
    Callback<async::Task<Status>(Duration spent)> rest;

private:
    async::Task<Result<std::uint64_t>> verify(const FullBackup* full_backup,
                                              const Standing* standing);
    async::Task<Status> verify_objects(std::vector<ObjectRef> objects);
    async::Task<Status> verify_fixtures();
    // Counts damage. Errors: any other failure.
    Status note(const Status& outcome);
    [[nodiscard]] Status verdict() const;

    Repository& repository_;
    const ArchiveIndex& index_;
    const Settings& settings_;
    BackupJob& job_;
    std::uint64_t fault_count_ = 0;
    std::uint64_t object_count_ = 0;
};

}  // namespace kvstore::backup
