// The reads and arguments that the types of collections share.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "base/callback.h"
#include "redis/programs/collection_call.h"

namespace kvstore::redis {

// The handler of HLEN, SCARD, LLEN, ZCARD or XLEN.
template <mvcc::ValueKind Kind>
void count_elements(CollectionCall& call) {
    call.integer(call.open(call[1], Use::kRead, {Kind})->size());
}

// Runs HSCAN, SSCAN or ZSCAN.
void scan_collection(CollectionCall& call, mvcc::ValueKind kind);
template <mvcc::ValueKind Kind>
void scan_elements(CollectionCall& call) {
    scan_collection(call, Kind);
}
// Runs HRANDFIELD, SRANDMEMBER or ZRANDMEMBER. `option` asks for values; a set has none.
// `write` adds one element to the reply.
void reply_random(CollectionCall& call,
                  mvcc::ValueKind kind,
                  std::string_view option,
                  Callback<void(OpenKey& key, std::uint64_t rank, bool with_value)> write);

// Two positions, both included. A negative one counts from the back.
struct Indexes {
    std::int64_t first = 0;
    std::int64_t last = 0;

    [[nodiscard]] collection::Range range_in(std::uint64_t size) const;
};

// These two give nullopt if an argument is wrong. The error is then the reply.

// Reads arguments `at` and `at + 1`.
[[nodiscard]] std::optional<Indexes> parse_indexes(CollectionCall& call, std::size_t at);
// An integer that can be negated.
[[nodiscard]] std::optional<std::int64_t> parse_signed_count(CollectionCall& call, ByteView text);

// The name that Redis would use for a collection of this size.
[[nodiscard]] std::string_view encoding_of(const mvcc::Record& record);

// Redis returns a small set of integers in their order, and applications rely on it.
void sort_if_integers(std::vector<Bytes>& members);

}  // namespace kvstore::redis
