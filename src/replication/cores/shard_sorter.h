// Finds the core for what other nodes send about a shard. The main core answers for shards that have no core.
#pragma once

#include "base/bytes.h"
#include "replication/cores/placement.h"
#include "rpc/transport_ports.h"

namespace kvstore::replication {

// Serves wire::kRaftTopic, which has messages and streams, and wire::kForwardTopic, which has calls.
//
// Runs on   The main core.
class ShardSorter final : public rpc::Sorter {
public:
    explicit ShardSorter(const Placement& placement) : placement_(placement) {}
    virtual ~ShardSorter() = default;

    env::CoreId core_of_call(ByteView request) override;
    env::CoreId core_of_stream(ByteView header) override;
    bool slice(ByteView messages, TakeSlice& take) override;

private:
    const Placement& placement_;
};

}  // namespace kvstore::replication
