// The changes of one database, for as long as a core has subscribers, waiters or trackers there.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "access/access.h"
#include "async/sync.h"
#include "async/task.h"
#include "base/status.h"
#include "env/timer.h"
#include "kv/watch/watch.h"

namespace kvstore::resp {

// Keeps a watch open on the database's keyspace. After an error it goes on from its position. A
// keyspace that is made later is followed from its first change.
//
// Lifetime  Shared by its owner, by run(), and by the callers of wait_until_begun().
// Runs on   One core.
class Feed {
public:
    class Listener {
    public:
        struct Progress {
            std::size_t events = 0;  // at least one
            std::size_t work = 0;    // names compared and messages written
        };
        // Takes the first of `events`, which are the rest of one transaction. May end the feed.
        virtual Progress on_events(unsigned database, std::span<const kv::WatchEvent> events) = 0;
        // History has dropped changes that the feed had not read.
        virtual void on_gap(unsigned /*database*/) {}
        // The value of Feed::is_following() has changed.
        virtual void on_following(unsigned /*database*/, bool /*is_following*/) {}

    protected:
        ~Listener() = default;
    };

    Feed(access::Access& access, unsigned database, Listener& listener);

    // Suspends: until end() is called and an attempt to open the watch is over.
    static async::Task<void> run(std::shared_ptr<Feed> feed);
    // The listener is not called again.
    void end();
    // Moves on to the keyspace that has its database number now, if that is another.
    void follow_number();
    [[nodiscard]] const std::string& keyspace_name() const { return name_; }
    // Whether a watch is open. It shows every change that was acknowledged after this became true.
    [[nodiscard]] bool is_following() const { return watch_ != nullptr; }

    // Suspends: until the listener will get every change that is acknowledged from now on. Does not
    //           wait for a keyspace without history, or for a feed that has ended.
    // Errors:   those of kv::Watch::open(), if an attempt fails after `give_up_at` or for good.
    static async::Task<Status> wait_until_begun(std::shared_ptr<Feed> feed,
                                                MonotonicTime give_up_at);
    // Suspends: until the listener has got all changes that `seen` covers, or no watch is open.
    // Returns:  false if `deadline` came first.
    static async::Task<bool> catch_up(std::shared_ptr<Feed> feed,
                                      const kv::SessionToken* seen,
                                      MonotonicTime deadline);

private:
    // In the frame of catch_up().
    struct Goal {
        const kv::SessionToken* seen;
        MonotonicTime deadline;
        async::OneShot<bool> is_reached;
    };

    // Requires: the listener has got all events that were taken from the watch.
    void check_goals();
    // Leaves watch_ null where there is nothing to watch yet.
    async::Task<Status> open();
    async::Task<Status> take_changes();
    void note_failure();
    void tell_waiters();
    void tell_following();

    access::Access& access_;
    const unsigned database_;
    std::string name_;
    bool has_other_name_ = false;  // than when the watch was opened
    Listener& listener_;
    kv::KeyspaceHandle keyspace_;
    ShardId without_history_;  // KeyspaceInfo::shard of the last keyspace that had none
    std::optional<kv::Position> position_;
    Status failure_;
    bool has_begun_ = false;
    bool has_ended_ = false;
    async::Event wake_;
    async::Event attempted_;
    env::Timer timer_;
    std::unique_ptr<kv::Watch> watch_;
    std::vector<Goal*> goals_;  // empty without a watch
};

}  // namespace kvstore::resp
