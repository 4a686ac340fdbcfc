// The objects of a JSON file as rows. They keep their types and their digits.
#include <array>
#include <bitset>
#include <map>
#include <utility>

#include <boost/json/value.hpp>

#include "cli/terminal/arguments.h"
#include "cli/terminal/progress_bar.h"
#include "cli/terminal/shell_words.h"
#include "cli/terminal/text_table.h"
#include "cli/transfer/input/wording.h"
#include "cli/transfer/rows/row_format.h"
#include "http/json_source.h"

namespace kvstore::cli {
namespace {

namespace json = boost::json;

constexpr std::size_t kListedMembersMax = 1000;
constexpr std::size_t kListedNameBytesMax = 1000;

// In the order of json::kind.
constexpr std::array<std::string_view, 8> kKindNames{
    "null", "boolean", "integer", "integer", "number", "text", "array", "object"};

// Returns: the member of that name, or else the value at a path with dots.
std::optional<std::string_view> find_path(std::string_view object, std::string_view path) {
    for (;;) {
        const auto whole = http::find_member_source(object, path);
        const std::size_t dot = path.find('.');
        if (whole || dot == std::string_view::npos) {
            return whole;
        }
        object = http::find_member_source(object, path.substr(0, dot)).value_or("");
        if (!object.starts_with('{')) {
            return std::nullopt;
        }
        path.remove_prefix(dot + 1);
    }
}

Result<std::string> key_part(const json::object& row,
                             std::string_view source,
                             const std::string& name) {
    const auto value = find_path(source, name);
    if (!value) {
        const std::string array = find_array_of_objects(row);
        return usage_error("the row has no member " + quote_text(name) + ", only " +
                           quote_list(member_names(row)) +
                           (array.empty() ? ""
                                          : "; to import the objects in " + quote_text(array) +
                                                ", add --array " + shell_word(array)));
    }
    if (value->starts_with('{') || value->starts_with('[')) {
        return usage_error("the key member " + quote_text(name) + " is neither text nor a number");
    }
    if (*value == "null" || *value == "\"\"") {
        return usage_error("the key member " + quote_text(name) + " is null or empty");
    }
    return value->starts_with('"') ? http::decode_json_string(*value) : std::string(*value);
}

// The parser keeps the last of two members with one name, and queries read the first.
Status check_distinct_names(const json::object& row, std::string_view source) {
    http::JsonParts members(source);
    std::size_t count = 0;
    while (members.next()) {
        ++count;
    }
    return count == row.size()
               ? Status()
               : usage_error("the row has two members with the same name; rename one");
}

class JsonRows : public RowFormat, private ObjectMapper {
public:
    explicit JsonRows(RowOptions options) : options_(std::move(options)) {}

    Status start(LineReader& reader) override {
        if (options_.separator || options_.decimal || options_.has_quotes.has_value() ||
            options_.keeps_totals || !options_.nulls.empty() || !options_.text_columns.empty() ||
            !options_.number_columns.empty()) {
            return usage_error(
                "this file is JSON, which keeps its types; leave out --separator, --decimal, "
                "--quotes, --null, --text, --number and --keep-totals");
        }
        row_count_ = 0;
        KVSTORE_TRY(objects_, open_json_objects(reader, *this, options_.array));
        return {};
    }

    Result<std::optional<ReadRecord>> next(LineReader& reader) override {
        ++row_count_;
        return objects_->next(reader);
    }

    Result<RowSummary> summarize() override {
        is_summarized_ = true;
        RowSummary summary;
        summary.columns.resize(members_.size());
        for (const auto& [name, member] : members_) {
            summary.columns[member.position] = {.name = name, .type = label_of(member)};
        }
        if (has_unlisted_members_) {
            summary.notes.emplace_back("the rows have more members, which are stored too");
        }
        if (surveyed_count_ == 1 && !options_.array && !inner_array_.empty()) {
            summary.notes.push_back("the file is one row; to import the objects in " +
                                    quote_text(inner_array_) + ", add --array " +
                                    shell_word(inner_array_));
        }
        return summary;
    }

private:
    struct Member {
        std::size_t position = 0;
        std::bitset<kKindNames.size()> kinds{};
        std::uint64_t value_count = 0;  // without nulls
    };

    [[nodiscard]] std::string label_of(const Member& member) const {
        const bool has_fractions = member.kinds[static_cast<std::size_t>(json::kind::double_)];
        std::vector<std::string_view> kinds;
        for (std::size_t i = 1; i < kKindNames.size(); ++i) {
            const auto name =
                has_fractions && kKindNames[i] == "integer" ? "number" : kKindNames[i];
            if (member.kinds[i] && (kinds.empty() || kinds.back() != name)) {
                kinds.push_back(name);
            }
        }
        const std::uint64_t nulls = surveyed_count_ - member.value_count;
        return kinds.empty() ? "null"
                             : joined(kinds, " or ") +
                                   (nulls == 0 ? "" : ", " + with_thousands(nulls) + " null");
    }

    void survey(const json::object& row) {
        if (++surveyed_count_ == 1) {
            inner_array_ = find_array_of_objects(row);
        }
        for (const json::key_value_pair& each : row) {
            const std::string_view name = each.key();
            auto found = members_.find(name);
            if (found == members_.end()) {
                if (members_.size() == kListedMembersMax || name.size() > kListedNameBytesMax) {
                    has_unlisted_members_ = true;
                    continue;
                }
                found = members_.emplace(name, Member{.position = members_.size()}).first;
            }
            found->second.kinds.set(static_cast<std::size_t>(each.value().kind()));
            found->second.value_count += each.value().is_null() ? 0U : 1U;
        }
    }

    [[nodiscard]] Result<Bytes> key_of(const json::object& row, std::string_view source) const {
        Bytes key = options_.key_columns.empty() ? std::to_string(row_count_) : "";
        for (const std::string& given : options_.key_columns) {
            for (const std::string& name :
                 row.contains(given) ? std::vector{given} : split_at(given, ',')) {
                KVSTORE_TRY(const std::string part, key_part(row, source, name));
                if (!key.empty()) {
                    key += kKeyPartSeparator;
                }
                key += part;
            }
        }
        return key;
    }

    Result<ImportRecord> map(const json::object& row, std::string_view source) override {
        KVSTORE_TRY_OK(check_distinct_names(row, source));
        KVSTORE_TRY(Bytes key, key_of(row, source));
        if (!is_summarized_) {
            survey(row);
        }
        return make_import_record(std::move(key), is_summarized_ ? http::compact_json(source) : "");
    }

    RowOptions options_;
    std::unique_ptr<RecordFormat> objects_;
    std::uint64_t row_count_ = 0;  // in the current pass, with the row that is being read
    bool is_summarized_ = false;
    std::uint64_t surveyed_count_ = 0;
    std::map<std::string, Member, std::less<>> members_;
    bool has_unlisted_members_ = false;
    std::string inner_array_;  // of the first row
};

}  // namespace

std::unique_ptr<RowFormat> make_json_rows(RowOptions options) {
    return std::make_unique<JsonRows>(std::move(options));
}

}  // namespace kvstore::cli
