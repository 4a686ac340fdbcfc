#include "cli/transfer/input/record_reader.h"

#include <algorithm>
#include <array>
#include <new>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <boost/json/memory_resource.hpp>
#include <boost/json/monotonic_resource.hpp>
#include <boost/json/stream_parser.hpp>

#include "base/json_escape.h"
#include "base/parse.h"
#include "base/text/ascii.h"
#include "cli/terminal/arguments.h"
#include "cli/transfer/input/csv_reader.h"
#include "cli/transfer/input/wording.h"

namespace kvstore::cli {
namespace {

namespace json = boost::json;

constexpr std::string_view kBlanks = " \t\r\n";

// Counts the parser's memory. It never refuses: Boost.JSON aborts on an exception inside a number.
class RecordMemory : public json::memory_resource {
public:
    [[nodiscard]] std::size_t used_bytes() const { return used_bytes_; }

private:
    void* do_allocate(std::size_t size, std::size_t /*alignment*/) override {
        used_bytes_ += size;
        return ::operator new(size);
    }
    void do_deallocate(void* block, std::size_t size, std::size_t /*alignment*/) override {
        used_bytes_ -= size;
        ::operator delete(block);
    }
    [[nodiscard]] bool do_is_equal(const json::memory_resource& other) const noexcept override {
        return this == &other;
    }

    std::size_t used_bytes_ = 0;
};

// Parses one JSON value from pieces of text, in bounded memory.
class RecordParser {
public:
    // NOLINTNEXTLINE(cppcoreguidelines-pro-type-member-init): the arrays are scratch space
    RecordParser() { parser_.reset(&tree_); }

    // Returns: how many bytes were consumed. After an error, these are the bytes before it.
    std::size_t write(std::string_view text) {
        std::size_t taken = 0;
        do {
            const std::string_view piece = text.substr(taken, kBytesBetweenChecks);
            taken += parser_.write_some(piece.data(), piece.size(), error_);
            if (is_open() && memory_.used_bytes() > kMemoryBytesMax) {
                error_ = make_error_code(boost::system::errc::not_enough_memory);
            }
        } while (is_open() && taken < text.size());
        return taken;
    }
    // Parses a line that must hold exactly one value.
    void write_line(std::string_view line) {
        const std::size_t taken = write(line);
        if (!error_ && line.find_first_not_of(kBlanks, taken) != std::string_view::npos) {
            error_ = json::error::extra_data;
        }
        if (is_open()) {
            parser_.finish(error_);
        }
    }

    [[nodiscard]] bool is_open() const { return !error_ && !parser_.done(); }
    [[nodiscard]] const boost::system::error_code& error() const { return error_; }
    // Requires: the value is complete. The result must not outlive this parser.
    json::value release() { return parser_.release(); }

private:
    // Parsed JSON can be 50 times as large as its text, so the limit on lines is not enough. The
    // largest record needs up to five times its size.
    static constexpr std::size_t kMemoryBytesMax = 128U << 20U;
    static constexpr std::size_t kBytesBetweenChecks = 64U << 10U;

    RecordMemory memory_;
    std::array<unsigned char, 4096> tree_start_;
    std::array<unsigned char, 4096> stack_start_;
    json::monotonic_resource tree_{tree_start_.data(), tree_start_.size(), &memory_};
    json::stream_parser parser_{&memory_, {}, stack_start_.data(), stack_start_.size()};
    boost::system::error_code error_;
};

Status no_json(std::string_view text, const boost::system::error_code& error) {
    if (error == boost::system::errc::not_enough_memory) {
        return {Code::kTooLarge,
                "this JSON value is too large for one record; write one object for each key, on "
                "its own line or in a top-level array, or name the array of rows with --array"};
    }
    if (!is_utf8(text)) {
        return usage_error(std::string(kNotUtf8));
    }
    if (error && (text.contains("NaN") || text.contains("Infinity"))) {
        return usage_error("not a JSON object: " + error.message() +
                           "; JSON has no NaN or Infinity, so write null");
    }
    return usage_error("not a JSON object" + (error ? ": " + error.message() : std::string()));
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

// Skips the line that LineReader::next() refused, and returns it as a bad record.
// Errors: `why` itself, unless it is kTooLarge; those of LineReader.
Result<std::optional<ReadRecord>> skip_long_line(LineReader& reader, const Status& why) {
    if (why.code() != Code::kTooLarge) {
        return why;
    }
    KVSTORE_TRY_OK(reader.skip_line());
    return std::optional(ReadRecord{.line = reader.line_number(), .record = why});
}

// A format of JSON objects. Without a mapper, each has a key and a value.
class JsonFormat : public RecordFormat {
public:
    explicit JsonFormat(ObjectMapper* mapper) : mapper_(mapper) {}

    [[nodiscard]] std::vector<std::string> dropped_columns() const override { return dropped_; }

protected:
    [[nodiscard]] bool has_mapper() const { return mapper_ != nullptr; }

    ReadRecord read_object(std::size_t line, const json::object& object, std::string_view source) {
        if (has_mapper()) {
            return {.line = line, .record = mapper_->map(object, source)};
        }
        ReadRecord read{.line = line, .record = import_record_of(object, source)};
        if (read.record.ok()) {
            note_dropped(object);
        } else if (!has_key_and_value(object) && !object.empty()) {
            read.foreign = std::make_unique<ForeignRow>(
                ForeignRow{.names = member_names(object), .array = find_array_of_objects(object)});
        }
        return read;
    }

private:
    static constexpr std::size_t kDroppedMax = 100;
    static constexpr std::size_t kNameBytesMax = 100;

    void note_dropped(const json::object& object) {
        for (const json::key_value_pair& member : object) {
            const std::string_view name = std::string_view(member.key()).substr(0, kNameBytesMax);
            if (!is_record_member(name) && !member.value().is_null() &&
                dropped_.size() < kDroppedMax &&
                std::ranges::find(dropped_, name) == dropped_.end()) {
                dropped_.emplace_back(name);
            }
        }
    }

    ObjectMapper* mapper_;
    std::vector<std::string> dropped_;
};

// Without the blanks around it, and the comma that lines of an array end with.
std::string_view trimmed(std::string_view line) {
    line = strip(line, kBlanks);
    return line.ends_with("},") ? line.substr(0, line.size() - 1) : line;
}

// One JSON object a line: a bad line costs itself alone. As long as there was no object, a line may
// be the header of a table; what stands above it, as a title does, is bad lines.
class Lines : public JsonFormat {
public:
    using JsonFormat::JsonFormat;

    Result<std::optional<ReadRecord>> next(LineReader& reader) override {
        while (table_ == nullptr) {
            const auto next = reader.next();
            if (!next.ok()) {
                return skip_long_line(reader, next.status());
            }
            const std::optional<std::string>& text = *next;
            if (!text) {
                return std::optional<ReadRecord>();
            }
            const std::string_view line = trimmed(*text);
            // "sep=;" is written for Excel alone.
            if (line.empty() || (line.starts_with("sep=") && reader.line_number() == 1)) {
                continue;
            }
            if (has_mapper() && !is_utf8(line)) {
                return no_json(line, {}).with_context("line " +
                                                      std::to_string(reader.line_number()));
            }
            if (may_be_header(line)) {
                KVSTORE_TRY(table_, open_table(*text));
                if (table_ != nullptr) {
                    break;
                }
            }
            ReadRecord read = parse(line, reader.line_number());
            had_object_ = had_object_ || read.record.ok();
            return std::optional(std::move(read));
        }
        return table_->next(reader);
    }

    [[nodiscard]] std::vector<std::string> dropped_columns() const override {
        return table_ != nullptr ? table_->dropped_columns() : JsonFormat::dropped_columns();
    }

private:
    [[nodiscard]] bool may_be_header(std::string_view line) const {
        return !has_mapper() && !had_object_ && !line.starts_with('{');
    }

    ReadRecord parse(std::string_view line, std::size_t number) {
        RecordParser parser;
        parser.write_line(line);
        const json::value value = parser.error() ? json::value() : parser.release();
        if (value.is_object()) {
            return read_object(number, value.as_object(), line);
        }
        const Status why = no_json(line, parser.error());
        if (!may_be_header(line)) {
            return {.line = number, .record = why};
        }
        ReadRecord read{
            .line = number,
            .record = usage_error(std::string(why.message()) +
                                  ", and not a CSV header such as key,value,ttl_seconds")};
        if (line.size() <= kCsvHeaderBytesMax) {
            read.foreign = std::make_unique<ForeignRow>(ForeignRow{.line = std::string(line)});
        }
        return read;
    }

    bool had_object_ = false;
    std::unique_ptr<RecordFormat> table_;
};

// JSON objects one after another, in arrays or bare, over as many lines as they like.
// A syntax error ends the reading: what follows it may be a nested object instead of a record.
class JsonValues : public JsonFormat {
public:
    JsonValues(ObjectMapper* mapper, std::optional<std::string> array)
        : JsonFormat(mapper), array_(std::move(array)) {}

    Result<std::optional<ReadRecord>> next(LineReader& reader) override {
        KVSTORE_TRY(const bool has_value, find_value(reader));
        if (!has_value) {
            return std::optional<ReadRecord>();
        }
        const std::size_t line = reader.line_number() + 1;
        RecordParser parser;
        KVSTORE_TRY_OK(parse(reader, parser));
        const json::value value = parser.release();
        if (!value.is_object()) {
            return std::optional(ReadRecord{.line = line, .record = no_json("", {})});
        }
        if (!has_mapper() && is_of_consul(value.as_object())) {
            return std::optional(ReadRecord{
                .line = line,
                .record = usage_error(
                    "this looks like a record of Consul, whose values are base64: rename 'value' "
                    "to 'value_base64'. If it is plain text, remove 'flags'")});
        }
        return std::optional(read_object(line, value.as_object(), source_));
    }

private:
    static Status cut_off(std::size_t line) {
        return usage_error("the JSON value that starts in line " + std::to_string(line) +
                           " is incomplete: the file is truncated");
    }

    // Returns: the word at which the parser stopped, in letters and bytes beyond ASCII.
    static std::string_view around(std::string_view text, std::size_t at) {
        const auto is_in_word = [text](std::size_t i) {
            return i < text.size() && static_cast<unsigned char>(text[i]) >= 'A';
        };
        std::size_t begin = at;
        while (begin > 0 && is_in_word(begin - 1)) {
            --begin;
        }
        while (is_in_word(at)) {
            ++at;
        }
        return text.substr(begin, at - begin);
    }

    // Reads one value, and keeps its text in `source_`.
    Status parse(LineReader& reader, RecordParser& parser) {
        const std::size_t line = reader.line_number() + 1;
        source_.clear();
        while (parser.is_open()) {
            KVSTORE_TRY(const std::string_view text, reader.peek());
            if (text.empty()) {
                return cut_off(line);
            }
            const std::size_t taken = parser.write(text);
            source_ += text.substr(0, taken);
            reader.skip(taken);
            if (parser.error() || source_.size() > kLineBytesMax) {
                const auto too_large = make_error_code(boost::system::errc::not_enough_memory);
                return no_json(around(text, taken), parser.error() ? parser.error() : too_large)
                    .with_context("line " + std::to_string(reader.line_number() + 1));
            }
        }
        return {};
    }

    // Skips the characters in `skipped`. Returns: the next one; nullopt at the end of the text.
    static Result<std::optional<char>> peek_after(LineReader& reader, std::string_view skipped) {
        for (;;) {
            KVSTORE_TRY(const std::string_view text, reader.peek());
            const std::size_t at = text.find_first_not_of(skipped);
            if (text.empty() || at != std::string_view::npos) {
                reader.skip(text.empty() ? 0 : at);
                return text.empty() ? std::nullopt : std::optional(text[at]);
            }
            reader.skip(text.size());
        }
    }

    // Returns: false at the end of the text.
    Result<bool> find_value(LineReader& reader) {
        for (;;) {
            KVSTORE_TRY(const std::optional<char> c, peek_after(reader, " \t\r\n,"));
            const std::size_t line = reader.line_number() + 1;
            if (!c) {
                const std::size_t open = array_line_ != 0 ? array_line_ : outer_line_;
                return open != 0 ? cut_off(open) : Result<bool>(/*value=*/false);
            }
            if (array_ && array_line_ == 0) {
                KVSTORE_TRY_OK(pass_outer_part(reader, *c));
                continue;
            }
            if (c != (array_line_ == 0 ? '[' : ']')) {
                return true;
            }
            array_line_ = array_line_ == 0 ? line : 0;
            reader.skip(1);
        }
    }

    // Passes a brace or a member of the object around the rows, or enters their array.
    Status pass_outer_part(LineReader& reader, char c) {
        const std::size_t line = reader.line_number() + 1;
        if (c == '{' && outer_line_ == 0) {
            outer_line_ = line;
            has_array_ = false;
            reader.skip(1);
            return {};
        }
        if (c == '}' && outer_line_ != 0 && has_array_) {
            outer_line_ = 0;
            reader.skip(1);
            return {};
        }
        if (c != '"' || outer_line_ == 0) {
            return usage_error("line " + std::to_string(line) +
                               ": --array needs an object with the array " +
                               quote_text(array_.value_or("")));
        }
        RecordParser name;
        KVSTORE_TRY_OK(parse(reader, name));
        KVSTORE_TRY(const std::optional<char> first, peek_after(reader, " \t\r\n:"));
        if (first == '[' && std::string_view(name.release().as_string()) == array_) {
            array_line_ = reader.line_number() + 1;
            has_array_ = true;
            reader.skip(1);
            return {};
        }
        RecordParser other;
        return parse(reader, other);
    }

    std::optional<std::string> array_;  // the member that holds the rows
    std::size_t outer_line_ = 0;        // where the open object with that member began; 0: none
    bool has_array_ = false;            // that object had the member
    std::size_t array_line_ = 0;        // where the array began in which the reader stands; 0: none
    std::string source_;
};

// Whether a text that begins with '{' has one object a line. Its first line may be unfinished, so
// up to two more lines are read to tell that from an object over several lines.
Result<bool> has_object_lines(LineReader& reader) {
    constexpr std::size_t kLinesMax = 3;
    RecordParser parser;
    std::vector<std::string> starts;  // two characters of each line that is not blank
    for (std::size_t offset = 0; parser.is_open() && starts.size() < kLinesMax;) {
        const auto line = reader.peek_line(offset);
        if (!line.ok()) {
            return line.status().code() == Code::kTooLarge ? Result<bool>(starts.empty())
                                                           : line.status();
        }
        if (!line->has_value()) {
            return starts.size() == 2 && starts[1].starts_with('{');
        }
        const std::string_view text = line->value_or("");
        offset += text.size() + 1;
        if (const std::string_view content = trimmed(text); !content.empty()) {
            starts.emplace_back(content.substr(0, 2));
        }
        parser.write(text);
        if (parser.is_open()) {
            parser.write("\n");
        }
    }
    if (starts.size() == 1 || !parser.error()) {
        return starts.size() == 1;
    }
    // A brace on a line of its own begins an object over several lines, unless a record follows.
    return starts[0] != "{" || starts[1].starts_with('{');
}

// Whether a text that begins with '[' is an array of records, and not a line such as "[INFO] start".
bool is_array(std::string_view text) {
    const std::size_t next = text.find_first_not_of(kBlanks, 1);
    return text.substr(0, next).contains('\n') || next == std::string_view::npos ||
           text[next] == '{' || text[next] == ']';
}

// Returns: the text that has arrived after the white space.
Result<std::string_view> skip_white_space(LineReader& reader) {
    std::string_view text;
    do {
        reader.skip(text.empty() ? 0 : 1);
        KVSTORE_TRY(text, reader.peek());
    } while (!text.empty() && kBlanks.contains(text.front()));
    return text;
}

Result<std::unique_ptr<RecordFormat>> find_format(LineReader& reader, ObjectMapper* mapper) {
    KVSTORE_TRY(const std::string_view text, skip_white_space(reader));
    // An array may be a single line of any length, so it is not looked at as one.
    bool is_by_lines = !text.starts_with('[') || (mapper == nullptr && !is_array(text));
    if (text.starts_with('{')) {
        KVSTORE_TRY(is_by_lines, has_object_lines(reader));
    }
    return is_by_lines ? std::unique_ptr<RecordFormat>(std::make_unique<Lines>(mapper))
                       : std::make_unique<JsonValues>(mapper, std::nullopt);
}

}  // namespace

Result<std::unique_ptr<RecordFormat>> find_record_format(LineReader& reader) {
    return find_format(reader, /*mapper=*/nullptr);
}

Result<bool> begins_as_json(LineReader& reader) {
    KVSTORE_TRY(const std::string_view text, skip_white_space(reader));
    return text.starts_with('{') || text.starts_with("[[") ||
           (text.starts_with('[') && is_array(text));
}

Result<std::unique_ptr<RecordFormat>> open_json_objects(LineReader& reader,
                                                        ObjectMapper& mapper,
                                                        std::optional<std::string> array) {
    if (!array) {
        return find_format(reader, &mapper);
    }
    return std::unique_ptr<RecordFormat>(std::make_unique<JsonValues>(&mapper, std::move(array)));
}

std::vector<std::string> member_names(const json::object& object) {
    std::vector<std::string> names;
    for (const json::key_value_pair& member : object) {
        names.emplace_back(member.key());
    }
    return names;
}

std::string find_array_of_objects(const json::object& object) {
    for (const json::key_value_pair& member : object) {
        const json::array* const items = member.value().if_array();
        if (items != nullptr && !items->empty() && items->front().is_object()) {
            return member.key();
        }
    }
    return {};
}

}  // namespace kvstore::cli
