#include "kv/quorum/ring_keeper.h"

#include "base/callback.h"
#include "base/log.h"
#include "replication/quorum/slice_host.h"

namespace kvstore::kv {
namespace {

using quorum::RingHandle;
using replication::slices::Survey;
using replication::slices::Surveyed;

constexpr Duration kRingTimeout = std::chrono::seconds(5);
constexpr Duration kRingIdlePause = std::chrono::seconds(1);
constexpr Duration kSpreadPause = std::chrono::milliseconds(20);

quorum::RingNode::Role role_of(const cluster::NodeRecord& node) {
    using enum quorum::RingNode::Role;
    if (node.state == cluster::NodeState::kDecommissioning) {
        return kLeaving;
    }
    if (node.is_learner) {
        return kGuest;
    }
    return node.state == cluster::NodeState::kActive ? kActive : kResting;
}

Result<RingHandle> known_ring(CoreContext& core, ShardId keyspace) {
    if (RingHandle ring = core.view()->metadata.find_ring(keyspace)) {
        return ring;
    }
    return replication::closed_status();
}

async::Task<Status> write_ring(CoreContext* core, RingHandle before, RingHandle next) {
    metadata::Transaction transaction(core->view()->rows);
    transaction.require(quorum::ring_key(before->keyspace), quorum::encode_ring(*before));
    transaction.set(quorum::ring_key(before->keyspace), quorum::encode_ring(*next));
    const async::Deadline deadline = core->deadline_after(kRingTimeout);
    KVSTORE_CO_TRY_OK(co_await core->metadata().commit(std::move(transaction), deadline));
    static_cast<void>(co_await core->metadata().refresh(core->deadline_after(kRingTimeout)));
    co_return Status();
}

// For a change that every partition has to know.
async::Task<Status> renew_ring(CoreContext* core,
                               ShardId keyspace,
                               Callback<void(quorum::Ring&)> change) {
    std::shared_ptr<quorum::Ring> next;
    metadata::Edit edit = [&](metadata::Transaction& transaction) -> Status {
        KVSTORE_TRY(const RingHandle before, known_ring(*core, keyspace));
        next = std::make_shared<quorum::Ring>(*before);
        change(*next);
        if (*next != *before) {
            next->epoch = next->epoch.next();
            next->renew_partitions();
            transaction.set(quorum::ring_key(keyspace), quorum::encode_ring(*next));
        }
        return {};
    };
    metadata::UpdateOptions options{
        .timeout = kRingTimeout,
        .on_contention = Status(Code::kUnavailable, "the ring changes too often; try again")};
    KVSTORE_CO_TRY_OK(co_await core->metadata().update(std::move(edit), std::move(options)));
    co_return co_await spread_ring(core, next);
}

}  // namespace

async::Task<void> RingKeeper::step() {
    const std::shared_ptr<const cluster::ClusterView> view = core_.view();
    if (view->metadata.rings.empty() || !core_.metadata().is_leader()) {
        watched_.clear();
        co_return;
    }
    std::erase_if(watched_, [&view](const auto& known) {
        return view->metadata.find_ring(known.first) == nullptr;
    });
    async::Gate stepping(core_.env().scheduler);
    for (const RingHandle& ring : view->metadata.rings) {
        Watched& watched = watched_[ring->keyspace];
        if (ring->epoch != watched.epoch || core_.env().clock.now() >= watched.due) {
            stepping.spawn(step_one(ring, &watched));
        }
    }
    co_await stepping.close();
}

async::Task<void> RingKeeper::step_one(RingHandle ring, Watched* watched) {
    const MonotonicTime began = core_.env().clock.now();
    const Surveyed surveyed = co_await survey_members(core_, ring, Survey::kPlain);
    const MonotonicTime now = core_.env().clock.now();
    const cluster::Metadata& records = core_.view()->metadata;
    std::vector<quorum::RingNode> nodes;
    for (const cluster::NodeRecord& node : records.nodes) {
        if (!cluster::is_member(node.state)) {
            continue;
        }
        const auto told = surveyed.reports.find(node.id);
        MonotonicTime& heard =
            watched->heard.try_emplace(node.id, began - Duration(1)).first->second;
        heard =
            told != surveyed.reports.end() && told->second.epoch != quorum::Epoch() ? now : heard;
        nodes.push_back(
            {.id = node.id, .zone = node.zone, .role = role_of(node), .away = now - heard});
    }
    const bool is_busy = std::exchange(watched->epoch, ring->epoch) != ring->epoch ||
                         std::ranges::any_of(ring->partitions, &quorum::Partition::is_moving);
    watched->due = is_busy ? now : now + kRingIdlePause;
    const quorum::Timeouts timeouts{
        .holder = records.cluster.value_or(cluster::ClusterRecord()).replace_after,
        .member = core_.options().quorum.stale_after};
    // After `kvstore recover`, the records may be older than the slices.
    RingHandle next = surveyed.ring;
    if (next->epoch == ring->epoch) {
        std::optional<quorum::Ring> stepped =
            quorum::step_ring(*ring, nodes, surveyed.reports, timeouts);
        if (!stepped) {
            co_return;
        }
        next = std::make_shared<const quorum::Ring>(*std::move(stepped));
    }
    const Status written = co_await write_ring(&core_, ring, next);
    log_info("ring step",
             {{"keyspace", ring->keyspace.value()},
              {"epoch", next->epoch.value()},
              {"members", next->members.size()},
              {"moving", std::ranges::count_if(next->partitions, &quorum::Partition::is_moving)},
              {"mark_ms", next->floor.gc_watermark_ms},
              {"outcome", written.to_string()}});
}

quorum::Ring plan_first_ring(CoreContext& core, const KeyspaceInfo& info) {
    std::vector<quorum::Seat> seats;
    for (const cluster::NodeRecord& node : core.view()->metadata.nodes) {
        if (cluster::is_member(node.state) && node.state != cluster::NodeState::kJoining &&
            role_of(node) <= quorum::RingNode::Role::kResting) {
            seats.push_back({.id = node.id, .zone = node.zone});
        }
    }
    if (seats.empty()) {
        seats.push_back({.id = core.self()});
    }
    return quorum::first_ring({.keyspace = info.shard,
                               .factor = info.options.replication_factor,
                               .settings = info.options.quorum,
                               .evicts = info.options.engine == replication::EngineKind::kLsm},
                              seats);
}

async::Task<Surveyed> survey_members(CoreContext& core, RingHandle ring, Survey what) {
    std::vector<NodeId> nodes;
    nodes.reserve(ring->members.size());
    for (const quorum::Member& member : ring->members) {
        nodes.push_back(member.id);
    }
    return core.host().slices().survey(std::move(ring), std::move(nodes), what);
}

async::Task<Status> spread_ring(CoreContext* core, RingHandle ring) {
    const MonotonicTime end = core->env().clock.now() + kRingTimeout;
    for (;;) {
        const Surveyed surveyed = co_await survey_members(*core, ring, Survey::kPlain);
        const auto knows = [&](NodeId node) {
            const auto told = surveyed.reports.find(node);
            return ring->find_member(node) == nullptr ||
                   (told != surveyed.reports.end() && told->second.epoch >= ring->epoch);
        };
        const bool is_enough =
            std::ranges::all_of(ring->partitions, [&knows](const quorum::Partition& partition) {
                return quorum::do_enough_know(partition.replicas, knows) &&
                       (!partition.is_moving() || quorum::do_enough_know(partition.next, knows));
            });
        const bool is_late = core->env().clock.now() >= end;
        const bool do_all_know = std::ranges::all_of(
            surveyed.reports, [&knows](const auto& told) { return knows(told.first); });
        if ((is_enough && (is_late || do_all_know)) ||
            core->view()->metadata.find_ring(ring->keyspace) == nullptr) {
            co_return Status();
        }
        if (is_late) {
            co_return Status(Code::kUnavailable,
                             Effect::kUnknown,
                             "the change is recorded, but too few replicas have confirmed it; the "
                             "others will apply it when they are reachable again");
        }
        co_await core->env().clock.sleep(kSpreadPause);
    }
}

// The stamp lies above all that a read could show, whatever the clocks say.
async::Task<Result<bool>> flush_ring(CoreContext* core, ShardId keyspace) {
    KVSTORE_CO_TRY_OK(co_await core->metadata().refresh(core->deadline_after(kRingTimeout)));
    KVSTORE_CO_TRY(const RingHandle ring, known_ring(*core, keyspace));
    const Surveyed surveyed = co_await survey_members(*core, ring, Survey::kPlain);
    Version stamp(core->now_ms(), 0);
    for (const auto& [node, report] : surveyed.reports) {
        stamp = std::max(stamp, report.highest);
    }
    const std::vector<quorum::Partition>& partitions = surveyed.ring->partitions;
    for (std::size_t i = 0; i < partitions.size(); ++i) {
        const auto is_full = [&](NodeId node) {
            const auto told = surveyed.reports.find(node);
            return told != surveyed.reports.end() &&
                   told->second.partitions.size() == partitions.size() &&
                   told->second.partitions[i].holding == quorum::Holding::kFull;
        };
        if (!quorum::tally_read(partitions[i], quorum::Wanted::kQuorum, is_full).is_enough()) {
            co_return Status(
                Code::kUnavailable,
                "deleting all keys needs R replicas of every partition; nothing was done");
        }
    }
    if (constexpr std::uint64_t kAheadMsMax = 60'000;
        stamp.milliseconds() > core->now_ms() + kAheadMsMax) {
        co_return false;
    }
    Callback<void(quorum::Ring&)> flush = [stamp](quorum::Ring& next) {
        next.floor.flush = std::max(next.floor.flush, stamp);
    };
    KVSTORE_CO_TRY_OK(co_await renew_ring(core, keyspace, std::move(flush)));
    co_return true;
}

async::Task<Status> close_ring(CoreContext* core, ShardId keyspace) {
    return renew_ring(core, keyspace, [](quorum::Ring& next) { next.is_closed = true; });
}

async::Task<Status> reopen_ring(CoreContext* core, ShardId keyspace) {
    return renew_ring(core, keyspace, [](quorum::Ring& next) { next.is_closed = false; });
}

}  // namespace kvstore::kv
