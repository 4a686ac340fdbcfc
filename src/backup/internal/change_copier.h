// One round: the changes up to the waiting cuts go to the store, and then the cuts into the index.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "backup/internal/cut_queue.h"

namespace kvstore::backup {

// Lifetime    Within its archive and queue.
// Runs on     The main core, one round at a time.
// Invariants  each piece of a shard begins where the one before it ended
class ChangeCopier {
public:
    ChangeCopier(Archive& archive, CutQueue& queue) : archive_(archive), queue_(queue) {}

    // Does not commit. Requires: the archive's lock; the queue is not empty.
    async::Task<Status> copy_round();
    // Ends a trail. An empty reason says that the keyspace is gone.
    void lose_trail(TrailId id, const std::string& why);
    // Makes the next round store the leases and rules again.
    void forget_lists();
    // The base restores no cut that began before now.
    void note_whole(BaseId base) { whole_since_[base] = clock_.now(); }

    // Whether the shard is known, in this term, to still have the archived history.
    [[nodiscard]] bool has_same_past(ShardId shard) const { return same_past_.contains(shard); }
    // The newest object with access rules and catalog.
    [[nodiscard]] const ObjectRef& rules() const { return rules_; }
    // When Archive::whole_cut() began.
    [[nodiscard]] MonotonicTime whole_cut_began() const { return whole_cut_began_; }

private:
    using Cuts = std::vector<TakenCut>;

    static constexpr std::size_t kShardsCopiedAtOnce = 8;

    void open_trails(const TakenCut& cut);
    async::Task<Status> follow(TrailId id, const Cuts* cuts, std::map<TrailId, std::string>* ended);
    async::Task<Status> copy_changes(TrailId id, std::size_t shard, kv::ShardPoint goal);
    async::Task<Status> check_same_past(Trail::Shard shard);
    async::Task<Status> put_changes(Piece piece, Bytes rows, std::uint64_t hash);
    async::Task<Status> copy_leases(TrailId id);
    async::Task<Status> copy_rules(const Cuts* cuts);
    async::Task<Status> store_rules(const Catalog* catalog);
    void record(const TakenCut& taken, const std::map<TrailId, ObjectRef>& leases_before);
    bool extend_bases(const Trail& trail,
                      const std::vector<kv::ShardPoint>& points,
                      MonotonicTime began);
    void extend_span(TrailId trail);

    Archive& archive_;
    CutQueue& queue_;
    Desk& desk_ = archive_.desk();
    kv::Kv& kv_ = desk_.kv();
    env::Clock& clock_ = desk_.kv().env().clock;
    StepRunner& steps_ = archive_.steps();
    ArchiveIndex& index_ = archive_.index();

    async::Semaphore copies_{kv_.env().scheduler, kShardsCopiedAtOnce};
    std::set<ShardId> same_past_;
    std::map<BaseId, MonotonicTime> whole_since_;
    MonotonicTime whole_cut_began_{};
    Bytes rules_version_;
    ObjectRef rules_;
};

}  // namespace kvstore::backup
