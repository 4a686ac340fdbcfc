// The library `cmsgpack`: MessagePack without the binary and extension types, as in Redis.
#include <algorithm>
#include <bit>
#include <cmath>
#include <cstdint>

#include "script/internal/binary.h"
#include "script/internal/libraries.h"
#include "script/internal/sandbox.h"

namespace kvstore::script {
namespace {

// The first byte of a value. Each code with a width is followed by those of the doubled widths.
constexpr unsigned kFixMap = 0x80;
constexpr unsigned kFixArray = 0x90;
constexpr unsigned kFixString = 0xa0;
constexpr unsigned kNil = 0xc0;
constexpr unsigned kFalse = 0xc2;
constexpr unsigned kTrue = 0xc3;
constexpr unsigned kFloat32 = 0xca;
constexpr unsigned kUnsigned8 = 0xcc;
constexpr unsigned kSigned8 = 0xd0;
constexpr unsigned kString8 = 0xd9;
constexpr unsigned kArray16 = 0xdc;
constexpr unsigned kMap16 = 0xde;
constexpr unsigned kFixNegative = 0xe0;

// Deeper tables are packed as nil, which also ends cycles.
constexpr int kPackedNestingMax = 16;

class Packer {
public:
    explicit Packer(lua_State* lua) : lua_(lua), packed_(lua) {}

    void push_result() { packed_.push(); }

    void pack(int index, int depth) {
        Sandbox::of(lua_).spend(lua_, 2);
        const int type = lua_type(lua_, index);
        if (type == LUA_TSTRING) {
            pack_string(string_at(lua_, index));
        } else if (type == LUA_TNUMBER) {
            pack_number(lua_tonumber(lua_, index));
        } else if (type == LUA_TBOOLEAN) {
            add_code(lua_toboolean(lua_, index) != 0 ? kTrue : kFalse);
        } else if (type == LUA_TTABLE && depth < kPackedNestingMax) {
            pack_table(index, depth + 1);
        } else {
            add_code(kNil);
        }
    }

private:
    void add_code(std::uint64_t code) { packed_.add(static_cast<char>(code)); }

    // Adds `value` in the first width that holds `magnitude`, from the `width` that `code` has.
    void add_sized(unsigned code, std::size_t width, std::uint64_t value, std::uint64_t magnitude) {
        for (; width < 8 && (magnitude >> (8 * width)) != 0; width *= 2) {
            ++code;
        }
        add_code(code);
        add_integer(packed_, value, width, std::endian::big);
    }

    void pack_string(ByteView text) {
        if (text.size() > UINT32_MAX) {
            raise_error(lua_, "a string of 4 GiB or more does not fit in MessagePack");
        }
        if (text.size() < 32) {
            add_code(kFixString + text.size());
        } else {
            add_sized(kString8, 1, text.size(), text.size());
        }
        packed_.add(text);
    }

    void pack_number(double number) {
        const std::int64_t integer = to_int64(number);
        const auto bits = static_cast<std::uint64_t>(integer);
        if (static_cast<double>(integer) != number) {
            const auto narrow = static_cast<float>(number);
            if (narrow == number) {
                add_sized(kFloat32, 4, std::bit_cast<std::uint32_t>(narrow), 0);
            } else {
                add_sized(kFloat32 + 1, 8, std::bit_cast<std::uint64_t>(number), 0);
            }
        } else if (integer >= -32 && integer < 128) {
            add_code(bits);
        } else if (integer > 0) {
            add_sized(kUnsigned8, 1, bits, bits);
        } else {
            add_sized(kSigned8, 1, bits, ~bits << 1U);
        }
    }

    void pack_table(int table, int depth) {
        luaL_checkstack(lua_, 3, "too many nested tables");
        const int key = lua_gettop(lua_) + 1;
        std::size_t count = 0;
        double index_max = 0;
        for (lua_pushnil(lua_); lua_next(lua_, table) != 0; lua_pop(lua_, 1)) {
            Sandbox::of(lua_).spend(lua_, 1);
            const double index = lua_type(lua_, key) == LUA_TNUMBER ? lua_tonumber(lua_, key) : 0;
            const bool is_index = index >= 1 && std::trunc(index) == index;
            index_max = is_index ? std::max(index_max, index) : HUGE_VAL;
            ++count;
        }
        const bool is_array = index_max == static_cast<double>(count);
        if (count < 16) {
            add_code((is_array ? kFixArray : kFixMap) + count);
        } else {
            add_sized(is_array ? kArray16 : kMap16, 2, count, count);
        }
        if (is_array) {
            for (std::size_t i = 1; i <= count; ++i, lua_pop(lua_, 1)) {
                lua_rawgeti(lua_, table, static_cast<int>(i));
                pack(key, depth);
            }
            return;
        }
        for (lua_pushnil(lua_); lua_next(lua_, table) != 0; lua_pop(lua_, 1)) {
            pack(key, depth);
            pack(key + 1, depth);
        }
    }

    lua_State* lua_;
    StringBuilder packed_;
};

class Unpacker {
public:
    Unpacker(lua_State* lua, ByteView packed) : lua_(lua), rest_(packed) {}

    [[nodiscard]] std::size_t bytes_left() const { return rest_.size(); }

    void push_value(int depth) {
        if (depth > kNestingMax) {
            raise_error(lua_, "Too many nested tables in input.");
        }
        luaL_checkstack(
            lua_, 1, "too many return values at once; use unpack_one or unpack_limit instead.");
        const unsigned code = static_cast<unsigned char>(take(1).front());
        if (code < kFixMap || code >= kFixNegative) {
            lua_pushnumber(lua_, static_cast<std::int8_t>(code));
        } else if (code < kFixArray) {
            push_map(code - kFixMap, depth);
        } else if (code < kFixString) {
            push_array(code - kFixArray, depth);
        } else if (code < kNil) {
            push_string(lua_, take(code - kFixString));
        } else if (code >= kMap16) {
            push_map(take_unsigned(2U << (code - kMap16)), depth);
        } else if (code >= kArray16) {
            push_array(take_unsigned(2U << (code - kArray16)), depth);
        } else {
            push_scalar(code);
        }
    }

private:
    ByteView take(std::size_t size) {
        if (size > rest_.size()) {
            raise_error(lua_, "Missing bytes in input.");
        }
        Sandbox::of(lua_).spend(lua_, 2 + size / kBytesPerStep);
        const ByteView taken = rest_.substr(0, size);
        rest_.remove_prefix(size);
        return taken;
    }

    std::uint64_t take_unsigned(std::size_t size) {
        return read_unsigned(take(size), std::endian::big);
    }

    void push_scalar(unsigned code) {
        if (code == kNil) {
            lua_pushnil(lua_);
        } else if (code == kFalse || code == kTrue) {
            lua_pushboolean(lua_, code == kTrue ? 1 : 0);
        } else if (code >= kFloat32 && code < kUnsigned8) {
            lua_pushnumber(lua_, read_float(take(4U << (code - kFloat32)), std::endian::big));
        } else if (code >= kUnsigned8 && code < kSigned8) {
            // As in Redis, 2^63 and above become negative.
            lua_pushinteger(lua_,
                            static_cast<lua_Integer>(take_unsigned(1U << (code - kUnsigned8))));
        } else if (code >= kSigned8 && code < kSigned8 + 4) {
            lua_pushinteger(lua_, read_signed(take(1U << (code - kSigned8)), std::endian::big));
        } else if (code >= kString8) {
            push_string(lua_, take(take_unsigned(1U << (code - kString8))));
        } else {
            raise_error(lua_, "Bad data format in input.");
        }
    }

    // The table grows with its elements. The count may be false, and with nils among the elements,
    // the table's length depends on how it grew.
    void push_array(std::uint64_t count, int depth) {
        lua_newtable(lua_);
        for (std::uint64_t i = 1; i <= count; ++i) {
            push_value(depth + 1);
            lua_rawseti(lua_, -2, static_cast<int>(i));
        }
    }

    void push_map(std::uint64_t count, int depth) {
        lua_newtable(lua_);
        for (std::uint64_t i = 0; i < count; ++i) {
            push_value(depth + 1);
            push_value(depth + 1);
            lua_rawset(lua_, -3);
        }
    }

    lua_State* lua_;
    ByteView rest_;
};

int msgpack_pack(lua_State* lua) {
    const int count = lua_gettop(lua);
    luaL_argcheck(lua, count > 0, 0, "MessagePack pack needs input.");
    Packer packer(lua);
    for (int i = 1; i <= count; ++i) {
        packer.pack(i, 0);
    }
    packer.push_result();
    return 1;
}

// Returns the next offset, or -1 at the end, and up to `limit` values. If both `limit` and `offset`
// are 0, it returns all values and no offset.
int unpack_values(lua_State* lua, lua_Integer limit, lua_Integer offset) {
    const ByteView packed = check_string(lua, 1);
    if (offset < 0 || limit < 0) {
        raise_error(lua,
                    "Invalid request to unpack with offset of %d and limit of %d.",
                    static_cast<int>(offset),
                    static_cast<int>(limit));
    }
    if (static_cast<std::size_t>(offset) > packed.size()) {
        raise_error(lua,
                    "Start offset %d greater than input length %d.",
                    static_cast<int>(offset),
                    static_cast<int>(packed.size()));
    }
    const bool takes_all = limit == 0 && offset == 0;
    lua_settop(lua, 2);
    Unpacker unpacker(lua, packed.substr(static_cast<std::size_t>(offset)));
    int count = 0;
    for (; unpacker.bytes_left() > 0 && (takes_all || count < limit); ++count) {
        unpacker.push_value(0);
    }
    if (takes_all) {
        return count;
    }
    luaL_checkstack(lua, 1, "too many return values at once");
    const auto next_offset = static_cast<lua_Integer>(packed.size() - unpacker.bytes_left());
    lua_pushinteger(lua, unpacker.bytes_left() == 0 ? -1 : next_offset);
    lua_replace(lua, 2);
    return count + 1;
}

int msgpack_unpack(lua_State* lua) {
    return unpack_values(lua, 0, 0);
}

int msgpack_unpack_one(lua_State* lua) {
    return unpack_values(lua, 1, luaL_optinteger(lua, 2, 0));
}

int msgpack_unpack_limit(lua_State* lua) {
    const lua_Integer limit = luaL_checkinteger(lua, 2);
    return unpack_values(lua, limit, luaL_optinteger(lua, 3, 0));
}

}  // namespace

void open_cmsgpack(lua_State* lua) {
    lua_newtable(lua);
    set_function(lua, "pack", &msgpack_pack);
    set_function(lua, "unpack", &msgpack_unpack);
    set_function(lua, "unpack_one", &msgpack_unpack_one);
    set_function(lua, "unpack_limit", &msgpack_unpack_limit);
}

}  // namespace kvstore::script
