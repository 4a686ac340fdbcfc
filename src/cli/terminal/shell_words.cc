#include "cli/terminal/shell_words.h"

#include <algorithm>
#include <cctype>
#include <charconv>

#include <boost/json/stream_parser.hpp>

#include "base/text/ascii.h"
#include "cli/terminal/arguments.h"
#include "cli/terminal/shown_text.h"

namespace kvstore::cli {
namespace {

namespace json = boost::json;

bool is_blank(char c) {
    return c == ' ' || c == '\t' || c == '\r';
}

// The character that a backslash and `c` stand for. Nullopt for a letter or digit without a meaning.
std::optional<char> escaped(char c) {
    switch (c) {
        case 'n': return '\n';
        case 't': return '\t';
        case 'r': return '\r';
        default:
            return std::isalnum(static_cast<unsigned char>(c)) != 0 ? std::nullopt
                                                                    : std::optional(c);
    }
}

// Reads what follows the backslash at `at`, and leaves `at` on the last of it.
std::optional<char> read_escape(std::string_view line, std::size_t& at) {
    ++at;
    if (line[at] == 'x' && at + 2 < line.size()) {
        const char* const digits = line.data() + at + 1;
        unsigned char byte = 0;
        if (std::from_chars(digits, digits + 2, byte, 16).ptr == digits + 2) {
            at += 2;
            return static_cast<char>(byte);
        }
    }
    return escaped(line[at]);
}

bool is_word_end(std::string_view line, std::size_t at) {
    return at == line.size() || is_blank(line[at]);
}

// Nullopt where the quotes are not around the whole word, as in "Ada","Bob".
Result<std::optional<std::string>> take_quoted_word(std::string_view& line) {
    const char quote = line.front();
    std::string word;
    bool has_blank = false;
    std::size_t at = 1;
    for (; at < line.size() && line[at] != quote; ++at) {
        const bool is_escape = quote == '"' && line[at] == '\\' && at + 1 < line.size();
        const std::optional<char> next = is_escape ? read_escape(line, at) : line[at];
        if (!next) {
            return usage_error(std::string("\\") + line[at] +
                               " is not a valid escape; put text with backslashes between ' and '");
        }
        word += *next;
        has_blank = has_blank || is_blank(line[at]);
    }
    const std::string other = quote == '"' ? "'" : "\"";
    if (at == line.size()) {
        return usage_error(std::string("a quote is not closed; put a word that begins with ") +
                           quote + " between " + other + " and " + other);
    }
    if (is_word_end(line, at + 1)) {
        line.remove_prefix(at + 1);
        return std::optional(std::move(word));
    }
    if (has_blank) {
        return usage_error(std::string("a word continues after its closing ") + quote +
                           "; put the whole word between " + other + " and " + other);
    }
    return std::optional<std::string>();
}

// A whole JSON object or array, with the blanks in it. Nullopt where there is none.
std::optional<std::string> take_json_word(std::string_view& line) {
    json::stream_parser parser;
    boost::system::error_code error;
    std::size_t size = parser.write_some(line.data(), line.size(), error);
    if (error || !parser.done()) {
        return std::nullopt;
    }
    while (is_blank(line[size - 1])) {
        --size;
    }
    if (!is_word_end(line, size)) {
        return std::nullopt;
    }
    std::string word(line.substr(0, size));
    line.remove_prefix(size);
    return word;
}

// As typed, but that a backslash before a blank holds the word together.
std::optional<std::string> take_plain_word(std::string_view& line) {
    std::string word;
    std::size_t at = 0;
    for (; !is_word_end(line, at); ++at) {
        const bool holds_blank = line[at] == '\\' && at + 1 < line.size() &&
                                 is_blank(line[at + 1]) && !is_word_end(line, at + 2);
        word += holds_blank ? line[++at] : line[at];
    }
    line.remove_prefix(at);
    return word;
}

}  // namespace

Result<std::optional<std::string>> take_word(std::string_view& line) {
    while (!line.empty() && is_blank(line.front())) {
        line.remove_prefix(1);
    }
    if (line.empty()) {
        return std::optional<std::string>();
    }
    const char first = line.front();
    std::optional<std::string> word;
    if (first == '"' || first == '\'') {
        KVSTORE_TRY(word, take_quoted_word(line));
    } else if (first == '{' || first == '[') {
        word = take_json_word(line);
    }
    return word ? std::move(word) : take_plain_word(line);
}

Result<std::vector<std::string>> split_words(std::string_view line) {
    std::vector<std::string> words;
    for (;;) {
        KVSTORE_TRY(auto word, take_word(line));
        if (!word) {
            return words;
        }
        words.push_back(*std::move(word));
    }
}

std::string shell_word(std::string_view text) {
    constexpr std::string_view kPlainSigns = "_-./:,@+";
    if (!text.empty() && has_letters_or(text, kPlainSigns)) {
        return std::string(text);
    }
    if (terminal_text(text) == text && text.find_first_of("\n\t") == std::string_view::npos) {
        return single_quoted(text);
    }
    std::string word = "$'";
    for (const char c : text) {
        word +=
            has_letters_or({&c, 1}, kPlainSigns) ? std::string(1, c) : "\\x" + hex_text({&c, 1});
    }
    return word + "'";
}

std::string given_flags(const Arguments& arguments,
                        std::span<const FlagSpec> flags,
                        std::initializer_list<std::string_view> except) {
    std::string text;
    for (const FlagSpec& flag : flags) {
        const auto value = arguments.value(flag.name);
        if (value && std::ranges::find(except, flag.name) == except.end()) {
            text += " " + flag.spelled() + (flag.value.empty() ? "" : " " + shell_word(*value));
        }
    }
    return text;
}

}  // namespace kvstore::cli
