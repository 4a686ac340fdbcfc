// A caller's rights in one keyspace as bytes, for a program that runs on another core or node.
//
//     rights    what is audited (1 byte: 0 nothing, 1 writes, 2 all), keys, a list of selectors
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
#include "security/policy.h"
#include "security/rights.h"

namespace kvstore::access {

struct PortableRights {
    security::KeyRights keys;
    std::optional<security::Audited> audited;
    std::vector<security::SelectorRights> selectors;  // as Rights::selectors()

    [[nodiscard]] bool is_audited(Verb verb) const {
        return audited && (verb == Verb::kWrite || audited == security::Audited::kAll);
    }
};

// Empty if they permit everything and nothing is audited.
[[nodiscard]] Bytes encode_rights(const security::KeyRights& keys,
                                  std::optional<security::Audited> audited,
                                  std::span<const security::SelectorRights> selectors);
// Malformed bytes permit nothing. Requires: they are not empty.
[[nodiscard]] PortableRights decode_rights(ByteView bytes);

}  // namespace kvstore::access
