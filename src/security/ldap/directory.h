// What logins need from an LDAP directory. The module `ldap` implements it.
#pragma once

#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "async/task.h"
#include "base/bytes.h"
#include "base/status.h"
#include "security/ldap/settings.h"

namespace kvstore::security {

struct LdapAccount {
    // Why it may not log in. Empty: it exists once and is enabled, and the rest is valid.
    std::string problem{};
    std::string dn{};
    std::vector<std::string> names{};  // folded and sorted; the first is the user's name
    Bytes id{};                        // a new account of the same name has another
    Bytes password_stamp{};            // changes with the password, if the directory tells
    Bytes lockout_stamp{};             // changes when it is locked or unlocked
    std::set<std::string> groups{};    // nested ones too, spelled as in LdapSettings::roles
    std::string warning{};             // which changes of the account cannot be seen, with advice
};

// Runs on  The main core.
class LdapDirectory {
public:
    virtual ~LdapDirectory() = default;

    // Both end in bounded time. Errors: kUnavailable: no server gave an answer; kOverloaded.
    virtual async::Task<Result<LdapAccount>> find(std::string name) = 0;
    // Requires: `password` is not empty, since that would be an anonymous bind.
    virtual async::Task<Result<bool>> check_password(std::string dn, Bytes password) = 0;

    // Calls that wait, and later ones, fail at once.
    virtual void begin_stop() = 0;
};

// 1 to 256 bytes of UTF-8 without control characters.
[[nodiscard]] bool is_ldap_name(std::string_view name);
// Sorted, each once.
[[nodiscard]] std::vector<std::string> roles_of(const GroupRoles& roles,
                                                const LdapAccount& account);

}  // namespace kvstore::security
