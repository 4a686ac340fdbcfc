// Bytes that a command writes at an offset of a string.
#pragma once

#include <cstddef>

#include "base/bytes.h"

namespace kvstore::mvcc {

// The parts of one write rise, and do not overlap. They may lie beyond the string's end.
struct StringPart {
    std::size_t offset = 0;
    ByteView bytes;
};

}  // namespace kvstore::mvcc
