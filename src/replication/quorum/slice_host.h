// The slices of one core, and the way from that core to all slices of the node.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "replication/quorum/calls.h"
#include "replication/quorum/shared.h"
#include "replication/quorum/usage.h"
#include "replication/shard_folder.h"
#include "rpc/streamless_service.h"
#include "rpc/transport_ports.h"

namespace kvstore::replication::slices {

class Slice;

// Lifetime  Owned by the core's ReplicaSet. stop() before destruction, when no call is under way.
// Runs on   Its core.
class SliceHost final : private rpc::StreamlessService, private async::TurnEndHook {
public:
    SliceHost(const GroupShared& groups, const HostSettings& settings, SliceOwner& owner);
    ~SliceHost() override;

    // ---- for the modules above, on any core ----

    // The calls of one core reach their slice in the order in which they were submitted.
    void submit(KeyCall& call);
    async::Task<Result<Scanned>> scan(ShardId slice, ScanStep step);
    // Asks `nodes` how they stand, and sends the ring to those that lack it. Takes a second at most.
    async::Task<Surveyed> survey(RingHandle ring, std::vector<NodeId> nodes, Survey what);
    // Of the whole node. The figures of other cores are up to a second old.
    [[nodiscard]] Usage usage(ShardId keyspace);
    // Brings those figures up to date, here and on the main core.
    async::Task<void> refresh_usages();

    // ---- for the catalogue, on the main core ----

    // Makes the keyspace's slices where they do not exist, and has them follow the ring.
    void show(const RingHandle& ring);
    // Lets new slices make their stores. Until then they only coordinate.
    void admit(ShardId keyspace, const std::string& name);
    // While it is set, the slices ask for early marks.
    void set_lacks_memory(bool lacks_memory);
    // While it is set, every core refuses other nodes' writes that add data to the memory engine.
    void set_memory_full(bool is_full);
    // Those that have slices here.
    [[nodiscard]] std::vector<ShardId> keyspaces() const;
    // Their names and the rings of this core's slices, for a recovery.
    [[nodiscard]] std::map<ShardId, std::pair<std::string, RingHandle>> held_rings() const;
    async::Task<Status> drop(ShardId keyspace);
    // Why a slice of this node does not serve; up to a second old.
    [[nodiscard]] Status health() const;
    // Fails while a slice of this node is refilling; see Slice::is_refilling().
    [[nodiscard]] Status readiness() const;
    // Rows that slices of this node have read from the disk; up to a second old.
    [[nodiscard]] std::uint64_t cold_read_count() const;

    // ---- for the host: the start, in this order ----

    // Takes the slices out of `folders`.
    async::Task<void> open(ShardFolders* folders);
    void replay(const storage::LogEntry& entry);
    // As Store::replay_gap().
    void replay_gap(ShardId slice, Index last);
    async::Task<void> catch_up();
    async::Task<Status> note_lost_log();
    // `all` has the SliceHost of each core.
    async::Task<void> begin(std::vector<SliceHost*> all);

    // ---- for the host: while it runs ----

    [[nodiscard]] bool empty() const { return slices_.empty(); }
    [[nodiscard]] bool is_memory_full() const { return shared_.is_memory_full; }
    void tick();
    void tend();
    void shorten_log(ShardId slice, bool is_very_long);
    async::Task<Status> persist_all();
    async::Task<Status> compact_all();
    void cancel_compactions();
    [[nodiscard]] std::uint64_t memory_bytes() const;
    void retire(const Status& why);
    async::Task<Status> stop();

    // ---- for slices ----

    void send_back(KeyCall& call);
    // Null: it is not on this core, or knows no ring.
    [[nodiscard]] Slice* find(ShardId slice);

private:
    using Usages = std::map<ShardId, Usage>;  // by keyspace

    // The state of one core's slices, as the main core knows it.
    struct CoreState {
        Status health;
        bool is_refilling = false;
        std::uint64_t cold_read_count = 0;
    };

    struct Outbox {
        std::vector<KeyCall*> calls;
        std::vector<KeyCall*> answers;
    };

    void on_messages(NodeId from, rpc::Received messages) override;
    void on_call(NodeId from, rpc::Received request, rpc::Responder responder) override;
    void on_peer_state(NodeId peer, bool is_connected) override;
    void run_at_turn_end() override;
    Outbox& outbox_for(env::CoreId core);
    void submit_here(KeyCall& call);
    Slice& add(ShardId id);
    [[nodiscard]] Usages own_usages();
    void tell_usages();
    void report_state();
    void show_here(const RingHandle& ring);
    // Calls `work` with the host of each core, on that core; with this one at once.
    template <typename Work>
    void tell_all(const Work& work);
    async::Task<Result<Scanned>> scan_here(ShardId id, ScanStep step);
    async::Task<Surveyed> survey_here(ShardId id,
                                      RingHandle ring,
                                      std::vector<NodeId> nodes,
                                      Survey what);
    async::Task<Status> drop_here(ShardId keyspace);
    async::Task<Status> care_for_all(bool compacts);
    [[nodiscard]] env::CoreId core() const { return shared_.env.cores.self(); }

    metrics::Registry unshown_;  // for a host that is not measured
    Shared shared_;
    std::vector<SliceHost*> all_;  // empty until it has begun
    std::map<ShardId, std::shared_ptr<Slice>> slices_;
    std::vector<Outbox> outboxes_;  // by core
    std::map<env::CoreId, Usages> usages_;
    Status refusal_;
    CoreState state_;
    bool may_compact_ = true;
    // On the main core.
    std::map<ShardId, Epoch> shown_;
    std::map<env::CoreId, CoreState> core_states_;
};

// Finds the core for what other nodes send to a slice.
class SliceSorter final : public rpc::Sorter {
public:
    explicit SliceSorter(std::size_t core_count) : core_count_(core_count) {}
    virtual ~SliceSorter() = default;

    env::CoreId core_of_call(ByteView request) override;
    bool slice(ByteView messages, TakeSlice& take) override;

private:
    std::size_t core_count_;
};

}  // namespace kvstore::replication::slices
