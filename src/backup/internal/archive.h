// The repository that an archiver writes, and its index.
//
// An index counts once the system shard names it, which only the newest term can make it do. Every
// index is valid all the same, so a reader without the cluster may take any.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "backup/internal/backup_catalog.h"

namespace kvstore::backup {

struct ArchivePlan {
    bool follows = false;  // takes restore points and full backups
    std::optional<BackupSchedule> schedule{};
    std::string file{};      // instead of the cluster's repository
    std::string keyspace{};  // empty: all

    static auto fields(auto& it) {
        return field_list(it.follows, it.schedule, it.file, it.keyspace);
    }
};

// How often the loops and jobs of an archiver check for work.
inline constexpr Duration kPollInterval = std::chrono::milliseconds(50);
inline constexpr std::uint64_t kPageBytes = 256U << 10U;

async::Task<Status> with_lock(async::Semaphore* lock, async::Task<Status> task);

// Owns the index. The other parts of the archiver edit it in memory, and only this class stores it.
//
// Lifetime    Owned by the Archiver, and outlives its other parts.
// Runs on     The main core. Pointers into the index do not outlive a suspension.
// Invariants  one commit runs at a time; the term does not change once it is claimed
class Archive {
public:
    struct Opened {
        Status damage{};          // why a newer index could not be read
        bool is_adopted = false;  // another writer committed the index
    };

    Archive(BackupCatalog& backup_catalog, ArchivePlan plan);

    [[nodiscard]] BackupCatalog& backup_catalog() const { return backup_catalog_; }
    [[nodiscard]] StepRunner& steps() { return steps_; }
    [[nodiscard]] const ArchivePlan& plan() const { return plan_; }
    [[nodiscard]] bool is_file() const { return !plan_.file.empty(); }
    // Those that the plan covers.
    [[nodiscard]] std::vector<kv::KeyspaceInfo> keyspaces() const;

    // Claims a term and loads the index, or starts a new file.
    async::Task<Result<Opened>> open() { return is_file() ? open_file() : open_repository(); }
    // Requires: open() has succeeded.
    async::Task<Status> begin_writing();
    // 0: it has none yet.
    [[nodiscard]] std::uint64_t term() const { return term_; }
    // Requires: open() has succeeded.
    [[nodiscard]] Repository& repository() const { return *repository_; }

    [[nodiscard]] ArchiveIndex& index() { return index_; }
    // Null until begin_writing() has succeeded.
    [[nodiscard]] std::shared_ptr<const ArchiveIndex> committed() const { return committed_; }
    // The object of committed().
    [[nodiscard]] const ObjectRef& newest() const { return newest_; }
    // The last restore point of this term that has every keyspace.
    [[nodiscard]] RestorePoint& complete_point() { return complete_point_; }
    [[nodiscard]] std::uint64_t written_bytes() const { return written_bytes_; }

    async::Task<Result<ObjectRef>> put(ObjectKind kind, Bytes content);
    // Held for a whole round, so that no commit stores half of one.
    [[nodiscard]] async::Semaphore& lock() { return lock_; }
    [[nodiscard]] bool is_locked() const { return lock_.available() == 0; }
    // These two require the lock.
    async::Task<Status> commit();
    async::Task<Status> seal_segment();
    async::Task<Status> lock_and_commit() { return with_lock(&lock_, commit()); }

    void stop_if_failed(const Status& outcome);
    [[nodiscard]] bool is_stopped() const { return steps_.worker().is_stopping(); }
    // Why it stopped by itself; kLocked: another archiver has taken over.
    [[nodiscard]] const Status& failure() const { return failure_; }
    // Why archiving lags.
    [[nodiscard]] Status trouble() const;
    void set_trouble(const std::string& subject, Status why) {
        troubles_[subject] = std::move(why);
    }
    void clear_troubles(std::string_view subject_prefix);
    // Why expired objects stay in the store. Archiving and jobs are not held up by it.
    [[nodiscard]] const Status& retention_trouble() const { return retention_trouble_; }
    void set_retention_trouble(Status why) { retention_trouble_ = std::move(why); }

private:
    async::Task<Result<Opened>> open_repository();
    async::Task<Result<Opened>> open_file();
    [[nodiscard]] std::vector<std::pair<ShardId, Revision>> history_floors() const;
    async::Task<Status> publish(ObjectRef ref, std::vector<Erasure> erasures);

    BackupCatalog& backup_catalog_;
    kv::Kv& kv_ = backup_catalog_.kv();
    env::Clock& clock_ = kv_.env().clock;
    const ArchivePlan plan_;
    StepRunner steps_;
    std::unique_ptr<Repository> repository_;
    std::uint64_t term_ = 0;
    Status failure_;
    std::map<std::string, Status> troubles_;  // by subject
    Status retention_trouble_;

    async::Semaphore lock_{kv_.env().scheduler, 1};
    ArchiveIndex index_;
    std::shared_ptr<const ArchiveIndex> committed_;
    ObjectRef newest_;
    ObjectRef former_;  // the index before it
    RestorePoint complete_point_{};
    MonotonicTime aged_at_{};
    std::uint64_t written_bytes_ = 0;
};

// The base of the archiver's other parts: the archive, and what they reach through it.
class ArchivePart {
protected:
    explicit ArchivePart(Archive& archive) : archive_(archive) {}

    Archive& archive_;
    BackupCatalog& backup_catalog_ = archive_.backup_catalog();
    kv::Kv& kv_ = backup_catalog_.kv();
    env::Clock& clock_ = kv_.env().clock;
    StepRunner& steps_ = archive_.steps();
    ArchiveIndex& index_ = archive_.index();
};

}  // namespace kvstore::backup
