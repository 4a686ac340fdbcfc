#include "metered_cluster.h"

#include <string>

#include "cluster/administration.h"
#include "cluster/records.h"
#include "give_up.h"
#include "simulation/internal/programs/redis_client.h"
#include "simulation/internal/transactions/layout.h"

namespace kvstore::storm {
namespace {

namespace simulated = simulation::internal;

constexpr Duration kSetupTime = std::chrono::seconds(10);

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

MeteredCluster::MeteredCluster(const Options& options)
    : world_(options.seed, with_fixed_delays()),
      fleet_(world_, world_.random(), options.nodes, /*joiners=*/0),
      keyspace_(world_,
                fleet_,
                {simulated::transactions::plan_keyspace(simulated::programs::kDatabaseKeyspace,
                                                        options.shards)}) {
    start_nodes(options);
    keyspace_.start();
    if (!world_.run_until([this] { return keyspace_.are_made(); }, kSetupTime)) {
        give_up("the measured keyspace was not created");
    }
    world_.run_for(kSetupTime);
    pin_leaders(options);
    world_.run_for(kSetupTime);
}

env::Address MeteredCluster::first_address() {
    return fleet_.at(0).node->addresses().resp;
}

std::uint64_t MeteredCluster::sum(std::string_view metric) {
    std::uint64_t total = 0;
    for (const auto& member : fleet_.members()) {
        total += static_cast<std::uint64_t>(member->node->registry().value(metric));
    }
    return total;
}

std::uint64_t MeteredCluster::core_posts() {
    std::uint64_t total = 0;
    for (const auto& member : fleet_.members()) {
        total += member->host->core_posts();
    }
    return total;
}

// Replaces the settings that a fleet chooses at random with the server's defaults.
void MeteredCluster::start_nodes(const Options& options) {
    const server::NodeOptions defaults;
    for (const auto& member : fleet_.members()) {
        member->config.host = defaults.host;
        member->config.kv.defaults = defaults.kv.defaults;
        member->config.kv.defaults.splits = false;
        member->config.connection_placement = config::Placement::kSpread;
        if (options.adjust != nullptr) {
            options.adjust(member->config);
        }
        world_.crash(*member->host, sim::CrashKind::kKill);
        member->host->set_core_count(options.cores);
        fleet_.start(*member);
    }
}

// Otherwise the counts would depend on who wins the first elections.
void MeteredCluster::pin_leaders(const Options& options) {
    const simulated::Member& first = fleet_.at(0);
    const auto view = first.node->kv().options().cluster.directory->view();
    for (const cluster::ShardRecord& shard : view->metadata.shards) {
        const NodeId leader = options.last_node_leads
                                  ? fleet_.members().back()->node->kv().self()
                                  : shard.voters[shard.id.value() % shard.voters.size()];
        const std::string& name = view->metadata.find_node(leader)->name;
        const auto moved = world_.block_on(
            *first.host, first.node->administration().move_leader(shard.id, name, kSetupTime));
        if (!moved.ok()) {
            give_up("a leader was not moved: " + moved.status().to_string());
        }
    }
}

}  // namespace kvstore::storm
