// Runs Lua scripts as Redis does, in a sandbox. It knows no command and no key.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string_view>

#include "base/bytes.h"
#include "base/status.h"

namespace kvstore::script {

// What the first line of a script declares: "#!lua flags=no-writes,allow-oom".
struct Flags {
    bool has_shebang = false;
    bool no_writes = false;
    bool allow_oom = false;
};

// The server, as a script sees it. No function raises a Lua error, and each may switch stacks.
class Host {
public:
    // Runs a command, and appends its reply, or its error, in RESP `protocol` (2 or 3).
    // Returns: false: the script must stop.
    virtual bool call(std::span<const ByteView> arguments, int protocol, Bytes& reply) = 0;
    // The script has done about `steps` more steps; one is about as long as a Lua instruction.
    // Returns: false: it must stop.
    virtual bool keep_running(std::uint64_t steps) = 0;
    // For redis.acl_check_cmd(). Errors: the command is unknown, or its arity is wrong.
    virtual Result<bool> may_call(std::span<const ByteView> arguments) = 0;
    // `level` is from 0 (debug) to 3 (warning).
    virtual void log(int level, ByteView text) = 0;

protected:
    ~Host() = default;
};

struct Invocation {
    std::string_view sha;  // 40 digits in lower case
    std::span<const ByteView> keys;
    std::span<const ByteView> arguments;
    int protocol = 2;               // of the reply
    std::uint64_t random_seed = 0;  // of math.random()
    std::size_t reply_bytes_max = SIZE_MAX;
};

enum class End : std::uint8_t {
    kReplied,  // also with an error that the script raised
    // After these the reply is as it was before the call.
    kStopped,  // by the host
    kOutOfMemory,
    kReplyTooLarge,
};

// Runs on  One thread, one script at a time.
// Never    Lets one script see what another has left, or catch its own stop.
class Interpreter {
public:
    // `memory_bytes_max` bounds what one run may allocate.
    explicit Interpreter(std::size_t memory_bytes_max);
    Interpreter(const Interpreter&) = delete;
    Interpreter& operator=(const Interpreter&) = delete;
    ~Interpreter();

    // Compiles a script and keeps it. It may drop others, so that their memory stays bounded.
    // Errors: kInvalidArgument, whose message is the error of Redis without "ERR ".
    Result<Flags> load(std::string_view sha, ByteView text);
    // Null: it is not loaded. Valid until the next load() or flush().
    [[nodiscard]] const Flags* find(std::string_view sha) const;
    void flush();

    // Appends the script's reply. Requires: find(invocation.sha).
    End run(const Invocation& invocation, Host& host, Bytes& reply);

private:
    class State;
    std::unique_ptr<State> state_;
};

}  // namespace kvstore::script
