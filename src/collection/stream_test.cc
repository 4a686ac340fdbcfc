#include "collection/stream.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "base/random.h"
#include "collection/consumer_group.h"
#include "collection/restored_header.h"
#include "collection/stream_transfer.h"
#include "collection/testing/stored.h"

namespace kvstore::collection {
namespace {

using StoredStream = testing::Stored<Stream>;
using StreamItems = std::vector<StreamItem>;

void add_entry(Stream& stream, StreamId id, ByteView value = "v") {
    stream.put(id, std::vector<ByteView>{"f", value});
}

std::uint64_t deliver_to(ConsumerGroup& group, const Bytes& consumer, std::uint64_t count) {
    group.put_consumer({.name = consumer});
    return group.deliver({.count_max = count, .consumer = consumer},
                         [](StreamId, StreamFields) { return true; });
}

// The ids are 1-0 to `count`-0. The first `pending_count` are pending in the group "g".
StoredStream stream_of(std::uint64_t count, std::uint64_t pending_count, NodeSizes sizes = {}) {
    StoredStream stored(sizes);
    stored.change([=](Stream& stream) {
        for (std::uint64_t ms = 1; ms <= count; ++ms) {
            add_entry(stream, {.ms = ms});
        }
        ConsumerGroup group = ConsumerGroup::create(stream, "g", {});
        deliver_to(group, "a", pending_count / 2);
        deliver_to(group, "b", pending_count - (pending_count / 2));
    });
    stored.pages.calls = {};
    return stored;
}

// Returns: the cursor.
Bytes scan_some(Stream& stream, const Bytes& cursor, std::size_t count, StreamItems& to) {
    return scan_items(stream,
                      cursor,
                      [&](StreamItem item) {
                          to.push_back(std::move(item));
                          return --count > 0;
                      })
        .value();
}

StreamItems items_of(Stream stream, std::size_t step = SIZE_MAX) {
    StreamItems items;
    Bytes cursor;
    do {
        cursor = scan_some(stream, cursor, step, items);
    } while (!cursor.empty());
    return items;
}

// ---- against a model ----

struct GroupModel {
    GroupPosition position;
    std::map<Bytes, Consumer> consumers;
    std::map<StreamId, PendingEntry> pending;
};

// Makes random calls on a stream and on maps, and compares their results.
class StreamModel {
public:
    explicit StreamModel(Random& random) : random_(random) {}

    // Of 10 changes, `growth` add something.
    void step(Stream& stream, unsigned growth) {
        grows_ = random_.chance(growth, 10);
        const Bytes name = random_name();
        std::optional<ConsumerGroup> group = ConsumerGroup::find(stream, name);
        ASSERT_EQ(group.has_value(), groups_.contains(name));
        if (random_.chance(1, 2)) {
            grows_ ? add(stream) : remove(stream);
            check_range(stream);
        } else if (!group) {
            groups_[name].position = {.last_delivered_id = random_id()};
            ConsumerGroup::create(stream, name, groups_[name].position);
        } else if (!grows_ && random_.chance(1, 25)) {
            group->destroy();
            groups_.erase(name);
        } else {
            grows_ ? deliver(*group, groups_[name]) : release(*group, groups_[name]);
            check_group(*group, groups_[name]);
        }
    }

    [[nodiscard]] StreamItems items() const {
        StreamItems all;
        for (const auto& [id, fields] : entries_) {
            all.push_back({.part = StreamEntry{.id = id, .fields = fields}});
        }
        all.push_back({.part = info_});
        for (const auto& [name, group] : groups_) {
            all.push_back({.group = name, .part = group.position});
            for (const auto& [its_name, consumer] : group.consumers) {
                all.push_back({.group = name, .part = consumer});
            }
            for (const auto& [id, entry] : group.pending) {
                all.push_back({.group = name, .part = entry});
            }
        }
        return all;
    }

private:
    // Some are prefixes of others, and some differ only beyond a separator.
    Bytes random_name() {
        return Bytes(random_.below(2) * 50, 'n') + Bytes(random_.below(3), '\xff');
    }
    // Mostly that of an entry.
    StreamId random_id() {
        if (entries_.empty() || random_.chance(1, 4)) {
            return {.ms = random_.below(info_.last_id.ms + 2), .sequence = random_.below(2)};
        }
        return std::next(entries_.begin(), std::ptrdiff_t(random_.below(entries_.size())))->first;
    }

    void add(Stream& stream) {
        const StreamId id = random_.chance(1, 2)
                                ? *info_.last_id.next()
                                : StreamId{.ms = info_.last_id.ms + random_.between(1, 200),
                                           .sequence = random_.chance(1, 8) ? UINT64_MAX : 0};
        std::vector<Bytes>& fields = entries_[id];
        fields.resize(2 * random_.between(1, 2), to_string(id));
        fields.back().resize(random_.chance(1, 20) ? 200 : random_.below(4));
        ASSERT_TRUE(stream.put(id, std::vector<ByteView>(fields.begin(), fields.end())));
        info_.last_id = id;
        ++info_.entries_added;
        added_.push_back(id);
    }

    void remove(Stream& stream) {
        if (const StreamId id = random_id(); random_.chance(1, 3)) {
            const bool is_there = entries_.erase(id) == 1;
            ASSERT_EQ(stream.erase(id), is_there);
            info_.max_deleted_id = std::max(info_.max_deleted_id, is_there ? id : StreamId());
            return;
        }
        const std::uint64_t count = testing::random_range(random_, entries_.size(), 5).count;
        stream.trim(count);
        entries_.erase(entries_.begin(), std::next(entries_.begin(), std::ptrdiff_t(count)));
    }

    void check_range(Stream& stream) {
        const StreamId first = random_id();
        const StreamId last = random_id();
        std::vector<StreamId> expected;
        for (auto at = entries_.lower_bound(first); at != entries_.end() && at->first <= last;
             ++at) {
            expected.insert(expected.begin(), at->first);
        }
        std::vector<StreamId> found;
        stream.visit(
            stream.range_of(first, last), Direction::kBackward, [&](StreamId id, StreamFields) {
                found.push_back(id);
                return true;
            });
        ASSERT_EQ(found, expected);
        ASSERT_EQ(stream.find(first).has_value(), entries_.contains(first));
    }

    void deliver(ConsumerGroup& group, GroupModel& model) {
        const Consumer consumer{.name = random_name(), .seen_at_ms = random_.next() >> 1U};
        ASSERT_EQ(group.put_consumer(consumer),
                  model.consumers.insert_or_assign(consumer.name, consumer).second);
        if (random_.chance(1, 4)) {
            const PendingEntry entry{
                .id = random_id(), .consumer = consumer.name, .delivery_count = 7};
            ASSERT_EQ(group.put_pending(entry),
                      model.pending.insert_or_assign(entry.id, entry).second);
            return;
        }
        const std::uint64_t wanted = random_.between(1, 12);
        std::uint64_t count = 0;
        for (auto at = entries_.upper_bound(model.position.last_delivered_id);
             at != entries_.end() && count < wanted;
             ++at, ++count) {
            model.position.last_delivered_id = at->first;
            model.pending[at->first] = {.id = at->first,
                                        .consumer = consumer.name,
                                        .delivered_at_ms = 5,
                                        .delivery_count = 1};
        }
        ASSERT_EQ(group.deliver({.count_max = wanted, .consumer = consumer.name, .now_ms = 5},
                                [](StreamId, StreamFields) { return true; }),
                  count);
        // It may be unknown, but never wrong.
        model.position.entries_read = group.position().entries_read;
        if (model.position.entries_read) {
            ASSERT_EQ(
                *model.position.entries_read,
                std::uint64_t(std::ranges::upper_bound(added_, model.position.last_delivered_id) -
                              added_.begin()));
        }
    }

    void release(ConsumerGroup& group, GroupModel& model) {
        if (const Bytes name = random_name(); random_.chance(1, 8)) {
            const std::uint64_t count = std::erase_if(
                model.pending, [&](const auto& one) { return one.second.consumer == name; });
            ASSERT_EQ(group.erase_consumer(name, [] { return true; }),
                      model.consumers.erase(name) == 1 ? std::optional(count) : std::nullopt);
        } else if (random_.chance(1, 8)) {
            group.set_position(model.position = {.last_delivered_id = random_id()});
        } else {
            const auto next = model.pending.lower_bound(random_id());
            const StreamId id = next != model.pending.end() ? next->first : random_id();
            ASSERT_EQ(group.erase_pending(id), model.pending.erase(id) == 1);
        }
    }

    void check_group(ConsumerGroup& group, const GroupModel& model) {
        const Bytes name = random_name();
        const StreamId from = random_id();
        const auto is_its = [&](const auto& one) {
            return one.second.consumer == name;
        };
        const auto next =
            std::find_if(model.pending.lower_bound(from), model.pending.end(), is_its);
        ASSERT_EQ(group.find_pending_from(from, name),
                  next != model.pending.end() ? std::optional(next->second) : std::nullopt);
        ASSERT_EQ(group.pending_count(name),
                  std::uint64_t(std::ranges::count_if(model.pending, is_its)));
        ASSERT_EQ(group.pending_count(), model.pending.size());
        ASSERT_EQ(group.consumer_count(), model.consumers.size());
        ASSERT_EQ(group.last_pending_id(),
                  model.pending.empty() ? StreamId() : model.pending.rbegin()->first);
        const auto unread = std::uint64_t(
            std::distance(entries_.upper_bound(model.position.last_delivered_id), entries_.end()));
        ASSERT_EQ(group.lag().value_or(unread), unread);
    }

    Random& random_;
    bool grows_ = false;
    std::map<StreamId, std::vector<Bytes>> entries_;
    std::vector<StreamId> added_;
    StreamInfo info_;
    std::map<Bytes, GroupModel> groups_;
};

TEST(Stream, AgreesWithMapsWhileItGrowsAndShrinks) {
    for (std::uint64_t seed = testing::first_seed(); seed < testing::first_seed() + 6; ++seed) {
        SCOPED_TRACE("KVSTORE_SEED=" + std::to_string(seed));
        Random random(seed);
        StoredStream stored({.page_max = random.between(1, seed % 2 == 0 ? 60 : 300)}, seed);
        StreamModel model(random);
        for (unsigned command = 0; command < 40; ++command) {
            stored.change([&](Stream& stream) {
                for (std::uint64_t i = random.below(30); i > 0 && !HasFailure(); --i) {
                    model.step(stream, command % 20 < 10 ? 9 : 1);
                }
            });
            ASSERT_FALSE(HasFailure());
            ASSERT_TRUE(stored.is_valid());
            ASSERT_EQ(items_of(stored.open(), random.between(1, 40)), model.items());
        }
    }
}

// ---- ids ----

TEST(StreamId, IsReadWithOrWithoutItsSequence) {
    EXPECT_EQ(parse_stream_id("5-01"), StreamId({.ms = 5, .sequence = 1}));
    EXPECT_EQ(parse_stream_id("5", 9), StreamId({.ms = 5, .sequence = 9}));
    EXPECT_EQ(parse_stream_id(to_string(kStreamIdMax)), kStreamIdMax);
    for (const char* text : {"", "-", "5-", "-5", "5--1", "5-1-1", "+5", "18446744073709551616"}) {
        EXPECT_EQ(parse_stream_id(text), std::nullopt) << text;
    }
}

TEST(StreamId, StepsAcrossMilliseconds) {
    const StreamId last{.ms = 1, .sequence = UINT64_MAX};

    EXPECT_EQ(last.next(), StreamId{.ms = 2});
    EXPECT_EQ(StreamId{.ms = 2}.previous(), last);
    EXPECT_EQ(kStreamIdMax.next(), std::nullopt);
    EXPECT_EQ(StreamId().previous(), std::nullopt);
}

// ---- costs ----

TEST(Stream, AppendsLeaveFullPages) {
    EXPECT_GE(stream_of(5000, 0).mean_fill(), 90U);
}

TEST(Stream, AnAppendToASmallStreamLogsNoOtherRoot) {
    StoredStream stored = stream_of(20, 20);
    const Bytes before = stored.header;

    stored.change([](Stream& stream) { add_entry(stream, {.ms = 21}); });

    EXPECT_LE(testing::changed_bytes(before, stored.header), 20U);
}

TEST(Stream, AReaderThatHasCaughtUpReadsNoPage) {
    StoredStream stored = stream_of(1000, 0);

    EXPECT_EQ(stored.open().range_after({.ms = 1000}).count, 0U);
    EXPECT_EQ(stored.pages.calls.reads, 0U);
}

TEST(Stream, ATrimOfNothingWritesNoPage) {
    StoredStream stored = stream_of(1099, 0);

    stored.change([](Stream& stream) {
        stream.trim(stream.round_to_blocks(99, {.entries_max = 100, .bytes_max = 4096}));
    });

    EXPECT_EQ(length_of(stored.header), 1099U);
    EXPECT_EQ(stored.pages.calls.writes + stored.pages.calls.erases, 0U);
}

TEST(Stream, BlocksAreCountedFromTheFirstEntryEverAndShrinkForLargeEntries) {
    StoredStream stored = stream_of(1000, 0);
    stored.change([](Stream& stream) { stream.trim(445); });
    const TrimBlock block{.entries_max = 100, .bytes_max = 4096};

    EXPECT_EQ(stored.open().round_to_blocks(111, block), 55U);
    EXPECT_EQ(stored.open().round_to_blocks(555, block), 555U);
    stored.change([](Stream& stream) { add_entry(stream, {.ms = 446}, Bytes(5000, 'v')); });
    EXPECT_EQ(stored.open().round_to_blocks(3, block), 3U);
}

// ---- groups ----

TEST(StreamGroup, KnowsItsLagAfterUnreadEntriesWereTrimmed) {
    StoredStream stored = stream_of(10, 2);
    stored.change([](Stream& stream) {
        ConsumerGroup group = ConsumerGroup::find(stream, "g").value();
        EXPECT_EQ(group.lag(), 8U);
        stream.trim(6);
        EXPECT_EQ(group.lag(), 4U);
        deliver_to(group, "a", 3);
        EXPECT_EQ(group.lag(), 1U);
        EXPECT_EQ(group.position().entries_read, 9U);
    });
}

// ---- as a whole ----

TEST(StreamTransfer, RestoresWhatAScanReturnsAndReportsRepeats) {
    StoredStream stored = stream_of(100, 60, testing::kTinySizes);
    stored.change([](Stream& stream) { stream.erase({.ms = 50}); });
    const StreamItems items = items_of(stored.open());
    StoredStream copy(testing::kTinySizes);

    for (const bool is_first : {true, false}) {
        copy.change([&](Stream& stream) {
            for (const StreamItem& item : items) {
                EXPECT_EQ(restore_item(stream, item).value(),
                          is_first || std::holds_alternative<StreamInfo>(item.part));
            }
        });
        EXPECT_EQ(items_of(copy.open()), items);
    }
    EXPECT_TRUE(copy.is_valid());
}

TEST(StreamTransfer, RejectsItemsThatDoNotSuitTheStream) {
    StoredStream stored = stream_of(3, 2);
    const StreamItems before = items_of(stored.open());
    const Bytes long_name(kStreamNameBytesMax + 1, 'n');
    const StreamItems items{
        {.part = StreamEntry{.fields = {"f", "v"}}},
        {.part = StreamEntry{.id = {.ms = 9}}},
        {.part = StreamEntry{.id = {.ms = 9}, .fields = {"f"}}},
        {.part = StreamInfo{.last_id = {.ms = 2}, .entries_added = 3}},
        {.part = StreamInfo{.last_id = {.ms = 3}, .entries_added = 2}},
        {.part = StreamInfo{.last_id = {.ms = 3}, .entries_added = UINT64_MAX}},
        {.group = "g", .part = GroupPosition{.entries_read = UINT64_MAX}},
        {.group = long_name, .part = GroupPosition{}},
        {.group = "none", .part = Consumer{}},
        {.group = "g", .part = Consumer{.name = long_name}},
        {.group = "g", .part = PendingEntry{.consumer = long_name}},
    };

    stored.change([&](Stream& stream) {
        for (const StreamItem& item : items) {
            EXPECT_FALSE(restore_item(stream, item).ok()) << &item - items.data();
        }
        EXPECT_FALSE(scan_items(stream, "x", [](const StreamItem&) { return true; }));
    });

    EXPECT_EQ(items_of(stored.open()), before);
}

TEST(StreamTransfer, AScanSkipsNothingWhenEarlierItemsAreRemoved) {
    StoredStream stored = stream_of(20, 20);
    const StreamItems expected = items_of(stored.open());
    StreamItems items;
    Bytes cursor;

    do {
        stored.change([&](Stream& stream) {
            cursor = scan_some(stream, cursor, 1, items);
            if (std::holds_alternative<StreamEntry>(items.back().part)) {
                stream.trim(1);
            } else if (const auto* const entry = std::get_if<PendingEntry>(&items.back().part)) {
                ConsumerGroup::find(stream, "g").value().erase_pending(entry->id);
            }
        });
    } while (!cursor.empty());

    EXPECT_EQ(items, expected);
}

TEST(Stream, CopyAndUndoKeepTheGroupsOfAnEmptyStream) {
    StoredStream stored = stream_of(50, 50, testing::kTinySizes);
    stored.change([](Stream& stream) { stream.trim(50); });
    StoredStream copy(testing::kTinySizes, 2);

    copy.header = copy_pages(stored.header, stored.pages, copy.pages).value();
    copy.header = restored_header(copy.header, id_of(copy.header)).value();

    EXPECT_FALSE(must_be_deleted(copy.header));
    EXPECT_EQ(items_of(copy.open()), items_of(stored.open()));
    EXPECT_TRUE(copy.is_valid());
}

// ---- failures ----

void use_stream(Stream& stream) {
    StreamItems items;
    scan_some(stream, {}, SIZE_MAX, items);
    if (std::optional<ConsumerGroup> group = ConsumerGroup::find(stream, "g")) {
        deliver_to(*group, "c", 5);
        group->put_pending({.id = {.ms = 3}, .consumer = "c"});
        group->erase_pending({.ms = 15});
        group->erase_consumer("a", [] { return true; });
        group->destroy();
    }
    add_entry(stream, {.ms = 1000});
    stream.erase({.ms = 25});
    stream.trim(stream.size() / 2);
}

TEST(Stream, FailsWhicheverReadFails) {
    EXPECT_TRUE(stream_of(30, 20, testing::kTinySizes).fails_whichever_read_fails(use_stream));
}

TEST(Stream, SurvivesDamagedPages) {
    Random random(testing::first_seed());

    // Damage to a field, a time or a count of deliveries leaves a valid stream.
    EXPECT_GT(stream_of(30, 20, testing::kTinySizes).count_detected_damage(random, 300, use_stream),
              150U);
}

}  // namespace
}  // namespace kvstore::collection
