// The names that stores take and list.
#pragma once

#include <cstddef>
#include <string_view>

#include "base/status.h"

namespace kvstore::backup {

inline constexpr std::size_t kObjectNameBytesMax = 255;

[[nodiscard]] inline bool is_object_name(std::string_view name) {
    constexpr std::string_view kAllowed = "0123456789abcdefghijklmnopqrstuvwxyz-/";
    return !name.empty() && name.size() <= kObjectNameBytesMax && !name.starts_with('/') &&
           !name.ends_with('/') && !name.contains("//") &&
           name.find_first_not_of(kAllowed) == std::string_view::npos;
}

// A name may come from a foreign repository, so it is checked rather than asserted.
inline Status check_object_name(std::string_view name) {
    return is_object_name(name) ? Status()
                                : Status(Code::kInvalidArgument, "an object has a malformed name");
}

}  // namespace kvstore::backup
