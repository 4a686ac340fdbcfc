// Measures what Redis commands cost in a simulated cluster that holds data of a given size.
//
// The cluster has three nodes of two cores. Commands go through a follower, to the two shards of
// database 1. Only keys below "b" are in the first shard.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "base/time.h"
#include "cost_cases.h"

namespace kvstore::storm {

class MeteredCluster;

// These are sums over all nodes, until the reply:
//
//     log      the bytes written to it
//     frames   the messages between nodes
//     memory   the peak of additional bytes, including those on simulated disks
//     work     as work_done() counts it
//
// These include the background work that follows:
//
//     history  the bytes added to it
//     turn     the most work that a core did without yielding
using Cost = std::map<std::string, std::uint64_t>;

class CostMeter {
public:
    CostMeter(std::size_t size, const std::vector<std::string>& fill);
    CostMeter(const CostMeter&) = delete;
    CostMeter& operator=(const CostMeter&) = delete;
    ~CostMeter();

    // Runs a line of cases.txt on a new connection.
    [[nodiscard]] Cost measure(const std::string& line);
    // Those that were not as their lines say.
    [[nodiscard]] const std::set<std::string>& wrong_replies() const { return wrong_replies_; }

private:
    class Client;

    void send(Client& client, const CostPipeline& pipeline);
    void run_for(Duration span);
    void finish_background_work();
    void note_turn();
    [[nodiscard]] Cost totals();

    std::shared_ptr<MeteredCluster> cluster_;
    CostScale scale_;
    std::set<std::string> wrong_replies_;
    std::uint64_t work_before_turn_ = 0;
    std::uint64_t longest_turn_ = 0;
};

}  // namespace kvstore::storm
