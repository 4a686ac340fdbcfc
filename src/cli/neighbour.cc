#include "cli/neighbour.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include <unistd.h>

#include "cli/output.h"
#include "http/client.h"
#include "posix/runtime.h"
#include "server/data_directory.h"
#include "server/peer_list.h"

namespace kvstore::cli {
namespace {

// From the gRPC port to that for peers, which should be the same at each start.
constexpr int kPeerPortDistance = 10'000;

bool has_default(const server::Config& config, env::Address server::Config::* address) {
    return (config.*address).to_string() == (server::Config().*address).to_string();
}

// Empty: the directory has none.
async::Task<std::string> load_owner(env::Disk* disk) {
    const auto found = co_await server::find_identity(disk);
    co_return found.ok() && found->has_value() ? (*found)->node_id : std::string();
}

// The first node must get the defaults, however late it starts. No node can join before then.
async::Task<void> wait_for_neighbour(env::Env* env, std::vector<env::Address> peers) {
    constexpr std::uint64_t kSilentLooks = 10;
    const http::ClientRequest request{.target = "/livez"};
    for (std::uint64_t look = 0;; ++look) {
        for (const env::Address& peer : peers) {
            http::Client client(*env, peer, {});
            const auto deadline = async::Deadline::after(env->clock.now(), std::chrono::seconds(5));
            const auto answer = co_await client.request(request, deadline);
            if (answer.ok() || answer.status().effect() == Effect::kUnknown) {
                co_return;
            }
        }
        if (look == kSilentLooks) {
            write_error(
                "kvstore server: waiting for a node of -peers; start the first node without "
                "-peers\n");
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
    if (!peers.ok() || peers->empty() || !std::ranges::all_of(*peers, &env::Address::is_loopback) ||
        config.data_dir != server::Config().data_dir) {
        return;
    }
    posix::Runtime runtime({.root_directory = config.data_dir, .use_io_uring = false});
    env::Env& env = runtime.env();
    const std::string own_folder = config.data_dir + "-" + config.id;
    if (runtime.block_on(load_owner(&env.disk)) == config.id) {
        return;
    }
    const bool moves_http = has_default(config, &server::Config::http_addr);
    const bool moves_resp = has_default(config, &server::Config::resp_addr);
    const bool moves_peer = has_default(config, &server::Config::peer_addr);
    if (::access(own_folder.c_str(), F_OK) != 0) {
        if (!moves_http || !moves_resp || !moves_peer) {
            return;
        }
        runtime.block_on(wait_for_neighbour(&env, *peers));
        if (runtime.block_on(load_owner(&env.disk)).empty() &&
            !is_port_taken(env, config.peer_addr)) {
            return;
        }
    }
    config.data_dir = own_folder;
    if (moves_http) {
        config.http_addr.port = 0;
    }
    if (moves_resp) {
        config.resp_addr.port = 0;
    }
    if (!moves_peer) {
        return;
    }
    const int port = config.grpc_addr.port + kPeerPortDistance;
    config.peer_addr.port = static_cast<std::uint16_t>(port <= UINT16_MAX ? port : 0);
    if (is_port_taken(env, config.peer_addr)) {
        config.peer_addr.port = 0;
    }
}

}  // namespace kvstore::cli
