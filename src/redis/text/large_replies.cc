#include "redis/text/large_replies.h"

#include <algorithm>
#include <cstdint>

#include <sys/mman.h>

#include "base/assert.h"

namespace kvstore::redis {

void return_memory(std::span<std::byte> unused) {
    // A multiple of the page size of every supported machine.
    constexpr std::size_t kAlignment = 64U << 10U;
    const std::size_t skew = reinterpret_cast<std::uintptr_t>(unused.data()) % kAlignment;
    unused = unused.subspan(std::min(unused.size(), (kAlignment - skew) % kAlignment));
    if (const std::size_t size = unused.size() / kAlignment * kAlignment; size > 0) {
        static_cast<void>(madvise(unused.data(), size, MADV_DONTNEED));
    }
}

void move_part(Bytes& buffer, ByteView part, Bytes& to) {
    if (part.size() <= kReturnedBytesMin) {
        to.append(part);
        return;
    }
    const auto offset = static_cast<std::size_t>(part.data() - buffer.data());
    KVSTORE_ASSERT(offset <= buffer.size() && part.size() <= buffer.size() - offset);
    to.reserve(to.size() + part.size());
    for (std::span<char> rest = std::span(buffer).subspan(offset, part.size()); !rest.empty();) {
        const std::span<char> piece = rest.first(std::min(rest.size(), 2 * kReturnedBytesMin));
        to.append(piece.data(), piece.size());
        return_memory(std::as_writable_bytes(piece));
        rest = rest.subspan(piece.size());
    }
}

void keep_spare_capacity(Bytes& buffer) {
    if (buffer.capacity() - buffer.size() < buffer.size() / 4) {
        Bytes larger;
        larger.reserve(buffer.size() * 5 / 2);
        move_part(buffer, buffer, larger);
        buffer.swap(larger);
    }
}

}  // namespace kvstore::redis
