#include "storage/splice.h"

#include <algorithm>
#include <cstring>

#include "base/assert.h"
#include "base/coding.h"

namespace kvstore::storage {
namespace {

// About what the numbers of a stored splice take.
constexpr std::size_t kSpliceOverheadBytes = 4;
// Splices may have this part of a value's size.
constexpr std::size_t kSmallDivisor = 4;

// Values are compared in strides, and a stride that differs in blocks.
constexpr std::size_t kStrideBytes = 256;
constexpr std::size_t kBlockBytes = 16;

bool differ_at(ByteView one, ByteView other, std::size_t offset, std::size_t size) {
    return std::memcmp(&one[offset], &other[offset], size) != 0;
}

// Joins it to the last splice if they touch. Requires: that has kept the size.
void add_splice(Splice splice, std::vector<Splice>& splices) {
    if (splices.empty() || splices.back().offset + splices.back().size != splice.offset) {
        splices.push_back(splice);
        return;
    }
    Splice& last = splices.back();
    last.size += splice.size;
    // NOLINTNEXTLINE(*-data-usage): both view one value, side by side
    last.bytes = ByteView(last.bytes.data(), last.bytes.size() + splice.bytes.size());
}

}  // namespace

Splice overwrite_at(std::size_t size, std::size_t offset, ByteView bytes, Bytes& padded) {
    if (offset <= size) {
        return {.offset = offset, .size = std::min(bytes.size(), size - offset), .bytes = bytes};
    }
    padded.reserve(offset - size + bytes.size());
    return {.offset = size, .bytes = padded.assign(offset - size, '\0').append(bytes)};
}

std::size_t size_after(std::size_t size, Splices splices) {
    for (const Splice& splice : splices) {
        size = size - splice.size + splice.bytes.size();
    }
    return size;
}

bool keeps_offsets(Splices splices, std::size_t size) {
    return std::ranges::all_of(splices, [&](const Splice& splice) {
        return splice.size == splice.bytes.size() ||
               (splice.offset + splice.size == size && &splice == &splices.back());
    });
}

bool are_small(Splices splices, std::size_t size) {
    std::size_t bytes = 0;
    for (const Splice& splice : splices) {
        bytes += kSpliceOverheadBytes + splice.bytes.size();
    }
    return bytes <= size / kSmallDivisor;
}

void put_splices(Bytes& to, Splices splices) {
    std::size_t end = 0;
    for (const Splice& splice : splices) {
        KVSTORE_ASSERT(splice.offset >= end);
        put_varint(to, splice.offset - end);
        put_varint(to, splice.size);
        put_length_prefixed(to, splice.bytes);
        end = splice.offset + splice.size;
    }
}

bool decode_splices(ByteView encoded, std::size_t size, std::vector<Splice>& splices) {
    splices.clear();
    Decoder from(encoded);
    for (std::size_t end = 0; from.ok() && !from.at_end();) {
        const std::uint64_t gap = from.varint();
        const std::uint64_t removed = from.varint();
        if (gap > size - end || removed > size - end - gap) {
            return false;
        }
        splices.push_back({.offset = end + gap, .size = removed, .bytes = from.length_prefixed()});
        end += gap + removed;
    }
    return from.ok();
}

void apply_splices(Splices splices, Bytes& buffer, std::size_t begin) {
    // From the back, so that the offsets of the others stay right.
    for (std::size_t left = splices.size(); left > 0; --left) {
        const Splice& splice = splices[left - 1];
        KVSTORE_ASSERT(begin + splice.offset + splice.size <= buffer.size());
        buffer.replace(begin + splice.offset, splice.size, splice.bytes);
    }
}

void copy_spliced(ByteView value, Splices splices, Bytes& to) {
    to.resize(size_after(value.size(), splices));
    char* end = to.data();
    std::size_t copied = 0;
    for (const Splice& splice : splices) {
        end = store_bytes(end, value.substr(copied, splice.offset - copied));
        end = store_bytes(end, splice.bytes);
        copied = splice.offset + splice.size;
    }
    store_bytes(end, value.substr(copied));
}

bool find_splices(ByteView before, ByteView after, std::vector<Splice>& splices) {
    splices.clear();
    const std::size_t common = std::min(before.size(), after.size());
    std::size_t changed = 0;
    for (std::size_t stride = 0; stride < common; stride += kStrideBytes) {
        const std::size_t end = std::min(stride + kStrideBytes, common);
        if (!differ_at(before, after, stride, end - stride)) {
            continue;
        }
        for (std::size_t offset = stride; offset < end; offset += kBlockBytes) {
            const std::size_t size = std::min(kBlockBytes, end - offset);
            if (differ_at(before, after, offset, size)) {
                add_splice({.offset = offset, .size = size, .bytes = after.substr(offset, size)},
                           splices);
                changed += size;
            }
        }
        if (changed > kStrideBytes + (end / kSmallDivisor)) {
            return false;
        }
    }
    if (before.size() != after.size()) {
        add_splice(
            {.offset = common, .size = before.size() - common, .bytes = after.substr(common)},
            splices);
    }
    return are_small(splices, after.size());
}

}  // namespace kvstore::storage
