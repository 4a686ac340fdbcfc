// Random Redis pipelines on a node of three cores, where a run meets shards of other cores.
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "base/log.h"
#include "frontend/resp/testing/pipelines.h"
#include "server/testing/node_on_cores.h"

namespace kvstore::storm {
namespace {

// Database 0 has one shard on the main core. Database 1 has four, which are spread over the cores.
class DatabasesOnCores : public server::testing::NodeOnCores {
public:
    DatabasesOnCores() {
        must_start();
        std::vector<Bytes> split_at{"g", "n", "t"};
        const kv::KeyspaceOptions options = node_->kv().options().defaults;
        const auto made = world_.block_on(
            machine_, node_->kv().catalog().create({}, "redis/1", options, std::move(split_at)));
        EXPECT_TRUE(made.ok()) << made.status().to_string();
        const auto have_risen = [this] {
            const auto shards = node_->kv().host().statistics();
            return shards.size() >= kShardCount &&
                   std::ranges::all_of(
                       shards, [](const auto& shard) { return shard.state.level == kNewestLevel; });
        };
        EXPECT_TRUE(world_.run_until(have_risen, std::chrono::seconds(10)));
    }

    // New connections go to the cores in turn, so `skipped` chooses the core.
    http::testing::RawClient& connect_after(std::uint64_t skipped) {
        for (std::uint64_t i = 0; i <= skipped; ++i) {
            EXPECT_EQ(ask(clients_.emplace_back(client()), "PING"), "+PONG\r\n");
        }
        return *clients_.back();
    }

private:
    static constexpr std::size_t kShardCount = 6;  // with the system shard

    void TestBody() override {}

    std::vector<server::testing::Client> clients_;
};

class RunsOnCores : public ::testing::TestWithParam<std::uint64_t> {
protected:
    RunsOnCores() { set_log_level(LogLevel::kOff); }
    ~RunsOnCores() override { set_log_level(LogLevel::kInfo); }
};

TEST_P(RunsOnCores, GiveTheRepliesAndCountersOfTheirCommandsOneAtATime) {
    const std::uint64_t seed = GetParam();
    const std::vector<std::string> commands = resp::random_pipeline(seed);
    DatabasesOnCores single;
    const resp::PipelineAnswers expected =
        resp::ask_one_at_a_time(single.connect_after(seed % 3), commands);
    DatabasesOnCores pipelined;

    const resp::PipelineAnswers actual = resp::ask_in_one_piece(
        pipelined.connect_after(seed % 3), commands, expected.replies.size());

    EXPECT_TRUE(resp::are_same(expected, actual));
}

INSTANTIATE_TEST_SUITE_P(Seeds, RunsOnCores, ::testing::Range<std::uint64_t>(1, 10));

}  // namespace
}  // namespace kvstore::storm
