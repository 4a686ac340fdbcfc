// Settings of the process's memory allocator.
#pragma once

#include <chrono>

namespace kvstore::posix {

// Makes jemalloc return freed memory to the system within `delay`. Does nothing with another
// allocator.
void set_free_memory_delay(std::chrono::milliseconds delay);

}  // namespace kvstore::posix
