#include "cluster/all_nodes.h"

#include <algorithm>

#include "async/sync.h"
#include "base/assert.h"
#include "env/on_core.h"
#include "env/timer.h"
#include "wire/topics.h"

namespace kvstore::cluster {
namespace {

// Includes the bookkeeping, so that small requests are bounded too.
std::size_t memory_of_request(ByteView payload) {
    constexpr std::size_t kBookkeepingBytes = 512;
    return payload.size() + kBookkeepingBytes;
}

}  // namespace

bool can_call_all_nodes(const ClusterView& view) {
    return view.level() >= kAllNodesLevel ||
           std::ranges::count_if(view.metadata.nodes, is_member, &NodeRecord::state) <= 1;
}

struct AllNodes::Served {
    Served(async::Scheduler& scheduler, Handler with) : handler(std::move(with)), gate(scheduler) {}

    Handler handler;
    async::Gate gate;
};

// One call to all nodes. A node is listed as missing until it responds.
struct AllNodes::Round {
    Round(async::Scheduler& scheduler, async::Deadline until) : deadline(until), over(scheduler) {}

    void add_response(NodeId node, Bytes bytes) {
        std::erase(result.missing, node);
        result.responses.push_back({.node = node, .bytes = std::move(bytes)});
    }

    const async::Deadline deadline;
    bool is_broadcast = true;
    AllNodesResult result;
    std::size_t awaited_count = 0;
    async::Event over;
};

// The request to one node. It outlives its round if the node is slow.
class AllNodes::PeerCall final : public rpc::CallSink {
public:
    explicit PeerCall(AllNodes& owner) : owner_(owner) {}

    void on_answer(rpc::Received answer) override {
        if (const std::shared_ptr<Round> open = round.lock()) {
            open->add_response(to.first, Bytes(answer.bytes));
        }
        end();
    }
    void on_failed(const Status& /*why*/) override {
        owner_.failed_total_.add(is_broadcast ? 1 : 0);
        end();
    }

    BacklogKey to;
    std::pair<MonotonicTime, std::uint64_t> place;  // in the backlog
    std::size_t bytes = 0;
    std::weak_ptr<Round> round;
    bool is_awaited = false;
    bool is_broadcast = true;

private:
    // Destroys this object.
    void end() {
        const std::shared_ptr<Round> open = round.lock();
        if (open != nullptr && is_awaited && --open->awaited_count == 0) {
            open->over.set();
        }
        owner_.forget(*this);
    }

    AllNodes& owner_;
};

AllNodes::AllNodes(Parts parts)
    : StreamlessService("the all-nodes topic has no streams"),
      parts_(parts),
      calls_total_(parts.registry.add_counter(
          "kvstore_cluster_broadcasts_total",
          "Requests to all nodes, such as batches of published Redis messages.")),
      missing_total_(parts.registry.add_counter(
          "kvstore_cluster_broadcast_missing_responses_total",
          "Responses that a request to all nodes went without, because a node was slow or down.")),
      failed_total_(parts.registry.add_counter(
          "kvstore_cluster_broadcast_failures_total",
          "Requests to all nodes that one node may have lost, because it was unreachable or "
          "overloaded.")) {
    KVSTORE_ASSERT((parts_.directory == nullptr) == (parts_.transport == nullptr));
    if (parts_.transport != nullptr) {
        parts_.transport->add_service(wire::kAllNodesTopic, this);
    }
}

AllNodes::~AllNodes() {
    KVSTORE_ASSERT(backlogs_.empty());
}

// ---- calling ----

// Posts from one core to the main core keep their order, and so does the connection to each node.
async::Task<AllNodesResult> AllNodes::call(env::Env* env,
                                           Subject subject,
                                           Bytes request,
                                           async::Deadline deadline) {
    return env::on_core(env, env::kHomeCore, call_at_home(subject, std::move(request), deadline));
}

async::Task<AllNodesResult> AllNodes::call_at_home(Subject subject,
                                                   Bytes request,
                                                   async::Deadline deadline) {
    calls_total_.add();
    request.insert(request.begin(), static_cast<char>(subject));
    const auto round = std::make_shared<Round>(parts_.env.scheduler, deadline);
    round->result.missing.push_back(self());
    if (parts_.directory != nullptr) {
        const ClusterView& view = *parts_.directory->view();
        for (const NodeRecord& node : view.metadata.nodes) {
            if (node.id == self() || !is_member(node.state)) {
                continue;
            }
            round->result.missing.push_back(node.id);
            if (view.level() >= kAllNodesLevel && !try_send({node.id, subject}, request, round)) {
                failed_total_.add();
            }
        }
    }
    Result<Bytes> own = co_await run_handler(self(), request);
    if (own.ok()) {
        round->add_response(self(), *std::move(own));
    }
    if (round->awaited_count > 0) {
        env::Timer timer(parts_.env.clock);
        timer.start(deadline.at, [over = &round->over] { over->set(); });
        co_await round->over;
    }
    missing_total_.add(round->result.missing.size());
    co_return std::move(round->result);
}

void AllNodes::send(NodeId node, Subject subject, Bytes request) {
    request.insert(request.begin(), static_cast<char>(subject));
    const auto deadline = async::Deadline::after(parts_.env.clock.now(), std::chrono::seconds(1));
    const auto round = std::make_shared<Round>(parts_.env.scheduler, deadline);
    round->is_broadcast = false;
    try_send({node, subject}, request, round);
}

bool AllNodes::try_send(BacklogKey to, ByteView payload, const std::shared_ptr<Round>& round) {
    const MonotonicTime now = parts_.env.clock.now();
    auto call = std::make_unique<PeerCall>(*this);
    call->to = to;
    call->place = {round->deadline.at, ++last_number_};
    call->bytes = memory_of_request(payload);
    call->round = round;
    call->is_broadcast = round->is_broadcast;
    call->is_awaited = true;
    if (const auto found = backlogs_.find(to); found != backlogs_.end()) {
        const Backlog& earlier = found->second;
        if (earlier.bytes + call->bytes > kBacklogBytesMax) {
            return false;
        }
        call->is_awaited = earlier.calls.begin()->first.first > now;
    }
    // The transport would drop a request that is still unsent at its deadline. A late response also
    // shows that the node is back.
    const auto limit = async::Deadline::after(std::max(now, round->deadline.at), kBacklogTimeout);
    const Status started =
        parts_.transport->start_call(to.first, wire::kAllNodesTopic, payload, limit, call.get());
    if (!started.ok()) {
        return false;
    }
    round->awaited_count += call->is_awaited ? 1U : 0U;
    Backlog& backlog = backlogs_[to];
    backlog.bytes += call->bytes;
    std::unique_ptr<PeerCall>& stored = backlog.calls[call->place];
    stored = std::move(call);
    return true;
}

void AllNodes::forget(const PeerCall& call) {
    const auto entry = backlogs_.find(call.to);
    KVSTORE_ASSERT(entry != backlogs_.end());
    Backlog& backlog = entry->second;
    backlog.bytes -= call.bytes;
    backlog.calls.erase(backlog.calls.find(call.place));
    if (backlog.calls.empty()) {
        backlogs_.erase(entry);
    }
}

// ---- serving ----

void AllNodes::serve(Subject subject, Handler handler) {
    KVSTORE_ASSERT(!served_.contains(subject));
    served_[subject] = std::make_unique<Served>(parts_.env.scheduler, std::move(handler));
}

async::Task<void> AllNodes::stop_serving(Subject subject) {
    const auto entry = served_.extract(subject);
    if (!entry.empty()) {
        co_await entry.mapped()->gate.close();
    }
}

async::Task<Result<Bytes>> AllNodes::run_handler(NodeId from, ByteView payload) {
    const auto entry =
        payload.empty() ? served_.end() : served_.find(static_cast<Subject>(payload.front()));
    if (entry == served_.end()) {
        co_return Status(Code::kUnavailable, "this node does not serve the subject of the request");
    }
    Served& served = *entry->second;
    const async::GateGuard guard(served.gate);
    KVSTORE_ASSERT(guard.is_inside());
    co_return co_await served.handler(from, payload.substr(1));
}

void AllNodes::on_call(NodeId from, rpc::Received request, rpc::Responder responder) {
    if (from == NodeId()) {
        responder.fail({Code::kPermissionDenied, "only members of the cluster may call all nodes"});
    } else if (serving_bytes_ > kServingBytesMax) {
        responder.fail({Code::kOverloaded, "too many requests to all nodes are waiting here"});
    } else {
        // A copy, since `request` may keep a much larger buffer alive.
        async::spawn(respond(from, Bytes(request.bytes), std::move(responder)));
    }
}

async::Task<void> AllNodes::respond(NodeId from, Bytes payload, rpc::Responder responder) {
    serving_bytes_ += memory_of_request(payload);
    const Result<Bytes> response = co_await run_handler(from, payload);
    serving_bytes_ -= memory_of_request(payload);
    if (response.ok()) {
        responder.answer(*response);
    } else {
        responder.fail(response.status());
    }
}

}  // namespace kvstore::cluster
