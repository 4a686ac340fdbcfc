// The ring of a quorum keyspace, as operators see it. For the main core.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/administration.h"
#include "kv/context/core_context.h"

namespace kvstore::kv {

struct RingNodeFacts {
    std::string name;
    std::string_view state{};  // up, filling, leaving, damaged, away or stale
    std::size_t partitions = 0;
    std::uint64_t rows = 0;
    std::map<std::string, std::uint64_t> hints{};  // by the node that has missed the writes
    std::uint64_t stand_in_rows = 0;
};

struct RingFacts {
    std::uint64_t epoch = 0;
    std::size_t partitions = 0;
    std::size_t moving_partitions = 0;
    std::size_t differing_partitions = 0;
    std::uint64_t gc_watermark_ms = 0;
    std::vector<RingNodeFacts> nodes{};
};

struct RingRepair {
    std::string keyspace;
    bool accepts_loss =
        false;  // partitions that too many replicas have lost serve again with the rest
};

// Needs no majority. Errors: kNotFound; kInvalidArgument: the keyspace is strong.
async::Task<Result<RingFacts>> describe_ring(CoreContext* core,
                                             CallContext context,
                                             std::string name);

// Has every replica compare all its partitions with the other replicas.
// Returns: the rows that were repaired meanwhile.
// Errors:  as describe_ring(); kUnavailable: a replica is away; kDeadlineExceeded: it goes on.
async::Task<Result<std::uint64_t>> repair_ring(CoreContext* core,
                                               CallContext context,
                                               RingRepair repair);

// Asks the members of every quorum keyspace.
async::Task<std::vector<cluster::RingHealth>> survey_rings(CoreContext* core);

}  // namespace kvstore::kv
