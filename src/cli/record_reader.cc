#include "cli/record_reader.h"

#include <array>
#include <string>
#include <string_view>
#include <utility>

#include <boost/json/monotonic_resource.hpp>
#include <boost/json/parse.hpp>
#include <boost/json/stream_parser.hpp>

#include "base/json_escape.h"
#include "base/parse.h"

namespace kvstore::cli {
namespace {

namespace json = boost::json;

constexpr std::string_view kBlanks = " \t\r\n";

Status invalid(std::string message) {
    return {Code::kInvalidArgument, std::move(message)};
}

Status no_json(std::string_view text, const boost::system::error_code& error) {
    if (!is_utf8(text)) {
        return invalid(
            "no UTF-8; save the file as UTF-8, or convert it with "
            "`iconv -f WINDOWS-1252 -t UTF-8`");
    }
    return invalid("no JSON object" + (error ? ": " + error.message() : std::string()));
}

// Consul lists its keys in an array, each with a number in "flags" and its value in base64.
bool is_of_consul(const json::object& record) {
    const auto has = [&record](std::string_view flags_name, std::string_view value_name) {
        const json::value* const flags = record.if_contains(flags_name);
        const json::value* const value = record.if_contains(value_name);
        return flags != nullptr && flags->is_number() && value != nullptr && value->is_string() &&
               base64_decode(std::string_view(value->as_string())).has_value();
    };
    return has("flags", "value") || has("Flags", "Value");
}

Result<ImportRecord> record_of(const json::value& value) {
    if (!value.is_object()) {
        return no_json("", {});
    }
    if (is_of_consul(value.as_object())) {
        return invalid(
            "this looks like a record of Consul, whose values are base64: rename 'value' to "
            "'value_base64'. If it is plain text, remove 'flags'");
    }
    return import_record_of(value.as_object());
}

// One JSON object a line: a bad line costs itself alone. As long as there was no object, a line may
// be the header of a table; what stands above it, as a title does, is bad lines.
class Lines : public RecordFormat {
public:
    Result<std::optional<ReadRecord>> next(LineReader& reader) override {
        while (table_ == nullptr) {
            KVSTORE_TRY(const auto text, reader.next());
            if (!text) {
                return std::optional<ReadRecord>();
            }
            const std::string_view line = trimmed(*text);
            // "sep=;" is written for Excel alone.
            if (line.empty() || (line.starts_with("sep=") && reader.line_number() == 1)) {
                continue;
            }
            if (!had_object_ && !line.starts_with('{')) {
                KVSTORE_TRY(table_, open_table(*text));
                if (table_ != nullptr) {
                    break;
                }
            }
            ReadRecord read{.line = reader.line_number(), .record = parse(line)};
            had_object_ = had_object_ || read.record.ok();
            return std::optional(std::move(read));
        }
        return table_->next(reader);
    }

private:
    // Without the blanks around it, and the comma that lines of an array end with.
    static std::string_view trimmed(std::string_view line) {
        const std::size_t begin = line.find_first_not_of(kBlanks);
        if (begin == std::string_view::npos) {
            return {};
        }
        line = line.substr(begin, line.find_last_not_of(kBlanks) + 1 - begin);
        return line.ends_with("},") ? line.substr(0, line.size() - 1) : line;
    }

    [[nodiscard]] Result<ImportRecord> parse(std::string_view line) const {
        // NOLINTNEXTLINE(cppcoreguidelines-pro-type-member-init): room for the parser
        std::array<unsigned char, 4096> memory;
        json::monotonic_resource resource(memory.data(), memory.size());
        boost::system::error_code error;
        const json::value value = json::parse(line, error, &resource);
        if (!error && value.is_object()) {
            return import_record_of(value.as_object());
        }
        const Status why = no_json(line, error);
        if (had_object_ || line.starts_with('{')) {
            return why;
        }
        return invalid(std::string(why.message()) +
                       ", and no first line of a table (CSV), as key,value,ttl_seconds is");
    }

    bool had_object_ = false;
    std::unique_ptr<RecordFormat> table_;
};

// JSON objects one after another, in arrays or bare, over as many lines as they like.
class JsonValues : public RecordFormat {
public:
    Result<std::optional<ReadRecord>> next(LineReader& reader) override {
        KVSTORE_TRY(const bool has_value, pass_separators(reader));
        if (!has_value) {
            return std::optional<ReadRecord>();
        }
        const std::size_t line = reader.line_number() + 1;
        json::stream_parser parser;
        while (!parser.done()) {
            KVSTORE_TRY(const std::string_view text, reader.peek());
            if (text.empty()) {
                return cut_off(line);
            }
            boost::system::error_code error;
            const std::size_t taken = parser.write_some(text.data(), text.size(), error);
            if (error) {
                return no_json(text.substr(0, taken), error)
                    .with_context("line " + std::to_string(reader.line_number() + 1));
            }
            reader.skip(taken);
        }
        return std::optional(ReadRecord{.line = line, .record = record_of(parser.release())});
    }

private:
    static Status cut_off(std::size_t line) {
        return invalid("what begins in line " + std::to_string(line) +
                       " does not end: the file is cut off");
    }

    // Returns: false at the end of the text.
    Result<bool> pass_separators(LineReader& reader) {
        for (;;) {
            KVSTORE_TRY(const std::string_view text, reader.peek());
            if (text.empty()) {
                return array_line_ == 0 ? Result<bool>(/*value=*/false) : cut_off(array_line_);
            }
            const char c = text.front();
            if (c == '[' && array_line_ == 0) {
                array_line_ = reader.line_number() + 1;
            } else if (c == ']' && array_line_ != 0) {
                array_line_ = 0;
            } else if (c != ',' && kBlanks.find(c) == std::string_view::npos) {
                return true;
            }
            reader.skip(1);
        }
    }

    std::size_t array_line_ = 0;  // where the array began in which the reader stands; 0: none
};

// Whether a JSON value begins with this line and goes on behind it.
bool goes_on(std::string_view line) {
    json::stream_parser parser;
    boost::system::error_code error;
    parser.write_some(line.data(), line.size(), error);
    if (!error && !parser.done()) {
        // No text goes over the end of a line.
        parser.write_some("\n", 1, error);
    }
    return !error && !parser.done();
}

}  // namespace

Result<std::unique_ptr<RecordFormat>> find_record_format(LineReader& reader) {
    std::string_view text;
    do {
        reader.skip(text.empty() ? 0 : 1);
        KVSTORE_TRY(text, reader.peek());
    } while (!text.empty() && kBlanks.find(text.front()) != std::string_view::npos);
    // An array may be a single line of any length, so it is not looked at as one.
    bool is_by_lines = !text.starts_with('[');
    if (text.starts_with('{')) {
        KVSTORE_TRY(const auto line, reader.peek_line());
        is_by_lines = !goes_on(*line);
    }
    return is_by_lines ? std::unique_ptr<RecordFormat>(std::make_unique<Lines>())
                       : std::make_unique<JsonValues>();
}

}  // namespace kvstore::cli
