// What a command of a connection works with. Its row and its handler are in a family file (see
// commands/family.h).
#pragma once

#include <cstddef>
#include <variant>
#include <vector>

#include "access/access.h"
#include "async/task.h"
#include "base/assert.h"
#include "base/bytes.h"
#include "base/callback.h"
#include "frontend/resp/command_names.h"
#include "frontend/resp/request_parser.h"
#include "redis/key_call.h"
#include "redis/text/reply_writer.h"

namespace kvstore::resp {

class Hub;
class Session;
class Slot;
class TransactionStep;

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
using AwaitedCallback = Callback<async::Task<Status>(AwaitedCall* call)>;

// One request of a connection. Handlers on keys see only its KeyCall.
class Call final : public KeyCall {
public:
    // Defined in internal/session.h.
    inline Call(redis::Executor& executor,
                Session& session,
                const CommandSpec& spec,
                Arguments arguments,
                ReplyWriter reply);

    // Requires: it is outside a program. No other class can create such a call.
    [[nodiscard]] static Call& of(KeyCall& call) {
        KVSTORE_ASSERT(call.program() == nullptr);
        return static_cast<Call&>(call);
    }

    // Calls the command's handler, and starts what that has asked for.
    Outcome run() {
        const Outcome outcome = spec().handler(*this);
        return std::holds_alternative<std::monostate>(action()) ? outcome : start_action();
    }
    void use_step(TransactionStep* step) {
        step_ = step;
        note_queued();
    }

    // ---- for handlers ----

    [[nodiscard]] Hub& hub() const;
    [[nodiscard]] Session& session() const { return session_; }
    // Runs `handler` once everything before it on this connection was answered.
    // In a transaction it runs after the other commands; `note` then carries what the command saw at
    // its own position.
    Outcome await(AwaitedHandler handler, Bytes note = {});

private:
    Outcome start_action();
    Outcome add_to_step();
    Outcome refuse_request_id();

    Session& session_;
    TransactionStep* step_ = nullptr;
};

}  // namespace kvstore::resp
