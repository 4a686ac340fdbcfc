// The keyspace `shop` of `kvstore demo`, and a light load on it, for the console to show.
#pragma once

#include <cstdint>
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
    // It uses a connection to each endpoint.
    DemoShop(env::Env& env, const ApiOptions& options);

    void start();
    async::Task<void> stop();

private:
    async::Task<void> run();
    static async::Task<Status> create(ApiClient* api);
    async::Task<void> visit(ApiClient* api);
    [[nodiscard]] http::ClientRequest draw_request(const ApiClient& api);

    env::Env& env_;
    std::vector<ApiClient> clients_;
    Random random_{1};
    std::uint64_t next_order_ = 0;
    async::Gate gate_;
};

}  // namespace kvstore::cli
