// The one writer of a repository. It runs the jobs that change the repository, and three loops:
//
//   restore points  RestorePointQueue takes one each second
//   rounds          ChangeCopier copies the changes up to them, and Archive commits an index
//   maintenance     ObjectChecker, FullBackupWriter and Retention run in turn
#pragma once

#include <map>

#include "backup/internal/full_backup_writer.h"
#include "backup/internal/object_checker.h"
#include "backup/internal/retention.h"

namespace kvstore::backup {

// Lifetime  run() has returned before it is destroyed, and so have its jobs.
// Runs on   The main core.
// Never     Waits for the maintenance lock while it holds the archive's.
class Archiver {
public:
    Archiver(BackupCatalog& backup_catalog, ArchivePlan plan)
        : archive_(backup_catalog, std::move(plan)) {}

    // Suspends: until stop(), or until it meets a permanent failure.
    async::Task<void> run();
    void stop() { steps_.worker().request_stop(); }
    [[nodiscard]] const Archive& archive() const { return archive_; }
    [[nodiscard]] const Retention& retention() const { return retention_; }

    // ---- jobs; another archiver can continue each. `steps` is the job's own ----

    async::Task<Status> create(StepRunner* steps, BackupJob* job);
    async::Task<Status> remove_label(StepRunner* steps, BackupJob* job);
    async::Task<Status> rewrite(StepRunner* steps, BackupJob* job);

private:
    using Rewritten = std::map<Serial, ObjectRef>;

    async::Task<Status> open();
    async::Task<void> guard(async::Task<Status> loop);
    async::Task<Status> round_loop();
    async::Task<Status> round();
    async::Task<Status> maintenance_loop();
    async::Task<Status> maintain();

    // Errors: the archiver or the job is stopped, or a failure has blocked the job for long.
    async::Task<Status> wait_until(StepRunner* steps, BackupJob* job, Callback<bool()> is_reached);
    async::Task<Status> rewrite_lists();
    async::Task<Status> rewrite_segment(StepRunner* steps, BackupJob* job, SegmentNumber number);
    async::Task<Status> rewrite_list(ObjectRef* list, Rewritten* done);
    async::Task<Status> rewrite_data_object(DataObject* data_object);
    async::Task<Status> sweep_for(BackupJob* job);

    Archive archive_;
    BackupCatalog& backup_catalog_ = archive_.backup_catalog();
    kv::Kv& kv_ = backup_catalog_.kv();
    env::Clock& clock_ = kv_.env().clock;
    StepRunner& steps_ = archive_.steps();
    ArchiveIndex& index_ = archive_.index();

    RestorePointQueue queue_{archive_};
    ChangeCopier copier_{archive_, queue_};
    FullBackupWriter writer_{archive_, queue_, copier_};
    ObjectChecker checker_{archive_, queue_, copier_};
    Retention retention_{archive_, copier_};
    // Held while `writer_` or a rewrite stores objects, and for an object check or a sweep.
    async::Semaphore maintenance_lock_{kv_.env().scheduler, 1};
};

}  // namespace kvstore::backup
