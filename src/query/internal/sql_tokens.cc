#include "query/internal/sql_tokens.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/text/ascii.h"
#include "query/values/field.h"

namespace kvstore::query::internal {
namespace {

using Kind = Token::Kind;

constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";
constexpr auto kPairs = std::to_array<std::string_view>({"<=", ">=", "<>", "!=", "==", "||", "::"});

// Other characters need double quotes, so that a pasted typographic quote or blank is an error.
bool is_of_word(char c) {
    return is_digit(c) || c == '_' || is_letter(c);
}

// It includes letters, so that `10x` is one malformed number.
std::size_t size_of_number(std::string_view text) {
    std::size_t size = 1;
    while (size < text.size() &&
           (is_of_word(text[size]) || text[size] == '.' ||
            ((text[size] == '-' || text[size] == '+') && to_lower(text[size - 1]) == 'e'))) {
        ++size;
    }
    return size;
}

}  // namespace

SqlTokens::SqlTokens(std::string_view text)
    : text_(text.substr(text.starts_with(kByteOrderMark) ? kByteOrderMark.size() : 0)) {
    read_next();
}

// It stops at a comment that is not closed.
std::size_t SqlTokens::skip_blanks(std::size_t at) const {
    for (;;) {
        at = std::min(text_.find_first_not_of(" \t\r\n", at), text_.size());
        const std::string_view start = text_.substr(at, 2);
        const std::size_t end = start == "/*" ? text_.find("*/", at + 2) : std::string_view::npos;
        if (start == "--") {
            at = text_.find('\n', at);
        } else if (end != std::string_view::npos) {
            at = end + 2;
        } else {
            return at;
        }
    }
}

// A doubled quote stands for one.
void SqlTokens::read_quoted() {
    const char quote = text_[next_++];
    current_.kind = quote == '"' ? Kind::kQuotedName : Kind::kString;
    for (;; current_.text += text_[next_++]) {
        const std::size_t end = text_.find(quote, next_);
        if (end == std::string_view::npos) {
            current_.kind = Kind::kUnclosed;
            next_ = text_.size();
            return;
        }
        current_.text += text_.substr(next_, end - next_);
        next_ = end + 1;
        if (!text_.substr(next_).starts_with(quote)) {
            return;
        }
    }
}

void SqlTokens::read_next() {
    taken_end_ = next_;
    next_ = skip_blanks(next_);
    current_ = {.offset = next_};
    keyword_.clear();
    const std::string_view rest = text_.substr(next_);
    if (rest.empty()) {
        return;
    }
    if (rest.front() == '\'' || rest.front() == '"') {
        read_quoted();
        return;
    }
    if (rest.starts_with("/*")) {
        current_.kind = Kind::kUnclosed;
        next_ = text_.size();
        return;
    }
    // In a path, a dot follows a name.
    const bool may_be_fraction = rest.size() > 1 && rest.front() == '.' && next_ > 0 &&
                                 !is_of_word(text_[next_ - 1]) && text_[next_ - 1] != '"';
    if (is_digit(rest[may_be_fraction ? 1 : 0])) {
        current_.kind = Kind::kNumber;
        current_.text = rest.substr(0, size_of_number(rest));
    } else if (is_of_word(rest.front())) {
        current_.kind = Kind::kWord;
        current_.text.assign(rest.begin(), std::ranges::find_if_not(rest, is_of_word));
        std::ranges::transform(current_.text, std::back_inserter(keyword_), to_lower);
    } else {
        const std::string_view pair = rest.substr(0, 2);
        const bool is_pair = std::ranges::count(kPairs, pair) != 0;
        current_.kind = Kind::kSymbol;
        current_.text = is_pair ? pair : first_characters(rest, 1);
    }
    next_ += current_.text.size();
}

bool SqlTokens::is_call() const {
    return current_.kind == Kind::kWord && text_.substr(skip_blanks(next_)).starts_with('(');
}

SqlTokens SqlTokens::ahead() const {
    SqlTokens next = *this;
    next.read_next();
    return next;
}

Token SqlTokens::take() {
    Token taken = std::move(current_);
    read_next();
    return taken;
}

bool SqlTokens::accept(std::string_view wanted) {
    if (!is(wanted)) {
        return false;
    }
    read_next();
    return true;
}

Status SqlTokens::expect(std::string_view wanted) {
    return accept(wanted) ? Status() : unexpected(in_quotes(wanted));
}

Status SqlTokens::unexpected(std::string_view expected) const {
    std::string found = in_quotes(current_.text);
    switch (current_.kind) {
        case Kind::kEnd: found = "the end"; break;
        case Kind::kUnclosed:
            found = text_[current_.offset] == '/' ? "a comment that is not closed"
                                                  : "a quote that is not closed";
            break;
        case Kind::kString: found = "a text in single quotes; a name takes double quotes"; break;
        case Kind::kQuotedName:
            found = "a name in double quotes; a text takes single quotes";
            break;
        default: break;
    }
    if (current_.kind == Kind::kSymbol &&
        static_cast<unsigned char>(current_.text.front()) >= 0x80) {
        found += "; use plain quotes and blanks, and double quotes around such a name";
    }
    return locate(
        {Code::kInvalidArgument, "expected " + std::string(expected) + ", found " + found},
        current_.offset);
}

Status SqlTokens::locate(const Status& error, std::size_t offset) const {
    const std::string_view before = text_.substr(0, offset);
    const std::size_t column = count_characters(before.substr(before.rfind('\n') + 1)) + 1;
    return error.with_context("line " + std::to_string(std::ranges::count(before, '\n') + 1) +
                              ", column " + std::to_string(column));
}

}  // namespace kvstore::query::internal
