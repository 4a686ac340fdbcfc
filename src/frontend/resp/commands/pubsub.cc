// PUBLISH, SUBSCRIBE and related commands. internal/messages/ carries messages between nodes.
#include <algorithm>
#include <array>
#include <map>
#include <optional>
#include <ranges>
#include <string>
#include <utility>

#include "base/parse.h"
#include "frontend/resp/commands/family.h"
#include "frontend/resp/internal/hub.h"
#include "frontend/resp/internal/messages/message_codec.h"
#include "frontend/resp/internal/messages/waiting_messages.h"
#include "frontend/resp/internal/session.h"
#include "frontend/resp/slot_program.h"
#include "redis/channel_permissions.h"
#include "redis/program_run.h"

namespace kvstore::resp {
namespace {

// ---- a connection's own subscriptions ----

// Like messages, confirmations are sent whatever CLIENT REPLY says.
void confirm(AwaitedCall& call, std::optional<ByteView> name, std::size_t count) {
    call.slot->is_silent = false;
    call.reply.push(3);
    call.reply.bulk(call.slot->spec->name);
    name ? call.reply.bulk(*name) : call.reply.null();
    call.reply.integer(static_cast<std::int64_t>(count));
}

Status subscribe_to(AwaitedCall& call, Session& session, Topic topic) {
    const Arguments names = call.arguments().subspan(1);
    std::size_t bytes = 0;
    for (const ByteView name : names) {
        bytes += Subscriber::bytes_of(name);
    }
    KVSTORE_TRY_OK(session.account()->make_room(bytes));
    for (const ByteView name : names) {
        call.hub.notifications().subscribe(session, topic, name);
        confirm(call, name, session.subscriber().shown_count(topic));
    }
    session.account()->update();
    return {};
}

template <Topic Subject>
async::Task<Status> subscribe(AwaitedCall* call) {
    const Arguments names = call->arguments().subspan(1);
    Status status = co_await call->hub.notifications().reserve(Subject, names);
    if (!status.ok()) {
        status = Status(status.code(),
                        "nothing was subscribed, since this node cannot follow the changes: " +
                            std::string(status.message()));
    } else if (Session* const session = call->slot->listener()) {
        status = subscribe_to(*call, *session, Subject);
    }
    call->hub.notifications().release(Subject, names);
    co_return status;
}

// A coroutine only to have a slot, whose reply cannot be silenced. It never suspends.
template <Topic Subject>
async::Task<Status> unsubscribe(AwaitedCall* call) {
    Session& session = *call->session();
    const Subscriber& own = session.subscriber();
    const Arguments names = call->arguments().subspan(1);
    for (const ByteView name : names) {
        call->hub.notifications().unsubscribe(session, Subject, name);
        confirm(*call, name, own.shown_count(Subject));
    }
    if (names.empty() && own.names(Subject).empty()) {
        confirm(*call, std::nullopt, own.shown_count(Subject));
    }
    while (names.empty() && !own.names(Subject).empty()) {
        const ByteView name = *own.names(Subject).begin();
        confirm(*call, name, own.shown_count(Subject) - 1);
        call->hub.notifications().unsubscribe(session, Subject, name);
    }
    co_return Status();
}

// ---- PUBLISH ----

async::Task<Status> publish_queued(AwaitedCall* call);

// Sends all messages of a committed transaction together, and leaves each reply in its step's note.
// Returns: the reply of the first.
async::Task<Bytes> publish_all_queued(AwaitedCall* call) {
    Publisher& publisher = call->hub.publisher();
    const Bytes* first_reply = nullptr;
    std::size_t waiting = 0;
    async::Event all_done(call->hub.env().scheduler);
    for (TransactionStep& step : call->slot->transaction->steps()) {
        for (const Bytes& item : std::exchange(step.messages, {})) {
            publish_item(call->hub, item);
        }
        if (step.awaited != publish_queued) {
            continue;
        }
        if (waiting > 0 && publisher.is_backed_up()) {
            co_await all_done;
        }
        first_reply = first_reply != nullptr ? first_reply : &step.note;
        step.note.clear();
        ReplyWriter reply(step.note, call->reply.protocol(), &call->hub);
        const Message message = message_of_request(*step.spec, step.arguments.views());
        if (const Status sendable = publisher.check(message); !sendable.ok()) {
            reply.status(sendable);
            continue;
        }
        ++waiting;
        all_done.reset();
        publisher.publish(message, [reply, &waiting, &all_done](std::size_t receivers) mutable {
            reply.integer(static_cast<std::int64_t>(receivers));
            if (--waiting == 0) {
                all_done.set();
            }
        });
    }
    if (waiting > 0) {
        co_await all_done;
    }
    KVSTORE_ASSERT(first_reply != nullptr);
    co_return *first_reply;
}

async::Task<Status> publish_queued(AwaitedCall* call) {
    if (call->note.empty()) {
        call->note = co_await publish_all_queued(call);
    }
    call->reply.raw(call->note);
    co_return Status();
}

Outcome publish_command(Call& call) {
    if (call.is_in_transaction()) {
        return call.await(publish_queued);
    }
    return call.session().pipeline().publish(call.spec(), call.arguments());
}

// The count is that of the core on which the script runs.
Outcome publish_in_program(KeyCall& call) {
    const Message message = message_of_request(call.spec(), call.arguments());
    if (!redis::may_publish(call.program()->head().channel_permissions, message.channel)) {
        call.program()->deny(security::Verb::kPublish, message.channel);
        return Outcome::kReplied;
    }
    if (const Status sendable = check_message(message); !sendable.ok()) {
        return call.fail(redis::error_text(sendable));
    }
    call.program()->publish(message.is_sharded, message.channel, message.text);
    return call.integer(static_cast<std::int64_t>(
        call.executor().count_subscribers(message.is_sharded, message.channel)));
}

// ---- PUBSUB ----

using Audience = std::map<Bytes, std::size_t, std::less<>>;  // subscribers by name

// The name of a channel may hold a key.
bool may_see_channel(AwaitedCall& call, ByteView name) {
    constexpr ByteView kStart = "__keyspace@";
    const std::size_t end = name.find("__:");
    if (!name.starts_with(kStart) || end == ByteView::npos) {
        return true;
    }
    const auto database = parse_uint64(name.substr(kStart.size(), end - kStart.size()));
    return call.hub.access().authorizer().may(
        call.context,
        security::Verb::kList,
        call.hub.access().database_name(static_cast<unsigned>(database.value_or(0))),
        name.substr(end + 3));
}

// Of all cores of the nodes that respond; for keyspace channels, of this node only.
async::Task<Audience> find_audience(AwaitedCall* call, SubscriptionQuery query) {
    Bytes request = encode_subscription_query(query);
    const redis::BroadcastResult result =
        co_await call->hub.broadcast(Broadcast::kSubscriptions, std::move(request));
    Audience all;
    for (const Bytes& response : result.responses) {
        const auto entries = decode_subscriber_counts(response);
        if (!entries) {
            continue;
        }
        for (const auto& [name, count] : *entries) {
            if (query.topic == Topic::kPattern || may_see_channel(*call, name)) {
                all[Bytes(name)] += count;
            }
        }
    }
    co_return all;
}

template <Topic Subject>
async::Task<Status> list_channels(AwaitedCall* call) {
    SubscriptionQuery query{.topic = Subject};
    if (call->arguments().size() > 2) {
        query.kind = SubscriptionQuery::Kind::kMatching;
        query.words.push_back(call->arguments()[2]);
    }
    const Audience audience = co_await find_audience(call, std::move(query));
    redis::reply_texts(call->reply, std::views::keys(audience));
    co_return Status();
}

template <Topic Subject>
async::Task<Status> count_subscribers(AwaitedCall* call) {
    const Arguments names = call->arguments().subspan(2);
    SubscriptionQuery query{.topic = Subject, .kind = SubscriptionQuery::Kind::kNamed};
    // A name that is asked for twice would be counted twice.
    query.words.assign(names.begin(), names.end());
    std::ranges::sort(query.words);
    query.words.erase(std::unique(query.words.begin(), query.words.end()), query.words.end());
    const Audience audience = co_await find_audience(call, std::move(query));
    call->reply.array(2 * names.size());
    for (const ByteView name : names) {
        const auto found = audience.find(name);
        call->reply.bulk(name);
        call->reply.integer(found != audience.end() ? static_cast<std::int64_t>(found->second) : 0);
    }
    co_return Status();
}

async::Task<Status> count_patterns(AwaitedCall* call) {
    SubscriptionQuery query{.topic = Topic::kPattern};
    const Audience audience = co_await find_audience(call, std::move(query));
    call->reply.integer(static_cast<std::int64_t>(audience.size()));
    co_return Status();
}

template <Topic Subject>
Outcome pubsub_channels(Call& call) {
    if (call.size() > 3) {
        return call.fail("ERR unknown subcommand or wrong number of arguments for '" +
                         std::string(call[1]) + "'. Try PUBSUB HELP.");
    }
    return call.await(list_channels<Subject>);
}

// clang-format off
constexpr auto kPubsubSubcommands = std::to_array<Subcommand>({
    {"channels", -2, on_session<pubsub_channels<Topic::kChannel>>, "Lists the channels with subscribers on any node"},
    {"numpat", 2, awaited<count_patterns>, "Counts the patterns with subscribers on any node"},
    {"numsub", -2, awaited<count_subscribers<Topic::kChannel>>, "Counts the subscribers of each channel on all nodes",
     Permission::kObserveChannels},
    {"shardchannels", -2, on_session<pubsub_channels<Topic::kShardChannel>>, "Lists the shard channels with subscribers on any node"},
    {"shardnumsub", -2, awaited<count_subscribers<Topic::kShardChannel>>, "Counts the subscribers of each shard channel on all nodes",
     Permission::kObserveChannels},
    kHelp,
});
// clang-format on

}  // namespace

CommandRows pubsub_commands() {
    constexpr CommandFlags kSubscribes = kAnyState | kFlagPubsub | kFlagNoscript | kFlagNoMulti |
                                         kFlagWhileSubscribed | kFlagConnection;
    constexpr CommandFlags kPublishes = kAnyState | kFlagPubsub | kFlagFast | kFlagUnordered;
    // clang-format off
    return {
        {"psubscribe", -2, kInstant, kSubscribes, kNoKeys, Permission::kLogin, awaited<subscribe<Topic::kPattern>>,
         "2.0.0", "Subscribes to messages and keyspace events by channel pattern"},
        {"publish", 3, kInstant, kPublishes, kNoKeys, Permission::kPublish, on_session<publish_command>,
         "2.0.0", "Sends a message to a channel's subscribers on all nodes", {}, publish_in_program},
        {"pubsub", -2, kInstant, kAnyState | kFlagPubsub, kNoKeys, Permission::kObserve, run_subcommand,
         "2.8.0", "Subcommands that report the cluster's subscriptions", kPubsubSubcommands},
        {"punsubscribe", -1, kInstant, kSubscribes, kNoKeys, Permission::kLogin, awaited<unsubscribe<Topic::kPattern>>,
         "2.0.0", "Ends subscriptions made by PSUBSCRIBE"},
        {kShardPublish, 3, kInstant, kPublishes, kNoKeys, Permission::kPublish, on_session<publish_command>,
         "7.0.0", "Sends a message to a shard channel's subscribers on all nodes", {}, publish_in_program},
        {"ssubscribe", -2, kInstant, kSubscribes, kNoKeys, Permission::kLogin, awaited<subscribe<Topic::kShardChannel>>,
         "7.0.0", "Subscribes to the messages of SPUBLISH by channel name"},
        {"subscribe", -2, kInstant, kSubscribes, kNoKeys, Permission::kLogin, awaited<subscribe<Topic::kChannel>>,
         "2.0.0", "Subscribes to messages and keyspace events by channel name"},
        {"sunsubscribe", -1, kInstant, kSubscribes, kNoKeys, Permission::kLogin, awaited<unsubscribe<Topic::kShardChannel>>,
         "7.0.0", "Ends subscriptions made by SSUBSCRIBE"},
        {"unsubscribe", -1, kInstant, kSubscribes, kNoKeys, Permission::kLogin, awaited<unsubscribe<Topic::kChannel>>,
         "2.0.0", "Ends subscriptions made by SUBSCRIBE"},
    };
    // clang-format on
}

}  // namespace kvstore::resp
