#include "base/upgrade/feature.h"

#include <gtest/gtest.h>

namespace kvstore {
namespace {

TEST(Feature, IsAllowedFromItsClusterVersionOn) {
    EXPECT_EQ(check_feature(features::kCache, Level(2)).code(), Code::kUnimplemented);
    EXPECT_TRUE(check_feature(features::kCache, Level(3)).ok());
    EXPECT_TRUE(check_feature(features::kCache, Level(4)).ok());
}

TEST(Feature, RefusalHasTheVersionTheAdviceAndTheCodeOfTheCaller) {
    const Status refused = check_feature(features::kSpiffeIds, kFirstLevel, Code::kConflict);

    EXPECT_EQ(refused.code(), Code::kConflict);
    EXPECT_EQ(refused.effect(), Effect::kNone);
    EXPECT_EQ(refused.message(),
              "SPIFFE ids need cluster version 3; upgrade all nodes, then finalize the upgrade "
              "with `kvstore cluster upgrade`");
    EXPECT_TRUE(needs_upgrade(features::kSentinel).message().starts_with("Sentinel needs "));
}

}  // namespace
}  // namespace kvstore
