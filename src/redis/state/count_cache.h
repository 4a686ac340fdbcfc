// Remembers the counts of HyperLogLogs, so that PFCOUNT reads a value once after each change.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "base/bytes.h"
#include "base/hlc.h"
#include "base/id.h"
#include "mvcc/record.h"

namespace kvstore::redis {

// Each key has one place, which it shares with others. Nothing needs to be invalidated, because a
// later write has another revision.
//
// Runs on   One core.
class CountCache {
public:
    static constexpr std::size_t kPlaces = 2048;
    static constexpr std::size_t kKeyBytesMax = 256;

    // Returns the record's count, or else an empty place for it. It lasts until the next call.
    // `keyspace` is the keyspace's first shard.
    // Requires: the record is the last that its revision wrote for this key, which has at most
    //           kKeyBytesMax.
    [[nodiscard]] std::optional<std::int64_t>& place_of(ShardId keyspace,
                                                        ByteView key,
                                                        const mvcc::Record& record);

private:
    struct Place {
        ShardId keyspace;
        Bytes key;
        Revision revision;
        Version version;  // a restore can give a revision to another value
        std::optional<std::int64_t> count;
    };

    std::vector<Place> places_;  // empty until the first count
};

}  // namespace kvstore::redis
