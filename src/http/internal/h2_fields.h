// Our bytes and header fields as libnghttp2 takes them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include <nghttp2/nghttp2.h>

#include "base/bytes.h"
#include "http/internal/h2_session.h"

namespace kvstore::http::internal {

inline ByteView view_of(const std::uint8_t* data, std::size_t size) {
    return {reinterpret_cast<const char*>(data), size};
}

inline const std::uint8_t* octets_of(ByteView bytes) {
    return reinterpret_cast<const std::uint8_t*>(bytes.data());
}

inline std::vector<nghttp2_nv> pairs_of(std::span<const Field> fields) {
    std::vector<nghttp2_nv> pairs;
    pairs.reserve(fields.size());
    for (const auto& [name, value] : fields) {
        // NOLINTBEGIN(cppcoreguidelines-pro-type-const-cast): the library only copies them
        pairs.push_back({.name = const_cast<std::uint8_t*>(octets_of(name)),
                         .value = const_cast<std::uint8_t*>(octets_of(value)),
                         .namelen = name.size(),
                         .valuelen = value.size(),
                         .flags = NGHTTP2_NV_FLAG_NONE});
        // NOLINTEND(cppcoreguidelines-pro-type-const-cast)
    }
    return pairs;
}

}  // namespace kvstore::http::internal
