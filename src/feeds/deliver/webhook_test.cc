// The parts of a webhook that do no I/O.
#include <algorithm>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "base/upgrade/feature.h"
#include "feeds/deliver/feed_logins.h"
#include "feeds/deliver/webhook_change.h"
#include "feeds/deliver/webhook_queue.h"
#include "feeds/deliver/webhook_retries.h"

namespace kvstore::feeds {
namespace {

using RetryAction = WebhookRetries::Step::Action;
using std::chrono::seconds;

QueuedBatch queued_batch(std::size_t count, std::size_t bytes, std::string behind) {
    return {.events = std::vector(count, '"' + std::string(bytes - 2, 'e') + '"'),
            .first_key = "key of " + behind,
            .behind = std::move(behind)};
}

// Transactions of one event, whose positions count from `first`.
WebhookQueue queue_of_singles(std::size_t first, std::size_t end, std::size_t bytes = 100) {
    WebhookQueue queue("f", std::to_string(first));
    for (std::size_t i = first; i < end; ++i) {
        queue.push(queued_batch(1, bytes, std::to_string(i + 1)));
    }
    return queue;
}

TEST(WebhookQueue, WritesTheDocumentedBody) {
    WebhookQueue queue("f", "p0");
    queue.push({.events = {"1", "2"}, .behind = "p1"});
    queue.push({.events = {"3"}, .behind = "p2"});

    EXPECT_EQ(queue.pack({}).body,
              R"({"feed":"f","position":"p2","batches":[{"events":[1,2]},{"events":[3]}]})");
    EXPECT_EQ(queue.pack({.events = 1, .splits_transactions = true}).body,
              R"({"feed":"f","position":"p0","batches":[{"events":[1],"offset":0,"total":2}]})");
}

TEST(WebhookQueue, NoBodyExceedsItsLimitAndMostAreNearlyFull) {
    for (std::size_t limit = kBodyBytesMin; limit < kBodyBytesMin + 130; ++limit) {
        WebhookQueue queue = queue_of_singles(0, 20);
        queue.push(queued_batch(40, 100, std::string(60, 'p')));
        std::size_t count = 0;
        for (; !queue.is_empty(); ++count) {
            const auto request = queue.pack({.body_bytes = limit, .splits_transactions = true});
            ASSERT_LE(request.body.size(), limit);
            queue.pop(request.event_count);
        }
        EXPECT_LE(count, 9);
    }
}

TEST(WebhookQueue, ALargeTransactionComesWholeAndAloneUnlessItMayBeSplit) {
    WebhookQueue queue = queue_of_singles(0, 1);
    queue.push(queued_batch(600, 100, "large"));
    queue.push(queued_batch(1, 100, "last"));
    const RequestLimits limits{.body_bytes = 2000};
    queue.pop(queue.pack(limits).event_count);

    const WebhookRequest request = queue.pack(limits);

    EXPECT_EQ(request.event_count, 600);
    EXPECT_FALSE(request.can_shrink);
    EXPECT_EQ(request.skippable.value_or(RefusedBatch()).behind, "large");
}

TEST(WebhookQueue, ThePositionMovesOnlyWithTheLastPartAndEachPartHasItsOwnId) {
    for (const bool is_transaction : {true, false}) {
        WebhookQueue queue("f", "before");
        QueuedBatch batch = queued_batch(30, 100, "behind");
        batch.is_transaction = is_transaction;
        queue.push(batch);
        const RequestLimits limits{.events = 10, .splits_transactions = is_transaction};
        std::vector<std::string> ids;
        for (std::size_t left = 30; left > 0; left -= 10) {
            EXPECT_EQ(queue.position(), "before");
            const WebhookRequest request = queue.pack(limits);
            EXPECT_EQ(request.skippable.value_or(RefusedBatch()).event_count, left);
            EXPECT_EQ(request.id, queue.pack(limits).id);
            EXPECT_EQ(std::ranges::count(ids, request.id), 0);
            ids.push_back(request.id);
            queue.pop(request.event_count);
        }
        EXPECT_EQ(queue.position(), "behind");
    }
}

TEST(WebhookQueue, ABatchWithoutAPositionLeavesItWhereItWas) {
    WebhookQueue queue("f", "before");
    queue.push({.events = {"1"}, .first_key = "k", .is_transaction = false, .is_smallest = false});
    queue.push({.events = {"2"}, .behind = "behind"});

    EXPECT_FALSE(queue.pack({.events = 1}).skippable);
    queue.pop(1);
    EXPECT_EQ(queue.position(), "before");
}

TEST(WebhookRetries, Status413HalvesTheBodyAndItStaysSo) {
    WebhookRetries retries;
    WebhookQueue queue = queue_of_singles(0, 3000, 1000);
    std::size_t count = 0;
    for (; !queue.is_empty(); ++count) {
        const WebhookRequest request = queue.pack(retries.limits());
        if (request.body.size() > 100'000) {
            const auto step = retries.note_failure(request, 413U, 0);
            ASSERT_EQ(step.action, RetryAction::kPackAgain);
            ASSERT_EQ(step.pause, Duration());
        } else {
            ASSERT_EQ(retries.note_success(request), Duration());
            queue.pop(request.event_count);
        }
    }
    EXPECT_LT(count, 60);
    EXPECT_GT(retries.limits().body_bytes, 50'000);
}

TEST(WebhookRetries, AnOverloadedReceiverGetsTheSameRequestLessAndLessOften) {
    const WebhookRequest request = queue_of_singles(0, 300).pack({});
    for (const unsigned status : {429U, 502U, 503U, 504U}) {
        WebhookRetries retries;
        for (const int half_ms : {500, 1000, 2000, 4000, 8000, 16'000, 30'000, 30'000}) {
            const auto step = retries.note_failure(request, status, 0);
            EXPECT_EQ(step.action, RetryAction::kRepeat);
            EXPECT_EQ(step.pause, std::chrono::milliseconds(half_ms));
        }
        // A new reader forms the same request, although more events wait by now.
        EXPECT_EQ(queue_of_singles(0, 400).pack(retries.limits()).id, request.id);
        EXPECT_GT(retries.note_success(request), Duration());
        for (int i = 0; i < 6; ++i) {
            static_cast<void>(retries.note_success(request));
        }
        EXPECT_EQ(retries.note_success(request), Duration());
    }
}

TEST(WebhookRetries, ARequestThatTheReceiverHasNotLookedAtIsNeverHalved) {
    const WebhookRequest request = queue_of_singles(0, 300).pack({});
    const std::vector<Result<unsigned>> failures{429U, 503U, Status(Code::kUnavailable, "refused")};
    for (const Result<unsigned>& failure : failures) {
        WebhookRetries retries;
        for (int i = 0; i < 100; ++i) {
            ASSERT_EQ(retries.note_failure(request, failure, 0).action, RetryAction::kRepeat);
        }
    }
}

TEST(WebhookRetries, HalvingFindsTheBatchThatAlwaysFailsAndThenEnds) {
    constexpr std::size_t kBad = 217;
    for (const unsigned status : {400U, 500U, 502U}) {
        WebhookRetries retries;
        std::size_t first = 0;
        std::size_t count = 0;
        for (; first < 1000; ++count) {
            ASSERT_LT(count, 40);
            const WebhookRequest request = queue_of_singles(first, 1000).pack(retries.limits());
            if (first > kBad || first + request.event_count <= kBad) {
                static_cast<void>(retries.note_success(request));
                first += request.event_count;
                continue;
            }
            static_cast<void>(retries.note_failure(request, status, 0));
            if (request.skippable) {
                EXPECT_EQ(request.skippable->behind, std::to_string(kBad + 1));
                ++first;
            }
        }
    }
}

TEST(RetryAfter, IsSecondsOrADateByTheReceiversClock) {
    const WallTime now = from_unix_ms(1'440'938'169'000);  // 12:36:09
    const auto read = [now](const char* text) {
        return read_retry_after({{"Retry-After", text}}, now);
    };
    EXPECT_EQ(read("7"), seconds(7));
    EXPECT_EQ(read("18446744073709551615"), kRetryAfterMax);
    EXPECT_EQ(read("Sun, 30 Aug 2015 12:36:39 GMT"), seconds(30));
    EXPECT_EQ(read("Sun, 30 Aug 2015 12:00:00 GMT"), Duration());
    EXPECT_EQ(read("Mon, 30 Aug 9999 12:00:00 GMT"), kRetryAfterMax);
    EXPECT_EQ(read("soon"), Duration());
    EXPECT_EQ(read_retry_after({{"Date", "Sun, 30 Aug 2015 11:00:00 GMT"},
                                {"Retry-After", "Sun, 30 Aug 2015 11:00:05 GMT"}},
                               now),
              seconds(5));
}

FeedRecord webhook_record() {
    return {.name = "hook",
            .definition = {.keyspace = "default",
                           .webhook = Destination{
                               .url = "https://a/", .secret = "first", .authorities = "ca"}}};
}

TEST(WebhookChange, AReplacedSecretSignsUntilItsTimeIsOver) {
    FeedRecord feed = webhook_record();
    const std::vector<OldSecret>& old = feed.webhook_state.old_secrets;
    const auto change = [&feed](const WebhookChange& wanted) {
        return change_webhook(feed, wanted, features::kWebhookOptions.level, 1000).code();
    };
    EXPECT_EQ(change({.keep_old_secret = seconds(1)}), Code::kInvalidArgument);

    EXPECT_EQ(change({.secret = "second"}), Code::kOk);
    EXPECT_EQ(change({.secret = "second"}), Code::kOk);
    ASSERT_EQ(old.size(), 1);
    EXPECT_EQ(old[0].key, "first");
    EXPECT_EQ(old[0].expires_at_ms, 86'401'000);

    for (const char* const secret : {"third", "fourth", "fifth"}) {
        EXPECT_EQ(change({.secret = secret}), Code::kOk);
    }
    EXPECT_EQ(old.size(), kOldSecretsMax);
    EXPECT_EQ(change({.secret = "sixth", .keep_old_secret = Duration()}), Code::kOk);
    EXPECT_TRUE(old.empty());
}

TEST(WebhookChange, BelowLevel4TheRecordKeepsItsReleasedFormat) {
    FeedRecord feed = webhook_record();
    for (const WebhookChange& change : {WebhookChange{.keep_old_secret = seconds(1)},
                                        WebhookChange{.body_bytes_max = 2048},
                                        WebhookChange{.splits_transactions = true}}) {
        EXPECT_EQ(change_webhook(feed, change, Level(3), 0).code(), Code::kUnimplemented);
    }

    ASSERT_TRUE(change_webhook(feed, {.url = "https://b/", .secret = "new"}, Level(3), 0).ok());

    const FeedRecord released{
        .name = "hook",
        .definition = {.keyspace = "default",
                       .webhook = Destination{.url = "https://b/", .secret = "new"}}};
    EXPECT_EQ(encode_fields(feed), encode_fields(released));
}

security::Policy policy_of_readers() {
    security::Policy policy;
    policy.users["ada"].roles = {{.role = "reader"}};
    policy.users["idle"] = {};
    policy.users["redis"].has_command_rules = true;
    policy.keys["old"] = {.digest = "d", .expires_at_ms = 5, .roles = {{.role = "reader"}}};
    return policy;
}

TEST(FeedLogins, AReaderThatCanNeverLogInIsRefused) {
    const security::Policy policy = policy_of_readers();
    for (const char* const reader : {"ada", "idle", "jwt:anyone"}) {
        EXPECT_TRUE(check_reader_login(policy, reader, 10).ok()) << reader;
    }
    for (const char* const reader : {"redis", "key:old", "key:none", "nobody", "jwt:"}) {
        EXPECT_FALSE(check_reader_login(policy, reader, 10).ok()) << reader;
    }
}

TEST(FeedLogins, EachFeedThatCannotBeDeliveredIsNamed) {
    std::vector<FeedRecord> feeds{webhook_record(), {.name = "link:l"}, {.name = "open"}};
    for (const std::string user : {"ada", "idle", "redis", "nobody"}) {
        feeds.push_back({.name = user, .definition = {.keyspace = "default", .reader = user}});
        feeds.push_back(webhook_record());
        feeds.back().name = "of-" + user;
        feeds.back().sender = {.kind = security::Credential::Kind::kPassword, .name = user};
    }
    const auto names = [&feeds](bool has_anonymous_clients) {
        std::string text;
        for (const Breakage& each :
             find_login_breakages(feeds, policy_of_readers(), has_anonymous_clients, 10)) {
            text += each.name + " ";
        }
        return text;
    };

    const std::string lacking = "idle of-idle redis of-redis nobody of-nobody ";
    EXPECT_EQ(names(/*has_anonymous_clients=*/true), "hook open " + lacking);
    EXPECT_EQ(names(/*has_anonymous_clients=*/false), "hook " + lacking);
}

}  // namespace
}  // namespace kvstore::feeds
