// Sends the messages that are published on one core to all cores of the cluster.
//
// The messages of one event loop iteration leave as one batch, and several batches can be under
// way. So a pipeline of PUBLISH commands does not wait for a round trip after each.
#pragma once

#include <cstddef>
#include <deque>
#include <vector>

#include "async/sync.h"
#include "async/task.h"
#include "base/bytes.h"
#include "base/callback.h"
#include "base/status.h"
#include "frontend/resp/internal/messages/message_codec.h"
#include "metrics/registry.h"

namespace kvstore::resp {

class Hub;

// Lifetime  Owned by the hub. stop() before destruction.
// Runs on   One core.
//
// Invariants  every subscriber gets a message at most once, and in the order of publish()
class Publisher {
public:
    // Gets the number of subscribers that received the message on the nodes that responded in time.
    using Done = Callback<void(std::size_t receivers)>;

    Publisher(Hub& hub, metrics::Registry& registry);

    // Errors: those of check_message(). kUnimplemented: the cluster version is too low.
    //         kOverloaded: too many messages wait. kUnavailable: the server is stopping.
    Status check(const Message& message);
    // Copies the message. `done` may be empty, and is never called from within this function.
    // Requires: check() is ok.
    void publish(const Message& message, Done done);
    // As above, but drops and counts a message that check() refuses.
    void publish_or_drop(const Message& message);

    // Whether a client should wait for its earlier messages before it adds another.
    [[nodiscard]] bool is_backed_up() const { return bytes_ >= kWindowBytes; }

    // Suspends: until all messages have been sent.
    async::Task<void> stop();

private:
    // No message joins a batch of this size.
    static constexpr std::size_t kBatchBytes = 256U << 10U;
    // No further batch is sent while this much is under way.
    static constexpr std::size_t kWindowBytes = 2U << 20U;
    // Bounds the messages of scripts and of closed connections, which no client budget covers.
    static constexpr std::size_t kBytesMax = 256U << 20U;

    struct Batch {
        Bytes request;
        std::vector<Done> done;  // for each message
        std::size_t bytes = 0;   // of both
    };

    async::Task<void> send_queue();
    async::Task<void> send(Batch batch);

    Hub& hub_;
    std::deque<Batch> queue_;
    std::size_t bytes_ = 0;       // of the batches in the queue and under way
    std::size_t sent_bytes_ = 0;  // of those under way
    async::Event batch_done_;
    async::Gate sender_;  // send_queue() runs exactly while the queue is not empty
    async::Gate batches_;
    metrics::Counter& published_total_;
    metrics::Counter& dropped_total_;
};

}  // namespace kvstore::resp
