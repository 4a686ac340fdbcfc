#include "query/json_repair.h"

#include <algorithm>
#include <charconv>
#include <utility>

namespace kvstore::query {
namespace {

constexpr std::size_t kUnicodeEscapeSize = 6;

enum class Surrogate : std::uint8_t { kNone, kHigh, kLow };

Surrogate surrogate_at(std::string_view text) {
    unsigned unit = 0;
    if (text.size() >= kUnicodeEscapeSize && text.starts_with("\\u")) {
        std::from_chars(text.begin() + 2, text.begin() + kUnicodeEscapeSize, unit, 16);
    }
    if (unit < 0xd800U || unit > 0xdfffU) {
        return Surrogate::kNone;
    }
    return unit < 0xdc00U ? Surrogate::kHigh : Surrogate::kLow;
}

bool is_word_byte(char byte) {
    return static_cast<unsigned char>(byte) > ' ' && byte != '"' && byte != ',' && byte != ':' &&
           byte != '[' && byte != ']' && byte != '{' && byte != '}';
}

// One pass over the tokens of a text. The parser checks the grammar of the result.
class JsonRepair {
public:
    JsonRepair(JsonParser& parser, std::string_view text) : parser_(parser), rest_(text) {}

    void read(Row& row) {
        while (!rest_.empty()) {
            copy_token();
        }
        if (altered_.empty()) {
            return;
        }
        altered_.front() = '[';
        const std::optional<Json> names = parser_.try_parse(altered_ += ']');
        if (!names) {
            return;
        }
        for (const Json name : names->items()) {
            row.altered.emplace_back(name.as_string());
        }
        std::ranges::sort(row.altered);
        row.object = parser_.try_parse(text_);
    }

private:
    std::string_view take(std::size_t size) {
        const std::string_view taken = rest_.substr(0, size);
        rest_.remove_prefix(taken.size());
        return taken;
    }

    std::string_view take_while(auto holds) {
        return take(
            static_cast<std::size_t>(std::ranges::find_if_not(rest_, holds) - rest_.begin()));
    }

    void copy_token() {
        if (is_word_byte(rest_.front())) {
            copy_word(take_while(is_word_byte));
        } else if (rest_.front() == ' ') {
            text_ += take(rest_.find_first_not_of(' ')).front();
        } else if (rest_.front() == '"') {
            copy_string();
        } else {
            copy_symbol(take(1).front());
        }
    }

    void copy_symbol(char symbol) {
        const bool closes = symbol == '}' || symbol == ']';
        if (depth_ == 1 && (closes || symbol == ',')) {
            if (std::exchange(is_altered_, false)) {
                altered_.append(",").append(name_);
            }
            name_.clear();
        }
        if ((symbol == '{' || symbol == '[') && depth_++ == kJsonDepthMax) {
            deep_start_ = text_.size();
        }
        text_ += symbol;
        if (!closes || depth_ == 0) {
            return;
        }
        if (--depth_ == kJsonDepthMax) {
            text_.resize(deep_start_);
            substitute("null");
        }
    }

    void copy_string() {
        const std::size_t start = text_.size();
        text_ += take(1);
        while (!rest_.empty() && rest_.front() != '"') {
            const Surrogate first = surrogate_at(rest_);
            if (first == Surrogate::kNone) {
                text_ += take(rest_.front() == '\\' ? 2 : 0);
                text_ += take_while([](char byte) { return byte != '"' && byte != '\\'; });
            } else if (first == Surrogate::kHigh &&
                       surrogate_at(rest_.substr(kUnicodeEscapeSize)) == Surrogate::kLow) {
                text_ += take(2 * kUnicodeEscapeSize);
            } else {
                take(kUnicodeEscapeSize);
                substitute("\\ufffd");
            }
        }
        text_ += take(1);
        if (name_.empty()) {
            name_ = text_.substr(start);
        }
    }

    void copy_word(std::string_view word) {
        constexpr std::size_t kSafeDigitsMax = 18;
        const bool may_overflow =
            word.find_first_not_of("0123456789+-.eE") == std::string_view::npos &&
            (word.size() > kSafeDigitsMax || word.find_first_of("eE") != std::string_view::npos);
        if (word == "NaN" || word == "Infinity" || word == "-Infinity") {
            substitute("null");
        } else if (may_overflow && !parser_.try_parse(word)) {
            const std::string real = std::string(word) + ".0";
            substitute(parser_.try_parse(real) ? std::string_view(real) : "null");
        } else {
            text_ += word;
        }
    }

    void substitute(std::string_view replacement) {
        text_ += replacement;
        is_altered_ = true;
    }

    JsonParser& parser_;
    std::string_view rest_;
    std::string text_;
    std::size_t depth_ = 0;
    std::size_t deep_start_ = 0;  // in `text_`, of the value that is too deep
    std::string name_;            // of the current top-level member, as JSON
    bool is_altered_ = false;     // that member
    std::string altered_;         // names as JSON, each after a comma
};

}  // namespace

void read_json_row(JsonParser& parser, ByteView value, Row& row) {
    row.text = value;
    row.object = parse_object(parser, value);
    if (!row.object && starts_like_object(value)) {
        JsonRepair(parser, value).read(row);
        row.is_unread = !row.object;
    }
}

}  // namespace kvstore::query
