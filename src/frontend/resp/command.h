// What a command is to the front end: a row that describes it, and a handler that plans operations
// or replies at once. Both are in a family file under commands/ (see commands/family.h).
#pragma once

#include <concepts>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "access/access.h"
#include "async/task.h"
#include "base/assert.h"
#include "base/bytes.h"
#include "base/time.h"
#include "frontend/resp/command_flags.h"
#include "frontend/resp/reply_writer.h"
#include "frontend/resp/request_parser.h"

namespace kvstore::resp {

class Executor;
class Hub;
class ProgramRun;
class Session;
class Call;
class Slot;
class TransactionStep;
struct WaitRule;
struct WritePlan;

// How a handler left its call.
enum class Outcome : std::uint8_t {
    kReplied,    // the reply is written
    kSubmitted,  // a write or a coroutine replies, or has replied already
    kMustWait,   // a read has to wait for the disk: call again with the records of its keys
    kNotNow,     // call again when all commands before it have been answered
};

enum class CommandKind : std::uint8_t {
    kInstant,  // runs at once, even while earlier writes of its connection are pending
    kRead,     // reads its keys through Call::find() and writes nothing
    kWrite,    // plans operations through Call::write()
};

// What a client needs for a command in a cluster with access rules. All but kNone need a login.
enum class Permission : std::uint8_t {
    kNone,
    kLogin,
    // The modules below check these while the command runs.
    kKeys,          // `read` on the keys that it reads, `write` on those that it writes
    kKeyNames,      // `list` on its keys; Call::find() then returns records without values
    kAllKeyNames,   // `list` on the whole database
    kReadPolicy,    // `audit` or `secure`
    kChangePolicy,  // `secure`
    // These are checked before the handler runs (internal/authorization.h).
    kAllDatabases,     // `write` on all keys of every database
    kPublish,          // `publish` on the channel in its first argument
    kObserveChannels,  // `observe`, or any permission on each channel after its subcommand
    kObserve,
    kOperate,
    kSecure,
    kBackup,
};

using Handler = Outcome (*)(Call& call);

// Consecutive arguments that are keys.
struct KeyRun {
    std::size_t first = 0;
    std::size_t count = 0;
};

// The positions of a command's keys among its arguments. The name is at 0.
struct KeySpec {
    int first = 0;  // 0: it has no keys at fixed places
    int last = 0;   // counts from the end if negative
    int step = 0;
    int count_at = 0;  // if not 0: this argument is the number of further keys, which follow it
    KeyRun (*find)(Arguments arguments) = nullptr;  // instead of `count_at`: finds further keys

    // Whether the places of some keys depend on other arguments.
    [[nodiscard]] constexpr bool are_movable() const { return count_at != 0 || find != nullptr; }
    [[nodiscard]] constexpr bool has_any() const { return first != 0 || are_movable(); }
};

// One of several commands under a name, chosen by the first argument.
struct Subcommand {
    std::string_view name;  // lower case
    int arity = 2;          // as CommandSpec::arity, counting both names
    Handler handler = nullptr;
    std::string_view summary;
    std::optional<Permission> permission{};  // nullopt: that of the command
    CommandFlags flags = 0;  // only kFlagNoMulti, kFlagDenyOom, kFlagAwaits and kFlagSecret
};

// The row of one command.
struct CommandSpec {
    std::string_view name;  // lower case
    // The number of arguments, counting the name. Negative: at least that many.
    int arity = 1;
    CommandKind kind = CommandKind::kInstant;
    CommandFlags flags = 0;
    KeySpec keys;
    Permission permission = Permission::kLogin;
    Handler handler = nullptr;
    std::string_view since;    // the Redis version for COMMAND DOCS; "7.0.0" for our own commands
    std::string_view summary;  // one line, for COMMAND DOCS and the manual
    std::span<const Subcommand> subcommands{};
    // Runs it inside a program. A command on keys needs none: `handler` serves there too.
    Handler in_program = nullptr;

    // CommandTable fills in the rest.
    std::string_view group{};
    std::string_view category{};
    std::size_t number = 0;  // its index in CommandTable::all()
    // Its own ACL categories, then those of each subcommand (command_rules.h).
    std::span<const std::uint32_t> categories{};

    // Whether it has any of these flags.
    [[nodiscard]] bool has(CommandFlags any) const { return (flags & any) != 0; }
    // The permission that a read needs on its keys.
    [[nodiscard]] security::Verb read_verb() const {
        return permission == Permission::kKeyNames ? security::Verb::kList : security::Verb::kRead;
    }
    // The main permission that it needs on its keys.
    [[nodiscard]] security::Verb key_verb() const {
        return has(kFlagWrite) ? security::Verb::kWrite : read_verb();
    }
};

// Arguments that outlive the input they came in.
class OwnedArguments {
public:
    void assign(Arguments arguments);
    // Valid until changed.
    [[nodiscard]] Arguments views() const { return views_; }
    [[nodiscard]] std::size_t byte_count() const {
        return bytes_.size() + (views_.size() * sizeof(ByteView));
    }

private:
    Bytes bytes_;
    std::vector<ByteView> views_;
};

// A write's reply while its results arrive. `number` starts as given to Call::write().
struct Answer {
    ReplyWriter reply;
    std::int64_t number = 0;
};

inline constexpr std::string_view kWrongType =
    "WRONGTYPE Operation against a key holding the wrong kind of value";

// Formats the outcome of the operations that one command planned.
struct Finisher {
    // Called for each operation; `at` is its index. The result's views are valid during the call.
    void (*on_operation)(Answer& answer, std::size_t at, const mvcc::OperationResult& result);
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

// One write of a run (internal/runs.h).
struct RunStep {
    const CommandSpec* spec = nullptr;
    const Finisher* finisher = nullptr;
    std::int64_t number = 0;
    std::size_t request_bytes = 0;
};

// A record that was read for a command before its handler is called; nullopt: the key is absent.
using LoadedRecord = std::optional<mvcc::Record>;

// A command that runs as a coroutine, alone on its connection.
//
// Lifetime  Until the coroutine ends. If the connection closes earlier, session() is null.
struct AwaitedCall {
    Hub& hub;
    kv::KeyspaceHandle keyspace;
    kv::CallContext context;  // of the connection's reads
    OwnedArguments owned{};
    ReplyWriter reply;
    Slot* slot;
    Bytes note{};  // see Call::await()

    [[nodiscard]] Arguments arguments() const { return owned.views(); }
    [[nodiscard]] Session* session() const;
};
// Writes the reply, or returns an error, which then becomes the reply.
using AwaitedHandler = async::Task<Status> (*)(AwaitedCall* call);

// One request, and what its handler can do with it. `call[0]` is the name.
class Call {
public:
    // A template, so that it is inline although Hub is incomplete here.
    template <std::same_as<Hub> CompleteHub>
    Call(CompleteHub& hub,
         Session& session,
         const CommandSpec& spec,
         Arguments arguments,
         ReplyWriter reply)
        : executor_(hub.executor()),
          hub_(&hub),
          session_(&session),
          spec_(spec),
          arguments_(arguments),
          reply_(reply) {}
    Call(Executor& executor,
         ProgramRun& program,
         const CommandSpec& spec,
         Arguments arguments,
         ReplyWriter reply)
        : executor_(executor),
          program_(&program),
          spec_(spec),
          arguments_(arguments),
          reply_(reply) {}
    Call(const Call&) = delete;
    Call& operator=(const Call&) = delete;

    [[nodiscard]] Executor& executor() { return executor_; }
    [[nodiscard]] access::Access& access();
    // Null outside a program. Inside one there is no connection: it may be on another node.
    [[nodiscard]] ProgramRun* program() const { return program_; }
    // Requires of these three: it is outside a program.
    [[nodiscard]] Hub& hub() { return *hub_; }
    [[nodiscard]] Session& session() const {
        KVSTORE_DEBUG_ASSERT(session_ != nullptr);
        return *session_;
    }
    [[nodiscard]] const kv::KeyspaceHandle& keyspace() const;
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
    Outcome write(const mvcc::Operation& operation,
                  const Finisher& finisher,
                  std::int64_t number = 0);
    // As above for keys of any shards; `command` may be used again afterwards.
    Outcome write(const mvcc::Command& command, const Finisher& finisher, std::int64_t number = 0);
    // Keeps bytes that are not among the arguments as long as the planned operations need them.
    [[nodiscard]] ByteView keep(Bytes bytes);
    // An empty, reusable command in which to plan several operations.
    [[nodiscard]] mvcc::Command& scratch_command();

    // Has the shard's leader call the handler again, inside a program.
    Outcome run_as_program();
    // The same until its reply is not null (internal/blocking/waiter.h). Requires: kFlagBlocks.
    Outcome run_as_waiter(const WaitRule& rule);
    // Errors: the database or the cluster cannot run programs.
    [[nodiscard]] Status check_programs();

    // ---- wait ----

    // Runs `handler` once everything before it on this connection was answered.
    // In a transaction it runs after the other commands; `note` then carries what the command saw at
    // its own position.
    Outcome await(AwaitedHandler handler, Bytes note = {});

    [[nodiscard]] bool is_in_transaction() const { return step_ != nullptr || program_ != nullptr; }

    // ---- for callers of handlers ----

    // The records were read after `began`.
    void use_loaded(std::span<const LoadedRecord> records, MonotonicTime began) {
        loaded_ = records;
        load_began_ = began;
    }
    void use_step(TransactionStep* step) { step_ = step; }
    // write() then only fills the plan's next place. What a run cannot take returns kNotNow.
    void use_plan(WritePlan* plan) { plan_ = plan; }

private:
    Executor& executor_;
    Hub* hub_ = nullptr;
    Session* session_ = nullptr;
    ProgramRun* program_ = nullptr;
    const CommandSpec& spec_;
    Arguments arguments_;
    ReplyWriter reply_;
    std::span<const LoadedRecord> loaded_;
    MonotonicTime load_began_;
    TransactionStep* step_ = nullptr;
    WritePlan* plan_ = nullptr;
    Bytes kept_;
};

inline mvcc::Operation operation_on(mvcc::OperationKind kind,
                                    ByteView key,
                                    ByteView argument = {}) {
    return {.kind = kind, .key = key, .argument = argument};
}

[[nodiscard]] Status long_collection_key_status();

// Whether `text` is `word`, which is in lower case, in any case.
[[nodiscard]] bool equals_ignoring_case(std::string_view text, std::string_view word);
[[nodiscard]] std::string lower_case(std::string_view text);
[[nodiscard]] std::string upper_case(std::string_view text);

}  // namespace kvstore::resp
