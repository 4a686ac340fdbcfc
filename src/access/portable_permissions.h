// A caller's permissions in one keyspace as bytes, for a program that runs on another core or node.
//
//     permissions    what is audited (1 byte: 0 nothing, 1 writes, 2 all), keys, a list of selectors
//     keys      for list, read and write: a list of ranges, each with its two bounds
//     selector  its command rules, keys, a list of channel patterns
//
// A list begins with its count and a text with its length, both as varints.
#pragma once

#include <optional>
#include <span>
#include <vector>

#include "access/permissions.h"
#include "base/bytes.h"
#include "security/permissions.h"
#include "security/policy.h"

namespace kvstore::access {

struct PortablePermissions {
    security::KeyPermissions keys;
    std::optional<security::Audited> audited;
    std::vector<security::SelectorPermissions> selectors;  // as Permissions::selectors()

    [[nodiscard]] bool is_audited(Verb verb) const {
        return audited && (verb == Verb::kWrite || audited == security::Audited::kAll);
    }
};

// Empty if they permit everything and nothing is audited.
[[nodiscard]] Bytes encode_permissions(const security::KeyPermissions& keys,
                                       std::optional<security::Audited> audited,
                                       std::span<const security::SelectorPermissions> selectors);
// Malformed bytes permit nothing. Requires: they are not empty.
[[nodiscard]] PortablePermissions decode_permissions(ByteView bytes);

}  // namespace kvstore::access
