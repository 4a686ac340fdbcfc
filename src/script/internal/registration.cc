#include "script/internal/registration.h"

#include <algorithm>
#include <array>
#include <optional>
#include <string>
#include <utility>

#include "base/text/ascii.h"
#include "script/internal/replies.h"
#include "script/internal/sandbox.h"

namespace kvstore::script {
namespace {

constexpr auto kFunctionFlags = std::to_array<std::string_view>(
    {"no-writes", "allow-oom", "allow-stale", "no-cluster", "allow-cross-slot-keys"});
using FunctionFlags = std::array<bool, kFunctionFlags.size()>;

// The places of the arguments on the stack, in both forms of the call.
constexpr int kNameAt = 1;
constexpr int kCallbackAt = 2;
constexpr int kDescriptionAt = 3;

// Counted for each function, so that their number is bounded too.
constexpr std::size_t kFunctionOverheadBytes = 128;

void expect_or_raise(lua_State* lua, bool holds, const char* error) {
    if (!holds) {
        raise_error_table(lua, lua_pushfstring(lua, "ERR %s", error));
    }
}

// Reads the list on top of the stack.
void read_function_flags(lua_State* lua, FunctionFlags& flags) {
    expect_or_raise(
        lua,
        lua_istable(lua, -1),
        "flags argument to redis.register_function must be a table representing function flags");
    for (int i = 1; lua_rawgeti(lua, -1, i), !lua_isnil(lua, -1); ++i) {
        Sandbox::of(lua).spend(lua, kFunctionFlags.size());
        const ByteView name = string_at(lua, -1);
        const auto* const known = std::ranges::find_if(
            kFunctionFlags, [name](auto flag) { return equals_ignoring_case(name, flag); });
        expect_or_raise(lua, known != kFunctionFlags.end(), "unknown flag given");
        flags[static_cast<std::size_t>(known - kFunctionFlags.begin())] = true;
        lua_pop(lua, 1);
    }
    lua_pop(lua, 1);
}

// Pops the value of one named argument into its place.
void take_named_argument(lua_State* lua, ByteView name, FunctionFlags& flags) {
    if (equals_ignoring_case(name, "function_name")) {
        expect_or_raise(lua,
                        lua_isstring(lua, -1) != 0,
                        "function_name argument given to redis.register_function must be a string");
        lua_replace(lua, kNameAt);
    } else if (equals_ignoring_case(name, "callback")) {
        expect_or_raise(lua,
                        lua_isfunction(lua, -1),
                        "callback argument given to redis.register_function must be a function");
        lua_replace(lua, kCallbackAt);
    } else if (equals_ignoring_case(name, "description")) {
        expect_or_raise(lua,
                        lua_isstring(lua, -1) != 0,
                        "description argument given to redis.register_function must be a string");
        lua_replace(lua, kDescriptionAt);
    } else {
        expect_or_raise(lua,
                        equals_ignoring_case(name, "flags"),
                        "unknown argument given to redis.register_function");
        read_function_flags(lua, flags);
        lua_pop(lua, 1);
    }
}

void spread_named_arguments(lua_State* lua, FunctionFlags& flags) {
    expect_or_raise(lua,
                    lua_istable(lua, 1),
                    "calling redis.register_function with a single argument is only applicable to "
                    "Lua table (representing named arguments).");
    constexpr int kTableAt = kDescriptionAt + 1;
    lua_settop(lua, kDescriptionAt);
    lua_pushvalue(lua, 1);
    lua_pushnil(lua);
    lua_replace(lua, kNameAt);
    for (lua_pushnil(lua); lua_next(lua, kTableAt) != 0;) {
        Sandbox::of(lua).spend(lua, 1);
        expect_or_raise(lua,
                        lua_isstring(lua, -2) != 0,
                        "named argument key given to redis.register_function is not a string");
        // Converting a number would confuse lua_next().
        take_named_argument(lua, lua_type(lua, -2) == LUA_TSTRING ? string_at(lua, -2) : "", flags);
    }
    expect_or_raise(
        lua, !lua_isnil(lua, kNameAt), "redis.register_function must get a function name argument");
    expect_or_raise(
        lua, !lua_isnil(lua, kCallbackAt), "redis.register_function must get a callback argument");
}

// It calls no Lua, so it may have objects with destructors. Returns: an error text, or null.
const char* add_registered(Registered& registered,
                           ByteView name,
                           std::optional<ByteView> description,
                           const FunctionFlags& flags) {
    registered.bytes += kFunctionOverheadBytes + name.size() + description.value_or("").size();
    if (registered.bytes > kTextBytesMax) {
        return "the library has too many functions, or their descriptions are too long";
    }
    Function function{.name = std::string(name),
                      .description = std::optional<std::string>(description)};
    for (std::size_t i = 0; i < flags.size(); ++i) {
        if (flags[i]) {
            function.flags.emplace_back(kFunctionFlags[i]);
        }
    }
    std::string lower = lower_case(name);
    const bool is_new =
        registered.by_lower_name.emplace(std::move(lower), std::move(function)).second;
    return is_new ? nullptr : "Function already exists in the library";
}

}  // namespace

int register_function(lua_State* lua) {
    Sandbox& sandbox = Sandbox::of(lua);
    const Run& run = sandbox.run();
    expect_or_raise(
        lua, run.is_loading, "redis.register_function can only be called on FUNCTION LOAD command");
    FunctionFlags flags{};
    if (lua_gettop(lua) == 1) {
        spread_named_arguments(lua, flags);
    } else {
        expect_or_raise(
            lua, lua_gettop(lua) == 2, "wrong number of arguments to redis.register_function");
        expect_or_raise(lua,
                        lua_isstring(lua, kNameAt) != 0,
                        "first argument to redis.register_function must be a string");
        expect_or_raise(lua,
                        lua_isfunction(lua, kCallbackAt),
                        "second argument to redis.register_function must be a function");
    }
    const ByteView name = string_at(lua, kNameAt);
    sandbox.spend(lua, name.size());
    if (run.registered != nullptr) {
        expect_or_raise(lua, is_valid_name(name), kInvalidName);
        const bool has_description = !lua_isnoneornil(lua, kDescriptionAt);
        const auto description =
            has_description ? std::optional(string_at(lua, kDescriptionAt)) : std::nullopt;
        const char* const error = add_registered(*run.registered, name, description, flags);
        expect_or_raise(lua, error == nullptr, error);
    } else if (name == run.invocation->function) {
        lua_pushvalue(lua, kCallbackAt);
        pop_into_slot(lua, Slot::kCallback);
    }
    return 0;
}

bool is_valid_name(ByteView name) {
    return !name.empty() && has_letters_or(name, "_");
}

Flags flags_of_function(std::span<const std::string> names) {
    return {.has_shebang = true,
            .no_writes = std::ranges::count(names, "no-writes") > 0,
            .allow_oom = std::ranges::count(names, "allow-oom") > 0};
}

}  // namespace kvstore::script
