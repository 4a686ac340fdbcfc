#include "collection/internal/node_buffer.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "base/assert.h"

namespace kvstore::collection {
namespace {

// Room for a few more entries, so that they need no second allocation.
constexpr std::size_t kSpareBytes = 128;

}  // namespace

char* NodeBuffer::make_room(std::size_t begin, std::size_t end, std::size_t size) {
    KVSTORE_ASSERT(begin <= end && end <= node_.size());
    const char* const old = node_.begin();
    const std::size_t back_size = node_.size() - end;
    const std::size_t new_size = begin + size + back_size;
    std::unique_ptr<char[]> old_room;
    if (new_size >= capacity_) {
        capacity_ = new_size + kSpareBytes;
        old_room = std::exchange(room_, std::make_unique_for_overwrite<char[]>(capacity_));
    }
    char* const room = room_.get();
    if (room != old) {
        std::copy_n(old, begin, room);
    }
    if (back_size != 0 && room + begin + size != old + end) {
        std::memmove(room + begin + size, old + end, back_size);
    }
    node_ = {room, new_size};
    return room + begin;
}

void NodeBuffer::replace(std::size_t begin, std::size_t end, ByteView bytes) {
    std::ranges::copy(bytes, make_room(begin, end, bytes.size()));
}

}  // namespace kvstore::collection
