// The changes of a range of keys, from any position that history keeps.
//
// Every change comes once, each key in its order, each transaction whole. A watch of one shard has
// everything in the order of revisions. A watch holds no changes: it is a position, and takes from
// pages that all watches of a core share (watch/internal/tail.h). So a slow one costs no memory.
// After a split or merge, it reads the parents to their end, and then their children.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <tuple>
#include <vector>

#include "base/callback.h"
#include "kv/txn/snapshot.h"

namespace kvstore::kv {

struct WatchRequest {
    Bytes from{};  // inclusive
    Bytes to{};    // exclusive; empty: to the last key. One key is `from` and a NUL
    // Where it begins; at most one of both. Neither: behind all that was acknowledged so far.
    std::optional<Position> position{};
    std::optional<Revision> after{};  // of a range in one shard; of one key where shards split
    // A revision that the keyspace's only shard is known to have. With it, `after` is not checked:
    // it may be in the future, and Watch::take() reports if it is compacted.
    std::optional<Revision> known{};
    mvcc::Previous previous = mvcc::Previous::kOmit;
    // It also gets events of the kinds kTooMany, kStamp and kStampsOmitted, and never ends for the
    // size of a command.
    bool is_for_feed = false;
    // For a copy of the keys. It also gets kPagePut and kPageDelete, in revisions that change a key.
    // A transaction then comes after all changes that it may have read, and the changes that the
    // shards are known to have come in the order of their versions.
    bool shows_pages = false;
    bool shows_elements = false;  // it also gets events of the kind kElements
    // For a link. It also gets the changes with the cause kDeletedPages.
    bool shows_deleted_pages = false;
    bool needs_strings = true;  // without it, the put of a string may come without its value
};

// Views the batch that holds it.
struct WatchEvent {
    // kPut, kDelete, kExpire; or kClear: every key from `key` to `end` is deleted (FLUSHDB).
    mvcc::Change::Kind kind = mvcc::Change::Kind::kPut;
    mvcc::Change::Cause cause = mvcc::Change::Cause::kNone;
    ShardId shard{};
    ByteView key{};
    // Of kClear, kTooMany and kStampsOmitted: exclusive; empty: to the last key.
    ByteView end{};
    // Its end is a date. Of other kinds than kPut only version and revisions are set.
    mvcc::Record record{};
    std::optional<mvcc::Record> previous{};  // if the watch asked for it, and there was one
    collection::PageAddress page{};          // of kPagePut and kPageDelete
};

// One transaction, as far as it is in the range; or a mark.
struct WatchBatch {
    std::vector<WatchEvent> events;
    std::optional<std::uint64_t> mark;  // the number that Watch::add_mark() was given
    // Keeps the bytes of the events alive, also beyond the watch.
    std::vector<std::shared_ptr<const void>> kept;

    void clear() {
        events.clear();
        mark.reset();
        kept.clear();
    }
};

// Lifetime  Owned by its user; ends before its Kv.
// Runs on   The core of that Kv.
class Watch {
public:
    virtual ~Watch() = default;

    // Replaces `batch` with the next transaction or mark. It works for a bounded time.
    // Returns: false: nothing now. `on_ready` follows, perhaps within this call; call again then,
    //          in a later turn of the loop.
    // Errors, all final: kCompacted: read again. kNotFound: the keyspace was dropped. kUnavailable:
    //          the server stops, or cannot reach a shard; go on from position() on another node.
    virtual Result<bool> take(WatchBatch& batch) = 0;

    // Behind all that was taken. It also moves while nothing is in the range, so a client that is
    // told it now and then can resume a quiet watch after history has moved on.
    [[nodiscard]] virtual Position position() const = 0;

    // Has take() give a mark once everything up to `goal` was taken. Marks come in the order of
    // these calls. With one shard, nothing later that is still to be taken comes before the mark.
    // Call take() afterwards. Requires: Snapshots::take() gave `goal` for this range.
    virtual void add_mark(Position goal, std::uint64_t number) = 0;
};

class Tail;
struct Interest;

// Opens watches, and lets those of one shard share a Tail.
//
// Lifetime    Owned by its Kv.
// Runs on     One core.
// Invariants  at most one tail of a shard takes the new watches that want the same details
class Watches {
public:
    Watches(ShardClient& reader, Snapshots& snapshots)
        : core_(reader.core()), reader_(reader), snapshots_(snapshots) {}

    // `on_ready` is called when Watch::take() may have something, after take() has returned false. It may
    // only wake its owner: it must not call into the watch, or end any. The deadline of `context`
    // holds for this call alone.
    // Errors: those of Snapshots::take(); kInvalidArgument: the keyspace keeps no history, or the
    //         request is wrong. kCompacted, kFutureRevision: of the position.
    async::Task<Result<std::unique_ptr<Watch>>> open(CallContext context,
                                                     KeyspaceHandle keyspace,
                                                     WatchRequest request,
                                                     Callback<void()> on_ready);

    // For the watches of this core. A new tail begins after `revision`, which the shard has.
    // Requires: it gets a reader before the caller suspends.
    std::shared_ptr<Tail> tail_of(const ShardHandle& shard,
                                  Revision revision,
                                  const Interest& interest);

private:
    struct Start;
    async::Task<Result<std::vector<Start>>> find_starts(const CallContext* context,
                                                        KeyspaceHandle keyspace,
                                                        const WatchRequest* request);

    CoreContext& core_;
    ShardClient& reader_;
    Snapshots& snapshots_;
    std::map<std::tuple<ShardId, mvcc::Previous, bool>, std::weak_ptr<Tail>> tails_;
};

}  // namespace kvstore::kv
