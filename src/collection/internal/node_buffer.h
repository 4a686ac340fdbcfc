// A node that is read in place until its first change.
#pragma once

#include <cstddef>
#include <memory>

#include "base/bytes.h"

namespace kvstore::collection {

// It keeps its memory for the next node. Unlike a string, it writes each byte once.
class NodeBuffer {
public:
    NodeBuffer() = default;
    explicit NodeBuffer(ByteView stored) : node_(stored) {}

    // The view lasts until the next change. A move keeps it valid.
    [[nodiscard]] ByteView node() const { return node_; }
    [[nodiscard]] bool is_changed() const { return node_.begin() == room_.get() && room_; }

    // `stored` must last until the next change or reset. It is not a view of this buffer.
    void reset(ByteView stored = {}) { node_ = stored; }
    // Replaces the bytes from `begin` to `end` by `size` bytes, which the caller fills in.
    char* make_room(std::size_t begin, std::size_t end, std::size_t size);
    // Requires of both: `bytes` is not a view of this node.
    void replace(std::size_t begin, std::size_t end, ByteView bytes);
    void assign(ByteView bytes) { replace(0, node_.size(), bytes); }

private:
    ByteView node_;
    std::unique_ptr<char[]> room_;
    std::size_t capacity_ = 0;
};

}  // namespace kvstore::collection
