// table and index.
#include <algorithm>
#include <chrono>
#include <utility>

#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>
#include <boost/json/stream_parser.hpp>

#include "base/text/ascii.h"
#include "base/time_text.h"
#include "cli/admin/operation_command.h"
#include "cli/client/security_calls.h"
#include "cli/tables/commands.h"
#include "cli/terminal/input.h"
#include "cli/terminal/output.h"
#include "cli/terminal/progress_bar.h"
#include "cli/terminal/shown_text.h"
#include "cli/terminal/text_table.h"
#include "http/json.h"
#include "http/url.h"
#include "query/paths/path_text.h"
#include "query/schema.h"

namespace kvstore::cli {
namespace {

namespace json = boost::json;

constexpr ClientTraits kChangeTraits{.timeout = std::chrono::seconds(30)};
constexpr FlagSpec kSchemaFlag{"schema", "FILE", "a JSON Schema; - reads stdin"};
constexpr FlagSpec kJsonFlag{"json", "", "same as -o json"};

// `path` follows the table's own.
JsonAnswer call_table(ClientSession& session,
                      http::Method method,
                      const std::string& path,
                      const std::optional<json::object>& body = std::nullopt) {
    Target target("/v1/tables/" + http::percent_encode(session.word(0)) + path);
    target.add("keyspace", session.api.options().keyspace);
    const RetryOptions retry{.kind = method == http::Method::kDelete
                                         ? RequestKind::kWrite
                                         : RequestKind::kIdempotentWrite};
    return session.api.call_json(
        {.method = method, .target = target.text(), .body = body ? json::serialize(*body) : ""},
        retry);
}

std::string index_path(const ClientSession& session) {
    return "/indexes/" + http::percent_encode(session.word(1));
}

// "line 3, column 7: ", where the text stops being JSON. Empty: it is JSON.
std::string place_of_syntax_error(std::string_view text) {
    json::stream_parser parser;
    boost::system::error_code error;
    const std::string_view before = text.substr(0, parser.write(text, error));
    if (!error && parser.done()) {
        return "";
    }
    return "line " + std::to_string(std::ranges::count(before, '\n') + 1) + ", column " +
           std::to_string(before.size() - before.rfind('\n')) + ": ";
}

// Adds the member `schema`, if the flag names a file.
Status add_schema(const Arguments& arguments, json::object& body) {
    const std::optional<std::string> path = arguments.value("schema");
    if (!path) {
        return {};
    }
    KVSTORE_TRY(LineReader lines, LineReader::open(*path));
    std::string text;
    while (text.size() <= query::kSchemaBytesMax) {
        KVSTORE_TRY(std::optional<std::string> line, lines.next());
        if (!line) {
            break;
        }
        text += line->substr(0, line->find_last_not_of('\r') + 1) + '\n';
    }
    if (const Status valid = query::Schema::compile(text).status(); !valid.ok()) {
        const std::string place =
            text.size() <= query::kSchemaBytesMax ? place_of_syntax_error(text) : "";
        return usage_error(
            *path + ": " + place + std::string(valid.message()) +
            (place.empty() ? "" : "; JSON has no comments and no comma before a closing bracket"));
    }
    body["schema"] = text;
    return {};
}

std::string count_text(const json::object& from, std::string_view name) {
    return with_thousands(static_cast<std::uint64_t>(number_of(from, name)));
}

void show_progress(std::string_view text) {
    if (is_error_terminal()) {
        write_progress(text);
    }
}

// ---- checks ----

// Prints the keys that fail as it finds them. `page` is the first response, if there is one yet.
// Returns: how many they are.
async::Task<Result<std::uint64_t>> check_all_keys(ClientSession* session,
                                                  json::object body,
                                                  std::optional<json::object> page) {
    json::object sums{{"checked", 0}, {"repacked", 0}};
    std::uint64_t failed = 0;
    for (;; page.reset()) {
        if (!page) {
            KVSTORE_CO_TRY(page,
                           co_await call_table(*session, http::Method::kPost, "/check", body));
        }
        show_progress("");
        for (const json::object* const problem : items_of(*page, "problems")) {
            ++failed;
            print_text_or_json(*session,
                               *problem,
                               shown_text(bytes_of(*problem, "key").value_or("")) + ": " +
                                   text_of(*problem, "problem") + "\n");
        }
        for (auto& sum : sums) {
            sum.value() = sum.value().as_int64() + number_of(*page, sum.key());
        }
        if (!page->contains("cursor")) {
            break;
        }
        body["cursor"] = page->at("cursor");
        show_progress("checked " + count_text(sums, "checked") + " keys");
    }
    const bool has_repacked = number_of(sums, "repacked") > 0;
    write_error("keys checked: " + count_text(sums, "checked") +
                "; with a problem: " + with_thousands(failed) +
                (has_repacked ? "; large hashes repacked: " + count_text(sums, "repacked") : "") +
                "\n");
    co_return failed;
}

CommandTask check_table(ClientSession* session) {
    json::object body;
    if (const Status read = add_schema(session->arguments, body); !read.ok()) {
        co_return report_usage(*session, read.message());
    }
    KVSTORE_CO_TRY(const std::uint64_t failed,
                   co_await check_all_keys(session, body, std::nullopt));
    co_return failed == 0 ? ExitCode::kOk : ExitCode::kConflict;
}

// ---- tables ----

std::string table_prefix_text(const json::object& table) {
    const Bytes prefix = bytes_of(table, "prefix").value_or("");
    const std::string delimiter = bytes_of(table, "delimiter").value_or("");
    return (prefix.empty() ? "(all keys)" : shown_text(prefix)) +
           (delimiter.empty() ? "" : " (without a further " + query::in_quotes(delimiter) + ")");
}

std::string state_text(const json::object& index) {
    if (text_of(index, "state") != "building" || !index.contains("shards")) {
        return text_of(index, "state");
    }
    return "building: " + text_of(index, "shards_ready") + " of " + text_of(index, "shards") +
           " shards ready, " + count_text(index, "keys_built") + " keys done in the others";
}

// Unlike texts_of(), it adds no quotes.
std::vector<std::string> paths_of(const json::object& index) {
    std::vector<std::string> paths;
    if (const json::value* const list = index.if_contains("fields");
        list != nullptr && list->is_array()) {
        for (const json::value& path : list->as_array()) {
            paths.emplace_back(path.is_string() ? path.as_string() : "");
        }
    }
    return paths;
}

// As one word of a shell, for `index create`.
std::string fields_word(const json::object& index) {
    std::string list = joined(paths_of(index), ",");
    if (list.find_first_of(R"( !"#$&'()*;<>?[\]^`{|}~)") == std::string::npos) {
        return list;
    }
    return single_quoted(list);
}

std::string indexes_text(const std::vector<const json::object*>& indexes) {
    TextTable table({"TABLE", "INDEX", "FIELDS", "STATE"});
    for (const json::object* const index : indexes) {
        table.add({text_of(*index, "table"),
                   text_of(*index, "name"),
                   fields_word(*index),
                   state_text(*index)});
    }
    return indexes.empty()
               ? "there are no indexes; `kvstore index create TABLE NAME FIELDS` creates one\n"
               : table.text();
}

std::string schema_text(const json::object& response) {
    const std::string text = bytes_of(response, "schema_text").value_or("");
    return text.empty() || text.ends_with('\n') ? text : text + '\n';
}

std::string table_text(const json::object& table) {
    return "table   " + text_of(table, "name") + "\nprefix  " + table_prefix_text(table) +
           "\nschema  " + (table.contains("schema") ? "\n" + schema_text(table) : "none\n") + "\n" +
           indexes_text(items_of(table, "indexes"));
}

JsonAnswer read_tables(ClientSession& session, bool has_states) {
    Target target("/v1/tables");
    target.add("keyspace", session.api.options().keyspace)
        .add("states", has_states ? "true" : "false");
    return session.api.call_json({.target = target.text()});
}

CommandTask list_tables(ClientSession* session) {
    KVSTORE_CO_TRY(const json::object response,
                   co_await read_tables(*session, /*has_states=*/false));
    const auto tables = items_of(response, "tables");
    TextTable list({"NAME", "PREFIX", "SCHEMA", "INDEXES"});
    for (const json::object* const table : tables) {
        list.add({text_of(*table, "name"),
                  table_prefix_text(*table),
                  table->contains("schema") ? "yes" : "no",
                  std::to_string(items_of(*table, "indexes").size())});
    }
    co_return print_text_or_json(
        *session,
        response,
        tables.empty()
            ? "there are no tables; `kvstore table create NAME --prefix PREFIX` creates one\n"
            : list.text());
}

CommandTask create_table(ClientSession* session) {
    json::object body{{"all", session->arguments.has("all")}};
    if (const auto prefix = session->arguments.value("prefix")) {
        if (prefix->ends_with('*')) {
            co_return report_usage(*session,
                                   "--prefix is the start of the keys; leave out the star");
        }
        http::put_bytes(body, "prefix", *prefix);
    }
    if (const auto delimiter = session->arguments.value("delimiter")) {
        http::put_bytes(body, "delimiter", *delimiter);
    }
    if (const Status read = add_schema(session->arguments, body); !read.ok()) {
        co_return report_usage(*session, read.message());
    }
    KVSTORE_CO_TRY(json::object table, co_await call_table(*session, http::Method::kPut, "", body));
    const json::object check = object_of(table, "check");
    table.erase("check");
    print_text_or_json(*session,
                       table,
                       "created table " + text_of(table, "name") + " with the prefix " +
                           table_prefix_text(table) + "\n");
    if (!check.empty()) {
        const Result<std::uint64_t> failed = co_await check_all_keys(session, {}, check);
        KVSTORE_CO_TRY_OK(failed.status());
    }
    co_return ExitCode::kOk;
}

CommandTask infer_schema(ClientSession* session) {
    KVSTORE_CO_TRY(json::object page, co_await call_table(*session, http::Method::kGet, "/infer"));
    while (page.contains("cursor")) {
        show_progress("read " + count_text(page, "samples") + " values");
        const json::object body{{"cursor", page.at("cursor")}};
        KVSTORE_CO_TRY(page, co_await call_table(*session, http::Method::kPost, "/infer", body));
    }
    show_progress("");
    for (const std::string& warning : texts_of(page, "warnings")) {
        write_error("kvstore table infer: warning: " + terminal_text(warning) + '\n');
    }
    co_return print_text_or_json(*session, page, schema_text(page));
}

CommandTask change_table(ClientSession* session) {
    const Arguments& arguments = session->arguments;
    json::object body;
    if (arguments.has("schema") == arguments.has("no-schema")) {
        co_return report_usage(*session, "give either --schema or --no-schema");
    }
    if (const Status read = add_schema(arguments, body); !read.ok()) {
        co_return report_usage(*session, read.message());
    }
    if (arguments.has("schema") && !arguments.has("no-check")) {
        KVSTORE_CO_TRY(const std::uint64_t failed,
                       co_await check_all_keys(session, body, std::nullopt));
        if (failed > 0) {
            write_error(
                "kvstore table change: the schema was not changed; correct these keys, or accept "
                "them with --no-check\n");
            co_return ExitCode::kConflict;
        }
    }
    body[arguments.has("schema") ? "no_check" : "no_schema"] = true;
    KVSTORE_CO_TRY(const json::object table,
                   co_await call_table(*session, http::Method::kPatch, "", body));
    co_return print_text_or_json(*session, table, "OK\n");
}

// ---- indexes ----

// An index of a misspelled field is no error, so it looks at some rows, if it may.
async::Task<void> warn_of_missing_fields(ClientSession* session, std::vector<std::string> paths) {
    json::array fields;
    for (const std::string& path : paths) {
        if (const auto names = query::parse_path(path); names.ok()) {
            fields.push_back(json::object{{"field", json::array(names->begin(), names->end())}});
        }
    }
    const json::object body{{"table", session->word(0)}, {"select", fields}, {"limit", 1000}};
    const RetryOptions retry{.kind = RequestKind::kRead};
    const Result<json::object> page =
        co_await session->api.call_json(session->api.post_request("/v1/query", body), retry);
    for (const std::string& warning : texts_of(page.ok() ? *page : json::object(), "warnings")) {
        write_error("kvstore index create: warning: " + terminal_text(warning) + '\n');
    }
}

// Paths with commas between them, or a list in JSON as the HTTP API takes it.
json::array index_fields(const std::string& word) {
    boost::system::error_code error;
    if (const json::value list = json::parse(word, error); list.is_array()) {
        return list.as_array();
    }
    const std::vector<std::string_view> paths = query::split_paths(word);
    json::array fields(paths.begin(), paths.end());
    return fields;
}

CommandTask create_index(ClientSession* session) {
    constexpr Duration kPause = std::chrono::milliseconds(100);
    const json::object body{{"fields", index_fields(session->word(2))}};
    KVSTORE_CO_TRY(json::object index,
                   co_await call_table(*session, http::Method::kPut, index_path(*session), body));
    co_await warn_of_missing_fields(session, paths_of(index));
    while (session->arguments.has("wait") && text_of(index, "state") != "ready") {
        show_progress(state_text(index));
        co_await session->api.pause_until(session->env.clock.now() + kPause);
        KVSTORE_CO_TRY(index,
                       co_await call_table(*session, http::Method::kGet, index_path(*session)));
    }
    show_progress("");
    const bool is_ready = text_of(index, "state") == "ready";
    co_return print_text_or_json(
        *session,
        index,
        "index " + text_of(index, "name") +
            (is_ready ? " is ready\n"
                      : " is being built; `kvstore index list` shows its progress\n"));
}

CommandTask list_indexes(ClientSession* session) {
    json::object response;
    if (session->arguments.words().empty()) {
        KVSTORE_CO_TRY(response, co_await read_tables(*session, /*has_states=*/true));
    } else {
        KVSTORE_CO_TRY(const json::object table,
                       co_await call_table(*session, http::Method::kGet, ""));
        response["tables"].emplace_array().push_back(table);
    }
    std::vector<const json::object*> indexes;
    json::array list;
    for (const json::object* const table : items_of(response, "tables")) {
        for (const json::object* const index : items_of(*table, "indexes")) {
            indexes.push_back(index);
            list.push_back(*index);
        }
    }
    co_return print_text_or_json(*session, {{"indexes", std::move(list)}}, indexes_text(indexes));
}

CommandTask drop_index(ClientSession* session) {
    return print_response(
        session, call_table(*session, http::Method::kDelete, index_path(*session)), default_text);
}

// ---- pins ----

std::string pins_text(const json::object& response) {
    TextTable table({"ID", "KEYSPACE", "OWNER", "EXPIRES"});
    const auto pins = items_of(response, "pins");
    for (const json::object* const pin : pins) {
        table.add({text_of(*pin, "id"),
                   text_of(*pin, "keyspace"),
                   text_of(*pin, "owner").empty() ? "-" : shown_text(text_of(*pin, "owner")),
                   format_time(static_cast<std::uint64_t>(number_of(*pin, "expires_at_ms")))});
    }
    return pins.empty() ? "there are no pins\n" : table.text();
}

Commands pin_commands() {
    return {
        {.words = "pin",
         .group = CommandGroup::kKeyspaces,
         .summary = "Show and release the snapshots that batch jobs keep",
         .description = "A pin keeps the history of a snapshot, for a job such as one of Spark."},
        operation_command("listPins", with_operation<pins_text>()),
        operation_command("dropPin", with_operation<default_text>()),
    };
}

Commands index_commands() {
    return {
        {.words = "index",
         .group = CommandGroup::kKeyspaces,
         .summary = "Make queries fast with secondary indexes",
         .description =
             "An index is written together with its records, so it is never stale. It serves "
             "tests of its first fields, a range of the next one, and their order."},
        {.words = "index create",
         .summary = "Create an index",
         .arguments = "TABLE NAME FIELDS",
         .flags = {{"wait", "", "return only when the index is built"}, kJsonFlag},
         .description =
             "FIELDS are 1 to 4 paths with commas between them. A name that has a dot or a comma "
             "must be in double quotes, as in SQL. The index is built while writes go on. Queries "
             "scan the table until then.",
         .examples = {{"Find orders by their status, the newest first.",
                       "kvstore index create orders by_status status,created_at --wait"},
                      {"Index names with a blank and with a dot.",
                       R"(kvstore index create movies by_genre 'Major Genre,"U.S. Gross"')"}},
         .handler = with_client<create_index, kChangeTraits>()},
        {.words = "index list",
         .summary = "List the indexes, and how far they are built",
         .arguments = "[TABLE]",
         .flags = {kJsonFlag},
         .description = "Lists the indexes of one table, or of the keyspace.",
         .examples = {{"List the indexes of a table.", "kvstore index list orders"}},
         .handler = with_client<list_indexes>()},
        {.words = "index drop",
         .summary = "Remove an index",
         .arguments = "TABLE NAME",
         .flags = {kJsonFlag},
         .description =
             "Queries stop using the index at once. Its entries are removed in the background.",
         .examples = {{"Remove an index.", "kvstore index drop orders by_status"}},
         .handler = with_client<drop_index, kChangeTraits>()},
    };
}

}  // namespace

Commands table_commands() {
    const Commands tables{
        {.words = "table",
         .group = CommandGroup::kKeyspaces,
         .summary = "Name a key prefix, and give it a schema",
         .description =
             "A table is a name for the keys with one prefix, whose values are JSON objects or "
             "hashes. Every protocol can still read and write them."},
        {.words = "table create",
         .summary = "Create a table",
         .arguments = "NAME",
         .flags = {{"prefix", "PREFIX", "the prefix of its keys [NAME and a colon]"},
                   {"all", "", "it has all keys of the keyspace"},
                   {"delimiter", "TEXT", "leave out keys that have TEXT after the prefix"},
                   kSchemaFlag,
                   kJsonFlag},
         .description =
             "The schema holds for later writes. Keys that exist are checked, and listed if "
             "they do not match it, but they stay.",
         .examples = {{"Create a table of the keys order:1, order:2 and so on.",
                       "kvstore table create orders --prefix order: --schema order.json"},
                      {"Create a table that has user:42, but not user:42:roles.",
                       "kvstore table create user --delimiter :"}},
         .handler = with_client<create_table, kChangeTraits>()},
        {.words = "table list",
         .summary = "List the tables",
         .flags = {kJsonFlag},
         .description = "Lists the tables of the keyspace in which you may read or write a key.",
         .examples = {{"List the tables of a keyspace.", "kvstore table list --keyspace shop"}},
         .handler = with_client<list_tables>()},
        operation_command("getTable", with_operation<table_text>()),
        {.words = "table infer",
         .summary = "Propose a schema that fits all values",
         .arguments = "NAME",
         .flags = {kJsonFlag},
         .description =
             "Reads all keys of the table, and prints a schema with the types that it found. "
             "It warns of keys that fit no schema.",
         .examples = {{"Write a schema to a file.", "kvstore table infer orders > order.json"}},
         .handler = with_client<infer_schema, kChangeTraits>()},
        {.words = "table check",
         .summary = "List the keys that do not match the schema",
         .arguments = "NAME",
         .flags = {kSchemaFlag, kJsonFlag},
         .description =
             "Reads all keys of the table. With --schema it checks that schema, and changes "
             "nothing. It exits with an error if a key does not match.",
         .examples = {{"Try a new schema.", "kvstore table check orders --schema order.json"}},
         .handler = with_client<check_table, kChangeTraits>()},
        {.words = "table change",
         .summary = "Replace or remove the schema",
         .arguments = "NAME",
         .flags = {kSchemaFlag,
                   {"no-schema", "", "remove the schema"},
                   {"no-check", "", "accept keys that do not match the new schema"},
                   kJsonFlag},
         .description =
             "Checks all keys first, and changes the schema only if they match the new one.",
         .examples = {{"Enforce a schema.", "kvstore table change orders --schema order.json"}},
         .handler = with_client<change_table, kChangeTraits>()},
        operation_command("dropTable", with_operation<default_text, kChangeTraits>()),
    };
    return concatenate({tables, index_commands(), pin_commands()});
}

}  // namespace kvstore::cli
