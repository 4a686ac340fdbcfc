// Lua's C interface, with byte views.
//
// A Lua error is a longjmp. No object with a destructor may be live across a call that can raise
// one, which is every call that allocates or counts steps.
#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <utility>

#include <lua5.1/lua.hpp>

#include "base/bytes.h"

namespace kvstore::script {

// Empty unless the value is a string or a number. A number becomes a string in its place.
inline ByteView string_at(lua_State* lua, int index) {
    std::size_t size = 0;
    const char* const data = lua_tolstring(lua, index, &size);
    return {data, size};
}

inline ByteView check_string(lua_State* lua, int argument) {
    std::size_t size = 0;
    const char* const data = luaL_checklstring(lua, argument, &size);
    return {data, size};
}

inline void push_string(lua_State* lua, ByteView text) {
    lua_pushlstring(lua, text.empty() ? "" : text.data(), text.size());
}

inline void push_size(lua_State* lua, std::size_t size) {
    lua_pushnumber(lua, static_cast<lua_Number>(size));
}

// Pushes a field without running a metamethod. Returns: its type.
// Requires: `table` is a positive index.
inline int push_field(lua_State* lua, int table, ByteView name) {
    push_string(lua, name);
    lua_rawget(lua, table);
    return lua_type(lua, -1);
}

// Lua and Redis treat patterns, formats and error texts as C strings.
inline ByteView until_zero(ByteView text) {
    return text.substr(0, text.find('\0'));
}

// Truncates. NaN and numbers out of range give the lowest value, as in Redis on x86-64.
inline std::int64_t to_int64(double number) {
    const bool fits = number >= -0x1p63 && number < 0x1p63;
    return fits ? static_cast<std::int64_t>(number) : std::numeric_limits<std::int64_t>::min();
}

// Raises the value on top of the stack.
[[noreturn]] inline void raise_top(lua_State* lua) {
    lua_error(lua);
    std::unreachable();
}

// Raises a message that begins with the caller's position. `format` is as for lua_pushfstring().
template <typename... Values>
[[noreturn]] void raise_error(lua_State* lua, const char* format, Values... values) {
    luaL_error(lua, format, values...);
    std::unreachable();
}

// The following three change the table on top of the stack.
inline void set_function(lua_State* lua, const char* name, lua_CFunction function) {
    lua_pushcfunction(lua, function);
    lua_setfield(lua, -2, name);
}

inline void set_number(lua_State* lua, const char* name, lua_Number number) {
    lua_pushnumber(lua, number);
    lua_setfield(lua, -2, name);
}

// Replaces a C function that has no upvalues by `guard`, which reaches it by call_guarded().
inline void guard_function(lua_State* lua, const char* name, lua_CFunction guard) {
    lua_getfield(lua, -1, name);
    lua_pushcclosure(lua, guard, 1);
    lua_setfield(lua, -2, name);
}

// Runs the function in the guard's frame, so that its errors have the right name and position.
inline int call_guarded(lua_State* lua) {
    return lua_tocfunction(lua, lua_upvalueindex(1))(lua);
}

}  // namespace kvstore::script
