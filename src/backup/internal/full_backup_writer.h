// Writes full backups an object at a time, so that another archiver can continue.
#pragma once

#include <map>

#include "backup/internal/change_copier.h"

namespace kvstore::backup {

// Lifetime    Within its archive, queue and copier.
// Runs on     The main core, one advance() at a time.
// Invariants  an object has the rows of one shard;
//             a full backup ends older ones only once it is verified
class FullBackupWriter : ArchivePart {
public:
    FullBackupWriter(Archive& archive, RestorePointQueue& queue, ChangeCopier& copier)
        : ArchivePart(archive), queue_(queue), copier_(copier) {}

    // Starts the full backups that are due, writes one object of each, and verifies finished ones.
    async::Task<Status> advance();
    // Whether every keyspace has a verified full backup that a running `create` can use.
    [[nodiscard]] bool has_fresh_full_backups() const;
    // When a full backup or its verification last made progress.
    [[nodiscard]] MonotonicTime advanced_at() const { return advanced_at_; }

private:
    [[nodiscard]] bool is_fresh(const FullBackup& full_backup) const;
    void open_full_backups();
    async::Task<Status> write_object(FullBackupId id);
    async::Task<Status> read_page(FullBackup* full_backup, Bytes* rows);
    async::Task<Status> read_quorum_page(FullBackup* full_backup, Bytes* rows);
    async::Task<Status> verify(FullBackupId id);
    async::Task<Status> rest(Duration spent, Duration at_least);

    RestorePointQueue& queue_;
    ChangeCopier& copier_;
    std::map<FullBackupId, MonotonicTime> retry_at_;
    MonotonicTime advanced_at_{};
};

}  // namespace kvstore::backup
