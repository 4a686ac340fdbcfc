#include "admin/operation.h"

#include <algorithm>
#include <set>
#include <string>

#include <gtest/gtest.h>

namespace kvstore::admin {
namespace {

TEST(Operations, HaveUniqueNamesRoutesAndCommands) {
    std::set<std::string_view> names;
    std::set<std::string_view> routes;
    std::set<std::string_view> commands;
    for (const Operation& operation : operations()) {
        SCOPED_TRACE(operation.name);
        EXPECT_TRUE(names.insert(operation.name).second);
        EXPECT_TRUE(routes.insert(operation.route).second);
        EXPECT_TRUE(operation.command.empty() || commands.insert(operation.command).second);
        EXPECT_EQ(find_operation(operation.name), &operation);
    }
    EXPECT_EQ(find_operation("none"), nullptr);
}

TEST(Operations, DeclareTheFieldThatTheirPathNames) {
    for (const Operation& operation : operations()) {
        SCOPED_TRACE(operation.name);
        const auto count = std::ranges::count(operation.fields, Field::Place::kPath, &Field::place);
        EXPECT_LE(count, 2);
        EXPECT_EQ(std::ranges::count(operation.path(), '{'), count);
        for (const Field& field : operation.fields) {
            const std::string placeholder = "{" + std::string(field.name) + "}";
            EXPECT_EQ(operation.path().contains(placeholder), field.place == Field::Place::kPath);
        }
    }
}

TEST(Operations, ThatReadHaveNoBody) {
    for (const Operation& operation : operations()) {
        if (operation.method() == http::Method::kGet) {
            EXPECT_EQ(std::ranges::count(operation.fields, Field::Place::kBody, &Field::place), 0)
                << operation.name;
        }
    }
}

TEST(Operations, ThatChangeSomethingNeedAnAuditedPermission) {
    using enum Permission;
    for (const Operation& operation : operations()) {
        const Permission needed = operation.permission;
        // These are part of reading, and are audited as that. A check repacks only with `operate`.
        const std::set<std::string_view> reads{
            "acknowledgeFeed", "createPin", "dropPin", "checkTable", "resumeInference"};
        EXPECT_TRUE(operation.method() == http::Method::kGet || needed == kOperate ||
                    needed == kSecure || needed == kBackup || reads.contains(operation.name))
            << operation.name;
    }
}

}  // namespace
}  // namespace kvstore::admin
