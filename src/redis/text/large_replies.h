// Moves large replies between buffers so that memory never holds them twice.
#pragma once

#include <cstddef>
#include <span>

#include "base/bytes.h"

namespace kvstore::redis {

// Less is not worth a system call.
inline constexpr std::size_t kReturnedBytesMin = 1U << 20U;

// Returns the whole memory pages of `unused` to the system. Its content is unspecified afterwards.
// Requires: it is on the heap.
void return_memory(std::span<std::byte> unused);

// Appends `part`, which lies in `buffer`, to `to`. The content of `part` is unspecified afterwards.
void move_part(Bytes& buffer, ByteView part, Bytes& to);

// Enlarges a buffer that is nearly full, before an append would copy it at once.
void keep_spare_capacity(Bytes& buffer);

}  // namespace kvstore::redis
