// Adds the access rules of a backup to those of a cluster.
#pragma once

#include <string>
#include <vector>

#include "security/policy.h"

namespace kvstore::backup {

// Adds the users, roles, revoked certificates and audited keyspaces that `policy` lacks. New users
// are disabled, and the stricter audit level wins. Existing users and roles stay as they are.
// Returns: notes for the operator.
std::vector<std::string> merge_saved_policy(const security::Policy& saved,
                                            security::Policy& policy);

}  // namespace kvstore::backup
