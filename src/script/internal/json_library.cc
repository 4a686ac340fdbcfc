// The library `cjson`, around Debian's.
//
// That library counts no steps, takes its buffers from malloc(), sizes them with `int`
// (CVE-2022-24834), and leaks one if an allocation of Lua fails. So each call is measured first,
// and then runs with stops deferred.
//
// Scripts never reach the library's own tables. An interpreter has one instance of it, and the
// settings of the script's table are applied to that before each call.
#include <algorithm>
#include <array>
#include <cmath>
#include <cstdint>
#include <cstring>
#include <new>

#include "script/internal/libraries.h"
#include "script/internal/sandbox.h"

extern "C" {
#include <lua5.1/lua-cjson.h>
}

namespace kvstore::script {
namespace {

constexpr std::size_t kJsonBytesMax = 512U << 20U;
// Bounds the library's recursion, whatever depth a script allows.
constexpr int kJsonNestingMax = 2000;

// A switch is 0 (off) or 1 (on).
struct JsonSettings {
    int sparse_convert = 0;
    int sparse_ratio = 2;
    int sparse_safe = 10;
    int encode_depth = 1000;
    int decode_depth = 1000;
    int precision = 14;
    int keep_buffer = 1;     // has no effect on results, and is never applied
    int encode_invalid = 0;  // 2: as null
    int decode_invalid = 1;

    bool operator==(const JsonSettings&) const = default;
};

// The upvalues of each function that a script sees.
constexpr int kOwnSettings = lua_upvalueindex(1);
constexpr int kAppliedSettings = lua_upvalueindex(2);
constexpr int kRealLibrary = lua_upvalueindex(3);

struct SettingsOfRun {
    std::uint64_t run_number = 0;
    JsonSettings settings;
};

void push_default_settings(lua_State* lua) {
    ::new (lua_newuserdata(lua, sizeof(SettingsOfRun))) SettingsOfRun();
}

JsonSettings& own_settings(lua_State* lua) {
    SettingsOfRun& own = *static_cast<SettingsOfRun*>(lua_touserdata(lua, kOwnSettings));
    const std::uint64_t run_number = Sandbox::of(lua).run().number;
    if (own.run_number != run_number) {
        own = {.run_number = run_number, .settings = {}};
    }
    return own.settings;
}

constexpr std::array<const char*, 4> kSwitchNames = {"off", "on", "null", nullptr};

const char* switch_name(int value) {
    return kSwitchNames[static_cast<std::size_t>(value)];
}

// These two change a setting if its argument is given, and push the setting.
void configure_switch(lua_State* lua, int argument, int& setting, int value_max = 1) {
    if (lua_isboolean(lua, argument)) {
        setting = lua_toboolean(lua, argument);
    } else if (!lua_isnil(lua, argument)) {
        std::array<const char*, 4> names{};
        std::copy_n(kSwitchNames.begin(), value_max + 1, names.begin());
        setting = luaL_checkoption(lua, argument, nullptr, names.data());
    }
    if (setting <= 1) {
        lua_pushboolean(lua, setting);
    } else {
        push_string(lua, switch_name(setting));
    }
}

void configure_number(lua_State* lua, int argument, int& setting, int least, int most = INT32_MAX) {
    const int value = luaL_optint(lua, argument, setting);
    if (value < least || value > most) {
        luaL_argerror(
            lua, 1, lua_pushfstring(lua, "expected integer between %d and %d", least, most));
    }
    setting = value;
    lua_pushinteger(lua, value);
}

JsonSettings& begin_configuring(lua_State* lua, int arguments) {
    luaL_argcheck(lua, lua_gettop(lua) <= arguments, arguments + 1, "found too many arguments");
    lua_settop(lua, arguments);
    return own_settings(lua);
}

int json_encode_sparse_array(lua_State* lua) {
    JsonSettings& settings = begin_configuring(lua, 3);
    configure_switch(lua, 1, settings.sparse_convert);
    configure_number(lua, 2, settings.sparse_ratio, 0);
    configure_number(lua, 3, settings.sparse_safe, 0);
    return 3;
}

template <int JsonSettings::* Setting, int Most>
int json_number_setting(lua_State* lua) {
    configure_number(lua, 1, begin_configuring(lua, 1).*Setting, 1, Most);
    return 1;
}

template <int JsonSettings::* Setting, int Most>
int json_switch_setting(lua_State* lua) {
    configure_switch(lua, 1, begin_configuring(lua, 1).*Setting, Most);
    return 1;
}

void set_real_number(lua_State* lua, const char* function, int value) {
    lua_getfield(lua, kRealLibrary, function);
    lua_pushinteger(lua, value);
    lua_call(lua, 1, 0);
}

void set_real_switch(lua_State* lua, const char* function, int value) {
    lua_getfield(lua, kRealLibrary, function);
    push_string(lua, switch_name(value));
    lua_call(lua, 1, 0);
}

void apply_settings(lua_State* lua) {
    const JsonSettings& wanted = own_settings(lua);
    JsonSettings& applied =
        static_cast<SettingsOfRun*>(lua_touserdata(lua, kAppliedSettings))->settings;
    if (applied == wanted) {
        return;
    }
    // No script can set this value, so a half-done change is repeated.
    applied.precision = 0;
    lua_getfield(lua, kRealLibrary, "encode_sparse_array");
    lua_pushboolean(lua, wanted.sparse_convert);
    lua_pushinteger(lua, wanted.sparse_ratio);
    lua_pushinteger(lua, wanted.sparse_safe);
    lua_call(lua, 3, 0);
    set_real_number(lua, "encode_max_depth", std::min(wanted.encode_depth, kJsonNestingMax));
    set_real_number(lua, "decode_max_depth", std::min(wanted.decode_depth, kJsonNestingMax));
    set_real_number(lua, "encode_number_precision", wanted.precision);
    set_real_switch(lua, "encode_invalid_numbers", wanted.encode_invalid);
    set_real_switch(lua, "decode_invalid_numbers", wanted.decode_invalid);
    applied = wanted;
}

// Finds an upper bound of the memory that encoding takes, and counts its steps.
class JsonMeter {
public:
    explicit JsonMeter(lua_State* lua)
        : lua_(lua), sandbox_(Sandbox::of(lua)), settings_(own_settings(lua)) {}

    // The library reserves six bytes for each byte of the string that it is about to write.
    [[nodiscard]] std::size_t buffer_bytes() const { return text_bytes_ + 6 * string_bytes_max_; }
    [[nodiscard]] std::size_t text_bytes() const { return text_bytes_; }

    void measure(int index, int depth) {
        switch (lua_type(lua_, index)) {
            case LUA_TSTRING: measure_string(string_at(lua_, index)); break;
            case LUA_TTABLE: measure_table(index, depth + 1); break;
            case LUA_TNUMBER: add(kNumberBytes); break;
            default: add(kWordBytes);
        }
    }

private:
    // Each includes a separator.
    static constexpr std::size_t kNumberBytes = 24;
    static constexpr std::size_t kWordBytes = 6;

    void add(std::size_t bytes) {
        text_bytes_ += bytes;
        if (buffer_bytes() > std::min(sandbox_.memory_bytes_max(), kJsonBytesMax)) {
            sandbox_.stop(lua_, End::kOutOfMemory);
        }
        sandbox_.spend(lua_, 1 + bytes / 4);
    }

    void measure_string(ByteView text) {
        std::size_t bytes = text.size() + 3;
        for (const char byte : text) {
            const bool is_control = static_cast<unsigned char>(byte) < ' ' || byte == '\x7f';
            bytes += is_control ? 5U : 0U;
            bytes += byte == '"' || byte == '\\' || byte == '/' ? 1U : 0U;
        }
        string_bytes_max_ = std::max(string_bytes_max_, text.size());
        add(bytes);
    }

    void measure_table(int table, int depth) {
        if (depth > std::min(settings_.encode_depth, kJsonNestingMax) ||
            lua_checkstack(lua_, 3) == 0) {
            raise_error(lua_, "Cannot serialise, excessive nesting (%d)", depth);
        }
        add(3);
        const int key = lua_gettop(lua_) + 1;
        std::size_t indexes = 0;
        std::size_t index_max = 0;
        // A weak table can lose entries before it is encoded, and so become an array or an object.
        // The bound covers both forms.
        for (lua_pushnil(lua_); lua_next(lua_, table) != 0; lua_pop(lua_, 1)) {
            const double index = lua_type(lua_, key) == LUA_TNUMBER ? lua_tonumber(lua_, key) : 0;
            if (index >= 1 && std::trunc(index) == index) {
                ++indexes;
                index_max = std::max(index_max, static_cast<std::size_t>(std::min(index, 0x1p31)));
            }
            if (!lua_istable(lua_, key)) {
                measure(key, depth);
            }
            measure(key + 1, depth);
        }
        add((array_length_max(indexes, index_max) - indexes) * kWordBytes);
    }

    // An array has a null for each missing index, unless it counts as too sparse.
    [[nodiscard]] std::size_t array_length_max(std::size_t count, std::size_t index_max) const {
        const std::size_t allowed =
            std::max(count * static_cast<std::size_t>(settings_.sparse_ratio),
                     static_cast<std::size_t>(settings_.sparse_safe));
        return settings_.sparse_ratio == 0 ? index_max : std::min(index_max, allowed);
    }

    lua_State* lua_;
    Sandbox& sandbox_;
    const JsonSettings& settings_;
    std::size_t text_bytes_ = 0;
    std::size_t string_bytes_max_ = 0;
};

// Ends a long decode: the parser finds its input filled with zeros, frees its buffer and fails.
// Lua strings are immutable, so restore() must follow before any script runs.
class InputEraser final : public Interruptible {
public:
    explicit InputEraser(ByteView input) : input_(input) {}

    void interrupt() override {
        // A short input ends soon anyway. It might equal an error message, which Lua must find.
        constexpr std::size_t kShortBytes = 1024;
        if (input_.size() > kShortBytes) {
            saved_ = input_;
            std::memset(bytes(), 0, input_.size());
        }
    }
    void restore() { saved_.copy(bytes(), saved_.size()); }

private:
    // NOLINTNEXTLINE(cppcoreguidelines-pro-type-const-cast): Lua's strings are on the heap
    char* bytes() { return const_cast<char*>(input_.data()); }

    ByteView input_;
    Bytes saved_;
};

// Calls the function below the top value. Raises nothing, and leaves stops deferred.
int call_uninterrupted(lua_State* lua, ByteView erasable_input) {
    InputEraser eraser(erasable_input);
    Sandbox::of(lua).defer_stop(&eraser);
    const int status = lua_pcall(lua, 1, 1, 0);
    Sandbox::of(lua).defer_stop();
    eraser.restore();
    return status;
}

int finish_json_call(lua_State* lua, int status) {
    Sandbox::of(lua).allow_stop(lua);
    if (status != 0) {
        raise_error(lua, "%s", lua_tostring(lua, -1));
    }
    return 1;
}

int free_encode_buffer(lua_State* lua) {
    for (const int keep : {0, 1}) {
        lua_pushvalue(lua, 1);
        lua_pushboolean(lua, keep);
        lua_call(lua, 1, 0);
    }
    return 0;
}

int json_encode(lua_State* lua) {
    luaL_argcheck(lua, lua_gettop(lua) == 1, 1, "expected 1 argument");
    apply_settings(lua);
    JsonMeter meter(lua);
    meter.measure(1, 0);
    Sandbox::of(lua).require_room(lua, meter.buffer_bytes() + meter.text_bytes());
    const bool is_large = meter.buffer_bytes() > kKeptBufferBytesMax;
    if (is_large) {
        lua_pushcfunction(lua, &free_encode_buffer);
        lua_getfield(lua, kRealLibrary, "encode_keep_buffer");
    }
    lua_getfield(lua, kRealLibrary, "encode");
    lua_pushvalue(lua, 1);
    const int status = call_uninterrupted(lua, {});
    if (is_large) {
        lua_replace(lua, 1);
        lua_pcall(lua, 1, 0, 0);
        lua_settop(lua, 1);
    }
    return finish_json_call(lua, status);
}

int json_decode(lua_State* lua) {
    luaL_argcheck(lua, lua_gettop(lua) == 1, 1, "expected 1 argument");
    const ByteView text = check_string(lua, 1);
    apply_settings(lua);
    Sandbox& sandbox = Sandbox::of(lua);
    // The library allocates a buffer of the input's size.
    sandbox.require_room(lua, text.size() > kJsonBytesMax ? SIZE_MAX : text.size());
    sandbox.spend(lua, text.size() / 4);
    lua_getfield(lua, kRealLibrary, "decode");
    lua_pushvalue(lua, 1);
    return finish_json_call(lua, call_uninterrupted(lua, text));
}

int json_new(lua_State* lua);

constexpr std::array kJsonFunctions = {
    luaL_Reg{"encode", &json_encode},
    luaL_Reg{"decode", &json_decode},
    luaL_Reg{"new", &json_new},
    luaL_Reg{"encode_sparse_array", &json_encode_sparse_array},
    luaL_Reg{"encode_max_depth", &json_number_setting<&JsonSettings::encode_depth, INT32_MAX>},
    luaL_Reg{"decode_max_depth", &json_number_setting<&JsonSettings::decode_depth, INT32_MAX>},
    luaL_Reg{"encode_number_precision", &json_number_setting<&JsonSettings::precision, 14>},
    luaL_Reg{"encode_keep_buffer", &json_switch_setting<&JsonSettings::keep_buffer, 1>},
    luaL_Reg{"encode_invalid_numbers", &json_switch_setting<&JsonSettings::encode_invalid, 2>},
    luaL_Reg{"decode_invalid_numbers", &json_switch_setting<&JsonSettings::decode_invalid, 1>},
};

// Pushes a table for scripts, with settings of its own.
void push_json_table(lua_State* lua, int applied_settings, int real_library) {
    push_default_settings(lua);
    lua_newtable(lua);
    for (const luaL_Reg& function : kJsonFunctions) {
        lua_pushvalue(lua, -2);
        lua_pushvalue(lua, applied_settings);
        lua_pushvalue(lua, real_library);
        lua_pushcclosure(lua, function.func, 3);
        lua_setfield(lua, -2, function.name);
    }
    for (const char* name : {"null", "_NAME", "_VERSION"}) {
        lua_getfield(lua, real_library, name);
        lua_setfield(lua, -2, name);
    }
    lua_remove(lua, -2);
}

int json_new(lua_State* lua) {
    push_json_table(lua, kAppliedSettings, kRealLibrary);
    return 1;
}

}  // namespace

void open_cjson(lua_State* lua) {
    lua_pushcfunction(lua, &luaopen_cjson);
    lua_call(lua, 0, 1);
    const int real_library = lua_gettop(lua);
    push_default_settings(lua);
    push_json_table(lua, real_library + 1, real_library);
    lua_replace(lua, real_library);
    lua_pop(lua, 1);
}

}  // namespace kvstore::script
