#include "redis/state/count_cache.h"

#include "base/assert.h"
#include "base/hash.h"

namespace kvstore::redis {

std::optional<std::int64_t>& CountCache::place_of(ShardId keyspace,
                                                  ByteView key,
                                                  const mvcc::Record& record) {
    KVSTORE_ASSERT(key.size() <= kKeyBytesMax);
    places_.resize(kPlaces);
    Place& place = places_[hash64(key, keyspace.value()) % kPlaces];
    if (place.revision != record.mod_revision || place.version != record.version ||
        place.keyspace != keyspace || place.key != key) {
        place.keyspace = keyspace;
        place.key = key;
        place.revision = record.mod_revision;
        place.version = record.version;
        place.count.reset();
    }
    return place.count;
}

}  // namespace kvstore::redis
