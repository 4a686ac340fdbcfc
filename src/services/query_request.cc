#include "services/query_request.h"

#include <array>
#include <utility>

#include "base/parse.h"
#include "base/time_text.h"
#include "mvcc/command.h"
#include "query/json_query.h"

namespace kvstore::services {
namespace {

using query::Json;

constexpr std::size_t kQueryBodyBytesMax = 4U << 20U;
// A filter may be nested as deeply as a value, and each level takes an object and an array.
constexpr std::size_t kQueryDepthMax = (2 * query::kConditionDepthMax) + 4;

constexpr auto kOptionNames = std::to_array<std::string_view>({"prefix",
                                                               "prefix_base64",
                                                               "from",
                                                               "from_base64",
                                                               "to",
                                                               "to_base64",
                                                               "cursor",
                                                               "page_size",
                                                               "position",
                                                               "at",
                                                               "require_index",
                                                               "explain"});

Status wrong_option(std::string_view name, std::string_view what) {
    return {Code::kInvalidArgument, std::string(name) + ": " + std::string(what)};
}

// Null counts as absent.
Result<std::optional<Json>> find_option(Json body, std::string_view name, Json::Type type) {
    const std::optional<Json> found = body.find(name);
    if (!found || found->is(Json::Type::kNull)) {
        return std::optional<Json>();
    }
    if (!found->is(type)) {
        return wrong_option(name, "must be " + std::string(describe(type)));
    }
    return found;
}

Result<std::string> text_option(Json body, std::string_view name) {
    KVSTORE_TRY(const auto found, find_option(body, name, Json::Type::kString));
    return std::string(found ? found->as_string() : "");
}

Result<bool> bool_option(Json body, std::string_view name) {
    KVSTORE_TRY(const auto found, find_option(body, name, Json::Type::kBool));
    return found && found->as_bool();
}

Result<std::optional<Bytes>> key_option(Json body, const std::string& name) {
    KVSTORE_TRY(const auto text, find_option(body, name, Json::Type::kString));
    KVSTORE_TRY(const auto coded, find_option(body, name + "_base64", Json::Type::kString));
    if (text && coded) {
        return wrong_option(name, "is given twice, also as " + name + "_base64");
    }
    std::optional<Bytes> key = coded ? base64_decode(coded->as_string()) : std::nullopt;
    if (coded && !key) {
        return wrong_option(name + "_base64", "is not base64");
    }
    key = text ? Bytes(text->as_string()) : key;
    if (key && key->size() > mvcc::kKeyBytesMax + 1) {
        return wrong_option(name, "is longer than any key");
    }
    return key;
}

// No table has a * in its name, so SQL names a prefix as in `from "order:*"`.
Status read_source(Json body, QueryRequest& request) {
    KVSTORE_TRY(const std::optional<Bytes> prefix, key_option(body, "prefix"));
    std::string& table = request.query.table;
    if (prefix.has_value() == !table.empty()) {
        return {Code::kInvalidArgument,
                prefix ? "a query reads a table or a prefix, not both"
                       : "a query needs 'sql', 'table' or 'prefix'"};
    }
    request.prefix = prefix.value_or(Bytes());
    if (table.ends_with('*')) {
        request.prefix = std::exchange(table, {});
        request.prefix.pop_back();
    }
    KVSTORE_TRY(const auto from, key_option(body, "from"));
    KVSTORE_TRY(const auto to, key_option(body, "to"));
    request.from = from.value_or(Bytes());
    request.to = to.value_or(Bytes());
    return {};
}

// The cursor of a query with now() begins with the time of its first page, and a dot.
std::optional<std::uint64_t> take_first_time(std::string& cursor) {
    const std::size_t end = cursor.find('.');
    const auto time_ms =
        end != std::string::npos ? parse_uint64(cursor.substr(0, end)) : std::nullopt;
    cursor.erase(0, time_ms ? end + 1 : 0);
    return time_ms;
}

// The cursor of a query by time begins with that time, since "5m ago" moves.
Status read_time(Json body, std::uint64_t now_ms, QueryRequest& request) {
    KVSTORE_TRY(request.position, text_option(body, "position"));
    KVSTORE_TRY(const std::string at, text_option(body, "at"));
    if (!at.empty()) {
        const Result<std::uint64_t> time_ms = parse_past_time(at, now_ms);
        KVSTORE_TRY_OK(time_ms.status().with_context("at"));
        request.at_ms = *time_ms;
        const std::size_t end = request.cursor.find('~');
        if (const auto first = parse_uint64(request.cursor.substr(0, end)); first > 0U) {
            request.at_ms = std::min(*first, request.at_ms);
            request.cursor.erase(0, end + 1);
        }
    }
    if (!at.empty() && !request.position.empty()) {
        return {Code::kInvalidArgument, "give 'at' or 'position', not both"};
    }
    if (request.requires_index && (!at.empty() || !request.position.empty())) {
        return wrong_option("require_index", "a query of the past uses no index; leave it out");
    }
    return {};
}

void append_number(std::string& to, std::string_view name, std::uint64_t number) {
    to.append(",\"").append(name).append("\":").append(std::to_string(number));
}

}  // namespace

Result<QueryRequest> QueryRequest::parse(std::string_view body, std::uint64_t now_ms) {
    if (body.size() > kQueryBodyBytesMax) {
        return Status(Code::kTooLarge, "a query has at most 4 MiB");
    }
    query::JsonParser parser(kQueryDepthMax);
    const Result<Json> json = parser.parse(body.substr(body.starts_with("\xef\xbb\xbf") ? 3 : 0));
    if (!json.ok()) {
        return Status(Code::kInvalidArgument,
                      "the query is " + std::string(json.status().message()) +
                          R"(; send SQL as {"sql": "select ..."})");
    }
    QueryRequest request;
    KVSTORE_TRY(request.cursor, text_option(*json, "cursor"));
    const std::uint64_t query_now_ms = take_first_time(request.cursor).value_or(now_ms);
    KVSTORE_TRY(request.query, query::parse_json_query(*json, kOptionNames, query_now_ms));
    KVSTORE_TRY_OK(read_source(*json, request));
    KVSTORE_TRY(request.requires_index, bool_option(*json, "require_index"));
    KVSTORE_TRY(request.explains, bool_option(*json, "explain"));
    KVSTORE_TRY_OK(read_time(*json, now_ms, request));
    const auto size = find_option(*json, "page_size", Json::Type::kInteger);
    const query::Int128 rows = size.ok() && *size ? (*size)->as_integer() : query::kPageRowsMax;
    if (!size.ok() || rows < 1 || rows > query::kPageRowsMax) {
        return wrong_option("page_size", "must be an integer from 1 to 10000");
    }
    request.page_rows = static_cast<std::size_t>(rows);
    return request;
}

std::string QueryAnswer::json() const {
    std::size_t bytes = 1024 + cursor.size();
    for (const std::string& row : rows) {
        bytes += row.size() + 1;
    }
    std::string text;
    text.reserve(bytes);
    text += R"({"columns":[)";
    for (const std::string& column : columns) {
        query::append_json_string(text += &column == columns.data() ? "" : ",", column);
    }
    text += R"(],"rows":[)";
    for (const std::string& row : rows) {
        text.append(&row == rows.data() ? "" : ",").append(row);
    }
    text +=
        cursor.empty() ? R"(],"has_more":false)" : R"(],"has_more":true,"cursor":")" + cursor + '"';
    if (!plan.empty()) {
        query::append_json_string(text += R"(,"plan":)", plan);
    }
    for (const std::string& warning : warnings) {
        text += &warning == warnings.data() ? R"(,"warnings":[)" : ",";
        query::append_json_string(text, warning);
        text += &warning == &warnings.back() ? "]" : "";
    }
    text += R"(,"stats":{"index":)" + (stats.index.empty() ? "null" : '"' + stats.index + '"');
    append_number(text, "rows_read", stats.rows_read);
    append_number(text, "not_json", stats.not_json);
    append_number(text, "shards", stats.shards);
    append_number(text, "shards_scanned", stats.shards_scanned);
    append_number(text, "elapsed_us", stats.elapsed_us);
    return text += "}}";
}

}  // namespace kvstore::services
