// The limit on the size of one element.
#pragma once

#include <algorithm>
#include <cstddef>
#include <span>
#include <string>

#include "base/bytes.h"
#include "base/status.h"

namespace kvstore::collection {

// `parts` are a name and a value, or those of all fields of a stream entry. A node holds one such
// element and a little more, and must fit into a record.
// Errors: kTooLarge.
[[nodiscard]] inline Status check_element_size(std::span<const ByteView> parts,
                                               std::size_t value_bytes_max) {
    constexpr std::size_t kElementBytesMax = 16U << 20U;
    // What the other parts may have beside a value of the largest size.
    constexpr std::size_t kExtraBytesMax = 64U << 10U;
    const std::size_t limit = std::min(value_bytes_max, kElementBytesMax);
    std::size_t largest = 0;
    std::size_t total = 0;
    for (const ByteView part : parts) {
        largest = std::max(largest, part.size());
        total += part.size();
    }
    // Each further part also needs a byte for its length.
    const std::size_t extra_parts = std::max<std::size_t>(parts.size(), 2) - 2;
    if (largest <= limit && total + extra_parts <= limit + kExtraBytesMax) {
        return {};
    }
    return {Code::kTooLarge,
            "the element has " + std::to_string(total + extra_parts) + " bytes, at most " +
                std::to_string(limit) + " are allowed (limits.value_bytes_max, up to 16 MiB)"};
}

}  // namespace kvstore::collection
