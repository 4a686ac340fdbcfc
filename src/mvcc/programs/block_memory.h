// Memory for many small objects that all end together.
//
// Unlike std::pmr::monotonic_buffer_resource, it asks for blocks of one small size. The allocator
// keeps those for each thread, so the next workspace gets memory that is still in the CPU's cache.
#pragma once

#include <cstddef>
#include <memory>
#include <memory_resource>
#include <vector>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/coding.h"

namespace kvstore::mvcc {

class BlockMemory final : public std::pmr::memory_resource {
public:
    [[nodiscard]] ByteView copy(ByteView bytes) {
        char* const to = take(bytes.size());
        store_bytes(to, bytes);
        return {to, bytes.size()};
    }

private:
    static constexpr std::size_t kBlockBytes = 8U << 10U;
    static constexpr std::size_t kAlignment = 8;

    char* take(std::size_t size) {
        size = (size + kAlignment - 1) / kAlignment * kAlignment;
        if (size > left_) {
            if (size > kBlockBytes / 4) {
                return add_block(size);
            }
            next_ = add_block(kBlockBytes);
            left_ = kBlockBytes;
        }
        char* const taken = next_;
        next_ += size;
        left_ -= size;
        return taken;
    }
    char* add_block(std::size_t size) {
        return blocks_.emplace_back(std::make_unique_for_overwrite<char[]>(size)).get();
    }

    void* do_allocate(std::size_t size, std::size_t alignment) override {
        KVSTORE_ASSERT(alignment <= kAlignment);
        return take(size);
    }
    void do_deallocate(void* /*at*/, std::size_t /*size*/, std::size_t /*alignment*/) override {}
    [[nodiscard]] bool do_is_equal(const memory_resource& other) const noexcept override {
        return this == &other;
    }

    std::vector<std::unique_ptr<char[]>> blocks_;
    char* next_ = nullptr;
    std::size_t left_ = 0;
};

}  // namespace kvstore::mvcc
