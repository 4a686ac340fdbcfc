#include <array>
#include <charconv>
#include <cmath>

#include "json.h"
#include "link.h"
#include "text.h"

namespace kvstore {
namespace detail {
namespace {

Result<std::string> parameter_json(const Parameter& parameter, std::size_t index) {
    const std::string name = "parameters[" + std::to_string(index) + ']';
    if (const auto* text = std::get_if<std::string>(&parameter)) {
        if (!is_utf8(*text)) {
            return invalid(name + " is not valid UTF-8, so JSON cannot carry it");
        }
        return json_quoted(*text);
    }
    if (const auto* number = std::get_if<double>(&parameter)) {
        if (!std::isfinite(*number)) {
            return invalid(name + " is NaN or infinite, and JSON has only finite numbers");
        }
        // Without an exponent, the server would read a large one as an integer.
        std::array<char, 32> text{};
        const auto written = std::to_chars(
            text.data(), text.data() + text.size(), *number, std::chars_format::scientific);
        return std::string(text.data(), written.ptr);
    }
    if (const auto* flag = std::get_if<bool>(&parameter)) {
        return std::string(*flag ? "true" : "false");
    }
    const auto* const integer = std::get_if<std::int64_t>(&parameter);
    return integer != nullptr ? std::to_string(*integer)
                              : std::to_string(std::get<std::uint64_t>(parameter));
}

// Returns: the JSON object of the query, without options.
Result<std::string> query_object(const Query& query) {
    if (query.sql.empty() == query.json.empty()) {
        return invalid("a query needs either sql or json");
    }
    if (!query.json.empty()) {
        const std::size_t begin = query.json.find_first_not_of(" \t\r\n");
        const auto parts = json_parts(query.json);
        if (!parts || parts->empty() || query.json[begin] != '{') {
            return invalid("json must be an object with a table or a prefix");
        }
        if (!query.parameters.empty()) {
            return invalid("only sql takes parameters; write the values into json");
        }
        return query.json.substr(begin);
    }
    std::string list;
    for (std::size_t i = 0; i < query.parameters.size(); ++i) {
        const auto json = parameter_json(query.parameters[i], i);
        KVSTORE_CHECK(json);
        list.append(i == 0 ? "" : ",").append(*json);
    }
    return "{\"sql\":" + json_quoted(query.sql) + ",\"parameters\":[" + list + "]}";
}

Result<std::string> query_json(const Query& query, const QueryOptions& options) {
    const auto object = query_object(query);
    KVSTORE_CHECK(object);
    std::string json = "{";
    const auto add_text = [&](std::string_view name, std::string_view text) {
        json += text.empty() ? "" : json_quoted(name) + ':' + json_quoted(text) + ',';
    };
    add_text("from_base64", to_base64(options.start));
    add_text("to_base64", to_base64(options.end));
    add_text("cursor", options.cursor);
    add_text("position", options.position);
    add_text("at", options.at);
    if (options.page_size != 0) {
        json += "\"page_size\":" + std::to_string(options.page_size) + ',';
    }
    json += options.require_index ? "\"require_index\":true," : "";
    json += options.explain ? "\"explain\":true," : "";
    json.append(*object, 1);
    if (!is_utf8(json)) {
        return invalid("the query is not valid UTF-8, so JSON cannot carry it");
    }
    return json;
}

Result<QueryPage> load_query_page(const Link& link,
                                  const Query& query,
                                  const QueryOptions& options) {
    const auto json = query_json(query, options);
    KVSTORE_CHECK(json);
    Ending ending = link.call({.method = Method::kQuery, .body = query_body(*json)},
                              {.consistency = options.consistency,
                               .max_staleness = options.max_staleness,
                               .timeout = options.timeout,
                               .stop = options.stop});
    KVSTORE_CHECK(ending.reply);
    return std::move(ending.reply->query_page);
}

}  // namespace

class RowReader {
public:
    RowReader(std::shared_ptr<Link> link, Query query, QueryOptions options)
        : link_(std::move(link)), query_(std::move(query)), options_(std::move(options)) {}

    Result<std::optional<Row>> next() {
        if (options_.explain) {
            return invalid("explain returns a plan and no rows; call query_page()");
        }
        while (row_at_ == rows_.size()) {
            if (!has_more_) {
                return std::nullopt;
            }
            auto page = load_query_page(*link_, query_, options_);
            KVSTORE_CHECK(page);
            warnings_.insert(warnings_.end(), page->warnings.begin(), page->warnings.end());
            rows_ = std::move(page->rows);
            row_at_ = 0;
            options_.cursor = std::move(page->cursor);
            has_more_ = !options_.cursor.empty();
        }
        if (options_.stop.stop_requested()) {
            return Error{.code = Code::kCancelled, .message = "the query was cancelled"};
        }
        return std::move(rows_[row_at_++]);
    }

    [[nodiscard]] const std::vector<std::string>& warnings() const { return warnings_; }

private:
    std::shared_ptr<Link> link_;
    Query query_;
    QueryOptions options_;  // with the cursor of the next page
    bool has_more_ = true;
    std::vector<Row> rows_;
    std::size_t row_at_ = 0;
    std::vector<std::string> warnings_;
};

}  // namespace detail

std::optional<Bytes> Row::text(std::string_view column) const {
    if (const std::string_view member = detail::json_member(json, column); !member.empty()) {
        return detail::json_unquoted(member);
    }
    const auto coded =
        detail::json_unquoted(detail::json_member(json, std::string(column) + "_base64"));
    return coded ? std::optional(detail::from_base64(*coded)) : std::nullopt;
}

std::optional<std::int64_t> Row::integer(std::string_view column) const {
    return detail::parse_number<std::int64_t>(detail::json_member(json, column));
}

std::optional<std::uint64_t> Row::unsigned_integer(std::string_view column) const {
    return detail::parse_number<std::uint64_t>(detail::json_member(json, column));
}

std::optional<double> Row::number(std::string_view column) const {
    return detail::parse_number<double>(detail::json_member(json, column));
}

std::optional<bool> Row::boolean(std::string_view column) const {
    const std::string_view member = detail::json_member(json, column);
    return member == "true" || member == "false" ? std::optional(member == "true") : std::nullopt;
}

Rows::Rows(std::unique_ptr<detail::RowReader> reader) : reader_(std::move(reader)) {}
Rows::Rows(Rows&&) noexcept = default;
Rows& Rows::operator=(Rows&&) noexcept = default;
Rows::~Rows() = default;

Result<std::optional<Row>> Rows::next() {
    return reader_->next();
}

const std::vector<std::string>& Rows::warnings() const {
    return reader_->warnings();
}

Rows Client::query(const Query& query, const QueryOptions& options) const {
    return Rows(std::make_unique<detail::RowReader>(link_, query, options));
}

Result<QueryPage> Client::query_page(const Query& query, const QueryOptions& options) const {
    return detail::load_query_page(*link_, query, options);
}

}  // namespace kvstore
