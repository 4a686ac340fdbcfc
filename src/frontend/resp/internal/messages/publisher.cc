#include "frontend/resp/internal/messages/publisher.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "base/assert.h"
#include "base/upgrade/feature.h"
#include "cluster/all_nodes.h"
#include "frontend/resp/internal/hub.h"

namespace kvstore::resp {

Publisher::Publisher(Hub& hub, metrics::Registry& registry)
    : hub_(hub),
      batch_done_(hub.env().scheduler),
      sender_(hub.env().scheduler),
      batches_(hub.env().scheduler),
      published_total_(registry.add_counter("kvstore_resp_messages_published_total",
                                            "Redis messages published through this node.")),
      dropped_total_(registry.add_counter(
          "kvstore_resp_messages_dropped_total",
          "Messages of scripts that were not sent, because too many messages were waiting.")) {}

Status Publisher::check(const Message& message) {
    access::Access& access = hub_.access();
    // With access rules even a single node needs the version, since it must store channel patterns.
    if (!access.can_call_all_nodes() ||
        (access.is_guarded() && access.level() < features::kChannelRules.level)) {
        return needs_upgrade(features::kPublishing);
    }
    KVSTORE_TRY_OK(check_message(message));
    if (sender_.is_closing()) {
        return {Code::kUnavailable, "the server is stopping"};
    }
    if (bytes_ > kBytesMax) {
        return {Code::kOverloaded, "too many messages are waiting to be sent; retry later"};
    }
    return {};
}

void Publisher::publish(const Message& message, Done done) {
    const bool is_first = queue_.empty();
    if (is_first || queue_.back().bytes >= kBatchBytes) {
        queue_.emplace_back();
    }
    Batch& batch = queue_.back();
    append_message(batch.request, message);
    batch.done.push_back(std::move(done));
    bytes_ -= batch.bytes;
    batch.bytes = batch.request.size() + (batch.done.size() * sizeof(Done));
    bytes_ += batch.bytes;
    published_total_.add();
    if (is_first) {
        const bool has_started = sender_.spawn(send_queue());
        KVSTORE_ASSERT(has_started);
    }
}

void Publisher::publish_or_drop(const Message& message) {
    if (check(message).ok()) {
        publish(message, Done());
    } else {
        dropped_total_.add();
    }
}

async::Task<void> Publisher::send_queue() {
    co_await async::yield(hub_.env().scheduler);  // the rest of a pipeline joins the batch
    while (!queue_.empty()) {
        if (sent_bytes_ >= kWindowBytes) {
            batch_done_.reset();
            co_await batch_done_;
            continue;
        }
        Batch batch = std::move(queue_.front());
        queue_.pop_front();
        batches_.spawn(send(std::move(batch)));
    }
}

async::Task<void> Publisher::send(Batch batch) {
    sent_bytes_ += batch.bytes;
    const redis::BroadcastResult result =
        co_await hub_.broadcast(Broadcast::kMessages, std::move(batch.request));
    sent_bytes_ -= batch.bytes;
    bytes_ -= batch.bytes;
    batch_done_.set();
    std::vector<std::uint64_t> receivers(batch.done.size());
    for (const Bytes& response : result.responses) {
        if (const auto counts = decode_receiver_counts(response, receivers.size())) {
            std::ranges::transform(receivers, *counts, receivers.begin(), std::plus());
        }
    }
    for (std::size_t i = 0; i < receivers.size(); ++i) {
        if (batch.done[i]) {
            batch.done[i](receivers[i]);
        }
    }
}

async::Task<void> Publisher::stop() {
    co_await sender_.close();
    co_await batches_.close();
}

}  // namespace kvstore::resp
