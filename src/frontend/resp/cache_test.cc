// A database in cache mode, on one node. test_cache.py has the settings and the other protocols.
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "frontend/resp/testing/resp_fixture.h"

namespace kvstore::resp {
namespace {

using mvcc::CachePolicy;
using testing::HasSubstr;
using testing::Not;
using testing::StartsWith;

// Room for 100 keys with names of up to 10 bytes and the value kCachedValue.
constexpr std::uint64_t kCacheLimit = 20'000;
const std::string kCachedValue(110, 'v');

// "SET k0 v\r\nSET k1 v\r\n..." for the words "SET k" and "v".
std::string numbered_commands(const std::string& before, int count, const std::string& after = {}) {
    std::string commands;
    for (int i = 0; i < count; ++i) {
        commands.append(before).append(std::to_string(i)).append(" ").append(after).append("\r\n");
    }
    return commands;
}

class RespCache : public NewestRespFixture {
protected:
    RespCache() { wait_for_shard_levels(); }

    Status change(kv::KeyspaceChange change, const std::string& name = "default") {
        const auto changed = world_.block_on(machine_, kv_->catalog().change({}, name, change));
        world_.run_for(std::chrono::seconds(1));
        return changed.status();
    }
    void make_cache(CachePolicy policy, std::uint64_t limit = kCacheLimit) {
        ASSERT_TRUE(change({.history = {},
                            .replication_factor = {},
                            .cache_bytes_max = limit,
                            .cache_policy = policy})
                        .ok());
    }
    std::string fill(const std::string& prefix, int count, const std::string& options = {}) {
        return client_->ask(numbered_commands("SET " + prefix, count, kCachedValue + options));
    }
    std::ptrdiff_t count_present(const std::string& prefix, int count) {
        return std::ranges::count(client_->ask(numbered_commands("EXISTS " + prefix, count)), '1');
    }
    std::uint64_t info(const std::string& name) {
        const std::string text = call("INFO");
        return std::stoull(text.substr(text.find("\n" + name + ":") + name.size() + 2));
    }
    std::string set_large_hash(const std::string& key) {
        std::vector<std::string> words{"HSET", key};
        for (int i = 0; i < 60; ++i) {
            words.insert(words.end(), {"field" + std::to_string(i), kCachedValue});
        }
        return client_->call_words(words);
    }
};

TEST_F(RespCache, KeepsTheKeysThatAreReadUnderLruAndLfu) {
    for (const CachePolicy policy : {CachePolicy::kAllKeysLru, CachePolicy::kAllKeysLfu}) {
        call("FLUSHDB");
        make_cache(policy);
        fill("hot", 20);
        fill("inspected", 20);

        for (int round = 0; round < 10; ++round) {
            client_->ask(numbered_commands("GET hot", 10));
            client_->ask(
                numbered_commands("EVAL \"return redis.call('get', KEYS[1])\" 1 hot1", 10));
            client_->ask(numbered_commands("TTL inspected", 20));
            fill("new" + std::to_string(round) + "-", 30);
        }

        EXPECT_EQ(count_present("hot", 20), 20) << name_of(policy);
        EXPECT_LT(count_present("inspected", 20), 5) << name_of(policy);
        EXPECT_LE(info("used_memory"), kCacheLimit);
        EXPECT_GT(info("used_memory"), kCacheLimit * 95 / 100);
    }
}

TEST_F(RespCache, DoesNotNoteAReadThatWaitsBehindABackedUpReply) {
    constexpr std::size_t kLargeBytes = 4U << 20U;
    make_cache(CachePolicy::kAllKeysLru, 2 * kLargeBytes);
    fill("unread", 10);
    world_.run_for(std::chrono::seconds(5));
    fill("newer", 200);
    client_->call_words({"SET", "large", std::string(kLargeBytes, 'v')});
    world_.run_for(std::chrono::seconds(5));
    const std::unique_ptr<TestClient> stalled = connect();
    stalled->stop_reading();
    std::string reads = TestClient::encode({"GET", "large"});
    for (int i = 0; i < 10; ++i) {
        reads += TestClient::encode({"GET", "unread" + std::to_string(i)});
    }

    stalled->ask(reads);
    world_.run_for(std::chrono::seconds(1));
    make_cache(CachePolicy::kAllKeysLru, kLargeBytes + kCacheLimit);

    EXPECT_EQ(count_present("unread", 10), 0);
    EXPECT_EQ(call("EXISTS large"), ":1\r\n");
}

TEST_F(RespCache, CountsWritesThatReturnTheValueAsHitsAndMisses) {
    // Three misses and four hits.
    const std::string commands =
        "GETSET k 1\r\nSET k 2 GET\r\nGETEX k\r\nGETEX k EX 100\r\nSET k 3\r\nGETDEL k\r\n"
        "GETDEL k\r\nGETEX k\r\n";
    const std::string in_transaction = "MULTI\r\n" + commands + "EXEC\r\n";
    const std::string in_program = "MULTI\r\n" + commands + "HSET h f v\r\nEXEC\r\n";
    for (const std::string& each : {commands, in_transaction, in_program}) {
        call("CONFIG RESETSTAT");

        client_->ask(each);

        EXPECT_EQ(info("keyspace_hits"), 4U) << each;
        EXPECT_EQ(info("keyspace_misses"), 3U) << each;
    }
}

TEST_F(RespCache, ShrinksExistingDataToANewLimitAndReportsIt) {
    // More keys than one slice of the scan has, and pages behind them.
    fill("k", 5000);
    world_.run_for(std::chrono::seconds(1));
    client_->take();
    set_large_hash("hash");
    EXPECT_THAT(call("INFO"),
                HasSubstr("maxmemory:0\r\nmaxmemory_human:0 B\r\nmaxmemory_policy:noeviction\r\n"));

    make_cache(CachePolicy::kAllKeysRandom);

    EXPECT_THAT(call("INFO"),
                HasSubstr("maxmemory:20000\r\nmaxmemory_human:19.5 KiB\r\n"
                          "maxmemory_policy:allkeys-random\r\n"));
    EXPECT_LE(info("used_memory"), kCacheLimit);
    EXPECT_EQ(info("evicted_keys") + std::stoull(call("DBSIZE").substr(1)), 5001U);
    EXPECT_EQ(call("CONFIG GET maxmemory"), TestClient::encode({"maxmemory", "20000"}));
    call("SELECT 1");
    EXPECT_EQ(call("CONFIG GET maxmemory"), TestClient::encode({"maxmemory", "0"}));
    EXPECT_EQ(info("evicted_keys"), 0U);
}

TEST_F(RespCache, IsAnOrdinaryDatabaseAgainWithoutLimitAndPolicy) {
    make_cache(CachePolicy::kNoEviction);
    fill("k", 150);

    make_cache(CachePolicy::kNoEviction, 0);

    EXPECT_THAT(fill("k", 300), Not(HasSubstr("-")));
    EXPECT_EQ(count_present("k", 300), 300);
}

TEST_F(RespCache, GivesEachShardAnEqualShare) {
    kv::KeyspaceOptions options;
    options.cache = {.bytes_max = kCacheLimit, .policy = CachePolicy::kAllKeysLru};
    std::vector<Bytes> split_at{"m"};
    ASSERT_TRUE(
        world_.block_on(machine_, kv_->catalog().create({}, "redis/1", options, split_at)).ok());
    world_.run_for(std::chrono::seconds(1));
    call("SELECT 1");

    fill("a", 40);
    fill("z", 200);

    EXPECT_EQ(count_present("a", 40), 40);
    EXPECT_NEAR(static_cast<double>(count_present("z", 200)), 50, 2);
}

TEST_F(RespCache, EvictsOnlyExpiringKeysUnderAVolatilePolicyAndThenRefusesWrites) {
    make_cache(CachePolicy::kVolatileLru);
    fill("kept", 50);
    EXPECT_THAT(fill("expiring", 200, " EX 1000"), Not(HasSubstr("-")));
    EXPECT_EQ(count_present("kept", 50), 50);

    fill("kept", 110);

    EXPECT_EQ(count_present("expiring", 200), 0);
    EXPECT_THAT(call("SET more v"), StartsWith("-OOM command not allowed"));
    EXPECT_THAT(call("HSET more f v"), StartsWith("-OOM "));
    EXPECT_THAT(call("EVAL \"return redis.call('set', 'more', 'v')\" 0"), StartsWith("-OOM "));
    EXPECT_EQ(call("EVAL \"return redis.call('del', 'kept0')\" 0"), ":1\r\n");
    client_->ask(numbered_commands("EXPIRE kept", 50, "1000"));
    world_.run_for(std::chrono::seconds(1));
    EXPECT_EQ(call("SET more v"), "+OK\r\n");
}

TEST_F(RespCache, RefusesTheRestOfAPipelineThatFillsAQuota) {
    make_cache(CachePolicy::kNoEviction);

    EXPECT_THAT(fill("k", 500), HasSubstr("-OOM "));

    EXPECT_NEAR(static_cast<double>(count_present("k", 500)), 104, 1);
}

TEST_F(RespCache, AcceptsAWriteRightAfterADeleteHasMadeRoom) {
    make_cache(CachePolicy::kNoEviction);
    client_->call_words({"SET", "large", std::string(kCacheLimit, 'v')});

    EXPECT_THAT(call("SET k v"), StartsWith("-OOM "));
    EXPECT_EQ(call("DEL large"), ":1\r\n");
    EXPECT_EQ(call("SET k v"), "+OK\r\n");
}

TEST_F(RespCache, CountsACollectionWithItsPagesAndEvictsItWhole) {
    make_cache(CachePolicy::kAllKeysLru);
    ASSERT_EQ(set_large_hash("hash"), ":60\r\n");
    const std::uint64_t hash_bytes = info("used_memory");
    EXPECT_GT(hash_bytes, 60 * kCachedValue.size());

    fill("k", 70);

    EXPECT_EQ(call("EXISTS hash"), ":0\r\n");
    EXPECT_EQ(count_present("k", 70), 70);
    world_.run_for(std::chrono::seconds(1));
    EXPECT_EQ(kv_->keyspaces().default_keyspace()->group().facts().hidden.count, 0U);
    EXPECT_EQ(info("evicted_keys"), 1U);
}

TEST_F(RespCache, AnnouncesEvictedKeys) {
    call("CONFIG SET notify-keyspace-events Ee");
    make_cache(CachePolicy::kAllKeysLru);
    const auto subscriber = connect();
    subscriber->call("PSUBSCRIBE __keyevent@0__:*");

    client_->call_words({"SET", "large", std::string(kCacheLimit, 'v')});
    world_.run_for(std::chrono::seconds(1));

    EXPECT_EQ(
        subscriber->take(),
        TestClient::encode({"pmessage", "__keyevent@0__:*", "__keyevent@0__:evicted", "large"}));
}

// Each connection has one write under way, so that only these can pass 110 % of the limit.
TEST_F(RespCache, MakesWritersWaitAboveTheMarginAndLosesNoIncrement) {
    constexpr std::uint64_t kRecordBytes = 1100;
    make_cache(CachePolicy::kVolatileRandom);
    const std::string value(1000, 'v');
    std::vector<std::unique_ptr<TestClient>> writers(4);
    std::ranges::generate(writers, [this] { return connect(); });
    for (std::size_t i = 0; i < writers.size(); ++i) {
        const std::string set = "SET w" + std::to_string(i) + "-";
        writers[i]->send(
            numbered_commands(set, 100, value + " EX 1000\r\nHINCRBY h n 1\r\nWAIT 0 0"));
    }

    std::uint64_t peak = 0;
    const auto is_done = [&] {
        peak = std::max(peak, host_->statistics().back().cache_bytes);
        return false;
    };
    static_cast<void>(world_.run_until(is_done, std::chrono::seconds(5)));

    EXPECT_GT(peak, kCacheLimit);
    EXPECT_LE(peak, (kCacheLimit * 11 / 10) + (writers.size() * kRecordBytes));
    for (const auto& writer : writers) {
        EXPECT_THAT(writer->take(), Not(HasSubstr("-")));
    }
    EXPECT_EQ(call("HGET h n"), "$3\r\n400\r\n");
}

TEST_F(RespCache, IsRefusedInAQuorumKeyspace) {
    kv::KeyspaceOptions options;
    options.replication = kv::Replication::kQuorum;
    options.cache.bytes_max = kCacheLimit;

    const auto created = world_.block_on(machine_, kv_->catalog().create({}, "ring", options));

    EXPECT_THAT(std::string(created.status().message()), HasSubstr("use a strong keyspace"));
}

using RespCacheBeforeAnUpgrade = RespFixture;

TEST_F(RespCacheBeforeAnUpgrade, IsRefused) {
    kv::KeyspaceChange change;
    change.cache_policy = CachePolicy::kAllKeysLru;

    const auto changed = world_.block_on(machine_, kv_->catalog().change({}, "default", change));

    EXPECT_THAT(std::string(changed.status().message()), HasSubstr("needs cluster version 3"));
}

}  // namespace
}  // namespace kvstore::resp
