// redis.register_function(), and the names of libraries and functions.
#pragma once

#include "base/bytes.h"
#include "script/internal/lua_api.h"

namespace kvstore::script {

// Adds to Run::registered. If that is null, it puts the wanted function into Slot::kCallback.
int register_function(lua_State* lua);

// Redis has this text for functions too.
inline constexpr const char* kInvalidName =
    "Library names can only contain letters, numbers, or underscores(_) and must be at least one "
    "character long";
[[nodiscard]] bool is_valid_name(ByteView name);

}  // namespace kvstore::script
