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
};

}  // namespace kvstore::env
