#include <algorithm>
#include <map>
#include <vector>

#include <gtest/gtest.h>

#include "base/random.h"
#include "txn/lock_table.h"
#include "txn/mark.h"
#include "txn/range_sum.h"
#include "txn/request_id.h"

namespace kvstore::txn {
namespace {

constexpr ByteView kLetters = "abcdefgh";

Claim random_claim(Random& random) {
    const auto letter = [&random] {
        return kLetters.substr(random.below(kLetters.size()), 1);
    };
    return {.key = random.chance(1, 10) ? ByteView() : letter(),
            .end = random.chance(1, 4) ? ByteView() : letter(),
            .is_range = random.chance(1, 4),
            .is_write = random.chance(1, 3)};
}

// By the definition: key by key.
bool conflict(const Claim& one, const Claim& other) {
    const auto has = [](const Claim& claim, ByteView key) {
        return claim.is_range ? key >= claim.key && (claim.end.empty() || key < claim.end)
                              : key == claim.key;
    };
    bool share = has(one, {}) && has(other, {});
    for (std::size_t i = 0; i < kLetters.size(); ++i) {
        share = share || (has(one, kLetters.substr(i, 1)) && has(other, kLetters.substr(i, 1)));
    }
    return share && (one.is_write || other.is_write);
}

TEST(LockTable, NamesTheHoldersThatTheDefinitionDoes) {
    Random random(7);
    LockTable table;
    std::map<Id, std::vector<Claim>> held;
    for (int step = 0; step < 20'000; ++step) {
        const Id id{.coordinator = 1, .number = random.below(6)};
        if (held.erase(id) == 0) {
            table.add(id, held[id] = {random_claim(random), random_claim(random)});
        } else {
            table.remove(id);
        }
        const std::vector<Claim> asked{random_claim(random)};
        std::vector<Id> expected;
        for (const auto& [holder, claims] : held) {
            if (conflict(claims[0], asked[0]) || conflict(claims[1], asked[0])) {
                expected.push_back(holder);
            }
        }

        ASSERT_EQ(table.find_in_the_way(asked), expected) << "step " << step;
        ASSERT_EQ(table.is_in_the_way(asked), !expected.empty());
    }
}

TEST(Rank, RisesWithTriesWhateverTheId) {
    EXPECT_GT((Rank{.seniority = 1, .id = {.coordinator = 1}}),
              (Rank{.seniority = 0, .id = {.coordinator = 9}}));
}

TEST(Mark, IsReadAsItWasWrittenAndNotWhenCutShort) {
    const Mark mark{.id = {.coordinator = 3, .number = 4},
                    .parts = {{.shard = ShardId(5), .before = Revision(300), .changes = true},
                              {.shard = ShardId(6), .before = Revision(), .is_prepared = true}}};
    const Bytes bytes = encode_mark(mark);

    EXPECT_EQ(decode_mark(bytes), mark);
    EXPECT_EQ(decode_mark(bytes.substr(0, bytes.size() - 1)), std::nullopt);
    EXPECT_EQ(decode_mark({}), std::nullopt);
}

TEST(RangeSum, TellsKeysAndRevisionsApart) {
    const auto sum_of = [](ByteView key, std::uint64_t revision) {
        RangeSum sum;
        sum.add(key, Revision(revision));
        return sum.value();
    };
    EXPECT_NE(sum_of("a", 1), sum_of("a", 2));
    EXPECT_NE(sum_of("a", 1), sum_of("b", 1));
    EXPECT_NE(RangeSum().value(), 0U);
}

TEST(RequestId, HasTheTimeOfAUuidOfVersion7InAnyCaseAndInQuotes) {
    const RequestId id = *RequestId::parse("017f22e2-79b0-7cc3-98c4-dc0c0c07398f");

    EXPECT_EQ(id.time_ms(), 0x017f22e279b0U);
    EXPECT_EQ(*RequestId::parse("\"017F22E2-79B0-7CC3-98C4-DC0C0C07398F\""), id);
}

TEST(RequestId, HasNoTimeWhereItIsOtherText) {
    for (const char* text :
         {"order-17", "017f22e2-79b0-4cc3-98c4-dc0c0c07398f", "017f22e279b07cc398c4dc0c0c07398f"}) {
        EXPECT_TRUE(RequestId::parse(text)->is_set());
        EXPECT_EQ(RequestId::parse(text)->time_ms(), 0U) << text;
    }
    EXPECT_FALSE(RequestId::parse("").ok());
    EXPECT_FALSE(RequestId::parse(Bytes(256, 'x')).ok());
}

}  // namespace
}  // namespace kvstore::txn
