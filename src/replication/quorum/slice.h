// One slice on one node: a coordinator for its tokens, and a replica of the partitions that the node holds.
// It talks only to the slices of the same number on other nodes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "env/worker.h"
#include "replication/quorum/coordinator.h"
#include "replication/quorum/exchange.h"
#include "replication/quorum/replica.h"
#include "replication/quorum/store.h"
#include "replication/quorum/sweeper.h"

namespace kvstore::replication::slices {

class SliceHost;

[[nodiscard]] inline Status not_ready_status() {
    return {Code::kUnavailable, "the quorum keyspace is not ready on this node; try again"};
}
[[nodiscard]] inline Status replica_memory_full_status(NodeId node) {
    return {Code::kMemoryFull,
            "memory is full on node " + std::to_string(node.value()) +
                ", which has a replica of the key (limits.memory_bytes_max); delete keys or raise "
                "the limit"};
}
[[nodiscard]] inline Status malformed_question() {
    return {Code::kInvalidArgument, "a request between quorum replicas is incomplete"};
}

// It coordinates by the newest ring that it has heard of, also without a store. As a replica it goes
// by the ring on its disk.
//
// Lifetime  Owned by the SliceHost of its core. stop() before destruction.
// Runs on   That core.
class Slice {
public:
    Slice(SliceHost& host, Shared& its_shared, ShardId id);

    void start();
    // Refuses all work with `why`, which has no effect.
    void refuse(const Status& why);
    async::Task<Status> stop();

    // ---- the ring ----

    // Null until it has heard of one.
    [[nodiscard]] const RingHandle& ring() const { return ring_; }
    [[nodiscard]] TokenRange range() const { return range_; }
    // Passes over a ring that is not newer.
    void follow(RingHandle ring);
    // It makes no store before it has a name.
    void set_name(std::string keyspace) {
        name_ = std::move(keyspace);
        wake_.notify();
    }
    [[nodiscard]] const std::string& name() const { return name_; }
    void share_ring(NodeId node);
    // Errors: kUnavailable; kNotFound: the keyspace was dropped.
    [[nodiscard]] Status check_serves() const;

    // ---- other nodes ----

    void on_message(NodeId from, const Message& message);
    void on_call(NodeId from, Parcel question, rpc::Responder responder);
    bool send(NodeId node, Message message);
    // `node` may be this one.
    async::Task<Result<Parcel>> ask(NodeId node, Parcel question, async::Deadline deadline);
    // This node first, silent ones last.
    [[nodiscard]] std::vector<NodeId> readers_by_speed(Token token);
    // How long a write at `one` waits to learn what it replaces.
    [[nodiscard]] Duration timeout_at_one(Token token);
    async::Task<Surveyed> survey(std::vector<NodeId> nodes, Survey what);
    [[nodiscard]] quorum::Report report(Survey what);

    // Partitions that reads expect here, and that cannot answer them.
    [[nodiscard]] std::size_t unfilled_count();
    // Whether it has such partitions, or may yet learn of some after a start. A refill that makes no
    // progress stops counting: it waits for an operator or an absent node.
    [[nodiscard]] bool is_refilling();

    // ---- for its pieces ----

    // Whether it must refuse writes that add data.
    [[nodiscard]] bool is_memory_full() const { return shared.is_memory_full && !ring_->evicts; }
    [[nodiscard]] MonotonicTime now() const { return shared.env.clock.now(); }
    void send_back(KeyCall& call);
    // Does nothing if the partition is not at `epoch` any more.
    async::Task<bool> set_holding(Epoch epoch, Token token, Holding holding, std::uint64_t life);
    // Suspends: until so many bytes since `began` keep to the rate of background copies.
    async::Task<void> pace(MonotonicTime began, std::size_t bytes);
    // Store::fail() for callers that are inside a round.
    void fail_soon(Status why) { failure_ = std::move(why); }

    // About once a second.
    void tend();
    // The slice keeps the oldest segment of a long log.
    void shorten_log(bool is_very_long);

    Shared& shared;
    async::Gate gate;
    Store store;
    Rounds rounds{*this};
    Replica replica{*this};
    Coordinator coordinator{*this};
    Exchange exchange{*this};

private:
    async::Task<void> keep_up();
    async::Task<void> do_upkeep();
    void note_progress();
    void note_peer_ring(Epoch epoch) { first_peer_ring_ = first_peer_ring_.value_or(epoch); }
    async::Task<void> rest_until(MonotonicTime end);
    async::Task<void> persist();
    async::Task<Result<Parcel>> answer(const Parcel* question);
    async::Task<void> serve_call(Parcel question, rpc::Responder responder);
    async::Task<void> ask_for_report(NodeId node, Survey what, quorum::Reports* reports);

    SliceHost& host_;
    ShardId id_;
    std::string name_;
    RingHandle ring_;
    TokenRange range_;
    Status refusal_;
    Status failure_;
    Sweeper sweeper_{*this};
    std::map<NodeId, std::pair<Epoch, MonotonicTime>> shared_with_;
    env::Signal wake_;
    MonotonicTime persisted_at_;
    std::size_t call_count_ = 0;
    // The epoch of the first ring that a peer named after the start. Empty until one does.
    std::optional<Epoch> first_peer_ring_;
    std::size_t last_unfilled_count_ = 0;
    std::uint64_t idle_round_count_ = 0;  // rounds of upkeep since that count changed
    bool is_persisting_ = false;
    bool should_give_up_log_ = false;
};

}  // namespace kvstore::replication::slices
