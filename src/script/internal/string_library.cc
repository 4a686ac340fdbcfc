// Lua's string functions whose time is not bounded by the size of their arguments.
#include <algorithm>
#include <cstdint>
#include <cstring>
#include <optional>

#include "script/internal/libraries.h"
#include "script/internal/pattern.h"
#include "script/internal/sandbox.h"

namespace kvstore::script {
namespace {

int string_rep(lua_State* lua) {
    const ByteView text = check_string(lua, 1);
    const auto count = static_cast<std::size_t>(std::max(luaL_checkint(lua, 2), 0));
    std::size_t size = 0;
    if (__builtin_mul_overflow(text.size(), count, &size)) {
        Sandbox::of(lua).stop(lua, End::kOutOfMemory);
    }
    StringBuilder result(lua);
    char* const place = result.extend(size);
    for (std::size_t done = size == 0 ? 0 : text.copy(place, size); done < size; done *= 2) {
        std::memcpy(place + done, place, std::min(done, size - done));
    }
    Sandbox::of(lua).spend(lua, size / kBytesPerStep);
    result.push();
    return 1;
}

// The third argument, as an offset into the text.
std::size_t search_start(lua_State* lua, ByteView text) {
    const auto size = static_cast<std::int64_t>(text.size());
    const std::int64_t position = luaL_optinteger(lua, 3, 1);
    const std::int64_t offset = position < 0 ? size + position : position - 1;
    return static_cast<std::size_t>(std::clamp<std::int64_t>(offset, 0, size));
}

bool take_anchor(ByteView& pattern) {
    const bool is_anchored = pattern.starts_with('^');
    pattern.remove_prefix(is_anchored ? 1 : 0);
    return is_anchored;
}

struct Match {
    std::size_t begin = 0;
    std::size_t end = 0;
};

// The first match that begins from `first` to `last`.
std::optional<Match> find_match(Matcher& matcher, std::size_t first, std::size_t last) {
    for (std::size_t begin = first; begin <= last; ++begin) {
        if (const std::optional<std::size_t> end = matcher.match_at(begin)) {
            return Match{begin, *end};
        }
    }
    return std::nullopt;
}

int find_plain(lua_State* lua, ByteView text, std::size_t start, ByteView wanted) {
    // Unlike ByteView::find(), this takes linear time.
    const auto* const found = static_cast<const char*>(
        memmem(text.data() + start, text.size() - start, wanted.data(), wanted.size()));
    const auto begin =
        found == nullptr ? text.size() : static_cast<std::size_t>(found - text.data());
    Sandbox::of(lua).spend(lua, (begin - start + wanted.size()) / kBytesPerStep);
    if (found == nullptr) {
        lua_pushnil(lua);
        return 1;
    }
    push_size(lua, begin + 1);
    push_size(lua, begin + wanted.size());
    return 2;
}

int string_find(lua_State* lua) {
    const ByteView text = check_string(lua, 1);
    ByteView pattern = check_string(lua, 2);
    const std::size_t start = search_start(lua, text);
    if (lua_toboolean(lua, 4) != 0 || std::strpbrk(lua_tostring(lua, 2), "$%(*+-.?[^") == nullptr) {
        return find_plain(lua, text, start, pattern);
    }
    const std::size_t last = take_anchor(pattern) ? start : text.size();
    Matcher matcher(lua, text, pattern);
    const std::optional<Match> match = find_match(matcher, start, last);
    if (!match) {
        lua_pushnil(lua);
        return 1;
    }
    push_size(lua, match->begin + 1);
    push_size(lua, match->end);
    return matcher.capture_count() == 0 ? 2 : 2 + matcher.push_captures();
}

int string_match(lua_State* lua) {
    const ByteView text = check_string(lua, 1);
    ByteView pattern = check_string(lua, 2);
    const std::size_t start = search_start(lua, text);
    const std::size_t last = take_anchor(pattern) ? start : text.size();
    Matcher matcher(lua, text, pattern);
    if (!find_match(matcher, start, last)) {
        lua_pushnil(lua);
        return 1;
    }
    return matcher.push_captures();
}

// Its upvalues are the text, the pattern and the offset to continue at.
int next_match(lua_State* lua) {
    const ByteView text = string_at(lua, lua_upvalueindex(1));
    Matcher matcher(lua, text, string_at(lua, lua_upvalueindex(2)));
    const auto start = static_cast<std::size_t>(lua_tointeger(lua, lua_upvalueindex(3)));
    const std::optional<Match> match = find_match(matcher, start, text.size());
    if (!match) {
        return 0;
    }
    push_size(lua, std::max(match->end, match->begin + 1));
    lua_replace(lua, lua_upvalueindex(3));
    return matcher.push_captures();
}

int string_gmatch(lua_State* lua) {
    check_string(lua, 1);
    check_string(lua, 2);
    lua_settop(lua, 2);
    push_size(lua, 0);
    lua_pushcclosure(lua, &next_match, 3);
    return 1;
}

// Expands "%0" to "%9" in the third argument.
void add_template(lua_State* lua, Matcher& matcher, ByteView matched, StringBuilder& result) {
    ByteView rest = string_at(lua, 3);
    for (std::size_t at = rest.find('%'); at != ByteView::npos; at = rest.find('%')) {
        result.add(rest.substr(0, at));
        const char code = at + 1 < rest.size() ? rest[at + 1] : '\0';
        rest.remove_prefix(std::min(at + 2, rest.size()));
        if (code == '0') {
            result.add(matched);
        } else if (code >= '1' && code <= '9') {
            matcher.push_capture(code - '1');
            result.add(string_at(lua, -1));
            lua_pop(lua, 1);
        } else {
            result.add(code);
        }
    }
    result.add(rest);
}

void add_replacement(lua_State* lua, Matcher& matcher, ByteView matched, StringBuilder& result) {
    if (lua_isfunction(lua, 3)) {
        lua_pushvalue(lua, 3);
        lua_call(lua, matcher.push_captures(), 1);
    } else if (lua_istable(lua, 3)) {
        matcher.push_capture(0);
        lua_gettable(lua, 3);
    } else {
        add_template(lua, matcher, matched, result);
        return;
    }
    const bool is_kept = lua_toboolean(lua, -1) == 0;
    if (!is_kept && lua_isstring(lua, -1) == 0) {
        raise_error(lua, "invalid replacement value (a %s)", luaL_typename(lua, -1));
    }
    result.add(is_kept ? matched : string_at(lua, -1));
    lua_pop(lua, 1);
}

int string_gsub(lua_State* lua) {
    const ByteView text = check_string(lua, 1);
    ByteView pattern = check_string(lua, 2);
    const int count_max = luaL_optint(lua, 4, INT32_MAX);
    luaL_argcheck(lua,
                  lua_isstring(lua, 3) != 0 || lua_isfunction(lua, 3) || lua_istable(lua, 3),
                  3,
                  "string/function/table expected");
    const std::size_t last = take_anchor(pattern) ? 0 : text.size();
    Matcher matcher(lua, text, pattern);
    StringBuilder result(lua);
    int count = 0;
    std::size_t copied = 0;
    for (std::size_t start = 0; count < count_max; ++count) {
        const std::optional<Match> match = find_match(matcher, start, last);
        if (!match) {
            break;
        }
        result.add(text.substr(copied, match->begin - copied));
        add_replacement(lua, matcher, text.substr(match->begin, match->end - match->begin), result);
        copied = match->end;
        start = std::max(match->end, match->begin + 1);
    }
    result.add(text.substr(copied));
    result.push();
    lua_pushinteger(lua, count);
    return 2;
}

}  // namespace

void open_string(lua_State* lua) {
    lua_pushcfunction(lua, &luaopen_string);
    lua_call(lua, 0, 1);
    set_function(lua, "rep", &string_rep);
    set_function(lua, "find", &string_find);
    set_function(lua, "match", &string_match);
    set_function(lua, "gmatch", &string_gmatch);
    set_function(lua, "gfind", &string_gmatch);
    set_function(lua, "gsub", &string_gsub);
    guard_function(lua, "char", &count_conversions);
    guard_function(lua, "format", &count_conversions);
}

}  // namespace kvstore::script
