#include <gtest/gtest.h>

#include "base/upgrade/feature.h"
#include "kv/types/databases.h"
#include "mvcc/cache/cache_options.h"
#include "mvcc/control.h"
#include "mvcc/link/link_rules.h"
#include "mvcc/operation_kind.h"
#include "mvcc/page_key.h"
#include "mvcc/programs/recorded_ranges.h"
#include "mvcc/split/split_state.h"

namespace kvstore::kv {
namespace {

TEST(FeatureLevels, AreThoseOfTheFormatsThatTheFeaturesWrite) {
    EXPECT_EQ(features::kAllOrNothing.level, mvcc::kAllOrNothingLevel);
    EXPECT_EQ(features::kAutoSplit.level, mvcc::kSplitLevel);
    EXPECT_EQ(features::kCache.level, mvcc::kCacheLevel);
    EXPECT_EQ(features::kDatabaseNumber.level, kDatabaseNumberLevel);
    EXPECT_EQ(features::kElementChanges.level, mvcc::kElementRecordLevel);
    EXPECT_EQ(features::kEtcd.level, mvcc::traits_of(mvcc::OperationKind::kLimitReads).level);
    EXPECT_EQ(features::kFeeds.level, mvcc::kLinkLevel);
    EXPECT_EQ(features::kIfNotEqual.level, mvcc::kCollectionLevel);
}

}  // namespace
}  // namespace kvstore::kv
