// The place of one command's reply in the order of its connection.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "access/reads/read_batch.h"
#include "async/sync.h"
#include "async/task.h"
#include "base/bytes.h"
#include "base/time.h"
#include "frontend/resp/command.h"
#include "frontend/resp/command_names.h"
#include "frontend/resp/internal/command_log/command_timing.h"
#include "kv/data/kept_write.h"
#include "kv/types/request_meter.h"
#include "redis/text/reply_writer.h"
#include "trace/span.h"

namespace kvstore::resp {

class AbandonedMessages;
class Hub;
class Session;
class SlotProgram;
class Transaction;
struct SlowCommand;

// A command that was not answered yet, or was answered before its turn. One slot also stands for
// a whole run of writes, whose outcomes arrive in order, or for a run of reads.
//
// Lifetime  Owned by the core's pool. Between take and release it belongs to a session, or, after
//           that has closed, to the proposal or coroutine that is under way and releases it.
class Slot final : public kv::Proposal, public kv::KeysRead, private kv::ReadWaiter {
public:
    enum class State : std::uint8_t {
        kDone,      // `reply` waits for its turn
        kPending,   // a write was proposed
        kDeferred,  // a read waits for the writes before it
        kRunning,   // a coroutine, a read batch or another core will finish it
        kMessage,   // a PUBLISH waits for the commands before it
    };

    explicit Slot(Hub& hub);
    ~Slot();

    void on_operation(std::size_t at, const mvcc::OperationResult& result) override;
    void on_command(const mvcc::CommandResult& result) override;
    void on_put(const mvcc::CommandResult& result, bool had_previous) override;
    void on_failed(const Status& why) override { on_failed_in(shard, why); }
    // `target` is the shard that the command was sent to; 0: kv has chosen it.
    void on_failed_in(ShardId target, const Status& why);

    void on_records(std::span<const std::optional<mvcc::Record>> records) override;
    void on_must_wait() override;
    void on_read_failed(const Status& why) override;

    // As kv::ProgramCall::wait_for_turn(), also for a plain write.
    async::Task<bool> wait_for_turn();
    // It has become the first of its pipeline, or the connection has closed.
    void give_turn() {
        if (turn_ != nullptr) [[unlikely]] {
            std::exchange(turn_, nullptr)->set();
        }
    }
    // Submits `kept` again in its turn.
    async::Task<void> route_again();

    // Reads the keys of a read that was behind writes, runs its handler, and finishes.
    void load();

    // Requires: no outcome has arrived yet.
    void use_steps(std::span<const redis::RunStep> steps);
    [[nodiscard]] std::size_t command_count() const { return steps_.empty() ? 1 : steps_.size(); }
    // The reply of one write is complete. Returns: false, with nothing done, if it was the last.
    bool next_step();
    // Requires: no reply was begun since next_step().
    void forget_sent_replies() {
        reply.clear();
        step_begin_ = 0;
    }
    // Makes the slot ready for another command.
    void clear_reply() {
        reply.clear();
        steps_.clear();
        kept.clear();
        step_ = step_begin_ = dropped_count_ = ok_steps_end_ = 0;
    }

    [[nodiscard]] SlotProgram& program();
    [[nodiscard]] bool is_publish() const { return spec->permission == Permission::kPublish; }

    // The reply is complete: takes its turn in the session, or, without one, is released.
    void finish();
    // The session that waits for the reply; null when it has closed or was evicted.
    [[nodiscard]] Session* listener() const;

    Session* session = nullptr;  // null: the connection has closed
    Slot* next = nullptr;        // in the pipeline, or in the pool
    State state = State::kDone;
    bool is_silent = false;          // CLIENT REPLY: the reply is dropped
    bool is_uncertain_read = false;  // counted by the pipeline
    bool is_read_in_turn = false;    // counted by the pipeline
    bool is_observed = false;        // `trace` or `timed` is set
    // Both are counted by the pipeline.
    std::size_t held_bytes = 0;      // arguments, transaction and reply
    std::size_t expected_bytes = 0;  // a write's proposal, or the likely size of a read
    const CommandSpec* spec = nullptr;
    const redis::Finisher* finisher = nullptr;
    OwnedArguments arguments;
    kv::KeptWrite kept;           // of a plain write whose shard may split without this node
    kv::KeyspaceHandle keyspace;  // of a deferred read, a program, or `kept`
    ShardId shard;                // of a write; 0: kv tells the session what it has seen
    MonotonicTime read_began;     // of load(), or of a read that was sent to another core
    Bytes reply;
    redis::Answer answer;
    std::unique_ptr<Transaction> transaction;
    std::optional<MonotonicTime> began;  // set in the last of the commands that came together
    access::RequestLabel label;          // of that command; valid while `began` is set
    kv::RequestKind kind{};              // of those commands; valid while `began` is set
    CommandTiming timing;                // runs only while `began` is set
    unsigned label_database = 0;         // of the label's key
    trace::Span span;                    // open only while `trace` is set
    std::unique_ptr<SlowCommand> timed;  // for the slow log
    std::shared_ptr<AbandonedMessages> abandoned_messages;  // that wait for this write

private:
    void on_reads_ready() override;
    void use_step(const redis::RunStep& step);
    void put_in_two_calls(const mvcc::CommandResult& result, bool had_previous);
    void write_owed_replies();
    void count_outcome();

    Hub& hub_;
    std::unique_ptr<SlotProgram> program_;  // made at its first use
    std::vector<redis::RunStep> steps_;     // empty: it is no run
    std::size_t step_ = 0;                  // whose outcome comes next
    std::size_t step_begin_ = 0;            // of its reply
    std::size_t dropped_count_ = 0;  // of the steps from there on that met a dropped keyspace
    // The steps before this one answer a plain put with OK, and none is the last. Such outcomes
    // are only counted, from `step_` on, until another one arrives.
    std::size_t ok_steps_end_ = 0;
    std::size_t owed_count_ = 0;
    Revision owed_revision_;
    async::Event* turn_ = nullptr;  // of wait_for_turn()
    access::ReadBatch batch_;       // of load()
};

}  // namespace kvstore::resp
