#pragma once

#include <cstdint>
#include <span>

#include "base/status.h"

namespace kvstore::rdb {

// The bytes of an RDB file. They must not change while a reader uses them.
class File {
public:
    virtual ~File() = default;

    [[nodiscard]] virtual std::uint64_t size() const = 0;

    // Fills `to` with the bytes from `offset` on. Readers never ask for bytes beyond size().
    virtual Status read(std::uint64_t offset, std::span<char> to) = 0;
};

}  // namespace kvstore::rdb
