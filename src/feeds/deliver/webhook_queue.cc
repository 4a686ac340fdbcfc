#include "feeds/deliver/webhook_queue.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "base/assert.h"
#include "base/hash.h"

namespace kvstore::feeds {
namespace {

constexpr std::string_view kEmptyBody = R"({"feed":"","position":"","batches":[]})";
constexpr std::string_view kEmptyBatch = R"({"events":[]},)";
constexpr std::string_view kLongestPartMembers = R"(,"offset":4294967295,"total":4294967295)";

// Returns: the end of the events from `first` on that fit into `room`, each with a comma.
std::size_t end_of_fitting(const QueuedBatch& batch, std::size_t first, RequestLimits room) {
    std::size_t end = first;
    while (end < batch.events.size() && end - first < room.events &&
           batch.events[end].size() < room.body_bytes) {
        room.body_bytes -= batch.events[end++].size() + 1;
    }
    return end;
}

void append_batch(std::string& to, const QueuedBatch& batch, std::size_t first, std::size_t end) {
    to += to.empty() ? R"({"events":[)" : R"(,{"events":[)";
    for (std::size_t i = first; i < end; ++i) {
        to.append(batch.events[i]) += i + 1 < end ? ',' : ']';
    }
    if (batch.is_transaction && end - first < batch.events.size()) {
        to += R"(,"offset":)" + std::to_string(first) + R"(,"total":)" +
              std::to_string(batch.events.size());
    }
    to += '}';
}

}  // namespace

WebhookQueue::WebhookQueue(std::string feed, std::string position)
    : feed_(std::move(feed)), position_(std::move(position)) {}

void WebhookQueue::push(QueuedBatch batch) {
    KVSTORE_ASSERT(!batch.events.empty());
    event_count_ += batch.events.size();
    for (const std::string& event : batch.events) {
        bytes_ += event.size();
    }
    batches_.push_back(std::move(batch));
}

WebhookRequest WebhookQueue::pack(const RequestLimits& limits) const {
    KVSTORE_ASSERT(!batches_.empty() && !batches_.back().behind.empty());
    WebhookRequest request;
    std::string batches;
    std::string_view position = position_;
    for (const QueuedBatch& batch : batches_) {
        const bool is_first = request.event_count == 0;
        const bool may_cut = is_first && (!batch.is_transaction || limits.splits_transactions);
        const std::size_t first = is_first ? offset_ : 0;
        const std::size_t used = kEmptyBody.size() + feed_.size() +
                                 std::max(position.size(), batch.behind.size()) + batches.size() +
                                 kEmptyBatch.size() + (may_cut ? kLongestPartMembers.size() : 0);
        const RequestLimits room{
            .events = limits.events - std::min(limits.events, request.event_count),
            .body_bytes = limits.body_bytes - std::min(limits.body_bytes, used)};
        std::size_t end = end_of_fitting(batch, first, room);
        if (end < batch.events.size() && !is_first) {
            break;
        }
        end = may_cut ? std::max(end, first + 1) : batch.events.size();
        append_batch(batches, batch, first, end);
        request.event_count += end - first;
        request.batch_event_count += batch.events.size();
        request.can_shrink = !is_first || (may_cut && end - first > 1);
        if (end < batch.events.size()) {
            break;
        }
        position = batch.behind.empty() ? position : std::string_view(batch.behind);
    }
    request.body = R"({"feed":")" + feed_ + R"(","position":")" + std::string(position) +
                   R"(","batches":[)" + batches + "]}";
    // Two parts of one batch have the same position, and may have equal events.
    request.id = "msg_" + std::to_string(hash64(request.body, past_position_));
    request.skippable = find_skippable(request.event_count);
    return request;
}

std::optional<RefusedBatch> WebhookQueue::find_skippable(std::size_t event_count) const {
    RefusedBatch skipped{.first_key = batches_.front().first_key};
    for (auto batch = batches_.begin(); skipped.behind.empty(); ++batch) {
        if (!batch->is_smallest) {
            return std::nullopt;
        }
        skipped.behind = batch->behind;
        skipped.event_count += batch->events.size();
    }
    skipped.event_count -= offset_;
    return event_count <= skipped.event_count ? std::optional(std::move(skipped)) : std::nullopt;
}

void WebhookQueue::pop(std::size_t event_count) {
    KVSTORE_ASSERT(event_count <= event_count_);
    event_count_ -= event_count;
    for (; event_count > 0; --event_count) {
        QueuedBatch& batch = batches_.front();
        bytes_ -= batch.events[offset_].size();
        ++past_position_;
        if (++offset_ < batch.events.size()) {
            continue;
        }
        if (!batch.behind.empty()) {
            position_ = std::move(batch.behind);
            past_position_ = 0;
        }
        offset_ = 0;
        batches_.pop_front();
    }
}

}  // namespace kvstore::feeds
