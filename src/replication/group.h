// A replicated shard as everything above sees it: propose a command, learn its outcome when it has
// been applied; make sure a read is not stale.
//
// What a host hands out (strong/forwarded/routed_group.h) reaches the shard from wherever it is asked: the
// replica on this node where there is one, and the nodes that have others. An implementation can
// stand for a replica on another core; it then answers only what that core has published.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>

#include "async/deadline.h"
#include "async/task.h"
#include "base/bytes.h"
#include "base/id.h"
#include "base/status.h"
#include "base/time.h"
#include "env/cores.h"
#include "mvcc/command.h"
#include "mvcc/shard/shard.h"
#include "replication/local_replica.h"
#include "trace/context.h"

namespace kvstore::replication {

struct CommandOrigin;

// One proposed command on its way, and where its outcome is told.
//
// Lifetime  Owned by the proposer, and must live until exactly one of on_command() and on_failed()
//           has been called. Both may come from inside propose().
// Runs on   The core of the group.
class Proposal : public mvcc::ApplySink {
public:
    // The command was not applied as far as is known: see the effect of `why`. With kUnknown it may
    // yet be applied; on_operation() may then have been called for some operations.
    virtual void on_failed(const Status& why) = 0;
    void on_refused(const Status& why) override { on_failed(why); }
    // Whether the proposer would now send another command. One that still waits for a leader then
    // fails with kUnavailable.
    [[nodiscard]] virtual bool is_outdated() const { return false; }

    // A command that waits for a lock holds up the later ones of its lane. A connection whose
    // commands must keep their order gives them one lane; connections may share it. 0: none.
    std::uint16_t lane = 0;
    // Set by the route. If the local replica loses its leadership, the command goes to the next leader.
    bool is_routed = false;
    trace::Context trace;
    // Set on the leader for a command that another node has forwarded (replica/forwarded/).
    const CommandOrigin* origin = nullptr;

protected:
    ~Proposal() = default;
};

[[nodiscard]] inline bool is_traced(const Proposal* proposal) {
    return proposal != nullptr && proposal->trace.is_set();
}

// The answer of a shard that was closed, since its keyspace was dropped (mvcc::kClosingHistoryMs).
[[nodiscard]] inline Status closed_status() {
    return {Code::kNotFound, "the keyspace was dropped"};
}

enum class AskWhom : std::uint8_t {
    kLeader = 1,
    kAnyReplica = 2,
    // Each once, until one succeeds; kCompacted only if all say so. It is sent as kAnyReplica.
    kEachFollower = 3,
};

// One read of some keys on its way to the shard's core, and where its result is told.
//
// Lifetime  Owned by the reader, and must live until exactly one of its functions has been called.
// Runs on   The core that sent it.
class KeysRead {
public:
    // One for each key, all of one moment; nullopt: absent. Ends are dates. Views end with the call.
    virtual void on_records(std::span<const std::optional<mvcc::Record>> records) = 0;
    // They cannot be read without a wait: use a coroutine.
    virtual void on_must_wait() = 0;
    virtual void on_read_failed(const Status& why) = 0;

protected:
    ~KeysRead() = default;
};

struct Window;

// Lifetime  Owned by the host of its core.
// Runs on   One core.
class Group : public LocalReplica {
public:
    // Whether this node has a replica of the shard. May change across any suspension.
    [[nodiscard]] virtual bool has_replica() const = 0;

    // Who leads, as the replica on this node believes. 0: unknown, or there is no replica.
    [[nodiscard]] virtual NodeId known_leader() const { return {}; }

    // Proposes a command that the group stamps itself. Ends of keys are dates by the wall clock
    // (ExpiryMode::kAt), or spans (kAfter), which the leader counts. Bytes are copied before the
    // call returns. Commands of one lane (Proposal::lane) and core are applied in the order in which
    // they were proposed. Others keep that order unless one waits for a lock or is sent again.
    //
    // Outcome: through `proposal`, after the command is as durable as the node's durability says
    //          and has been applied.
    // Errors:  kOverloaded, kDiskFull, kTooLarge, kUnavailable, kNotLeader, kCorruption
    //          (quarantined), kNotFound (closed), kUnimplemented (needs a higher level than the
    //          cluster has): refused, effect none, and `proposal` is not called.
    virtual Status propose(const mvcc::Operation& operation, Proposal* proposal) = 0;
    virtual Status propose(const mvcc::Command& command, Proposal* proposal) = 0;
    // Proposes the first few operations in one log entry, each as a command of its own. `proposal`
    // gets one outcome for each, in their order, and none from inside this call.
    // Returns: how many. With 0, use propose(), which also reports errors.
    virtual std::size_t propose_run(std::span<const mvcc::Operation> /*operations*/,
                                    Proposal* /*proposal*/) {
        return 0;
    }

    // Hands opaque bytes to the node that leads the shard, or to one that has a replica of it, and
    // returns what it answers (Host::set_ask_server()). Never to this node itself. For questions
    // without an effect: it is asked again, here or elsewhere, until the deadline, or for a few
    // seconds when that is further away.
    //
    // Suspends: until the answer is there.
    // Errors:   all with effect none. kUnavailable: nobody could be reached, or this node leads
    //           itself; kDeadlineExceeded; kOverloaded; what the other node answered.
    virtual async::Task<Result<Bytes>> ask(Bytes request,
                                           AskWhom whom,
                                           async::Deadline deadline) = 0;

    // True when a linearizable read may be served from the replica here now. While false, await
    // read_barrier(). False without a replica here.
    [[nodiscard]] virtual bool can_read_now() const = 0;
    // Whether can_read_now() will hold, and find() will answer at once, inside the outcome of each
    // command that has been proposed so far.
    [[nodiscard]] virtual bool can_read_in_outcomes() const = 0;
    // Errors: kUnavailable (also: no replica here), kDeadlineExceeded, kCorruption (quarantined),
    //         kNotFound (closed). kMoved: the replica is superseded, and so has all its records.
    virtual async::Task<Status> read_barrier(async::Deadline deadline) = 0;

    // How old at most what the replica here shows may be: everything that was acknowledged so long ago is in
    // it. Zero while can_read_now(); Duration::max() when nothing is known.
    [[nodiscard]] virtual Duration staleness() const = 0;

    // Waits until the replica here shows `revision`, or a later one.
    // Errors: kUnavailable (not applied within the group's patience, stopping), kDeadlineExceeded,
    //         kOverloaded, kFutureRevision (the shard has no such revision anywhere), kCorruption
    //         (quarantined).
    virtual async::Task<Status> wait_applied(Revision revision, async::Deadline deadline) = 0;

    // ---- between cores (cores/foreign_group.h) ----

    // The core that the shard lives on; nullopt: the caller's.
    [[nodiscard]] std::optional<env::CoreId> far_core() const { return far_core_; }
    // Lets other cores see this node's replica through `window`; null: not any more.
    virtual void show_in(const std::shared_ptr<Window>& /*window*/) {}
    // Sends a linearizable read to the shard's core. Keys are copied before the call returns.
    // It runs after the commands that this core has proposed to the shard, and before later ones.
    // Returns: false, and `read` is not called, when it was not sent: the shard is on this core,
    //          or cannot be read now, or too much is on its way.
    virtual bool send_read(std::span<const ByteView> /*keys*/, KeysRead* /*read*/) { return false; }

    // Why the replica here takes no part any more; ok while it does, and without one.
    [[nodiscard]] virtual const Status& health() const = 0;
    // Whether what the replica here shows may be shown, as old as it may be: also while a replica takes no
    // part for reasons of its log alone.
    [[nodiscard]] virtual bool has_sound_state() const { return health().ok(); }

protected:
    explicit Group(std::optional<env::CoreId> far_core = std::nullopt) : far_core_(far_core) {}

private:
    std::optional<env::CoreId> far_core_;
};

}  // namespace kvstore::replication
