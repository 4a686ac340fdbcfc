// A replicated shard as everything above sees it: propose a command, learn its outcome when it has
// been applied; make sure a read is not stale.
//
// What a host hands out (strong/routed_group.h) reaches the shard from wherever it is asked: the
// replica on this node where there is one, and the nodes that have others. An implementation can
// stand for a replica on another core; it then answers only what that core has published.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "async/deadline.h"
#include "async/task.h"
#include "base/bytes.h"
#include "base/callback.h"
#include "base/id.h"
#include "base/status.h"
#include "base/time.h"
#include "env/cores.h"
#include "mvcc/command.h"
#include "mvcc/shard.h"
#include "trace/context.h"

namespace kvstore::replication {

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
    trace::Context trace;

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

enum class AskWhom : std::uint8_t { kLeader = 1, kAnyReplica = 2 };

// A copy of a replica's numbers, all of one moment.
struct ReplicaFacts : mvcc::ShardState {
    Index applied;
    Revision cleared_below;           // see mvcc::Shard
    std::uint64_t expired_count = 0;  // since the replica was opened
    // The facts are of before a long command that point reads may show already. read() waits for it.
    bool is_in_command = false;
};

// Reads a view, and gets the facts of the view's moment. It may run on any thread.
using ViewWork = Callback<Status(storage::View* view, const ReplicaFacts& facts)>;

struct LoadedRecord {
    std::optional<mvcc::Record> record;
    Revision revision;  // of the replica; not older than the record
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

enum class ReadOrder : std::uint8_t {
    kAtOnce,
    // After all commands that this core has proposed to the shard, and before those it proposes later.
    kInTurn,
};

struct Window;

// Lifetime  Owned by the host of its core.
// Runs on   One core.
class Group {
public:
    virtual ~Group() = default;

    // Whether this node has a replica of the shard. May change across any suspension.
    [[nodiscard]] virtual bool has_replica() const = 0;

    // Proposes a command that the group stamps itself. Ends of keys are dates by the wall clock
    // (ExpiryMode::kAt), or spans (kAfter), which the leader counts. Bytes are copied before the
    // call returns. Commands of one core are applied in the order in which they were proposed,
    // unless one waits for a lock (Proposal::lane).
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

    // The shard's time in ms, by which its keys run out: that of its leader's clock, as well as
    // this node can tell. Keys that had run out by then are hidden from reads.
    [[nodiscard]] virtual std::uint64_t now_ms() const = 0;
    // How far that is ahead of the wall clock (replica/shard_clock.h); usually 0.
    [[nodiscard]] virtual std::int64_t ahead_ms() const = 0;

    // ---- the replica on this node; without a barrier, reads of it are `eventual` ----

    // Both are zero without a replica. revision() is the cheap one.
    [[nodiscard]] virtual ReplicaFacts facts() = 0;
    [[nodiscard]] virtual Revision revision() = 0;

    // Whether can_read_now() will hold, and find() will answer at once, inside the outcome of each
    // command that has been proposed so far.
    [[nodiscard]] virtual bool can_read_in_outcomes() const = 0;
    // Announces a find() of `key`, so that memory can fetch the record meanwhile.
    virtual void hint(ByteView key) = 0;
    // As mvcc::Shard::find(). Answers kMustWait also when the replica is closing or gone.
    virtual storage::Lookup find(ByteView key, std::uint64_t now_ms, mvcc::Record* record) = 0;
    // As mvcc::Shard::find_all(). It answers for no key on another core than the shard's.
    virtual std::size_t find_all(std::span<const ByteView> /*keys*/,
                                 std::span<std::optional<mvcc::Record>> /*records*/) {
        return 0;
    }

    // Tells a cache that keys with these hash64() were read. Does nothing on another core.
    virtual void note_cache_reads(std::span<const std::uint64_t> /*key_hashes*/) {}

    // Brings the records of these keys into memory, if the replica has evicted rows and they are
    // not too large. Returns: whether find() is likely to answer for all of them in this turn.
    virtual async::Task<bool> bring(const std::vector<Bytes>* /*keys*/) { co_return false; }
    // Reads a record for which find() answered kMustWait. The record views `*stored`.
    // Suspends: until it is read. The replica stays until then, and can go right after.
    // Errors:   kUnavailable (the replica is closing or gone), kIoError, kCorruption (which also
    //           marks the replica as damaged).
    virtual async::Task<Result<LoadedRecord>> load(Bytes key,
                                                   std::uint64_t now_ms,
                                                   Bytes* stored) = 0;
    // Runs `work` over the newest state. Suspends and fails as load(), or with the error of `work`.
    virtual async::Task<Status> read(ViewWork work) = 0;
    // As mvcc::Past::scan(). Suspends and fails as load(), or with kCompacted,
    // kFutureRevision or kDeadlineExceeded.
    virtual async::Task<Result<mvcc::ScanPage>> scan_past(mvcc::ScanRequest request,
                                                          async::Deadline deadline) = 0;
    // As mvcc::Past::changes(). Suspends and fails as scan_past().
    virtual async::Task<Result<std::vector<mvcc::Change>>> changes(Revision /*from*/,
                                                                   std::size_t /*bytes_max*/,
                                                                   mvcc::Previous /*previous*/) {
        co_return Status(Code::kUnavailable, "the shard is not on this node");
    }
    // As wait_applied(), for a revision that need not exist yet.
    virtual async::Task<Status> wait_for_revision(Revision /*revision*/,
                                                  async::Deadline /*deadline*/) {
        co_return Status(Code::kUnavailable, "the shard is not on this node");
    }
    // Its locks, decisions and leases, until the caller suspends. Null: no replica on this core.
    [[nodiscard]] virtual const mvcc::Ledger* ledger() { return nullptr; }
    // Runs `work` within the call. Errors: kUnavailable where read() would wait; those of `work`.
    virtual Status read_at_once(ViewWork work) = 0;

    // ---- between cores (cores/foreign_group.h) ----

    // The core that the shard lives on; nullopt: the caller's.
    [[nodiscard]] std::optional<env::CoreId> far_core() const { return far_core_; }
    // Lets other cores see this node's replica through `window`; null: not any more.
    virtual void show_in(const std::shared_ptr<Window>& /*window*/) {}
    // Sends a linearizable read to the shard's core. Keys are copied before the call returns.
    // Returns: false, and `read` is not called, when it was not sent: the shard is on this core,
    //          or cannot be read now, or too much is on its way.
    virtual bool send_read(std::span<const ByteView> /*keys*/,
                           ReadOrder /*order*/,
                           KeysRead* /*read*/) {
        return false;
    }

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
