#include "pipeline_meter.h"

#include <algorithm>
#include <chrono>
#include <deque>
#include <utility>

#include "base/log.h"
#include "give_up.h"
#include "metered_cluster.h"
#include "sim/world.h"
#include "simulation/internal/resp_link.h"
#include "simulation/internal/transactions/layout.h"

namespace kvstore::storm {
namespace {

namespace simulated = simulation::internal;

constexpr std::uint32_t kMeteredCores = 4;
constexpr Duration kReplyTime = std::chrono::seconds(10);

}  // namespace

class PipelineMeter::Cluster {
public:
    Cluster(std::uint32_t nodes, std::uint64_t seed)
        : cluster_({.nodes = nodes, .cores = kMeteredCores, .shards = kShards, .seed = seed}) {
        for (std::uint32_t core = 0; core < kMeteredCores; ++core) {
            links_.emplace_back(cluster_.client().env(), cluster_.first_address());
            send(core, {.commands = {{"SELECT", "1"}}, .expected = {"OK"}});
        }
    }

    void send(std::uint32_t core, const CheckedPipeline& pipeline) {
        const auto deadline = async::Deadline::after(cluster_.world().now(), kReplyTime);
        const auto replies = cluster_.world().block_on(
            cluster_.client(), links_[core].call(pipeline.commands, {}, deadline));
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
        cluster_.world().run_for(MeteredCluster::kTrailingTime);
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
    WorkCounts totals() {
        return {{"syncs", cluster_.sum("kvstore_wal_syncs_total")},
                {"calls", cluster_.sum("kvstore_rpc_calls_sent_total")},
                {"frames", cluster_.sum("kvstore_rpc_frames_sent_total")},
                {"posts", cluster_.core_posts()}};
    }

    MeteredCluster cluster_;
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
