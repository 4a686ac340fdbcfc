// A record that a change stores as its difference from an earlier record of its key.
//
// A record is a short head and a body. A patch has the whole head, and splices of the body:
//
//     varint   the change's revision minus that of the base: the last change of the body
//     varint   the size of the base's body
//     bytes    the head
//     rest     for each splice: varint bytes since the last one, varint its size, bytes
//
// The base is in the same file. An entry that holds the record which it replaces is its own base.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "base/bytes.h"
#include "storage/splice.h"

namespace kvstore::storage::history {

struct Patch {
    std::uint64_t base_age = 0;
    std::size_t base_body_size = 0;
    ByteView head;
    std::vector<Splice> splices;

    [[nodiscard]] std::size_t record_size() const {
        return head.size() + size_after(base_body_size, splices);
    }
};

// Appends what `Patch` has.
void put_patch(
    Bytes& to, std::uint64_t base_age, std::size_t base_body_size, ByteView head, Splices splices);
// The views are of `encoded`. Returns: false if it is no patch.
[[nodiscard]] bool decode_patch(ByteView encoded, Patch& patch);

// The record that patches make of `base`, which may have any head. The newest comes first.
// Returns: nullopt if a patch is unreadable, or of another body.
// Requires: there is a patch.
[[nodiscard]] std::optional<Bytes> apply_patches(ByteView base, std::span<const Bytes> patches);
// Applies one patch in place. Returns: false as above; `record` is then unchanged.
[[nodiscard]] bool apply_patch(ByteView encoded, Bytes& record);

}  // namespace kvstore::storage::history
