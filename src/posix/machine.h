// What the machine has.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/time.h"
#include "env/process_usage.h"

namespace kvstore::posix {

// Bytes of memory that this process may use: what the machine has, or less where the service or
// container that it runs in is held to less. 0: not known.
[[nodiscard]] std::uint64_t usable_memory_bytes();

// How many CPUs this process can keep busy: those that it may run on, or its quota of CPU time where
// that is less. A part of a CPU is left out. At least 1.
[[nodiscard]] std::uint32_t usable_cpu_count();

// How long the CPUs that this process may run on have been idle, or have run processes of a
// lower priority, summed. Nullopt: not known.
[[nodiscard]] std::optional<Duration> find_idle_cpu_time(const char* stat_path = "/proc/stat");

// The resources that this process uses. A figure that the system does not tell is 0.
[[nodiscard]] env::ProcessUsage process_usage();

// Lets this process have as many files open as the system allows it. A shell usually gives 1,024,
// of which each connection takes one, and so does each file of an engine.
// Returns: how many that is.
std::uint64_t raise_open_files_limit();
// Linux doubles the table of descriptors when it is full. In a process with threads, the call that
// causes this waits for tens of milliseconds. To be called before the first thread starts.
void make_room_for_descriptors(std::uint64_t count);

// The numbers under which other machines may find this one, the likeliest first: those of the
// interface that leads everywhere (the default route) before others, and IPv4 before IPv6. None
// that only this machine or its own link understands.
[[nodiscard]] std::vector<std::string> own_addresses();

}  // namespace kvstore::posix
