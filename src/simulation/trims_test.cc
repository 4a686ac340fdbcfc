// Collections with dropped pages on whole simulated nodes, through crashes, splits, undo and restores.
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "access/access.h"
#include "base/random.h"
#include "collection/header.h"
#include "http/testing/http_fixture.h"
#include "kv/catalog/resharder.h"
#include "services/point_in_time.h"
#include "simulation/internal/backups/far_store.h"
#include "simulation/internal/replica_watch.h"

namespace kvstore::simulation {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr const char* kFillForTrims = R"(
local large = string.rep('v', 30000)
for i = 1, 100 do
    redis.call('RPUSH', 'b:list', i .. large)
    redis.call('XADD', 'm:stream', i, 'f', large)
end
for i = 1, 5000 do redis.call('ZADD', 'x:ranks', i, i) end
return 0)";
// Each trim exceeds the work of one command.
constexpr const char* kTrimAll = R"(
redis.call('LTRIM', 'b:list', 95, -1)
redis.call('XTRIM', 'm:stream', 'MAXLEN', 4)
assert(redis.call('MEMORY', 'USAGE', 'b:list') > 500000, 'no page was dropped')
return redis.call('ZREMRANGEBYRANK', 'x:ranks', 1000, 3499))";
// The lengths, and the members that lookups find, as the digits of one number.
constexpr const char* kCountAll = R"(
local found = 0
for i = 1, 5000, 10 do found = found + (redis.call('ZSCORE', 'x:ranks', i) and 1 or 0) end
return ((redis.call('LLEN', 'b:list') * 1000 + redis.call('XLEN', 'm:stream')) * 10000
    + redis.call('ZCARD', 'x:ranks')) * 1000 + found)";
constexpr const char* kCountedFull = ":1001005000500\r\n";
constexpr const char* kCountedTrimmed = ":50042500250\r\n";

class SimulatedTrims : public ::testing::TestWithParam<std::uint64_t> {
protected:
    SimulatedTrims() {
        store_.serve(fleet_);
        for (const auto& member : fleet_.members()) {
            member->config.kv.defaults.engine = replication::EngineKind::kLsm;
            member->config.kv.defaults.splits = true;
            member->config.kv.defaults.history = std::chrono::minutes(10);
        }
        start_all();
        EXPECT_TRUE(run(node().backups().init({.url = "far"})).ok());
        EXPECT_TRUE(run(node().backups().set_schedule(backup::BackupSchedule())).ok());
        world_.run_for(seconds(5));
    }
    void start_all() {
        for (const auto& member : fleet_.members()) {
            fleet_.start(*member);
        }
        EXPECT_TRUE(world_.run_until([this] { return fleet_.all_up(); }, seconds(30)));
        world_.run_for(seconds(5));
    }
    void crash_all() {
        for (const auto& member : fleet_.members()) {
            fleet_.crash(*member, sim::CrashKind::kPowerLoss);
        }
        world_.run_for(milliseconds(100));
    }

    server::Node& node() { return *fleet_.at(0).node; }
    kv::KeyspaceHandle keyspace() { return node().kv().keyspaces().default_keyspace(); }
    template <typename T>
    T run(async::Task<T> task) {
        return world_.block_on(*fleet_.at(0).host, std::move(task));
    }

    // Requires: the script returns a number.
    std::string evaluate(const std::string& script) {
        const auto client = http::testing::RawClient::connect(desk_, node().addresses().resp);
        client->send("*3\r\n$4\r\nEVAL\r\n$" + std::to_string(script.size()) + "\r\n" + script +
                     "\r\n$1\r\n0\r\n");
        EXPECT_TRUE(
            world_.run_until([&] { return client->received().ends_with("\r\n"); }, seconds(30)));
        return client->take();
    }
    std::ptrdiff_t count_keys_with_dropped_pages() {
        const mvcc::ScanPage page = *run(node().kv().reads().scan({}, keyspace(), {}));
        return std::ranges::count_if(
            page.rows, collection::has_dropped_pages, &mvcc::ScanRow::value);
    }
    void expect_settled(const char* counted) {
        // The node may learn only from this command that a restore has replaced the keyspace.
        const std::string first = evaluate(kCountAll);
        EXPECT_EQ(first.starts_with("-TRYAGAIN keyspace") ? evaluate(kCountAll) : first, counted);
        world_.run_for(seconds(5));
        EXPECT_EQ(count_keys_with_dropped_pages(), 0);
        EXPECT_EQ(evaluate(kCountAll), counted);
        EXPECT_EQ(internal::ReplicaWatch::verify(fleet_), "");
    }

    // Returns: how many keys have come back.
    std::uint64_t undo(const services::UndoOrder& order) {
        access::Access access(node().kv());
        services::PointInTime past(access, {}, keyspace());
        services::PastCursor cursor = *run(past.begin_undo(order));
        for (std::uint64_t count = 0;;) {
            const services::UndoStep step = *run(past.undo(order, &cursor));
            count += step.back_count;
            if (!step.next) {
                return count;
            }
            cursor.next = *step.next;
        }
    }
    Status run_job(backup::BackupRequest request) {
        KVSTORE_TRY_OK(run(node().backups().begin(std::move(request))).status());
        for (int look = 0; look < 1000; ++look) {
            world_.run_for(milliseconds(200));
            if (const backup::BackupJob job = run(node().backups().status())->jobs.front();
                job.state != backup::BackupJob::State::kRunning) {
                return job.trouble;
            }
        }
        return {Code::kDeadlineExceeded, "the job does not end"};
    }
    std::uint64_t pass_time() {
        world_.run_for(milliseconds(5));
        const std::uint64_t time = node().kv().now_ms();
        world_.run_for(milliseconds(5));
        return time;
    }

    sim::World world_{GetParam()};
    Random random_{GetParam()};
    sim::Host& desk_ = world_.add_host("desk");
    internal::backups::FarStore store_{world_, GetParam()};
    internal::Fleet fleet_{world_, random_, /*founders=*/3, /*joiners=*/0};
};
INSTANTIATE_TEST_SUITE_P(Seeds, SimulatedTrims, ::testing::Values(1, 2));

TEST_P(SimulatedTrims, DroppedPagesGoAfterACrashASplitAnUndoAndARestore) {
    ASSERT_EQ(evaluate(kFillForTrims), ":0\r\n");
    const std::uint64_t full_ms = pass_time();
    ASSERT_EQ(evaluate(kTrimAll), ":2500\r\n");
    const std::uint64_t trimmed_ms = pass_time();
    crash_all();
    start_all();
    expect_settled(kCountedTrimmed);

    // The deletion of dropped pages is no later change of the keys.
    EXPECT_EQ(undo({.prefix = {}, .to_ms = full_ms, .until_ms = trimmed_ms}), 3U);
    expect_settled(kCountedFull);

    EXPECT_EQ(undo({.prefix = {}, .to_ms = trimmed_ms, .until_ms = pass_time()}), 3U);
    const Status split = run(node().kv().catalog().resharder().split_at(keyspace(), "n", {}));
    EXPECT_TRUE(split.ok()) << split.to_string();
    expect_settled(kCountedTrimmed);

    ASSERT_EQ(evaluate("return redis.call('DEL', 'b:list', 'm:stream', 'x:ranks')"), ":3\r\n");
    ASSERT_EQ(evaluate(kFillForTrims), ":0\r\n");
    ASSERT_EQ(evaluate(kTrimAll), ":2500\r\n");
    using Kind = backup::BackupRequest::Kind;
    ASSERT_TRUE(run_job({.kind = Kind::kCreate, .name = "trimmed"}).ok());
    ASSERT_EQ(evaluate("return redis.call('DEL', 'b:list')"), ":1\r\n");
    const Status restored = run_job(
        {.kind = Kind::kRestore, .name = "trimmed", .keyspace = "default", .replaces = true});
    ASSERT_TRUE(restored.ok()) << restored.to_string();
    expect_settled(kCountedTrimmed);
}

}  // namespace
}  // namespace kvstore::simulation
