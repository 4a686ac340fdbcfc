// The settings `security.ldap.*`. docs/reference/security.md explains them.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "base/time.h"

namespace kvstore::security {

enum class LdapKind : std::uint8_t { kOpenLdap, kActiveDirectory };

// Roles by the distinguished name of a group.
using GroupRoles = std::map<std::string, std::set<std::string>>;

struct LdapSettings {
    std::string urls{};  // separated by commas; empty: there is no directory
    bool uses_start_tls = true;
    std::string ca{};
    LdapKind kind = LdapKind::kOpenLdap;
    std::string base{};
    std::string bind_dn{};
    std::string bind_password_file{};
    std::string user_filter{};
    std::string name_attribute{};
    std::string group_base{};
    std::string group_filter{};
    GroupRoles roles{};
    Duration cache = std::chrono::seconds(60);
    Duration grace = std::chrono::minutes(5);
    Duration timeout = std::chrono::seconds(3);
};

}  // namespace kvstore::security
