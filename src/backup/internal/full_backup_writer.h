// Writes bases an object at a time, so that another archiver can continue, and then verifies them.
#pragma once

#include <map>

#include "backup/internal/change_copier.h"

namespace kvstore::backup {

// Lifetime    Within its archive, queue and copier.
// Runs on     The main core, one advance() at a time.
// Invariants  an object has the rows of one shard; a base ends older ones only once it is verified
class FullBackupWriter {
public:
    FullBackupWriter(Archive& archive, CutQueue& queue, ChangeCopier& copier)
        : archive_(archive), queue_(queue), copier_(copier) {}

    // Starts the bases that are due. Writes one object of each unfinished one, or verifies it.
    async::Task<Status> advance();
    // Whether every keyspace has a verified base that a running `create` can use.
    [[nodiscard]] bool has_fresh_bases() const;
    // When a base or its verification last made progress.
    [[nodiscard]] MonotonicTime advanced_at() const { return advanced_at_; }

private:
    [[nodiscard]] bool is_fresh(const Base& base) const;
    void open_bases();
    async::Task<Status> write_base_object(BaseId id);
    async::Task<Status> read_page(Base* base, Bytes* rows);
    async::Task<Status> read_quorum_page(Base* base, Bytes* rows);
    async::Task<Status> prove(BaseId id);
    async::Task<Status> rest(Duration spent, Duration at_least);

    Archive& archive_;
    CutQueue& queue_;
    ChangeCopier& copier_;
    Desk& desk_ = archive_.desk();
    kv::Kv& kv_ = desk_.kv();
    env::Clock& clock_ = desk_.kv().env().clock;
    StepRunner& steps_ = archive_.steps();
    ArchiveIndex& index_ = archive_.index();

    std::map<BaseId, MonotonicTime> retry_at_;
    MonotonicTime advanced_at_{};
};

}  // namespace kvstore::backup
