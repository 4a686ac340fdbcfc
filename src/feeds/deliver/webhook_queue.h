// The events that a webhook has read and not yet delivered, and the requests that carry them.
#pragma once

#include <cstddef>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "feeds/base/records.h"

namespace kvstore::feeds {

inline constexpr std::size_t kRequestEventsMax = 500;
inline constexpr std::size_t kBodyBytesDefault = 1U << 20U;
inline constexpr std::size_t kBodyBytesMin = 1U << 10U;
inline constexpr std::size_t kBodyBytesMax = 16U << 20U;

// A request exceeds them only with a single event, or with a single transaction that is not split.
struct RequestLimits {
    std::size_t events = kRequestEventsMax;
    std::size_t body_bytes = kBodyBytesDefault;
    bool splits_transactions = false;
};

struct QueuedBatch {
    std::vector<std::string> events{};  // as JSON; at least one
    Bytes first_key{};
    std::string behind{};        // a position; empty: the next one is behind a later batch
    bool is_transaction = true;  // false: a piece of a copy or of a very large command
    bool is_smallest = true;     // a new reader could not stop within it
};

struct WebhookRequest {
    std::string id{};  // differs between requests, and is the same if one is packed again
    std::string body{};
    std::size_t event_count = 0;
    std::size_t batch_event_count = 0;  // also those of its batches that other requests carry
    bool can_shrink = false;            // a lower limit of bytes would give a smaller request
    // What `feed skip` would pass. Nullopt: a new reader could deliver a part of it.
    std::optional<RefusedBatch> skippable{};
};

// Never  Does I/O.
class WebhookQueue {
public:
    // `position` is that before the first batch.
    WebhookQueue(std::string feed, std::string position);

    void push(QueuedBatch batch);
    [[nodiscard]] bool is_empty() const { return batches_.empty(); }
    // Whether further batches would not be in the next request.
    [[nodiscard]] bool is_full(const RequestLimits& limits) const {
        return event_count_ >= limits.events || bytes_ >= limits.body_bytes;
    }

    // Takes whole batches while they fit. It cuts only a batch that does not fit alone.
    // Requires: the queue is not empty, and its last batch has a position.
    [[nodiscard]] WebhookRequest pack(const RequestLimits& limits) const;
    // Removes the first events, which the receiver has accepted.
    void pop(std::size_t event_count);
    // All events before it were removed.
    [[nodiscard]] const std::string& position() const { return position_; }

private:
    [[nodiscard]] std::optional<RefusedBatch> find_skippable(std::size_t event_count) const;

    const std::string feed_;
    std::string position_;
    std::deque<QueuedBatch> batches_;
    std::size_t offset_ = 0;         // so many events of the first batch are removed
    std::size_t past_position_ = 0;  // so many events behind `position_` are removed
    std::size_t event_count_ = 0;    // of those that are not removed
    std::size_t bytes_ = 0;          // likewise
};

}  // namespace kvstore::feeds
