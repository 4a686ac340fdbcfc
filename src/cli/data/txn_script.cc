#include "cli/data/txn_script.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include <boost/json/array.hpp>
#include <boost/json/stream_parser.hpp>

#include "base/parse.h"
#include "base/text/ascii.h"
#include "cli/terminal/arguments.h"

namespace kvstore::cli {
namespace {

namespace json = boost::json;

enum class ScriptPart : std::uint8_t { kConditions, kThen, kOtherwise };

Status script_error(std::size_t line, std::string_view why) {
    return {Code::kInvalidArgument, "line " + std::to_string(line) + ": " + std::string(why)};
}

// Ours, and those that etcdctl prints at its prompt.
std::optional<ScriptPart> heading_of(std::string_view line) {
    line = trim_script_line(line.substr(0, line.find('#')));
    line.remove_suffix(line.ends_with(':') ? 1 : 0);
    const std::string name = upper_case(line);
    if (name == "IF" || name == "CONDITIONS" || name == "COMPARES") {
        return ScriptPart::kConditions;
    }
    if (name == "THEN" || name.starts_with("SUCCESS REQUESTS")) {
        return ScriptPart::kThen;
    }
    if (name == "OTHERWISE" || name == "ELSE" || name.starts_with("FAILURE REQUESTS")) {
        return ScriptPart::kOtherwise;
    }
    return std::nullopt;
}

bool looks_like_condition(std::string_view line) {
    const std::size_t name_end = std::min(line.find_first_of(" \t("), line.size());
    const std::size_t next = line.find_first_not_of(" \t", name_end);
    return line.starts_with('!') ||
           (next != std::string_view::npos && line[next] == '(' && !parse_operation(line).ok());
}

// Sorts the lines of a script into its three parts.
class ScriptReader {
public:
    Status add(std::string_view line) {
        ++line_number_;
        if (line.empty()) {
            ++gap_;
            unconfirmed_line_ = 0;
            return {};
        }
        if (line.starts_with('#')) {
            is_gap_commented_ = is_gap_commented_ || gap_ > 0;
            return {};
        }
        const auto heading = heading_of(line);
        const Status added = heading                      ? begin_part(*heading)
                             : looks_like_condition(line) ? add_condition(line)
                                                          : add_operation(line);
        gap_ = 0;
        is_gap_commented_ = false;
        return added.ok() ? added : script_error(line_number_, added.message());
    }

    Result<json::object> finish() {
        if (unconfirmed_line_ != 0) {
            return script_error(unconfirmed_line_, kInDoubt);
        }
        if (std::ranges::all_of(parts_, &json::array::empty)) {
            return usage_error(
                "there is no condition and no operation; `kvstore txn --help` shows examples");
        }
        json::object body;
        body["conditions"] = std::move(parts_[0]);
        body["operations"] = std::move(parts_[1]);
        body["otherwise"] = std::move(parts_[2]);
        return body;
    }

private:
    static constexpr std::string_view kInDoubt =
        "several empty lines above make it unclear when this runs; write `then` or `otherwise` "
        "on a line before it";

    Status begin_part(ScriptPart part) {
        const bool is_first =
            part == ScriptPart::kConditions && !has_headings_ && parts_[0].empty();
        if (part < part_ || (part == part_ && !is_first)) {
            return usage_error("each part may appear only once, in the order if, then, otherwise");
        }
        has_headings_ = true;
        part_ = part;
        return {};
    }

    Status add_condition(std::string_view line) {
        KVSTORE_TRY(json::object condition, parse_condition(line));
        if (part_ != ScriptPart::kConditions) {
            return usage_error(
                "conditions must come before all operations; a file holds one transaction");
        }
        parts_[0].emplace_back(std::move(condition));
        return {};
    }

    // Follows the empty lines above an operation.
    Status pass_gap() {
        if (part_ == ScriptPart::kConditions && (gap_ < 2 || parts_[0].empty())) {
            part_ = ScriptPart::kThen;
        } else if (part_ == ScriptPart::kConditions) {
            if (gap_ > 2 || is_gap_commented_ || has_headings_) {
                return usage_error(std::string(kInDoubt));
            }
            // To etcdctl this is an empty `then`, if an empty line also ends what follows.
            part_ = ScriptPart::kOtherwise;
            unconfirmed_line_ = line_number_;
        } else if (gap_ > 0 && !has_headings_) {
            if (part_ == ScriptPart::kOtherwise || parts_[0].empty()) {
                return usage_error(
                    "the empty line above would begin a part that never runs; remove it, or "
                    "name the parts with lines `then` and `otherwise`");
            }
            part_ = ScriptPart::kOtherwise;
        }
        return {};
    }

    Status add_operation(std::string_view line) {
        KVSTORE_TRY(json::object operation, parse_operation(line));
        KVSTORE_TRY_OK(pass_gap());
        if (part_ == ScriptPart::kOtherwise && parts_[0].empty()) {
            return usage_error("without a condition, `otherwise` never runs");
        }
        parts_[static_cast<std::size_t>(part_)].emplace_back(std::move(operation));
        return {};
    }

    std::array<json::array, 3> parts_;
    ScriptPart part_ = ScriptPart::kConditions;
    std::size_t line_number_ = 0;
    std::size_t gap_ = 0;  // empty lines since the last one that said something
    bool is_gap_commented_ = false;
    bool has_headings_ = false;
    std::size_t unconfirmed_line_ = 0;
};

Result<json::object> read_json_script(std::string_view text, std::string_view object) {
    json::parse_options options;
    options.allow_comments = true;
    options.allow_trailing_commas = true;
    json::stream_parser parser({}, options);
    boost::system::error_code error;
    auto line = static_cast<std::size_t>(std::count(text.begin(), object.begin(), '\n'));
    // Line by line, because the count that write() returns is invalid after a malformed comment.
    for (; !error && !object.empty(); ++line) {
        const std::size_t size = std::min(object.find('\n'), object.size() - 1) + 1;
        parser.write(object.substr(0, size), error);
        object.remove_prefix(size);
    }
    if (!error) {
        parser.finish(error);
    }
    if (error) {
        return script_error(line, "invalid JSON: " + error.message());
    }
    return std::move(parser.release().as_object());
}

}  // namespace

Result<json::object> read_txn_script(TextSource source) {
    std::string text;
    for (bool has_more = true; has_more;) {
        KVSTORE_TRY(const Bytes piece, source.read());
        text += piece;
        has_more = !piece.empty();
        if (text.size() > kScriptBytesMax) {
            return Status(Code::kTooLarge,
                          "a transaction has at most " + format_size(kScriptBytesMax) +
                              "; `kvstore import` writes any number of keys");
        }
    }
    ScriptReader reader;
    bool has_begun = false;
    for (std::string_view rest = text; !rest.empty();) {
        const std::size_t size = std::min(rest.find('\n'), rest.size());
        const std::string_view line = trim_script_line(rest.substr(0, size));
        if (!has_begun && line.starts_with('{')) {
            const std::size_t end = rest.find_last_not_of(" \t\r\n\x1a") + 1;
            return read_json_script(text, rest.substr(0, end).substr(rest.find('{')));
        }
        has_begun = has_begun || (!line.empty() && !line.starts_with('#'));
        KVSTORE_TRY_OK(reader.add(line));
        rest.remove_prefix(std::min(size + 1, rest.size()));
    }
    return reader.finish();
}

}  // namespace kvstore::cli
