// A replica with more rows than memory, and deletes of ranges that take many turns.
#include <chrono>
#include <cstdint>
#include <string>

#include <gtest/gtest.h>

#include "replication/testing/host_fixture.h"

namespace kvstore::replication {
namespace {

using testing::put_of;
using testing::Told;

constexpr std::uint64_t kShard = 7;
constexpr std::uint64_t kKeys = 5'000;

Bytes key_of(std::uint64_t number) {
    return "key" + std::to_string(100'000 + number);
}

// The parameter is the budget.
class BeyondMemory : public testing::HostFixture,
                     public ::testing::WithParamInterface<std::uint64_t> {
protected:
    void open_empty() {
        options_.engine_memory_bytes = GetParam();
        options_.cuts = storage::CutOptions::with_cuts_of(256U << 10U);
        must_open();
        host_->set_level(kNewestLevel);
        ShardDescription description = describe(kShard, /*history_ms=*/600'000);
        description.engine = EngineKind::kLsm;
        ASSERT_TRUE(run(host_->create_shard(description)).ok());
        world_.run_for(std::chrono::seconds(2));
    }

    void open_filled() {
        open_empty();
        for (std::uint64_t number = 0; number < kKeys; number += 500) {
            on_core([&] {
                for (std::uint64_t i = number; i < number + 500; ++i) {
                    ASSERT_TRUE(replica().propose(put_of(key_of(i), "value"), nullptr).ok());
                }
            });
            put(kShard, "other", "stays");
        }
        world_.run_for(std::chrono::seconds(2));
        ASSERT_EQ(replica().shard().engine().is_resident(), GetParam() > 1'000'000);
    }

    LocalGroup& replica() { return group(kShard); }

    // Returns when some keys of the range are gone.
    Told& begin_delete() {
        const Revision before = replica().revision();
        Told& told = propose(
            kShard, {.kind = mvcc::OperationKind::kDeleteRange, .key = "key", .argument = "kez"});
        world_.run_until([&] { return replica().revision() > before; });
        EXPECT_FALSE(told.is_over());
        return told;
    }

    async::Task<std::uint64_t> count_by_view() {
        std::uint64_t count = 0;
        ViewWork work = [&count](storage::View* view, const ReplicaFacts& facts) -> Status {
            KVSTORE_TRY(const auto page,
                        mvcc::Shard::scan(view, {.from = "a", .count_only = true}));
            EXPECT_EQ(page.count, facts.key_count);
            count = page.count;
            return {};
        };
        const Status read = co_await replica().read(std::move(work));
        EXPECT_TRUE(read.ok()) << read.to_string();
        co_return count;
    }

    std::uint64_t count_as_of(Revision revision) {
        const mvcc::ScanRequest request{.count_only = true, .as_of = revision};
        return run(replica().scan_past(request, async::Deadline::never())).value().count;
    }
};

TEST_P(BeyondMemory, ALongDeleteShowsWholeOrNotAtAll) {
    open_filled();
    const ReplicaFacts before = replica().facts();

    Told& told = begin_delete();

    mvcc::Record record;
    EXPECT_EQ(replica().find(key_of(kKeys - 1), 0, &record), storage::Lookup::kAbsent);
    EXPECT_EQ(replica().facts().digest, before.digest);
    EXPECT_EQ(replica().facts().applied, before.applied);
    EXPECT_EQ(run(count_by_view()), 1U);
    EXPECT_EQ(told.numbers, std::vector<std::int64_t>{kKeys});
    EXPECT_EQ(count_as_of(before.revision), kKeys + 1);
    EXPECT_EQ(replica().shard().engine().statistics().blocking_read_count, 0U);
}

TEST_P(BeyondMemory, WritesBehindALongDeleteAreNotDeleted) {
    open_filled();
    begin_delete();

    put(kShard, key_of(kKeys - 1), "later");

    EXPECT_EQ(run(count_by_view()), 2U);
}

TEST_P(BeyondMemory, ALongDeleteIsAppliedAgainAfterACrashInItsMiddle) {
    open_filled();
    const Revision before = replica().revision();
    begin_delete();

    crash();
    must_open();

    EXPECT_EQ(run(count_by_view()), 1U);
    EXPECT_EQ(count_as_of(before), kKeys + 1);
}

TEST_P(BeyondMemory, APersistAndAStopWaitForALongDelete) {
    for (const bool stops : {false, true}) {
        open_filled();
        ASSERT_TRUE(run(host_->persist_all()).ok());
        Told& told = begin_delete();

        EXPECT_TRUE(stops ? stop().ok() : run(host_->persist_all()).ok());

        EXPECT_TRUE(told.is_done());
        if (!stops) {
            EXPECT_EQ(replica().shard().engine().durable_index(), replica().facts().applied);
            ASSERT_TRUE(drop(kShard).ok() && stop().ok());
        }
    }
}

// A read in a pipeline waits for the outcome before it, and then has to find its row at once.
TEST_P(BeyondMemory, NoRowIsEvictedBeforeTheOutcomesThatWerePromisedOne) {
    open_empty();
    put(kShard, "first", "value");
    // The log is slow, so many commands are under way when the engine outgrows its memory.
    machine_.disk_faults().path_prefix = "wal";
    machine_.disk_faults().stall_chance = 1'000'000;
    machine_.disk_faults().stall = std::chrono::milliseconds(150);
    std::uint64_t promised = 0;

    for (std::uint64_t number = 0; number < 400; ++number) {
        const bool is_promised = replica().can_read_in_outcomes();
        promised += is_promised ? 1 : 0;
        propose(kShard, put_of(key_of(number), Bytes(1000, 'v')));
        told_.back().then = [this, is_promised] {
            EXPECT_FALSE(is_promised && replica().shard().engine().view_blocks());
        };
        world_.run_for(std::chrono::milliseconds(5));
    }
    world_.run_for(std::chrono::seconds(2));

    EXPECT_GT(promised, 20U);
    EXPECT_EQ(replica().shard().engine().view_blocks(), GetParam() < 1'000'000);
}

INSTANTIATE_TEST_SUITE_P(Budgets, BeyondMemory, ::testing::Values(60'000, 100'000'000));

// Evicted records that are together larger than one prefetch, and one bundle that replaces them.
class BundleOverLargeRecords : public BeyondMemory {
protected:
    static constexpr std::uint64_t kCount = 20;
    static constexpr std::size_t kValueBytes = 1U << 20U;

    // Returns when some of the records are replaced.
    void begin_bundle() {
        options_.wal.segment_bytes = 4U << 20U;
        open_empty();
        const Bytes large(kValueBytes, 'v');
        for (std::uint64_t number = 0; number < kCount; ++number) {
            ASSERT_TRUE(put(kShard, key_of(number), large).is_done());
        }
        ASSERT_TRUE(run(host_->persist_all()).ok());
        world_.run_for(std::chrono::seconds(2));
        ASSERT_FALSE(replica().shard().engine().is_resident());
        before_ = replica().facts();
        blocking_reads_before_ = blocking_reads();
        on_core([&] {
            for (std::uint64_t number = 0; number < kCount; ++number) {
                Told& told = told_.emplace_back();
                told.refusal = replica().propose(put_of(key_of(number), "small"), &told);
            }
        });
        ASSERT_TRUE(world_.run_until([&] { return replica().revision() > before_.revision; },
                                     std::chrono::seconds(10)));
        ASSERT_TRUE(replica().shard().is_in_command());
    }

    std::uint64_t blocking_reads() {
        return replica().shard().engine().statistics().blocking_read_count;
    }

    void expect_all_replaced() {
        EXPECT_EQ(replica().revision(), before_.revision.plus(kCount));
        for (std::uint64_t number = 0; number < kCount; ++number) {
            Bytes stored;
            const auto loaded = run(replica().load(key_of(number), /*now_ms=*/0, &stored));
            ASSERT_TRUE(loaded.ok() && loaded->record.has_value());
            EXPECT_TRUE(loaded->record->value == "small") << number;
            EXPECT_EQ(loaded->record->mod_revision, before_.revision.plus(number + 1));
        }
        const mvcc::ScanRequest past{.limit = 1, .as_of = before_.revision};
        const auto page = run(replica().scan_past(past, async::Deadline::never()));
        ASSERT_TRUE(page.ok() && !page->rows.empty());
        EXPECT_EQ(page->rows.front().value.size(), kValueBytes);
    }

    ReplicaFacts before_;
    std::uint64_t blocking_reads_before_ = 0;
};

TEST_P(BundleOverLargeRecords, IsAppliedInSlicesThatDoNotBlockTheCore) {
    ASSERT_NO_FATAL_FAILURE(begin_bundle());

    EXPECT_EQ(replica().facts().applied, before_.applied);
    wait(told_.back());
    world_.run_until([&] { return !replica().shard().is_in_command(); });

    EXPECT_TRUE(told_.back().is_done());
    EXPECT_EQ(replica().facts().applied, before_.applied.next());
    EXPECT_EQ(blocking_reads(), blocking_reads_before_);
    expect_all_replaced();
}

TEST_P(BundleOverLargeRecords, IsReplayedInSlicesAfterACrashInItsMiddle) {
    ASSERT_NO_FATAL_FAILURE(begin_bundle());

    crash();
    must_open();

    EXPECT_LT(blocking_reads(), kCount / 2) << "only the first slice is not prefetched";
    expect_all_replaced();
}

INSTANTIATE_TEST_SUITE_P(Budgets, BundleOverLargeRecords, ::testing::Values(60'000));

}  // namespace
}  // namespace kvstore::replication
