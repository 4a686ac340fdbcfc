#include "access/portable_rights.h"

#include <algorithm>
#include <utility>

#include "base/coding.h"

namespace kvstore::access {

Bytes encode_rights(const security::KeyRights& keys, std::optional<security::Audited> audited) {
    Bytes bytes;
    if (!audited && std::ranges::all_of(keys.sets, &security::KeySet::is_all)) {
        return bytes;
    }
    put_fixed(bytes, audited ? static_cast<std::uint8_t>(*audited) : std::uint8_t{0});
    for (const security::KeySet& set : keys.sets) {
        const std::vector<security::KeyRange> ranges = set.inside({}, {});
        put_varint(bytes, ranges.size());
        for (const security::KeyRange& range : ranges) {
            put_length_prefixed(bytes, range.from);
            put_length_prefixed(bytes, range.to);
        }
    }
    return bytes;
}

PortableRights decode_rights(ByteView bytes) {
    Decoder from(bytes);
    PortableRights rights;
    if (const auto audited = from.fixed<std::uint8_t>(); audited != 0) {
        rights.audited = static_cast<security::Audited>(audited);
    }
    for (security::KeySet& set : rights.keys.sets) {
        std::vector<security::KeyRange> ranges;
        for (std::uint64_t left = from.varint(); left > 0 && from.ok(); --left) {
            security::KeyRange& range = ranges.emplace_back();
            range.from = from.length_prefixed();
            range.to = from.length_prefixed();
        }
        set = security::KeySet::of_ranges(std::move(ranges));
    }
    return from.at_end() ? std::move(rights) : PortableRights();
}

}  // namespace kvstore::access
