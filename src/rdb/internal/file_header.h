#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "base/bytes.h"
#include "base/status.h"

namespace kvstore::rdb {

inline constexpr std::size_t kFileHeaderSize = 9;

inline constexpr std::string_view kAppendOnlyAdvice =
    "start Redis on a copy of its append-only files, run SAVE, and use the dump.rdb that it writes";

// Takes the first kFileHeaderSize bytes of a file, or all of a shorter one.
//
// Returns: the version of the format.
// Errors:  kInvalidArgument, with advice for files that are often mistaken for an RDB file.
//          kUnimplemented: the version is too new.
Result<std::uint16_t> parse_file_header(ByteView header);

}  // namespace kvstore::rdb
