// Three nodes on this machine as child processes, for `kvstore demo`.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "async/deadline.h"
#include "async/task.h"
#include "base/status.h"
#include "env/env.h"
#include "posix/process.h"

namespace kvstore::cli {

inline constexpr std::size_t kDemoNodes = 3;

struct DemoNode {
    std::string name;  // "n1"
    env::Address http;
    env::Address grpc;
    env::Address resp;
    env::Address sentinel;
    env::Address peer;
    std::optional<posix::Process> process;

    [[nodiscard]] std::string log_file() const { return name + ".log"; }
};

// What one node says of the cluster.
struct DemoView {
    std::uint64_t self = 0;    // numbers of nodes
    std::uint64_t leader = 0;  // of `default`; 0: nobody, as far as this node knows
    std::uint64_t applied = 0;
};

// Lifetime  Owned by the command; its nodes end with it. The env outlives it.
// Runs on   One core, on the thread that made it.
class DemoCluster {
public:
    // `folder` is the root of `env`'s disk.
    DemoCluster(env::Env& env, std::string folder) : env_(env), folder_(std::move(folder)) {}

    // Chooses ports (the defaults where they are free; in a folder that was used before, the peers'
    // of then) and starts the nodes.
    // Suspends: until all of them serve.
    // Errors:   kUnavailable: a node ended, with the end of what it said; or they were not ready at
    //           `deadline`; or a port that a node had before is in use. Those of the disk and
    //           of starting a process.
    async::Task<Status> start(async::Deadline deadline);
    // Errors: as start(); kAlreadyExists: it runs.
    async::Task<Status> start_node(std::size_t at, async::Deadline deadline);
    void kill_node(std::size_t at);
    // SIGTERM to all, and SIGKILL to who is not gone in time. Blocks.
    void end();

    [[nodiscard]] std::array<DemoNode, kDemoNodes>& nodes() { return nodes_; }
    [[nodiscard]] const std::string& folder() const { return folder_; }
    [[nodiscard]] bool is_running(std::size_t at);
    // Whether a default port was taken.
    [[nodiscard]] bool has_other_ports() const { return has_other_ports_; }
    // The number of the node of this name ("n2", "2"); nullopt: there is none.
    [[nodiscard]] static std::optional<std::size_t> find_node(std::string_view name);

    // Errors: those of asking it, within a second.
    async::Task<Result<DemoView>> view(std::size_t at);
    // The node that leads `default`, as those that run agree; nullopt: nobody for now.
    async::Task<std::optional<std::size_t>> leader();

private:
    using Listeners = std::vector<std::unique_ptr<env::Listener>>;

    async::Task<Status> prepare_nodes();
    async::Task<Status> prepare_peer_ports(Listeners* held);
    Status hold(const env::Address& address, Listeners* held);
    // For an address that a node had before, and that cannot be replaced.
    Status hold_again(const env::Address& address, Listeners* held);
    Result<env::Address> choose(std::uint16_t wanted, Listeners* held);
    Status spawn(std::size_t at);
    [[nodiscard]] std::optional<std::size_t> find_ended();
    async::Task<Status> wait_ready(std::size_t at, async::Deadline deadline);
    async::Task<std::string> end_of_log(std::size_t at);

    env::Env& env_;
    std::string folder_;
    std::array<DemoNode, kDemoNodes> nodes_{};
    bool has_other_ports_ = false;
};

}  // namespace kvstore::cli
