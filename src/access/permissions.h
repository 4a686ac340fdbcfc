// Which permissions a command needs: the table of docs/reference/permissions.md as code.
#pragma once

#include <optional>

#include "base/bytes.h"
#include "mvcc/command.h"
#include "security/permissions.h"

namespace kvstore::access {

using security::Verb;

// A permission that is needed and missing. kOperate: no client may ask for this.
struct Lack {
    Verb verb;
    ByteView key;
};

// The other keys of a lease are not checked here.
[[nodiscard]] std::optional<Lack> find_lack(const security::KeyPermissions& permissions,
                                            const mvcc::Operation& operation);
// Of its conditions and of both branches.
[[nodiscard]] std::optional<Lack> find_lack(const security::KeyPermissions& permissions,
                                            const mvcc::Command& command);

}  // namespace kvstore::access
