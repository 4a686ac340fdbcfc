// Joins the output of DUMP and FUNCTION DUMP into a file that FileReader reads.
#pragma once

#include <cstdint>
#include <optional>

#include "base/bytes.h"
#include "base/status.h"

namespace kvstore::rdb {

// Requires: all payloads come from one server.
// Errors:   kCorruption: the checksum of a payload is wrong. Its value is not checked.
class FileWriter {
public:
    Status add_key(std::uint64_t database,
                   ByteView key,
                   std::optional<std::int64_t> expires_at_ms,
                   ByteView payload);
    Status add_libraries(ByteView payload);
    // Requires: only take_output() follows.
    void finish();

    // Returns: the bytes of the file that were not taken yet.
    [[nodiscard]] Bytes take_output();

private:
    // Returns: the payload without its footer.
    Result<ByteView> open(ByteView payload);
    void put_header_once(std::uint16_t version);

    Bytes output_;
    bool has_header_ = false;
    std::uint64_t database_ = 0;
    std::uint64_t checksum_ = 0;  // of the bytes that were taken
};

}  // namespace kvstore::rdb
