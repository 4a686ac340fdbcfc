#include "quorum/change.h"

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "base/random.h"

namespace kvstore::quorum {
namespace {

// One key on a single server.
struct PlainCounter {
    std::optional<std::int64_t> value;
    std::uint64_t end_ms = 0;

    Code take(const Change& change, std::uint64_t now_ms) {
        if (change.kind == ChangeKind::kDelete || (end_ms != 0 && end_ms <= now_ms)) {
            *this = {};
        }
        if (change.kind == ChangeKind::kAdd) {
            value = value.value_or(0) + change.delta;
        } else if (change.kind == ChangeKind::kPut) {
            *this = {.value = std::stoll(Bytes(change.value)), .end_ms = change.end_ms};
        } else if (change.kind == ChangeKind::kSetEnd) {
            if (!value || (end_ms == 0 && change.end_ms == 0)) {
                return value ? Code::kConflict : Code::kNotFound;
            }
            end_ms = change.end_ms;
        }
        return Code::kOk;
    }
};

struct CounterReplica {
    explicit CounterReplica(std::uint64_t id) : clock(NodeId(id), id), life(id) {}

    Changed take(const Change& change, std::uint64_t now_ms) {
        return apply(change,
                     {.stamp = clock.next(now_ms, row.highest()),
                      .now_ms = now_ms,
                      .life = life,
                      .may_be_behind = may_be_behind,
                      .missed_ms = missed_ms},
                     row);
    }

    StampClock clock;
    std::uint64_t life;
    bool may_be_behind = false;
    std::uint64_t missed_ms = 0;
    Row row;
};

Change random_change(Random& random, std::uint64_t now_ms) {
    return {
        .kind = random.chance(1, 2) ? ChangeKind::kAdd : static_cast<ChangeKind>(random.below(3)),
        .value = "100",
        .delta = static_cast<std::int64_t>(random.below(19)) - 9,
        .end_ms = random.chance(1, 3) ? 0 : now_ms + random.between(1, 12)};
}

// Each change reads two of three replicas and writes two, while old rows arrive again. Stamps run
// up to `lead_ms` ahead of the date, as they do after a restart.
void check_against_plain_counter(std::uint64_t seed, std::uint64_t lead_ms) {
    Random random(seed);
    std::array replicas{CounterReplica(1), CounterReplica(2), CounterReplica(3)};
    std::vector<Row> sent;
    PlainCounter model;
    for (std::uint64_t now_ms = 1000; now_ms < 1100; now_ms += random.below(4)) {
        const std::size_t at = random.below(3);
        CounterReplica& own = replicas[at];
        own.may_be_behind = random.chance(seed % 3, 2);
        own.missed_ms = seed % 2 == 0 ? now_ms : 0;
        own.life += random.chance(1, 10) ? 3U : 0U;
        own.clock.raise(Version(now_ms + random.below(lead_ms + 1), 0));
        merge(own.row, replicas[(at + random.between(1, 2)) % 3].row);
        const Change change = random_change(random, now_ms);
        const Changed changed = own.take(change, now_ms);
        merge(replicas[(at + random.between(1, 2)) % 3].row, sent.emplace_back(own.row));
        merge(own.row, sent[random.below(sent.size())]);

        ASSERT_EQ(changed.code, model.take(change, now_ms));
        const Shown shown = show(own.row, now_ms).value_or(Shown());
        ASSERT_EQ(shown.value, model.value ? std::to_string(*model.value) : "");
        ASSERT_EQ(shown.end_ms, model.end_ms);
        ASSERT_TRUE(change.kind != ChangeKind::kAdd || changed.sum == model.value);
        ASSERT_EQ(decode_row(encode_row(own.row)), own.row);
        const Row& earlier = sent[random.below(sent.size())];
        ASSERT_TRUE(covers(own.row, earlier, {}));
        ASSERT_EQ(covers(earlier, own.row, {}), earlier == own.row);
    }
}

TEST(QuorumChange, ChangesAtQuorumActAsOnOneServer) {
    for (std::uint64_t seed = 1; seed <= 300; ++seed) {
        ASSERT_NO_FATAL_FAILURE(check_against_plain_counter(seed, 0)) << "seed " << seed;
    }
}

TEST(QuorumChange, StampsAheadOfTheDateDoNotEndACounterEarly) {
    for (std::uint64_t seed = 1; seed <= 300; ++seed) {
        ASSERT_NO_FATAL_FAILURE(check_against_plain_counter(seed, 20)) << "seed " << seed;
    }
}

TEST(QuorumChange, ConcurrentAdditionsCountOnceAlsoAfterAnExpiry) {
    for (std::uint64_t seed = 1; seed <= 300; ++seed) {
        Random random(seed);
        std::array replicas{CounterReplica(1), CounterReplica(2), CounterReplica(3)};
        const std::uint64_t end_ms = random.between(1001, 1060);
        replicas[0].take({.value = "100", .end_ms = end_ms}, 999);
        replicas[1].row = replicas[2].row = replicas[0].row;
        std::vector<Row> sent;
        std::int64_t total = 100;
        for (std::uint64_t now_ms = 1000; now_ms <= 1040; ++now_ms) {
            CounterReplica& own = replicas[random.below(3)];
            own.may_be_behind = random.chance(seed % 3, 2);
            const std::int64_t delta = random_change(random, now_ms).delta;
            total = (now_ms == end_ms ? 0 : total) + delta;
            own.take({.kind = ChangeKind::kAdd, .delta = delta}, now_ms);
            sent.push_back(own.row);
            merge(own.row, sent[random.below(sent.size())]);
        }
        merge(replicas[0].row, replicas[1].row);
        merge(replicas[0].row, replicas[2].row);
        ASSERT_EQ(show(replicas[0].row, 1040).value().value, std::to_string(total))
            << "seed " << seed;
    }
}

TEST(QuorumChange, AnAdditionCarriesNoEndOverToAConcurrentPut) {
    CounterReplica adder(1);
    CounterReplica putter(2);
    adder.take({.value = "1", .end_ms = 1100}, 1000);
    adder.clock.raise(Version(1250, 0));
    adder.take({.kind = ChangeKind::kAdd, .delta = 1}, 1001);
    putter.take({.value = "50"}, 1001);

    merge(putter.row, adder.row);

    EXPECT_EQ(show(putter.row, 2000).value().value, "51");
}

TEST(QuorumChange, AnAdditionThatMissedALaterEndLosesNothingAndRowsStaySmall) {
    CounterReplica behind(1);
    behind.may_be_behind = true;
    behind.take({.kind = ChangeKind::kAdd, .delta = 5}, 900);
    for (std::uint64_t now_ms = 1000; now_ms < 2000; now_ms += 100) {
        behind.take({.kind = ChangeKind::kSetEnd, .end_ms = now_ms + 10}, now_ms);
        CounterReplica other(2);
        other.row = behind.row;
        other.take({.kind = ChangeKind::kSetEnd, .end_ms = now_ms % 200 == 0 ? 0U : 9000U},
                   now_ms + 5);

        EXPECT_EQ(behind.take({.kind = ChangeKind::kAdd, .delta = 5}, now_ms + 20).sum, 5);
        merge(other.row, behind.row);

        EXPECT_EQ(show(other.row, now_ms + 30).value().value, "10");
        EXPECT_EQ(behind.row.shares.size(), 2U);
    }
}

TEST(QuorumChange, ASessionDoesNotWaitForACounterFromBelowTheFloor) {
    CounterReplica own(1);
    own.take({.kind = ChangeKind::kAdd, .delta = 1}, 1000);

    EXPECT_FALSE(covers(Row(), own.row, {.gc_watermark_ms = 999}));
    EXPECT_TRUE(covers(Row(), own.row, {.gc_watermark_ms = 1000}));
    EXPECT_TRUE(covers(Row(), own.row, {.flush = own.row.highest()}));
}

TEST(QuorumChange, ARefusedAdditionLeavesTheRow) {
    for (const auto& [value, code] : {std::pair("text", Code::kInvalidArgument),
                                      std::pair("9223372036854775807", Code::kOutOfRange)}) {
        CounterReplica own(1);
        own.take({.value = value}, 1000);
        const Row before = own.row;

        EXPECT_EQ(own.take({.kind = ChangeKind::kAdd, .delta = 1}, 1001).code, code);
        EXPECT_EQ(own.row, before);
    }
}

TEST(QuorumChange, AReplicaThatIsCutOffAddsABoundedNumberOfShares) {
    CounterReplica own(1);
    own.may_be_behind = true;
    for (own.missed_ms = 1000; own.missed_ms < 1100; ++own.missed_ms) {
        own.take({.kind = ChangeKind::kAdd, .delta = 1}, own.missed_ms);
    }

    EXPECT_EQ(own.row.shares.size(), kSharesMax);
    EXPECT_EQ(show(own.row, 1100).value().value, "100");
}

TEST(QuorumChange, ConcurrentAdditionsDoNotWrapAround) {
    for (const auto& [delta, sum] : {std::pair(INT64_MAX, "18446744073709551614"),
                                     std::pair(-INT64_MAX, "-18446744073709551614")}) {
        CounterReplica one(1);
        CounterReplica two(2);
        one.take({.kind = ChangeKind::kAdd, .delta = delta}, 1000);
        two.take({.kind = ChangeKind::kAdd, .delta = delta}, 1000);
        merge(one.row, two.row);

        EXPECT_EQ(show(one.row, 1001).value().value, sum);
        EXPECT_EQ(one.take({.kind = ChangeKind::kAdd, .delta = 1}, 1001).code, Code::kOutOfRange);
        EXPECT_EQ(one.take({.kind = ChangeKind::kAdd, .delta = -delta}, 1002).sum, delta);
    }
}

TEST(QuorumChange, OneReplicaCanCountThroughTheWholeRange) {
    CounterReplica own(1);
    own.take({.value = "-9223372036854775807"}, 1000);
    own.take({.kind = ChangeKind::kAdd, .delta = INT64_MAX}, 1001);
    own.take({.kind = ChangeKind::kAdd, .delta = INT64_MAX}, 1002);

    EXPECT_EQ(show(own.row, 1003).value().value, "9223372036854775807");
}

TEST(QuorumChange, ASpanCountsFromTheDateAndNotFromTheStamp) {
    CounterReplica own(1);
    own.clock.raise(Version(9000, 0));
    own.take({.value = "v", .end_ms = 10, .is_span = true}, 1000);

    EXPECT_TRUE(show(own.row, 1009));
    EXPECT_FALSE(show(own.row, 1010));
}

}  // namespace
}  // namespace kvstore::quorum
