// The commands of one connection that have started and whose replies have not been sent.
//
// Each has a slot in a list, and replies leave from its front. Writes are proposed as they are
// parsed, so a whole pipeline shares one group commit. A read after a pending write runs inside that
// write's completion, before a later write of the connection can be applied. On another core than
// the shard's that completion comes too late, so the read is sent there right after the write.
// In a cluster, reads between writes become programs, which the leader runs in their order.
//
// One shard's log keeps a connection's commands in order. A command over several shards, or with a
// request id, uses submit_slowly(), which keeps no order. It therefore starts when the pipeline is
// empty, and later writes wait for its reply.
//
// A shard that has split without this node refuses the pending writes. Each is routed again once it
// is the first. No command starts meanwhile, since it would reach a child before them.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>

#include "frontend/resp/command.h"
#include "frontend/resp/command_names.h"
#include "frontend/resp/internal/messages/waiting_messages.h"
#include "frontend/resp/internal/reads/read_transaction_watch.h"
#include "frontend/resp/internal/request_reader.h"
#include "frontend/resp/internal/slot.h"
#include "frontend/resp/internal/transaction.h"
#include "frontend/resp/server.h"

namespace kvstore::resp {

// Lifetime  Owned by a session; empty, or abandon(), before destruction.
// Runs on   One core.
//
// Invariants
//   a command's reply follows the replies of all commands before it
//   a read sees every write before it on the connection, and none after it
//   size_, held_bytes_ and expected_bytes_ are the commands in the list and the sums over it
class Pipeline {
public:
    Pipeline(Hub& hub, Session& session, std::uint64_t session_id);
    ~Pipeline();
    Pipeline(const Pipeline&) = delete;
    Pipeline& operator=(const Pipeline&) = delete;

    [[nodiscard]] bool empty() const { return first_ == nullptr; }
    [[nodiscard]] Slot* first() const { return first_; }
    [[nodiscard]] Slot* last() const { return last_; }
    // Whether another command may start.
    [[nodiscard]] bool has_room(const Options& options) const {
        return !is_awaiting_ && size_ < options.commands_waiting_max &&
               held_bytes_ + expected_bytes_ < options.waiting_bytes_max &&
               (pending_writes_ == 0 || pending_route_ == route_change_count_);
    }
    struct Room {
        std::size_t commands = 0;
        std::size_t bytes = 0;
    };
    // For the writes of a run. Requires: has_room().
    [[nodiscard]] Room room_for_writes(const Options& options) const {
        return {.commands =
                    uncertain_reads_ + programs_ == 0 ? options.commands_waiting_max - size_ : 0,
                .bytes = options.waiting_bytes_max - held_bytes_ - expected_bytes_};
    }
    // Whether a read that starts now sees all earlier writes of the connection.
    [[nodiscard]] bool may_read() const { return pending_writes_ + reads_in_turn_ == 0; }
    // Whether a read on its way to another core could be overtaken.
    [[nodiscard]] bool has_uncertain_reads() const { return uncertain_reads_ > 0; }

    // ---- starting a command ----

    // Records the size of the request that starts next, and whether it is an EXEC that ends the input.
    void note_request(std::size_t bytes, bool is_last) {
        request_bytes_ = bytes;
        is_last_request_ = is_last;
    }
    // Runs a command whose reply cannot go straight to the output.
    // Returns: false if it has to wait until the pipeline is empty.
    bool run_behind_others(const CommandSpec& spec, Arguments arguments);
    // Adds a finished reply.
    void push_reply(ByteView reply);
    // Loads the records of a read, and then runs its handler again.
    void load(const CommandSpec& spec, Arguments arguments);
    // These three are KeyCall::write() and Call::await() outside a transaction.
    Outcome propose(const CommandSpec& spec,
                    const mvcc::Operation& operation,
                    const redis::Finisher& finisher,
                    std::int64_t number);
    Outcome propose(const CommandSpec& spec,
                    const mvcc::Command& command,
                    const redis::Finisher& finisher,
                    std::int64_t number);
    Outcome await(const CommandSpec& spec, Arguments arguments, AwaitedCallback handler);
    // Proposes the writes of a run. Returns: how many; fewer than all if the connection has closed.
    std::size_t propose(const redis::WritePlan& plan);
    // Adds the slot of a run of reads. The caller sets its row, and later writes wait for it.
    Slot& push_reads();
    // Adds another right behind `slot`, which takes over the run's memory and timing.
    Slot& split_reads(Slot& slot);
    // Runs the read in the slot's row and arguments as a program.
    void read_by_program(Slot& slot);
    // PUBLISH outside a transaction. Later commands start meanwhile.
    Outcome publish(const CommandSpec& spec, Arguments arguments);
    // Whether a plain write or EXEC may start in the strict order of several shards. The log of a
    // shard orders it behind transactions that only read, which hold up other writes.
    [[nodiscard]] bool may_start_command(const CommandSpec& spec, Arguments arguments) const;
    // After kMustWait it first reads the watched keys of other keyspaces.
    Outcome propose(const CommandSpec& spec,
                    std::unique_ptr<Transaction> transaction,
                    Transaction::Comparison comparison);

    // ---- programs (pipeline_programs.cc) ----

    [[nodiscard]] bool has_programs() const { return programs_ > 0; }
    // Whether its reads and writes of different shards have to wait for each other.
    [[nodiscard]] bool is_order_strict(const kv::Keyspace& keyspace) const;
    [[nodiscard]] bool may_start(const ProgramRoute& route) const;
    // KeyCall::run_as_program(). Requires: the database can run programs.
    Outcome run_program(const CommandSpec& spec, Arguments arguments);
    // Starts the first requests as a run. `begin` is where they start in the input.
    // Returns: how many; 0 if fewer than two suit. Requires: as run_program().
    std::size_t run_programs(Requests requests, std::size_t begin);
    // KeyCall::run_as_waiter(). No command starts until it is answered. Requires: empty().
    void run_waiter(const CommandSpec& spec, Arguments arguments, const redis::WaitRule& rule);
    // To be called right before the slot of a program is finished.
    void on_program_done();

    // ---- progress of a slot ----

    // Plans and proposes the slot's transaction.
    Outcome propose_transaction(Slot& slot);
    // The same for one that is planned, always through the log.
    Outcome submit_transaction(Slot& slot);
    // Requires: the slot is the first.
    Outcome submit_slowly(Slot& slot,
                          kv::KeyspaceHandle keyspace,
                          const mvcc::Command& command,
                          txn::RequestId request);
    // Returns: whether the slot is the only one. No command then starts until it is done.
    bool keep_alone(const Slot& slot);
    // The transaction was applied, but commands in it have to wait.
    void finish_transaction(Slot& slot);
    // The write is applied, so later reads may run, but its reply waits for on_slot_done().
    void postpone(Slot& slot);
    void on_slot_done(Slot& slot);
    // A run has the whole replies of its first commands. They are sent if it is their turn.
    void on_steps_done(Slot& slot);
    // Answers the first slot with `why`, and leaves it to release itself when its work ends.
    // Requires: it is a pending transaction that has no effect. Returns: false if a message needs it.
    bool give_up_first(const Status& why);
    // The connection has closed. Slots whose work is under way release themselves later.
    void abandon();

    // ---- memory ----

    [[nodiscard]] std::size_t byte_count() const { return held_bytes_ + (size_ * sizeof(Slot)); }
    // Records that the slot holds `bytes` now. May evict any connection, this one too.
    void hold(Slot& slot, std::size_t bytes);
    // Records that the slot will soon hold about `bytes` more.
    void expect(Slot& slot, std::size_t bytes) {
        expected_bytes_ += bytes - slot.expected_bytes;
        slot.expected_bytes = bytes;
    }
    // Records the size of `count` reads that had to wait. The next ones are expected to be alike.
    void note_read_size(std::size_t bytes, std::size_t count = 1) {
        read_bytes_ = std::max(bytes, read_bytes_ - (read_bytes_ * count / (count + 3)));
        seen_read_bytes_ = std::min(read_bytes_, std::max(bytes, seen_read_bytes_));
    }
    [[nodiscard]] std::size_t read_bytes() const { return read_bytes_; }
    void set_read_bytes(std::size_t bytes) { read_bytes_ = bytes; }

private:
    Slot& push_slot(const CommandSpec& spec, Slot::State state);
    Slot& push_read(const CommandSpec& spec, Arguments arguments, Slot::State state);
    Slot& push_write(const CommandSpec& spec);
    [[nodiscard]] bool may_be_program(const CommandSpec& spec,
                                      Arguments arguments,
                                      std::size_t bytes) const;
    [[nodiscard]] bool may_join_cross_shard_queue(const CommandSpec& spec,
                                                  const ProgramRoute& route) const;
    [[nodiscard]] bool may_join_run(const Request& request) const;
    [[nodiscard]] bool are_pending_commands_in(ShardId shard) const;
    [[nodiscard]] bool may_send_deferred_reads(ShardId shard) const;
    // Starts the deferred reads as programs, if the write can then follow them without a wait.
    void send_deferred_reads(const CommandSpec& write, Arguments arguments);
    void start_program(Slot& slot,
                       Arguments arguments,
                       const ProgramRoute& route,
                       txn::RequestId request);
    void note_access(const CommandSpec& spec, Arguments arguments);
    void note_program(const CommandSpec& spec, Arguments arguments);
    Outcome propose_program(Slot& slot);
    void submit_program(Slot& slot, const ProgramRoute& route, txn::RequestId request);
    void pop_first();
    void drain();
    void defer(const CommandSpec& spec, Arguments arguments);
    void run_deferred(Slot& slot);
    void load_deferred(Slot& slot);
    void load(Slot& slot);
    // Later writes of the connection are not proposed before the slot is answered.
    void hold_writes_behind(Slot& slot);
    // False below cluster version 2, where submit() refuses the command.
    [[nodiscard]] bool spans_shards(const kv::Keyspace& keyspace,
                                    const mvcc::Command& command) const;
    template <typename Write>
    Outcome submit(Slot& slot, const kv::Keyspace& keyspace, const Write& write);
    // Counts a command on its way to another core, where it takes more memory than its request.
    void expect_across(Slot& slot, const mvcc::Command& command);

    Hub& hub_;
    Session& session_;
    const std::uint64_t& route_change_count_;  // of the core
    std::uint64_t pending_route_ = 0;          // its value when the pending writes were routed
    Slot* first_ = nullptr;
    Slot* last_ = nullptr;
    std::size_t size_ = 0;
    std::size_t pending_writes_ = 0;
    std::size_t programs_ = 0;  // among those
    std::uint8_t programs_lane_ = 0;
    ShardId programs_shard_;       // of all of them; 0: they are of several
    bool has_open_ended_ = false;  // one of them may use keys that it does not name
    bool has_read_program_ = false;
    bool has_write_program_ = false;
    bool are_programs_queued_ = false;  // all span shards, and none is a transaction
    // The last so many programs are plain commands of this kind.
    CommandKind streak_kind_ = CommandKind::kInstant;
    std::size_t streak_length_ = 0;
    WaitingMessages messages_;
    ReadTransactionWatch watch_{hub_, *this};
    std::size_t deferred_reads_ = 0;
    // Reads whose moment is not settled when the next command is parsed, since they may have to
    // wait for the disk or for another shard. Later writes wait, or such a read could see them.
    std::size_t uncertain_reads_ = 0;
    std::size_t reads_in_turn_ = 0;  // on their way to the shard's core, after writes
    std::size_t held_bytes_ = 0;
    std::size_t expected_bytes_ = 0;
    std::size_t request_bytes_ = 0;
    std::size_t read_bytes_;           // the likely size of the next read that has to wait
    std::size_t seen_read_bytes_ = 0;  // the same, without the cautious guess of a new connection
    const std::uint16_t lane_;         // of its proposals
    bool is_awaiting_ = false;         // a coroutine or a waiter runs, alone
    bool is_draining_ = false;
    bool is_last_request_ = false;
};

}  // namespace kvstore::resp
