// hot-keys, big-keys and slow-requests.
#include <algorithm>
#include <array>
#include <charconv>
#include <functional>
#include <string>
#include <utility>

#include "cli/admin/commands.h"
#include "cli/admin/response.h"
#include "cli/terminal/shown_text.h"
#include "cli/terminal/text_table.h"

namespace kvstore::cli {
namespace {

namespace json = boost::json;

constexpr std::size_t kBigKeysMax = 20;

std::string decimal_text(const json::object& from, std::string_view name, double divisor = 1) {
    const double number = amount_of(from, name) / divisor;
    std::array<char, 64> text{};
    const auto end =
        std::to_chars(text.data(), text.data() + text.size(), number, std::chars_format::fixed, 1);
    return end.ec == std::errc() ? std::string(text.data(), end.ptr) : "-";
}

std::string activity_key_text(const json::object& item) {
    if (const std::optional<Bytes> key = bytes_of(item, "key")) {
        return shown_text(*key) + (truth_of(item, "truncated") ? "..." : "");
    }
    return item.contains("shard") ? "(hidden, in shard " + text_of(item, "shard") + ")" : "-";
}

std::string missing_nodes_text(const json::object& response) {
    const std::vector<std::string> names = texts_of(response, "missing");
    return names.empty() ? "" : "no data from " + joined(names, ", ") + "\n";
}

std::string hot_keys_text(const json::object& response) {
    TextTable table({"PERCENT", "READS/S", "WRITES/S", "KEYSPACE", "KEY"});
    const auto keys = items_of(response, "keys");
    for (const json::object* const key : keys) {
        table.add({decimal_text(*key, "percent"),
                   decimal_text(*key, "reads_per_second"),
                   decimal_text(*key, "writes_per_second"),
                   text_of(*key, "keyspace"),
                   activity_key_text(*key)});
    }
    return (keys.empty() ? "no key has 1% of the requests or more\n" : table.text()) +
           missing_nodes_text(response);
}

std::string slow_requests_text(const json::object& response) {
    TextTable table({"TIME", "MS", "NODE", "USER", "OPERATION", "KEYSPACE", "KEY"});
    const auto requests = items_of(response, "requests");
    for (const json::object* const request : requests) {
        const bool is_alone = number_of(*request, "pipelined") <= 1;
        table.add({utc_text(number_of(*request, "at_ms")),
                   decimal_text(*request, "duration_us", 1000),
                   text_of(*request, "node"),
                   or_dash(text_of(*request, "user")),
                   text_of(*request, "operation") +
                       (is_alone ? "" : " (one of " + text_of(*request, "pipelined") + ")"),
                   text_of(*request, "keyspace"),
                   activity_key_text(*request)});
    }
    return (requests.empty() ? "no request took 50 ms or more\n" : table.text()) +
           missing_nodes_text(response);
}

// Without a chosen keyspace it covers all.
template <ResponseText Text>
CommandTask run_activity(ClientSession* session) {
    Target target(session->command == "hot-keys" ? "/v1/activity/hot" : "/v1/activity/slow");
    const std::string& keyspace = session->api.options().keyspace;
    if (keyspace != "default" || session->arguments.has("keyspace")) {
        target.add("keyspace", keyspace);
    }
    if (const auto window = session->arguments.value("window")) {
        target.add("window", *window);
    }
    return print_response(session, session->api.call_json({.target = target.text()}), Text);
}

void add_largest(const json::object& page, std::string_view name, json::object& summary) {
    json::array& largest = summary[name].as_array();
    for (const json::object* const key : items_of(page, name)) {
        largest.push_back(*key);
    }
    std::ranges::sort(largest, std::greater(), [](const json::value& key) {
        return number_of(key.as_object(), "size");
    });
    largest.resize(std::min(largest.size(), kBigKeysMax));
}

std::string big_keys_text(const json::object& summary) {
    TextTable table({"TYPE", "SIZE", "KEY"});
    for (const auto& [name, unit] :
         {std::pair("strings", " bytes"), std::pair("collections", " elements")}) {
        for (const json::object* const key : items_of(summary, name)) {
            table.add(
                {text_of(*key, "type"), text_of(*key, "size") + unit, activity_key_text(*key)});
        }
    }
    return (number_of(summary, "count") > 0 ? table.text() : "") + text_of(summary, "count") +
           " keys; names and string values have " + text_of(summary, "bytes") + " bytes\n";
}

CommandTask run_big_keys(ClientSession* session) {
    json::object summary{
        {"count", 0}, {"bytes", 0}, {"strings", json::array()}, {"collections", json::array()}};
    for (std::optional<Bytes> cursor = ""; cursor;) {
        Target target = session->api.target("/v1/browse/summary");
        target.add("prefix", session->arguments.value("prefix").value_or(""))
            .add("cursor", *cursor);
        KVSTORE_CO_TRY(const json::object page, co_await session->api.read(target));
        for (const char* const name : {"count", "bytes"}) {
            summary[name] = number_of(summary, name) + number_of(page, name);
        }
        add_largest(page, "strings", summary);
        add_largest(page, "collections", summary);
        cursor = bytes_of(page, "cursor");
    }
    co_return print_text_or_json(*session, summary, big_keys_text(summary));
}

}  // namespace

Commands activity_commands() {
    return {
        {.words = "hot-keys",
         .group = CommandGroup::kDiagnostics,
         .summary = "Show the keys with the most requests",
         .flags = {{"window", "TIME", "how far to look back, at most 1h [30s]"}},
         .description =
             "Shows the keys that get at least 1% of the requests, estimated from samples "
             "of all nodes. It covers all keyspaces unless you choose one.",
         .examples = {{"Look at the last five minutes.", "kvstore hot-keys --window 5m"}},
         .handler = with_client<run_activity<hot_keys_text>>()},
        {.words = "big-keys",
         .group = CommandGroup::kDiagnostics,
         .summary = "Find the largest keys",
         .flags = {{"prefix", "PREFIX", "only keys with this prefix"}, kConsistencyFlag},
         .description = "Reads all keys of a keyspace in steps. Shows the 20 largest strings, and "
                        "the 20 collections with the most elements.",
         .examples = {{"Find the largest carts.", "kvstore big-keys --prefix cart:"}},
         .handler = with_client<run_big_keys>()},
        {.words = "slow-requests",
         .group = CommandGroup::kDiagnostics,
         .summary = "Show recent slow requests",
         .flags = {{"window", "TIME", "how far to look back, at most 1h [all that are kept]"}},
         .description =
             "Shows the newest 100 requests that took 50 ms or more, on all nodes and in "
             "all protocols. It covers all keyspaces unless you choose one.",
         .examples = {{"Look at the last ten minutes.", "kvstore slow-requests --window 10m"}},
         .handler = with_client<run_activity<slow_requests_text>>()},
    };
}

}  // namespace kvstore::cli
