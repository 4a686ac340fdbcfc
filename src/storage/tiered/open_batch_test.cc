// What the engine does, and must not do, while its batch is open.
#include <string>

#include <gtest/gtest.h>

#include "storage/history/catalog.h"
#include "storage/history/change_log.h"
#include "storage/tiered/testing/engine_fixture.h"

namespace kvstore::storage::tiered {
namespace {

using EngineOpenBatch = EngineFixture;

// A command can add to the history and write no row.
TEST_F(EngineOpenBatch, AFlushStoresNoHistoryOfIt) {
    open();
    // The second flush is due as soon as the first one ends.
    for (const unsigned applied : {1U, 2U}) {
        engine().put(Table::kCurrent, "key", Bytes(300'000, 'v'));
        commit(applied);
    }
    history::Entry entry;
    entry.kind = 1;
    entry.revision = Revision(1);
    entry.key = "key";
    engine().changes()->append(entry);

    while (engine().durable_index() == Index()) {
        pause();
    }
    EXPECT_FALSE(find(Table::kMeta, history::kCatalogKey).has_value());

    commit(3);
    persist();
    EXPECT_TRUE(find(Table::kMeta, history::kCatalogKey).has_value());
}

TEST_F(EngineOpenBatch, LongKeysCountTowardsItsSize) {
    open({});
    engine().put(Table::kCurrent, "short", "");
    EXPECT_TRUE(engine().can_extend_batch());

    for (int number = 0; number < 100; ++number) {
        engine().put(Table::kCurrent, std::to_string(number) + Bytes(1000, 'k'), "");
    }
    EXPECT_FALSE(engine().can_extend_batch());

    commit(1);
    EXPECT_TRUE(engine().can_extend_batch());
}

}  // namespace
}  // namespace kvstore::storage::tiered
