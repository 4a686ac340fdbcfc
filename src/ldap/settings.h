// The settings as libldap needs them.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "env/network.h"
#include "security/ldap/settings.h"

namespace kvstore::ldap {

using Settings = security::LdapSettings;

struct Server {
    std::string url;
    env::Address address;
    bool is_ldaps = false;
};

// Errors: kInvalidArgument.
Result<std::vector<Server>> parse_urls(std::string_view urls);

// One spelling for all that differ in blanks, escapes or the case of ASCII letters.
// Returns: nullopt if `dn` is no distinguished name.
[[nodiscard]] std::optional<std::string> normalize_dn(const std::string& dn);

// Checks the settings, fills in the defaults, and normalizes the groups of `roles`.
// Requires: the process has no other thread yet, since this sets an environment variable.
// Errors:   kInvalidArgument that names the setting.
Status settle(Settings& settings);

}  // namespace kvstore::ldap
