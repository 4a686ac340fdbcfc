// From a login name to an account and its groups, by searches that the caller carries out.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/status.h"
#include "ldap/settings.h"
#include "security/ldap/directory.h"

namespace kvstore::ldap {

inline constexpr std::size_t kGroupsMax = 1000;  // of one user
inline constexpr std::size_t kGroupDepthMax = 8;

struct Search {
    std::string base;
    std::string filter;
    std::vector<std::string> attributes{};
    std::size_t entries_max = 0;
};

struct Entry {
    std::string dn;
    std::map<std::string, std::vector<Bytes>> values{};  // by the folded name of the attribute
};

class Searcher {
public:
    // Errors: kTooLarge: more entries match than it or the server allows; kUnavailable.
    virtual Result<std::vector<Entry>> search(const Search& search) = 0;

protected:
    ~Searcher() = default;
};

// Replaces {name} and {dn} in `pattern`. The values are escaped, so they match only themselves.
[[nodiscard]] std::string fill_filter(std::string_view pattern,
                                      std::string_view name,
                                      std::string_view dn);

// Requires: settle() has accepted `settings`. Errors: kUnavailable.
Result<security::LdapAccount> find_account(Searcher& searcher,
                                           const Settings& settings,
                                           const std::string& name,
                                           std::uint64_t now_ms);

}  // namespace kvstore::ldap
