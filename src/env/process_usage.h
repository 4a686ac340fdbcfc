// The resources that a process uses.
#pragma once

#include <cstdint>

#include "base/time.h"

namespace kvstore::env {

struct ProcessUsage {
    std::uint64_t resident_bytes = 0;
    // Processor time since the start.
    Duration user_time{};
    Duration system_time{};
    // The memory that the process may use, as of its start; 0: not known.
    std::uint64_t limit_bytes = 0;
    std::uint64_t peak_resident_bytes = 0;
};

// The totals of the memory allocator.
struct AllocatorUsage {
    std::uint64_t allocated_bytes = 0;  // given to the program
    std::uint64_t active_bytes = 0;     // in pages that hold an allocation
    std::uint64_t metadata_bytes = 0;
    std::uint64_t resident_bytes = 0;
    std::uint64_t mapped_bytes = 0;
    std::uint64_t retained_bytes = 0;  // address space that is kept without its memory
};

}  // namespace kvstore::env
