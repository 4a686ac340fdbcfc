#include "collection/list.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "base/random.h"
#include "collection/table.h"
#include "collection/testing/stored.h"

namespace kvstore::collection {
namespace {

using StoredList = testing::Stored<List>;

StoredList list_of(std::uint64_t count, NodeSizes sizes = {}) {
    StoredList stored(sizes);
    stored.change([count](List& list) {
        for (std::uint64_t i = 0; i < count; ++i) {
            list.insert(i, "job:" + std::to_string(i));
        }
    });
    stored.pages.calls = {};
    return stored;
}

// One random call on both. Of 10 changes, `insert_share` add an element.
void step_list(List& list, std::vector<Bytes>& model, Random& random, unsigned insert_share) {
    const auto place = [&model](std::uint64_t rank) {
        return model.begin() + static_cast<std::ptrdiff_t>(rank);
    };
    Bytes element = std::to_string(random.below(1000));
    element.resize(random.chance(1, 20) ? random.below(200) : element.size());
    const Range range = testing::random_range(random, model.size(), random.chance(1, 8) ? 60 : 2);
    if (random.chance(insert_share, 10)) {
        const std::uint64_t rank = range.first + (range.first == 0 ? 0 : range.count);
        list.insert(rank, element);
        model.insert(place(rank), element);
    } else if (range.count > 0 && random.chance(1, 4)) {
        ASSERT_EQ(list.at(range.first), model[range.first]);
        list.replace(range.first, element);
        model[range.first] = element;
    } else if (random.chance(1, 2)) {
        const auto direction = random.chance(1, 2) ? Direction::kForward : Direction::kBackward;
        std::vector<Bytes> visited;
        list.visit(range, direction, [&](ByteView one) {
            visited.emplace(direction == Direction::kForward ? visited.end() : visited.begin(),
                            one);
            return true;
        });
        ASSERT_EQ(visited, std::vector(place(range.first), place(range.first + range.count)));
    } else if (insert_share < 5 || range.count < 5) {
        list.erase(range);
        model.erase(place(range.first), place(range.first + range.count));
    }
    ASSERT_EQ(list.size(), model.size());
}

TEST(List, AgreesWithAVectorWhileItGrowsAndShrinks) {
    for (std::uint64_t seed = testing::first_seed(); seed < testing::first_seed() + 24; ++seed) {
        SCOPED_TRACE("KVSTORE_SEED=" + std::to_string(seed));
        Random random(seed);
        StoredList stored({}, seed);
        std::vector<Bytes> model;
        for (unsigned command = 0; command < 100; ++command) {
            if (command == 0 || (seed % 4 == 0 && random.chance(1, 10))) {
                stored.sizes.page_max = random.between(1, 80);
            }
            stored.change([&](List& list) {
                for (std::uint64_t i = random.below(25); i > 0 && !HasFailure(); --i) {
                    step_list(list, model, random, command % 50 < 25 ? 8 : 1);
                }
            });
            ASSERT_FALSE(HasFailure());
            ASSERT_TRUE(stored.is_valid());
        }
    }
}

TEST(List, PushesAtEitherEndLeaveFullPages) {
    for (const bool is_front : {false, true}) {
        StoredList stored({.page_max = 128});
        for (int i = 0; i < 3000; ++i) {
            stored.change([&](List& list) { list.insert(is_front ? 0 : list.size(), "job:1"); });
        }

        EXPECT_GE(height_of(stored.decoded().roots[0].node), 2U);
        EXPECT_GE(stored.mean_fill(), 185U);  // a leaf has twice the page size
        EXPECT_TRUE(stored.is_valid());
    }
}

TEST(List, PushAndPopUseOnePathAndAtMostOneLeaf) {
    StoredList stored = list_of(1000);
    ASSERT_EQ(height_of(stored.decoded().roots[0].node), 1U);

    for (int i = 0; i < 400; ++i) {
        stored.pages.calls = {};
        stored.change([i](List& list) {
            i % 2 == 0 ? list.insert(0, "job") : list.erase({.first = list.size() - 1, .count = 1});
        });

        ASSERT_LE(stored.pages.calls.reads, 1U);
        ASSERT_EQ(stored.pages.calls.writes + stored.pages.calls.erases, 1U);
    }
}

TEST(List, ChangesAtTheBackOfASmallListLogAFewBytes) {
    StoredList stored = list_of(50);
    const Bytes before = stored.header;

    stored.change([](List& list) { list.insert(list.size(), "job"); });

    EXPECT_EQ(id_of(stored.header), 0U);
    EXPECT_LE(testing::changed_bytes(before, stored.header), 8U);
    EXPECT_LE(testing::changed_bytes(stored.header, before), 1U);
}

TEST(List, EraseOfALargeRangeDoesNotReadItsLeaves) {
    StoredList stored = list_of(20'000, {.erase_work_max = 16});
    const std::size_t pages_before = stored.pages.nodes.size();

    stored.change([](List& list) { list.erase({.first = 70, .count = 19'800}); });

    EXPECT_LT(stored.pages.calls.reads, pages_before / 2);
    EXPECT_LT(stored.pages.calls.writes, pages_before / 10);
    stored.delete_dropped_pages();
    EXPECT_LE(stored.pages.nodes.size(), 6U);
    EXPECT_EQ(stored.open().at(70), "job:19870");
    EXPECT_TRUE(stored.is_valid());
}

TEST(List, EraseOfNothingTouchesNoPage) {
    StoredList stored = list_of(1000);

    stored.change([](List& list) { list.erase({.first = 500, .count = 0}); });

    EXPECT_EQ(stored.pages.calls.reads + stored.pages.calls.writes + stored.pages.calls.erases, 0U);
}

TEST(List, AbandonedPagesAreNotTouched) {
    StoredList stored = list_of(1000);

    stored.change([](List& list) { list.abandon_pages(); });

    EXPECT_TRUE(must_be_deleted(stored.header));
    EXPECT_EQ(id_of(stored.header), 0U);
    EXPECT_EQ(stored.pages.calls.reads + stored.pages.calls.writes + stored.pages.calls.erases, 0U);
}

TEST(List, FailsOnTheHeaderOfAnotherType) {
    StoredList stored = list_of(3);

    EXPECT_TRUE(Table(stored.header, stored.pages).has_failed());
}

void use_list(List& list) {
    for (const Direction direction : {Direction::kForward, Direction::kBackward}) {
        list.visit({.count = list.size()}, direction, [](ByteView) { return true; });
    }
    list.insert(0, "front");
    list.insert(list.size(), "back");
    list.replace(list.size() / 2, Bytes(40, 'x'));
    list.erase({.first = list.size() / 4, .count = list.size() / 2});
}

TEST(List, FailsWhicheverReadFails) {
    EXPECT_TRUE(list_of(80, testing::kTinySizes).fails_whichever_read_fails(use_list));
}

TEST(List, SurvivesDamagedPages) {
    Random random(testing::first_seed());

    // Damage to an element's own bytes leaves a valid list.
    EXPECT_GT(list_of(80, testing::kTinySizes).count_detected_damage(random, 300, use_list), 50U);
}

}  // namespace
}  // namespace kvstore::collection
