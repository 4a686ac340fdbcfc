#include "kv/catalog/reconciler.h"

#include "async/all_of.h"
#include "base/log.h"
#include "env/retry.h"
#include "kv/planted_bugs.h"
#include "kv/types/keyspace_record.h"
#include "replication/quorum/slice_host.h"

namespace kvstore::kv {

using cluster::ClusterView;
using cluster::ShardRecord;

async::Task<Status> Reconciler::reconcile() {
    co_await running_.acquire();
    Status done = co_await reconcile_once();
    running_.release();
    co_return done;
}

// Whether the newest view asks for a replica that is not here, or none of one that is.
bool Reconciler::differs() const {
    const auto is_missing = [this](const ShardRecord& record) {
        return is_listed(record) && !is_here(record.id);
    };
    return std::ranges::any_of(core_.view()->map->shards(), is_missing) || !unlisted().empty();
}

bool Reconciler::is_here(ShardId shard) const {
    return core_.host().standing(shard).is_here ||
           std::ranges::any_of(core_.host().damaged(),
                               [shard](const auto& damaged) { return damaged.shard == shard; });
}

async::Task<Status> Reconciler::reconcile_once() {
    if (!core_.exclusion().ok()) {
        co_return co_await put_away();
    }
    if (planted_bug(bugs::kSplitLinksAtEachStart) && !std::exchange(has_relinked_, true)) {
        co_await relink_children();
    }
    if (!differs()) {
        co_return Status();
    }
    if (!core_.is_alone()) {
        // The view may be old: what it lists may have moved away since, and what it lacks come. A
        // replica made out of nothing, or removed, by old records would forget its votes.
        const Status refreshed = co_await store_.refresh();
        if (!refreshed.ok()) {
            co_return Status();  // tried again
        }
    }
    const std::shared_ptr<const ClusterView> newest = core_.view();
    Status first;
    // Requests wait for children, so they come first, and side by side.
    const auto is_new_child = [this](const ShardRecord& record) {
        return record.epoch == kFounding && !record.resharding.parents.empty() &&
               lists(record.voters, core_.self()) && !core_.host().has_lost_log();
    };
    std::vector<async::Task<Status>> children;
    for (const ShardRecord& record : newest->map->shards()) {
        if (is_new_child(record) && !is_here(record.id)) {
            children.push_back(make_child(&record));
        }
    }
    if (!children.empty()) {
        static_cast<void>(co_await async::all_of(&core_.env().scheduler, std::move(children)));
    }
    for (const ShardRecord& record : newest->map->shards()) {
        if (!is_new_child(record) && !is_here(record.id)) {
            const Status made = co_await make_missing(&record);
            first = first.ok() ? made : first;
        }
    }
    core_.host().forget_lost_log();
    KVSTORE_CO_TRY_OK(first);
    co_return co_await remove_unlisted();
}

async::Task<Status> Reconciler::make_missing(const ShardRecord* record) {
    if (!is_listed(*record)) {
        co_return Status();
    }
    const bool votes = lists(record->voters, core_.self());
    if (votes && record->epoch != kFounding && core_.is_alone()) {
        co_return Status(Code::kCorruption,
                         "keyspace '" + record->keyspace + "' is stored in shards/" +
                             std::to_string(record->id.value()) +
                             ", which is missing; put the directory back (is its volume mounted?), "
                             "or restore the data directory from a backup");
    }
    // What a lost replica has voted for and acknowledged counts, and nobody here knows it: it is
    // not made anew under the membership that it had. A learner may have been given a vote of which
    // the record does not tell yet, so it is believed to be a new one only while the log would know
    // better.
    if ((votes && record->epoch != kFounding) || core_.host().has_lost_log()) {
        co_await fence_missing(record->id, "the replica's files are missing");
        co_return Status();
    }
    replication::ShardDescription description = description_of(*record);
    if (votes) {
        description.founders = record->voters;
    } else {
        description.is_newcomer = true;
    }
    const auto created = co_await core_.host().create_shard(std::move(description));
    if (!created.ok()) {
        log_warning("a replica could not be created; retrying",
                    {{"shard", record->id.value()}, {"reason", created.status().to_string()}});
    }
    co_return Status();
}

async::Task<void> Reconciler::fence_missing(ShardId shard, std::string why) {
    const Status fenced = co_await core_.host().fence_missing(shard, std::move(why));
    if (!fenced.ok()) {
        log_warning("a missing replica could not be fenced; retrying",
                    {{"shard", shard.value()}, {"reason", fenced.to_string()}});
    }
}

async::Task<Status> Reconciler::seed_child(const ShardRecord* record,
                                           replication::ChildSeed* seed) {
    // A follower learns that the close is committed a moment after the leader.
    constexpr env::RetryPolicy kCloseRetry{.pause_first = std::chrono::milliseconds(1),
                                           .pause_max = std::chrono::milliseconds(20),
                                           .attempts_max = 12};
    for (const cluster::ShardParent& parent : record->resharding.parents) {
        if (!core_.host().standing(parent.id).is_here) {
            co_return Status(Code::kNotFound, "its parent has no replica on this node");
        }
        Status seeded;
        env::Retry retry(core_.env(), kCloseRetry);
        for (bool tries_again = true; tries_again;) {
            seeded = co_await core_.host().seed_child(parent.id, seed);
            tries_again = co_await retry.wait_if(seeded.code() == Code::kLocked);
        }
        KVSTORE_CO_TRY_OK(seeded);
    }
    co_return Status();
}

async::Task<Status> Reconciler::make_child(const ShardRecord* record) {
    const std::vector<cluster::ShardParent>& parents = record->resharding.parents;
    replication::ChildSeed seed{.child = description_of(*record),
                                .state = {record->range_start, record->range_end},
                                .parent_count = parents.size()};
    seed.child.founders = record->voters;
    seed.child.is_seeded = true;
    seed.child.is_first_leader = core_.host().standing(parents.back().id).is_leader;
    Status made = co_await seed_child(record, &seed);
    const auto is_lost = [this](const cluster::ShardParent& parent) {
        return !core_.host().standing(parent.id).is_here;
    };
    // With other voters, they rebuild it. The only voter keeps trying, since nothing else could.
    if (!made.ok() && record->voters.size() > 1 && std::ranges::any_of(parents, is_lost)) {
        co_await fence_missing(record->id, "the replica of its parent is missing or damaged");
        co_return made;
    }
    if (made.ok()) {
        const auto created = co_await core_.host().create_shard(seed.child);
        made = created.status();
    }
    if (!made.ok() && made.code() != Code::kLocked) {
        log_warning("a replica could not be created from its parent; retrying",
                    {{"shard", record->id.value()}, {"reason", made.to_string()}});
    }
    co_return made;
}

async::Task<void> Reconciler::relink_children() {
    const std::shared_ptr<const ClusterView> view = core_.view();
    for (const ShardRecord& record : view->map->shards()) {
        const std::vector<cluster::ShardParent>& parents = record.resharding.parents;
        if (parents.size() == 1 && is_here(parents[0].id) && !record.resharding.is_closed()) {
            co_await remove_shard(record.id);
            static_cast<void>(co_await make_child(&record));
        }
    }
}

bool Reconciler::is_listed(const ShardRecord& record) const {
    return lists(record.voters, core_.self()) || lists(record.learners, core_.self());
}

// The replicas here of shards that were dropped or live elsewhere now.
std::vector<ShardId> Reconciler::unlisted() const {
    std::vector<ShardId> shards;
    if (!core_.view()->metadata.cluster.has_value()) {
        return shards;
    }
    const auto add = [&](ShardId shard) {
        const ShardRecord* const record = core_.view()->map->find(shard);
        if (std::ranges::count(unrecorded_, shard) == 0 &&
            (record == nullptr || !is_listed(*record)) && may_go(shard)) {
            shards.push_back(shard);
        }
    };
    for (const replication::ShardDescription& shard : core_.host().shards()) {
        add(shard.id);
    }
    for (const replication::DamagedReplica& damaged : core_.host().damaged()) {
        if (!core_.host().standing(damaged.shard).is_here) {
            add(damaged.shard);
        }
    }
    return shards;
}

// Whoever lets the system shard go has others to follow, also when it starts again.
bool Reconciler::may_go(ShardId shard) const {
    const NodeJudge* const judge = core_.options().cluster.judge;
    return shard != kSystemShard || (judge != nullptr && judge->has_noted_members() &&
                                     core_.view()->map->find(kSystemShard) != nullptr);
}

// The records may have changed since they were read, and a replica that is listed again may have
// promised something since. So it is silenced first, and the records are read once more: a promise
// that it made before then is of a listing that they show.
async::Task<Status> Reconciler::remove_unlisted() {
    const std::vector<ShardId> doubtful = unlisted();
    if (doubtful.empty()) {
        co_return Status();
    }
    for (const ShardId shard : doubtful) {
        co_await core_.host().pause(shard);
    }
    Status known;
    if (!core_.is_alone()) {
        known = co_await store_.refresh();
    }
    const std::vector<ShardId> gone = known.ok() ? unlisted() : std::vector<ShardId>();
    for (const ShardId shard : doubtful) {
        if (std::ranges::count(gone, shard) != 0) {
            co_await remove_shard(shard);
        } else {
            co_await core_.host().resume(shard);
        }
    }
    co_return Status();
}

// This node has left for good, and goes by records that were read since: they show it as gone.
// What they list on it may be needed still. Of the rest it removes only what other members hold:
// the last copy of a shard is for people, also when its keyspace was dropped meanwhile.
async::Task<Status> Reconciler::put_away() {
    const std::shared_ptr<const ClusterView> newest = core_.view();
    const cluster::NodeRecord* const self = newest->metadata.find_node(core_.self());
    if (self == nullptr || !cluster::has_left(self->state)) {
        co_return Status();
    }
    for (const ShardId shard : unlisted()) {
        const ShardRecord* const record = newest->map->find(shard);
        const bool is_held =
            record != nullptr && std::ranges::any_of(record->voters, [&](NodeId voter) {
                const auto* const node = newest->metadata.find_node(voter);
                return node != nullptr && cluster::is_member(node->state);
            });
        // What the node shows of itself reads the system shard.
        if (is_held && shard != kSystemShard) {
            co_await remove_shard(shard);
        }
    }
    co_return Status();
}

// What no record lists is left over, unless the records themselves have been lost.
async::Task<void> Reconciler::remove_shard(ShardId shard) {
    log_info("removing a replica that is not in the catalog", {{"shard", shard.value()}});
    const Status dropped = co_await core_.host().drop_shard(shard);
    if (!dropped.ok()) {
        // It counts for nothing wherever it stands.
        log_warning("cannot yet remove a replica that is not in the catalog",
                    {{"shard", shard.value()}, {"reason", dropped.to_string()}});
    }
}

async::Task<void> Reconciler::end_founding() {
    const std::shared_ptr<const ClusterView> newest = core_.view();
    std::vector<ShardRecord> founded;
    for (const ShardRecord& record : newest->map->shards()) {
        if (record.epoch != kFounding) {
            continue;
        }
        const auto members = co_await core_.host().progress(record.id);
        // The first entry of a group has index 2. A group without a log lists no members.
        if (members.has_value() && (!members->empty() || !record.resharding.parents.empty()) &&
            std::ranges::all_of(*members,
                                [](const auto& member) { return member.held > Index(1); })) {
            founded.push_back(record);
        }
    }
    for (ShardRecord& record : founded) {
        metadata::Transaction transaction(newest->rows);
        record.epoch = kFounded;
        cluster::store_record(transaction, record);
        // What is missed is done at the next look.
        (void)co_await store_.commit(std::move(transaction), store_.deadline_after());
    }
}

async::Task<Status> Reconciler::create_and_record(std::vector<ShardRecord> shards,
                                                  async::Task<Status> recording) {
    KVSTORE_ASSERT(unrecorded_.empty());
    for (const ShardRecord& shard : shards) {
        unrecorded_.push_back(shard.id);
    }
    Status done;
    for (std::size_t i = 0; i < shards.size() && done.ok(); ++i) {
        const auto created = co_await core_.host().create_shard(description_of(shards[i]));
        done = created.status();
    }
    if (done.ok()) {
        done = co_await std::move(recording);
    }
    // After an unknown effect, the records decide.
    const bool is_undone = !done.ok() && done.effect() == Effect::kNone;
    for (const ShardRecord& shard : shards) {
        if (is_undone && core_.host().find_group(shard.id) != nullptr) {
            (void)co_await core_.host().drop_shard(shard.id);
        }
    }
    unrecorded_.clear();
    co_return done;
}

Status Reconciler::check_not_lost() const {
    // `default` is made at the first start, before anything is written, and never dropped.
    // In a cluster, what is here may be a shard of which this node will hear.
    if (core_.keyspaces().by_name().contains("default") || !core_.is_alone()) {
        return {};
    }
    for (const replication::ShardDescription& shard : core_.host().shards()) {
        replication::Group* const group = core_.host().find_group(shard.id);
        if (shard.id != kSystemShard && group->revision() > Revision()) {
            return {Code::kCorruption,
                    "the keyspace catalog (shards/1) is empty, but shards/" +
                        std::to_string(shard.id.value()) + " (keyspace '" + shard.keyspace +
                        "') holds data; restore the data directory from a backup"};
        }
    }
    if (!core_.host().slices().keyspaces().empty()) {
        return {Code::kCorruption,
                "the keyspace catalog (shards/1) is empty, but a quorum keyspace has files here; "
                "restore the data directory from a backup"};
    }
    return {};
}

Status Reconciler::check_none_missing() const {
    for (const replication::DamagedReplica& replica : core_.host().damaged()) {
        const ShardRecord* const record = core_.view()->map->find(replica.shard);
        const bool is_needed =
            replica.shard == kSystemShard || (record != nullptr && is_listed(*record));
        if (replica.is_unclaimed && is_needed) {
            const std::string whose = record != nullptr ? record->keyspace : "system";
            return {Code::kCorruption,
                    std::string(replica.why.message()) + " (keyspace '" + whose +
                        "'); put the directory back (is its volume mounted?) and start again, or "
                        "restore the data directory from a backup. Nothing was changed"};
        }
    }
    return {};
}

}  // namespace kvstore::kv
