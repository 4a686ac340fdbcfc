// The libraries that scripts see. Each open function pushes its library as a plain table.
#pragma once

#include "script/internal/lua_api.h"

namespace kvstore::script {

// Opens all of them, and makes the globals read-only.
void open_libraries(lua_State* lua);

// Pushes the table of globals, with the base functions.
void open_base(lua_State* lua);
// Requires: open_base() was called.
void open_coroutine(lua_State* lua);
void open_string(lua_State* lua);
void open_table(lua_State* lua);
void open_math(lua_State* lua);
void open_bit(lua_State* lua);
void open_cjson(lua_State* lua);
void open_cmsgpack(lua_State* lua);
void open_struct(lua_State* lua);
void open_redis(lua_State* lua);
// The table `redis` at the top level of a library of functions.
void open_redis_for_loading(lua_State* lua);

// Pushes a value as tostring() shows it without a metamethod. It never shows an address.
// Requires: `index` is positive.
void push_description(lua_State* lua, int index);

// A guard for functions that convert any number of arguments to numbers. Converting a long string
// takes long, so the guard does each conversion once before, where the script can be stopped.
int count_conversions(lua_State* lua);

}  // namespace kvstore::script
