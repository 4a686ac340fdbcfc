#include "json.h"
#include "link.h"
#include "text.h"

namespace kvstore {
namespace detail {
namespace {

// Returns: a member to append to others, or nothing if `text` is empty.
std::string further_member(std::string_view name, std::string_view text) {
    return text.empty() ? "" : ',' + json_quoted(name) + ':' + json_quoted(text);
}

std::string feed_fields(std::string_view name, const std::string& further = "") {
    return "{\"name\":" + json_quoted(name) + further + '}';
}

Error malformed_feed() {
    return {.code = Code::kInternal, .message = "the description of a feed is malformed"};
}

Result<FeedInfo> feed_info_of(std::string_view object) {
    const auto text = [&](std::string_view name) {
        return json_unquoted(json_member(object, name)).value_or("");
    };
    const auto count = [&](std::string_view name) {
        return parse_number<std::uint64_t>(json_member(object, name)).value_or(0);
    };
    const double lag = parse_number<double>(json_member(object, "lag_seconds")).value_or(0);
    if (text("name").empty()) {
        return malformed_feed();
    }
    return FeedInfo{
        .name = text("name"),
        .keyspace = text("keyspace"),
        .prefix = text("prefix").empty() ? from_base64(text("prefix_base64")) : text("prefix"),
        .state = text("state"),
        .lag = std::chrono::duration<double>(lag),
        .held_bytes = count("held_bytes"),
        .epoch = count("epoch"),
        .last_error = text("last_error")};
}

// Returns: the operation's result as JSON text.
Result<std::string> administer(const Link& link,
                               std::string_view operation,
                               const std::string& fields,
                               const CallOptions& options) {
    // These are not idempotent. As writes without a request ID, they are not
    // retried if they may have been applied.
    const bool is_write =
        operation == "skipFeed" || operation == "resetFeed" || operation == "dropFeed";
    Ending ending = link.call(
        {.method = Method::kInvoke, .body = invoke_body(operation, fields), .is_write = is_write},
        {.timeout = options.timeout, .stop = options.stop});
    KVSTORE_CHECK(ending.reply);
    return std::move(ending.reply->result_json);
}

Status change_feed(const Link& link,
                   std::string_view operation,
                   const std::string& fields,
                   const CallOptions& options) {
    KVSTORE_CHECK(administer(link, operation, fields, options));
    return {};
}

}  // namespace
}  // namespace detail

Status Client::create_feed(std::string_view name,
                           const FeedConfig& config,
                           const CallOptions& options) const {
    using detail::further_member;
    if (config.hold.count() < 0) {
        return detail::invalid("hold must not be negative");
    }
    if (config.whole_collections && config.element_changes) {
        return detail::invalid("set whole_collections or element_changes, not both");
    }
    std::string further = further_member("keyspace", link_->engine()->settings().options.keyspace);
    further += further_member("prefix_base64", detail::to_base64(config.prefix));
    further += further_member("start", config.start_now ? "now" : "");
    if (config.hold.count() > 0) {
        further += further_member("hold", std::to_string(config.hold.count()) + "ms");
    }
    if (config.hold_bytes > 0) {
        further += further_member("hold_bytes", std::to_string(config.hold_bytes));
    }
    further += further_member("reader", config.reader);
    further += config.expand_clear ? ",\"expand_clear\":true" : "";
    further += further_member("collections", config.whole_collections ? "whole" : "");
    further += further_member("collections", config.element_changes ? "changes" : "");
    return detail::change_feed(*link_, "createFeed", detail::feed_fields(name, further), options);
}

Result<FeedInfo> Client::get_feed(std::string_view name, const CallOptions& options) const {
    const auto result = detail::administer(*link_, "getFeed", detail::feed_fields(name), options);
    KVSTORE_CHECK(result);
    return detail::feed_info_of(*result);
}

Result<std::vector<FeedInfo>> Client::list_feeds(const CallOptions& options) const {
    const auto result = detail::administer(*link_, "listFeeds", "{}", options);
    KVSTORE_CHECK(result);
    const auto objects = detail::json_parts(detail::json_member(*result, "feeds"));
    if (!objects) {
        return detail::malformed_feed();
    }
    std::vector<FeedInfo> feeds;
    for (const std::string_view object : *objects) {
        auto feed = detail::feed_info_of(object);
        KVSTORE_CHECK(feed);
        feeds.push_back(*std::move(feed));
    }
    return feeds;
}

Status Client::pause_feed(std::string_view name, const CallOptions& options) const {
    return detail::change_feed(*link_, "pauseFeed", detail::feed_fields(name), options);
}

Status Client::resume_feed(std::string_view name, const CallOptions& options) const {
    return detail::change_feed(*link_, "resumeFeed", detail::feed_fields(name), options);
}

Status Client::skip_feed(std::string_view name, const CallOptions& options) const {
    return detail::change_feed(*link_, "skipFeed", detail::feed_fields(name), options);
}

Status Client::reset_feed(std::string_view name, const CallOptions& options) const {
    return detail::change_feed(*link_, "resetFeed", detail::feed_fields(name), options);
}

Status Client::drop_feed(std::string_view name, const CallOptions& options) const {
    return detail::change_feed(*link_, "dropFeed", detail::feed_fields(name), options);
}

}  // namespace kvstore
