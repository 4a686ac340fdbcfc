#include "access/portable_permissions.h"

#include <algorithm>
#include <utility>

#include "base/coding.h"

namespace kvstore::access {
namespace {

void put_key_permissions(Bytes& to, const security::KeyPermissions& keys) {
    for (const security::KeySet& set : keys.sets) {
        const std::vector<security::KeyRange> ranges = set.inside({}, {});
        put_varint(to, ranges.size());
        for (const security::KeyRange& range : ranges) {
            put_length_prefixed(to, range.from);
            put_length_prefixed(to, range.to);
        }
    }
}

void take_key_permissions(Decoder& from, security::KeyPermissions& keys) {
    for (security::KeySet& set : keys.sets) {
        std::vector<security::KeyRange> ranges;
        for (std::uint64_t left = from.varint(); left > 0 && from.ok(); --left) {
            security::KeyRange& range = ranges.emplace_back();
            range.from = from.length_prefixed();
            range.to = from.length_prefixed();
        }
        set = security::KeySet::of_ranges(std::move(ranges));
    }
}

}  // namespace

Bytes encode_permissions(const security::KeyPermissions& keys,
                         std::optional<security::Audited> audited,
                         std::span<const security::SelectorPermissions> selectors) {
    Bytes bytes;
    if (!audited && selectors.empty() &&
        std::ranges::all_of(keys.sets, &security::KeySet::is_all)) {
        return bytes;
    }
    put_fixed(bytes, audited ? static_cast<std::uint8_t>(*audited) : std::uint8_t{0});
    put_key_permissions(bytes, keys);
    put_varint(bytes, selectors.size());
    for (const security::SelectorPermissions& selector : selectors) {
        put_length_prefixed(bytes, selector.command_rules);
        put_key_permissions(bytes, selector.keys);
        put_varint(bytes, selector.channels.size());
        for (const Bytes& channel : selector.channels) {
            put_length_prefixed(bytes, channel);
        }
    }
    return bytes;
}

PortablePermissions decode_permissions(ByteView bytes) {
    Decoder from(bytes);
    PortablePermissions permissions;
    if (const auto audited = from.fixed<std::uint8_t>(); audited != 0) {
        permissions.audited = static_cast<security::Audited>(audited);
    }
    take_key_permissions(from, permissions.keys);
    for (std::uint64_t left = from.varint(); left > 0 && from.ok(); --left) {
        security::SelectorPermissions& selector = permissions.selectors.emplace_back();
        selector.command_rules = from.length_prefixed();
        take_key_permissions(from, selector.keys);
        for (std::uint64_t channels = from.varint(); channels > 0 && from.ok(); --channels) {
            selector.channels.emplace_back(from.length_prefixed());
        }
    }
    return from.at_end() ? std::move(permissions) : PortablePermissions();
}

}  // namespace kvstore::access
