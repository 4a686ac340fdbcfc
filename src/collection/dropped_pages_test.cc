// Trims that drop subtrees, and the count of a collection's bytes.
#include <map>
#include <set>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "base/random.h"
#include "collection/consumer_group.h"
#include "collection/list.h"
#include "collection/restored_header.h"
#include "collection/sorted_set.h"
#include "collection/stream.h"
#include "collection/testing/stored.h"

namespace kvstore::collection {
namespace {

using testing::kTinySizes;
using testing::Stored;

void append_numbers(Stored<List>& stored, std::uint64_t count, std::size_t bytes = 0) {
    stored.change([=](List& list) {
        for (std::uint64_t i = 0; i < count; ++i) {
            list.insert(list.size(), std::to_string(i) + Bytes(bytes, '.'));
        }
    });
}

void add_members(Stored<SortedSet>& stored, unsigned first, unsigned count) {
    stored.change([=](SortedSet& set) {
        for (unsigned i = first; i < first + count; ++i) {
            set.put({.member = "m" + std::to_string(i), .score = static_cast<double>(i)});
        }
    });
}

template <typename Structure>
std::uint64_t stored_bytes(const Stored<Structure>& stored) {
    std::uint64_t bytes = stored.header.size();
    for (const auto& [key, node] : stored.pages.nodes) {
        bytes += node.size();
    }
    return bytes;
}

// Returns: the calls of its pages.
template <typename Structure, typename Change>
std::uint64_t cost_of(Stored<Structure>& stored, Change change) {
    stored.pages.calls = {};
    stored.change(change);
    const auto calls = stored.pages.calls;
    return calls.reads + calls.writes + calls.erases;
}

TEST(DroppedPages, TheCostOfATrimDoesNotFollowItsRange) {
    constexpr std::uint64_t kCount = 20'000;
    Stored<List> full({.page_max = 64, .erase_work_max = 8});
    append_numbers(full, kCount, 100);

    for (const Range range : {Range{.first = 0, .count = kCount - 7},
                              Range{.first = 7, .count = kCount - 7},
                              Range{.first = 333, .count = kCount - 999}}) {
        Stored<List> stored = full;

        EXPECT_LT(cost_of(stored, [&](List& list) { list.erase(range); }), 150U);
        EXPECT_EQ(stored.open().size(), kCount - range.count);
        EXPECT_TRUE(stored.is_valid());
    }
}

TEST(DroppedPages, AreDeletedInBoundedStepsThatChangeNoState) {
    Stored<SortedSet> stored({.page_max = 64, .root_leaf_max = 64, .erase_work_max = 64});
    add_members(stored, 0, 2000);
    const std::size_t page_count = stored.pages.nodes.size();

    EXPECT_LT(cost_of(stored, [](SortedSet& set) { set.erase({.first = 100, .count = 1800}); }),
              500U);
    const Bytes trimmed = stored.header;
    ASSERT_TRUE(has_dropped_pages(trimmed));
    EXPECT_EQ(header_of_level_3(trimmed), std::nullopt);
    while (has_dropped_pages(stored.header)) {
        stored.pages.calls = {};
        stored.delete_dropped_pages(1);
        ASSERT_LT(stored.pages.calls.writes + stored.pages.calls.erases, 250U);
    }

    EXPECT_TRUE(stored.is_valid());
    EXPECT_LT(stored.pages.nodes.size(), page_count / 4);
    EXPECT_TRUE(events_of(stored.header).empty());
    EXPECT_TRUE(is_same_state(trimmed, stored.header));
    add_members(stored, 100, 1);
    EXPECT_FALSE(is_same_state(trimmed, stored.header));
}

TEST(DroppedPages, LargeElementsCountByTheirBytes) {
    Stored<List> stored;
    append_numbers(stored, 100, 100'000);

    EXPECT_LT(cost_of(stored, [](List& list) { list.erase({.count = 99}); }), 60U);
    EXPECT_GE(stored.delete_dropped_pages(), 3U);
    EXPECT_TRUE(stored.is_valid());
}

TEST(DroppedPages, DoNotPileUpUnderWritesAlone) {
    Stored<List> list(kTinySizes);
    Stored<SortedSet> set(kTinySizes);
    std::size_t first_count = 0;
    for (unsigned round = 0; round < 12; ++round) {
        append_numbers(list, 300);
        add_members(set, round * 300, 300);
        const std::size_t count = list.pages.nodes.size() + set.pages.nodes.size();
        first_count = round == 0 ? count : first_count;
        ASSERT_LT(count, 2 * first_count);
        list.change([](List& one) { one.erase({.count = one.size() - 30}); });
        set.change([](SortedSet& one) { one.erase({.count = one.size() - 30}); });
        ASSERT_TRUE(has_dropped_pages(list.header) && has_dropped_pages(set.header));
    }
}

TEST(DroppedPages, ASortedSetThatKeepsLittleGetsANewIndex) {
    Stored<SortedSet> stored({.page_max = 128, .root_leaf_max = 128, .erase_work_max = 64});
    add_members(stored, 0, 3000);

    stored.change([](SortedSet& set) { set.erase({.count = 2950}); });

    EXPECT_EQ(stored.decoded().roots[1].size, 50U);
    EXPECT_EQ(stored.open().find("m2999"), 2999);
    EXPECT_TRUE(stored.is_valid());
}

TEST(DroppedPages, AGroupOrItsOnlyConsumerGoesAtAnySize) {
    Stored<Stream> full({.page_max = 64, .erase_work_max = 8});
    full.change([](Stream& stream) {
        for (std::uint64_t ms = 1; ms <= 3000; ++ms) {
            stream.put({.ms = ms}, std::to_array<ByteView>({"f", "v"}));
        }
        ConsumerGroup group = ConsumerGroup::create(stream, "g", {});
        group.put_consumer({.name = "c"});
        group.deliver({.count_max = 3000, .consumer = "c"},
                      [](StreamId /*id*/, StreamFields /*fields*/) { return true; });
    });
    Stored<Stream> other = full;

    EXPECT_LT(cost_of(full, [](Stream& stream) { ConsumerGroup::find(stream, "g")->destroy(); }),
              150U);
    EXPECT_LT(cost_of(other,
                      [](Stream& stream) {
                          auto group = ConsumerGroup::find(stream, "g");
                          EXPECT_EQ(group->erase_consumer("c", [] { return true; }), 3000U);
                      }),
              150U);

    EXPECT_TRUE(full.is_valid() && other.is_valid());
    full.delete_dropped_pages();
    EXPECT_TRUE(full.is_valid());
}

TEST(DroppedPages, ListsAgreeWithAVector) {
    for (std::uint64_t seed = testing::first_seed(); seed < testing::first_seed() + 12; ++seed) {
        SCOPED_TRACE("KVSTORE_SEED=" + std::to_string(seed));
        Random random(seed);
        Stored<List> stored({.page_max = random.between(1, 40), .erase_work_max = seed % 4}, seed);
        std::vector<Bytes> model;
        for (unsigned command = 0; command < 30; ++command) {
            stored.change([&](List& list) {
                for (std::uint64_t left = random.below(2) * random.below(200); left > 0; --left) {
                    const auto rank = static_cast<std::ptrdiff_t>(random.below(model.size() + 1));
                    const auto added = model.emplace(model.begin() + rank, std::to_string(left));
                    list.insert(static_cast<std::uint64_t>(rank), *added);
                }
                const Range range = testing::random_range(random, model.size(), 100);
                list.erase(range);
                const auto first = model.begin() + static_cast<std::ptrdiff_t>(range.first);
                model.erase(first, first + static_cast<std::ptrdiff_t>(range.count));
            });
            stored.delete_dropped_pages(static_cast<unsigned>(random.below(3)));
            ASSERT_TRUE(stored.is_valid());
            std::vector<Bytes> found;
            stored.open().visit({.count = model.size()}, Direction::kForward, [&](ByteView one) {
                return !found.emplace_back(one).empty();
            });
            ASSERT_EQ(found, model);
        }
    }
}

using Scores = std::map<Bytes, double>;
constexpr unsigned kMemberCount = 200;

// Few scores, so that members often come back with the one that a dropped leaf has.
void change_randomly(SortedSet& set, Scores& model, Random& random) {
    for (std::uint64_t left = random.below(2) * random.below(150); left > 0; --left) {
        const Bytes member = std::to_string(random.below(kMemberCount));
        const auto score = static_cast<double>(random.below(3));
        if (random.chance(1, 8)) {
            ASSERT_EQ(set.erase(member), model.erase(member) == 1);
        } else {
            ASSERT_EQ(set.put({.member = member, .score = score}),
                      model.insert_or_assign(member, score).second);
        }
    }
    const Range range = testing::random_range(random, model.size(), 80);
    set.visit(range, Direction::kForward, [&model](Scored element) {
        return model.erase(Bytes(element.member)) == 1;
    });
    set.erase(range);
}

TEST(DroppedPages, SortedSetsShowNoMemberOfADroppedLeaf) {
    unsigned stale_count = 0;
    for (std::uint64_t seed = testing::first_seed(); seed < testing::first_seed() + 10; ++seed) {
        SCOPED_TRACE("KVSTORE_SEED=" + std::to_string(seed));
        Random random(seed);
        Stored<SortedSet> stored(kTinySizes, seed);
        Scores model;
        for (unsigned command = 0; command < 25; ++command) {
            stored.change([&](SortedSet& set) { change_randomly(set, model, random); });
            stored.delete_dropped_pages(static_cast<unsigned>(random.below(3)));
            ASSERT_TRUE(stored.is_valid());
            stale_count += stored.decoded().roots[1].size > model.size() ? 1U : 0U;

            SortedSet set = stored.open();
            Scores found;
            for (unsigned i = 0; i < kMemberCount; ++i) {
                if (const std::optional<double> score = set.find(std::to_string(i))) {
                    found[std::to_string(i)] = *score;
                }
            }
            Scores scanned;
            set.scan(0, SIZE_MAX, [&](Scored one) { scanned[Bytes(one.member)] = one.score; });
            ASSERT_EQ(found, model);
            ASSERT_EQ(scanned, model);
        }
        stored.delete_dropped_pages();
        ASSERT_TRUE(stored.is_valid());
    }
    EXPECT_GT(stale_count, 50U);
}

TEST(DroppedPages, ACopyLeavesThemOutUnlessItsIndexNeedsThem) {
    Stored<List> stored(kTinySizes);
    append_numbers(stored, 1000, 100);
    stored.change([](List& list) { list.erase({.first = 50, .count = 950}); });
    ASSERT_TRUE(has_dropped_pages(stored.header));

    Stored<List> copy(kTinySizes, 2);
    copy.header = copy_pages(stored.header, stored.pages, copy.pages).value();

    EXPECT_FALSE(has_dropped_pages(copy.header));
    EXPECT_TRUE(copy.is_valid());
    EXPECT_EQ(copy.open().size(), 50U);
    EXPECT_LT(copy.pages.nodes.size(), stored.pages.nodes.size() / 5);
}

TEST(DroppedPages, ACopyHasThemAndAMissingOneIsFound) {
    Stored<SortedSet> stored(kTinySizes);
    add_members(stored, 0, 60);
    EXPECT_TRUE(stored.fails_whichever_read_fails(
        [](SortedSet& set) { set.erase({.first = 10, .count = 40}); }));
    stored.change([](SortedSet& set) { set.erase({.first = 10, .count = 40}); });

    Stored<SortedSet> copy(kTinySizes, 2);
    copy.header = copy_pages(stored.header, stored.pages, copy.pages).value();

    EXPECT_TRUE(has_dropped_pages(copy.header));
    EXPECT_TRUE(copy.is_valid());
    for (const auto& [key, node] : stored.pages.nodes) {
        Stored<SortedSet> damaged = stored;
        damaged.pages.nodes.erase(key);
        EXPECT_EQ(verify(damaged.header, damaged.pages), std::nullopt);
    }
}

TEST(DroppedPages, HaveTheDocumentedBytes) {
    const DroppedList list{.next = 7,
                           .trees = {{.page = 300, .height = 1, .is_indexed = true}, {.page = 9}}};
    const ByteView bytes("\xff\x07\x81\xac\x02\x00\x09", 7);

    EXPECT_EQ(encode_dropped_list(list), bytes);
    EXPECT_EQ(encode_dropped_list(decode_dropped_list(bytes, 301).value()), bytes);
    EXPECT_FALSE(decode_dropped_list(bytes, 7));
    EXPECT_FALSE(decode_dropped_list(bytes.substr(0, 6), 301));
}

TEST(DroppedPages, NeedLevel4) {
    Stored<List> stored(kTinySizes);
    stored.pages.is_of_level_4 = false;
    append_numbers(stored, 500);

    stored.change([](List& list) { list.erase({.count = 400}); });

    EXPECT_EQ(stored.header.front(), '\x82');
    EXPECT_EQ(size_of(stored.header), std::nullopt);
    EXPECT_TRUE(stored.is_valid());
}

TEST(CollectionSize, TheHeaderCountsAllBytes) {
    Stored<List> stored;
    append_numbers(stored, 1000, 500);
    const std::uint64_t full = stored_bytes(stored);

    EXPECT_EQ(size_of(stored.header), full);
    EXPECT_EQ(header_of_level_3(stored.header).value().front(), '\x82');
    stored.change([](List& list) { list.erase({.first = 10, .count = 900}); });
    EXPECT_EQ(size_of(stored.header), stored_bytes(stored));

    Header wrong = stored.decoded();
    ++wrong.paging.bytes;
    EXPECT_EQ(verify(encode_header(wrong), stored.pages), std::nullopt);
}

TEST(CollectionSize, ThatOfAnOlderCollectionIsMeasuredFromASample) {
    for (const unsigned large_share : {0U, 1U, 10U, 100U}) {
        Random random(large_share);
        Stored<List> stored;
        stored.pages.is_of_level_4 = false;
        stored.change([&](List& list) {
            for (unsigned i = 0; i < 10'000; ++i) {
                list.insert(i, Bytes(random.chance(large_share, 100) ? 5000 : 100, 'v'));
            }
        });
        const std::uint64_t bytes = stored_bytes(stored);
        stored.pages.calls = {};

        const std::uint64_t sampled =
            measure(stored.header, stored.pages, Precision::kSample).value();

        EXPECT_LT(stored.pages.calls.reads, 700U);
        EXPECT_GT(sampled, bytes * 3 / 4);
        EXPECT_LT(sampled, bytes * 5 / 4);
        EXPECT_EQ(measure(stored.header, stored.pages, Precision::kExact), bytes);
    }
}

}  // namespace
}  // namespace kvstore::collection
