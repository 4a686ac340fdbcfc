#include "pipeline_meter.h"

#include <algorithm>
#include <chrono>
#include <deque>
#include <utility>

#include "base/log.h"
#include "base/random.h"
#include "cluster/administration.h"
#include "cluster/records.h"
#include "give_up.h"
#include "sim/world.h"
#include "simulation/internal/fleet.h"
#include "simulation/internal/keyspaces.h"
#include "simulation/internal/programs/redis_client.h"
#include "simulation/internal/resp_link.h"
#include "simulation/internal/transactions/layout.h"

namespace kvstore::storm {
namespace {

namespace simulated = simulation::internal;

constexpr std::uint32_t kMeteredCores = 4;
constexpr Duration kSetupTime = std::chrono::seconds(10);
// Followers and other cores finish their part within this time after the last reply.
constexpr Duration kTrailingTime = std::chrono::microseconds(20);

sim::WorldOptions with_fixed_delays() {
    const auto fixed = [](int nanoseconds) {
        const std::chrono::nanoseconds delay(nanoseconds);
        return sim::DurationRange{.min = delay, .max = delay};
    };
    return {
        .disk = {.read = fixed(50), .write = fixed(20), .sync = fixed(1'000), .name = fixed(50)},
        .network = {.link = {.latency = fixed(200)}, .cut_one_in = 0},
        .turn = fixed(3),
        .clock_skew_max = Duration(),
        .between_cores = fixed(10)};
}

}  // namespace

class PipelineMeter::Cluster {
public:
    Cluster(std::uint32_t nodes, std::uint64_t seed)
        : world_(seed, with_fixed_delays()), fleet_(world_, world_.random(), nodes, /*joiners=*/0) {
        start_nodes();
        keyspace_.start();
        if (!world_.run_until([this] { return keyspace_.are_made(); }, kSetupTime)) {
            give_up("the measured keyspace was not created");
        }
        world_.run_for(kSetupTime);
        pin_leaders();
        world_.run_for(kSetupTime);
        for (std::uint32_t core = 0; core < kMeteredCores; ++core) {
            links_.emplace_back(client_.env(), fleet_.at(0).node->addresses().resp);
            send(core, {.commands = {{"SELECT", "1"}}, .expected = {"OK"}});
        }
    }

    void send(std::uint32_t core, const CheckedPipeline& pipeline) {
        const auto deadline = async::Deadline::after(world_.now(), kSetupTime);
        const auto replies =
            world_.block_on(client_, links_[core].call(pipeline.commands, {}, deadline));
        if (!replies.ok()) {
            give_up("a pipeline failed: " + replies.status().to_string());
        }
        for (std::size_t i = 0; i < replies->size(); ++i) {
            const redis_protocol::Reply& reply = replies->at(i);
            const bool is_number = reply.kind == redis_protocol::Reply::Kind::kNumber;
            Bytes text = is_number ? std::to_string(reply.number) : reply.text;
            for (const redis_protocol::Reply& item : reply.items) {
                text += item.text;
            }
            if (text != pipeline.expected[i]) {
                give_up(pipeline.commands[i].front() + " returned '" + text + "'");
            }
        }
        world_.run_for(kTrailingTime);
    }

    // Repeats it until two runs in a row agree. That excludes a run that wakes shards or meets a timer.
    WorkCounts count(std::uint32_t core, const CheckedPipeline& pipeline) {
        constexpr int kRunsMax = 20;
        WorkCounts previous;
        for (int run = 0; run < kRunsMax; ++run) {
            WorkCounts counts = totals();
            send(core, pipeline);
            for (const auto& [name, total] : totals()) {
                counts[name] = total - counts[name];
            }
            if (std::exchange(previous, counts) == counts) {
                return counts;
            }
        }
        give_up("the counts of " + pipeline.commands[0][0] + " differ in every run");
    }

private:
    // Replaces the settings that a fleet chooses at random with the server's defaults.
    void start_nodes() {
        const server::NodeOptions defaults;
        for (const auto& member : fleet_.members()) {
            member->config.host = defaults.host;
            member->config.kv.defaults = defaults.kv.defaults;
            member->config.kv.defaults.splits = false;
            member->config.connection_placement = config::Placement::kSpread;
            world_.crash(*member->host, sim::CrashKind::kKill);
            member->host->set_core_count(kMeteredCores);
            fleet_.start(*member);
        }
    }

    // Otherwise the counts would depend on who wins the first elections.
    void pin_leaders() {
        const simulated::Member& first = fleet_.at(0);
        const auto view = first.node->kv().options().cluster.directory->view();
        for (const cluster::ShardRecord& shard : view->metadata.shards) {
            const NodeId leader = shard.voters[shard.id.value() % shard.voters.size()];
            const std::string& name = view->metadata.find_node(leader)->name;
            const auto moved = world_.block_on(
                *first.host, first.node->administration().move_leader(shard.id, name, kSetupTime));
            if (!moved.ok()) {
                give_up("a leader was not moved: " + moved.status().to_string());
            }
        }
    }

    WorkCounts totals() {
        WorkCounts sums;
        for (const auto& member : fleet_.members()) {
            for (const auto& [name, metric] : {std::pair{"syncs", "kvstore_wal_syncs_total"},
                                               {"calls", "kvstore_rpc_calls_sent_total"},
                                               {"frames", "kvstore_rpc_frames_sent_total"}}) {
                sums[name] += static_cast<std::uint64_t>(member->node->registry().value(metric));
            }
            sums["posts"] += member->host->core_posts();
        }
        return sums;
    }

    sim::World world_;
    simulated::Fleet fleet_;
    simulated::Keyspaces keyspace_{
        world_,
        fleet_,
        {simulated::transactions::plan_keyspace(simulated::programs::kDatabaseKeyspace, kShards)}};
    sim::Host& client_ = world_.add_host("client");
    std::deque<simulated::RespLink> links_;  // one for each core
};

PipelineMeter::PipelineMeter(std::uint32_t nodes, std::uint64_t seed) {
    set_log_level(LogLevel::kOff);
    cluster_ = std::make_shared<Cluster>(nodes, seed);
}

PipelineMeter::~PipelineMeter() {
    sim::internal::bury(std::move(cluster_));  // its nodes still run
    set_log_level(LogLevel::kInfo);
}

Bytes PipelineMeter::key(const Bytes& family, std::size_t number) {
    return simulated::transactions::border_of(number % kShards) + family + std::to_string(number);
}

void PipelineMeter::send(const CheckedPipeline& pipeline) {
    cluster_->send(/*core=*/0, pipeline);
}

WorkCounts PipelineMeter::measure(const CheckedPipeline& pipeline) {
    WorkCounts highest;
    for (std::uint32_t core = 0; core < kMeteredCores; ++core) {
        for (const auto& [name, count] : cluster_->count(core, pipeline)) {
            highest[name] = std::max(highest[name], count);
        }
    }
    return highest;
}

}  // namespace kvstore::storm
