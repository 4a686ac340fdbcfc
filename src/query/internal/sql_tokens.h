// The tokens of sql.h, one at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/status.h"

namespace kvstore::query::internal {

struct Token {
    enum class Kind : std::uint8_t {
        kEnd,
        kWord,
        kQuotedName,
        kString,
        kNumber,
        kSymbol,
        kUnclosed
    };

    Kind kind = Kind::kEnd;
    std::string text{};  // without its quotes
    std::size_t offset = 0;
};

// Lifetime  Ends before its text.
class SqlTokens {
public:
    explicit SqlTokens(std::string_view text);

    [[nodiscard]] const Token& current() const { return current_; }
    // Of a word, in lower case; otherwise empty.
    [[nodiscard]] const std::string& keyword() const { return keyword_; }
    // Whether it is a word, and an opening parenthesis follows.
    [[nodiscard]] bool is_call() const;
    // Whether it is this keyword in lower case, or this symbol.
    [[nodiscard]] bool is(std::string_view wanted) const {
        return (current_.kind == Token::Kind::kSymbol ? current_.text : keyword_) == wanted;
    }
    // A copy that is at the next token.
    [[nodiscard]] SqlTokens ahead() const;
    // The text from `offset` to the end of the last token that was taken.
    [[nodiscard]] std::string_view taken_since(std::size_t offset) const {
        return text_.substr(offset, taken_end_ - offset);
    }
    // The text from the current token on.
    [[nodiscard]] std::string_view rest() const { return text_.substr(current_.offset); }
    Token take();
    // Takes the current token if is() holds.
    bool accept(std::string_view wanted);
    Status expect(std::string_view wanted);

    // "line 1, column 8: expected WHAT, found 'x'"
    [[nodiscard]] Status unexpected(std::string_view expected) const;
    [[nodiscard]] Status locate(const Status& error, std::size_t offset) const;

private:
    [[nodiscard]] std::size_t skip_blanks(std::size_t at) const;
    void read_quoted();
    void read_next();

    std::string_view text_;
    std::size_t next_ = 0;  // after the current token
    std::size_t taken_end_ = 0;
    Token current_;
    std::string keyword_;
};

}  // namespace kvstore::query::internal
