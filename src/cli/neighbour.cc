#include "cli/neighbour.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include <unistd.h>

#include "http/client.h"
#include "posix/runtime.h"
#include "server/data_directory.h"
#include "server/peer_list.h"

namespace kvstore::cli {
namespace {

// From the gRPC port to that for peers, which should be the same at each start.
constexpr int kPeerPortDistance = 10'000;

bool has_default_places(const server::Config& config) {
    const server::Config defaults;
    return config.data_dir == defaults.data_dir &&
           config.http_addr.to_string() == defaults.http_addr.to_string() &&
           config.resp_addr.to_string() == defaults.resp_addr.to_string() &&
           config.peer_addr.to_string() == defaults.peer_addr.to_string();
}

// Empty: the directory has none.
async::Task<std::string> load_owner(env::Disk* disk) {
    const auto found = co_await server::find_identity(disk);
    co_return found.ok() && found->has_value() ? (*found)->node_id : std::string();
}

// A script starts all nodes at once, and the first node must be the one to get the defaults.
async::Task<void> wait_for_neighbour(env::Env* env, std::vector<env::Address> peers) {
    const auto deadline = async::Deadline::after(env->clock.now(), std::chrono::seconds(5));
    const http::ClientRequest request{.target = "/livez"};
    while (!deadline.has_passed(env->clock.now())) {
        for (const env::Address& peer : peers) {
            http::Client client(*env, peer, {});
            const auto answer = co_await client.request(request, deadline);
            if (answer.ok()) {
                co_return;
            }
        }
        co_await env->clock.sleep(std::chrono::milliseconds(100));
    }
}

bool is_port_taken(env::Env& env, const env::Address& address) {
    return env.network.listen(address, {}).status().code() == Code::kAlreadyExists;
}

}  // namespace

void make_room_beside_neighbours(server::Config& config) {
    const auto peers = server::parse_peers(config.peers);
    if (!peers.ok() || !std::ranges::all_of(*peers, &env::Address::is_loopback) ||
        !has_default_places(config)) {
        return;
    }
    posix::Runtime runtime({.root_directory = config.data_dir, .use_io_uring = false});
    env::Env& env = runtime.env();
    const std::string own_folder = config.data_dir + "-" + config.id;
    if (runtime.block_on(load_owner(&env.disk)) == config.id) {
        return;
    }
    if (::access(own_folder.c_str(), F_OK) != 0) {
        runtime.block_on(wait_for_neighbour(&env, *peers));
        if (runtime.block_on(load_owner(&env.disk)).empty() &&
            !is_port_taken(env, config.peer_addr)) {
            return;
        }
    }
    config.data_dir = own_folder;
    config.http_addr.port = 0;
    config.resp_addr.port = 0;
    const int port = config.grpc_addr.port + kPeerPortDistance;
    config.peer_addr.port = static_cast<std::uint16_t>(port <= UINT16_MAX ? port : 0);
    if (is_port_taken(env, config.peer_addr)) {
        config.peer_addr.port = 0;
    }
}

}  // namespace kvstore::cli
