// Change feeds and webhooks.
#include "admin/operations/feeds.h"

#include <algorithm>
#include <utility>

#include "access/policy_sync.h"
#include "admin/internal/families.h"
#include "base/parse.h"
#include "feeds/deliver/feed_actions.h"
#include "feeds/deliver/webhook.h"
#include "feeds/read/subscription.h"
#include "http/spelling.h"
#include "http/url.h"

namespace kvstore::admin {
namespace {

using feeds::FeedRecord;
using Replicas = std::vector<replication::ShardStatistics>;

security::Proof proof_of(const Call& call) {
    const bool is_known = call.services().access.is_guarded() && call.context().caller != nullptr;
    return is_known ? call.context().caller->proof : security::Proof();
}

Status check_may_read(const Call& call, const feeds::FeedDefinition& definition) {
    return call.services().access.authorizer().check_range(
        call.context(), definition.keyspace, security::Verb::kRead, definition.range());
}

json::object feed_object(const Call& call, const FeedRecord& feed, const Replicas& replicas) {
    const feeds::FeedDefinition& definition = feed.definition;
    json::object object{
        {"name", feed.name}, {"state", state_name(feed)}, {"keyspace", definition.keyspace}};
    put_prefix(call, definition.keyspace, definition.prefix, object);
    object["lag_seconds"] = feed.lag_seconds(call.services().kv.now_ms());
    object["held_bytes"] = feeds::held_bytes(feed, replicas);
    object["hold"] = format_duration(definition.hold);
    object["hold_bytes"] = definition.hold_bytes;
    object["start"] = definition.begins_with_copy ? "copy" : "now";
    object["expand_clear"] = definition.expands_clear;
    object["collections"] = definition.has_whole_collections ? "whole" : "summary";
    object["epoch"] = feed.epoch;
    object["generation"] = std::to_string(feed.generation);
    if (!definition.reader.empty()) {
        object["reader"] = definition.reader;
    }
    // The path and the query of a webhook often hold a token.
    if (const auto url = http::parse_url(definition.webhook ? definition.webhook->url : "")) {
        object["webhook_host"] = url->authority();
    }
    if (const Status& error = feed.is_lost() ? feed.lost : feed.failure; !error.ok()) {
        object["last_error"] = error.message();
    }
    return object;
}

json::object feed_object(const Call& call, const FeedRecord& feed) {
    return feed_object(call, feed, call.services().kv.host().statistics());
}

// Returns: whether the field has the second of its two values.
Result<bool> read_choice(const Fields& fields,
                         const char* name,
                         const char* usual,
                         const char* other) {
    const std::string given = fields.has(name) ? fields.text(name) : usual;
    if (given != usual && given != other) {
        return http::refuse_name(name, "must be " + std::string(usual) + " or " + other);
    }
    return given == other;
}

Result<feeds::FeedDefinition> read_definition(const Call& call) {
    const Fields& fields = call.fields();
    feeds::FeedDefinition definition{
        .keyspace = fields.has("keyspace") ? fields.text("keyspace") : "default",
        .prefix = fields.text("prefix"),
        .reader = fields.has("reader") ? fields.text("reader") : proof_of(call).label(),
        .expands_clear = fields.is_true("expand_clear")};
    KVSTORE_TRY(const bool starts_now, read_choice(fields, "start", "copy", "now"));
    definition.begins_with_copy = !starts_now;
    KVSTORE_TRY(definition.has_whole_collections,
                read_choice(fields, "collections", "summary", "whole"));
    definition.hold = fields.duration("hold").value_or(definition.hold);
    KVSTORE_TRY(definition.hold_bytes, size_field(call, "hold_bytes", definition.hold_bytes));
    if (definition.reader.size() > feeds::kPrefixBytesMax) {
        return http::refuse_name("reader", "is too long for the name of a user");
    }
    if (!fields.has("webhook")) {
        if (fields.has("secret") || fields.has("webhook_cacert")) {
            return bad_request("a secret or a CA certificate needs --webhook");
        }
        return definition;
    }
    if (fields.has("reader")) {
        return bad_request("a webhook has no reader; leave out --reader");
    }
    KVSTORE_TRY(Bytes key, feeds::parse_webhook_secret(fields.text("secret")));
    definition.reader.clear();
    definition.webhook = {.url = fields.text("webhook"),
                          .secret = std::move(key),
                          .authorities = fields.text("webhook_cacert")};
    return definition;
}

// The users of tokens are not known before they log in.
async::Task<Status> check_reader_exists(const Call* call) {
    const std::string reader = call->fields().text("reader");
    access::PolicySync* const sync = call->services().policy_sync;
    if (reader.empty() || (reader.starts_with("jwt:") && reader != "jwt:") || sync == nullptr ||
        !call->services().access.is_guarded()) {
        co_return Status();
    }
    constexpr std::string_view kKey = "key:";
    const std::shared_ptr<const security::Policy> policy = co_await sync->newest_policy();
    if (reader.starts_with(kKey) ? policy->keys.contains(reader.substr(kKey.size()))
                                 : policy->users.contains(reader)) {
        co_return Status();
    }
    co_return http::refuse_name(
        "reader", "must name an existing user, an API key as key:NAME, or a token's as jwt:NAME");
}

// For a change of the feed in the path, which also needs `read` on its prefix.
async::Task<Result<FeedRecord>> load_to_change(Call* call, feeds::Shared** shared) {
    KVSTORE_CO_TRY(feeds::Service* const service, feeds_of(*call));
    *shared = service->shared();
    KVSTORE_CO_TRY(const std::string name, public_name(*call));
    KVSTORE_CO_TRY(const feeds::Rows rows, co_await (*shared)->rows.load());
    KVSTORE_CO_TRY(FeedRecord feed, rows.load<FeedRecord>(name));
    KVSTORE_CO_TRY_OK(check_may_read(*call, feed.definition));
    co_return feed;
}

Reply create_feed(Call* call) {
    KVSTORE_CO_TRY(feeds::Service* const service, feeds_of(*call));
    KVSTORE_CO_TRY(const feeds::FeedDefinition definition, read_definition(*call));
    if (const Status allowed = check_may_read(*call, definition); !allowed.ok()) {
        co_return definition.prefix.empty()
            ? allowed.with_context("without --prefix, a feed has all keys")
            : allowed;
    }
    KVSTORE_CO_TRY_OK(co_await check_reader_exists(call));
    auto creating = feeds::create_feed(
        service->shared(), call->fields().text("name"), definition, proof_of(*call));
    KVSTORE_CO_TRY(const FeedRecord feed, co_await std::move(creating));
    json::object object = feed_object(*call, feed);
    if (call->fields().has("reader") && !call->services().access.is_guarded()) {
        object["warning"] = "any client can read the feed until `kvstore security enable`";
    }
    const std::uint64_t budget = service->shared()->settings.history_bytes_max;
    if (budget != 0 && definition.hold_bytes > budget) {
        object["warning"] = "this node keeps at most " + format_size(budget) +
                            " of history (history_bytes_max), which is less than the hold";
    }
    co_return object;
}

Reply list_feeds(Call* call) {
    KVSTORE_CO_TRY(feeds::Service* const service, feeds_of(*call));
    // Without a majority, the rows that this node knows are still of use.
    const Result<feeds::Rows> newest = co_await service->shared()->rows.load();
    const Replicas replicas = call->services().kv.host().statistics();
    json::array list;
    for (const FeedRecord& feed : service->shared()->rows.known().load_all<FeedRecord>()) {
        if (!feed.is_of_link()) {
            list.push_back(feed_object(*call, feed, replicas));
        }
    }
    co_return json::object{{"feeds", std::move(list)}, {"stale", !newest.ok()}};
}

Reply show_feed(Call* call) {
    access::Access& access = call->services().access;
    KVSTORE_CO_TRY(feeds::Service* const service, feeds_of(*call));
    KVSTORE_CO_TRY(const std::string name, public_name(*call));
    KVSTORE_CO_TRY(const feeds::Rows rows, co_await service->shared()->rows.load());
    const Result<FeedRecord> known = rows.load<FeedRecord>(name);
    if (!known.ok() || known->definition.reader.empty() ||
        known->definition.reader != proof_of(*call).label()) {
        KVSTORE_CO_TRY_OK(access.authorizer().authorize_action(
            call->context(), security::Verb::kObserve, "feed describe"));
    }
    KVSTORE_CO_TRY(const FeedRecord feed,
                   co_await feeds::examine_feed(service->shared(), name, /*advances=*/false));
    co_return feed_object(*call, feed);
}

Reply change_feed(Call* call, Callback<Status(FeedRecord&)> edit) {
    feeds::Shared* shared = nullptr;
    KVSTORE_CO_TRY(const FeedRecord old, co_await load_to_change(call, &shared));
    Callback<Status(FeedRecord&)> of_same = [&](FeedRecord& feed) {
        return feed.definition.prefix == old.definition.prefix &&
                       feed.definition.keyspace == old.definition.keyspace
                   ? edit(feed)
                   : Status(Code::kUnavailable, "the feed has just been replaced; try again");
    };
    KVSTORE_CO_TRY(const FeedRecord feed,
                   co_await shared->rows.update(old.name, std::move(of_same)));
    co_return feed_object(*call, feed);
}

Reply pause_feed(Call* call) {
    return change_feed(call, [](FeedRecord& feed) {
        feed.is_paused = true;
        return Status();
    });
}

Reply resume_feed(Call* call) {
    KVSTORE_CO_TRY_OK(co_await check_reader_exists(call));
    Callback<Status(FeedRecord&)> resume = [call](FeedRecord& feed) -> Status {
        const Fields& fields = call->fields();
        feeds::FeedDefinition& definition = feed.definition;
        feed.is_paused = false;
        KVSTORE_TRY_OK(feed.check_readable());
        if (definition.webhook ? fields.has("reader") : fields.has("secret")) {
            return bad_request("only a webhook has a secret, and it has no reader");
        }
        if (definition.webhook) {
            feed.sender = proof_of(*call);
            ++feed.epoch;  // the sender starts again, without its pause between retries
            if (fields.has("secret")) {
                KVSTORE_TRY(definition.webhook->secret,
                            feeds::parse_webhook_secret(fields.text("secret")));
            }
        } else if (fields.has("reader")) {
            definition.reader = fields.text("reader").substr(0, feeds::kPrefixBytesMax);
            ++feed.epoch;
        }
        return {};
    };
    co_return co_await change_feed(call, std::move(resume));
}

Reply skip_feed(Call* call) {
    feeds::Shared* shared = nullptr;
    KVSTORE_CO_TRY(const FeedRecord feed, co_await load_to_change(call, &shared));
    KVSTORE_CO_TRY(const feeds::Skipped skipped, co_await feeds::skip_batch(shared, feed.name));
    json::object object{{"skipped_events", skipped.event_count}};
    http::put_bytes(object, "first_key", skipped.first_key);
    co_return object;
}

Reply reset_feed(Call* call) {
    feeds::Shared* shared = nullptr;
    KVSTORE_CO_TRY(const FeedRecord old, co_await load_to_change(call, &shared));
    KVSTORE_CO_TRY(const FeedRecord feed, co_await feeds::reset_feed(shared, old.name));
    co_return feed_object(*call, feed);
}

Reply drop_feed(Call* call) {
    feeds::Shared* shared = nullptr;
    KVSTORE_CO_TRY(const FeedRecord feed, co_await load_to_change(call, &shared));
    KVSTORE_CO_TRY_OK(co_await feeds::drop_feed(shared, feed.name));
    co_return json::object();
}

Reply acknowledge_feed(Call* call) {
    KVSTORE_CO_TRY(feeds::Service* const service, feeds_of(*call));
    KVSTORE_CO_TRY(const std::string name, public_name(*call));
    Callback<Status(FeedRecord&)> store = [call](FeedRecord& feed) -> Status {
        KVSTORE_TRY_OK(feeds::check_reader(call->services().access, call->context(), feed));
        return feeds::acknowledge(
            feed, call->fields().number("epoch").value_or(0), call->fields().text("position"));
    };
    const auto stored = co_await service->shared()->rows.update(name, std::move(store));
    KVSTORE_CO_TRY_OK(stored.status());
    co_return json::object();
}

}  // namespace

Result<feeds::Service*> feeds_of(const Call& call) {
    if (call.services().feeds == nullptr) {
        return Status(Code::kUnimplemented, "this node has no feeds");
    }
    return call.services().feeds;
}

Result<std::string> public_name(const Call& call) {
    std::string name = call.fields().text("name");
    if (feeds::is_internal_name(name)) {
        return Status(Code::kNotFound, "no feed or link has such a name");
    }
    return name;
}

Result<std::uint64_t> size_field(const Call& call, std::string_view name, std::uint64_t fallback) {
    if (!call.fields().has(name)) {
        return fallback;
    }
    const std::optional<std::uint64_t> size = parse_size(call.fields().text(name));
    if (!size || *size < 1024) {
        return http::refuse_name(name, "must be a size such as 500MiB or 10GiB, at least 1KiB");
    }
    return *size;
}

bool put_prefix(const Call& call,
                const std::string& keyspace,
                const Bytes& prefix,
                json::object& to) {
    access::Access& access = call.services().access;
    const security::KeyRights* const rights =
        access.is_guarded() ? access.authorizer().find_rights(call.context(), keyspace) : nullptr;
    const bool may_list =
        !access.is_guarded() ||
        (rights != nullptr && rights->of(security::Verb::kList).covers(prefix, prefix_end(prefix)));
    if (may_list) {
        http::put_bytes(to, "prefix", prefix);
    }
    return may_list;
}

std::vector<Operation> feed_operations() {
    constexpr HttpOptions kOwn{.has_own_names = true};
    constexpr Field kName{"name", kText, "the name of the feed", kPath};
    constexpr Field kReader{"reader", kText, "the only user that may read it, or key:NAME"};
    constexpr Field kSecret{.name = "secret",
                            .type = kText,
                            .help = "the secret that signs a webhook's requests",
                            .source = Field::Source::kSecretFile};
    // clang-format off
    return {
        {.name = "createFeed", .permission = kOperate, .handler = create_feed,
         .route = "PUT /v1/feeds/{name}", .command = "feed create", .help = "Create a change feed",
         .example = "kvstore feed create orders --prefix order:",
         .fields = {kName, {"keyspace", kText, "the keyspace [default]"},
                    {"prefix", kBytes, "only keys with this prefix [all keys]"},
                    {"start", kText, "copy: begin with the present keys; now: only changes [copy]"},
                    span_field("hold", "how long unread changes are kept [24h]"),
                    {"hold_bytes", kText, "the history of one shard up to which they are kept [10GiB]"},
                    kReader,
                    {"expand_clear", kBool, "deliver FLUSHDB as a delete of each key"},
                    {"collections", kText, "summary, or whole to include the elements [summary]"},
                    {"webhook", kText, "send the events to this URL"}, kSecret,
                    {.name = "webhook_cacert", .type = kText, .help = "the CA of the webhook's server, as PEM",
                     .source = Field::Source::kFile}},
         .http = kOwn},
        {.name = "listFeeds", .permission = kObserve, .handler = list_feeds,
         .route = "GET /v1/feeds", .command = "feed list", .help = "List the feeds"},
        {.name = "getFeed", .permission = kLogin, .handler = show_feed,
         .route = "GET /v1/feeds/{name}", .command = "feed describe",
         .help = "Show the state and the lag of a feed", .fields = {kName}},
        {.name = "pauseFeed", .permission = kOperate, .handler = pause_feed,
         .route = "POST /v1/feeds/{name}/pause", .command = "feed pause",
         .help = "Stop delivering a feed; its hold still applies", .fields = {kName}},
        {.name = "resumeFeed", .permission = kOperate, .handler = resume_feed,
         .route = "POST /v1/feeds/{name}/resume", .command = "feed resume",
         .help = "Deliver a feed again, or change its reader or secret",
         .fields = {kName, kReader, kSecret}, .http = kOwn},
        {.name = "skipFeed", .permission = kOperate, .handler = skip_feed,
         .route = "POST /v1/feeds/{name}/skip", .command = "feed skip",
         .help = "Pass one batch that the receiver cannot process", .fields = {kName}},
        {.name = "resetFeed", .permission = kOperate, .handler = reset_feed,
         .route = "POST /v1/feeds/{name}/reset", .command = "feed reset",
         .help = "Start a feed again with a new copy", .fields = {kName}},
        {.name = "dropFeed", .permission = kOperate, .handler = drop_feed,
         .route = "DELETE /v1/feeds/{name}", .command = "feed drop",
         .help = "Remove a feed, and release its history", .fields = {kName},
         .http = {.status = 204}},
        {.name = "acknowledgeFeed", .permission = kLogin, .handler = acknowledge_feed,
         .route = "POST /v1/feeds/{name}/ack", .help = "Store how far a feed has been processed",
         .fields = {kName, required({"epoch", kNumber, "that of the event `ready`"}),
                    required({"position", kText, "that of the last processed message"})},
         .http = kOwn},
    };
    // clang-format on
}

}  // namespace kvstore::admin
