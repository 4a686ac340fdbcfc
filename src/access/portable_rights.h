// A caller's rights in one keyspace as bytes, for a program that runs on another core or node.
//
//     what is audited (1 byte: 0 nothing, 1 writes, 2 all), then for list, read and write:
//     the number of ranges (varint), and the bounds of each (length-prefixed)
#pragma once

#include <optional>

#include "access/permissions.h"
#include "base/bytes.h"
#include "security/policy.h"
#include "security/rights.h"

namespace kvstore::access {

struct PortableRights {
    security::KeyRights keys;
    std::optional<security::Audited> audited;

    [[nodiscard]] bool is_audited(Verb verb) const {
        return audited && (verb == Verb::kWrite || audited == security::Audited::kAll);
    }
};

// Empty if they permit everything and nothing is audited.
[[nodiscard]] Bytes encode_rights(const security::KeyRights& keys,
                                  std::optional<security::Audited> audited);
// Malformed bytes permit nothing. Requires: they are not empty.
[[nodiscard]] PortableRights decode_rights(ByteView bytes);

}  // namespace kvstore::access
