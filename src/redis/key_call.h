// What the handler of a command on keys works with. It has no connection, so the same handler serves
// a client of this core and a program on a shard's leader.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <forward_list>
#include <optional>
#include <span>
#include <string_view>
#include <variant>

#include "access/access.h"
#include "async/task.h"
#include "base/bytes.h"
#include "base/time.h"
#include "redis/command_spec.h"
#include "redis/key_client.h"
#include "redis/text/reply_writer.h"
#include "redis/wait_rule.h"

namespace kvstore::redis {

class Executor;
class ProgramRun;

// A write's reply while its results arrive. `number` starts as given to KeyCall::write().
// NOLINTNEXTLINE(cppcoreguidelines-pro-type-member-init): `reply` has no default, and must be given
struct Answer {
    ReplyWriter reply;
    std::int64_t number = 0;
};

inline constexpr std::string_view kWrongType =
    "WRONGTYPE Operation against a key holding the wrong kind of value";

// Formats the outcome of the operations that one command planned.
struct Finisher {
    // Called for each operation; `at` is its index. The result's views are valid during the call.
    void (*on_operation)(Answer& answer,
                         std::size_t at,
                         const mvcc::OperationResult& result) = nullptr;
    // Called after the last operation; may be null.
    void (*on_end)(Answer& answer, bool conditions_held) = nullptr;
    // The command returns the value of its one key, so it counts as a keyspace hit or miss.
    bool is_lookup = false;

    // Only commands of one operation can meet the wrong type.
    void finish(Answer& answer, std::size_t at, const mvcc::OperationResult& result) const {
        if (result.code == Code::kWrongType) [[unlikely]] {
            answer.reply.error(kWrongType, result.code);
        } else {
            on_operation(answer, at, result);
        }
    }
};

// OK, or null if the operation's condition did not hold.
inline constexpr Finisher kReplyOk = {
    [](Answer& answer, std::size_t, const mvcc::OperationResult& result) {
        if (result.code == Code::kOk) {
            answer.reply.ok();
        } else {
            answer.reply.null();
        }
    }};

// One write of a run (docs/adr/0048-bundles-and-runs.md).
struct RunStep {
    const CommandSpec* spec = nullptr;
    const Finisher* finisher = nullptr;
    std::int64_t number = 0;
    std::size_t request_bytes = 0;
};

// The operations that the handlers of a run have planned, one for each command.
struct WritePlan {
    std::array<mvcc::Operation, kv::kRunKeysMax> operations;
    std::array<RunStep, kv::kRunKeysMax> steps;
    std::size_t size = 0;
};

// A record that was read for a command before its handler is called; nullopt: the key is absent.
using LoadedRecord = std::optional<mvcc::Record>;

// A command on keys that needs several steps. It runs alone on its connection, and may outlive it.
struct KeyTask {
    Executor& executor;
    kv::KeyspaceHandle keyspace;
    kv::CallContext context;
    Arguments arguments;
    ReplyWriter reply;
};
// Writes the reply, or returns an error, which then becomes the reply.
using KeyTaskHandler = async::Task<Status> (*)(KeyTask* task);

// One request, and what its handler can do with it. `call[0]` is the name.
//
// Inside a program, it reads and writes the workspace. Outside one, it reads this node's replicas,
// and only records all else as an Action, which its creator starts after the handler has returned.
//
// Lifetime  One run of a handler.
class KeyCall {
public:
    KeyCall(Executor& executor,
            ProgramRun& program,
            const CommandSpec& spec,
            Arguments arguments,
            ReplyWriter reply)
        : executor_(executor),
          program_(&program),
          spec_(spec),
          arguments_(arguments),
          reply_(reply) {}
    KeyCall(const KeyCall&) = delete;
    KeyCall& operator=(const KeyCall&) = delete;

    [[nodiscard]] Executor& executor() { return executor_; }
    [[nodiscard]] access::Access& access();
    // Null outside a program.
    [[nodiscard]] ProgramRun* program() const { return program_; }
    // Requires of both: it is outside a program.
    [[nodiscard]] const KeyClient& client() const { return *client_; }
    [[nodiscard]] const kv::KeyspaceHandle& keyspace() const { return client_->keyspace(); }
    [[nodiscard]] unsigned database() const;
    [[nodiscard]] std::uint64_t now_ms();
    // How long ago the record of a read of one key was certainly current. A read that has waited may
    // lack a later write, such as a renewal, so remaining and idle times count from that moment.
    [[nodiscard]] std::uint64_t read_age_ms();

    [[nodiscard]] Arguments arguments() const { return arguments_; }
    [[nodiscard]] std::size_t size() const { return arguments_.size(); }
    [[nodiscard]] const CommandSpec& spec() const { return spec_; }
    [[nodiscard]] std::string_view name() const { return spec_.name; }
    [[nodiscard]] ByteView operator[](std::size_t at) const { return arguments_[at]; }

    // ---- reply at once ----

    [[nodiscard]] ReplyWriter& reply() { return reply_; }
    Outcome ok();
    Outcome fail(std::string_view error);
    Outcome syntax_error() { return fail("ERR syntax error"); }
    Outcome integer(std::int64_t number);
    Outcome simple(std::string_view text);
    Outcome bulk(ByteView bytes);
    Outcome verbatim(std::string_view text);
    // Asks for the memory of a large reply, before it is written.
    // Returns: false when there is none; the error is the reply then.
    [[nodiscard]] bool make_room(std::size_t bytes);
    // As make_room(), without a reply.
    Status try_make_room(std::size_t bytes);

    // ---- read ----

    // Finds the record of a key. `at` counts the command's keys from 0. The record's views are valid
    // until the next call. On kMustWait, return Outcome::kMustWait: the handler then runs again.
    kv::Lookup find(std::size_t at, ByteView key, mvcc::Record* record);
    // Whether finds of the command's keys would see several shards at different moments. A read of
    // several keys asks first, and then returns kMustWait.
    [[nodiscard]] bool must_load_together() const;

    // ---- write ----

    // Proposes the operation, or adds it to the running transaction. `finisher` writes the reply.
    // Requires: one call for each request; the operation names one key, or there is one shard.
    //           Outside a program, it views only the arguments and what keep() has returned.
    Outcome write(const mvcc::Operation& operation,
                  const Finisher& finisher,
                  std::int64_t number = 0);
    // As above for keys of any shards. Requires: `command` is scratch_command().
    Outcome write(const mvcc::Command& command, const Finisher& finisher, std::int64_t number = 0);
    // Keeps bytes that are not among the arguments as long as the planned operations need them.
    [[nodiscard]] ByteView keep(Bytes bytes);
    // An empty, reusable command in which to plan several operations.
    [[nodiscard]] mvcc::Command& scratch_command();

    // Has the shard's leader call the handler again, inside a program.
    Outcome run_as_program();
    // The same until its reply is not null (docs/internals/blocking.md). Requires: kFlagBlocks.
    Outcome run_as_waiter(const WaitRule& rule);
    // Errors: the database or the cluster cannot run programs.
    [[nodiscard]] Status check_programs();
    // Runs `handler` once all earlier commands are answered. Requires: it is in no transaction.
    Outcome run_as_task(KeyTaskHandler handler);

    [[nodiscard]] bool is_in_transaction() const { return is_queued_ || program_ != nullptr; }

    // ---- for callers of handlers ----

    // The records were read after `began`.
    void use_loaded(std::span<const LoadedRecord> records, MonotonicTime began) {
        loaded_ = records;
        load_began_ = began;
    }
    // write() then only fills the plan's next place. What a run cannot take returns kNotNow.
    void use_plan(WritePlan* plan) { plan_ = plan; }

protected:
    template <typename Operations>
    struct Write {
        Operations operations;
        const Finisher* finisher;
        std::int64_t number;
    };
    using WriteOne = Write<mvcc::Operation>;
    using WriteMany = Write<const mvcc::Command*>;
    struct RunProgram {};
    using Action =
        std::variant<std::monostate, WriteOne, WriteMany, RunProgram, WaitRule, KeyTaskHandler>;

    KeyCall(Executor& executor,
            const KeyClient& client,
            const CommandSpec& spec,
            Arguments arguments,
            ReplyWriter reply)
        : executor_(executor),
          client_(&client),
          spec_(spec),
          arguments_(arguments),
          reply_(reply) {}

    [[nodiscard]] const Action& action() const { return action_; }
    // What keep() holds.
    [[nodiscard]] std::forward_list<Bytes>& kept() { return kept_; }
    // It is a command of a MULTI that is no program.
    void note_queued() { is_queued_ = true; }

private:
    [[nodiscard]] bool allows_stale_reads() const {
        return !kv::is_linearizable(client_->reads().consistency);
    }
    [[nodiscard]] bool may_read_across() const;

    Executor& executor_;
    ProgramRun* program_ = nullptr;
    const KeyClient* client_ = nullptr;
    const CommandSpec& spec_;
    Arguments arguments_;
    ReplyWriter reply_;
    std::span<const LoadedRecord> loaded_;
    MonotonicTime load_began_;
    WritePlan* plan_ = nullptr;
    std::forward_list<Bytes> kept_;
    bool is_queued_ = false;
    Action action_;
};

// Whether a client's commands with kFlagMovesPages may run as programs, which reach the pages
// of a collection. A program across shards takes no request id, and those commands always did.
[[nodiscard]] bool moves_by_program(access::Access& access,
                                    const kv::Keyspace& keyspace,
                                    bool has_request_id);

inline mvcc::Operation operation_on(mvcc::OperationKind kind,
                                    ByteView key,
                                    ByteView argument = {}) {
    return {.kind = kind, .key = key, .argument = argument};
}

[[nodiscard]] Status long_collection_key_status();

}  // namespace kvstore::redis
