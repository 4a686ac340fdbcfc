// What readers and linked sites get after a restore. tests/integration/feeds has the whole runbook.
#include <gtest/gtest.h>

#include "feeds/link/compare.h"
#include "feeds/link/inventory.h"
#include "feeds/link/two_way_rejoin.h"
#include "feeds/read/copy_versions.h"

namespace kvstore::feeds {
namespace {

constexpr std::uint64_t kRejoinNowMs = 1'000'000;

// Written by the site `own` at the time 100, before the rejoin.
KeyState old_key(std::uint64_t expires_at_ms = 0) {
    KeyState state{.key = "k", .value = "own", .record = mvcc::Record()};
    state.record->version = Version(100);
    state.record->mod_revision = Revision(5);
    state.record->expires_at_ms = expires_at_ms;
    return state;
}

std::optional<LinkRow> rejoin(LinkRecord link, const KeyState& state, const LinkRow* row) {
    link.exchanged.parts = {{"", Revision(5)}};
    const std::string site = "own";
    return plan_two_way_rejoin(link,
                               {.state = state, .row = row, .site = site, .now_ms = kRejoinNowMs});
}

TEST(TakeLocal, WritesTheOwnStateAboveTheRemoteOne) {
    const LinkRecord link{.takes_local = true};
    const LinkRow later{.key = "k", .stamp = {.id = {.time = 200, .site = "far"}}, .value = "far"};

    const LinkRow kept = rejoin(link, old_key(), &later).value();
    const LinkRow deleted = rejoin(link, {.key = "k"}, &later).value();

    EXPECT_TRUE(kept.value == "own" && kept.stamp.beats(later.stamp));
    EXPECT_TRUE(deleted.stamp.is_deleted && deleted.stamp.beats(later.stamp));
    EXPECT_EQ(rejoin(link, old_key(), /*row=*/nullptr).value().value, "own");
}

TEST(TakeLocal, LeavesEqualKeysAndWritesSinceTheRejoin) {
    const LinkRecord link{.takes_local = true};
    const LinkRow same{.key = "k", .stamp = {.id = {.time = 100, .site = "own"}}, .value = "own"};
    KeyState newer = old_key();
    newer.record->mod_revision = Revision(6);

    EXPECT_FALSE(rejoin(link, old_key(), &same));
    EXPECT_FALSE(rejoin(link, newer, /*row=*/nullptr));
}

TEST(TakeRemote, DiscardsAWriteThatWouldOutrankTheRemoteTtl) {
    const mvcc::WriteId ttl{.time = 200, .site = "far"};
    const mvcc::StampRank rank{.value = {.time = 50, .site = "far"}, .ttl = ttl};
    const LinkRow row{.key = "k", .stamp = {.id = ttl, .rank = rank}, .value = "far"};

    const LinkRow taken =
        rejoin({.owner = LinkOwner{.takes_remote = true}}, old_key(), &row).value();

    EXPECT_EQ(taken.value, "far");
    EXPECT_GT(taken.stamp.rank_or_id().value, ttl);
}

TEST(TwoWayRejoin, GivesOneWriteWithTwoDatesTheDateThatCounts) {
    const std::uint64_t early = kRejoinNowMs + 5000;
    const std::uint64_t late = early + 5000;
    const LinkRow row{.key = "k",
                      .stamp = {.id = {.time = 100, .site = "own"}},
                      .expires_at_ms = early,
                      .value = "own"};
    const LinkRecord takes_remote{.owner = LinkOwner{.takes_remote = true}};

    EXPECT_EQ(rejoin({.takes_local = true}, old_key(late), &row).value().expires_at_ms, late);
    EXPECT_EQ(rejoin(takes_remote, old_key(late), &row).value().expires_at_ms, early);
    EXPECT_EQ(rejoin({}, old_key(late), &row).value().expires_at_ms, late);
    EXPECT_FALSE(rejoin({}, old_key(early + kDateToleranceMs), &row));
}

TEST(LinkMessages, ARankCrossesAndOneAboveItsIdIsRefused) {
    const mvcc::WriteId id{.time = 200, .site = "far"};
    const mvcc::StampRank rank{.value = {.time = 50, .site = "own"}, .ttl = id};
    Chunk chunk{.rows = {{.key = "a", .stamp = {.id = id, .rank = rank}},
                         {.key = "b", .stamp = {.id = id, .is_unranked = true}}}};

    const Result<Chunk> decoded = decode_chunk(pack_message(encode_fields(chunk)));

    ASSERT_TRUE(decoded.ok());
    EXPECT_EQ(decoded->rows[0].stamp, chunk.rows[0].stamp);
    EXPECT_EQ(decoded->rows[1].stamp, chunk.rows[1].stamp);
    chunk.rows[0].stamp.id.time = 199;
    EXPECT_FALSE(decode_chunk(pack_message(encode_fields(chunk))).ok());
}

TEST(LinkVerify, DatesDifferOnlyBeyondTheTolerance) {
    const Reply remote{.hashes = {{"a", 1}, {"b", 2}},
                       .dates = {5000 + kDateToleranceMs, 5001 + kDateToleranceMs}};

    const std::vector<KeyDifference> differences =
        differences_of({{.key = "a", .hash = 1, .expires_at_ms = 5000},
                        {.key = "b", .hash = 2, .expires_at_ms = 5000}},
                       remote);

    ASSERT_EQ(differences.size(), 1U);
    EXPECT_EQ(differences[0].key, "b");
    EXPECT_EQ(differences[0].kind, KeyDifference::Kind::kOtherExpiry);
}

TEST(LinkVerify, DroppedPagesOnEitherSiteExplainOnlyAnotherHash) {
    using enum KeyDifference::Kind;
    const auto difference = [](KeyShape own, KeyShape remote) {
        const Reply reply{.hashes = {{"a", 1}}, .shapes = {remote}};
        return differences_of({{.key = "a", .hash = 2, .shape = own}}, reply).at(0).kind;
    };
    const KeyShape clean{.kind = mvcc::ValueKind::kList, .length = 5};
    const KeyShape trimmed{.kind = clean.kind, .length = 5, .has_dropped_pages = true};

    EXPECT_EQ(difference(trimmed, clean), kTrimming);
    EXPECT_EQ(difference(clean, trimmed), kTrimming);
    EXPECT_EQ(difference(clean, clean), kOtherValue);
    EXPECT_EQ(difference(trimmed, {.kind = clean.kind, .length = 6}), kOtherValue);
    EXPECT_EQ(difference(trimmed, {.kind = mvcc::ValueKind::kSet, .length = 5}), kOtherValue);
}

TEST(LinkVerify, ACopyMayHaveMoreThanItsSourceButATwoWaySiteMayNot) {
    const std::vector<InventoryItem> reports{{.kind = InventoryItem::Kind::kTable, .name = "t"}};

    EXPECT_TRUE(gaps_of({.direction = Direction::kPush}, {}, reports).empty());
    EXPECT_TRUE(gaps_of({.direction = Direction::kBoth}, {}, reports).at(0).is_here);
    EXPECT_FALSE(gaps_of({.direction = Direction::kPush}, reports, {}).at(0).is_here);
}

TEST(CopyVersions, ChangesExceedTheCopyAndKeepTheirOrderWhenShifted) {
    const FeedPosition position{.copy_version = 100, .version_shift = 1000};
    const auto raised = [&position](std::uint64_t version, bool is_copy) {
        std::vector<Event> events(1);
        events[0].record.version = Version(version);
        raise_versions(position, is_copy, events);
        return events[0].record.version.raw();
    };

    EXPECT_EQ(raised(0, /*is_copy=*/true), 1100U);
    EXPECT_EQ(raised(105, /*is_copy=*/true), 1105U);
    EXPECT_EQ(raised(7, /*is_copy=*/false), 1101U);
    EXPECT_EQ(raised(106, /*is_copy=*/false), 1106U);
}

}  // namespace
}  // namespace kvstore::feeds
