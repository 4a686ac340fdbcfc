#include "frontend/resp/request_parser.h"

#include <charconv>
#include <utility>

#include "base/parse.h"

namespace kvstore::resp {
namespace {

// Room for more arguments is given back after the request that needed it.
constexpr std::size_t kKeptPlacesMax = 4096;

constexpr bool is_blank(char c) {
    return c == ' ' || c == '\n' || c == '\r' || c == '\t' || c == '\v' || c == '\f';
}

constexpr char escaped(char c) {
    switch (c) {
        case 'n': return '\n';
        case 'r': return '\r';
        case 't': return '\t';
        case 'b': return '\b';
        case 'a': return '\a';
        default: return c;
    }
}

// Moves the quoted text at the start of `line` to `to`, without its quotes and escapes.
// Returns: false when the quote is not closed, or closed within a word.
bool take_quoted(ByteView& line, Bytes& to) {
    const char quote = line.front();
    std::size_t at = 1;
    while (at < line.size() && line[at] != quote) {
        const ByteView next = line.substr(at, 4);
        unsigned char byte = 0;
        if (quote == '"' && next.size() == 4 && next.starts_with("\\x") &&
            std::from_chars(&next[2], &next[3] + 1, byte, 16).ptr == &next[3] + 1) {
            to.push_back(static_cast<char>(byte));
            at += 4;
        } else if (next.size() > 1 && next[0] == '\\' && (quote == '"' || next[1] == quote)) {
            to.push_back(escaped(next[1]));
            at += 2;
        } else {
            to.push_back(line[at++]);
        }
    }
    if (at == line.size()) {
        return false;
    }
    line.remove_prefix(at + 1);
    return line.empty() || is_blank(line.front());
}

// Splits a line into words as a shell would: "double quoted" words know \n \r \t \b \a \xHH,
// 'single quoted' ones know \'. The words stand one after another in `bytes`, their ends in `ends`.
// Returns: false when quotes are not closed, or closed within a word.
bool split_words(ByteView line, Bytes& bytes, std::vector<std::size_t>& ends) {
    while (!line.empty()) {
        if (is_blank(line.front())) {
            line.remove_prefix(1);
            continue;
        }
        while (!line.empty() && !is_blank(line.front())) {
            if (line.front() != '"' && line.front() != '\'') {
                bytes.push_back(line.front());
                line.remove_prefix(1);
            } else if (!take_quoted(line, bytes)) {
                return false;
            }
        }
        ends.push_back(bytes.size());
    }
    return true;
}

}  // namespace

RequestParser::Outcome RequestParser::parse(ByteView input) {
    if (!error_.empty()) {
        return Outcome::kError;
    }
    wanted_ = 0;
    if (input.empty()) {
        return Outcome::kIncomplete;
    }
    if (input.front() != '*') {
        return parse_inline(input);
    }
    return position_ == 0 && parse_whole_array(input) ? Outcome::kRequest : parse_array(input);
}

std::size_t RequestParser::advance() {
    const std::size_t size = position_;
    rewind();
    return size;
}

void RequestParser::rewind() {
    position_ = 0;
    searched_ = 0;
    left_ = 0;
    has_count_ = false;
    has_size_ = false;
    wanted_ = 0;
    error_.clear();
    places_.clear();
    views_.clear();
    if (places_.capacity() > kKeptPlacesMax) {
        places_.shrink_to_fit();
        views_.shrink_to_fit();
    }
}

// Takes nothing and returns false unless take_plain() suits the request.
bool RequestParser::parse_whole_array(ByteView input) {
    const char* at = input.data();
    const char* const end = at + input.size();
    std::size_t count = 0;
    // An argument has at least six bytes, so a false count cannot ask for much memory.
    if (take_plain_number('*', at, end, count) == nullptr || count > input.size() / 6) {
        return false;
    }
    views_.resize(count);
    if (take_plain(at, end, views_) == 0) {
        views_ = std::vector<ByteView>();
        return false;
    }
    position_ = static_cast<std::size_t>(at - input.data());
    return true;
}

RequestParser::Outcome RequestParser::parse_array(ByteView input) {
    if (!has_count_) {
        std::int64_t count = 0;
        const Outcome outcome = take_number(input, "too big mbulk count string", &count);
        if (outcome != Outcome::kRequest) {
            return outcome;
        }
        if (count > static_cast<std::int64_t>(limits_.arguments_max)) {
            return fail("invalid multibulk length");
        }
        has_count_ = true;
        left_ = count > 0 ? static_cast<std::size_t>(count) : 0;
    }
    while (left_ > 0) {
        const Outcome outcome = take_argument(input);
        if (outcome != Outcome::kRequest) {
            return outcome;
        }
    }
    views_.clear();
    for (const Place& place : places_) {
        views_.push_back(input.substr(place.offset, place.size));
    }
    return Outcome::kRequest;
}

RequestParser::Outcome RequestParser::take_argument(ByteView input) {
    if (!has_size_) {
        if (position_ >= input.size()) {
            return Outcome::kIncomplete;
        }
        std::int64_t size = 0;
        const char type = input[position_];
        if (type != '$' && input.find('\r', position_) != ByteView::npos) {
            return fail(std::string("expected '$', got '") + type + "'");
        }
        const Outcome outcome = take_number(input, "too big bulk count string", &size);
        if (outcome != Outcome::kRequest) {
            return outcome;
        }
        if (size < 0 || static_cast<std::uint64_t>(size) > limits_.argument_bytes_max) {
            return fail("invalid bulk length");
        }
        has_size_ = true;
        size_ = static_cast<std::size_t>(size);
    }
    const std::size_t end = position_ + size_ + 2;
    if (input.size() < end) {
        wanted_ = end;
        return Outcome::kIncomplete;
    }
    places_.push_back({.offset = position_, .size = size_});
    position_ = end;
    searched_ = end;
    has_size_ = false;
    --left_;
    return Outcome::kRequest;
}

RequestParser::Outcome RequestParser::take_number(ByteView input,
                                                  std::string_view too_big,
                                                  std::int64_t* number) {
    // Nearly all counts and sizes have one or two digits.
    const std::size_t rest = input.size() - position_;
    if (rest >= 4 && input[position_ + 2] == '\r') {
        const char digit = input[position_ + 1];
        if (digit >= '0' && digit <= '9') {
            *number = digit - '0';
            position_ += 4;
            searched_ = position_;
            return Outcome::kRequest;
        }
    }
    const std::size_t end = input.find('\r', searched_);
    if (end == ByteView::npos) {
        if (rest > limits_.inline_bytes_max) {
            return fail(std::string(too_big));
        }
        searched_ = input.size();
        return Outcome::kIncomplete;
    }
    if (end + 2 > input.size()) {
        searched_ = end;
        return Outcome::kIncomplete;
    }
    const auto parsed = parse_int64(input.substr(position_ + 1, end - position_ - 1));
    if (!parsed) {
        return fail(has_count_ ? "invalid bulk length" : "invalid multibulk length");
    }
    *number = *parsed;
    position_ = end + 2;
    searched_ = position_;
    return Outcome::kRequest;
}

RequestParser::Outcome RequestParser::parse_inline(ByteView input) {
    const std::size_t end = input.find('\n', searched_);
    if (end == ByteView::npos) {
        if (input.size() > limits_.inline_bytes_max) {
            return fail("too big inline request");
        }
        searched_ = input.size();
        return Outcome::kIncomplete;
    }
    inline_bytes_.clear();
    std::vector<std::size_t> ends;
    if (!split_words(input.substr(0, end), inline_bytes_, ends)) {
        return fail("unbalanced quotes in request");
    }
    std::size_t begin = 0;
    views_.clear();
    for (const std::size_t word_end : ends) {
        views_.push_back(ByteView(inline_bytes_).substr(begin, word_end - begin));
        begin = word_end;
    }
    position_ = end + 1;
    return Outcome::kRequest;
}

RequestParser::Outcome RequestParser::fail(std::string error) {
    error_ = std::move(error);
    return Outcome::kError;
}

}  // namespace kvstore::resp
