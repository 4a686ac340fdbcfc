#include "replication/replica/write_search.h"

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
    WriteSearch search(key, before_ms);
    search.search(command, count_max);
    return search.found_ms();
}

TEST(WriteSearch, FindsTheKeysOfBothBranchesButNotThoseOfConditionsOrValues) {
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

TEST(WriteSearch, SkipsTheAppliedCommandsOfABundleAndThoseThatAreTooLate) {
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

TEST(WriteSearch, GoesOnAfterTheEmptyEntryOfANewLeader) {
    WriteSearch search("k", /*before_ms=*/100);

    search.search({});

    EXPECT_FALSE(search.has_ended());
}

}  // namespace
}  // namespace kvstore::replication
