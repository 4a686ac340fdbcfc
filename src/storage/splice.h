// Small changes of a large value.
#pragma once

#include <cstddef>
#include <span>
#include <vector>

#include "base/bytes.h"

namespace kvstore::storage {

// Replaces `size` bytes of a value, from `offset` on, with `bytes`.
struct Splice {
    std::size_t offset = 0;
    std::size_t size = 0;
    ByteView bytes;
};

// They rise, do not overlap, and lie within the old value, from whose start all offsets count.
using Splices = std::span<const Splice>;

// Writes `bytes` at `offset` of a value of `size` bytes. A gap after its end is filled with zeros,
// and only then does the result view `padded`.
[[nodiscard]] Splice overwrite_at(std::size_t size,
                                  std::size_t offset,
                                  ByteView bytes,
                                  Bytes& padded);

[[nodiscard]] std::size_t size_after(std::size_t size, Splices splices);
// Whether every byte that stays in a value of `size` bytes also keeps its offset.
[[nodiscard]] bool keeps_offsets(Splices splices, std::size_t size);
// Whether they take so much less room than a value of `size` bytes that storing them pays.
[[nodiscard]] bool are_small(Splices splices, std::size_t size);

// For each splice: varints for the bytes since the last one and for its size, and its new bytes after
// their length.
void put_splices(Bytes& to, Splices splices);
// Reads all of `encoded`, which the splices view. Returns: false unless they fit a value of `size`.
[[nodiscard]] bool decode_splices(ByteView encoded, std::size_t size, std::vector<Splice>& splices);

// Changes the value that begins at `begin` in `buffer`, and ends with it.
// Requires: the splices do not view the buffer.
void apply_splices(Splices splices, Bytes& buffer, std::size_t begin = 0);
// Requires: neither the value nor the splices view `to`, which gets the result.
void copy_spliced(ByteView value, Splices splices, Bytes& to);

// Finds the changes between two values that differ in few places, and perhaps at their end.
// It gives up early, so it costs unrelated values almost nothing. The splices view `after`.
// Returns: whether it has found splices that are_small().
bool find_splices(ByteView before, ByteView after, std::vector<Splice>& splices);

}  // namespace kvstore::storage
