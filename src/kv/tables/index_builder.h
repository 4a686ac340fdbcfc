// What the leader of a shard does for tables: it logs their newest definitions, builds new indexes,
// and removes the entries of dropped ones.
#pragma once

#include "kv/context/jobs.h"
#include "kv/shard/proposer.h"

namespace kvstore::kv {

// Lifetime  Owned by its Kv.
// Runs on   One core.
class IndexBuilder {
public:
    explicit IndexBuilder(Proposer& proposer)
        : proposer_(proposer), jobs_(proposer.core().gate()) {}

    // Starts the work that is due. Requires: the shard is led on this core.
    void tend(const ShardHandle& shard);

private:
    Proposer& proposer_;
    Jobs jobs_;
};

}  // namespace kvstore::kv
