#include "storage/history/patch.h"

#include <limits>

#include "base/assert.h"
#include "base/coding.h"

namespace kvstore::storage::history {

void put_patch(
    Bytes& to, std::uint64_t base_age, std::size_t base_body_size, ByteView head, Splices splices) {
    put_varint(to, base_age);
    put_varint(to, base_body_size);
    put_length_prefixed(to, head);
    std::size_t end = 0;
    for (const Splice& splice : splices) {
        KVSTORE_ASSERT(splice.offset >= end);
        put_varint(to, splice.offset - end);
        put_varint(to, splice.size);
        put_length_prefixed(to, splice.bytes);
        end = splice.offset + splice.size;
    }
    KVSTORE_ASSERT(end <= base_body_size);
}

bool decode_patch(ByteView encoded, Patch& patch) {
    Decoder from(encoded);
    patch.base_age = from.varint();
    patch.base_body_size = from.varint();
    patch.head = from.length_prefixed();
    patch.splices.clear();
    for (std::size_t end = 0; from.ok() && !from.at_end();) {
        const std::uint64_t gap = from.varint();
        const std::uint64_t size = from.varint();
        if (gap > patch.base_body_size - end || size > patch.base_body_size - end - gap) {
            return false;
        }
        patch.splices.push_back(
            {.offset = end + gap, .size = size, .bytes = from.length_prefixed()});
        end += gap + size;
    }
    // No piece can hold a larger record.
    return from.ok() && patch.base_body_size <= std::numeric_limits<std::uint32_t>::max();
}

std::optional<Bytes> apply_patches(ByteView base, std::span<const Bytes> patches) {
    KVSTORE_ASSERT(!patches.empty());
    Patch newest;
    Patch patch;
    if (!decode_patch(patches.front(), newest) || !decode_patch(patches.back(), patch) ||
        patch.base_body_size > base.size()) {
        return std::nullopt;
    }
    Bytes record;
    record.reserve(newest.head.size() + patch.base_body_size);
    record.append(newest.head).append(base.substr(base.size() - patch.base_body_size));
    for (std::size_t left = patches.size(); left > 0; --left) {
        if (!decode_patch(patches[left - 1], patch) ||
            newest.head.size() + patch.base_body_size != record.size()) {
            return std::nullopt;
        }
        apply_splices(patch.splices, record, newest.head.size());
    }
    return record;
}

}  // namespace kvstore::storage::history
