// query.
#include <chrono>
#include <utility>

#include <boost/json/serialize.hpp>

#include "base/json_escape.h"
#include "cli/client/client_command.h"
#include "cli/client/time_flag.h"
#include "cli/tables/commands.h"
#include "cli/tables/row_writer.h"
#include "cli/terminal/input.h"
#include "cli/terminal/output.h"
#include "cli/terminal/progress_bar.h"
#include "cli/terminal/shown_text.h"
#include "http/json.h"
#include "query/sql.h"

namespace kvstore::cli {
namespace {

namespace json = boost::json;
using query::Json;

// Above the server's own limit, whose error says what would help.
constexpr ClientTraits kQueryTraits{.timeout = std::chrono::seconds(70), .own_format = "csv"};
// Values are three levels below the top of a response.
constexpr std::size_t kResponseDepthMax = query::kJsonDepthMax + 3;

Result<std::string> read_sql(const std::string& word) {
    if (word != "-") {
        return word;
    }
    KVSTORE_TRY(LineReader lines, LineReader::open(word));
    std::string sql;
    while (sql.size() <= query::kSqlBytesMax) {
        KVSTORE_TRY(const std::optional<std::string> line, lines.next());
        if (!line) {
            break;
        }
        sql += *line + '\n';
    }
    return sql;
}

// As JSON, without its closing brace. Numbers are passed on as they were typed.
Result<std::string> open_request(const Arguments& arguments,
                                 const std::string& sql,
                                 const std::string& at) {
    if (!is_utf8(sql)) {
        return usage_error("the query is not UTF-8");
    }
    json::object body{{"sql", sql},
                      {"explain", arguments.has("explain")},
                      {"require_index", arguments.has("require-index")},
                      {"at", at}};
    for (const char* const name : {"from", "to", "position"}) {
        if (const auto value = arguments.value(name)) {
            http::put_bytes(body, name, *value);
        }
    }
    std::string text = json::serialize(body);
    text.back() = ',';
    text += R"("parameters":[)";
    query::JsonParser parser;
    for (const std::string& value : arguments.values("param")) {
        text += text.back() == '[' ? "" : ",";
        if (parser.try_parse(value)) {
            text += value;
        } else if (is_utf8(value)) {
            query::append_json_string(text, value);
        } else {
            return usage_error("a --param is not UTF-8");
        }
    }
    return text + ']';
}

std::string string_in(Json object, std::string_view name) {
    const std::optional<Json> found = object.find(name);
    return found && found->is(Json::Type::kString) ? std::string(found->as_string()) : "";
}

std::uint64_t count_in(Json object, std::string_view name) {
    const std::optional<Json> found = object.find(name);
    return found && found->is(Json::Type::kInteger)
               ? static_cast<std::uint64_t>(found->as_integer())
               : 0;
}

std::vector<Json> list_in(Json object, std::string_view name) {
    const std::optional<Json> found = object.find(name);
    return found && found->is(Json::Type::kArray) ? found->items() : std::vector<Json>();
}

struct QueryTotals {
    void add(Json page) {
        const Json stats = page.find("stats").value_or(page);
        rows += list_in(page, "rows").size();
        read += count_in(stats, "rows_read");
        not_json += count_in(stats, "not_json");
        elapsed_us += count_in(stats, "elapsed_us");
        index = string_in(stats, "index");
    }
    [[nodiscard]] std::string text() const {
        return "rows: " + with_thousands(rows) + "; keys read: " + with_thousands(read) +
               "; index: " + (index.empty() ? "none" : index) +
               "; time on the server: " + with_thousands(elapsed_us) + " µs\n";
    }

    std::uint64_t rows = 0;
    std::uint64_t read = 0;
    std::uint64_t not_json = 0;
    std::uint64_t elapsed_us = 0;
    std::string index;
    std::string warnings;
};

RowWriter::Format row_format(OutputFormat format) {
    if (format == OutputFormat::kOwn) {
        return RowWriter::Format::kCsv;
    }
    return format == OutputFormat::kJson ? RowWriter::Format::kJson : RowWriter::Format::kTable;
}

std::vector<std::string> columns_of(Json page) {
    std::vector<std::string> columns;
    for (const Json column : list_in(page, "columns")) {
        columns.emplace_back(column.is(Json::Type::kString) ? column.as_string() : "");
    }
    return columns;
}

bool is_for_people(const ClientSession& session) {
    return !session.arguments.has("explain") &&
           (session.format == OutputFormat::kTable ||
            (session.format == OutputFormat::kPlain && is_output_a_terminal()));
}

async::Task<Result<http::Response>> fetch_page(ClientSession* session,
                                               std::string start,
                                               std::string cursor) {
    http::ClientRequest request = session->api.post_request("/v1/query", {});
    query::append_json_string(request.body = std::move(start) + R"(,"cursor":)", cursor);
    request.body += '}';
    const RetryOptions retry{.mode = RetryMode::kBackoff, .kind = RequestKind::kRead};
    co_return co_await session->api.call(std::move(request), retry);
}

// Both members are from open_request().
struct PageRequests {
    // If the server refuses the preferred query, the user's own gives the rows or the error.
    async::Task<Result<http::Response>> fetch(ClientSession* session, std::string cursor) {
        if (std::string first = std::exchange(preferred, {}); !first.empty()) {
            Result<http::Response> response = co_await fetch_page(session, first, cursor);
            const Code code = response.status().code();
            if (code != Code::kInvalidArgument && code != Code::kUnimplemented) {
                start = std::move(first);
                co_return response;
            }
        }
        co_return co_await fetch_page(session, start, std::move(cursor));
    }

    std::string start;
    std::string preferred{};  // shows plain strings; empty: there is none
};

CommandTask run_query(ClientSession* session) {
    const Result<std::string> at = co_await read_time_flag(session, "at");
    if (!at.ok()) {
        co_return report_flag_failure(*session, at.status());
    }
    const Result<std::string> sql = read_sql(session->arguments.words().front());
    const Result<std::string> start = sql.ok() ? open_request(session->arguments, *sql, *at) : sql;
    if (!start.ok()) {
        co_return report_usage(*session, start.status().message());
    }
    PageRequests pages{.start = *start};
    if (const auto shown =
            is_for_people(*session) ? query::with_plain_strings(*sql) : std::nullopt) {
        KVSTORE_CO_TRY(pages.preferred, open_request(session->arguments, *shown, *at));
    }
    query::JsonParser parser(kResponseDepthMax);
    RowWriter writer(row_format(session->format));
    QueryTotals totals;
    std::string cursor;
    do {
        KVSTORE_CO_TRY(const http::Response response, co_await pages.fetch(session, cursor));
        const std::optional<Json> page = parser.try_parse(response.body);
        if (!page) {
            co_return Status(Code::kInternal, "the response is not JSON");
        }
        for (const Json warning : list_in(*page, "warnings")) {
            const std::string line =
                "kvstore query: warning: " +
                terminal_text(warning.is(Json::Type::kString) ? warning.as_string() : "") + '\n';
            totals.warnings += totals.warnings.contains(line) ? "" : line;
        }
        if (session->arguments.has("explain")) {
            write_error(totals.warnings);
            write_output((session->format == OutputFormat::kJson ? response.body
                                                                 : string_in(*page, "plan")) +
                         '\n');
            co_return ExitCode::kOk;
        }
        totals.add(*page);
        const bool is_wanted =
            write_output(writer.page_text(columns_of(*page), list_in(*page, "rows")));
        cursor = is_wanted ? string_in(*page, "cursor") : "";
    } while (!cursor.empty());
    write_error(totals.warnings);
    // A server of 0.3.0 only counts these rows.
    if (totals.not_json > 0 && !totals.warnings.contains("all fields are null")) {
        write_error(
            "kvstore query: keys whose value is no JSON object, so that all their fields are "
            "null: " +
            with_thousands(totals.not_json) + "; `where value is null` finds them\n");
    }
    if (session->arguments.has("stats")) {
        write_error(totals.text());
    }
    co_return ExitCode::kOk;
}

}  // namespace

Commands query_commands() {
    return {
        {.words = "query",
         .group = CommandGroup::kKeys,
         .summary = "Filter, sort and aggregate JSON values and hashes with SQL",
         .arguments = "SQL|-",
         .flags =
             {{"param",
               "VALUE",
               R"(the next ? of the query: JSON, or else a string; '"12"' is a string (repeatable))"},
              {"json", "", "same as -o json"},
              {"explain", "", "show how the query would run"},
              {"require-index", "", "fail if no index serves the query"},
              {"stats", "", "print the keys read and the time to stderr"},
              {"from", "KEY", "only keys from this one on"},
              {"to", "KEY", "only keys before this one"},
              {"at", "TIME", "query the keys as they were then, such as '10m ago'"},
              {"position", "POSITION", "query a snapshot"},
              kConsistencyFlag},
         .description =
             "Prints all rows as a table, with -o csv as CSV, or with -o json as one object on "
             "each line. The query names a table, or a prefix as in from \"order:*\".",
         .examples =
             {{"Show the largest orders.",
               "kvstore query 'select key, total from orders order by total desc limit 20'"},
              {"Write sums for a spreadsheet.",
               "kvstore query 'select status, sum(total) from orders group by status' -o csv"},
              {"Pass a value without quoting it.",
               "kvstore query 'select * from orders where status = ?' --param paid"}},
         .handler = with_client<run_query, kQueryTraits>()},
    };
}

}  // namespace kvstore::cli
