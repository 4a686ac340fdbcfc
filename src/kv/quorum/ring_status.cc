#include "kv/quorum/ring_status.h"

#include "kv/quorum/ring_keeper.h"

namespace kvstore::kv {
namespace {

using replication::slices::Survey;
using replication::slices::Surveyed;

constexpr Duration kRepairPause = std::chrono::milliseconds(100);
// A stop waits for the request. The comparison goes on after it.
constexpr Duration kRepairTimeout = std::chrono::seconds(8);

async::Task<Result<quorum::RingHandle>> ring_of(CoreContext* core,
                                                CallContext context,
                                                std::string name) {
    KeyspaceHandle keyspace = core->keyspaces().find(name);
    if (keyspace == nullptr) {
        KVSTORE_CO_TRY(keyspace, co_await core->keyspaces().find_newest(context, name));
    }
    if (quorum::RingHandle ring = core->view()->metadata.find_ring(keyspace->info().shard)) {
        co_return ring;
    }
    co_return Status(Code::kInvalidArgument,
                     "keyspace '" + name + "' is strong and has no ring; see `kvstore shard list`");
}

std::string node_name(CoreContext& core, NodeId node) {
    const cluster::NodeRecord* const record = core.view()->metadata.find_node(node);
    return record != nullptr ? record->name : "node " + std::to_string(node.value());
}

bool is_filling(const quorum::Report& report) {
    using enum quorum::Holding;
    return report.has(kFilling) || report.has(kDoubted) || report.has(kEmptying);
}

std::string_view state_of(const quorum::Member& member, const quorum::Report& report) {
    if (report.epoch == quorum::Epoch()) {
        return member.has_slices ? "damaged" : "filling";
    }
    if (member.is_leaving) {
        return "leaving";
    }
    return is_filling(report) ? "filling" : "up";
}

async::Task<Status> check_replicas_answer(CoreContext* core, quorum::RingHandle ring) {
    const Surveyed now = co_await survey_members(*core, ring, Survey::kPlain);
    for (const quorum::Member& member : ring->members) {
        if (!now.reports.contains(member.id) && ring->count_partitions_on(member.id) > 0) {
            co_return Status(Code::kUnavailable,
                             node_name(*core, member.id) +
                                 " is unreachable and may have the rows; no loss was accepted. "
                                 "Start or replace that node first");
        }
    }
    co_return Status();
}

}  // namespace

async::Task<Result<RingFacts>> describe_ring(CoreContext* core,
                                             CallContext context,
                                             std::string name) {
    const Inside inside = core->enter();
    KVSTORE_CO_TRY_OK(inside.status());
    KVSTORE_CO_TRY(const auto known, co_await ring_of(core, std::move(context), std::move(name)));
    const Surveyed surveyed = co_await survey_members(*core, known, Survey::kWithSums);
    const quorum::Ring& ring = *surveyed.ring;
    RingFacts facts{.epoch = ring.epoch.value(),
                    .partitions = ring.partitions.size(),
                    .moving_partitions = static_cast<std::size_t>(
                        std::ranges::count_if(ring.partitions, &quorum::Partition::is_moving)),
                    .differing_partitions = quorum::count_differing(ring, surveyed.reports),
                    .gc_watermark_ms = ring.floor.gc_watermark_ms};
    for (const quorum::Member& member : ring.members) {
        RingNodeFacts node{.name = node_name(*core, member.id),
                           .state = member.is_stale ? "stale" : "away",
                           .partitions = ring.count_partitions_on(member.id)};
        if (const auto told = surveyed.reports.find(member.id); told != surveyed.reports.end()) {
            node.state = state_of(member, told->second);
            node.rows = told->second.rows;
            node.stand_in_rows = told->second.stand_in_rows;
            for (const auto& [absent, count] : told->second.hints) {
                node.hints[node_name(*core, absent)] += count;
            }
        }
        facts.nodes.push_back(std::move(node));
    }
    co_return facts;
}

async::Task<std::vector<cluster::RingHealth>> survey_rings(CoreContext* core) {
    const Inside inside = core->enter();
    const std::vector<KeyspaceInfo> keyspaces = core->keyspaces().list();
    std::vector<cluster::RingHealth> all;
    for (const KeyspaceInfo& keyspace : keyspaces) {
        const quorum::RingHandle ring = core->view()->metadata.find_ring(keyspace.shard);
        if (ring == nullptr) {
            continue;
        }
        all.push_back({.keyspace = keyspace.shard, .name = keyspace.name});
        if (!inside.status().ok()) {
            continue;
        }
        const Surveyed now = co_await survey_members(*core, ring, Survey::kPlain);
        for (const auto& [node, report] : now.reports) {
            if (report.epoch != quorum::Epoch() && !is_filling(report)) {
                all.back().serving.push_back(node);
            }
        }
    }
    co_return all;
}

async::Task<Result<std::uint64_t>> repair_ring(CoreContext* core,
                                               CallContext context,
                                               RingRepair repair) {
    const std::string& name = repair.keyspace;
    env::Clock& clock = core->env().clock;
    const MonotonicTime end = std::min(context.deadline.at, clock.now() + kRepairTimeout);
    KVSTORE_CO_TRY(const auto ring, co_await ring_of(core, std::move(context), name));
    std::optional<std::uint64_t> before;
    const Survey first = repair.accepts_loss ? Survey::kAcceptLoss : Survey::kRepair;
    while (clock.now() < end) {
        const Inside inside = core->enter();
        KVSTORE_CO_TRY_OK(inside.status());
        if (repair.accepts_loss && !before) {
            KVSTORE_CO_TRY_OK(co_await check_replicas_answer(core, ring));
        }
        const Surveyed now = co_await survey_members(*core, ring, before ? Survey::kPlain : first);
        quorum::Report all;
        for (const quorum::Member& member : ring->members) {
            const auto told = now.reports.find(member.id);
            if (told != now.reports.end() && told->second.epoch != quorum::Epoch()) {
                all.add(told->second);
            } else if (told != now.reports.end() && repair.accepts_loss) {
                ++all.open_repairs;  // its damaged slices are recreated
            } else if (ring->count_partitions_on(member.id) > 0) {
                co_return Status(
                    Code::kUnavailable,
                    node_name(*core, member.id) +
                        " is unreachable or corrupt; the other nodes repair without it");
            }
        }
        before = std::min(before.value_or(all.repaired_rows), all.repaired_rows);
        if (all.open_repairs == 0) {
            co_return all.repaired_rows - *before;
        }
        co_await clock.sleep(kRepairPause);
    }
    co_return Status(Code::kDeadlineExceeded,
                     "the repair continues; `kvstore ring " + name + "` shows what still differs");
}

}  // namespace kvstore::kv
