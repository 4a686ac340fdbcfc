// The shard and the front end must decide every compare in the same way.
#include "frontend/etcd/internal/compare.h"

#include <gtest/gtest.h>

#include "mvcc/testing/shard_fixture.h"

namespace kvstore::etcd {
namespace {

using pb::Compare;

Compare compare_of(const char* key, int target, int result, std::int64_t operand) {
    Compare compare;
    compare.set_key(key);
    compare.set_target(static_cast<Compare::CompareTarget>(target));
    compare.set_result(static_cast<Compare::CompareResult>(result));
    switch (compare.target()) {
        case Compare::VERSION: compare.set_version(operand); break;
        case Compare::CREATE: compare.set_create_revision(operand); break;
        case Compare::MOD: compare.set_mod_revision(operand); break;
        case Compare::VALUE: compare.set_value(operand > 0 ? std::to_string(operand) : ""); break;
        default: compare.set_lease(operand);
    }
    return compare;
}

TEST(EtcdCompare, EveryConditionHoldsExactlyIfItsCompareDoes) {
    mvcc::testing::ShardFixture shard;
    shard.put("empty", "");
    shard.put("twice", "1");
    shard.put("twice", "2");
    int conditions = 0;
    for (const char* const key : {"absent", "empty", "twice"}) {
        for (int i = 0; i < 5 * 4 * 6; ++i) {
            const Compare compare = compare_of(key, i % 5, i / 5 % 4, (i / 20) - 1);
            if (const auto condition = condition_of(compare)) {
                const bool held = shard
                                      .run({.conditions = {{.key = key, .condition = *condition}},
                                            .operations = {{.kind = mvcc::OperationKind::kGet}}})
                                      .command.conditions_held;
                const std::optional<mvcc::Record> record = shard.find(key);
                EXPECT_EQ(held,
                          holds(compare, record ? &*record : nullptr, record ? record->value : ""))
                    << compare.DebugString();
                ++conditions;
            }
        }
    }
    EXPECT_GT(conditions, 100);
}

}  // namespace
}  // namespace kvstore::etcd
