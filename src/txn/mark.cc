#include "txn/mark.h"

#include <cstdint>

#include "base/coding.h"

namespace kvstore::txn {
namespace {

constexpr unsigned kChanges = 1;
constexpr unsigned kIsPrepared = 2;

}  // namespace

Bytes encode_mark(const Mark& mark) {
    Bytes bytes;
    bytes.reserve(sizeof(Id) + (mark.parts.size() * kVarintBytesMax));
    put_id(bytes, mark.id);
    for (const Mark::Part& part : mark.parts) {
        put_varint(bytes, part.shard.value());
        put_varint(bytes, part.before.value());
        put_varint(bytes, (part.changes ? kChanges : 0U) | (part.is_prepared ? kIsPrepared : 0U));
    }
    return bytes;
}

std::optional<Mark> decode_mark(ByteView bytes) {
    Decoder from(bytes);
    Mark mark{.id = take_id(from), .parts = {}};
    while (from.ok() && !from.at_end()) {
        Mark::Part& part = mark.parts.emplace_back();
        part.shard = ShardId(from.varint());
        part.before = Revision(from.varint());
        const std::uint64_t flags = from.varint();
        if (flags > (kChanges | kIsPrepared)) {
            return std::nullopt;
        }
        part.changes = (flags & kChanges) != 0;
        part.is_prepared = (flags & kIsPrepared) != 0;
    }
    return from.ok() ? std::optional(mark) : std::nullopt;
}

}  // namespace kvstore::txn
