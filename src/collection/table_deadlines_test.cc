#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "base/random.h"
#include "collection/table.h"
#include "collection/testing/stored.h"

namespace kvstore::collection {
namespace {

// Values and deadlines by name.
using ExpiringFields = std::map<Bytes, std::pair<Bytes, std::uint64_t>>;

struct ExpiringModel {
    [[nodiscard]] bool is_due(std::uint64_t deadline_ms) const {
        return deadline_ms != 0 && deadline_ms <= now_ms;
    }
    [[nodiscard]] bool has(const Bytes& name) const {
        return stored.contains(name) && !is_due(stored.at(name).second);
    }
    [[nodiscard]] ExpiringFields visible() const {
        ExpiringFields fields = stored;
        std::erase_if(fields, [this](const auto& field) { return is_due(field.second.second); });
        return fields;
    }
    // Nullopt: no field has a deadline.
    [[nodiscard]] std::optional<std::pair<std::uint64_t, Bytes>> earliest() const {
        std::optional<std::pair<std::uint64_t, Bytes>> first;
        for (const auto& [name, field] : stored) {
            if (field.second != 0 && (!first || field.second < first->first)) {
                first.emplace(field.second, name);
            }
        }
        return first;
    }

    ExpiringFields stored;
    std::uint64_t now_ms = 1;
};

void change_expiring_field(Table& table, ExpiringModel& model, Random& random) {
    const std::uint64_t number = random.below(80);
    const Bytes name = Bytes(number % 9 == 0 ? 60 : 0, 'n') + std::to_string(number);
    const std::uint64_t deadline_ms = random.chance(1, 4) ? 0 : model.now_ms + random.below(12);
    const bool was_there = model.has(name);
    ASSERT_EQ(table.find(name).has_value(), was_there);
    const std::uint64_t choice = random.below(10);
    if (choice < 5) {
        const Bytes value = std::to_string(random.below(3));
        ASSERT_EQ(table.put(name, value, deadline_ms), !was_there);
        model.stored[name] = {value, deadline_ms};
    } else if (choice < 7 && was_there) {
        table.set_deadline(name, deadline_ms);
        model.stored[name].second = deadline_ms;
    } else if (choice < 9) {
        ASSERT_EQ(table.erase(name), was_there);
        model.stored.erase(was_there ? name : Bytes());
    } else {
        const std::uint64_t count = std::min(model.stored.size() - table.size(), number % 4);
        ASSERT_EQ(table.erase_due(number % 4), count);
        for (std::uint64_t i = 0; i < count; ++i) {
            model.stored.erase(model.earliest().value().second);
        }
    }
}

void expect_visible_fields(Table& table, const ExpiringFields& expected) {
    ExpiringFields visited;
    std::vector<Bytes> order;
    table.visit([&](Element element) {
        const std::uint64_t deadline_ms = table.deadline_of(element.name);
        visited[order.emplace_back(element.name)] = {Bytes(element.value), deadline_ms};
        return true;
    });
    ASSERT_EQ(visited, expected);
    ASSERT_EQ(table.size(), expected.size());
    std::vector<Bytes> scanned;
    std::uint64_t cursor = 0;
    do {
        cursor =
            table.scan(cursor, 5, [&](Element element) { scanned.emplace_back(element.name); });
    } while (cursor != 0);
    ASSERT_EQ(scanned, order);
    for (std::size_t rank = 0; rank < order.size(); ++rank) {
        ASSERT_EQ(table.at(rank).name, order[rank]);
    }
}

testing::Stored<Table> table_with_deadlines(std::uint64_t count, NodeSizes sizes) {
    testing::Stored<Table> stored(sizes);
    stored.change([count](Table& table) {
        for (std::uint64_t i = 1; i <= count; ++i) {
            table.put(std::to_string(i), "value", i);
        }
    });
    return stored;
}

TEST(TableDeadlines, OnlyALaterOrRemovedDeadlineOfAVisibleFieldIsARenewal) {
    table_with_deadlines(9, {}).change([](Table& table) {
        table.hide_due(1);
        table.put("1", "was hidden");
        table.put("3", "same deadline", 3);
        table.set_deadline("5", 4);
        EXPECT_EQ(table.first_renewed_ms(), 0U);

        table.set_deadline("8", 20);
        table.put("7", "no deadline");
        table.set_deadline("9", 0);
        EXPECT_EQ(table.first_renewed_ms(), 7U);

        table.erase("2");
        EXPECT_EQ(table.first_renewed_ms(), 2U);
    });
}

TEST(TableDeadlines, AgreeWithAMapWhileTimePasses) {
    for (std::uint64_t seed = testing::first_seed(); seed < testing::first_seed() + 9; ++seed) {
        SCOPED_TRACE("KVSTORE_SEED=" + std::to_string(seed));
        Random random(seed);
        testing::Stored<Table> stored(seed % 3 == 0 ? NodeSizes{} : testing::kTinySizes, seed);
        ExpiringModel model;
        for (unsigned command = 0; command < 50; ++command) {
            model.now_ms += random.below(3);
            stored.change([&](Table& table) {
                table.hide_due(model.now_ms);
                for (std::uint64_t i = random.below(20); i > 0 && !HasFailure(); --i) {
                    change_expiring_field(table, model, random);
                    if (random.chance(1, 12)) {
                        expect_visible_fields(table, model.visible());
                    }
                }
            });
            ASSERT_FALSE(HasFailure());
            ASSERT_TRUE(stored.is_valid());
            ASSERT_EQ(length_of(stored.header), model.stored.size());
            ASSERT_EQ(next_deadline_of(stored.header),
                      model.earliest() ? model.earliest()->first : 0);
        }
    }
}

TEST(TableDeadlines, LeaveNoBytesBehind) {
    testing::Stored<Table> plain;
    plain.change([](Table& table) { table.put("1", "value"); });
    testing::Stored<Table> stored = table_with_deadlines(1, {});

    stored.change([](Table& table) { table.set_deadline("1", 0); });

    EXPECT_EQ(stored.header, plain.header);
}

TEST(TableDeadlines, CountingReadsOnePathAndOnlyIfSomethingIsDue) {
    testing::Stored<Table> stored = table_with_deadlines(3000, {});
    stored.pages.calls = {};
    Table table = stored.open();

    table.hide_due(0);
    EXPECT_EQ(stored.pages.calls.reads, 0U);
    table.hide_due(2000);

    EXPECT_EQ(table.size(), 1000U);
    EXPECT_LE(stored.pages.calls.reads, 3U);
}

TEST(TableDeadlines, ErasingADueOrAbsentElementWritesNothing) {
    testing::Stored<Table> stored = table_with_deadlines(100, testing::kTinySizes);
    stored.pages.calls = {};
    Table table = stored.open();
    table.hide_due(100);

    for (int i = 1; i <= 110; ++i) {
        EXPECT_FALSE(table.erase(std::to_string(i)));
    }

    EXPECT_TRUE(table.must_be_deleted());
    EXPECT_EQ(stored.pages.calls.writes + stored.pages.calls.erases, 0U);
}

TEST(TableDeadlines, AFailedReadOrDamageNeverGoesUnnoticed) {
    testing::Stored<Table> stored = table_with_deadlines(30, testing::kTinySizes);
    const auto use = [](Table& table) {
        table.hide_due(10);
        table.put("20", "other", 40);
        table.erase("25");
        table.erase_due(3);
        if (table.size() > 0) {
            static_cast<void>(table.at(table.size() - 1));
        }
        table.visit([](Element /*element*/) { return true; });
    };
    Random random(testing::first_seed());

    EXPECT_TRUE(stored.fails_whichever_read_fails(use));
    EXPECT_GT(stored.count_detected_damage(random, 200, use), 100U);
}

TEST(TableDeadlines, VerificationChecksTheEarliestDeadlineInTheHeader) {
    testing::Stored<Table> stored = table_with_deadlines(3, {});
    Header header = stored.decoded();
    const Bytes later = Bytes(7, '\0') + '\2';

    for (const ByteView fields : {ByteView(later), ByteView(), ByteView("short")}) {
        header.fields = fields;
        EXPECT_FALSE(verify(encode_header(header), stored.pages));
    }
}

}  // namespace
}  // namespace kvstore::collection
