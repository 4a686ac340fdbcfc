// One program, or a run of them, on its way to the leader of a shard (replication/program_runner.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "async/task.h"
#include "base/bytes.h"
#include "base/coding.h"
#include "base/id.h"
#include "base/status.h"
#include "base/time.h"
#include "kv/types/keyspace.h"
#include "kv/types/session_token.h"
#include "trace/context.h"
#include "txn/request_id.h"

namespace kvstore::kv {

// Lifetime  Owned by the caller, and must live until each program has its reply or its failure.
// Runs on   The core that submits it.
class ProgramCall {
public:
    // kPossible: it has a script, but no write command.
    enum class Writing : std::uint8_t { kNever, kPossible, kLikely };

    // The program has run, and what it has written is applied.
    // `reply` lies in `buffer`. The callee may overwrite it, and the view ends with the call.
    virtual void on_reply(ByteView reply, Bytes& buffer) = 0;
    // With effect none, nothing was done.
    virtual void on_program_failed(const Status& why) = 0;
    // Comes before on_reply() if `runs_alone` is set, and it has made this revision of one shard.
    virtual void on_written(ShardId /*shard*/, Revision /*revision*/) {}
    // Its shard has closed although it is not movable, since this node has missed the split.
    // Suspends: until the earlier commands of its client have ended.
    // Returns:  whether it is to be routed again. No later command may overtake it then.
    virtual async::Task<bool> wait_for_turn() { co_return false; }
    // The keys that it names. It may use others.
    [[nodiscard]] virtual std::vector<Bytes> named_keys() const = 0;

    // The one whose outcome comes next.
    [[nodiscard]] ByteView next_program() const {
        return is_run ? Decoder(ByteView(program).substr(run_begin)).length_prefixed()
                      : ByteView(program);
    }
    [[nodiscard]] bool is_at_last_program() const {
        return !is_run || next_program().end() == ByteView(program).end();
    }

    Bytes program;
    // A run has several programs in `program`, each behind its length, and gets their outcomes in
    // order. They use no other shard. It has no request id, shares its batch, and is not withdrawn.
    bool is_run = false;
    std::size_t run_begin = 0;  // of the programs without an outcome; the sender moves it
    // Programs of one sender and lane run in the order in which they were submitted to a shard.
    std::uint64_t sender = 0;  // not 0
    // Without one, Programs::submit() sets one that is free.
    std::optional<std::uint8_t> lane;
    // The Proposal::lane of earlier commands that it must not overtake. 0: none is under way.
    std::uint16_t follows_lane = 0;
    // Told what the program has seen. May be null.
    std::shared_ptr<SessionToken> session;
    txn::RequestId request;         // as CallContext::request
    std::uint64_t fingerprint = 0;  // of that request and its user
    trace::Context program_trace;
    // Programs::submit() sets it for a closing shard. The program is then routed again if it has
    // to be, and later ones may overtake it.
    bool is_movable = false;
    // Only chooses the way on which it runs. If the leader can log nothing, one that need not write
    // is tried as a program across shards, which needs the log only if it does write.
    Writing writing = Writing::kLikely;
    bool runs_alone = false;  // it shares its batch with no other program
    // The caller may set it at any time. If the program has not been sent for the last time yet, an
    // empty one runs in its place, whose reply is empty.
    bool is_withdrawn = false;

protected:
    ~ProgramCall() = default;
};

}  // namespace kvstore::kv
