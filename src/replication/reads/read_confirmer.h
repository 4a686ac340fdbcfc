// Confirms that this node's replicas are up to date, so that reads of them are linearizable.
//
// All shards that a core names in one iteration share a round, which calls each peer at most once.
// The protocol and its safety argument are in docs/internals/read-confirmation.md.
#pragma once

#include <cstdint>

#include "async/deadline.h"
#include "async/task.h"
#include "base/id.h"
#include "base/status.h"

namespace kvstore::replication {

// Receives one result for each call of ReadConfirmer::confirm(), and never inside that call. Both
// functions may call the confirmer.
//
// Lifetime  Lives until its last result, or until ReadConfirmer::cancel().
class ConfirmWaiter {
public:
    // The log up to `index` has every write that was acknowledged or read before confirm(), and this
    // node's replica has applied it. A replica can be replaced or closed at any time, so check
    // `Group::readable_index() >= index` in the iteration that reads it.
    virtual void on_confirmed(std::uint32_t tag, Index index) = 0;
    // `why` is an error of Group::read_barrier().
    virtual void on_unconfirmed(std::uint32_t tag, const Status& why) = 0;

protected:
    ~ConfirmWaiter() = default;
};

// Lifetime  Owned by the host of its core (Host::confirmer()), whose stop() fails all waiters.
// Runs on   One core. It serves the shards of all cores.
// Never     Delays the result of a shard because another has no leader.
class ReadConfirmer {
public:
    // Adds `shard` to the next round. The result is valid for reads that were received before this
    // call, and comes within about three seconds. `tag` is passed to the waiter.
    //
    // A shard needs no confirmation while Group::can_read_now() holds.
    virtual void confirm(ShardId shard,
                         async::Deadline deadline,
                         ConfirmWaiter* waiter,
                         std::uint32_t tag) = 0;
    // Drops the outstanding results of `waiter`. It visits all requests of this core, so call it
    // only if there are such results.
    virtual void cancel(const ConfirmWaiter* waiter) = 0;

    // As confirm(), for a coroutine.
    virtual async::Task<Status> barrier(ShardId shard, async::Deadline deadline) = 0;

protected:
    ~ReadConfirmer() = default;
};

}  // namespace kvstore::replication
