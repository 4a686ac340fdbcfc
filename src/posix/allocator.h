// Settings and statistics of the process's memory allocator.
#pragma once

#include <chrono>
#include <optional>

#include "env/process_usage.h"

namespace kvstore::posix {

// Makes jemalloc return freed memory to the system within `delay`. Does nothing with another
// allocator.
void set_free_memory_delay(std::chrono::milliseconds delay);

// Nullopt with another allocator than jemalloc.
[[nodiscard]] std::optional<env::AllocatorUsage> find_allocator_usage();

}  // namespace kvstore::posix
