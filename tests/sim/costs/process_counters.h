// Counts the work and the memory of this test program, without help from the code under test.
#pragma once

#include <cstdint>

namespace kvstore::storm {

// Work since the program began. A call that copies, fills, compares or allocates is one unit, and
// so are 64 bytes that it copies or fills. A loop that makes no such call is not counted.
[[nodiscard]] std::uint64_t work_done();

// Requires of both: the program uses jemalloc, and has one thread.
void reset_memory_peak();
// The most bytes that were allocated since the reset, beyond those before it. It is exact to 64 KiB.
[[nodiscard]] std::uint64_t memory_peak();

}  // namespace kvstore::storm
