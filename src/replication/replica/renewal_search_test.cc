#include "replication/replica/renewal_search.h"

#include <gtest/gtest.h>

#include "mvcc/bundle.h"

namespace kvstore::replication {
namespace {

using enum mvcc::OperationKind;

Version at_ms(std::uint64_t ms) {
    return HybridClock().tick(from_unix_ms(ms));
}

Bytes encoded(const mvcc::Command& command) {
    Bytes bytes;
    mvcc::encode_command(command, bytes);
    return bytes;
}

std::optional<std::uint64_t> find_write(ByteView command,
                                        ByteView key,
                                        std::uint64_t before_ms = 100,
                                        std::size_t count_max = SIZE_MAX) {
    RenewalSearch search(Expired::kKey, key, before_ms, /*ahead_ms=*/0);
    search.search(command, count_max);
    return search.found_ms();
}

TEST(RenewalSearch, FindsTheKeysOfBothBranchesButNotThoseOfConditionsOrValues) {
    const Bytes command = encoded(
        {.stamp = at_ms(10),
         .conditions = {{.key = "tested", .condition = {.kind = mvcc::ConditionKind::kPresent}}},
         .operations = {{.kind = kPut, .key = "put", .argument = "value"}},
         .else_operations = {{.kind = kCopy, .key = "from", .argument = "to"}}});

    EXPECT_EQ(find_write(command, "put"), 10U);
    EXPECT_EQ(find_write(command, "to"), 10U);
    EXPECT_EQ(find_write(command, "tested"), std::nullopt);
    EXPECT_EQ(find_write(command, "value"), std::nullopt);
    EXPECT_EQ(find_write(command, "put", /*before_ms=*/10), std::nullopt);
}

TEST(RenewalSearch, SkipsTheAppliedCommandsOfABundleAndThoseThatAreTooLate) {
    const mvcc::Operation put{.kind = kPut, .key = "k", .argument = "v"};
    Bytes room(1000, '\0');
    mvcc::BundleWriter writer(room.data());
    writer.add(at_ms(10), put);
    writer.add(at_ms(20), {.kind = kDelete, .key = "other"});
    writer.add(encoded({.stamp = at_ms(30), .operations = {put}}));
    const ByteView bundle = writer.finish();

    EXPECT_EQ(find_write(bundle, "k"), 10U);
    EXPECT_EQ(find_write(bundle, "k", /*before_ms=*/31, /*count_max=*/2), 30U);
    EXPECT_EQ(find_write(bundle, "k", /*before_ms=*/30, /*count_max=*/2), std::nullopt);
}

TEST(RenewalSearch, FindsOnlyTheRenewalOfAFieldThatHasExpired) {
    const mvcc::Condition renewal{.kind = mvcc::ConditionKind::kBeforeDate,
                                  .revision = Revision(50)};
    const Bytes command = encoded(
        {.stamp = at_ms(1010),
         .conditions = {{.key = "renewed", .condition = renewal}},
         .operations = {{.kind = kPut, .key = "renewed"}, {.kind = kPut, .key = "written"}}});
    const auto find = [&](ByteView key, std::uint64_t expired_ms) {
        RenewalSearch search(Expired::kFields, key, expired_ms, /*ahead_ms=*/1000);
        search.search(command);
        return search.found_ms();
    };

    EXPECT_EQ(find("renewed", 1050), 1010U);
    EXPECT_EQ(find("renewed", 1049), std::nullopt);
    EXPECT_EQ(find("written", 1050), std::nullopt);
}

TEST(RenewalSearch, GoesOnAfterTheEmptyEntryOfANewLeader) {
    RenewalSearch search(Expired::kKey, "k", /*expired_ms=*/100, /*ahead_ms=*/0);

    search.search({});

    EXPECT_FALSE(search.has_ended());
}

}  // namespace
}  // namespace kvstore::replication
