// feed, site and link. The table of operations gives their flags, and most of their subcommands.
#include <algorithm>
#include <utility>

#include "base/parse.h"
#include "base/time_text.h"
#include "cli/admin/commands.h"
#include "cli/admin/operation_command.h"
#include "cli/terminal/shown_text.h"
#include "cli/terminal/text_table.h"

namespace kvstore::cli {
namespace {

namespace json = boost::json;

// These wait for another site.
constexpr ClientTraits kRemoteTraits{.timeout = std::chrono::seconds(60)};

std::string lag_text(const json::object& from) {
    const double seconds = amount_of(from, "lag_seconds");
    return seconds < 1 ? "0s"
                       : format_duration(std::chrono::seconds(static_cast<std::int64_t>(seconds)));
}

std::string prefix_text(const json::object& from) {
    const std::optional<Bytes> prefix = bytes_of(from, "prefix");
    return prefix == "" ? "*" : or_dash(shown_text(prefix.value_or("")));
}

std::string errors_text(const std::vector<const json::object*>& items) {
    std::string text;
    for (const json::object* const item : items) {
        if (item->contains("last_error")) {
            text += text_of(*item, "name") + ": " + text_of(*item, "last_error") + "\n";
        }
    }
    return text.empty() ? text : "\n" + text;
}

std::string details_text(const json::object& response) {
    json::object shown;
    for (const auto& member : response) {
        const std::string_view name = member.key();
        if (name == "lag_seconds") {
            shown["lag"] = lag_text(response);
        } else if (name == "old_secret_ends_at_ms") {
            shown["old_secret_ends"] =
                format_time(static_cast<std::uint64_t>(number_of(response, name)));
        } else if (name == "held_bytes" || name == "hold_bytes" || name == "rate" ||
                   name.ends_with("max_body")) {
            shown[name] = size_of(response, name);
        } else {
            shown[name] = member.value();
        }
    }
    return default_text(shown);
}

std::string feeds_text(const json::object& response) {
    const auto feeds = items_of(response, "feeds");
    TextTable table({"NAME", "STATE", "KEYSPACE", "PREFIX", "LAG", "HOLD", "HELD", "WEBHOOK"});
    for (const json::object* const feed : feeds) {
        table.add({text_of(*feed, "name"),
                   text_of(*feed, "state"),
                   text_of(*feed, "keyspace"),
                   prefix_text(*feed),
                   lag_text(*feed),
                   text_of(*feed, "hold"),
                   size_of(*feed, "held_bytes"),
                   or_dash(text_of(*feed, "webhook_host"))});
    }
    return feeds.empty() ? "there are no feeds; `kvstore feed create NAME` creates one\n"
                         : table.text() + errors_text(feeds);
}

std::string links_text(const json::object& response) {
    const auto links = items_of(response, "links");
    TextTable table({"NAME", "STATE", "SITE", "DIRECTION", "KEYSPACE", "PREFIX", "LAG", "CONTACT"});
    for (const json::object* const link : links) {
        table.add(
            {text_of(*link, "name"),
             text_of(*link, "state"),
             text_of(*link, "site"),
             text_of(*link, "direction"),
             text_of(*link, "keyspace"),
             prefix_text(*link),
             lag_text(*link),
             format_duration(std::chrono::seconds(number_of(*link, "last_contact_seconds")))});
    }
    return links.empty() ? "there are no links; `kvstore link create NAME` creates one\n"
                         : table.text() + errors_text(links);
}

Result<http::ClientRequest> request_of(const ClientSession& session, std::string_view operation) {
    return operation_request(
        *admin::find_operation(operation), session.arguments, session.api.options().keyspace);
}

CommandTask wait_for_link(ClientSession* session) {
    session->command = "link wait";  // Its timeout has another flag than that of other commands.
    auto request = request_of(*session, "waitForLink");
    if (!request.ok()) {
        co_return report_usage(*session, request.status().message());
    }
    const Duration wait =
        parse_duration(session->arguments.value("timeout").value_or("30s")).value_or(Duration());
    const RetryOptions retry{.kind = RequestKind::kIdempotentWrite,
                             .timeout = std::min<Duration>(wait, std::chrono::hours(1)) +
                                        session->api.options().timeout};
    co_return co_await print_response(
        session, session->api.call_json(*std::move(request), retry), default_text);
}

// Follows `cursor` to the last page. Returns: the first page, with the array `list` of all.
async::Task<Result<json::object>> read_pages(ClientSession* session,
                                             std::string operation,
                                             std::string list) {
    constexpr std::size_t kItemsMax = 100'000;
    KVSTORE_CO_TRY(const http::ClientRequest first, request_of(*session, operation));
    json::object all{{list, json::array()}};
    std::int64_t compared = 0;
    std::optional<Bytes> cursor = session->arguments.value("cursor");
    do {
        http::ClientRequest request = first;
        request.target = Target(first.target.substr(0, first.target.find('?')))
                             .add("cursor", cursor.value_or(""))
                             .text();
        const RetryOptions retry{.kind = RequestKind::kRead};
        KVSTORE_CO_TRY(const json::object page,
                       co_await session->api.call_json(std::move(request), retry));
        for (const json::object* const item : items_of(page, list)) {
            all[list].as_array().push_back(*item);
        }
        if (page.contains("compared")) {
            all["compared"] = compared += number_of(page, "compared");
        }
        for (const char* const name : {"keys_only", "missing"}) {
            if (const json::value* const member = page.if_contains(name)) {
                all.emplace(name, *member);
            }
        }
        cursor = bytes_of(page, "cursor");
    } while (cursor && all[list].as_array().size() < kItemsMax);
    if (cursor) {
        all["cursor"] = *cursor;
    }
    co_return all;
}

std::string more_text(const json::object& pages) {
    return pages.contains("cursor")
               ? "there are more; continue with --cursor=" + text_of(pages, "cursor") + "\n"
               : "";
}

// What `link verify` has found besides keys, or has not compared. Empty: nothing.
std::string missing_text(const json::object& result) {
    std::string text;
    for (const json::object* const item : items_of(result, "missing")) {
        const std::string name = shown_text(text_of(*item, "name"));
        std::string kind = text_of(*item, "kind");
        std::ranges::replace(kind, '-', ' ');
        text += "site " + text_of(*item, "site");
        if (kind != "keyspace") {
            text += truth_of(*item, "differs") ? " has another definition of the " : " lacks the ";
            text.append(kind).append(" '").append(name) += "'\n";
        } else if (name.empty()) {
            text +=
                " lacks the keys of keyspaces that have no link, and that you or the link's "
                "API key may not see\n";
        } else {
            text += " lacks the keys of the keyspace '" + name + "', which has no link\n";
        }
    }
    if (truth_of(result, "keys_only")) {
        text +=
            "expiry dates, functions, tables and other keyspaces were not compared, because a "
            "site is below cluster version 4\n";
    }
    return text;
}

std::string counts_text(std::size_t different_count, std::size_t trimming_count) {
    std::string text;
    if (different_count > 0) {
        text += "keys that differ: " + std::to_string(different_count) +
                ". Writes that are still crossing count too; run `kvstore link wait` first\n";
    }
    if (trimming_count > 0) {
        text += "keys that could not be compared: " + std::to_string(trimming_count) +
                ". The pages of a large trim are still being deleted; let the link run, and verify "
                "again\n";
    }
    return text;
}

CommandTask verify_link(ClientSession* session) {
    KVSTORE_CO_TRY(const json::object result,
                   co_await read_pages(session, "verifyLink", "differences"));
    const auto differences = items_of(result, "differences");
    TextTable table({"KEY", "DIFFERENCE"});
    std::size_t trimming_count = 0;
    for (const json::object* const item : differences) {
        table.add({shown_text(bytes_of(*item, "key").value_or("")), text_of(*item, "difference")});
        trimming_count += text_of(*item, "difference") == "trimming" ? 1U : 0U;
    }
    const std::string missing = missing_text(result);
    const std::string equal =
        missing.empty() ? "both sites are equal" : "the linked keys are equal";
    const ExitCode printed = print_text_or_json(
        *session,
        result,
        differences.empty()
            ? equal + "; keys compared: " + text_of(result, "compared") + "\n" + missing
            : table.text() + more_text(result) + missing +
                  counts_text(differences.size() - trimming_count, trimming_count));
    co_return differences.empty() ? printed : ExitCode::kConflict;
}

CommandTask list_conflicts(ClientSession* session) {
    KVSTORE_CO_TRY(const json::object result,
                   co_await read_pages(session, "listLinkConflicts", "conflicts"));
    const auto conflicts = items_of(result, "conflicts");
    const auto write_text = [](const json::object& write) {
        return text_of(write, "type") + " by " + text_of(write, "site") + " at " +
               format_time(static_cast<std::uint64_t>(number_of(write, "time_ms")));
    };
    TextTable table({"KEY", "WINNER", "LOCAL", "REMOTE", "LOCAL-REVISION", "COUNT"});
    for (const json::object* const item : conflicts) {
        table.add({shown_text(bytes_of(*item, "key").value_or("")),
                   text_of(*item, "winner"),
                   write_text(object_of(*item, "local")),
                   write_text(object_of(*item, "remote")),
                   text_of(*item, "local_revision"),
                   text_of(*item, "count")});
    }
    co_return print_text_or_json(
        *session,
        result,
        conflicts.empty() ? "this site has no conflicts\n" : table.text() + more_text(result));
}

}  // namespace

Commands feed_commands() {
    Commands commands{
        {.words = "feed",
         .group = CommandGroup::kKeys,
         .summary = "Deliver every change of a prefix to a reader or a webhook",
         .description = "A feed delivers a first copy of a prefix, and then every change at least "
                        "once, in order for each key. The cluster stores its position, and keeps "
                        "its unread changes for a limited time."},
        operation_command("listFeeds", with_operation<feeds_text>())};
    for (const char* const name :
         {"createFeed", "getFeed", "pauseFeed", "resumeFeed", "resetFeed"}) {
        commands.push_back(operation_command(name, with_operation<details_text>()));
    }
    return commands;
}

Commands link_commands() {
    Command conflicts = operation_command("listLinkConflicts", with_client<list_conflicts>());
    std::erase_if(conflicts.flags, [](const FlagSpec& flag) { return flag.name == "limit"; });
    Commands commands{
        {.words = "site",
         .group = CommandGroup::kCluster,
         .summary = "Name this cluster among linked sites",
         .description = "Each cluster needs its own site name before it can be linked."},
        {.words = "link",
         .group = CommandGroup::kCluster,
         .summary = "Copy a prefix between regions or to edge nodes",
         .description =
             "A link copies a prefix between two clusters, one way or both. Writes never "
             "wait for the other site. If two sites write a key concurrently, the later "
             "write wins and the conflict is recorded."},
        operation_command("listLinks", with_operation<links_text>()),
        operation_command("createLink", with_operation<details_text, kRemoteTraits>()),
        operation_command("dropLink", with_operation<details_text, kRemoteTraits>()),
        operation_command("waitForLink", with_client<wait_for_link>()),
        operation_command("verifyLink", with_client<verify_link, kRemoteTraits>()),
        conflicts};
    for (const char* const name : {"getLink", "pauseLink", "resumeLink", "rejoinLink"}) {
        commands.push_back(operation_command(name, with_operation<details_text>()));
    }
    return commands;
}

}  // namespace kvstore::cli
