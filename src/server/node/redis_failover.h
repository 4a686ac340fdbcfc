// Leads Redis clients away from a node that has failed or is cut off. docs/adr/0099 has the reasons.
#pragma once

#include <optional>

#include "access/access.h"
#include "async/sync.h"
#include "async/task.h"
#include "env/worker.h"
#include "frontend/resp/sentinel/sentinel_server.h"
#include "frontend/resp/server.h"
#include "kv/kv.h"
#include "server/failover/peer_contacts.h"
#include "server/node/cluster_node.h"
#include "server/options.h"

namespace kvstore::server {

// Takes part in choosing the entry node, keeps the Sentinel port informed, and closes the node's
// Redis connections while it is isolated.
//
// Lifetime    Owned by the node. stop() before any of its parts stops.
// Runs on     The main core.
// Invariants  the Sentinel port reports no entry node from before this process started
class RedisFailover {
public:
    struct Parts {
        kv::Kv& kv;
        access::Access& access;
        resp::RespServer& redis;
        const NodeOptions& config;
        ClusterNode* cluster;  // null: the node cannot have peers
        // As advertised.
        env::Address redis_address;
        env::Address sentinel_address;
    };

    explicit RedisFailover(Parts parts);

    // Suspends: until the Sentinel port can name an entry node, for a few seconds at most.
    async::Task<void> start();
    async::Task<void> stop();
    // Names another entry node, if this one is it and a majority responds at once.
    // Requires: it has stopped, and so have the Redis servers: some clients repeat their commands
    //           in progress when the entry node changes.
    async::Task<void> hand_over();

    [[nodiscard]] resp::SentinelServer& sentinel() { return sentinel_; }
    // Whether new Redis and Sentinel connections must be closed.
    [[nodiscard]] bool is_isolated() const { return is_isolated_; }

private:
    void update_contacts();
    [[nodiscard]] bool has_majority() const;
    // Returns: whether the rows need no further write now.
    async::Task<bool> write_rows();
    async::Task<void> keep_rows();
    void update_sentinel();
    void update_isolation();
    async::Task<void> watch_contacts();

    const Parts parts_;
    env::Env& env_;
    const std::optional<env::Address> own_address_;  // of the Sentinel port
    const Duration isolation_timeout_;               // 0: never
    resp::SentinelServer sentinel_;
    PeerContacts peers_;
    bool is_isolated_ = false;
    bool has_read_rows_ = false;
    env::Worker worker_;
};

}  // namespace kvstore::server
