// Reads of a shard's replica on this node. They are `eventual` unless a barrier came first (group.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "async/deadline.h"
#include "async/task.h"
#include "base/bytes.h"
#include "base/callback.h"
#include "base/id.h"
#include "base/status.h"
#include "mvcc/shard/shard.h"

namespace kvstore::replication {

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

enum class Expired : std::uint8_t { kKey, kFields };

// Lifetime  That of its Group. The replica behind it may come and go across any suspension.
// Runs on   One core.
// Never     Proposes a command or calls another node.
class LocalReplica {
public:
    virtual ~LocalReplica() = default;

    // The shard's time in ms, by which its keys run out: that of its leader's clock, as well as
    // this node can tell. Keys that had run out by then are hidden from reads.
    [[nodiscard]] virtual std::uint64_t now_ms() const = 0;
    // How far that is ahead of the wall clock (replica/shard_clock.h); usually 0.
    [[nodiscard]] virtual std::int64_t ahead_ms() const = 0;

    // Both are zero without a replica. revision() is the cheap one.
    [[nodiscard]] virtual ReplicaFacts facts() = 0;
    [[nodiscard]] virtual Revision revision() = 0;
    // A revision whose changes find() shows in full. On another core it can be behind revision().
    [[nodiscard]] virtual Revision complete_revision() { return revision(); }
    // False if a key that find() has just reported as absent has been absent since `since`.
    [[nodiscard]] virtual bool may_have_deleted_after(ByteView /*key*/, Revision since) {
        return revision() > since;
    }
    // The applied index, or 0 if there is no state to show: the replica is absent, empty,
    // quarantined, closed, superseded or being replaced. Until the caller returns to its loop,
    // find() shows no older state.
    [[nodiscard]] virtual Index readable_index() const { return {}; }

    // The stamp of the first command that is not applied yet, and may renew what has expired by
    // `expired_ms`. Only the shard's core on the leader knows all of them.
    [[nodiscard]] virtual std::optional<std::uint64_t> find_pending_renewal(
        Expired /*what*/, ByteView /*key*/, std::uint64_t /*expired_ms*/) {
        return std::nullopt;
    }
    // Whether the caller is inside the outcome of a command. A read there must not wait for a
    // pending write, which may be a later one of its pipeline. It takes effect before that write.
    [[nodiscard]] virtual bool is_in_outcome() const { return false; }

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
    virtual async::Task<Result<std::vector<mvcc::Change>>> changes(
        Revision /*from*/,
        std::size_t /*bytes_max*/,
        mvcc::Previous /*previous*/,
        const mvcc::WantedStrings* /*strings*/) {
        co_return Status(Code::kUnavailable, "the shard is not on this node");
    }
    // As Group::wait_applied(), for a revision that need not exist yet.
    virtual async::Task<Status> wait_for_revision(Revision /*revision*/,
                                                  async::Deadline /*deadline*/) {
        co_return Status(Code::kUnavailable, "the shard is not on this node");
    }
    // Its locks, decisions and leases, until the caller suspends. Null: no replica on this core.
    [[nodiscard]] virtual const mvcc::Ledger* ledger() { return nullptr; }
    // Runs `work` within the call. Errors: kUnavailable where read() would wait; those of `work`.
    virtual Status read_at_once(ViewWork work) = 0;
};

}  // namespace kvstore::replication
