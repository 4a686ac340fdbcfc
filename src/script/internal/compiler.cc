#include "script/internal/compiler.h"

#include <algorithm>
#include <cctype>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "base/text/ascii.h"
#include "script/internal/registration.h"
#include "script/internal/sandbox.h"

namespace kvstore::script {
namespace {

// The compiler can take far more than linear time, so it reports its steps after each piece.
constexpr std::size_t kPieceBytes = 128;
constexpr std::size_t kStepsPerCompiledByte = 4;
constexpr std::size_t kShebangBytesMax = 4096;

struct Source {
    ByteView rest;
    bool has_begun = false;
};

const char* read_piece(lua_State* lua, void* data, std::size_t* size) {
    Source& source = *static_cast<Source*>(data);
    // Lua recognizes bytecode by the first byte.
    if (!std::exchange(source.has_begun, true)) {
        *size = 1;
        return " ";
    }
    const ByteView piece = source.rest.substr(0, kPieceBytes);
    source.rest.remove_prefix(piece.size());
    Sandbox::of(lua).spend(lua, piece.size() * kStepsPerCompiledByte);
    *size = piece.size();
    return piece.data();
}

// Nullopt: a quote is not closed.
std::optional<std::vector<std::string>> split_words(ByteView line) {
    std::vector<std::string> words(1);
    char quote = 0;
    for (const char byte : line) {
        if (quote == 0 && (byte == '"' || byte == '\'')) {
            quote = byte;
        } else if (byte == quote) {
            quote = 0;
        } else if (quote != 0 || std::isspace(static_cast<unsigned char>(byte)) == 0) {
            words.back() += byte;
        } else {
            words.emplace_back();
        }
    }
    std::erase(words, "");
    return quote == 0 ? std::optional(std::move(words)) : std::nullopt;
}

Status shebang_error(std::string message) {
    std::ranges::replace(message, '\r', ' ');
    return {Code::kInvalidArgument, std::move(message)};
}

Status read_flags(std::string_view list, Flags& flags) {
    for (std::size_t start = 0; !list.empty() && start <= list.size();) {
        const std::string_view flag = list.substr(start, list.find(',', start) - start);
        start += flag.size() + 1;
        if (flag == "no-writes") {
            flags.no_writes = true;
        } else if (flag == "allow-oom") {
            flags.allow_oom = true;
        } else if (flag != "allow-stale" && flag != "no-cluster" &&
                   flag != "allow-cross-slot-keys") {
            // The last three concern replicas and slots of Redis, which no client meets here.
            return shebang_error("Unexpected flag in script shebang: " + std::string(flag));
        }
    }
    return {};
}

}  // namespace

Result<Flags> take_shebang(ByteView& text) {
    if (!text.starts_with("#!")) {
        return Flags{};
    }
    const std::size_t line_end = until_zero(text.substr(0, kShebangBytesMax)).find('\n');
    if (line_end == ByteView::npos) {
        return shebang_error("Invalid script shebang");
    }
    const auto words = split_words(text.substr(0, line_end));
    if (!words) {
        return shebang_error("Invalid engine in script shebang");
    }
    if (words->front() != "#!lua") {
        return shebang_error("Unexpected engine in script shebang: " + words->front());
    }
    Flags flags{.has_shebang = true};
    for (const std::string_view word : std::span(*words).subspan(1)) {
        constexpr std::string_view kFlagsOption = "flags=";
        if (!word.starts_with(kFlagsOption)) {
            return shebang_error("Unknown lua shebang option: " + std::string(word));
        }
        KVSTORE_TRY_OK(read_flags(word.substr(kFlagsOption.size()), flags));
    }
    text.remove_prefix(line_end);
    return flags;
}

Result<std::string> take_library_name(ByteView& text) {
    if (!text.starts_with("#!")) {
        return shebang_error("Missing library metadata");
    }
    const std::size_t line_end = until_zero(text.substr(0, kShebangBytesMax)).find('\n');
    const auto words =
        line_end != ByteView::npos ? split_words(text.substr(0, line_end)) : std::nullopt;
    if (!words) {
        return shebang_error("Invalid library metadata");
    }
    std::optional<std::string> name;
    for (const std::string_view word : std::span(*words).subspan(1)) {
        constexpr std::string_view kNameOption = "name=";
        if (!equals_ignoring_case(word.substr(0, kNameOption.size()), kNameOption)) {
            return shebang_error("Invalid metadata value given: " + std::string(word));
        }
        if (name) {
            return shebang_error("Invalid metadata value, name argument was given multiple times");
        }
        name = word.substr(kNameOption.size());
    }
    if (!name || !is_valid_name(*name)) {
        return shebang_error(name ? kInvalidName : "Library name was not given");
    }
    if (const std::string engine = words->front().substr(2); !equals_ignoring_case(engine, "lua")) {
        return shebang_error("Engine '" + engine + "' not found");
    }
    text.remove_prefix(line_end);
    return *name;
}

std::optional<std::size_t> compile(lua_State* lua, ByteView text, const char* name) {
    // This also keeps the lexer's counters from overflowing (CVE-2025-46819).
    if (text.size() > kTextBytesMax) {
        lua_pushfstring(lua,
                        "the text is longer than %d bytes; pass data as arguments",
                        static_cast<int>(kTextBytesMax));
        return std::nullopt;
    }
    Sandbox& sandbox = Sandbox::of(lua);
    const std::size_t before = sandbox.bytes();
    Source source{.rest = text};
    // The collector could free the chunk's name while the parser uses it (CVE-2025-49844).
    lua_gc(lua, LUA_GCSTOP, 0);
    const int status = lua_load(lua, &read_piece, &source, name);
    lua_gc(lua, LUA_GCRESTART, 0);
    sandbox.check(lua);
    const std::size_t allocated = std::max(sandbox.bytes(), before) - before;
    lua_gc(lua, LUA_GCSTEP, static_cast<int>(allocated >> 10U));
    return status == 0 ? std::optional(allocated) : std::nullopt;
}

}  // namespace kvstore::script
