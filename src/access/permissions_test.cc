#include "access/permissions.h"

#include <map>
#include <string>
#include <vector>

#include <gtest/gtest.h>

namespace kvstore::access {
namespace {

using security::verbs_of;

// The keys on which an operation is let through: "l" may be listed, "r" read, "w" written, "b" both.
std::string keys_that_pass(mvcc::Operation operation,
                           ByteView mvcc::Operation::* tried = &mvcc::Operation::key) {
    const std::vector<security::Grant> grants{
        {.verbs = verbs_of(Verb::kList), .scope = {.prefix = "l"}},
        {.verbs = verbs_of(Verb::kRead), .scope = {.prefix = "r"}},
        {.verbs = verbs_of(Verb::kWrite), .scope = {.prefix = "w"}},
        {.verbs = security::kAllVerbs, .scope = {.prefix = "b"}}};
    const security::Permissions permissions(grants);
    std::string passed;
    for (const char* const key : {"l", "r", "w", "b", "x"}) {
        operation.*tried = key;
        const bool passes = !find_lack(permissions.in("shop"), operation);
        EXPECT_EQ(
            passes,
            !find_lack(permissions.in("shop"), mvcc::Command{.else_operations = {operation}}));
        passed += passes ? key : "";
    }
    return passed;
}

TEST(Permissions, KnowsEveryKindAndLetsNoneOfTheNodesOwnThrough) {
    using enum mvcc::OperationKind;
    std::map<mvcc::OperationKind, std::string> expected{{kGet, "rb"},
                                                        {kPut, "wb"},
                                                        {kDelete, "wb"},
                                                        {kDeleteRange, "wb"},
                                                        {kIncrement, "b"},
                                                        {kIncrementFloat, "b"},
                                                        {kAppend, "wb"},
                                                        {kSetRange, "wb"},
                                                        {kSetExpiry, "wb"},
                                                        {kMove, "b"},
                                                        {kCopy, "rb"},
                                                        {kWatchMissing, "rb"}};
    for (unsigned number = 0; number <= UINT8_MAX; ++number) {
        const auto kind = static_cast<mvcc::OperationKind>(number);
        EXPECT_EQ(keys_that_pass({.kind = kind, .argument = "b1"}), expected[kind]) << number;
    }
    EXPECT_EQ(keys_that_pass({.kind = kDeleteRange}), "");
}

TEST(Permissions, TakesConditionsAndPreviousValuesForReads) {
    using enum mvcc::ConditionKind;
    constexpr auto kPut = mvcc::OperationKind::kPut;
    EXPECT_EQ(keys_that_pass({.kind = kPut, .wants_previous = true}), "b");
    EXPECT_EQ(keys_that_pass({.kind = kPut, .condition = {.kind = kAbsent}}), "wb");
    for (const auto kind : {kModRevision,
                            kValue,
                            kVersionCount,
                            kCreateRevision,
                            kModRevisionLess,
                            kModRevisionGreater,
                            kValueNot}) {
        EXPECT_EQ(keys_that_pass({.kind = kPut, .condition = {.kind = kind}}), "b");
        EXPECT_EQ(keys_that_pass(
                      {.kind = mvcc::OperationKind::kCopy, .key = "r", .condition = {.kind = kind}},
                      &mvcc::Operation::argument),
                  "b");
    }
}

}  // namespace
}  // namespace kvstore::access
