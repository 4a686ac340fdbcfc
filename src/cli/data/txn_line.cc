// The single lines of a transaction's script.
#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "base/json_escape.h"
#include "base/parse.h"
#include "base/text/ascii.h"
#include "cli/client/client_command.h"
#include "cli/client/lease_calls.h"
#include "cli/data/txn_script.h"
#include "cli/terminal/shell_words.h"
#include "cli/terminal/shown_text.h"
#include "http/json.h"

namespace kvstore::cli {
namespace {

namespace json = boost::json;

struct OperationForm {
    std::string_view name;
    std::string_view op;
    std::string_view usage;
};

constexpr std::string_view kPutUsage = "put KEY VALUE [--ttl TIME | --lease ID]";
constexpr std::array<OperationForm, 9> kOperationForms{{
    {.name = "put", .op = "put", .usage = kPutUsage},
    {.name = "set", .op = "put", .usage = kPutUsage},
    {.name = "get", .op = "get", .usage = "get KEY"},
    {.name = "del", .op = "delete", .usage = "del KEY"},
    {.name = "delete", .op = "delete", .usage = "del KEY"},
    {.name = "remove", .op = "delete", .usage = "del KEY"},
    {.name = "incr", .op = "increment", .usage = "incr KEY [NUMBER]"},
    {.name = "increment", .op = "increment", .usage = "incr KEY [NUMBER]"},
    {.name = "append", .op = "append", .usage = "append KEY VALUE"},
}};

constexpr std::string_view kConditionForms =
    R"(value("k") = "v", mod("k") = 5, version("k") = 1, exists("k") or !exists("k"))";

// For messages.
std::string cited(std::string_view text) {
    constexpr std::size_t kCitedMax = 60;
    return "'" + shown_text(text.substr(0, kCitedMax)) + (text.size() > kCitedMax ? "...'" : "'");
}

// Takes a line apart from left to right.
class LineCursor {
public:
    explicit LineCursor(std::string_view line) : rest_(line) {}

    // Whether only a comment is left, or nothing.
    bool is_at_end() {
        skip_blanks();
        return rest_.empty() || rest_.front() == '#';
    }
    [[nodiscard]] std::string_view rest() const { return rest_; }

    bool take(std::string_view sign) {
        skip_blanks();
        const bool is_there = rest_.starts_with(sign);
        rest_.remove_prefix(is_there ? sign.size() : 0);
        return is_there;
    }

    std::string take_run_of(std::string_view signs) {
        skip_blanks();
        return std::string(cut(rest_.find_first_not_of(signs)));
    }

    std::string take_name() {
        return lower_case(take_run_of("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ_"));
    }

    // `missing` is the message where the line has no more words.
    Result<std::string> take_text(std::string_view missing) {
        KVSTORE_TRY_OK(check_quotes());
        if (rest_ == "#" || rest_.starts_with("# ")) {
            return usage_error(std::string(missing) + "; quote a # that does not start a comment");
        }
        KVSTORE_TRY(auto word, take_word(rest_));
        if (!word) {
            return usage_error(std::string(missing));
        }
        return *std::move(word);
    }

    // The key before a closing parenthesis.
    Result<std::string> take_enclosed() {
        KVSTORE_TRY_OK(check_quotes());
        std::size_t size = rest_.find(')');
        if (rest_.starts_with('"') || rest_.starts_with('\'')) {
            size = 1;
            while (size < rest_.size() && rest_[size] != rest_.front()) {
                size += rest_.front() == '"' && rest_[size] == '\\' ? 2U : 1U;
            }
            ++size;
        }
        KVSTORE_TRY(auto words, split_words(cut(size)));
        if (words.size() != 1 || !take(")")) {
            return usage_error(R"(exactly one key must be between ( and ), as in exists("k"))");
        }
        return std::move(words.front());
    }

private:
    void skip_blanks() { (void)cut(rest_.find_first_not_of(" \t\r")); }

    std::string_view cut(std::size_t size) {
        const std::string_view first = rest_.substr(0, size);
        rest_.remove_prefix(first.size());
        return first;
    }

    // A word processor's quotes would become part of the key or value.
    Status check_quotes() {
        skip_blanks();
        for (const std::string_view quote : {"\u2018", "\u2019", "\u201c", "\u201d", "\u201e"}) {
            if (rest_.starts_with(quote)) {
                return usage_error(std::string(quote) +
                                   " is a typographic quote; write \" instead");
            }
        }
        return {};
    }

    std::string_view rest_;
};

Status check_script_text(std::string_view line) {
    if (is_utf8(line) && !line.contains('\0')) {
        return {};
    }
    return usage_error(
        "this is not UTF-8 text; save the file as UTF-8, and write other bytes as \"\\xNN\"");
}

Status set_script_key(json::object& to, const std::string& key) {
    if (key.empty()) {
        return usage_error("the key is empty");
    }
    http::put_bytes(to, "key", key);
    return {};
}

// `member` is empty for create(), which the server does not compare.
Status compare_number(json::object& to,
                      std::string_view member,
                      std::string_view sign,
                      const std::string& text) {
    const auto number = parse_uint64(text);
    if (!number) {
        return usage_error(cited(text) + " is not an integer of 0 or more");
    }
    const bool is_equal = sign == "=" || sign == "==";
    if (*number == 0 && (is_equal || sign == ">" || sign == "!=")) {
        to["present"] = !is_equal;
    } else if (member.empty()) {
        return usage_error(
            "create() accepts only = 0 (absent) and > 0 (present); compare mod() instead");
    } else if (is_equal) {
        to[member] = *number;
    } else {
        return usage_error("numbers support only =, or > 0 to test that a key exists");
    }
    return {};
}

Status read_comparison(json::object& to, const std::string& name, LineCursor& cursor) {
    const std::string sign = cursor.take_run_of("=!<>");
    if (sign.empty()) {
        return usage_error("= must follow " + name + "(...), as in " +
                           std::string(kConditionForms));
    }
    KVSTORE_TRY(const std::string text, cursor.take_text("a value is missing after " + sign));
    if (name != "value" && name != "exists") {
        const std::string_view member = name == "mod"       ? "mod_revision"
                                        : name == "version" ? "version_count"
                                                            : "";
        return compare_number(to, member, sign, text);
    }
    if (sign != "=" && sign != "==") {
        return usage_error(name + "(...) supports only =; for the opposite, use `otherwise`");
    }
    const std::string truth = name == "exists" ? lower_case(text) : "";
    if (name == "value") {
        http::put_bytes(to, "value", text);
    } else if (truth == "true" || truth == "false") {
        to["present"] = truth == "true";
    } else {
        return usage_error("exists(...) must be true or false, not " + cited(text));
    }
    return {};
}

std::string_view condition_called(std::string_view name) {
    constexpr std::array<std::pair<std::string_view, std::string_view>, 5> kNames{{
        {"value", " v val value "},
        {"mod", " m mod mod_revision "},
        {"version", " ver version version_count "},
        {"create", " c create create_revision "},
        {"exists", " exists "},
    }};
    for (const auto& [known, spellings] : kNames) {
        if (spellings.contains(" " + std::string(name) + " ")) {
            return known;
        }
    }
    return {};
}

Status read_put_flag(json::object& to, LineCursor& cursor) {
    const bool is_ttl = cursor.take("--ttl");
    if (!is_ttl && !cursor.take("--lease")) {
        return {};
    }
    (void)cursor.take("=");
    KVSTORE_TRY(const std::string text, cursor.take_text("write " + std::string(kPutUsage)));
    if (is_ttl) {
        KVSTORE_TRY(to["ttl_seconds"], parse_ttl(shown_text(text)));
    } else {
        KVSTORE_TRY(to["lease"], parse_lease_id(text));
    }
    return {};
}

Status unknown_operation(const std::string& word) {
    std::vector<std::string_view> names;
    names.reserve(kOperationForms.size());
    for (const OperationForm& form : kOperationForms) {
        names.push_back(form.name);
    }
    const std::string_view near = nearest_spelling(lower_case(word.substr(0, 20)), names);
    if (word.contains("\u00a0")) {
        return usage_error("the operation is followed by a no-break space; use a normal space");
    }
    return usage_error("unknown operation " + cited(word) + "; " +
                       (near.empty() ? "use put, get, del, incr, append, or a condition such as "
                                       "exists(\"k\")"
                                     : "did you mean " + std::string(near) + "?"));
}

}  // namespace

std::string_view trim_script_line(std::string_view line) {
    // Also the no-break space, the space of no width, a byte-order mark, and DOS's end of file.
    constexpr std::array<std::string_view, 8> kBlanks{
        " ", "\t", "\r", "\f", "\u00a0", "\u200b", "\ufeff", "\x1a"};
    for (std::size_t before = 0; before != line.size();) {
        before = line.size();
        for (const std::string_view blank : kBlanks) {
            line.remove_prefix(line.starts_with(blank) ? blank.size() : 0);
            line.remove_suffix(line.ends_with(blank) ? blank.size() : 0);
        }
    }
    return line;
}

Result<json::object> parse_condition(std::string_view line) {
    KVSTORE_TRY_OK(check_script_text(line));
    LineCursor cursor(line);
    const bool is_negated = cursor.take("!");
    const std::string name(condition_called(cursor.take_name()));
    if (name.empty() || !cursor.take("(") || (is_negated && name != "exists")) {
        return usage_error(cited(line) + " is not a condition; write " +
                           std::string(kConditionForms));
    }
    json::object condition;
    KVSTORE_TRY(const std::string key, cursor.take_enclosed());
    KVSTORE_TRY_OK(set_script_key(condition, key));
    if (name == "exists" && (is_negated || cursor.is_at_end())) {
        condition["present"] = !is_negated;
    } else {
        KVSTORE_TRY_OK(read_comparison(condition, name, cursor));
    }
    if (!cursor.is_at_end()) {
        return usage_error(
            cited(cursor.rest()) +
            " is unexpected; a line has one condition, and text with spaces needs quotes");
    }
    return condition;
}

Result<json::object> parse_operation(std::string_view line) {
    KVSTORE_TRY_OK(check_script_text(line));
    LineCursor cursor(line);
    KVSTORE_TRY(const std::string word, cursor.take_text("an operation is missing"));
    const auto* const form =
        std::ranges::find(kOperationForms, lower_case(word), &OperationForm::name);
    if (form == kOperationForms.end()) {
        return unknown_operation(word);
    }
    const std::string usage = "write " + std::string(form->usage);
    json::object operation;
    operation["op"] = form->op;
    KVSTORE_TRY(const std::string key, cursor.take_text("the key is missing; " + usage));
    KVSTORE_TRY_OK(set_script_key(operation, key));
    if (form->op == "put" || form->op == "append") {
        if (LineCursor ahead = cursor; ahead.take("--ttl") || ahead.take("--lease")) {
            return usage_error("the value is missing; " + usage);
        }
        KVSTORE_TRY(const std::string value, cursor.take_text("the value is missing; " + usage));
        http::put_bytes(operation, "value", value);
    }
    if (form->op == "put") {
        KVSTORE_TRY_OK(read_put_flag(operation, cursor));
    } else if (form->op == "increment") {
        KVSTORE_TRY(const std::string text,
                    cursor.is_at_end() ? Result<std::string>("1") : cursor.take_text(usage));
        const auto by = parse_int64(text);
        if (!by) {
            return usage_error(cited(text) + " is not a 64-bit integer; " + usage);
        }
        operation["by"] = *by;
    }
    if (!cursor.is_at_end()) {
        return usage_error(cited(cursor.rest()) + " is unexpected; " + usage +
                           ", and quote text with spaces");
    }
    return operation;
}

}  // namespace kvstore::cli
