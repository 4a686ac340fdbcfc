// The library `struct`: binary records that a format string describes.
//
//     > <      big-endian, little-endian (the default)
//     !n       align numbers to at most n bytes (8 without n; the default is 1)
//     b h l    signed integers of 1, 2 and 8 bytes; B H L and T are unsigned
//     in In    integers of n bytes (4 without n)
//     f d      floating-point numbers of 4 and 8 bytes
//     x        a zero byte
//     s        a string that ends with a zero byte
//     cn       n bytes. c0 packs a whole string, and unpacks as many bytes as the last value says.
#include <algorithm>
#include <bit>
#include <cctype>
#include <charconv>
#include <cstdint>
#include <optional>

#include "script/internal/binary.h"
#include "script/internal/libraries.h"
#include "script/internal/sandbox.h"

namespace kvstore::script {
namespace {

constexpr int kIntegerBytesMax = 32;

struct StructField {
    char code = 0;
    std::size_t size = 0;
    std::size_t padding = 0;  // before it
};

// Reads the format in the first argument.
class StructFormat {
public:
    explicit StructFormat(lua_State* lua) : lua_(lua), rest_(until_zero(check_string(lua, 1))) {}

    [[nodiscard]] std::endian order() const { return order_; }

    // Returns: the next field, if the last one ends at `offset`.
    std::optional<StructField> next(std::size_t offset) {
        while (!rest_.empty()) {
            Sandbox::of(lua_).spend(lua_, 4);
            const char code = rest_.front();
            rest_.remove_prefix(1);
            if (code == '<' || code == '>') {
                order_ = code == '<' ? std::endian::little : std::endian::big;
            } else if (code == '!') {
                take_alignment();
            } else if (code != ' ') {
                const std::size_t size = take_size(code);
                const std::size_t unit = code == 'c' || size == 0 ? 1 : std::min(size, alignment_);
                return StructField{code, size, (unit - (offset & (unit - 1))) & (unit - 1)};
            }
        }
        return std::nullopt;
    }

private:
    int take_number(int fallback) {
        if (rest_.empty() || std::isdigit(static_cast<unsigned char>(rest_.front())) == 0) {
            return fallback;
        }
        int number = 0;
        const std::from_chars_result read = std::from_chars(rest_.begin(), rest_.end(), number);
        if (read.ec != std::errc()) {
            raise_error(lua_, "integral size overflow");
        }
        rest_ = {read.ptr, rest_.end()};
        return number;
    }

    void take_alignment() {
        const int alignment = take_number(8);
        alignment_ = static_cast<std::size_t>(alignment);
        if (!std::has_single_bit(alignment_)) {
            raise_error(lua_, "alignment %d is not a power of 2", alignment);
        }
    }

    std::size_t take_size(char code) {
        switch (code) {
            case 's': return 0;
            case 'b':
            case 'B':
            case 'x': return 1;
            case 'h':
            case 'H': return 2;
            case 'f': return 4;
            case 'l':
            case 'L':
            case 'T':
            case 'd': return 8;
            case 'c': return static_cast<std::size_t>(take_number(1));
            default:
                if (code != 'i' && code != 'I') {
                    luaL_argerror(
                        lua_, 1, lua_pushfstring(lua_, "invalid format option '%c'", code));
                }
        }
        const int size = take_number(4);
        if (size > kIntegerBytesMax) {
            raise_error(
                lua_, "integral size %d is larger than limit of %d", size, kIntegerBytesMax);
        }
        return static_cast<std::size_t>(size);
    }

    lua_State* lua_;
    ByteView rest_;
    std::endian order_ = std::endian::little;
    std::size_t alignment_ = 1;
};

std::uint64_t bits_of_number(char code, double number) {
    if (code == 'f') {
        return std::bit_cast<std::uint32_t>(static_cast<float>(number));
    }
    if (code == 'd') {
        return std::bit_cast<std::uint64_t>(number);
    }
    if (number >= 0x1p63) {
        return number < 0x1p64 ? static_cast<std::uint64_t>(number) : 0;
    }
    return static_cast<std::uint64_t>(to_int64(number));
}

int struct_pack(lua_State* lua) {
    StructFormat format(lua);
    // Redis reports a missing value as nil.
    lua_pushnil(lua);
    StringBuilder packed(lua);
    int argument = 2;
    while (const std::optional<StructField> field = format.next(packed.size())) {
        add_integer(packed, 0, field->padding, format.order());
        if (field->code == 'x') {
            packed.add('\0');
        } else if (field->code == 'c' || field->code == 's') {
            const ByteView text = check_string(lua, argument++);
            // Redis names the following argument here.
            luaL_argcheck(lua, text.size() >= field->size, argument, "string too short");
            packed.add(field->size == 0 ? text : text.substr(0, field->size));
            add_integer(packed, 0, field->code == 's' ? 1 : 0, format.order());
        } else {
            const std::uint64_t bits =
                bits_of_number(field->code, luaL_checknumber(lua, argument++));
            add_integer(packed, bits, field->size, format.order());
        }
    }
    packed.push();
    return 1;
}

// The size of a field "c0" or "s" that begins at the start of `rest`. The first pops its size.
std::size_t variable_size(lua_State* lua, char code, ByteView rest, int results) {
    if (code == 's') {
        const std::size_t zero = rest.find('\0');
        if (zero == ByteView::npos) {
            raise_error(lua, "unfinished string in data");
        }
        return zero + 1;
    }
    if (results == 0 || lua_isnumber(lua, -1) == 0) {
        raise_error(lua, "format 'c0' needs a previous size");
    }
    const auto size = static_cast<std::size_t>(to_int64(lua_tonumber(lua, -1)));
    lua_pop(lua, 1);
    return size;
}

void push_struct_field(lua_State* lua, char code, ByteView bytes, std::endian order) {
    Sandbox::of(lua).spend(lua, bytes.size() / kBytesPerStep);
    if (code == 'c' || code == 's') {
        push_string(lua, bytes.substr(0, bytes.size() - (code == 's' ? 1 : 0)));
    } else if (code == 'f' || code == 'd') {
        lua_pushnumber(lua, read_float(bytes, order));
    } else if (code < 'a') {
        lua_pushnumber(lua, static_cast<lua_Number>(read_unsigned(bytes, order)));
    } else if (code != 'x') {
        lua_pushnumber(lua, static_cast<lua_Number>(read_signed(bytes, order)));
    }
}

int struct_unpack(lua_State* lua) {
    StructFormat format(lua);
    const ByteView data = check_string(lua, 2);
    const lua_Integer position = luaL_optinteger(lua, 3, 1);
    luaL_argcheck(lua, position > 0, 3, "offset must be 1 or greater");
    const int base = lua_gettop(lua);
    auto offset = static_cast<std::size_t>(position - 1);
    while (const std::optional<StructField> field = format.next(offset)) {
        offset += field->padding;
        luaL_argcheck(lua, offset <= data.size(), 2, "data string too short");
        const ByteView rest = data.substr(offset);
        const bool is_variable = field->code == 's' || (field->code == 'c' && field->size == 0);
        const std::size_t size = is_variable
                                     ? variable_size(lua, field->code, rest, lua_gettop(lua) - base)
                                     : field->size;
        luaL_argcheck(lua, size <= rest.size(), 2, "data string too short");
        luaL_checkstack(lua, 2, "too many results");
        push_struct_field(lua, field->code, rest.substr(0, size), format.order());
        offset += size;
    }
    push_size(lua, offset + 1);
    return lua_gettop(lua) - base;
}

int struct_size(lua_State* lua) {
    StructFormat format(lua);
    std::size_t size = 0;
    while (const std::optional<StructField> field = format.next(size)) {
        luaL_argcheck(lua, field->code != 's', 1, "option 's' has no fixed size");
        luaL_argcheck(
            lua, field->code != 'c' || field->size > 0, 1, "option 'c0' has no fixed size");
        size += field->padding + field->size;
    }
    push_size(lua, size);
    return 1;
}

}  // namespace

void open_struct(lua_State* lua) {
    lua_newtable(lua);
    set_function(lua, "pack", &struct_pack);
    set_function(lua, "unpack", &struct_unpack);
    set_function(lua, "size", &struct_size);
}

}  // namespace kvstore::script
