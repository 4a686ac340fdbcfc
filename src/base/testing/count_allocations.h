// Counts what a test program allocates, by an operator new of its own. For one `_test.cc` of a
// program, outside the thread sanitizer, whose operator new cannot be replaced.
#pragma once

#include <cstddef>
#include <cstdlib>
#include <new>

namespace kvstore {

// Since the program began.
inline std::size_t& allocation_count() {
    static std::size_t count = 0;
    return count;
}

}  // namespace kvstore

// NOLINTBEGIN(cppcoreguidelines-no-malloc, misc-new-delete-overloads, misc-definitions-in-headers)
void* operator new(std::size_t size) {
    ++kvstore::allocation_count();
    void* room = std::malloc(size == 0 ? 1 : size);
    if (room == nullptr) {
        std::abort();
    }
    return room;
}
// The address sanitizer's own version would not match the deletes below.
void* operator new(std::size_t size, const std::nothrow_t& /*tag*/) noexcept {
    return operator new(size);
}
void operator delete(void* room) noexcept {
    std::free(room);
}
void operator delete(void* room, std::size_t /*size*/) noexcept {
    std::free(room);
}
// NOLINTEND(cppcoreguidelines-no-malloc, misc-new-delete-overloads, misc-definitions-in-headers)
