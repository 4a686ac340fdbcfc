#include "script/internal/replies.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <cstdint>
#include <optional>

#include "base/decimal/double_text.h"
#include "base/parse.h"
#include "base/text/ascii.h"

namespace kvstore::script {
namespace {

constexpr std::string_view kLineEnd = "\r\n";

// Replaces the value on top of the stack by the table {name = value}.
void wrap_in_table(lua_State* lua, const char* name) {
    lua_createtable(lua, 0, 1);
    lua_insert(lua, -2);
    lua_setfield(lua, -2, name);
}

class ReplyReader {
public:
    ReplyReader(lua_State* lua, ByteView reply) : lua_(lua), rest_(reply) {}

    void push_value(int depth) {
        require(depth <= kNestingMax && lua_checkstack(lua_, 4) != 0);
        Sandbox::of(lua_).spend(lua_, 2);
        const std::size_t line_end = rest_.find(kLineEnd);
        require(line_end != ByteView::npos && line_end > 0);
        const char type = rest_.front();
        const ByteView line = rest_.substr(1, line_end - 1);
        rest_.remove_prefix(line_end + kLineEnd.size());
        if ((type == '$' || type == '*') && line == "-1") {
            lua_pushboolean(lua_, 0);
        } else if (type == '*') {
            push_array(size_of(line), depth);
        } else if (type == '%' || type == '~' || type == '|') {
            push_entries(type, size_of(line), depth);
        } else {
            push_scalar(type, line);
        }
    }

private:
    void require(bool condition) {
        if (!condition) {
            raise_error(lua_, "the command's reply is malformed or too deeply nested");
        }
    }

    std::int64_t integer_of(ByteView line) {
        const std::optional<std::int64_t> number = parse_int64(line);
        require(number.has_value());
        return *number;
    }

    // Each element and each byte needs a byte of the input.
    int size_of(ByteView line) {
        const auto size = static_cast<std::size_t>(integer_of(line));
        require(size <= rest_.size() && size < INT32_MAX);
        return static_cast<int>(size);
    }

    ByteView take_bulk(ByteView line) {
        const ByteView bulk = rest_.substr(0, static_cast<std::size_t>(size_of(line)));
        require(rest_.substr(bulk.size()).starts_with(kLineEnd));
        rest_.remove_prefix(bulk.size() + kLineEnd.size());
        Sandbox::of(lua_).spend(lua_, bulk.size() / kBytesPerStep);
        return bulk;
    }

    void push_scalar(char type, ByteView line) {
        switch (type) {
            case '$': push_string(lua_, take_bulk(line)); break;
            case ':': lua_pushnumber(lua_, static_cast<lua_Number>(integer_of(line))); break;
            case '+':
            case '(':
                push_string(lua_, line);
                wrap_in_table(lua_, type == '+' ? "ok" : "big_number");
                break;
            case '-':
                push_error_table(lua_, line);
                lua_pushboolean(lua_, 1);
                lua_setfield(lua_, -2, "ignore_error_stats_update");
                break;
            case '_': lua_pushnil(lua_); break;
            case '#': lua_pushboolean(lua_, line == "t" ? 1 : 0); break;
            case ',': push_double(line); break;
            default: require(type == '='); push_verbatim(take_bulk(line));
        }
    }

    void push_double(ByteView line) {
        double number = 0;
        require(std::from_chars(line.begin(), line.end(), number).ec == std::errc());
        lua_pushnumber(lua_, number);
        wrap_in_table(lua_, "double");
    }

    // Such as "txt:text".
    void push_verbatim(ByteView bulk) {
        require(bulk.size() >= 4);
        push_string(lua_, bulk.substr(4));
        wrap_in_table(lua_, "string");
        push_string(lua_, bulk.substr(0, 3));
        lua_setfield(lua_, -2, "format");
        wrap_in_table(lua_, "verbatim_string");
    }

    void push_array(int count, int depth) {
        lua_createtable(lua_, count, 0);
        for (int i = 1; i <= count; ++i) {
            push_value(depth + 1);
            lua_rawseti(lua_, -2, i);
        }
    }

    // A map, a set, or attributes, which scripts do not see.
    void push_entries(char type, int count, int depth) {
        lua_newtable(lua_);
        for (int i = 0; i < count; ++i) {
            push_value(depth + 1);
            if (type == '~') {
                lua_pushboolean(lua_, 1);
            } else {
                push_value(depth + 1);
            }
            lua_rawset(lua_, -3);
        }
        if (type == '|') {
            lua_pop(lua_, 1);
            push_value(depth + 1);
        } else {
            wrap_in_table(lua_, type == '~' ? "set" : "map");
        }
    }

    lua_State* lua_;
    ByteView rest_;
};

// It runs no metamethod, so no script code runs after the script has returned.
class ReplyWriter {
public:
    explicit ReplyWriter(lua_State* lua)
        : lua_(lua),
          sandbox_(Sandbox::of(lua)),
          reply_(*sandbox_.run().reply),
          is_resp3_(sandbox_.run().invocation->protocol == 3),
          room_(std::min(sandbox_.run().invocation->reply_bytes_max, sandbox_.memory_bytes_max())) {
    }

    // Pops the value.
    void write_value(int depth) {
        const int value = lua_gettop(lua_);
        switch (lua_type(lua_, value)) {
            case LUA_TSTRING: write_bulk(string_at(lua_, value)); break;
            case LUA_TNUMBER: write_header(':', to_int64(lua_tonumber(lua_, value))); break;
            case LUA_TBOOLEAN: write_boolean(lua_toboolean(lua_, value) != 0); break;
            case LUA_TTABLE:
                if (depth == kNestingMax || lua_checkstack(lua_, 6) == 0) {
                    write_line("-", "ERR reached lua stack limit");
                } else if (!write_typed_scalar(value)) {
                    write_collection(value, depth + 1);
                }
                break;
            default: write_null();
        }
        lua_settop(lua_, value - 1);
    }

    void write_line(ByteView prefix, ByteView text) {
        append(prefix);
        append_in_one_line(text);
        append(kLineEnd);
    }

private:
    void append(ByteView bytes) {
        if (bytes.size() > room_) {
            sandbox_.stop(lua_, End::kReplyTooLarge);
        }
        room_ -= bytes.size();
        sandbox_.spend(lua_, 1 + bytes.size() / kBytesPerStep);
        reply_.append(bytes);
    }

    void append_in_one_line(ByteView text) {
        append(text);
        const auto is_line_end = [](char byte) {
            return byte == '\r' || byte == '\n';
        };
        std::replace_if(reply_.end() - static_cast<std::ptrdiff_t>(text.size()),
                        reply_.end(),
                        is_line_end,
                        ' ');
    }

    void write_header(char type, std::int64_t number) {
        NumberText line{type};
        char* end = std::to_chars(line.begin() + 1, line.end(), number).ptr;
        end += kLineEnd.copy(end, kLineEnd.size());
        append({line.data(), end});
    }

    void write_bulk(ByteView bytes) {
        write_header('$', static_cast<std::int64_t>(bytes.size()));
        append(bytes);
        append(kLineEnd);
    }

    void write_null() { append(is_resp3_ ? "_\r\n" : "$-1\r\n"); }

    void write_boolean(bool value) {
        const bool script_has_booleans = sandbox_.run().protocol == 3;
        if (script_has_booleans && is_resp3_) {
            append(value ? "#t\r\n" : "#f\r\n");
        } else if (script_has_booleans || value) {
            write_header(':', value ? 1 : 0);
        } else {
            write_null();
        }
    }

    // A line in RESP3, and a bulk string in RESP2.
    void write_number_text(ByteView prefix, ByteView text) {
        if (is_resp3_) {
            write_line(prefix, text);
        } else {
            write_header('$', static_cast<std::int64_t>(text.size()));
            write_line("", text);
        }
    }

    // Leaves the field on top of the stack if it has the type.
    bool find_field(int table, ByteView name, int type) {
        const bool is_found = push_field(lua_, table, name) == type;
        lua_pop(lua_, is_found ? 0 : 1);
        return is_found;
    }

    bool write_typed_scalar(int table) {
        if (find_field(table, "err", LUA_TSTRING)) {
            const ByteView text = until_zero(string_at(lua_, -1));
            sandbox_.spend(lua_, text.size() / kBytesPerStep);
            write_line("-", text.substr(0, text.find_last_not_of(kLineEnd) + 1));
        } else if (find_field(table, "ok", LUA_TSTRING)) {
            write_line("+", until_zero(string_at(lua_, -1)));
        } else if (find_field(table, "double", LUA_TNUMBER)) {
            const double number = lua_tonumber(lua_, -1);
            DoubleText buffer{};
            // RESP3 has no "-nan".
            write_number_text(",", std::isnan(number) ? "nan" : format_double(number, buffer));
        } else if (find_field(table, "big_number", LUA_TSTRING)) {
            write_number_text("(", string_at(lua_, -1));
        } else if (find_field(table, "verbatim_string", LUA_TTABLE) &&
                   find_field(table + 1, "format", LUA_TSTRING) &&
                   find_field(table + 1, "string", LUA_TSTRING)) {
            write_verbatim(until_zero(string_at(lua_, -2).substr(0, 3)), string_at(lua_, -1));
        } else {
            lua_settop(lua_, table);
            return false;
        }
        return true;
    }

    void write_verbatim(ByteView format, ByteView text) {
        if (!is_resp3_) {
            write_bulk(text);
            return;
        }
        write_header('=', static_cast<std::int64_t>(text.size()) + 4);
        append(format);
        append(ByteView("   :").substr(format.size()));
        append(text);
        append(kLineEnd);
    }

    void write_collection(int table, int depth) {
        const bool is_map = find_field(table, "map", LUA_TTABLE);
        if (!is_map && !find_field(table, "set", LUA_TTABLE)) {
            write_array(table, depth);
            return;
        }
        const int entries = table + 1;
        std::int64_t count = 0;
        for (lua_pushnil(lua_); lua_next(lua_, entries) != 0; lua_pop(lua_, 1)) {
            sandbox_.spend(lua_, 1);
            ++count;
        }
        if (is_resp3_) {
            write_header(is_map ? '%' : '~', count);
        } else {
            write_header('*', is_map ? 2 * count : count);
        }
        // The collector can remove entries of a weak table meanwhile. Nulls take their places.
        lua_pushnil(lua_);
        for (bool has_more = true; count > 0; --count) {
            has_more = has_more && lua_next(lua_, entries) != 0;
            lua_settop(lua_, entries + 2);
            lua_pushvalue(lua_, entries + 1);
            write_value(depth);
            if (is_map) {
                write_value(depth);
            }
            lua_settop(lua_, entries + 1);
        }
    }

    // The array ends before its first nil.
    void write_array(int table, int depth) {
        int count = 0;
        for (bool has_more = true; has_more; lua_pop(lua_, 1)) {
            sandbox_.spend(lua_, 1);
            lua_rawgeti(lua_, table, count + 1);
            has_more = !lua_isnil(lua_, -1);
            count += has_more ? 1 : 0;
        }
        write_header('*', count);
        for (int i = 1; i <= count; ++i) {
            lua_rawgeti(lua_, table, i);
            write_value(depth);
        }
    }

    lua_State* lua_;
    Sandbox& sandbox_;
    Bytes& reply_;
    bool is_resp3_;
    std::size_t room_;
};

}  // namespace

void push_error_table(lua_State* lua, ByteView text) {
    text = until_zero(text);
    const std::size_t space = text.find(' ');
    StringBuilder message(lua);
    message.add(space == ByteView::npos ? "ERR" : text.substr(0, space));
    message.add(' ');
    message.add(strip(space == ByteView::npos ? text : text.substr(space + 1), kLineEnd));
    message.push();
    wrap_in_table(lua, "err");
}

void push_reply(lua_State* lua, ByteView reply) {
    ReplyReader(lua, reply).push_value(0);
}

void write_reply(lua_State* lua) {
    ReplyWriter(lua).write_value(0);
}

void write_error_reply(lua_State* lua, ByteView text) {
    ReplyWriter(lua).write_line("-", text);
}

}  // namespace kvstore::script
