// Writes the output of DUMP and FUNCTION DUMP, in the oldest format that holds the data.
// stream_writer.h does the same for streams.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "base/bytes.h"
#include "rdb/item.h"

namespace kvstore::rdb {

[[nodiscard]] Bytes dump_string(ByteView value);

// Takes the code of each library.
[[nodiscard]] Bytes dump_libraries(std::span<const ByteView> libraries);

// Builds the payload of a list, set, sorted set or hash in memory. Redis 7.0 accepts it, except
// that a hash with an expiring field needs Redis 7.4.
class CollectionWriter {
public:
    // Requires: `type` is one of those four.
    explicit CollectionWriter(Type type);

    // Copies `element`. An expiry time is clamped to Redis' range, 1 to 2^48 - 1.
    void add(const Element& element);

    // The approximate size of the payload so far.
    [[nodiscard]] std::size_t size() const { return body_.size(); }

    // Redis rejects the result if it has no element, or a name twice.
    [[nodiscard]] Bytes finish() &&;

private:
    struct Expiry {
        std::uint64_t index = 0;  // of the field
        std::uint64_t at_ms = 0;
    };

    [[nodiscard]] Bytes finish_with_expiries() const;

    Type type_;
    std::uint64_t count_ = 0;
    Bytes body_;
    std::vector<Expiry> expiries_;
};

}  // namespace kvstore::rdb
