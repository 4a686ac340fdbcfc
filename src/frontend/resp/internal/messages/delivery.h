// Gives published messages to the subscribers of one core, and reports on their subscriptions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "access/access.h"
#include "async/sync.h"
#include "async/task.h"
#include "base/bytes.h"
#include "frontend/resp/internal/messages/message_codec.h"
#include "frontend/resp/internal/notifications.h"
#include "metrics/registry.h"

namespace kvstore::resp {

// Lifetime  Owned by the hub; outlives its tasks.
// Runs on   One core.
class Delivery {
public:
    enum class Asker : std::uint8_t { kThisNode, kOtherNode };

    Delivery(access::Access& access,
             const Notifications& subscriptions,
             metrics::Registry& registry);

    // Delivers a batch after all earlier ones. A malformed batch is dropped.
    // Requires: no handler of this core is running.
    // Suspends: after about a millisecond of work, so that other clients are served.
    // Returns:  as encode_receiver_counts().
    async::Task<Bytes> deliver(ByteView batch);

    // Counts the subscriptions of this core that match, whatever their clients may receive. It skips
    // the patterns that are left after about a millisecond.
    [[nodiscard]] std::size_t count_receivers(bool is_sharded, ByteView channel) const;

    // Answers a SubscriptionQuery. Other nodes are not told of keyspace channels.
    [[nodiscard]] Bytes answer_query(ByteView request, Asker asker) const;

private:
    // How far one message has got. It holds no iterator, since subscriptions change in a pause.
    struct Progress {
        std::optional<Bytes> pattern;  // the next one; nullopt: the channel is not done yet
        std::uint64_t session_id = 0;  // the next one there
        std::uint64_t receivers = 0;
    };
    using Entry = Notifications::Index::value_type;

    // Both do some work in any case. Returns: false if they have stopped for a pause.
    bool advance(const Message& message, Progress& progress);
    bool send_to_all(const Entry& entry, const Message& message, Progress& progress);
    // Returns: false if the subscriber does not get the message.
    bool send(Session& session, const Message& message, const std::optional<ByteView>& pattern);

    access::Access& access_;
    const Notifications& subscriptions_;
    async::Semaphore turn_;  // keeps batches in order
    std::size_t work_ = 0;   // since the last pause
    metrics::Counter& delivered_total_;
};

}  // namespace kvstore::resp
