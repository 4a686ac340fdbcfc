// Lua's table functions, with step counts. A table of 30 entries can have a length of 2^29, so no
// loop here is bounded by the memory limit.
#include <algorithm>
#include <cstdint>

#include "script/internal/libraries.h"
#include "script/internal/read_only.h"
#include "script/internal/sandbox.h"

namespace kvstore::script {
namespace {

int check_length(lua_State* lua) {
    luaL_checktype(lua, 1, LUA_TTABLE);
    return static_cast<int>(lua_objlen(lua, 1));
}

void move_element(lua_State* lua, std::int64_t from, std::int64_t to) {
    Sandbox::of(lua).spend(lua, 1);
    lua_rawgeti(lua, 1, static_cast<int>(from));
    lua_rawseti(lua, 1, static_cast<int>(to));
}

int table_insert(lua_State* lua) {
    const std::int64_t end = std::int64_t{check_length(lua)} + 1;
    const int count = lua_gettop(lua);
    if (count != 2 && count != 3) {
        raise_error(lua, "wrong number of arguments to 'insert'");
    }
    const std::int64_t position = count == 3 ? luaL_checkint(lua, 2) : end;
    check_writable(lua, 1);
    for (std::int64_t i = end; i > position; --i) {
        move_element(lua, i - 1, i);
    }
    lua_rawseti(lua, 1, static_cast<int>(position));
    return 0;
}

// A read-only table has no elements, so this function and sort() never write to one.
int table_remove(lua_State* lua) {
    const int length = check_length(lua);
    const int position = luaL_optint(lua, 2, length);
    if (position < 1 || position > length) {
        return 0;
    }
    lua_rawgeti(lua, 1, position);
    for (int i = position; i < length; ++i) {
        move_element(lua, i + 1, i);
    }
    lua_pushnil(lua);
    lua_rawseti(lua, 1, length);
    return 1;
}

int table_concat(lua_State* lua) {
    const ByteView separator = lua_isnoneornil(lua, 2) ? "" : check_string(lua, 2);
    const int length = check_length(lua);
    const int first = luaL_optint(lua, 3, 1);
    const int last = luaL_optint(lua, 4, length);
    StringBuilder joined(lua);
    for (std::int64_t i = first; i <= last; ++i) {
        lua_rawgeti(lua, 1, static_cast<int>(i));
        if (lua_isstring(lua, -1) == 0) {
            raise_error(lua,
                        "invalid value (%s) at index %d in table for 'concat'",
                        luaL_typename(lua, -1),
                        static_cast<int>(i));
        }
        joined.add(string_at(lua, -1));
        lua_pop(lua, 1);
        if (i < last) {
            joined.add(separator);
        }
    }
    joined.push();
    return 1;
}

int table_maxn(lua_State* lua) {
    luaL_checktype(lua, 1, LUA_TTABLE);
    lua_Number largest = 0;
    for (lua_pushnil(lua); lua_next(lua, 1) != 0; lua_pop(lua, 1)) {
        Sandbox::of(lua).spend(lua, 1);
        if (lua_type(lua, -2) == LUA_TNUMBER) {
            largest = std::max(largest, lua_tonumber(lua, -2));
        }
    }
    lua_pushnumber(lua, largest);
    return 1;
}

int call_counted(lua_State* lua) {
    Sandbox::of(lua).spend(lua, 4);
    lua_pushvalue(lua, lua_upvalueindex(1));
    lua_insert(lua, 1);
    lua_call(lua, lua_gettop(lua) - 1, 1);
    return 1;
}

int compare_counted(lua_State* lua) {
    Sandbox::of(lua).spend(lua, 4);
    lua_pushboolean(lua, lua_lessthan(lua, 1, 2));
    return 1;
}

// The hook counts the steps of a Lua function only.
void count_callback(lua_State* lua) {
    if (lua_iscfunction(lua, 2) != 0) {
        lua_pushvalue(lua, 2);
        lua_pushcclosure(lua, &call_counted, 1);
        lua_replace(lua, 2);
    }
}

// The stock algorithm stays, because it decides the order of equal elements.
int guard_sort(lua_State* lua) {
    count_callback(lua);
    if (lua_istable(lua, 1) && lua_isnoneornil(lua, 2)) {
        lua_settop(lua, 1);
        lua_pushcfunction(lua, &compare_counted);
    }
    return call_guarded(lua);
}

int guard_foreach(lua_State* lua) {
    open_for_reading(lua, 1);
    count_callback(lua);
    return call_guarded(lua);
}

}  // namespace

void open_table(lua_State* lua) {
    lua_pushcfunction(lua, &luaopen_table);
    lua_call(lua, 0, 1);
    set_function(lua, "insert", &table_insert);
    set_function(lua, "remove", &table_remove);
    set_function(lua, "concat", &table_concat);
    set_function(lua, "maxn", &table_maxn);
    guard_function(lua, "sort", &guard_sort);
    guard_function(lua, "foreach", &guard_foreach);
    guard_function(lua, "foreachi", &guard_foreach);
}

}  // namespace kvstore::script
