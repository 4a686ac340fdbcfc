#include "kv/data/range_delete.h"

#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "kv/testing/three_shards_fixture.h"
#include "replication/strong/raft_group.h"

namespace kvstore::kv {
namespace {

class DeleteInSteps : public testing::ThreeShardsFixture {
protected:
    DeleteInSteps() { wait_for_shard_levels(); }

    void fill(const std::string& prefix, std::size_t count, const Bytes& value = "v") {
        std::vector<Bytes> names;
        names.reserve(count);
        mvcc::Command command;
        for (std::size_t i = 0; i < count; ++i) {
            names.push_back(prefix + std::to_string(i));
            command.operations.push_back(testing::put_of(names.back(), value));
        }
        ASSERT_TRUE(execute(command).ok());
    }

    Result<RangeDeletion> remove(Bytes from, Bytes to, std::string_view id = {}) {
        const CallContext context{.request =
                                      id.empty() ? txn::RequestId() : *txn::RequestId::parse(id)};
        return run(kv_->writes().delete_range(
            context, keyspace_, std::move(from), std::move(to), DeleteMode::kInSteps));
    }

    std::uint64_t revision_of(ByteView key) {
        return keyspace_->shard_of(key)->group().revision().value();
    }
};

TEST_F(DeleteInSteps, AStepHasALimitedNumberOfKeys) {
    fill("b", 4500);
    put("a", "stays");
    put("c", "stays");
    const std::uint64_t before = revision_of("b");

    EXPECT_EQ(remove("b", "c")->count, 4500U);

    EXPECT_EQ(revision_of("b") - before, 3U);
    EXPECT_EQ(keys({}), "a c");
}

TEST_F(DeleteInSteps, AStepHasALimitedSize) {
    fill("b", 12, Bytes(512U << 10U, 'v'));
    const std::uint64_t before = revision_of("b");

    EXPECT_EQ(remove("b", "c")->count, 12U);

    EXPECT_EQ(revision_of("b") - before, 2U);
}

TEST_F(DeleteInSteps, ARetryReturnsTheFirstResultAndSparesNewKeys) {
    fill("b", 2500);
    fill("i", 3);
    const RangeDeletion first = *remove("b", "q", "id");
    fill("b", 2100);
    put("i", "new");

    const RangeDeletion second = *remove("b", "q", "id");

    EXPECT_EQ(first.count, 2503U);
    EXPECT_EQ(second.count, 2503U);
    EXPECT_EQ(second.undo_to_ms, first.undo_to_ms);
    EXPECT_EQ(scan({.count_only = true})->count, 2101U);
    EXPECT_EQ(remove("b", "r", "id").status().code(), Code::kInvalidArgument);
}

TEST_F(DeleteInSteps, ARetryContinuesAfterAFailure) {
    for (const char* const key : {"b", "h", "i", "q"}) {
        put(key, "v");
    }
    host_->find_raft_group(shard("q"))->refuse_proposals();

    const Status failure = remove("b", "z", "id").status();

    EXPECT_EQ(failure.effect(), Effect::kUnknown);
    EXPECT_THAT(std::string(failure.message()), ::testing::HasSubstr("at least 3 of the keys"));
    EXPECT_EQ(remove("c", "z").status().effect(), Effect::kNone) << "it has deleted no key";
    keyspace_ = nullptr;
    reopen();
    keyspace_ = kv_->keyspaces().find("parts");
    put("b", "new");
    EXPECT_EQ(remove("b", "z", "id")->count, 4U);
    EXPECT_EQ(keys({}), "b");
}

TEST_F(DeleteInSteps, TheLongestKeysCanEndAStep) {
    const std::size_t size = kv_->limits().key_bytes_max;
    for (const char last : {'1', '2', '3'}) {
        put(Bytes(size - 1, 'b') + last, Bytes(3U << 20U, 'v'));
    }

    EXPECT_EQ(remove("b", "c")->count, 3U);
}

}  // namespace
}  // namespace kvstore::kv
