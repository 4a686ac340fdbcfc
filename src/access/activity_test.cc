#include "access/activity.h"

#include <map>
#include <string>

#include <gtest/gtest.h>

#include "sim/world.h"

namespace kvstore::access {
namespace {

class ActivityTest : public ::testing::Test {
protected:
    // Pipelines of 16 requests, of which the first is always for `hot`.
    void send_pipelines(std::size_t count) {
        for (std::size_t round = 0; round < count; ++round) {
            activity_.count_requests(16, [this](std::size_t at) {
                ASSERT_LT(at, 16);
                activity_.add_sample(keyspace_, {.key = at == 0 ? "hot" : "other"});
            });
        }
    }

    std::map<Bytes, double> take_reads() {
        std::map<Bytes, double> reads;
        for (const KeySample& sample : activity_.take_samples()) {
            reads[sample.key] += static_cast<double>(sample.reads);
        }
        return reads;
    }

    sim::World world_{1};
    Activity activity_{world_.add_host("n1").env().clock};
    kv::Keyspace keyspace_{kv::KeyspaceInfo()};
};

TEST_F(ActivityTest, EstimatesTheShareOfEachKeyInARepeatingPipeline) {
    double hot = 0;
    double other = 0;

    for (int tick = 0; tick < 20; ++tick) {
        send_pipelines(16'384);
        std::map<Bytes, double> reads = take_reads();
        hot += reads["hot"];
        other += reads["other"];
    }

    EXPECT_NEAR(hot / (20 * 16'384), 1, 0.15);
    EXPECT_NEAR(other / (20 * 16'384 * 15), 1, 0.05);
}

TEST_F(ActivityTest, KeepsFewSamplesOfASuddenBurst) {
    send_pipelines(1'000'000);

    EXPECT_LT(activity_.take_samples().size(), 20 * Activity::kSamplesWanted);
}

TEST_F(ActivityTest, CountsEveryRequestAgainSoonAfterTheTrafficHasFallen) {
    send_pipelines(100'000);
    take_reads();
    take_reads();

    send_pipelines(2);

    EXPECT_EQ(take_reads(), (std::map<Bytes, double>{{"hot", 2}, {"other", 30}}));
}

TEST_F(ActivityTest, KeepsOnlyTheStartOfAKeyAndTheNewestSlowRequests) {
    RequestLabel label{.operation = "get", .has_key = true, .key = {}};
    label.key.assign(std::string(1000, 'k'));

    for (std::size_t count = 0; count < 1000; ++count) {
        activity_.add_slow(label, keyspace_, {}, MonotonicTime());
    }

    const auto& slow = activity_.slow_requests();
    ASSERT_EQ(slow.size(), Activity::kSlowRequestsMax);
    EXPECT_EQ(slow[0].key, std::string(64, 'k'));
    EXPECT_TRUE(slow[0].is_truncated);
    EXPECT_GT(slow[0].ended_us, slow[1].ended_us);
}

}  // namespace
}  // namespace kvstore::access
