#include "backup/format/catalog.h"

#include <gtest/gtest.h>

#include "kv/types/keyspace_record.h"

namespace kvstore::backup {
namespace {

TEST(RestorePointCatalog, KeepsEverySettingOfAKeyspace) {
    kv::KeyspaceInfo saved{
        .name = "shop", .options = {}, .shard = ShardId(16), .first_shard_count = 1};
    saved.options = {.replication_factor = 5,
                     .engine = decltype(saved.options.engine)::kMemory,
                     .history = std::chrono::hours(2),
                     .quorum = {.r = 2, .w = 4},
                     .cache = {.bytes_max = 4096, .policy = mvcc::CachePolicy::kVolatileTtl},
                     .splits = true,
                     .serves_etcd = true,
                     .compression = kv::Compression::kZstd};

    const auto found = find_settings(
        {settings_row(ShardId(160), {}), settings_row(saved.shard, saved.options)}, saved.shard);

    ASSERT_TRUE(found.ok());
    kv::KeyspaceInfo restored = saved;
    restored.options = found->value_or(kv::KeyspaceOptions());
    EXPECT_EQ(kv::encode_keyspace(restored), kv::encode_keyspace(saved));
    EXPECT_EQ(restored.options.quorum, saved.options.quorum);
    EXPECT_TRUE(restored.options.serves_etcd);
}

TEST(RestorePointCatalog, DistinguishesMissingSettingsFromCorruptOnes) {
    const ShardId keyspace(16);
    CatalogRow truncated = settings_row(keyspace, {});
    truncated.second.pop_back();
    const CatalogRow invalid = settings_row(keyspace, {.cache = {.bytes_max = UINT64_MAX}});

    EXPECT_FALSE(find_settings({{"tables/16", ""}}, keyspace)->has_value());
    EXPECT_EQ(find_settings({truncated}, keyspace).status().code(), Code::kCorruption);
    EXPECT_EQ(find_settings({invalid}, keyspace).status().code(), Code::kCorruption);
}

}  // namespace
}  // namespace kvstore::backup
