// Permissions on Redis channels: who has them, and how they are stored.
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "security/policy.h"
#include "security/stage_changes.h"

namespace kvstore::security {
namespace {

class ChannelRules : public ::testing::Test {
protected:
    using Patterns = std::vector<Bytes>;

    ChannelRules() {
        EXPECT_TRUE(enable(policy_, Bytes(32, 's'), {.salt = "salt", .hash = "first"}).ok());
        policy_.version = 1;
    }

    Patterns patterns_of(const User& user, Verb verb) const {
        const Permissions permissions(policy_.grants_of(user));
        return {permissions.channels(verb).begin(), permissions.channels(verb).end()};
    }
    static User holder_of(Assignment role) {
        User user;
        user.roles.push_back(std::move(role));
        return user;
    }
    bool accepts(Grant grant) {
        policy_.roles["some"] = {std::move(grant)};
        return check_policy(policy_).ok();
    }

    Policy policy_;
};

TEST_F(ChannelRules, BuiltInRolesHaveChannelsUnlessTheyAreRestricted) {
    EXPECT_EQ(patterns_of(holder_of({.role = "writer"}), Verb::kPublish), Patterns{"*"});
    EXPECT_EQ(patterns_of(holder_of({.role = "reader"}), Verb::kSubscribe), Patterns{"*"});
    EXPECT_EQ(patterns_of(holder_of({.role = "reader"}), Verb::kPublish), Patterns{});
    EXPECT_EQ(patterns_of(holder_of({.role = "operator"}), Verb::kSubscribe), Patterns{});
    EXPECT_EQ(
        patterns_of(holder_of({.role = "writer", .scope = {.prefix = "a"}}), Verb::kSubscribe),
        Patterns{});
}

TEST_F(ChannelRules, PatternsOfRolesAndSelectorsAddUpAndGiveNoKeys) {
    policy_.roles["news"] = {channel_grant(verbs_of(Verb::kSubscribe), "news.*")};
    User user = holder_of({.role = "news"});
    user.selectors.emplace_back().channels = {"own"};

    EXPECT_EQ(patterns_of(user, Verb::kSubscribe), (Patterns{"news.*", "own"}));
    EXPECT_EQ(patterns_of(user, Verb::kPublish), Patterns{"own"});
    EXPECT_FALSE(Permissions(policy_.grants_of(user)).in("default").has_any());
}

TEST_F(ChannelRules, AGrantOnChannelsHasAPatternAndNothingElse) {
    EXPECT_TRUE(accepts(channel_grant(kChannelVerbs, "a*")));

    EXPECT_FALSE(accepts(channel_grant(kChannelVerbs, "")));
    EXPECT_FALSE(accepts(channel_grant(kChannelVerbs, Bytes(kChannelPatternBytesMax + 1, 'a'))));
    EXPECT_FALSE(accepts(channel_grant(verbs_of(Verb::kRead), "a*")));
    EXPECT_FALSE(accepts(channel_grant(verbs_of(Verb::kRead, Verb::kPublish), "a*")));
    EXPECT_FALSE(accepts({.verbs = kChannelVerbs, .scope = {.prefix = "p"}, .channel = "a*"}));
}

TEST_F(ChannelRules, OnlyRowsWithPatternsHaveTheNewLayout) {
    policy_.roles["keys"] = {{.verbs = kAllVerbs}};
    policy_.users["old"].selectors.emplace_back().commands = kAllVerbs;
    EXPECT_FALSE(policy_.has_channel_rules());

    policy_.roles["news"] = {{.verbs = kKeyVerbs}, channel_grant(kChannelVerbs, "news.*")};
    policy_.users["new"].selectors.emplace_back().channels = {"a", "b*"};

    EXPECT_TRUE(policy_.has_channel_rules());
    const Rows rows = policy_.rows();
    EXPECT_EQ(Policy::of_rows(rows).value(), policy_);
    Patterns newer;
    for (const auto& [key, value] : rows) {
        if (value.front() == 2) {
            newer.push_back(key);
        }
    }
    EXPECT_EQ(newer, (Patterns{"security/role/news", "security/user/new"}));
}

}  // namespace
}  // namespace kvstore::security
