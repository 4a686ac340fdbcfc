#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "config/output.h"
#include "config/sources.h"

namespace kvstore::config {
namespace {

TEST(LdapRoles, AMapSurvivesPrintConfig) {
    Config config;
    ASSERT_TRUE(apply_yaml(config,
                           "security:\n  ldap:\n    roles:\n"
                           "      cn=a.b\\,c,dc=x: [reader, 'my role']\n      cn=ops,dc=x: admin\n",
                           "f")
                    .ok());
    const security::GroupRoles expected{{"cn=a.b\\,c,dc=x", {"my role", "reader"}},
                                        {"cn=ops,dc=x", {"admin"}}};
    EXPECT_EQ(config.ldap.roles, expected);

    Config again;
    ASSERT_TRUE(apply_yaml(again, *to_yaml(config), "f").ok());
    EXPECT_EQ(again.ldap.roles, expected);
}

TEST(LdapRoles, AnythingElseIsRefusedWithAnExample) {
    for (const std::string value :
         {"writer", "[a]", "{cn=a,dc=b: [x]}", "{a: []}", "{a: {b: c}}", "&a {b: *a}", "'{'"}) {
        Config config;
        EXPECT_THAT(apply_yaml(config, "security.ldap.roles: " + value, "f").message(),
                    ::testing::HasSubstr("such as {"))
            << value;
    }
}

}  // namespace
}  // namespace kvstore::config
