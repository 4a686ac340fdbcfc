#include "redis/state/cursors.h"

#include <utility>

namespace kvstore::redis {
namespace {

constexpr unsigned kPlaceBits = 17;
constexpr unsigned kRandomBits = 29;
constexpr std::uint64_t kPlaceMask = (std::uint64_t{1} << kPlaceBits) - 1;
static_assert(Cursors::kCountMax <= kPlaceMask);

}  // namespace

std::uint64_t Cursors::add(Bytes key, std::uint64_t random) {
    const std::uint64_t place = (first_ + places_.size()) & kPlaceMask;
    const std::uint64_t check = (random >> (64U - kRandomBits)) | 1U;
    const std::uint64_t cursor = (check << kPlaceBits) | place;
    byte_count_ += key.size();
    places_.push_back({.cursor = cursor, .key = std::move(key)});
    while (places_.size() > kCountMax || byte_count_ > kBytesMax) {
        byte_count_ -= places_.front().key.size();
        places_.pop_front();
        ++first_;
    }
    return cursor;
}

std::optional<Bytes> Cursors::find(std::uint64_t cursor) const {
    const std::uint64_t at = (cursor - first_) & kPlaceMask;
    if (at >= places_.size() || places_[at].cursor != cursor) {
        return std::nullopt;
    }
    return places_[at].key;
}

}  // namespace kvstore::redis
