#include "collection/sorted_set.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "base/random.h"
#include "collection/testing/stored.h"

namespace kvstore::collection {
namespace {

using StoredSet = testing::Stored<SortedSet>;
using Ranked = std::vector<std::pair<double, Bytes>>;
constexpr double kInfinity = std::numeric_limits<double>::infinity();

// Members "m0", "m1" and so on after `prefix`, with their number times `step` as the score.
StoredSet set_of(unsigned count, NodeSizes sizes = {}, double step = 1, const Bytes& prefix = {}) {
    StoredSet stored(sizes);
    stored.change([&](SortedSet& set) {
        for (unsigned i = 0; i < count; ++i) {
            set.put({.member = prefix + "m" + std::to_string(i), .score = i * step});
        }
    });
    stored.pages.calls = {};
    return stored;
}

Ranked visited_in(SortedSet& set, Range range, Direction direction = Direction::kForward) {
    Ranked visited;
    set.visit(range, direction, [&](Scored element) {
        visited.emplace_back(element.score, element.member);
        return true;
    });
    return visited;
}

std::multiset<Bytes> scanned_in(StoredSet& stored) {
    std::multiset<Bytes> members;
    std::uint64_t cursor = 0;
    do {
        cursor = stored.open().scan(cursor, 3, [&](Scored one) { members.emplace(one.member); });
    } while (cursor != 0);
    return members;
}

void expect_same_ranks(SortedSet& set, const Ranked& model, Random& random, double score) {
    const auto below = std::ranges::lower_bound(model, score, {}, &Ranked::value_type::first);
    const auto up_to = std::ranges::upper_bound(model, score, {}, &Ranked::value_type::first);
    ASSERT_EQ(set.count_up_to_score(score, Bound::kExclusive),
              std::uint64_t(below - model.begin()));
    ASSERT_EQ(set.count_up_to_score(score, Bound::kInclusive),
              std::uint64_t(up_to - model.begin()));

    const Range range = testing::random_range(random, model.size(), 20);
    const auto first = model.begin() + static_cast<std::ptrdiff_t>(range.first);
    Ranked expected(first, first + static_cast<std::ptrdiff_t>(range.count));
    ASSERT_EQ(visited_in(set, range), expected);
    std::ranges::reverse(expected);
    ASSERT_EQ(visited_in(set, range, Direction::kBackward), expected);
    if (range.count > 0) {
        ASSERT_EQ(set.rank_of({.member = first->second, .score = first->first}), range.first);
    }
}

// One random call on both. Of 10 changes, `put_share` store a score. Many members share a score and
// more bytes than a separator has.
void step_set(SortedSet& set, Ranked& model, Random& random, unsigned put_share) {
    const std::uint64_t number = random.below(150);
    const Bytes member =
        number == 0 ? Bytes()
                    : Bytes(number % 2 == 0 ? 0 : 36 + (number % 7), 'p') + std::to_string(number);
    const std::vector<double> scores{0, 0, 0, -kInfinity, kInfinity, (random.real() - 0.5) * 100};
    const double score = scores[random.below(scores.size())];
    const auto old = std::ranges::find(model, member, &Ranked::value_type::second);
    const bool is_there = old != model.end();
    ASSERT_EQ(set.find(member), is_there ? std::optional(old->first) : std::nullopt);

    if (random.chance(1, 5)) {
        expect_same_ranks(set, model, random, score);
    } else if (random.chance(1, 10)) {
        const Range range = testing::random_range(random, model.size(), put_share < 5 ? 40 : 3);
        set.erase(range);
        const auto first = model.begin() + static_cast<std::ptrdiff_t>(range.first);
        model.erase(first, first + static_cast<std::ptrdiff_t>(range.count));
    } else {
        model.erase(old, is_there ? old + 1 : old);
        if (random.chance(put_share, 10)) {
            ASSERT_EQ(set.put({.member = member, .score = score}), !is_there);
            model.emplace(std::ranges::lower_bound(model, std::pair(score, member)), score, member);
        } else {
            ASSERT_EQ(set.erase(member), is_there);
        }
    }
    ASSERT_EQ(set.size(), model.size());
}

TEST(SortedSet, AgreesWithASortedVectorWhileItGrowsAndShrinks) {
    for (std::uint64_t seed = testing::first_seed(); seed < testing::first_seed() + 16; ++seed) {
        SCOPED_TRACE("KVSTORE_SEED=" + std::to_string(seed));
        Random random(seed);
        StoredSet stored({}, seed);
        Ranked model;
        for (unsigned command = 0; command < 80; ++command) {
            if (command == 0 || (seed % 4 == 0 && random.chance(1, 10))) {
                stored.sizes = {.page_max = random.between(1, 240),
                                .root_leaf_max = random.below(400)};
            }
            stored.change([&](SortedSet& set) {
                for (std::uint64_t i = random.below(25); i > 0 && !HasFailure(); --i) {
                    step_set(set, model, random, command % 40 < 20 ? 9 : 1);
                }
            });
            ASSERT_FALSE(HasFailure());
            ASSERT_TRUE(stored.is_valid());
            ASSERT_EQ(scanned_in(stored).size(), model.size());
        }
    }
}

TEST(SortedSet, ASmallOneIsOneLeafAndANewHighScoreLogsAFewBytes) {
    StoredSet stored = set_of(100);
    const Bytes before = stored.header;

    stored.change([](SortedSet& set) { set.put({.member = "new", .score = 100}); });

    EXPECT_EQ(id_of(stored.header), 0U);
    EXPECT_EQ(stored.decoded().roots[1].size, 0U);
    EXPECT_LE(testing::changed_bytes(before, stored.header), 16U);
}

TEST(SortedSet, DropsItsIndexWithItsLastPage) {
    StoredSet stored = set_of(1000);

    stored.change([](SortedSet& set) { set.erase(Range{.first = 3, .count = 997}); });

    EXPECT_TRUE(stored.pages.nodes.empty());
    EXPECT_EQ(stored.decoded().roots[1].size, 0U);
    EXPECT_EQ(stored.open().find("m2"), 2);
}

TEST(SortedSet, TheIndexLeavesOutTheZerosAtTheEndOfAScore) {
    const auto page_bytes = [](double score) {
        StoredSet stored({.page_max = 1U << 16U, .root_leaf_max = 0});
        stored.change([score](SortedSet& set) {
            set.put({.member = Bytes(50'000, 'a'), .score = score});
            set.put({.member = Bytes(50'000, 'b'), .score = score});
        });
        EXPECT_EQ(stored.open().find(Bytes(50'000, 'a')), score);
        std::size_t bytes = 0;
        for (const auto& [key, node] : stored.pages.nodes) {
            bytes += node.size();
        }
        return bytes;
    };

    EXPECT_EQ(page_bytes(0.1) - page_bytes(999'999), 2U * 4);
    EXPECT_EQ(page_bytes(0.1) - page_bytes(0), 2U * 7);
}

TEST(SortedSet, StoresMinusZeroAsZero) {
    StoredSet stored;

    stored.change([](SortedSet& set) { set.put({.member = "a", .score = -0.0}); });

    EXPECT_FALSE(std::signbit(stored.open().find("a").value()));
}

TEST(SortedSet, MembersWithALongCommonPrefixKeepInnerNodesSmallAndLookupsShort) {
    const Bytes prefix(1000, 'p');
    StoredSet stored = set_of(1000, {}, /*step=*/0, prefix);
    const Bytes member = prefix + "m500";

    const std::uint64_t rank = stored.open().rank_of({.member = member, .score = 0});

    EXPECT_LT(stored.pages.calls.reads, 40U);
    EXPECT_EQ(stored.open().at(rank).member, member);
    EXPECT_EQ(stored.open().count_up_to_member(member, Bound::kExclusive), rank);
    EXPECT_EQ(stored.open().count_up_to_member(member, Bound::kInclusive), rank + 1);
    for (const auto& [key, node] : stored.pages.nodes) {
        EXPECT_TRUE(height_of(node) == 0 || node.size() < 2 * stored.sizes.page_max);
    }
}

TEST(SortedSet, TheIndexStoresOnlyTheBeginningOfAHugeMember) {
    const Bytes prefix(SortedSet::kIndexedBytesMax + 100, 'p');
    StoredSet stored = set_of(2, {}, /*step=*/0, prefix);

    const auto has_whole_member = [&](const auto& page) {
        return page.second.size() > prefix.size();
    };
    EXPECT_EQ(std::ranges::count_if(stored.pages.nodes, has_whole_member), 2);
    EXPECT_TRUE(scanned_in(stored) == std::multiset<Bytes>({prefix + "m0", prefix + "m1"}));
    EXPECT_TRUE(stored.open().find(prefix + "m1"));
    EXPECT_FALSE(stored.open().find(prefix + "m2"));
    EXPECT_TRUE(stored.is_valid());
}

TEST(SortedSet, AssignLeavesFullPagesAndWritesEachAboutOnce) {
    std::vector<Bytes> members(5000);
    std::vector<Scored> elements;
    for (Bytes& member : members) {
        member = std::to_string(elements.size());
        elements.push_back({.member = member, .score = static_cast<double>(elements.size() % 97)});
    }
    StoredSet stored;

    stored.change([&](SortedSet& set) { set.assign(elements, [] { return true; }); });

    EXPECT_LT(stored.pages.calls.writes, 3 * stored.pages.nodes.size());
    EXPECT_GE(stored.mean_fill(), 95U);
    EXPECT_EQ(stored.open().find("100"), 3);
    EXPECT_TRUE(stored.is_valid());

    SortedSet stopped({}, stored.pages);
    stopped.assign(elements, [] { return false; });
    EXPECT_TRUE(stopped.has_failed());
}

TEST(SortedSet, CopyHasBothTrees) {
    StoredSet source = set_of(200, testing::kTinySizes);
    StoredSet copy(testing::kTinySizes, 2);

    copy.header = copy_pages(source.header, source.pages, copy.pages).value();

    EXPECT_EQ(copy.pages.nodes.size(), source.pages.nodes.size());
    EXPECT_TRUE(copy.is_valid());
}

TEST(SortedSet, VerifyFindsAnIndexWithAnotherScore) {
    StoredSet stored = set_of(1000);
    const auto old_nodes = stored.pages.nodes;
    stored.change([](SortedSet& set) { set.put({.member = "m7", .score = 7.5}); });

    for (const auto& [key, node] : old_nodes) {
        if (stored.pages.nodes.at(key) != node) {
            StoredSet mixed = stored;
            mixed.pages.nodes[key] = node;
            EXPECT_FALSE(verify(mixed.header, mixed.pages));
        }
    }
}

void use_set(SortedSet& set) {
    visited_in(set, {.count = set.size()}, Direction::kBackward);
    set.scan(0, 10, [](Scored) {});
    static_cast<void>(set.count_up_to_member("m2", Bound::kInclusive));
    set.put({.member = "m3", .score = 25});
    set.put({.member = "new", .score = -1});
    set.erase("m20");
    set.erase(Range{.first = set.size() / 4, .count = set.size() / 2});
}

TEST(SortedSet, FailsWhicheverReadFails) {
    EXPECT_TRUE(set_of(30, testing::kTinySizes).fails_whichever_read_fails(use_set));
}

TEST(SortedSet, SurvivesDamagedPages) {
    Random random(testing::first_seed());

    EXPECT_GT(set_of(30, testing::kTinySizes).count_detected_damage(random, 300, use_set), 250U);
}

}  // namespace
}  // namespace kvstore::collection
