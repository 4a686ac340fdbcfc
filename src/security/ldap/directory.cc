#include "security/ldap/directory.h"

#include <algorithm>

#include "base/json_escape.h"

namespace kvstore::security {

bool is_ldap_name(std::string_view name) {
    constexpr std::size_t kLdapNameBytesMax = 256;
    return !name.empty() && name.size() <= kLdapNameBytesMax && is_utf8(name) &&
           std::ranges::none_of(name, [](unsigned char c) { return c < ' ' || c == 0x7f; });
}

std::vector<std::string> roles_of(const GroupRoles& roles, const LdapAccount& account) {
    std::set<std::string> all;
    for (const auto& [group, names] : roles) {
        if (account.groups.contains(group)) {
            all.insert(names.begin(), names.end());
        }
    }
    return {all.begin(), all.end()};
}

}  // namespace kvstore::security
