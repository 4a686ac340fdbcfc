// The keyspace `shop` of `kvstore demo`, with tables, a feed, a backup and a light load, for the
// console to show.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "async/sync.h"
#include "base/random.h"
#include "cli/client/api_client.h"

namespace kvstore::cli {

// It ignores errors, since the demo's user kills nodes and may drop the keyspace.
//
// Lifetime  stop() before destruction.
class DemoShop {
public:
    // It uses a connection to each endpoint. `backup_folder` is an absolute path.
    DemoShop(env::Env& env, const ApiOptions& options, std::string backup_folder);

    void start();
    async::Task<void> stop();

private:
    async::Task<void> run();
    async::Task<Status> create();
    async::Task<Status> back_up();
    async::Task<void> visit(ApiClient* api);
    [[nodiscard]] http::ClientRequest draw_request(const ApiClient& api);

    env::Env& env_;
    std::string backup_folder_;
    ApiClient setup_client_;  // has all endpoints, since `--failover` kills a node at the start
    std::vector<ApiClient> clients_;
    Random random_{1};
    std::uint64_t next_order_;
    async::Gate gate_;
};

}  // namespace kvstore::cli
