#include "redis/state/count_cache.h"

#include <memory>
#include <string>
#include <utility>

#include <gtest/gtest.h>

#include "frontend/resp/testing/resp_fixture.h"

namespace kvstore::resp {
namespace {

TEST(CountCache, KeepsACountUntilAnotherWrite) {
    redis::CountCache cache;
    mvcc::Record record;
    cache.place_of(ShardId(1), "a", record) = 3;
    EXPECT_EQ(cache.place_of(ShardId(1), "a", record), 3);

    record.mod_revision = Revision(2);
    EXPECT_EQ(cache.place_of(ShardId(1), "a", record), std::nullopt);

    cache.place_of(ShardId(1), "a", record) = 4;
    record.version = Version(1);
    EXPECT_EQ(cache.place_of(ShardId(1), "a", record), std::nullopt);
}

TEST(CountCache, KeysThatShareAPlaceDoNotShareACount) {
    redis::CountCache by_key;
    redis::CountCache by_keyspace;
    const mvcc::Record record;

    for (std::size_t i = 0; i < 2 * redis::CountCache::kPlaces; ++i) {
        ASSERT_EQ(std::exchange(by_key.place_of(ShardId(1), std::to_string(i), record), 1),
                  std::nullopt);
        ASSERT_EQ(std::exchange(by_keyspace.place_of(ShardId(i), "a", record), 1), std::nullopt);
    }
}

using RespCachedCounts = NewestRespFixture;

TEST_F(RespCachedCounts, FollowEveryWrite) {
    wait_for_shard_levels();
    const std::string long_key(redis::CountCache::kKeyBytesMax + 1, 'k');

    for (const std::string& key : {std::string("h"), long_key}) {
        const std::string count = "PFCOUNT " + key;
        ASSERT_EQ(call("PFADD " + key + " a"), ":1\r\n");
        EXPECT_EQ(call(count), ":1\r\n");
        EXPECT_EQ(call(count), ":1\r\n");
        ASSERT_EQ(call("PFADD " + key + " b"), ":1\r\n");
        EXPECT_EQ(call(count), ":2\r\n");
        ASSERT_EQ(call("DEL " + key), ":1\r\n");
        EXPECT_EQ(call(count), ":0\r\n");
    }
}

TEST_F(RespCachedCounts, FollowTheWritesOfOneRevision) {
    wait_for_shard_levels();
    const std::string header("HYLL\1\0\0\0\0\0\0\0\0\0\0\x80", 16);
    const auto set = [&header](const std::string& runs) {
        return TestClient::encode({"SET", "h", header + runs});
    };
    const std::unique_ptr<TestClient> client = connect();

    const std::string replies =
        client->ask("MULTI\r\n" + set("\x7f\xfe\x80") + "PFCOUNT h\r\n" + set("\x7f\xfd\x81") +
                    "PFCOUNT h\r\n" + set("\x7f\xfc\x82") + "EXEC\r\n");

    EXPECT_TRUE(replies.ends_with("+OK\r\n:1\r\n+OK\r\n:2\r\n+OK\r\n")) << replies;
    EXPECT_EQ(call("PFCOUNT h"), ":3\r\n");
}

}  // namespace
}  // namespace kvstore::resp
