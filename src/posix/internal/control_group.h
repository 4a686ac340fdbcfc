// How much memory and CPU time the process's own control group leaves it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

namespace kvstore::posix {

// The smallest limit of the group of the process and of the groups around it, as far as they can be
// seen from here. `process_folder` is /proc/self; tests have one of their own. Both versions of
// control groups are understood, also side by side.
// Returns: nullopt where there is no limit.
[[nodiscard]] std::optional<std::uint64_t> find_group_memory_limit(
    const std::string& process_folder);

// The same for the quota of CPU time, in CPUs: 0.5 is half of one.
[[nodiscard]] std::optional<double> find_group_cpu_limit(const std::string& process_folder);

}  // namespace kvstore::posix
