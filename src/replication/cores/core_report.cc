#include "replication/cores/core_report.h"

#include <algorithm>
#include <chrono>

namespace kvstore::replication {
namespace {

constexpr Duration kIdleInterval = std::chrono::seconds(1);
// An idle shard's own upkeep reads now and then.
constexpr std::uint64_t kOtherReadsPerReport = 16;

// The control loop waits for such a shard, and its changes apply no entry.
bool is_moving(const ReplicaReport& report) {
    return report.led && (report.led->is_changing || !report.led->learners.empty());
}

}  // namespace

const ReplicaReport* CoreReport::find(ShardId shard) const {
    const auto id_of = [](const std::shared_ptr<const ReplicaReport>& replica) {
        return replica->statistics.description.id;
    };
    const auto found = std::ranges::lower_bound(replicas, shard, {}, id_of);
    return found != replicas.end() && id_of(*found) == shard ? found->get() : nullptr;
}

CoreReport CoreReporter::make() {
    CoreReport report{.replicas = {},
                      .damaged = host_.damaged(),
                      .log_health = host_.log_health(),
                      .one_history = host_.check_one_history(),
                      .disk = host_.actor().disk(),
                      .memory_bytes = host_.memory_bytes(),
                      .sleepers = host_.sleepers()};
    const MonotonicTime now = clock_.now();
    report.replicas.reserve(host_.replicas().size());
    for (const auto& [shard, replica] : host_.replicas()) {
        RaftGroup& group = *replica.group;
        const Mark mark(group.shard().applied_index(),
                        group.engine().durable_index(),
                        group.term(),
                        group.leader(),
                        group.health().code(),
                        group.is_paused(),
                        group.shard().reads().count() +
                            (group.shard().reads().other_count() / kOtherReadsPerReport));
        Kept& kept = kept_[shard];
        const bool is_handing_over = group.is_leader() && !group.takes_proposals();
        if (kept.report == nullptr || kept.mark != mark || now >= kept.due || is_handing_over ||
            is_moving(*kept.report)) {
            kept.report = std::make_shared<const ReplicaReport>(
                ReplicaReport{.statistics = ReplicaSet::statistics_of(replica),
                              .standing = host_.standing(shard),
                              .led = host_.actor().find_led(shard)});
            kept.mark = mark;
            kept.due = now + (kIdleInterval * host_.idle_slowdown());
        }
        report.replicas.push_back(kept.report);
    }
    if (kept_.size() > report.replicas.size()) {
        std::erase_if(kept_,
                      [this](const auto& kept) { return !host_.replicas().contains(kept.first); });
    }
    return report;
}

}  // namespace kvstore::replication
