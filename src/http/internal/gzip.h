// gzip for the messages of calls.
#pragma once

#include <cstddef>
#include <memory>

#include "base/bytes.h"
#include "base/status.h"

struct z_stream_s;  // NOLINT(readability-identifier-naming): zlib's name

namespace kvstore::http::internal {

// Compresses for speed, not for size.
[[nodiscard]] Bytes gzip(ByteView plain);

// Uncompresses gzip or zlib data in steps, so that the caller bounds their time and size.
class Inflater {
public:
    // `compressed` outlives it.
    explicit Inflater(ByteView compressed);
    Inflater(const Inflater&) = delete;
    Inflater& operator=(const Inflater&) = delete;
    ~Inflater();

    // Appends at most `bytes_max`. Returns: whether that was the end.
    // Errors: kInvalidArgument: the data are damaged, cut short, or followed by more.
    Result<bool> step(Bytes& to, std::size_t bytes_max);

private:
    std::unique_ptr<z_stream_s> stream_;
};

}  // namespace kvstore::http::internal
