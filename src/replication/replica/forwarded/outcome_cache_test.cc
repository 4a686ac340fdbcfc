#include "replication/replica/forwarded/outcome_cache.h"

#include <gtest/gtest.h>

#include "sim/world.h"

namespace kvstore::replication {
namespace {

class CachedOutcomes : public ::testing::Test {
protected:
    CachedOutcomes() { cache_.restart(index_, Term(2)); }

    void apply(const SenderProgress& sender, std::uint64_t sequence, ByteView result = {}) {
        EntryOrigins origins;
        origins.add(0, {.sender = &sender, .sequence = sequence});
        index_ = index_.next();
        mvcc::ApplySink* const sink = cache_.record(
            {.term = Term(2), .index = index_, .data = origins.seal(arena_, "command")},
            /*next=*/nullptr);
        sink->on_operation(0, {.previous = std::nullopt, .text = result});
        sink->on_command({});
    }
    std::string find(std::uint64_t sequence, Index committed = Index(10), Term term = Term(2)) {
        const FoundOutcomes found = cache_.find({.sender = 1,
                                                 .first = sequence,
                                                 .end = sequence + 1,
                                                 .term = term,
                                                 .committed = committed});
        if (!found.list.empty()) {
            return "applied";
        }
        return found.is_complete ? "not applied" : "unknown";
    }

    sim::World world_{1};
    std::size_t bytes_ = 0;
    OutcomeCache cache_{world_.add_host("n").env().clock, bytes_};
    PayloadArena arena_;
    Index index_{10};
};

TEST_F(CachedOutcomes, AreUnknownForEntriesBeforeTheReplicaStarted) {
    EXPECT_EQ(find(0, Index(9)), "unknown");
    EXPECT_EQ(find(0, Index(10)), "not applied");
    EXPECT_EQ(find(0, Index(9), Term(3)), "not applied");
}

TEST_F(CachedOutcomes, StayUntilTheyAreAcknowledgedOrOld) {
    apply({.id = 1}, 0);
    apply({.id = 1}, 1);
    apply({.id = 1, .acknowledged = 1}, 3);
    cache_.tick();
    EXPECT_EQ(find(0), "unknown");
    EXPECT_EQ(find(1), "applied");
    EXPECT_EQ(find(2), "not applied");

    world_.run_for(2 * OutcomeCache::kIdleTimeMax);
    cache_.tick();
    EXPECT_EQ(bytes_, 0U);
    EXPECT_EQ(find(3), "unknown");
    EXPECT_EQ(find(4), "not applied");
}

TEST_F(CachedOutcomes, OfOneSenderAreBoundedAndDoNotPushOutThoseOfAnother) {
    apply({.id = 1}, 0);
    for (std::uint64_t sequence = 0; sequence < 100; ++sequence) {
        apply({.id = 2}, sequence, Bytes(500'000, 'v'));
    }
    apply({.id = 1}, 1);

    EXPECT_LE(bytes_, OutcomeCache::kCoreBytesMax + OutcomeCache::kSenderBytesMin);
    EXPECT_EQ(find(0), "applied");
}

TEST_F(CachedOutcomes, OfAForgottenSenderAreUnknown) {
    for (std::uint64_t id = 1; id <= OutcomeCache::kSendersMax + 1; ++id) {
        apply({.id = id}, 0);
    }

    EXPECT_EQ(find(0), "unknown");
    EXPECT_EQ(find(1, index_), "not applied");
}

}  // namespace
}  // namespace kvstore::replication
