// Runs of reads and of writes, and the confirmations that let a run read a replica of a cluster.
#include <array>
#include <chrono>
#include <cstddef>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "kv/testing/fake_group.h"
#include "kv/testing/three_shards_fixture.h"
#include "replication/testing/told.h"

namespace kvstore::kv {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using testing::put_of;

class KvRuns : public testing::ThreeShardsFixture {
protected:
    // Returns: the values of as many of the first keys as the run answers; "-" for an absent one.
    std::vector<Bytes> read_run(const std::vector<ByteView>& keys,
                                std::span<const Confirmation> confirmations = {},
                                const CallContext& context = {}) {
        std::vector<Bytes> values;
        on_core([&] {
            const ReadRun reads{.keys = keys, .records = records_, .confirmations = confirmations};
            const std::size_t count = kv_->reads().find_all(context, *keyspace_, reads);
            for (std::size_t i = 0; i < count; ++i) {
                values.emplace_back(records_[i] ? records_[i]->value : ByteView("-"));
            }
        });
        return values;
    }
    // Returns: how many of the first operations the run has taken and finished.
    std::size_t write_run(const std::vector<mvcc::Operation>& operations) {
        replication::testing::ToldRun told;
        std::size_t count = 0;
        on_core([&] { count = kv_->writes().submit_run(*keyspace_, operations, &told, &routed_); });
        world_.run_until([&] { return told.outcomes.size() >= count; });
        return told.outcomes.size();
    }

    std::array<std::optional<mvcc::Record>, storage::kRunKeysMax> records_;  // reused by all runs
    ShardId routed_;
};

TEST_F(KvRuns, ReadsKeysOfSeveralShardsInTheirOrder) {
    for (const char* key : {"a", "b", "i", "z"}) {
        put(key, key);
    }

    EXPECT_THAT(read_run({"z", "a", "b", "c", "i", "a", "q", "z"}),
                ElementsAre("z", "a", "b", "-", "i", "a", "-", "z"));
    EXPECT_THAT(read_run({"c", "i"}), ElementsAre("-", "i"));
}

TEST_F(KvRuns, HidesARecordFromTheMomentItExpires) {
    mvcc::Operation brief = put_of("a", "brief");
    brief.expiry_mode = mvcc::ExpiryMode::kAfter;
    brief.expires_at_ms = 20;
    put("b", "stays");
    done(brief);
    ASSERT_THAT(read_run({"a", "b"}), ElementsAre("brief", "stays"));

    world_.run_for(std::chrono::milliseconds(21));

    EXPECT_THAT(read_run({"a", "b"}), ElementsAre("-", "stays"));
}

TEST_F(KvRuns, EndsReadsBeforeAKeyThatIsLockedForWriting) {
    for (const char* key : {"a", "i", "j", "z"}) {
        put(key, "old");
    }

    prepare(1, "j");

    EXPECT_THAT(read_run({"a", "i", "j", "i", "z"}), ElementsAre("old", "old"));
    commit(1, "a");
    settle(1, "j");
    EXPECT_THAT(read_run({"a", "i", "j", "z"}), ElementsAre("1", "old", "1", "old"));
}

TEST_F(KvRuns, EndsWritesAtTheBorderOfTheFirstShard) {
    wait_for_shard_levels();

    EXPECT_EQ(write_run({put_of("h", "1"), put_of("o", "2"), put_of("p", "3"), put_of("i", "4")}),
              2U);

    EXPECT_EQ(routed_, shard("h"));
    EXPECT_THAT(read_run({"h", "o", "p", "i"}), ElementsAre("1", "2", "-", "-"));
    EXPECT_EQ(write_run({put_of("h", "1"), put_of("g", "2")}), 1U);
}

TEST_F(KvRuns, EndsWritesBeforeOneThatBreaksALimit) {
    keyspace_.reset();
    options_.limits.key_bytes_max = 200;
    options_.limits.value_bytes_max = 2'000;
    reopen();
    keyspace_ = kv_->keyspaces().find("parts");
    wait_for_shard_levels();
    const Bytes longest_key(200, 'a');
    const Bytes longest_value(2'000, 'v');
    const Bytes long_key = longest_key + "a";
    const Bytes long_value = longest_value + "v";
    const mvcc::Operation longest = put_of(longest_key, longest_value);
    mvcc::Operation compares = put_of("a", "v");
    compares.condition = {.kind = mvcc::ConditionKind::kValue, .value = long_value};

    for (const mvcc::Operation& beyond :
         {put_of(long_key, "v"), put_of("a", long_value), compares}) {
        EXPECT_EQ(write_run({longest, beyond, longest}), 1U);
    }
}

TEST_F(KvRuns, TakesNoWriteWhileMemoryIsFull) {
    wait_for_shard_levels();
    put("a", "1");

    on_core([&] { kv_->admission().limit_memory(1); });
    EXPECT_EQ(write_run({put_of("a", "2")}), 0U);

    on_core([&] { kv_->admission().limit_memory(0); });
    EXPECT_EQ(write_run({put_of("a", "2")}), 1U);
}

TEST_F(KvRuns, TakesNothingOfADroppedKeyspace) {
    wait_for_shard_levels();
    put("a", "1");

    ASSERT_TRUE(run(kv_->catalog().drop({}, "parts")).ok());

    EXPECT_THAT(read_run({"a"}), IsEmpty());
    EXPECT_EQ(write_run({put_of("a", "2")}), 0U);
}

// `default` as a replica that needs a barrier.
class KvConfirmedRuns : public KvRuns {
protected:
    KvConfirmedRuns() {
        keyspace_ = kv_->keyspaces().default_keyspace();
        put("k", "v");
        // NOLINTNEXTLINE(cppcoreguidelines-prefer-member-initializer): it needs the open store
        group_ = std::make_unique<testing::FakeGroup>(machine_.env(), keyspace_->group());
        keyspace_ = std::make_shared<Keyspace>(keyspace_->info(), group_.get());
    }

    std::vector<Confirmation> confirm() {
        const CallContext context;
        return {run(kv_->reads().confirm(&context, keyspace_->shards().front()))};
    }

    std::unique_ptr<testing::FakeGroup> group_;
};

TEST_F(KvConfirmedRuns, OneBarrierServesManyRunsAndTheSessionNotesWhatTheySaw) {
    ASSERT_TRUE(needs_confirmation(*keyspace_->shards().front()));
    EXPECT_THAT(read_run({"k"}), IsEmpty());
    CallContext context;
    context.session = std::make_shared<SessionToken>();

    const std::vector<Confirmation> confirmations = confirm();

    EXPECT_THAT(read_run({"k", "x"}, confirmations), ElementsAre("v", "-"));
    EXPECT_THAT(read_run({"k"}, confirmations, context), ElementsAre("v"));
    EXPECT_EQ(group_->barriers, 1);
    EXPECT_EQ(context.session->seen(shard("k")), revision());
}

TEST_F(KvConfirmedRuns, AFailedBarrierKeepsItsReasonAndConfirmsNothing) {
    group_->barrier = Status(Code::kUnavailable, "no majority");

    const std::vector<Confirmation> confirmations = confirm();

    ASSERT_EQ(confirmations.size(), 1U);
    EXPECT_EQ(confirmations.front().outage.code(), Code::kUnavailable);
    EXPECT_THAT(read_run({"k"}, confirmations), IsEmpty());
}

TEST_F(KvConfirmedRuns, AConfirmationHoldsOnlyForItsShardAndForAReplicaThatIsAsNew) {
    const std::vector<Confirmation> valid = confirm();
    std::vector<Confirmation> of_another_shard = valid;
    of_another_shard.front().shard = valid.front().shard.next();
    std::vector<Confirmation> of_a_newer_replica = valid;
    of_a_newer_replica.front().revision = revision().next();
    CallContext ahead;
    ahead.session = std::make_shared<SessionToken>();
    ahead.session->note(shard("k"), revision().next());

    EXPECT_THAT(read_run({"k"}, of_another_shard), IsEmpty());
    EXPECT_THAT(read_run({"k"}, of_a_newer_replica), IsEmpty());
    EXPECT_THAT(read_run({"k"}, valid, ahead), IsEmpty());
    EXPECT_THAT(read_run({"k"}, valid), ElementsAre("v"));
}

TEST_F(KvConfirmedRuns, AConfirmationEndsWhenTheReplicaFailsOrLeaves) {
    const std::vector<Confirmation> confirmations = confirm();

    group_->failure = Status(Code::kCorruption, "damaged");
    EXPECT_THAT(read_run({"k"}, confirmations), IsEmpty());

    group_->failure = Status();
    group_->has_left = true;
    EXPECT_THAT(read_run({"k"}, confirmations), IsEmpty());
}

}  // namespace
}  // namespace kvstore::kv
