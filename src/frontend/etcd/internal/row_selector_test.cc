#include "frontend/etcd/internal/row_selector.h"

#include <algorithm>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "base/random.h"

namespace kvstore::etcd {
namespace {

TEST(RowSelector, ALimitGivesTheFirstRowsOfTheWholeOrderInBoundedMemory) {
    for (std::uint64_t seed = 1; seed <= 200; ++seed) {
        Random random(seed);
        pb::RangeRequest unlimited;
        unlimited.set_sort_order(static_cast<pb::RangeRequest::SortOrder>(random.between(1, 2)));
        unlimited.set_sort_target(static_cast<pb::RangeRequest::SortTarget>(random.below(5)));
        unlimited.set_min_mod_revision(static_cast<std::int64_t>(random.below(3)));
        pb::RangeRequest limited = unlimited;
        const int limit = 1 + static_cast<int>(random.below(5));
        limited.set_limit(limit);
        RowSelector all(unlimited);
        RowSelector first(limited);
        for (int i = 0; i < 200; ++i) {
            mvcc::ScanRow row{
                .key = std::to_string(i), .value = std::to_string(random.below(9)), .record = {}};
            row.record.create_revision = Revision(random.below(9));
            row.record.mod_revision = Revision(random.below(9));
            row.record.version_count = random.below(9);
            all.offer(row);
            first.offer(row);
        }
        EXPECT_LT(first.memory_bytes() * 8, all.memory_bytes());

        pb::RangeResponse expected;
        pb::RangeResponse found;
        all.move_into(expected);
        first.move_into(found);
        expected.mutable_kvs()->DeleteSubrange(limit, expected.kvs_size() - limit);
        expected.set_more(true);
        ASSERT_EQ(found.DebugString(), expected.DebugString()) << seed;
    }
}

}  // namespace
}  // namespace kvstore::etcd
