#include "cluster/internal/roll_call.h"

#include <chrono>
#include <utility>

#include "async/deadline.h"

namespace kvstore::cluster::internal {
namespace {

constexpr Duration kTimeout = std::chrono::seconds(1);

}  // namespace

async::Task<std::vector<NodeId>> RollCall::run(std::vector<NodeId> nodes) {
    for (const NodeId node : nodes) {
        asking_.spawn(ask(node));
    }
    co_await asking_.close();
    co_return std::move(present_);
}

async::Task<void> RollCall::ask(NodeId node) {
    const async::Deadline deadline = async::Deadline::after(env_.clock.now(), kTimeout);
    const auto report = co_await members_.shard_report(node, deadline);
    if (report.ok()) {
        present_.push_back(node);
    }
}

}  // namespace kvstore::cluster::internal
