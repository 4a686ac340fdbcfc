#include "config/internal/ldap_rows.h"

#include <chrono>
#include <optional>
#include <string>

#include <yaml-cpp/yaml.h>

#include "config/internal/types.h"
#include "security/ldap/directory.h"

namespace kvstore::config {
namespace {

// Bounds the text, and what its aliases expand to.
constexpr std::size_t kGroupRolesBytesMax = 64U << 10U;

std::optional<security::GroupRoles> read_group_roles(const YAML::Node& map) {
    security::GroupRoles roles;
    std::size_t bytes = 0;
    for (const auto& item : map) {
        const std::vector<YAML::Node> names =
            item.second.IsSequence()
                ? std::vector<YAML::Node>(item.second.begin(), item.second.end())
                : std::vector<YAML::Node>{item.second};
        bytes += item.first.Scalar().size();
        if (!item.first.IsScalar() || names.empty()) {
            return std::nullopt;
        }
        std::set<std::string>& of_group = roles[item.first.Scalar()];
        for (const YAML::Node& name : names) {
            bytes += name.Scalar().size();
            if (!name.IsScalar() || !security::is_ldap_name(name.Scalar()) ||
                bytes > kGroupRolesBytesMax) {
                return std::nullopt;
            }
            of_group.insert(name.Scalar());
        }
    }
    return roles;
}

std::optional<security::GroupRoles> parse_group_roles(std::string_view written) {
    if (written.empty()) {
        return security::GroupRoles();
    }
    if (written.size() > kGroupRolesBytesMax) {
        return std::nullopt;
    }
    try {
        const YAML::Node map = YAML::Load(std::string(written));
        return map.IsMap() ? read_group_roles(map) : std::nullopt;
    } catch (const YAML::Exception&) {
        return std::nullopt;
    }
}

std::string format_group_roles(const security::GroupRoles& roles) {
    YAML::Emitter emitter;
    emitter.SetStringFormat(YAML::DoubleQuoted);
    emitter << YAML::Flow << roles;
    return roles.empty() ? "" : emitter.c_str();
}

Custom<security::GroupRoles> group_roles() {
    return {.syntax = {.placeholder = "MAP",
                       .accepted = "a map from groups to lists of roles, in YAML or JSON",
                       .hint = R"(, such as {"cn=shop,dc=example,dc=com": [writer]})",
                       .is_map = true},
            .parse = parse_group_roles,
            .format = format_group_roles};
}

}  // namespace

// clang-format off
std::vector<Setting> ldap_rows() {
    using security::LdapKind;
    using std::chrono::hours;
    using std::chrono::seconds;
    return {
        row("security.ldap.urls", KVSTORE_FIELD(ldap.urls),
            list(text("URL,...", "ldaps://HOST[:PORT] or ldap://HOST[:PORT], without a login",
                      [](std::string_view to) { return !to.contains('@'); })),
            "Servers that check the passwords of names that no local user has. If one fails, the "
            "next is used."),
        row("security.ldap.start_tls", KVSTORE_FIELD(ldap.uses_start_tls), boolean(),
            "Whether ldap:// URLs use StartTLS. Only servers on loopback may be used without it."),
        row("security.ldap.ca", KVSTORE_FIELD(ldap.ca), path(),
            "CA certificates for verifying the servers, in PEM. If it is not set, the system's are "
            "used."),
        row("security.ldap.kind", KVSTORE_FIELD(ldap.kind),
            choice<LdapKind>({{"openldap", LdapKind::kOpenLdap},
                              {"ad", LdapKind::kActiveDirectory}}),
            "The kind of directory. It decides the default filters, and how nested groups are "
            "found."),
        row("security.ldap.base", KVSTORE_FIELD(ldap.base), text("DN"),
            "The entry below which users are searched."),
        row("security.ldap.bind_dn", KVSTORE_FIELD(ldap.bind_dn), text("DN"),
            "The service account that searches. If it is not set, searches are anonymous."),
        row("security.ldap.bind_password_file", KVSTORE_FIELD(ldap.bind_password_file), path(),
            "File that holds the password of the service account. It is read again for each "
            "connection."),
        row("security.ldap.roles", KVSTORE_FIELD(ldap.roles), group_roles(),
            "The roles of each group's members. A user in none of these groups cannot log in.",
            {.visibility = Visibility::kPrivate}),
        row("security.ldap.user_filter", KVSTORE_FIELD(ldap.user_filter), text("FILTER"),
            "Finds the user with the login name `{name}`. The default depends on the kind."),
        row("security.ldap.name_attribute", KVSTORE_FIELD(ldap.name_attribute), text("NAME"),
            "The attribute that holds a user's name. The default is `uid`, or `sAMAccountName` for "
            "the kind `ad`."),
        row("security.ldap.group_base", KVSTORE_FIELD(ldap.group_base), text("DN"),
            "The entry below which groups are searched. If it is not set, `security.ldap.base` is "
            "used."),
        row("security.ldap.group_filter", KVSTORE_FIELD(ldap.group_filter), text("FILTER"),
            "Finds the groups of the entry `{dn}`, or of the user `{name}`. The default depends on "
            "the kind."),
        row("security.ldap.cache", KVSTORE_FIELD(ldap.cache), duration(seconds(1), hours(1)),
            "How long a login is remembered, and how often logged-in users are checked again."),
        row("security.ldap.grace", KVSTORE_FIELD(ldap.grace), duration(seconds(5), hours(24)),
            "How much longer known logins last while no server answers."),
        row("security.ldap.timeout", KVSTORE_FIELD(ldap.timeout),
            duration(std::chrono::milliseconds(100), seconds(60)),
            "Time that one server has for a lookup or a password check, including the connection "
            "and TLS."),
    };
}
// clang-format on

}  // namespace kvstore::config
