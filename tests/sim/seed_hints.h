// A file of the seeds that last found planted bugs, with one line `NAME SEED` for each. A line that
// is missing or out of date only makes a search longer. The file must exist.
#pragma once

#include <cstdint>
#include <string>

namespace kvstore::storm {

// Returns: at least 1, also if the file has no such name.
std::uint64_t read_seed_hint(const std::string& path, const std::string& name);

// Several processes may call it at once.
void write_seed_hint(const std::string& path, const std::string& name, std::uint64_t seed);

}  // namespace kvstore::storm
