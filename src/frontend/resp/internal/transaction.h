// MULTI to EXEC: what was queued and watched, and the queue as one command.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <forward_list>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "access/access.h"
#include "base/bytes.h"
#include "base/id.h"
#include "frontend/resp/command.h"
#include "frontend/resp/command_names.h"
#include "frontend/resp/program_route.h"
#include "redis/watched_state.h"

namespace kvstore::resp {

// One queued command, then its part of the transaction.
class TransactionStep {
public:
    const CommandSpec* spec = nullptr;
    OwnedArguments arguments;

    // Its operations within the command; none: it is answered between those of others.
    std::size_t first_operation = 0;
    std::size_t operation_count = 0;
    const redis::Finisher* finisher = nullptr;  // null: a read, whose handler runs on the records
    std::int64_t number = 0;
    std::forward_list<Bytes> values;  // that the records show
    std::vector<redis::LoadedRecord> records;
    MonotonicTime began;  // before the records were read
    AwaitedHandler awaited = nullptr;
    Bytes note;  // for it
    Bytes reply;
    // What its script has published, if that must follow a queued PUBLISH: items of kind kMessage.
    std::vector<Bytes> messages;
    bool is_done = false;
    bool lists_in_program = false;  // see TransactionQueue::list_in_program()
    std::forward_list<Bytes> kept;  // that the operations show

    // If the transaction is a program, the other steps run on the client's node after it.
    [[nodiscard]] bool belongs_to_program() const;
    // Calls its handler, which writes to `reply`. `errors` may be null.
    Outcome run(Session& session, redis::Protocol protocol, redis::ErrorCounter* errors);
    // For KeyCall::write(): adds the operations to the transaction's.
    void plan(const mvcc::Operation& operation,
              const redis::Finisher& how,
              std::int64_t with_number);
    mvcc::Command* command = nullptr;
};

struct WatchedKey {
    kv::KeyspaceHandle keyspace;
    Bytes key;
    redis::WatchedState state;
    // Of a state that is counted.
    Revision create_revision{};
    std::uint64_t version_count = 0;

    // They hold if the key is unchanged, and view `key`.
    void add_conditions(mvcc::Command& command) const;
};

[[nodiscard]] ProgramRoute route_of(const kv::Keyspace& keyspace,
                                    const std::deque<TransactionStep>& steps,
                                    const std::vector<WatchedKey>& watched);

// Of a write that is about to start, or of the queue if it is an EXEC.
[[nodiscard]] ProgramRoute route_of_write(Session& session,
                                          const CommandSpec& spec,
                                          Arguments arguments);

// The state of a connection between MULTI and EXEC.
class TransactionQueue {
public:
    [[nodiscard]] bool is_open() const { return is_open_; }
    void open() { is_open_ = true; }
    // A command was refused: EXEC will be.
    void spoil() { is_spoiled_ = is_open_; }
    [[nodiscard]] bool is_spoiled() const { return is_spoiled_; }
    void add(const CommandSpec& spec, Arguments arguments);
    // Null: the key is missing.
    void watch(kv::KeyspaceHandle keyspace, ByteView key, const mvcc::Record* record);
    [[nodiscard]] bool watches(const kv::Keyspace& keyspace, ByteView key) const;
    [[nodiscard]] const std::vector<WatchedKey>& watched() const { return watched_; }
    void set_watched_state(std::size_t at, redis::WatchedState state) {
        watched_.at(at).state = state;
    }
    // Why a shard did not register a watched key that is missing; OK if all are registered.
    [[nodiscard]] const Status& watch_refusal() const { return watch_refusal_; }
    void set_watch_refusal(Status why) { watch_refusal_ = std::move(why); }
    void unwatch();
    // Whether the shard orders it: it reads, writes or compares keys.
    [[nodiscard]] bool has_keys() const { return has_keys_ || !watched_.empty(); }
    [[nodiscard]] bool has_writes() const { return has_any(kFlagWrite | kFlagMayWrite); }
    // Whether it does things that the shard does not order.
    [[nodiscard]] bool is_unordered() const { return has_any(kFlagUnordered); }
    // Whether its keys, and the watched ones, may be in several shards of `keyspace`.
    [[nodiscard]] bool may_span_shards(const kv::Keyspace& keyspace) const;
    // Whether it watches or empties another keyspace, which is a step of its own.
    [[nodiscard]] bool reaches_beyond(const kv::Keyspace& keyspace) const;
    [[nodiscard]] bool has_any(CommandFlags flags) const { return (flags_ & flags) != 0; }
    // Whether it lists or counts keys, and only a program would do that at the right moment.
    [[nodiscard]] bool has_listing() const;
    // Makes KEYS, SCAN and RANDOMKEY a part of its program.
    void list_in_program();
    // Null unless it has a write that no program can run.
    [[nodiscard]] const CommandSpec* find_plain_write() const;
    [[nodiscard]] std::size_t size() const { return steps_.size(); }
    [[nodiscard]] std::size_t byte_count() const { return byte_count_ + watched_bytes_; }
    // Ends the transaction and forgets what was watched.
    void close();

    [[nodiscard]] const std::deque<TransactionStep>& steps() const { return steps_; }
    // Requires: `to` is empty. A swap allocates nothing, unlike a move of a deque.
    void move_steps_to(std::deque<TransactionStep>& to) { to.swap(steps_); }
    std::vector<WatchedKey> take_watched() {
        watched_places_.clear();
        return std::exchange(watched_, {});
    }

private:
    bool is_open_ = false;
    bool is_spoiled_ = false;
    bool has_keys_ = false;
    CommandFlags flags_ = 0;  // of all its commands
    std::size_t byte_count_ = 0;
    std::size_t watched_bytes_ = 0;
    std::deque<TransactionStep> steps_;
    std::vector<WatchedKey> watched_;
    std::multimap<std::uint64_t, std::size_t> watched_places_;  // in `watched_`, by the key's hash
    Status watch_refusal_;
};

// An EXEC under way.
//
// Lifetime  Owned by its slot.
class Transaction {
public:
    Transaction(Hub& hub, Session& session, TransactionQueue& queue, bool is_program);

    // Compares the watched keys of other keyspaces with what stands there now. Those of its own
    // keyspace become conditions of its command.
    enum class Comparison : std::uint8_t { kSame, kChanged, kMustWait };
    [[nodiscard]] Comparison compare_elsewhere(const kv::CallContext& context) const;
    [[nodiscard]] const std::vector<WatchedKey>& watched() const { return watched_; }
    [[nodiscard]] bool is_unordered() const { return is_unordered_; }

    // Whether it is one command that only reads.
    [[nodiscard]] bool is_plain_read() const {
        return !is_program() && !has_writes_ && !is_unordered_;
    }
    // Whether it has writes and its watched keys were unchanged.
    [[nodiscard]] bool has_written() const { return has_writes_ && conditions_held_ && has_ended_; }

    // Names the slot that owns it, to which its memory is charged. To be called before plan().
    void attach(Slot& slot);
    // The memory of its commands and of their replies so far.
    [[nodiscard]] std::size_t byte_count() const { return queued_bytes_ + reply_bytes_; }
    // Charges the finished reply of a step, or drops it when no client waits for it.
    void count_reply(TransactionStep& step);

    [[nodiscard]] bool is_program() const { return is_program_; }
    // Gives `reply` to the first step of the program from `from` on. Returns: the step after it.
    std::size_t take_program_reply(std::size_t from, ByteView reply);

    // Plans every step into command().
    void plan(Session& session);

    [[nodiscard]] const mvcc::Command& command() const { return command_; }
    // Whether the shard has anything to do.
    [[nodiscard]] bool has_command() const {
        return !command_.operations.empty() || !command_.conditions.empty();
    }

    // `session` is null when the connection has closed: nobody is told then.
    void on_operation(Session* session, std::size_t at, const mvcc::OperationResult& result);
    // Runs what is left.
    void on_end(Session* session, bool conditions_held);
    // Whether a coroutine must finish it: finish() is to be awaited.
    [[nodiscard]] bool has_awaited() const { return has_awaited_ && conditions_held_; }
    void write_reply(ReplyWriter& reply);

    std::deque<TransactionStep>& steps() { return steps_; }
    [[nodiscard]] const kv::KeyspaceHandle& keyspace() const { return keyspace_; }
    [[nodiscard]] MonotonicTime began() const { return began_; }
    [[nodiscard]] txn::RequestId request() const { return request_; }
    // For the steps that are left when the connection has closed.
    [[nodiscard]] const std::shared_ptr<security::Caller>& caller() const { return caller_; }

private:
    void plan_step(Session& session, TransactionStep& step);
    void plan_reads(Session& session, TransactionStep& step);
    [[nodiscard]] ByteView first_key() const;
    void take_record(TransactionStep& step, const mvcc::OperationResult& result);
    void run_steps_without_operations(Session& session);
    void run_step(Session& session, TransactionStep& step);
    void note_done(TransactionStep& step);
    void charge();

    Hub& hub_;
    kv::KeyspaceHandle keyspace_;
    txn::RequestId request_;
    std::shared_ptr<security::Caller> caller_;
    redis::Protocol protocol_;
    MonotonicTime began_;
    std::deque<TransactionStep> steps_;
    std::vector<WatchedKey> watched_;
    mvcc::Command command_;
    std::size_t next_step_ = 0;
    Slot* slot_ = nullptr;
    std::size_t queued_bytes_ = 0;
    std::size_t reply_bytes_ = 0;
    bool has_keys_ = false;
    bool is_unordered_ = false;
    bool has_writes_ = false;
    bool is_program_ = false;
    bool has_ended_ = false;
    bool conditions_held_ = true;
    bool has_awaited_ = false;
};

}  // namespace kvstore::resp
