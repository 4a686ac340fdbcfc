// From a script's text to a Lua function.
#pragma once

#include <cstddef>
#include <optional>
#include <string>

#include "base/bytes.h"
#include "base/status.h"
#include "script/internal/lua_api.h"
#include "script/interpreter.h"

namespace kvstore::script {

// Reads a first line that begins with "#!", and removes it from `text`. Its line end stays, so
// that line numbers hold.
Result<Flags> take_shebang(ByteView& text);

// The same for the first line of a library. Returns: its name.
Result<std::string> take_library_name(ByteView& text);

// Pushes the function. It never reads bytecode.
// Requires: `text` and `name` survive a garbage collection.
// Returns:  the bytes that it allocated. Nullopt: it pushed an error message instead.
std::optional<std::size_t> compile(lua_State* lua, ByteView text, const char* name);

}  // namespace kvstore::script
