#include "frontend/resp/internal/messages/broadcast.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <utility>

#include "base/assert.h"
#include "cluster/all_nodes.h"
#include "frontend/resp/internal/hub.h"

namespace kvstore::resp {
namespace {

struct BroadcastRow {
    Broadcast name;
    cluster::Subject subject;
    Duration timeout;  // for other nodes
    async::Task<Bytes> (*answer)(Hub* hub, NodeId from, ByteView request);
};

async::Task<Bytes> answer_messages(Hub* hub, NodeId /*from*/, ByteView request) {
    return hub->delivery().deliver(request);
}

async::Task<Bytes> answer_subscriptions(Hub* hub, NodeId from, ByteView request) {
    const bool is_own = from == hub->options().all_nodes->self();
    co_return hub->delivery().answer_query(
        request, is_own ? Delivery::Asker::kThisNode : Delivery::Asker::kOtherNode);
}

// The request is a value of notify-keyspace-events. Returns: empty, or why no events are sent yet.
async::Task<Bytes> answer_keyspace_events(Hub* hub, NodeId /*from*/, ByteView request) {
    const std::string refusal = hub->configuration().refusal(kKeyspaceEventsParameter, request);
    if (!refusal.empty()) {
        co_return refusal;
    }
    hub->configure(kKeyspaceEventsParameter, request);
    const Status begun = co_await hub->notifications().wait_for_feeds();
    co_return Bytes(begun.message());
}

// clang-format off
constexpr auto kBroadcastRows = std::to_array<BroadcastRow>({
    {Broadcast::kMessages, cluster::Subject::kRedisMessages, std::chrono::milliseconds(100), answer_messages},
    {Broadcast::kSubscriptions, cluster::Subject::kRedisSubscriptions, std::chrono::seconds(1), answer_subscriptions},
    {Broadcast::kKeyspaceEvents, cluster::Subject::kRedisKeyspaceEvents, std::chrono::seconds(2), answer_keyspace_events},
});
// clang-format on

}  // namespace

void serve_broadcasts(Hub& home) {
    for (const BroadcastRow& row : kBroadcastRows) {
        home.options().all_nodes->serve(row.subject, [&home, &row](NodeId from, ByteView request) {
            return redis::answer_on_all_cores(
                &home.env(), [&home, &row, from, request](env::CoreId core) {
                    return row.answer(home.assembly().hubs[core.value()], from, request);
                });
        });
    }
}

async::Task<void> stop_serving_broadcasts(Hub* home) {
    for (const BroadcastRow& row : kBroadcastRows) {
        co_await home->options().all_nodes->stop_serving(row.subject);
    }
}

async::Task<redis::BroadcastResult> Hub::broadcast(Broadcast subject, Bytes request) {
    const auto* const row = std::ranges::find(kBroadcastRows, subject, &BroadcastRow::name);
    KVSTORE_ASSERT(row != kBroadcastRows.end());
    return redis::ask_all_cores(
        options_.all_nodes, &env(), row->subject, std::move(request), row->timeout);
}

}  // namespace kvstore::resp
