// The libraries `math` and `bit`.
#include <algorithm>
#include <cmath>
#include <cstdint>

#include "script/internal/libraries.h"
#include "script/internal/sandbox.h"

extern "C" {
#include <lua5.1/lua-bitop.h>
}

namespace kvstore::script {
namespace {

// The generator is POSIX's lrand48(), so that a seed gives the same numbers as in Redis.
double next_random_fraction(lua_State* lua) {
    std::uint64_t& state = Sandbox::of(lua).run().random_state;
    state = (state * 0x5deece66dULL + 11) & ((1ULL << 48U) - 1);
    return static_cast<double>((state >> 17U) % INT32_MAX) / INT32_MAX;
}

int math_randomseed(lua_State* lua) {
    const auto seed = static_cast<std::uint32_t>(luaL_checkint(lua, 1));
    Sandbox::of(lua).run().random_state = (std::uint64_t{seed} << 16U) | 0x330eU;
    return 0;
}

int math_random(lua_State* lua) {
    const double fraction = next_random_fraction(lua);
    const int count = lua_gettop(lua);
    if (count > 2) {
        raise_error(lua, "wrong number of arguments");
    }
    if (count == 0) {
        lua_pushnumber(lua, fraction);
        return 1;
    }
    const double low = count == 2 ? luaL_checkint(lua, 1) : 1;
    const double high = luaL_checkint(lua, count);
    luaL_argcheck(lua, low <= high, count, "interval is empty");
    lua_pushnumber(lua, low + std::floor(fraction * (high - low + 1)));
    return 1;
}

// With a width of -2^31, the library writes outside its buffer (CVE-2024-31449). The second upvalue
// is bit.tobit(), which converts the width as the library does.
int guard_tohex(lua_State* lua) {
    if (lua_isnumber(lua, 2) != 0) {
        lua_pushvalue(lua, lua_upvalueindex(2));
        lua_pushvalue(lua, 2);
        lua_call(lua, 1, 1);
        lua_pushnumber(lua, std::clamp(lua_tonumber(lua, -1), -8.0, 8.0));
        lua_replace(lua, 2);
    }
    return call_guarded(lua);
}

}  // namespace

void open_math(lua_State* lua) {
    lua_pushcfunction(lua, &luaopen_math);
    lua_call(lua, 0, 1);
    set_function(lua, "random", &math_random);
    set_function(lua, "randomseed", &math_randomseed);
    guard_function(lua, "min", &count_conversions);
    guard_function(lua, "max", &count_conversions);
}

void open_bit(lua_State* lua) {
    lua_pushcfunction(lua, &luaopen_bit);
    lua_call(lua, 0, 1);
    for (const char* name : {"band", "bor", "bxor"}) {
        guard_function(lua, name, &count_conversions);
    }
    lua_getfield(lua, -1, "tohex");
    lua_getfield(lua, -2, "tobit");
    lua_pushcclosure(lua, &guard_tohex, 2);
    lua_setfield(lua, -2, "tohex");
}

}  // namespace kvstore::script
