// The fingerprint of a range: it changes when a key comes, goes or is written.
#pragma once

#include <cstddef>
#include <cstdint>

#include "base/bytes.h"
#include "base/hash.h"
#include "base/id.h"

namespace kvstore::txn {

class RangeSum {
public:
    // A shard walks so many rows to check one range, and no more.
    static constexpr std::size_t kRowsMax = 10'000;

    void add(ByteView key, Revision mod_revision) { sum_ += hash64(key, mod_revision.value()); }
    // Never 0.
    [[nodiscard]] std::uint64_t value() const { return sum_ | 1U; }

private:
    std::uint64_t sum_ = 0;
};

}  // namespace kvstore::txn
