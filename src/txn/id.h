// The name of one try of a transaction, and its rank among those that want the same lock.
#pragma once

#include <compare>
#include <cstdint>

#include "base/bytes.h"
#include "base/coding.h"

namespace kvstore::txn {

struct Id {
    std::uint64_t coordinator = 0;  // drawn by a core for the life of its process
    std::uint64_t number = 0;       // rises with each try

    friend auto operator<=>(const Id&, const Id&) = default;
};

// The higher one waits for a lock, and the lower one gives up. So waits form no circle. A
// transaction keeps its seniority over its tries, so it wins once the older ones are done.
struct Rank {
    std::uint32_t seniority = 0;
    Id id;

    friend auto operator<=>(const Rank&, const Rank&) = default;
};

// Byte order is the order of ids.
inline void put_id(Bytes& to, Id id) {
    put_big_endian64(to, id.coordinator);
    put_big_endian64(to, id.number);
}

[[nodiscard]] inline Id take_id(Decoder& from) {
    const std::uint64_t coordinator = from.big_endian64();
    return {.coordinator = coordinator, .number = from.big_endian64()};
}

}  // namespace kvstore::txn
