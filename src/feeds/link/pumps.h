// Move the chunks of a running link, one direction each.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "feeds/link/remote_site.h"
#include "feeds/link/sender.h"

namespace kvstore::feeds {

// How far one direction has come. All chunks up to `position` are merged at their receiver.
struct Progress {
    std::string position{};  // empty: it has not moved since it was last taken
    std::uint64_t epoch = 0;
    bool is_copying = false;
    bool has_caught_up = false;
    Status waits{};  // not ok: a chunk waits for the receiver's clock
};

// What the pumps of one connection share. The first failure stops all of them.
struct PumpContext {
    void fail(const Status& why) {
        if (!stop.is_stopping()) {
            failure = why;
            stop.request_stop();
        }
    }

    Shared& shared;
    const LinkRecord& link;
    RemoteSite& remote;
    env::Worker& stop;
    env::Signal& on_progress;
    Status failure{};
};

// Several requests are under way at once, or a change would wait for a whole round trip before it is
// sent. Merges commute, and the copy of an ordered link restores the order of its chunks.
class PushPump {
public:
    explicit PushPump(PumpContext& context);

    // Errors: those of Subscription::open().
    async::Task<Status> open();
    // Runs until the stop; with `ends_with_copy`, only until the feed's copy has crossed.
    async::Task<void> run(bool ends_with_copy);

    Progress progress;

private:
    struct Sent {
        Chunk chunk;  // without its rows, once it is done
        std::size_t bytes = 0;
        bool is_done = false;
    };

    [[nodiscard]] bool has_room() const;
    async::Task<void> send(std::uint64_t number);
    async::Task<Status> exchange(Chunk chunk);

    PumpContext& context_;
    env::Signal signal_;
    env::Worker::StopListener listener_;
    std::unique_ptr<Sender> sender_;
    std::map<std::uint64_t, Sent> sent_;  // those behind `progress`
    std::uint64_t count_ = 0;
    // Of the requests under way. It follows the line's speed, since they share it and each has a
    // timeout.
    std::size_t window_bytes_ = 128U << 10U;
};

// Runs until the stop. Requires: RemoteSite::open_pull() has succeeded.
async::Task<void> pull(PumpContext* context, Progress* progress);

}  // namespace kvstore::feeds
