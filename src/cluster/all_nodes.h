// The all-nodes call: one request to every member of the cluster, this node included.
//
// Nothing is logged or retried, so a node gets a request at most once. Every node starts the
// requests of one core in the order in which that core made them. docs/internals/wire.md has the
// bytes.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "async/deadline.h"
#include "async/task.h"
#include "base/bytes.h"
#include "base/callback.h"
#include "base/id.h"
#include "base/level.h"
#include "base/status.h"
#include "cluster/directory.h"
#include "env/env.h"
#include "metrics/registry.h"
#include "rpc/streamless_service.h"

namespace kvstore::cluster {

// Chooses the handler of a request. The numbers are sent: never reuse one.
enum class Subject : std::uint8_t {
    kRedisMessages = 1,
    kRedisSubscriptions = 2,
    kRedisScripts = 3,
    kRedisKeyspaceEvents = 4,
    kResharding = 5,
    kMonitoring = 6,
};

// Below this cluster version no other node is called.
inline constexpr Level kAllNodesLevel{3};

// False if the cluster has other members, and its version is too low to call them.
[[nodiscard]] bool can_call_all_nodes(const ClusterView& view);

// Every member is in one of the two lists.
struct AllNodesResult {
    struct Response {
        NodeId node;
        Bytes bytes;
    };
    std::vector<Response> responses;
    // They failed, or did not respond in time. They may still have run the request, or run it later.
    std::vector<NodeId> missing;
};

// Lifetime  Owned by the node. It ends after its calls, after stop_serving() of every subject, and
//           after the transport has stopped.
// Runs on   The main core, except for call().
class AllNodes final : private rpc::StreamlessService {
public:
    // The unanswered requests of one subject to one node. Further ones are not sent.
    static constexpr std::size_t kBacklogBytesMax = 64U << 20U;
    // The requests of other nodes that handlers are working on. Further ones are refused.
    static constexpr std::size_t kServingBytesMax = 256U << 20U;
    // How long a request stays in the backlog after its deadline.
    static constexpr Duration kBacklogTimeout = std::chrono::seconds(10);

    struct Parts {
        env::Env& env;
        metrics::Registry& registry;
        NodeId self;
        // Both are null on a node without a cluster.
        const Directory* directory = nullptr;
        rpc::Messenger* transport = nullptr;
    };
    // `request` is valid until the task ends. A handler that suspends must keep the order itself.
    using Handler = Callback<async::Task<Bytes>(NodeId from, ByteView request)>;

    explicit AllNodes(Parts parts);
    AllNodes(const AllNodes&) = delete;
    AllNodes& operator=(const AllNodes&) = delete;
    ~AllNodes() override;

    [[nodiscard]] NodeId self() const { return parts_.self; }

    // A node without a handler for a subject counts as missing. Requires: it has none yet.
    void serve(Subject subject, Handler handler);
    // Suspends: until the handler's tasks have ended.
    async::Task<void> stop_serving(Subject subject);

    // Any core may call it, with its own `env`.
    // Suspends: until this node has responded, and until the others have or `deadline` passes. It
    //           does not wait for a node that still owes an overdue response on this subject.
    async::Task<AllNodesResult> call(env::Env* env,
                                     Subject subject,
                                     Bytes request,
                                     async::Deadline deadline);
    // Sends a request to one other node, and ignores its outcome.
    // Requires: there is a cluster, and it is at kAllNodesLevel.
    void send(NodeId node, Subject subject, Bytes request);

private:
    struct Served;
    struct Round;
    class PeerCall;
    using BacklogKey = std::pair<NodeId, Subject>;
    // Never empty.
    struct Backlog {
        // By deadline and number.
        std::map<std::pair<MonotonicTime, std::uint64_t>, std::unique_ptr<PeerCall>> calls;
        std::size_t bytes = 0;
    };

    async::Task<AllNodesResult> call_at_home(Subject subject,
                                             Bytes request,
                                             async::Deadline deadline);
    // Returns: false if the request was not sent.
    bool try_send(BacklogKey to, ByteView payload, const std::shared_ptr<Round>& round);
    void forget(const PeerCall& call);
    async::Task<Result<Bytes>> run_handler(NodeId from, ByteView payload);
    async::Task<void> respond(NodeId from, Bytes payload, rpc::Responder responder);

    void on_call(NodeId from, rpc::Received request, rpc::Responder responder) override;

    const Parts parts_;
    std::map<Subject, std::unique_ptr<Served>> served_;
    std::map<BacklogKey, Backlog> backlogs_;
    std::uint64_t last_number_ = 0;
    std::size_t serving_bytes_ = 0;
    metrics::Counter& calls_total_;
    metrics::Counter& missing_total_;
    metrics::Counter& failed_total_;
};

}  // namespace kvstore::cluster
