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
    KVSTORE_ASSERT(splices.empty() ||
                   splices.back().offset + splices.back().size <= base_body_size);
    put_splices(to, splices);
}

bool decode_patch(ByteView encoded, Patch& patch) {
    Decoder from(encoded);
    patch.base_age = from.varint();
    patch.base_body_size = from.varint();
    patch.head = from.length_prefixed();
    // No piece can hold a larger record.
    return from.ok() && patch.base_body_size <= std::numeric_limits<std::uint32_t>::max() &&
           decode_splices(from.rest(), patch.base_body_size, patch.splices);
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

bool apply_patch(ByteView encoded, Bytes& record) {
    Patch patch;
    if (!decode_patch(encoded, patch) || patch.base_body_size > record.size()) {
        return false;
    }
    record.replace(0, record.size() - patch.base_body_size, patch.head);
    apply_splices(patch.splices, record, patch.head.size());
    return true;
}

}  // namespace kvstore::storage::history
