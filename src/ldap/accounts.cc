#include "ldap/accounts.h"

#include <algorithm>
#include <charconv>
#include <chrono>
#include <span>
#include <utility>

#include "base/parse.h"
#include "base/text/ascii.h"

namespace kvstore::ldap {
namespace {

using security::LdapAccount;

// A group may list a user by one of so many names. Each costs a search.
constexpr std::size_t kUserNamesMax = 8;

// Returns: empty text if the entry lacks the attribute.
Bytes value_of(const Entry& entry, std::string_view attribute) {
    const auto found = entry.values.find(lower_case(attribute));
    return found == entry.values.end() || found->second.empty() ? Bytes() : found->second.front();
}

// Returns: 0 if the digits end before `at`.
int number_at(ByteView digits, std::size_t at, std::size_t size) {
    const ByteView field = digits.substr(std::min(at, digits.size()), size);
    int number = 0;
    std::from_chars(field.begin(), field.end(), number);
    return number;
}

// Of HH[MM[SS]].
std::chrono::seconds time_of_day_at(ByteView digits, std::size_t at) {
    return std::chrono::hours(number_at(digits, at, 2)) +
           std::chrono::minutes(number_at(digits, at + 2, 2)) +
           std::chrono::seconds(number_at(digits, at + 4, 2));
}

// Of a time such as 20270131235959Z or 202701312359-0500 (RFC 4517). A fraction is ignored.
bool has_passed(ByteView time, std::uint64_t now_ms) {
    const ByteView digits = time.substr(0, time.find_first_not_of("0123456789"));
    const ByteView zone = time.substr(std::min(time.find_first_of("+-"), time.size()));
    const auto offset = (zone.starts_with('-') ? -1 : 1) * time_of_day_at(zone, 1);
    const std::chrono::year_month_day day = std::chrono::year(number_at(digits, 0, 4)) /
                                            number_at(digits, 4, 2) / number_at(digits, 6, 2);
    return day.ok() &&
           std::chrono::sys_days(day).time_since_epoch() + time_of_day_at(digits, 8) - offset <=
               std::chrono::milliseconds(now_ms);
}

// A lockout after wrong passwords does not count: anyone could end a user's connections with it.
bool is_disabled(const Entry& entry, std::uint64_t now_ms) {
    constexpr std::int64_t kAccountDisabled = 2;
    // Active Directory counts units of 100 ns since 1601.
    constexpr std::uint64_t kMsFrom1601To1970 = 11'644'473'600'000;
    const std::uint64_t expires = parse_uint64(value_of(entry, "accountExpires")).value_or(0);
    const std::int64_t control = parse_int64(value_of(entry, "userAccountControl")).value_or(0);
    const std::uint64_t last_day = parse_uint64(value_of(entry, "shadowExpire")).value_or(0);
    return (control & kAccountDisabled) != 0 ||
           (last_day != 0 && last_day <= now_ms / 86'400'000) ||
           has_passed(value_of(entry, "pwdEndTime"), now_ms) ||
           value_of(entry, "pwdReset") == "TRUE" ||
           (expires != 0 && expires / 10'000 <= now_ms + kMsFrom1601To1970) ||
           value_of(entry, "pwdAccountLockedTime") == "000001010000Z" ||
           lower_case(value_of(entry, "nsAccountLock")) == "true";
}

// Every user of Active Directory has these attributes, so a missing one is hidden from the search.
std::string describe_hidden_attributes(const Entry& entry) {
    std::string hidden;
    for (const auto& [attribute, change] : {std::pair("userAccountControl", "a disabled account"),
                                            std::pair("accountExpires", "an expired account"),
                                            std::pair("pwdLastSet", "a new password")}) {
        if (value_of(entry, attribute).empty()) {
            hidden += std::string(hidden.empty() ? "" : ", ") + attribute + " (" + change + ")";
        }
    }
    return hidden.empty()
               ? hidden
               : "the server does not show " + hidden +
                     "; such a change does not end open connections or login tokens. Use "
                     "port 636 or 389 instead of the global catalog, or add the attributes "
                     "to the catalog, and let the service account read them";
}

// Errors: kNotFound with advice: not exactly one entry matches; kUnavailable.
Result<Entry> find_entry(Searcher& searcher, const Settings& settings, const std::string& name) {
    const Search search{.base = settings.base,
                        .filter = fill_filter(settings.user_filter, name, ""),
                        .attributes = {settings.name_attribute,
                                       "objectGUID",
                                       "entryUUID",
                                       "pwdLastSet",
                                       "pwdChangedTime",
                                       "userAccountControl",
                                       "accountExpires",
                                       "pwdAccountLockedTime",
                                       "lockoutTime",
                                       "pwdEndTime",
                                       "pwdReset",
                                       "shadowExpire",
                                       "nsAccountLock"},
                        .entries_max = 1};
    Result<std::vector<Entry>> entries = searcher.search(search);
    if (entries.status().code() == Code::kTooLarge) {
        return Status(Code::kNotFound,
                      "several entries match " + search.filter +
                          "; narrow security.ldap.base or security.ldap.user_filter");
    }
    KVSTORE_TRY_OK(entries.status());
    if (entries->empty() || entries->front().dn.empty()) {
        return Status(Code::kNotFound,
                      "no entry below " + search.base + " matches " + search.filter +
                          "; check the name, security.ldap.kind, security.ldap.base, and that the "
                          "service account may read users");
    }
    return std::move(entries->front());
}

// Those of the entry's first names by which a search finds it, and no other entry.
Result<std::vector<Bytes>> find_unique_names(Searcher& searcher,
                                             const Settings& settings,
                                             const std::string& login_name,
                                             const std::string& dn,
                                             std::span<const Bytes> names) {
    std::vector<Bytes> unique;
    for (const Bytes& name : names.first(std::min(names.size(), kUserNamesMax))) {
        if (lower_case(name) != login_name) {
            const Result<Entry> found = find_entry(searcher, settings, lower_case(name));
            KVSTORE_TRY_OK(found.status().code() == Code::kNotFound ? Status() : found.status());
            if (!found.ok() || found->dn != dn) {
                continue;
            }
        }
        unique.push_back(name);
    }
    return unique;
}

// One search for each level of nesting. Active Directory's matching rule needs only the first.
Status add_groups(Searcher& searcher,
                  const Settings& settings,
                  const std::vector<Bytes>& names,
                  LdapAccount& account) {
    const bool walks = settings.kind == security::LdapKind::kOpenLdap;
    std::vector<std::string> members{account.dn};
    for (std::size_t depth = 0; depth < (walks ? kGroupDepthMax : 1) && !members.empty(); ++depth) {
        Search search{.base = settings.group_base, .filter = "(|", .entries_max = kGroupsMax};
        for (const std::string& member : std::exchange(members, {})) {
            for (const Bytes& name : std::span(names).first(depth == 0 ? names.size() : 1)) {
                search.filter += fill_filter(settings.group_filter, name, member);
            }
        }
        search.filter += ")";
        KVSTORE_TRY(const std::vector<Entry> groups, searcher.search(search));
        for (const Entry& group : groups) {
            if (account.groups.insert(normalize_dn(group.dn).value_or("")).second) {
                members.push_back(group.dn);
            }
        }
        if (account.groups.size() > kGroupsMax) {
            return {Code::kTooLarge, "too many groups"};
        }
    }
    return {};
}

// Errors: kNotFound with the problem of the account; kUnavailable.
Result<LdapAccount> load_account(Searcher& searcher,
                                 const Settings& settings,
                                 const std::string& name,
                                 std::uint64_t now_ms) {
    KVSTORE_TRY(Entry entry, find_entry(searcher, settings, name));
    LdapAccount account{
        .dn = entry.dn,
        .id = value_of(entry, "objectGUID") + value_of(entry, "entryUUID"),
        .password_stamp = value_of(entry, "pwdLastSet") + value_of(entry, "pwdChangedTime"),
        .lockout_stamp = value_of(entry, "lockoutTime") + value_of(entry, "pwdAccountLockedTime")};
    account.id = account.id.empty() ? entry.dn : account.id;
    const bool is_active_directory = settings.kind == security::LdapKind::kActiveDirectory;
    account.warning = is_active_directory ? describe_hidden_attributes(entry) : "";
    std::vector<Bytes>& spellings = entry.values[lower_case(settings.name_attribute)];
    std::ranges::sort(spellings, {}, lower_case);
    if (spellings.empty() || !std::ranges::all_of(spellings, security::is_ldap_name)) {
        return Status(Code::kNotFound,
                      entry.dn + " has no usable attribute " + settings.name_attribute +
                          "; check security.ldap.name_attribute");
    }
    std::ranges::transform(spellings, std::back_inserter(account.names), lower_case);
    KVSTORE_TRY(const std::vector<Bytes> unique_names,
                find_unique_names(searcher, settings, name, entry.dn, spellings));
    // Later checks search for the entry's first name.
    if (unique_names.empty() || unique_names.front() != spellings.front()) {
        return Status(Code::kNotFound,
                      "security.ldap.user_filter must also find " + entry.dn +
                          ", and only it, by its " + settings.name_attribute + " '" +
                          account.names.front() + "'" +
                          (is_active_directory ? "; if several domains have that name, set "
                                                 "security.ldap.name_attribute to userPrincipalName"
                                               : ""));
    }
    if (is_disabled(entry, now_ms)) {
        return Status(Code::kNotFound,
                      entry.dn +
                          " is disabled, has expired, or must change its password; see to that in "
                          "the directory");
    }
    const Status added = add_groups(searcher, settings, unique_names, account);
    if (added.code() == Code::kTooLarge) {
        return Status(Code::kNotFound,
                      entry.dn +
                          " is in more than 1,000 groups, or in more than the server returns; "
                          "narrow security.ldap.group_base or security.ldap.group_filter");
    }
    KVSTORE_TRY_OK(added);
    return account;
}

}  // namespace

std::string fill_filter(std::string_view pattern, std::string_view name, std::string_view dn) {
    std::string filter;
    while (!pattern.empty()) {
        const bool is_name = pattern.starts_with("{name}");
        if (!is_name && !pattern.starts_with("{dn}")) {
            filter += pattern.front();
            pattern.remove_prefix(1);
            continue;
        }
        // RFC 4515, section 3.
        for (const char c : is_name ? name : dn) {
            const bool is_special = c == '*' || c == '(' || c == ')' || c == '\\' || c == '\0';
            filter += is_special ? "\\" + hex_text({&c, 1}) : std::string(1, c);
        }
        pattern.remove_prefix(pattern.find('}') + 1);
    }
    return filter;
}

Result<LdapAccount> find_account(Searcher& searcher,
                                 const Settings& settings,
                                 const std::string& name,
                                 std::uint64_t now_ms) {
    Result<LdapAccount> account = load_account(searcher, settings, name, now_ms);
    if (account.status().code() == Code::kNotFound) {
        return LdapAccount{.problem = std::string(account.status().message())};
    }
    return account;
}

}  // namespace kvstore::ldap
