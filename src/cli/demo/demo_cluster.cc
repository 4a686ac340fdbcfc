#include "cli/demo/demo_cluster.h"

#include <algorithm>
#include <csignal>
#include <memory>
#include <utility>

#include "base/parse.h"
#include "cli/client/api_client.h"

namespace kvstore::cli {
namespace {

namespace json = boost::json;

constexpr std::string_view kLocalhost = "127.0.0.1";
// The first node has the ports that a server has by default, the others those behind them.
constexpr std::uint16_t kHttpPort = 8080;
constexpr std::uint16_t kGrpcPort = 9090;
constexpr std::uint16_t kRespPort = 6379;
constexpr std::uint16_t kSentinelPort = 26379;
constexpr std::uint16_t kPeerPort = 7070;
// Replacements for default ports. By default, Linux assigns 32768 to 60999 to outgoing connections
// and to listeners on port 0, so such a port could be taken before its node starts or restarts.
constexpr std::uint16_t kSparePortFirst = 61000;
constexpr std::uint16_t kSparePortCount = UINT16_MAX - kSparePortFirst + 1;
constexpr int kSparePortTries = 100;
// In the folder: the peers' addresses, which the nodes know each other by.
constexpr std::string_view kPeersFile = "demo-peers";
constexpr std::size_t kPeersBytesMax = 4096;

constexpr Duration kLook = std::chrono::milliseconds(20);
constexpr Duration kAskPatience = std::chrono::seconds(1);
constexpr Duration kEndPatience = std::chrono::seconds(10);
constexpr std::size_t kLogBytesMax = 1U << 20U;
constexpr std::size_t kLogBytesShown = 2000;

std::string initial_cluster(const std::array<DemoNode, kDemoNodes>& nodes) {
    std::string text;
    for (const DemoNode& node : nodes) {
        text += (text.empty() ? "" : ",") + node.name + "=" + node.peer.to_string();
    }
    return text;
}

ApiOptions only(const DemoNode& node) {
    return {.endpoints = {node.http}, .timeout = kAskPatience};
}

}  // namespace

std::optional<std::size_t> DemoCluster::find_node(std::string_view name) {
    if (name.starts_with('n') || name.starts_with('N')) {
        name.remove_prefix(1);
    }
    const auto number = parse_uint64(name);
    return number && *number >= 1 && *number <= kDemoNodes ? std::optional<std::size_t>(*number - 1)
                                                           : std::nullopt;
}

Status DemoCluster::hold(const env::Address& address, Listeners* held) {
    const auto refuse = [](env::Connection&) {
        return std::unique_ptr<env::ConnectionHandler>();
    };
    KVSTORE_TRY(auto listener, env_.network.listen(address, refuse));
    held->push_back(std::move(listener));
    return {};
}

Status DemoCluster::hold_again(const env::Address& address, Listeners* held) {
    const Status status = hold(address, held);
    if (status.ok()) {
        return {};
    }
    return {Code::kUnavailable,
            std::string(status.message()) + ". The nodes in '" + folder_ +
                "' need this address. Stop the program that uses it (it may be another demo), or "
                "wait a minute for a closed connection to release it, and try again"};
}

// What is chosen stays held until all are, so that no port is chosen twice.
Result<env::Address> DemoCluster::choose(std::uint16_t wanted, Listeners* held) {
    env::Address address{.host = std::string(kLocalhost), .port = wanted};
    Status status = hold(address, held);
    for (int tries = 0; !status.ok() && tries < kSparePortTries; ++tries) {
        has_other_ports_ = true;
        address.port =
            static_cast<std::uint16_t>(kSparePortFirst + (env_.entropy.next() % kSparePortCount));
        status = hold(address, held);
    }
    if (!status.ok()) {
        return Status(status.code(),
                      "cannot use port " + std::to_string(wanted) + " or a port from " +
                          std::to_string(kSparePortFirst) +
                          " up: " + std::string(status.message()));
    }
    return address;
}

async::Task<Status> DemoCluster::prepare_nodes() {
    Listeners held;
    KVSTORE_CO_TRY_OK(co_await prepare_peer_ports(&held));
    for (std::size_t i = 0; i < kDemoNodes; ++i) {
        const auto offset = static_cast<std::uint16_t>(i);
        DemoNode& to = nodes_[i];
        to.name = "n" + std::to_string(i + 1);
        KVSTORE_CO_TRY(to.http, choose(kHttpPort + offset, &held));
        KVSTORE_CO_TRY(to.grpc, choose(kGrpcPort + offset, &held));
        KVSTORE_CO_TRY(to.resp, choose(kRespPort + offset, &held));
        KVSTORE_CO_TRY(to.sentinel, choose(kSentinelPort + offset, &held));
    }
    co_return Status();
}

// Nodes that were started before look for each other where they were.
async::Task<Status> DemoCluster::prepare_peer_ports(Listeners* held) {
    const std::string file(kPeersFile);
    auto kept = co_await env::read_file(&env_.disk, file, kPeersBytesMax);
    if (kept.status().code() == Code::kNotFound) {
        std::string text;
        for (std::size_t i = 0; i < kDemoNodes; ++i) {
            KVSTORE_CO_TRY(nodes_[i].peer, choose(static_cast<std::uint16_t>(kPeerPort + i), held));
            text += (text.empty() ? "" : ",") + nodes_[i].peer.to_string();
        }
        co_return co_await env::write_file_atomically(&env_.disk, file, std::move(text));
    }
    KVSTORE_CO_TRY_OK(kept.status());
    auto addresses = parse_endpoints(*kept);
    if (!addresses.ok() || addresses->size() != kDemoNodes) {
        co_return Status(Code::kInvalidArgument,
                         "'" + folder_ + "' does not contain the data of a demo");
    }
    for (std::size_t i = 0; i < kDemoNodes; ++i) {
        nodes_[i].peer = std::move((*addresses)[i]);
        KVSTORE_CO_TRY_OK(hold_again(nodes_[i].peer, held));
    }
    co_return Status();
}

async::Task<std::string> DemoCluster::end_of_log(std::size_t at) {
    const auto log = co_await env::read_file(&env_.disk, nodes_[at].log_file(), kLogBytesMax);
    const std::string text = log.ok() ? *log : std::string();
    co_return text.substr(text.size() - std::min(text.size(), kLogBytesShown));
}

Status DemoCluster::spawn(std::size_t at) {
    DemoNode& node = nodes_[at];
    posix::ProcessOptions options;
    options.words = {"kvstore",
                     "server",
                     "--id",
                     node.name,
                     "--data-dir",
                     folder_ + "/" + node.name,
                     "--http-addr",
                     node.http.to_string(),
                     "--grpc-addr",
                     node.grpc.to_string(),
                     "--resp-addr",
                     node.resp.to_string(),
                     "--sentinel-addr",
                     node.sentinel.to_string(),
                     "--peer-addr",
                     node.peer.to_string(),
                     "--default-replication=strong",  // the demo follows the leader of `default`
                     "--initial-cluster",
                     initial_cluster(nodes_)};
    options.output_file = folder_ + "/" + node.log_file();
    KVSTORE_TRY(posix::Process process, posix::Process::start(options));
    node.process.emplace(std::move(process));
    return {};
}

bool DemoCluster::is_running(std::size_t at) {
    return nodes_[at].process.has_value() && nodes_[at].process->is_running();
}

// A node that was not asked to end.
std::optional<std::size_t> DemoCluster::find_ended() {
    for (std::size_t i = 0; i < kDemoNodes; ++i) {
        if (nodes_[i].process.has_value() && !is_running(i)) {
            return i;
        }
    }
    return std::nullopt;
}

async::Task<Status> DemoCluster::wait_ready(std::size_t at, async::Deadline deadline) {
    ApiClient api(env_, only(nodes_[at]));
    const http::ClientRequest request{.target = "/readyz"};
    for (;;) {
        const auto answer = co_await api.call(request);
        if (answer.ok()) {
            co_return Status();
        }
        // A node may wait for another that will never come.
        const auto ended = find_ended();
        if (ended || deadline.has_passed(env_.clock.now())) {
            const std::size_t to_blame = ended.value_or(at);
            const std::string said = co_await end_of_log(to_blame);
            co_return Status(Code::kUnavailable,
                             "node " + nodes_[to_blame].name +
                                 (ended ? " exited" : " did not become ready in time") +
                                 "; its output:\n" + said);
        }
        co_await env_.clock.sleep(kLook);
    }
}

async::Task<Status> DemoCluster::start(async::Deadline deadline) {
    KVSTORE_CO_TRY_OK(co_await env_.disk.create_directories(""));
    KVSTORE_CO_TRY_OK(co_await prepare_nodes());
    for (std::size_t i = 0; i < kDemoNodes; ++i) {
        KVSTORE_CO_TRY_OK(spawn(i));
    }
    for (std::size_t i = 0; i < kDemoNodes; ++i) {
        KVSTORE_CO_TRY_OK(co_await wait_ready(i, deadline));
    }
    co_return Status();
}

async::Task<Status> DemoCluster::start_node(std::size_t at, async::Deadline deadline) {
    if (is_running(at)) {
        co_return Status(Code::kAlreadyExists, "node " + nodes_[at].name + " is already running");
    }
    // Another server on one of these ports would answer in the node's place.
    for (const DemoNode& node = nodes_[at];
         const env::Address* const address :
         {&node.http, &node.grpc, &node.resp, &node.sentinel, &node.peer}) {
        Listeners held;
        KVSTORE_CO_TRY_OK(hold_again(*address, &held));
    }
    KVSTORE_CO_TRY_OK(spawn(at));
    co_return co_await wait_ready(at, deadline);
}

void DemoCluster::kill_node(std::size_t at) {
    if (is_running(at)) {
        nodes_[at].process->send_signal(SIGKILL);
        (void)nodes_[at].process->wait_end(kEndPatience);
        nodes_[at].process.reset();
    }
}

void DemoCluster::end() {
    for (DemoNode& node : nodes_) {
        if (node.process) {
            node.process->send_signal(SIGTERM);
        }
    }
    for (DemoNode& node : nodes_) {
        if (node.process) {
            (void)node.process->wait_end(kEndPatience);
            node.process.reset();
        }
    }
}

async::Task<Result<DemoView>> DemoCluster::view(std::size_t at) {
    ApiClient api(env_, only(nodes_[at]));
    const http::ClientRequest request{.target = "/v1/status"};
    KVSTORE_CO_TRY(const json::object status, co_await api.call_json(request));
    DemoView view;
    view.self = static_cast<std::uint64_t>(number_of(status, "node_number"));
    for (const json::object* const shard : items_of(status, "shards")) {
        if (bytes_of(*shard, "keyspace") == "default") {
            view.leader = static_cast<std::uint64_t>(number_of(*shard, "leader"));
            view.applied = static_cast<std::uint64_t>(number_of(*shard, "applied_index"));
        }
    }
    co_return view;
}

async::Task<std::optional<std::size_t>> DemoCluster::leader() {
    std::optional<std::uint64_t> agreed;
    std::optional<std::size_t> found;
    for (std::size_t i = 0; i < kDemoNodes; ++i) {
        if (!is_running(i)) {
            continue;
        }
        const auto seen = co_await view(i);
        if (!seen.ok() || (agreed && *agreed != seen->leader)) {
            co_return std::nullopt;
        }
        agreed = seen->leader;
        if (!found && seen->self != 0 && seen->self == seen->leader) {
            found = i;
        }
    }
    co_return found;
}

}  // namespace kvstore::cli
