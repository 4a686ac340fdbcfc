// Sends a shard's commands to its leader: one batch for each iteration of the event loop.
//
// If a response is lost, the batch is in doubt. The forwarder then finds out which commands were
// applied, and sends only the others again. Below kWriteBatchLevel, a batch is one command, and a
// lost response leaves its outcome unknown. docs/internals/forwarded-writes.md has the protocol.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "async/scheduler.h"
#include "async/sync.h"
#include "base/bytes.h"
#include "base/id.h"
#include "base/status.h"
#include "env/timer.h"
#include "replication/replica/forwarded/outcome_list.h"
#include "replication/strong/forward_codec.h"
#include "replication/strong/forwarded/retry_floors.h"
#include "replication/strong/leader_finder.h"
#include "trace/span.h"

namespace kvstore::replication {

// Lifetime    Owned by the shard's route. is_idle() before destruction.
// Runs on     One core.
// Invariants  a command is sent again only if it will never be applied otherwise, and no later
//             command that depends on it can have overtaken it
//             the commands of `batches_` have rising numbers
class WriteForwarder final : private async::TurnEndHook {
public:
    // For a leader to be found, and for a batch in doubt.
    static constexpr Duration kLeaderTimeout = std::chrono::seconds(5);
    // For the response of a leader that has a successor. After a transfer, it responds at once.
    static constexpr Duration kOldLeaderTimeout = std::chrono::milliseconds(500);
    // What a request counts in RouteShared::bytes, beside its own bytes.
    static constexpr std::size_t kOverheadBytes = 256;

    enum class Kind : std::uint8_t { kCommand, kPrograms };

    // After refuse(), `progress` is set whenever a batch ends.
    WriteForwarder(RouteShared& shared,
                   ShardId shard,
                   LeaderFinder& finder,
                   async::Event& progress);
    WriteForwarder(const WriteForwarder&) = delete;
    WriteForwarder& operator=(const WriteForwarder&) = delete;
    ~WriteForwarder() override;

    void set_replica(RaftGroup* replica) { replica_ = replica; }

    // As Group::propose(), for an encoded command. Requires: there is a transport.
    // Errors: kOverloaded.
    Status add(Bytes command, Kind kind, Proposal* proposal);
    // As LeaderWatcher::take_back(). They go before all waiting commands.
    void put_back(std::vector<ReturnedCommand> commands);
    // Another leader may be known.
    void send_soon();
    // Retries what waits for a leader, and fails what has waited too long.
    void tick();

    [[nodiscard]] bool is_idle() const { return waiting_.empty() && batches_.empty(); }
    // Whether a command that is proposed to the local replica would overtake none of these.
    [[nodiscard]] bool may_be_bypassed() const {
        return waiting_.empty() && (batches_.empty() || !may_retry_sent());
    }

    // Fails the waiting commands, and retries no others. Requires: `why` has no effect.
    void refuse(const Status& why);
    // Fails the sent commands too, with an unknown effect. Requires: refuse() was called.
    void abandon();

private:
    class Call;
    enum class Gap : std::uint8_t { kNone, kPossible };  // see SenderProgress::has_gap()
    struct Write {
        Proposal* proposal = nullptr;
        Bytes command;
        Kind kind = Kind::kCommand;
        std::uint16_t lane = 0;
        MonotonicTime deadline;
        trace::Span span{};
    };
    using Writes = std::map<std::uint64_t, Write>;  // numbered in the order of add()
    struct Batch {
        [[nodiscard]] bool has_head() const { return head.sender != 0; }
        Writes::node_type take(std::size_t at);

        std::uint64_t id = 0;
        BatchHead head;
        KnownLeader leader;
        MonotonicTime sent_at;
        // Empty for those that have their outcome. The last is not empty.
        std::vector<Writes::node_type> writes;
        Call* call = nullptr;  // null only while it is in doubt
        Status doubt;          // if not ok, the error for outcomes that stay unknown
        MonotonicTime doubt_deadline;
    };

    // ---- sending ----
    void run_at_turn_end() override { send_waiting(); }
    void send_waiting();
    Write& append(Bytes command, Kind kind, Proposal* proposal);
    void fail_overtaken();
    [[nodiscard]] bool waits_for_stranded();
    [[nodiscard]] const Batch& first_batch() const { return batches_.begin()->second; }
    [[nodiscard]] std::uint64_t last_sent_number() const;
    [[nodiscard]] bool may_retry_sent() const;
    [[nodiscard]] bool may_send_to(const KnownLeader& leader);
    bool send_first(const KnownLeader& leader);
    [[nodiscard]] BatchHead next_head();
    Status send_batch(const KnownLeader& leader);
    void encode_request(const Batch& batch, ForwardKind kind, trace::Context trace = {});
    Status start_call(Batch& batch, ForwardKind kind, KnownLeader to, Duration timeout);
    void propose_here(Writes::node_type write);

    // ---- outcomes ----
    void on_response(const Call& call, ByteView bytes);
    void on_call_failed(const Call& call, const Status& why);
    Status take_outcomes(Batch& batch, const BatchResponse& response);
    void deliver(Batch& batch, const ListedOutcome& outcome, Gap gap);
    void note_overtaking(const Writes::node_type& write);
    void note_failure_of(const KnownLeader& leader, const Status& why);
    void retry_or_fail(Writes::node_type write, const Status& why);
    void end_batch(Batch& batch, const Status& why);
    void release(const Write& write);
    void fail(Writes::node_type write, const Status& why);

    // ---- lost responses ----
    void watch_old_leader();
    void lose_response(Batch& batch, const Status& why);
    void resolve_doubts();
    void resolve(Batch& batch);
    void end_doubt(Batch& batch, const BatchResponse& response);

    RouteShared& shared_;
    const ShardId shard_;
    LeaderFinder& finder_;
    async::Event& progress_;
    RaftGroup* replica_ = nullptr;
    Status refusal_;

    Writes waiting_;
    std::map<std::uint64_t, Batch> batches_;  // by their ids
    std::uint64_t next_batch_id_ = 0;
    std::uint64_t next_number_ = 1;
    RetryFloors floors_;
    std::optional<KnownLeader> destination_;    // of the sent commands that may be retried
    std::optional<MonotonicTime> diverted_at_;  // since when the next ones would go elsewhere
    std::optional<MonotonicTime>
        succeeded_at_;  // since when the first batch's leader is an old one
    std::optional<MonotonicTime>
        stranded_at_;                   // since when only the replica's commands delay these
    bool has_passed_stranded_ = false;  // later commands have gone on without them

    std::uint64_t sender_id_ = 0;  // drawn at its first use
    std::uint64_t next_sequence_ = 0;
    Index committed_;  // as far as is known
    std::size_t doubt_count_ = 0;
    env::Timer resolve_timer_;
    Bytes request_;
};

}  // namespace kvstore::replication
