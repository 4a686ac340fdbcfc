#include "security/permissions.h"

#include <algorithm>
#include <vector>

#include <gtest/gtest.h>

#include "base/random.h"

namespace kvstore::security {
namespace {

// Neighbours and both ends of the order, so that ranges touch and run to the last key.
std::vector<Bytes> keys_up_to(std::size_t length) {
    std::vector<Bytes> keys{""};
    for (std::size_t i = 0; keys[i].size() < length; ++i) {
        for (const char letter : {'\0', 'a', 'b', 'c', '\xff'}) {
            keys.push_back(keys[i] + letter);
        }
    }
    return keys;
}

bool is_in(const std::vector<KeyRange>& ranges, ByteView key) {
    return std::ranges::any_of(ranges, [key](const KeyRange& range) {
        return key >= range.from && (range.to.empty() || key < range.to);
    });
}

TEST(KeySets, AgreeWithTheirPrefixesOnEveryKey) {
    const std::vector<Bytes> bounds = keys_up_to(2);
    const std::vector<Bytes> keys = keys_up_to(3);
    Random random(1);
    for (int round = 0; round < 1000; ++round) {
        const auto draw = [&] {
            return bounds[random.next() % bounds.size()];
        };
        std::vector<Bytes> prefixes(random.next() % 8);
        std::ranges::generate(prefixes, draw);
        const KeySet set(prefixes);
        const KeyRange range{.from = draw(), .to = draw()};
        const std::vector<KeyRange> gaps = set.gaps();
        const std::vector<KeyRange> parts = set.inside(range.from, range.to);
        for (const Bytes& key : keys) {
            const bool is_granted = std::ranges::any_of(
                prefixes, [&](const Bytes& each) { return key.starts_with(each); });
            ASSERT_EQ(set.contains(key), is_granted) << round;
            ASSERT_EQ(is_in(gaps, key), !is_granted) << round;
            ASSERT_EQ(is_in(parts, key), is_granted && is_in({range}, key)) << round;
        }
        if (range.to.empty() || range.from < range.to) {
            ASSERT_EQ(set.covers(range.from, range.to), parts == std::vector{range}) << round;
        }
    }
}

TEST(Scopes, NarrowEachOtherAndNeverWiden) {
    const Scope carts{.keyspace = "shop", .prefix = "cart:"};
    EXPECT_EQ(Scope().within(carts), carts);
    EXPECT_EQ(carts.within({.prefix = "ca"}), carts);
    EXPECT_EQ(carts.within({.prefix = "cart:7"}), (Scope{.keyspace = "shop", .prefix = "cart:7"}));
    EXPECT_EQ(carts.within({.prefix = "user:"}), std::nullopt);
    EXPECT_EQ(carts.within({.keyspace = "redis/*"}), std::nullopt);
}

TEST(PermissionsOfGrants, AddUpInEachKeyspace) {
    const std::vector<Grant> grants{
        {.verbs = verbs_of(Verb::kRead), .scope = {.prefix = "all"}},
        {.verbs = verbs_of(Verb::kRead), .scope = {.keyspace = "redis/*", .prefix = "db"}},
        {.verbs = verbs_of(Verb::kWrite), .scope = {.keyspace = "redis/3", .prefix = "own"}}};
    const Permissions permissions(grants);
    EXPECT_TRUE(permissions.in("shop").of(Verb::kList).contains("all"));
    EXPECT_FALSE(permissions.in("shop").of(Verb::kRead).contains("db"));
    EXPECT_TRUE(permissions.in("default").of(Verb::kRead).contains("db"));
    EXPECT_TRUE(permissions.in("redis/3").of(Verb::kRead).contains("db"));
    EXPECT_TRUE(permissions.in("redis/3").of(Verb::kWrite).contains("own"));
    EXPECT_FALSE(permissions.in("redis/3").of(Verb::kList).contains("own"));
    EXPECT_FALSE(permissions.in("redis/4").of(Verb::kWrite).contains("own"));
    EXPECT_FALSE(permissions.has(Verb::kObserve));
}

}  // namespace
}  // namespace kvstore::security
