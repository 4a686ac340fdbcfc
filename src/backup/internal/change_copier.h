// Copies the changes up to the waiting restore points to the store, and adds those to the index.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "backup/internal/restore_point_queue.h"

namespace kvstore::backup {

// Lifetime    Within its archive and queue.
// Runs on     The main core, one round at a time.
// Invariants  each data object of a shard begins where the previous one ended
class ChangeCopier : ArchivePart {
public:
    ChangeCopier(Archive& archive, RestorePointQueue& queue)
        : ArchivePart(archive), queue_(queue) {}

    // Does not commit. Requires: the archive's lock; the queue is not empty.
    async::Task<Status> copy_round();
    // Ends a change stream. An empty reason says that the keyspace is gone.
    void lose_stream(ChangeStreamId id, const std::string& why);
    // Makes the next round store the leases and rules again.
    void forget_lists();
    // The full backup covers no restore point that began before now.
    void note_whole(FullBackupId full_backup) { whole_since_[full_backup] = clock_.now(); }

    // Whether the shard is known, in this term, to still have the archived history.
    [[nodiscard]] bool has_same_past(ShardId shard) const { return same_past_.contains(shard); }
    // The newest object with access rules and catalog.
    [[nodiscard]] const ObjectRef& rules() const { return rules_; }
    // When Archive::complete_point() began.
    [[nodiscard]] MonotonicTime complete_point_began() const { return complete_point_began_; }

private:
    using PendingPoints = std::vector<PendingPoint>;

    static constexpr std::size_t kShardsCopiedAtOnce = 8;

    void open_streams(const PendingPoint& restore_point);
    async::Task<Status> follow(ChangeStreamId id,
                               const PendingPoints* restore_points,
                               std::map<ChangeStreamId, std::string>* ended);
    async::Task<Status> copy_changes(ChangeStreamId id, std::size_t shard, kv::ShardPoint goal);
    async::Task<Status> check_same_past(ChangeStream::Shard shard);
    async::Task<Status> put_changes(DataObject data_object, Bytes rows, std::uint64_t hash);
    async::Task<Status> copy_leases(ChangeStreamId id);
    async::Task<Status> copy_rules(const PendingPoints* restore_points);
    async::Task<Status> store_rules(const Catalog* catalog);
    void record(const PendingPoint& taken,
                const std::map<ChangeStreamId, ObjectRef>& leases_before);
    bool extend_full_backups(const ChangeStream& stream,
                             const std::vector<kv::ShardPoint>& points,
                             MonotonicTime began);
    void extend_span(ChangeStreamId stream);

    RestorePointQueue& queue_;
    async::Semaphore copies_{kv_.env().scheduler, kShardsCopiedAtOnce};
    std::set<ShardId> same_past_;
    std::map<FullBackupId, MonotonicTime> whole_since_;
    MonotonicTime complete_point_began_{};
    Bytes rules_version_;
    ObjectRef rules_;
};

}  // namespace kvstore::backup
