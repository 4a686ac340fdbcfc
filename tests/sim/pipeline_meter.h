// Counts the work that one Redis pipeline causes in a simulated cluster of 4 cores and 16 shards.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/bytes.h"

namespace kvstore::storm {

// Sums over all nodes: "syncs" of the log, "calls" and "frames" between nodes, "posts" between cores.
using WorkCounts = std::map<std::string, std::uint64_t>;

struct CheckedPipeline {
    std::vector<std::vector<Bytes>> commands;
    std::vector<Bytes> expected;  // for each command, the text of its reply or of all its items
};

class PipelineMeter {
public:
    static constexpr std::size_t kShards = 16;

    PipelineMeter(std::uint32_t nodes, std::uint64_t seed);
    PipelineMeter(const PipelineMeter&) = delete;
    PipelineMeter& operator=(const PipelineMeter&) = delete;
    ~PipelineMeter();

    // Consecutive numbers are in consecutive shards.
    [[nodiscard]] static Bytes key(const Bytes& family, std::size_t number);

    // Both end the program if a reply is wrong.
    void send(const CheckedPipeline& pipeline);
    // Sends it through each core of the first node. Returns: the highest counts among the cores.
    [[nodiscard]] WorkCounts measure(const CheckedPipeline& pipeline);

private:
    class Cluster;
    std::shared_ptr<Cluster> cluster_;
};

}  // namespace kvstore::storm
