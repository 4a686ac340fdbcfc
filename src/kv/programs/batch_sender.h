// Sends the programs of one lane of a core to one shard, a batch at a time.
//
// While a batch is under way the next one gathers. So programs keep their order also when a batch is
// retried, and the shard needs to remember only the last batch of each sender.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "async/scheduler.h"
#include "env/timer.h"
#include "kv/programs/programs.h"

namespace kvstore::kv {

// Lifetime  Owned by Programs. Each of its programs is inside the core's gate.
// Runs on   One core.
class BatchSender final : private replication::Proposal {
public:
    // `*busy_count` includes this sender while it has a batch under way. It may be null.
    BatchSender(Programs& programs,
                KeyspaceHandle keyspace,
                ShardHandle shard,
                std::uint32_t* busy_count);
    BatchSender(const BatchSender&) = delete;
    BatchSender& operator=(const BatchSender&) = delete;
    virtual ~BatchSender();

    // Requires: the caller has entered the gate for it.
    void add(ProgramCall* call);
    // When the batch under way was sent; nullopt: there is none.
    [[nodiscard]] std::optional<MonotonicTime> busy_since() const { return sent_at_; }
    [[nodiscard]] bool is_for(const ShardHandle& shard) const { return shard == shard_; }
    [[nodiscard]] bool is_obsolete() const { return is_idle() && shard_->is_gone(); }
    // Whether it has a program that was submitted before the shard began to close.
    [[nodiscard]] bool has_unmovable() const;

private:
    struct Waiting {
        ProgramCall* call = nullptr;
        MonotonicTime since;
    };

    [[nodiscard]] bool is_idle() const;
    void send_soon();
    void send_waiting();
    void gather();
    void choose_control();
    void release_replies();
    void send();
    // The shard that gets the next attempt.
    [[nodiscard]] ShardHandle answering_shard() const;
    void ask_child();
    bool turn_to_next_child();
    void refuse_waiting();
    void on_operation(std::size_t at, const mvcc::OperationResult& result) override;
    void on_command(const mvcc::CommandResult& result) override;
    void on_failed(const Status& why) override;
    [[nodiscard]] bool is_outdated() const override;
    [[nodiscard]] std::size_t count_withdrawn() const;
    [[nodiscard]] bool may_retry(const Status& why);
    void give_up(const Status& why);
    void end_batch(std::size_t answered);
    async::Task<void> run_across(ProgramCall* call);
    async::Task<void> retry_later(Waiting locked);
    void hand_over_long_program();
    void forget_call();
    void on_moved(const Status& why);
    // These two end the call's next program. Returns: whether that was its last.
    bool reply(ProgramCall* call, ByteView reply, Bytes& buffer);
    bool fail_one(ProgramCall* call, const Status& why);
    void fail(ProgramCall* call, const Status& why);
    template <typename Tell>
    bool end_program(ProgramCall* call, Tell tell);

    Programs& programs_;
    CoreContext& core_;
    const KeyspaceHandle keyspace_;
    const ShardHandle shard_;
    std::uint32_t* const busy_count_;
    std::size_t call_count_ = 0;
    std::deque<Waiting> waiting_;
    std::size_t sleeping_unmovable_ = 0;  // in retry_later(), and so in neither queue
    bool is_send_posted_ = false;
    // A program of each is long, runs across shards, or waits for a lock. Their later programs wait.
    std::set<std::uint64_t> paused_senders_;

    // ---- long programs, each of which has a sender of its own ----
    std::vector<std::unique_ptr<BatchSender>> long_senders_;
    BatchSender* lane_ = nullptr;    // of such a sender; else null
    std::uint64_t lane_sender_ = 0;  // that is paused there
    bool is_next_long_ = false;      // the next program, and so the first of the batch

    // ---- the batch under way ----
    std::vector<Waiting> sent_;
    std::optional<MonotonicTime> sent_at_;
    Bytes batch_;
    std::size_t empty_count_ = 0;  // of the programs in `batch_`
    Bytes replies_;
    std::optional<mvcc::Control> control_;
    std::optional<MonotonicTime> first_failure_;
    bool may_be_done_ = false;  // an attempt has an unknown outcome
    env::Timer retry_timer_;    // during the first attempt it calls refuse_waiting()
    // Set if the shard has closed after such an attempt. The child with this key is asked instead.
    std::optional<Bytes> asked_key_;
    Bytes asked_end_;  // of the range of the child that was asked last

    // ---- what the shard remembers the batches by ----
    txn::RequestId id_;
    MonotonicTime id_expires_{};
    std::uint64_t number_ = 0;
    bool is_clock_trusted_ = true;
};

}  // namespace kvstore::kv
