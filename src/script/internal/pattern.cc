#include "script/internal/pattern.h"

#include <algorithm>
#include <bit>
#include <cctype>
#include <utility>

#include "script/internal/sandbox.h"

namespace kvstore::script {
namespace {

constexpr std::size_t kStepsPerBatch = 64;

// Whether `byte` matches "%" followed by `letter`.
bool matches_escape(char byte, char letter) {
    const int value = static_cast<unsigned char>(byte);
    const bool is_negated = letter >= 'A' && letter <= 'Z';
    const auto result = [is_negated](int is_member) {
        return (is_member != 0) != is_negated;
    };
    switch (is_negated ? letter - 'A' + 'a' : letter) {
        case 'a': return result(std::isalpha(value));
        case 'c': return result(std::iscntrl(value));
        case 'd': return result(std::isdigit(value));
        case 'l': return result(std::islower(value));
        case 'p': return result(std::ispunct(value));
        case 's': return result(std::isspace(value));
        case 'u': return result(std::isupper(value));
        case 'w': return result(std::isalnum(value));
        case 'x': return result(std::isxdigit(value));
        case 'z': return result(value == 0 ? 1 : 0);
        default: return byte == letter;
    }
}

std::uint32_t capture_bit(int index) {
    return 1U << static_cast<unsigned>(index);
}

}  // namespace

// A repetition that can still give up bytes, or take more if it is lazy. A pattern has no branches,
// so the captures before it need no saving.
struct Matcher::Choice {
    std::size_t in_text;
    std::size_t in_text_min;
    std::size_t class_begin;
    std::size_t class_end;  // where its operator is
    int captures;
    std::uint32_t open_captures;
};

// NOLINTNEXTLINE(cppcoreguidelines-pro-type-member-init): clearing would cost more than a match
class Matcher::Choices {
public:
    [[nodiscard]] bool empty() const { return size_ == 0; }
    [[nodiscard]] bool full() const { return size_ == items_.size(); }
    Choice& top() { return items_[size_ - 1]; }
    void push(const Choice& choice) { items_[size_++] = choice; }
    void pop() { --size_; }

private:
    std::array<Choice, kPatternChoicesMax> items_;
    std::size_t size_ = 0;
};

Matcher::Matcher(lua_State* lua, ByteView text, ByteView pattern)
    : lua_(lua), text_(text), pattern_(until_zero(pattern)) {
    Sandbox::of(lua).spend(lua, kStepsPerBatch / 2 + pattern_.size() / kBytesPerStep);
}

// Not inlined, so that the choices are off the stack while gsub() calls a script's function.
[[gnu::noinline]] std::optional<std::size_t> Matcher::match_at(std::size_t start) {
    Choices choices;
    start_ = start;
    state_ = {.in_text = start};
    count_steps(1);
    while (state_.in_pattern < pattern_.size()) {
        count_steps(1);
        if (!advance(choices) && !backtrack(choices)) {
            return std::nullopt;
        }
    }
    return state_.in_text;
}

bool Matcher::advance(Choices& choices) {
    const char first = pattern_[state_.in_pattern];
    const char second = pattern_at(state_.in_pattern + 1);
    if (first == '(') {
        open_capture();
        return true;
    }
    if (first == ')') {
        close_capture();
        return true;
    }
    if (first == '$' && second == '\0') {
        ++state_.in_pattern;
        return state_.in_text == text_.size();
    }
    if (first == '%' && second == 'b') {
        return advance_balanced();
    }
    if (first == '%' && second == 'f') {
        return advance_frontier();
    }
    if (first == '%' && second >= '0' && second <= '9') {
        return advance_back_reference();
    }
    return advance_repetition(choices);
}

bool Matcher::advance_repetition(Choices& choices) {
    const std::size_t begin = state_.in_pattern;
    const std::size_t end = end_of_class(begin);
    const char repetition = pattern_at(end);
    const bool is_lazy = repetition == '-';
    if (!is_lazy && repetition != '*' && repetition != '+' && repetition != '?') {
        state_.in_pattern = end;
        return class_matches(state_.in_text++, begin, end);
    }
    const std::size_t least = state_.in_text + (repetition == '+' ? 1 : 0);
    const std::size_t most = repetition == '?' ? state_.in_text + 1 : text_.size();
    while (!is_lazy && state_.in_text < most && class_matches(state_.in_text, begin, end)) {
        count_steps(1);
        ++state_.in_text;
    }
    state_.in_pattern = end + 1;
    if (is_lazy || state_.in_text > least) {
        if (choices.full()) {
            raise_error(lua_, "pattern too complex");
        }
        choices.push({state_.in_text, least, begin, end, state_.captures, state_.open_captures});
    }
    return state_.in_text >= least;
}

bool Matcher::backtrack(Choices& choices) {
    for (; !choices.empty(); choices.pop()) {
        Choice& choice = choices.top();
        const bool is_lazy = pattern_[choice.class_end] == '-';
        if (is_lazy ? class_matches(choice.in_text, choice.class_begin, choice.class_end)
                    : choice.in_text > choice.in_text_min) {
            choice.in_text = is_lazy ? choice.in_text + 1 : choice.in_text - 1;
            state_ = {choice.in_text, choice.class_end + 1, choice.captures, choice.open_captures};
            return true;
        }
    }
    return false;
}

bool Matcher::advance_balanced() {
    const char opening = pattern_at(state_.in_pattern + 2);
    const char closing = pattern_at(state_.in_pattern + 3);
    if (closing == '\0') {
        raise_error(lua_, "unbalanced pattern");
    }
    state_.in_pattern += 4;
    if (!text_.substr(state_.in_text).starts_with(opening)) {
        return false;
    }
    std::size_t depth = 1;
    for (++state_.in_text; depth > 0 && state_.in_text < text_.size(); ++state_.in_text) {
        count_steps(1);
        if (text_[state_.in_text] == closing) {
            --depth;
        } else if (text_[state_.in_text] == opening) {
            ++depth;
        }
    }
    return depth == 0;
}

bool Matcher::advance_frontier() {
    const std::size_t begin = state_.in_pattern + 2;
    if (pattern_at(begin) != '[') {
        raise_error(lua_, "missing '[' after '%%f' in pattern");
    }
    const std::size_t end = end_of_class(begin);
    const std::size_t here = state_.in_text;
    state_.in_pattern = end;
    return !is_in_set(here == 0 ? '\0' : text_[here - 1], begin, end) &&
           is_in_set(here == text_.size() ? '\0' : text_[here], begin, end);
}

bool Matcher::advance_back_reference() {
    const int index = pattern_[state_.in_pattern + 1] - '1';
    if (index < 0 || index >= state_.captures || (state_.open_captures & capture_bit(index)) != 0) {
        raise_error(lua_, "invalid capture index");
    }
    const Capture& capture = captures_[static_cast<std::size_t>(index)];
    if (capture.end == ByteView::npos) {
        return false;
    }
    const ByteView wanted = text_.substr(capture.begin, capture.end - capture.begin);
    count_steps(wanted.size() / kBytesPerStep);
    const bool is_equal = text_.substr(state_.in_text).starts_with(wanted);
    state_.in_text += wanted.size();
    state_.in_pattern += 2;
    return is_equal;
}

void Matcher::open_capture() {
    if (state_.captures == LUA_MAXCAPTURES) {
        raise_error(lua_, "too many captures");
    }
    const int index = state_.captures++;
    captures_[static_cast<std::size_t>(index)] = {state_.in_text, ByteView::npos};
    if (pattern_at(++state_.in_pattern) == ')') {
        ++state_.in_pattern;
    } else {
        state_.open_captures |= capture_bit(index);
    }
}

void Matcher::close_capture() {
    if (state_.open_captures == 0) {
        raise_error(lua_, "invalid pattern capture");
    }
    const int index = 31 - std::countl_zero(state_.open_captures);
    captures_[static_cast<std::size_t>(index)].end = state_.in_text;
    state_.open_captures &= ~capture_bit(index);
    ++state_.in_pattern;
}

std::size_t Matcher::end_of_class(std::size_t begin) {
    if (pattern_[begin] == '%') {
        if (begin + 1 == pattern_.size()) {
            raise_error(lua_, "malformed pattern (ends with '%%')");
        }
        return begin + 2;
    }
    if (pattern_[begin] != '[') {
        return begin + 1;
    }
    // The first member may be "]".
    const std::size_t first = begin + (pattern_at(begin + 1) == '^' ? 2 : 1);
    for (std::size_t i = first; i < pattern_.size(); i += pattern_[i] == '%' ? 2U : 1U) {
        if (pattern_[i] == ']' && i > first) {
            count_steps((i - begin) / 4);
            return i + 1;
        }
    }
    raise_error(lua_, "malformed pattern (missing ']')");
}

bool Matcher::is_in_set(char byte, std::size_t begin, std::size_t end) {
    count_steps((end - begin) / 4);
    const bool is_negated = pattern_[begin + 1] == '^';
    const auto value = static_cast<unsigned char>(byte);
    const std::size_t closing = end - 1;
    for (std::size_t i = begin + (is_negated ? 2 : 1); i < closing;) {
        bool is_member = false;
        if (pattern_[i] == '%') {
            is_member = matches_escape(byte, pattern_[i + 1]);
            i += 2;
        } else if (i + 2 < closing && pattern_[i + 1] == '-') {
            is_member = value >= static_cast<unsigned char>(pattern_[i]) &&
                        value <= static_cast<unsigned char>(pattern_[i + 2]);
            i += 3;
        } else {
            is_member = byte == pattern_[i++];
        }
        if (is_member) {
            return !is_negated;
        }
    }
    return is_negated;
}

bool Matcher::class_matches(std::size_t in_text, std::size_t begin, std::size_t end) {
    if (in_text >= text_.size()) {
        return false;
    }
    switch (pattern_[begin]) {
        case '.': return true;
        case '%': return matches_escape(text_[in_text], pattern_[begin + 1]);
        case '[': return is_in_set(text_[in_text], begin, end);
        default: return text_[in_text] == pattern_[begin];
    }
}

void Matcher::count_steps(std::size_t steps) {
    steps_ += steps;
    if (steps_ >= kStepsPerBatch) {
        Sandbox::of(lua_).spend(lua_, std::exchange(steps_, 0));
    }
}

void Matcher::push_capture(int index) {
    if (index >= std::max(state_.captures, 1)) {
        raise_error(lua_, "invalid capture index");
    }
    if ((state_.open_captures & capture_bit(index)) != 0) {
        raise_error(lua_, "unfinished capture");
    }
    const Capture capture = state_.captures == 0 ? Capture{start_, state_.in_text}
                                                 : captures_[static_cast<std::size_t>(index)];
    if (capture.end == ByteView::npos) {
        push_size(lua_, capture.begin + 1);
    } else {
        count_steps((capture.end - capture.begin) / kBytesPerStep);
        push_string(lua_, text_.substr(capture.begin, capture.end - capture.begin));
    }
}

int Matcher::push_captures() {
    const int count = std::max(state_.captures, 1);
    luaL_checkstack(lua_, count, "too many captures");
    for (int i = 0; i < count; ++i) {
        push_capture(i);
    }
    return count;
}

}  // namespace kvstore::script
