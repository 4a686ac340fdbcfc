#include "ldap/settings.h"

#include <cstdlib>
#include <utility>

#include <ldap.h>

#include "base/clean_text.h"
#include "base/text/ascii.h"
#include "ldap/accounts.h"

namespace kvstore::ldap {
namespace {

constexpr std::size_t kServersMax = 8;

Status wrong_setting(std::string_view name, const std::string& why) {
    return {Code::kInvalidArgument, "security.ldap." + std::string(name) + ": " + clean_text(why)};
}

std::optional<Server> parse_url(const std::string& url) {
    LDAPURLDesc* parts = nullptr;
    if (url.find_first_of(std::string_view("?@ \0", 4)) != std::string::npos ||
        ldap_url_parse(url.c_str(), &parts) != LDAP_URL_SUCCESS) {
        return std::nullopt;
    }
    const std::string_view scheme = parts->lud_scheme;
    const Server server{.url = url,
                        .address = {.host = parts->lud_host != nullptr ? parts->lud_host : "",
                                    .port = static_cast<std::uint16_t>(parts->lud_port)},
                        .is_ldaps = scheme == "ldaps"};
    const bool is_valid = (server.is_ldaps || scheme == "ldap") && !server.address.host.empty() &&
                          server.address.port == parts->lud_port &&
                          (parts->lud_dn == nullptr || *parts->lud_dn == '\0');
    ldap_free_urldesc(parts);
    return is_valid ? std::optional(server) : std::nullopt;
}

// The control is never sent: making one is libldap's only public way to parse a filter.
bool is_filter(const std::string& pattern) {
    std::string filter = fill_filter(pattern, "a", "cn=a");
    LDAP* handle = nullptr;
    berval encoded{};
    const bool is_valid =
        pattern.starts_with('(') && pattern.ends_with(')') && !pattern.contains('\0') &&
        ldap_initialize(&handle, nullptr) == LDAP_SUCCESS &&
        ldap_create_assertion_control_value(handle, filter.data(), &encoded) == LDAP_SUCCESS;
    ldap_memfree(encoded.bv_val);
    if (handle != nullptr) {
        ldap_unbind_ext(handle, nullptr, nullptr);
    }
    return is_valid;
}

void fill_defaults(Settings& settings) {
    const auto fill = [](std::string& setting, const std::string& value) {
        setting = setting.empty() ? value : setting;
    };
    fill(settings.group_base, settings.base);
    if (settings.kind == security::LdapKind::kActiveDirectory) {
        fill(settings.name_attribute, "sAMAccountName");
        fill(settings.user_filter,
             "(&(sAMAccountType=805306368)(|(sAMAccountName={name})(userPrincipalName={name})))");
        fill(settings.group_filter, "(&(objectClass=group)(member:1.2.840.113556.1.4.1941:={dn}))");
    } else {
        fill(settings.name_attribute, "uid");
        fill(settings.user_filter, "(" + settings.name_attribute + "={name})");
        fill(settings.group_filter, "(|(member={dn})(uniqueMember={dn})(memberUid={name}))");
    }
}

Status check_searches(const Settings& settings) {
    for (const auto& [name, dn] :
         {std::pair("base", settings.base), std::pair("group_base", settings.group_base)}) {
        if (!normalize_dn(dn)) {
            return wrong_setting(name, "expected a distinguished name such as dc=example,dc=com");
        }
    }
    if (!is_filter("(" + settings.name_attribute + "=a)")) {
        return wrong_setting("name_attribute", "expected the name of an attribute, such as uid");
    }
    const auto has = [](const std::string& filter, std::string_view word) {
        return filter.contains(word);
    };
    if (!is_filter(settings.user_filter) || !has(settings.user_filter, "{name}") ||
        has(settings.user_filter, "{dn}")) {
        return wrong_setting("user_filter", "expected a filter with {name}, such as (uid={name})");
    }
    if (!is_filter(settings.group_filter) ||
        !(has(settings.group_filter, "{dn}") || has(settings.group_filter, "{name}"))) {
        return wrong_setting("group_filter",
                             "expected a filter with {dn} or {name}, such as (member={dn})");
    }
    return {};
}

Status normalize_groups(security::GroupRoles& roles) {
    if (roles.empty()) {
        return wrong_setting("roles",
                             "no user could log in; give a group a role, as in "
                             R"({"cn=shop,ou=groups,dc=example,dc=com": [writer]})");
    }
    for (const auto& [group, names] : std::exchange(roles, {})) {
        const std::optional<std::string> dn = normalize_dn(group);
        if (!dn) {
            return wrong_setting("roles",
                                 "'" + group +
                                     "' is not a distinguished name; write the group's full name, "
                                     "such as cn=shop,ou=groups,dc=example,dc=com");
        }
        roles[*dn].insert(names.begin(), names.end());
    }
    return {};
}

}  // namespace

Result<std::vector<Server>> parse_urls(std::string_view urls) {
    std::vector<Server> servers;
    for (std::size_t begin = urls.find_first_not_of(", "); begin != std::string_view::npos;) {
        const std::size_t end = urls.find_first_of(", ", begin);
        const std::string url(urls.substr(begin, end - begin));
        const std::optional<Server> server = parse_url(url);
        if (!server) {
            return wrong_setting(
                "urls", "'" + url + "' is neither ldaps://HOST[:PORT] nor ldap://HOST[:PORT]");
        }
        servers.push_back(*server);
        begin = urls.find_first_not_of(", ", end);
    }
    if (servers.empty() || servers.size() > kServersMax) {
        return wrong_setting("urls", "expected 1 to 8 URLs");
    }
    return servers;
}

std::optional<std::string> normalize_dn(const std::string& dn) {
    char* normal = nullptr;
    if (dn.contains('\0') ||
        ldap_dn_normalize(
            dn.c_str(), LDAP_DN_FORMAT_LDAP, &normal, LDAP_DN_FORMAT_LDAPV3 | LDAP_DN_PRETTY) !=
            LDAP_SUCCESS ||
        normal == nullptr) {
        return std::nullopt;
    }
    const std::string folded = lower_case(normal);
    ldap_memfree(normal);
    return folded.empty() ? std::nullopt : std::optional(folded);
}

Status settle(Settings& settings) {
    // Otherwise ldap.conf, an ldaprc or a variable could change how servers are verified.
    ::setenv("LDAPNOINIT", "1", 1);
    KVSTORE_TRY(const std::vector<Server> servers, parse_urls(settings.urls));
    for (const Server& server : servers) {
        if (!server.is_ldaps && !settings.uses_start_tls && !server.address.is_loopback()) {
            return wrong_setting("start_tls",
                                 "passwords would go to " + server.url +
                                     " unencrypted; remove this setting, or use ldaps://");
        }
    }
    if (settings.bind_dn.empty() != settings.bind_password_file.empty()) {
        return wrong_setting(settings.bind_dn.empty() ? "bind_dn" : "bind_password_file",
                             "a service account needs both bind_dn and bind_password_file");
    }
    fill_defaults(settings);
    KVSTORE_TRY_OK(check_searches(settings));
    return normalize_groups(settings.roles);
}

}  // namespace kvstore::ldap
