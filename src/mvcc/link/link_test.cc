// Linked ranges on one shard: what they refuse, the stamps of local writes, and merges.
#include <algorithm>
#include <array>
#include <map>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "base/fields.h"
#include "base/random.h"
#include "mvcc/edit.h"
#include "mvcc/link/link_stamp.h"
#include "mvcc/page_key.h"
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
    explicit LinkedShard(std::string name = "here", Level version = Level(3))
        : site(std::move(name)), cluster_level(version) {
        run_one({.kind = kRaiseLevel, .delta = version.value()});
        set_rules(1,
                  {{.from = "both:", .to = "both;", .is_two_way = true},
                   {.from = "copy:", .to = "copy;", .source = "hub"},
                   {.from = "sent:", .to = "sent;"}});
    }

    void set_rules(std::uint64_t version, std::vector<LinkedRange> ranges) {
        const Bytes rules =
            encode_fields(LinkRules{.version = version, .site = site, .ranges = std::move(ranges)});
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

    const std::string site;
    const Level cluster_level;
};

// Three sites with the key both:k, each linked to the others. A test decides when changes arrive.
class LinkedSites {
public:
    explicit LinkedSites(Level third)
        : shards_{LinkedShard("a", Level(4)), LinkedShard("b", Level(4)), LinkedShard("c", third)} {
        for (LinkedShard& shard : shards_) {
            shard.set_now_ms(kStartMs);
        }
    }

    static constexpr std::uint64_t kStartMs = 1'000'000'000'000;
    static constexpr std::uint64_t kFarMs = 2 * kStartMs;

    LinkedShard& operator[](std::size_t site) { return shards_.at(site); }
    void write(std::size_t site, std::uint64_t after_ms, Operation operation) {
        LinkedShard& shard = shards_.at(site);
        shard.set_now_ms(std::max(shard.now_ms(), kStartMs + after_ms));
        operation.key = "both:k";
        const Revision before = shard.revision();
        shard.run_one(operation);
        send_change(site, before);
    }
    void set_ttl(std::size_t site, std::uint64_t after_ms) {
        write(site,
              after_ms,
              {.kind = kSetExpiry,
               .expiry_mode = ExpiryMode::kAt,
               .expires_at_ms = kFarMs + after_ms});
    }
    // Returns: false if nothing was under way.
    bool deliver_one(Random& random) {
        if (under_way_.empty()) {
            return false;
        }
        std::swap(under_way_[random.below(under_way_.size())], under_way_.back());
        const Message message = std::move(under_way_.back());
        under_way_.pop_back();
        const Revision before = shards_.at(message.to).revision();
        if (shards_.at(message.to).merge(message.write, message.expires_at_ms).result.changed) {
            send_change(message.to, before);
        }
        return true;
    }
    void settle(Random& random) {
        for (int left = 10'000; deliver_one(random); --left) {
            ASSERT_GT(left, 0) << "the sites answer each other without end";
        }
    }
    // The value and its expiry date.
    std::optional<std::pair<Bytes, std::uint64_t>> state(std::size_t site) {
        const auto rows = shards_.at(site).scan({})->rows;
        return rows.empty() ? std::nullopt
                            : std::optional(std::pair(rows[0].value, rows[0].record.expires_at_ms));
    }

private:
    struct Message {
        std::size_t to = 0;
        RemoteWrite write;
        std::uint64_t expires_at_ms = 0;
    };

    void send_change(std::size_t from, Revision before) {
        LinkedShard& sender = shards_.at(from);
        for (std::size_t to = 0; to < shards_.size() && sender.revision() != before; ++to) {
            const LinkedShard& receiver = shards_.at(to);
            LinkStamp stamp = sender.stamp();
            if (to == from || stamp.via == receiver.site) {
                continue;
            }
            stamp.limit_to(std::min(sender.cluster_level, receiver.cluster_level));
            stamp.is_unranked |= sender.cluster_level < receiver.cluster_level;
            stamp.via = sender.site;
            const auto now = state(from);
            under_way_.push_back({.to = to,
                                  .write = {.key = "both:k",
                                            .value = now ? std::optional(now->first) : std::nullopt,
                                            .stamp = stamp},
                                  .expires_at_ms = now ? now->second : 0});
        }
    }

    std::array<LinkedShard, 3> shards_;
    std::vector<Message> under_way_;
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

TEST(LinkStamps, ANewTtlHasARankOnlyFromLevel4On) {
    for (const Level level : {Level(3), Level(4)}) {
        LinkedShard shard("here", level);
        shard.put("both:k", "v");
        const WriteId written = shard.stamp().id;

        shard.run_one({.kind = kSetExpiry,
                       .expiry_mode = ExpiryMode::kAt,
                       .key = "both:k",
                       .expires_at_ms = shard.now_ms() + 1000});

        EXPECT_GT(shard.stamp().id, written);
        EXPECT_EQ(shard.stamp().rank_or_id().value, level == Level(4) ? written : shard.stamp().id);
    }
}

TEST(LinkedSites, ANewTtlLosesAgainstEarlierWritesAndTheirTtlInAnyOrder) {
    for (std::uint64_t seed = 0; seed < 30; ++seed) {
        Random random(seed);
        LinkedSites sites(Level(4));
        sites.write(0, 0, {.kind = kPut, .argument = "old"});
        sites.settle(random);
        const bool deletes = seed % 3 == 0;

        sites.write(2, 10, {.kind = kPut, .argument = "earlier"});
        sites.write(0, 20, {.kind = deletes ? kDelete : kPut, .argument = "new"});
        sites.set_ttl(0, 30);
        sites.set_ttl(1, 40);
        sites.set_ttl(1, 50);
        sites.settle(random);

        const std::pair expected(Bytes("new"), LinkedSites::kFarMs + 30);
        for (std::size_t site = 0; site < 3; ++site) {
            ASSERT_EQ(sites.state(site), deletes ? std::nullopt : std::optional(expected))
                << "seed " << seed;
        }
    }
}

TEST(LinkedSites, TheLaterOfTwoNewTtlsWinsWithoutAConflict) {
    Random random(1);
    LinkedSites sites(Level(4));
    sites.write(0, 0, {.kind = kPut, .argument = "v"});
    sites.settle(random);

    sites.set_ttl(1, 10);
    sites.set_ttl(1, 20);
    sites.set_ttl(0, 30);
    sites.settle(random);

    EXPECT_EQ(sites.state(1), std::pair(Bytes("v"), LinkedSites::kFarMs + 30));
    EXPECT_FALSE(sites[1].conflict());
}

TEST(LinkedSites, ConvergeAlsoWithASiteOfLevel3) {
    for (std::uint64_t seed = 0; seed < 60; ++seed) {
        Random random(seed);
        LinkedSites sites(Level(seed % 3 == 0 ? 4 : 3));

        for (std::uint64_t step = 0; step < 60; ++step) {
            const std::size_t site = random.below(3);
            const Bytes value = std::to_string(step);
            if (random.chance(1, 2)) {
                sites.deliver_one(random);
            } else if (random.chance(2, 3)) {
                sites.set_ttl(site, step);
            } else {
                sites.write(
                    site, step, {.kind = random.chance(1, 4) ? kDelete : kPut, .argument = value});
            }
        }
        sites.settle(random);

        ASSERT_EQ(sites.state(0), sites.state(1)) << "seed " << seed;
        ASSERT_EQ(sites.state(0), sites.state(2)) << "seed " << seed;
        ASSERT_TRUE(sites[0].verify().ok()) << "seed " << seed;
    }
}

}  // namespace
}  // namespace kvstore::mvcc
