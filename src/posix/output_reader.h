// Whether anything still reads what this process prints.
#pragma once

namespace kvstore::posix {

// True when stdout is a pipe or socket whose other end was closed. Writes nothing, and never waits.
[[nodiscard]] bool has_output_reader_gone();

}  // namespace kvstore::posix
