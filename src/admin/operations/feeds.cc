// Change feeds and webhooks.
#include "admin/operations/feeds.h"

#include <algorithm>
#include <utility>

#include "access/policy_sync.h"
#include "admin/internal/families.h"
#include "base/parse.h"
#include "base/upgrade/feature.h"
#include "feeds/deliver/feed_actions.h"
#include "feeds/deliver/feed_logins.h"
#include "feeds/deliver/webhook.h"
#include "feeds/read/subscription.h"
#include "http/spelling.h"
#include "http/url.h"

namespace kvstore::admin {
namespace {

using feeds::FeedRecord;
using Replicas = std::vector<replication::ShardStatistics>;

security::Credential credential_of(const Call& call) {
    const bool is_known = call.services().access.is_guarded() && call.context().caller != nullptr;
    return is_known ? call.context().caller->credential : security::Credential();
}

Status check_may_read(const Call& call, const feeds::FeedDefinition& definition) {
    return call.services().access.authorizer().check_range(
        call.context(), definition.keyspace, security::Verb::kRead, definition.range());
}

void put_webhook_options(const FeedRecord& feed, std::uint64_t now_ms, json::object& to) {
    to["max_body"] = feeds::configured_body_bytes(feed);
    if (feed.webhook_state.lowered_body_bytes != 0) {
        to["lowered_max_body"] = feed.webhook_state.lowered_body_bytes;
    }
    to["large_transactions"] = feed.webhook_options.splits_transactions ? "split" : "whole";
    std::uint64_t expires_at_ms = 0;
    for (const feeds::OldSecret& old : feed.webhook_state.old_secrets) {
        expires_at_ms = std::max(expires_at_ms, old.expires_at_ms);
    }
    if (expires_at_ms > now_ms) {
        to["old_secret_ends_at_ms"] = expires_at_ms;
    }
}

std::string_view collections_mode(const feeds::FeedDefinition& definition) {
    if (definition.has_element_changes) {
        return "changes";
    }
    return definition.has_whole_collections ? "whole" : "summary";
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
    object["collections"] = collections_mode(definition);
    object["epoch"] = feed.epoch;
    object["generation"] = std::to_string(feed.generation);
    if (!definition.reader.empty()) {
        object["reader"] = definition.reader;
    }
    // The path and the query of a webhook often hold a token.
    if (const auto url = http::parse_url(definition.webhook ? definition.webhook->url : "")) {
        object["webhook_host"] = url->authority();
        put_webhook_options(feed, call.services().kv.now_ms(), object);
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
    const std::string given = fields.text_or(name, usual);
    if (given != usual && given != other) {
        return http::refuse_name(name, "must be " + std::string(usual) + " or " + other);
    }
    return given == other;
}

Result<feeds::FeedDefinition> read_definition(const Call& call) {
    const Fields& fields = call.fields();
    feeds::FeedDefinition definition{
        .keyspace = fields.text_or("keyspace", "default"),
        .prefix = fields.text("prefix"),
        .reader = fields.text_or("reader", credential_of(call).label()),
        .expands_clear = fields.is_true("expand_clear")};
    KVSTORE_TRY(const bool starts_now, read_choice(fields, "start", "copy", "now"));
    definition.begins_with_copy = !starts_now;
    const std::string mode = fields.text_or("collections", "summary");
    definition.has_whole_collections = mode == "whole";
    definition.has_element_changes = mode == "changes";
    if (mode != collections_mode(definition)) {
        return http::refuse_name("collections", "must be summary, changes or whole");
    }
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

// Reads the options that `feed create` and `feed resume` have for a webhook.
Result<feeds::WebhookChange> read_webhook_change(const Call& call) {
    const Fields& fields = call.fields();
    feeds::WebhookChange change{.keep_old_secret = fields.duration("keep_old_secret")};
    if (fields.has("webhook")) {
        change.url = fields.text("webhook");
    }
    if (fields.has("webhook_cacert")) {
        change.authorities = fields.text("webhook_cacert");
    }
    if (fields.has("secret")) {
        KVSTORE_TRY(change.secret, feeds::parse_webhook_secret(fields.text("secret")));
    }
    if (fields.has("max_body")) {
        change.body_bytes_max = parse_size(fields.text("max_body"));
        if (!change.body_bytes_max) {
            return http::refuse_name("max_body", "must be a size such as 100KiB");
        }
    }
    if (fields.has("large_transactions")) {
        KVSTORE_TRY(change.splits_transactions,
                    read_choice(fields, "large_transactions", "whole", "split"));
    }
    return change;
}

async::Task<Status> check_reader_can_log_in(const Call* call) {
    const std::string reader = call->fields().text("reader");
    access::PolicySync* const sync = call->services().policy_sync;
    if (reader.empty() || sync == nullptr || !call->services().access.is_guarded()) {
        co_return Status();
    }
    const std::shared_ptr<const security::Policy> policy = co_await sync->newest_policy();
    const Status checked = feeds::check_reader_login(*policy, reader, call->services().kv.now_ms());
    co_return checked.ok() ? checked : http::refuse_name("reader", std::string(checked.message()));
}

// The permissions of a reader may be granted later, so their lack is no error.
void warn_of_login(const Call& call, const FeedRecord& feed, json::object& to) {
    access::Access& access = call.services().access;
    if (!access.is_guarded()) {
        return;
    }
    for (const feeds::Breakage& breakage :
         feeds::find_login_breakages({&feed, 1},
                                     *access.authenticator().rules().policy,
                                     /*has_anonymous_clients=*/false,
                                     call.services().kv.now_ms())) {
        to["warning"] = "the feed is not delivered while logins are required: " + breakage.reason +
                        "; " + breakage.remedy;
    }
}

// Requires: feeds_of() succeeds.
feeds::Shared* shared_of(const Call& call) {
    return call.services().feeds->shared();
}

// For a change of the feed in the path, which also needs `read` on its prefix.
async::Task<Result<FeedRecord>> load_to_change(Call* call) {
    KVSTORE_CO_TRY(feeds::Service* const service, feeds_of(*call));
    KVSTORE_CO_TRY(const std::string name, public_name(*call));
    KVSTORE_CO_TRY(const metadata::Transaction rows, co_await service->shared()->rows.load());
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
    KVSTORE_CO_TRY(const feeds::WebhookChange options, read_webhook_change(*call));
    if (!definition.webhook && options != feeds::WebhookChange()) {
        co_return bad_request("--max-body and --large-transactions need --webhook");
    }
    KVSTORE_CO_TRY_OK(co_await check_reader_can_log_in(call));
    auto creating = feeds::create_feed(
        service->shared(), call->fields().text("name"), definition, credential_of(*call), options);
    KVSTORE_CO_TRY(const FeedRecord feed, co_await std::move(creating));
    json::object object = feed_object(*call, feed);
    if (call->fields().has("reader") && !call->services().access.is_guarded()) {
        object["warning"] = "any client can read the feed until `kvstore security enable`";
    }
    warn_of_login(*call, feed, object);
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
    const Result<metadata::Transaction> newest = co_await service->shared()->rows.load();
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
    KVSTORE_CO_TRY(const metadata::Transaction rows, co_await service->shared()->rows.load());
    const Result<FeedRecord> known = rows.load<FeedRecord>(name);
    if (!known.ok() || known->definition.reader.empty() ||
        known->definition.reader != credential_of(*call).label()) {
        KVSTORE_CO_TRY_OK(access.authorizer().authorize_action(
            call->context(), security::Verb::kObserve, "feed describe"));
    }
    KVSTORE_CO_TRY(const FeedRecord feed,
                   co_await feeds::examine_feed(service->shared(), name, /*advances=*/false));
    co_return feed_object(*call, feed);
}

async::Task<Result<FeedRecord>> change_feed(Call* call, Callback<Status(FeedRecord&)> edit) {
    KVSTORE_CO_TRY(const FeedRecord old, co_await load_to_change(call));
    Callback<Status(FeedRecord&)> of_same = [&](FeedRecord& feed) {
        return feed.definition.prefix == old.definition.prefix &&
                       feed.definition.keyspace == old.definition.keyspace
                   ? edit(feed)
                   : Status(Code::kUnavailable, "the feed has just been replaced; try again");
    };
    co_return co_await shared_of(*call)->rows.update(old.name, std::move(of_same));
}

Reply pause_feed(Call* call) {
    Callback<Status(FeedRecord&)> pause = [](FeedRecord& feed) {
        feed.is_paused = true;
        return Status();
    };
    KVSTORE_CO_TRY(const FeedRecord feed, co_await change_feed(call, std::move(pause)));
    co_return feed_object(*call, feed);
}

Status resume_webhook(const Call& call, const feeds::WebhookChange& change, FeedRecord& feed) {
    if (call.fields().has("reader")) {
        return bad_request("a webhook has no reader; leave out --reader");
    }
    kv::Kv& kv = call.services().kv;
    KVSTORE_TRY_OK(feeds::change_webhook(feed, change, kv.level(), kv.now_ms()));
    feed.sender = credential_of(call);
    ++feed.epoch;  // the sender starts again, without its pause between retries
    if (!change.url && !change.authorities) {
        return {};
    }
    feed.refused.reset();  // the new receiver may accept it
    return feeds::check_webhook(shared_of(call)->settings,
                                feed.definition.webhook.value_or(feeds::Destination()));
}

Reply resume_feed(Call* call) {
    KVSTORE_CO_TRY(const feeds::WebhookChange change, read_webhook_change(*call));
    KVSTORE_CO_TRY_OK(co_await check_reader_can_log_in(call));
    Callback<Status(FeedRecord&)> resume = [call, &change](FeedRecord& feed) -> Status {
        feed.is_paused = false;
        KVSTORE_TRY_OK(feed.check_readable());
        if (feed.definition.webhook) {
            return resume_webhook(*call, change, feed);
        }
        if (change != feeds::WebhookChange()) {
            return bad_request("feed '" + feed.name +
                               "' is not a webhook, so only --reader can be changed");
        }
        if (call->fields().has("reader")) {
            feed.definition.reader =
                call->fields().text("reader").substr(0, feeds::kPrefixBytesMax);
            ++feed.epoch;
        }
        return {};
    };
    KVSTORE_CO_TRY(const FeedRecord feed, co_await change_feed(call, std::move(resume)));
    json::object object = feed_object(*call, feed);
    if (change.secret && !change.keep_old_secret &&
        call->services().kv.level() < features::kWebhookOptions.level) {
        object["warning"] = "below cluster version 4, the old secret stops signing at once";
    }
    warn_of_login(*call, feed, object);
    co_return object;
}

Reply skip_feed(Call* call) {
    KVSTORE_CO_TRY(const FeedRecord feed, co_await load_to_change(call));
    KVSTORE_CO_TRY(const feeds::Skipped skipped,
                   co_await feeds::skip_batch(shared_of(*call), feed.name));
    json::object object{{"skipped_events", skipped.event_count}};
    http::put_bytes(object, "first_key", skipped.first_key);
    if (feed.definition.has_element_changes) {
        object["warning"] =
            "if the batch changed a collection, a reader's copy of it is wrong until `kvstore feed "
            "reset " +
            feed.name + "`";
    }
    co_return object;
}

Reply reset_feed(Call* call) {
    KVSTORE_CO_TRY(const FeedRecord old, co_await load_to_change(call));
    KVSTORE_CO_TRY(const FeedRecord feed, co_await feeds::reset_feed(shared_of(*call), old.name));
    co_return feed_object(*call, feed);
}

Reply drop_feed(Call* call) {
    KVSTORE_CO_TRY(const FeedRecord feed, co_await load_to_change(call));
    KVSTORE_CO_TRY_OK(co_await feeds::drop_feed(shared_of(*call), feed.name));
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
    const security::KeyPermissions* const permissions =
        access.is_guarded() ? access.authorizer().find_permissions(call.context(), keyspace)
                            : nullptr;
    const bool may_list =
        !access.is_guarded() ||
        (permissions != nullptr &&
         permissions->of(security::Verb::kList).covers(prefix, prefix_end(prefix)));
    if (may_list) {
        http::put_bytes(to, "prefix", prefix);
    }
    return may_list;
}

std::vector<Operation> feed_operations() {
    constexpr Field kName{"name", kText, "the name of the feed", kPath};
    constexpr Field kReader{"reader", kText, "the only user that may read it, or key:NAME"};
    constexpr Field kSecret{.name = "secret",
                            .type = kText,
                            .help = "the secret that signs a webhook's requests",
                            .source = Field::Source::kSecretFile};
    constexpr Field kAuthorities{.name = "webhook_cacert",
                                 .type = kText,
                                 .help = "the CA of the webhook's server, as PEM",
                                 .source = Field::Source::kFile};
    constexpr Field kMaxBody{"max_body", kText, "the largest body of a webhook's request [1MiB]"};
    constexpr Field kLargeTransactions{
        "large_transactions", kText, "whole, or split into several requests of a webhook [whole]"};
    constexpr std::uint64_t kYearMs = 31'536'000'000;
    constexpr Field kKeepOldSecret{.name = "keep_old_secret",
                                   .type = kDuration,
                                   .help = "how long the replaced secret also signs requests [24h]",
                                   .max = kYearMs};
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
                    {"collections", kText, "summary, changes for the changed elements, or whole for all [summary]"},
                    {"webhook", kText, "send the events to this URL"}, kSecret,
                    kAuthorities, kMaxBody, kLargeTransactions},
         .http = kOwnNames},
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
         .help = "Deliver a feed again, or change its reader or webhook",
         .fields = {kName, kReader, {"webhook", kText, "the webhook's new URL; it also replaces the CA"},
                    kSecret, kKeepOldSecret, kAuthorities, kMaxBody, kLargeTransactions},
         .http = kOwnNames},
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
         .http = kOwnNames},
    };
    // clang-format on
}

}  // namespace kvstore::admin
