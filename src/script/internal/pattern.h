// Lua 5.1's patterns. The stock matcher cannot be stopped, and its recursion has no bound.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "base/bytes.h"
#include "script/internal/lua_api.h"

namespace kvstore::script {

// The repetitions (`*`, `+`, `-`, `?`) of a pattern that can have an untried alternative at once.
inline constexpr std::size_t kPatternChoicesMax = 256;

// Matches one pattern against one text. A flaw in the pattern raises an error when it is reached.
class Matcher {
public:
    // `pattern` has no anchor, and ends at its first zero byte.
    Matcher(lua_State* lua, ByteView text, ByteView pattern);

    // Returns: the end of the match that begins at `start`.
    std::optional<std::size_t> match_at(std::size_t start);

    // These describe the last match. Without captures, the whole match counts as capture 0.
    [[nodiscard]] int capture_count() const { return state_.captures; }
    void push_capture(int index);
    // Returns: how many it pushed.
    int push_captures();

private:
    struct State {
        std::size_t in_text = 0;
        std::size_t in_pattern = 0;
        int captures = 0;
        std::uint32_t open_captures = 0;  // one bit for each
    };
    struct Capture {
        std::size_t begin = 0;
        std::size_t end = 0;  // npos for a position
    };
    struct Choice;
    class Choices;

    // Each of these advances `state_` over one item of the pattern, or returns false.
    bool advance(Choices& choices);
    bool advance_repetition(Choices& choices);
    bool advance_balanced();
    bool advance_frontier();
    bool advance_back_reference();
    void open_capture();
    void close_capture();
    // Goes back to the last alternative. Returns: false if none is left.
    bool backtrack(Choices& choices);

    // Zero after the end.
    [[nodiscard]] char pattern_at(std::size_t index) const {
        return index < pattern_.size() ? pattern_[index] : '\0';
    }
    std::size_t end_of_class(std::size_t begin);
    bool is_in_set(char byte, std::size_t begin, std::size_t end);
    bool class_matches(std::size_t in_text, std::size_t begin, std::size_t end);
    void count_steps(std::size_t steps);

    lua_State* lua_;
    ByteView text_;
    ByteView pattern_;
    std::size_t start_ = 0;
    std::size_t steps_ = 0;  // not spent yet
    State state_;
    std::array<Capture, LUA_MAXCAPTURES> captures_;
};

}  // namespace kvstore::script
