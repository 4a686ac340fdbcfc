// Linked ranges on one shard: what they refuse, the stamps of local writes, and merges.
#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "base/fields.h"
#include "base/random.h"
#include "mvcc/link/link_stamp.h"
#include "mvcc/page_key.h"
#include "mvcc/programs/edit.h"
#include "mvcc/testing/shard_fixture.h"

namespace kvstore::mvcc {
namespace {

using enum OperationKind;

struct RemoteWrite {
    Bytes key;
    std::optional<Bytes> value;
    LinkStamp stamp;
};

RemoteWrite write_of(const std::string& site, std::uint64_t time_ms, std::optional<Bytes> value) {
    const bool is_deleted = !value;
    return {.key = "both:k",
            .value = std::move(value),
            .stamp = {.id = {.time = Version(time_ms, 0).raw(), .site = site},
                      .is_deleted = is_deleted,
                      .via = site}};
}

// The site "here", with a two-way range, a copy, and a range that it only sends.
class LinkedShard : public testing::ShardFixture {
public:
    LinkedShard() {
        run_one({.kind = kRaiseLevel, .delta = 3});
        set_rules(1,
                  {{.from = "both:", .to = "both;", .is_two_way = true},
                   {.from = "copy:", .to = "copy;", .source = "hub"},
                   {.from = "sent:", .to = "sent;"}});
    }

    void set_rules(std::uint64_t version, std::vector<LinkedRange> ranges) {
        const Bytes rules = encode_fields(
            LinkRules{.version = version, .site = "here", .ranges = std::move(ranges)});
        run_one({.kind = kSetOption, .key = kLinksOption, .argument = rules});
    }
    testing::Outcome::Told merge(const RemoteWrite& write, std::uint64_t expires_at_ms = 0) {
        const Bytes stamp = encode_fields(write.stamp);
        const Bytes bytes = write.value.value_or("");
        return run_one(merge_operation(
            {.key = write.key, .stamp = stamp, .value = bytes, .expires_at_ms = expires_at_ms}));
    }
    auto hidden_rows(ByteView key, collection::PageAddress page) {
        Bytes row;
        make_page_key(key, page, row);
        return scan({.from = row, .to = row + '\0', .shows_pages = true})->rows;
    }
    template <typename Row>
    std::optional<Row> hidden(ByteView key, collection::PageAddress page) {
        const auto rows = hidden_rows(key, page);
        return rows.empty() ? std::nullopt
                            : std::optional(*decode_fields<Row>(rows[0].value, "a row"));
    }
    StoredStamp stored_stamp(ByteView key = "both:k") {
        const auto rows = hidden_rows(key, kStampPage);
        return decode_stamp(rows.at(0).value, rows.at(0).record.mod_revision).value();
    }
    LinkStamp stamp(ByteView key = "both:k") { return stored_stamp(key).stamp; }
    std::optional<LinkConflict> conflict() { return hidden<LinkConflict>("both:k", kConflictPage); }
    Code refusal_of(const Operation& operation) { return run(operation).refusal.code(); }
};

TEST(LinkRules, APartOfOverlappingRangesHasTheRestrictionsOfAll) {
    const std::vector<LinkedRange> combined =
        LinkRules::combine({{.from = "", .to = "m"},
                            {.from = "b", .to = "c", .source = "hub"},
                            {.from = "x", .to = "", .is_two_way = true}});

    EXPECT_EQ(combined,
              (std::vector<LinkedRange>{{.from = "", .to = "b"},
                                        {.from = "b", .to = "c", .source = "hub"},
                                        {.from = "c", .to = "m"},
                                        {.from = "x", .to = "", .is_two_way = true}}));
}

TEST(LinkedRange, ACopyRefusesEveryKindOfWrite) {
    LinkedShard shard;
    shard.put("other", "1");

    for (const OperationKind kind :
         {kPut, kDelete, kIncrement, kAppend, kSetExpiry, kMove, kEdit}) {
        EXPECT_EQ(shard.refusal_of({.kind = kind, .key = "copy:k", .argument = "1"}),
                  Code::kReadOnly);
    }
    EXPECT_EQ(shard.refusal_of({.kind = kCopy, .key = "other", .argument = "copy:k"}),
              Code::kReadOnly);
    EXPECT_EQ(shard.refusal_of({.kind = kDeleteRange, .key = "c", .argument = "d"}),
              Code::kReadOnly);
    const Operation plain{.kind = kPut, .key = "copy:k", .argument = "1"};
    EXPECT_EQ(shard.run_plain_in_batch(Version(1), plain).refusal.code(), Code::kReadOnly);
    EXPECT_EQ(shard.refusal_of({.kind = kCopy, .key = "copy:k", .argument = "other"}), Code::kOk);
}

TEST(LinkedRange, ATwoWayRangeRefusesCollectionsAndADeleteOfAllKeys) {
    LinkedShard shard;
    const std::int64_t hash = Edit{.kind = ValueKind::kHash}.pack();

    EXPECT_EQ(shard.refusal_of({.kind = kEdit, .key = "both:k", .delta = hash}),
              Code::kInvalidArgument);
    EXPECT_EQ(shard.refusal_of({.kind = kDeleteRange}), Code::kInvalidArgument);
}

TEST(LinkedRange, TheNewestRulesOutlastARestart) {
    LinkedShard shard;
    shard.set_rules(3, {{.from = "a", .to = "b", .source = "hub"}});
    shard.set_rules(2, {});

    shard.reopen();

    EXPECT_EQ(shard.refusal_of({.kind = kPut, .key = "a"}), Code::kReadOnly);
    EXPECT_EQ(shard.refusal_of({.kind = kPut, .key = "copy:k"}), Code::kOk);
}

TEST(LinkStamps, AreHiddenFromCountsAndScans) {
    LinkedShard shard;
    shard.put("both:a", "1");
    shard.put("both:b", "2");
    shard.erase("both:b");

    EXPECT_TRUE(shard.stamp("both:b").is_deleted);
    EXPECT_EQ(shard.state().key_count, 1U);
    EXPECT_EQ(shard.scan({})->rows.size(), 1U);
    EXPECT_TRUE(shard.verify().ok());
}

TEST(LinkStamps, ALocalWriteBeatsAStampFromAClockThatIsFarAhead) {
    LinkedShard shard;
    const RemoteWrite remote = write_of("there", shard.now_ms() + 3'600'000, "remote");
    shard.merge(remote);

    shard.put("both:k", "local");

    EXPECT_TRUE(shard.stamp().beats(remote.stamp));
    EXPECT_EQ(shard.stamp().seen, remote.stamp.id);
    EXPECT_EQ(shard.state().last_stamp.milliseconds(), shard.now_ms());
}

TEST(LinkStamps, AnExpiryKeepsTheStampSoThatARenewalWins) {
    LinkedShard shard;
    const std::uint64_t written_ms = shard.now_ms();
    shard.put_until("both:k", "short", written_ms + 10);
    const Revision written = shard.revision();
    shard.set_now_ms(written_ms + 5000);
    shard.run_one({.kind = kExpire, .key = "both:k", .condition = {.revision = written}});

    shard.merge(write_of("there", written_ms + 5, "renewed"));

    EXPECT_EQ(shard.value("both:k"), "renewed");
    EXPECT_FALSE(shard.conflict());
}

TEST(LinkMerge, APutThatLosesAgainstATombstoneGetsItAsAnswerAndRenewsIt) {
    LinkedShard shard;
    const RemoteWrite removal = write_of("there", 20, std::nullopt);
    shard.merge(removal);
    const Revision before = shard.revision();

    const auto told = shard.merge(write_of("third", 10, "old"));

    EXPECT_EQ(told.text, encode_fields(removal.stamp));
    const StoredStamp renewed = shard.stored_stamp();
    EXPECT_EQ(renewed.stamp, removal.stamp);
    EXPECT_EQ(renewed.revision, before);
    EXPECT_EQ(renewed.row_revision, before.next());
    EXPECT_FALSE(shard.value("both:k"));
}

TEST(LinkMerge, ADeleteThatLosesChangesNothing) {
    LinkedShard shard;
    const RemoteWrite removal = write_of("there", 20, std::nullopt);
    shard.merge(removal);
    const Revision before = shard.revision();

    shard.merge(removal);

    EXPECT_EQ(shard.revision(), before);
}

TEST(LinkMerge, AValueThatHasExpiredOnItsWayDeletesTheOlderOne) {
    LinkedShard shard;
    shard.merge(write_of("there", 10, "old"));

    shard.merge(write_of("there", 20, "short"), /*expires_at_ms=*/30);

    EXPECT_FALSE(shard.value("both:k"));
}

TEST(LinkMerge, AConcurrentWriteIsAConflictAndALaterOneIsNot) {
    LinkedShard shard;
    shard.put("both:k", "local");
    RemoteWrite later = write_of("there", shard.now_ms() + 1, "seen");
    later.stamp.seen = shard.stamp().id;
    shard.merge(later);
    EXPECT_FALSE(shard.conflict());
    shard.put("both:k", "lost");
    const Revision lost_at = shard.revision();

    shard.merge(write_of("there", shard.now_ms() + 2, "concurrent"));

    const LinkConflict conflict = shard.conflict().value();
    EXPECT_FALSE(conflict.has_own_won);
    EXPECT_EQ(conflict.own_revision, lost_at);
    EXPECT_EQ(shard.value("both:k"), "concurrent");
}

TEST(LinkMerge, OutsideALinkedRangeIsRefused) {
    LinkedShard shard;
    RemoteWrite write = write_of("there", 1, "v");
    write.key = "other";

    EXPECT_EQ(shard.merge(write).result.code, Code::kNotFound);
    EXPECT_FALSE(shard.value("other"));
}

TEST(LinkMerge, AnyOrderWithRepeatsGivesTheValuesWithTheHighestStamps) {
    for (std::uint64_t seed = 0; seed < 100; ++seed) {
        Random random(seed);
        std::vector<RemoteWrite> writes;
        std::map<Bytes, RemoteWrite> winners;
        for (std::uint64_t i = 0; i < 12; ++i) {
            const std::uint64_t time_ms = random.between(1, 4);
            const std::string site(1, static_cast<char>('a' + random.below(3)));
            // One stamp stands for one value.
            RemoteWrite& write = writes.emplace_back(
                write_of(site,
                         time_ms,
                         random.chance(1, 3) ? std::nullopt
                                             : std::optional(site + std::to_string(time_ms))));
            write.key += std::to_string(random.below(3));
            if (const auto [best, is_new] = winners.emplace(write.key, write);
                write.stamp.beats(best->second.stamp)) {
                best->second = write;
            }
        }
        LinkedShard shard;

        for (std::size_t left = writes.size(); left > 0; --left) {
            shard.merge(writes[random.below(writes.size())]);
            std::swap(writes[random.below(left)], writes[left - 1]);
            shard.merge(writes[left - 1]);
        }

        for (const auto& [key, winner] : winners) {
            ASSERT_EQ(shard.value(key), winner.value) << "seed " << seed;
        }
        ASSERT_TRUE(shard.verify().ok()) << "seed " << seed;
    }
}

}  // namespace
}  // namespace kvstore::mvcc
