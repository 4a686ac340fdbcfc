// How reads of rows that are not in memory reach the pool.
#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "async/sync.h"
#include "sim/world.h"
#include "storage/tiered/testing/engine_fixture.h"

namespace kvstore::storage::tiered {
namespace {

class ColdRead : public EngineFixture {
protected:
    static constexpr int kRowCount = 2000;

    static Bytes row_key(int number) { return std::to_string(kRowCount + number); }

    void SetUp() override {
        open();
        for (int number = 0; number < kRowCount; ++number) {
            engine().put(Table::kCurrent, row_key(number), row_key(number), Bytes(1000, 'v'));
        }
        commit(1);
        persist();
        EngineOptions options = small_options();
        options.memory = make_shared_memory(256U << 10U);
        reopen(options);
    }

    async::Task<void> prefetch(int first, int count, std::size_t bytes_max, Code expected) {
        std::vector<Bytes> keys;
        for (int number = first; number < first + count; ++number) {
            keys.push_back(row_key(number));
        }
        const Status fetched = co_await engine().prefetch(keys, bytes_max);
        EXPECT_EQ(fetched.code(), expected);
        for (const Bytes& key : fetched.ok() ? keys : std::vector<Bytes>()) {
            ByteView value;
            EXPECT_EQ(engine().find(Table::kCurrent, key, &value), Lookup::kFound);
            EXPECT_TRUE(value.starts_with(key));
        }
    }
};

TEST_F(ColdRead, TheCoreDoesNotAskTheFiles) {
    ByteView value;

    EXPECT_EQ(engine().find(Table::kCurrent, "beyond all files", &value), Lookup::kMustWait);
}

TEST_F(ColdRead, ReadsThatShareAJobHaveTheirOwnRowsAndLimits) {
    async::Gate reads(runtime_->env().scheduler);

    reads.spawn(prefetch(1500, 1, SIZE_MAX, Code::kOk));
    reads.spawn(prefetch(1000, 50, 5000, Code::kTooLarge));
    reads.spawn(prefetch(1499, 3, SIZE_MAX, Code::kOk));
    run(reads.close());

    // No row was in memory. A read that a flush overtakes is repeated, and counts again.
    EXPECT_GE(engine().statistics().load_count, 54U);
}

// Each job of the simulated pool ends at a random moment of its own.
async::Task<void> note_end_of_load(env::Env* env,
                                   Engine* engine,
                                   int number,
                                   std::set<MonotonicTime>* ends) {
    const auto loaded = co_await engine->load(Table::kCurrent, std::to_string(number));
    EXPECT_EQ(loaded.value(), Bytes(1000, 'v'));
    ends->insert(env->clock.now());
}

async::Task<std::size_t> count_jobs_of_one_turn(env::Env* env, int read_count) {
    EngineOptions options{.shard = ShardId(1), .memory = make_shared_memory(1024)};
    const auto engine = (co_await open_engine(env, "shard", options)).value();
    for (int number = 0; number < read_count; ++number) {
        engine->put(Table::kCurrent, std::to_string(number), Bytes(1000, 'v'));
    }
    const Status committed = co_await engine->commit_when_ready(Index(1));
    const Status persisted = co_await engine->persist();
    const Status closed = co_await engine->close();
    EXPECT_TRUE(committed.ok() && persisted.ok() && closed.ok());

    options.cuts.opening_bytes = 0;
    const auto cold = (co_await open_engine(env, "shard", options)).value();
    std::set<MonotonicTime> ends;
    async::Gate reads(env->scheduler);
    for (int number = 0; number < read_count; ++number) {
        reads.spawn(note_end_of_load(env, cold.get(), number, &ends));
    }
    co_await reads.close();
    EXPECT_EQ(cold->statistics().load_count, static_cast<std::uint64_t>(read_count));
    static_cast<void>(co_await cold->close());
    co_return ends.size();
}

TEST(SimulatedColdRead, TheReadsOfATurnTakeOneJob) {
    sim::World world(1);
    sim::Host& host = world.add_host("n1");

    EXPECT_EQ(world.block_on(host, count_jobs_of_one_turn(&host.env(), 40)), 1U);
}

}  // namespace
}  // namespace kvstore::storage::tiered
