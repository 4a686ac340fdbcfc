#include "admin/monitor/diagnosis.h"

#include <string>
#include <vector>

#include <gmock/gmock.h>

#include "metrics/text.h"

namespace kvstore::admin {
namespace {

std::string warnings_about(const std::string& metrics) {
    Checkup checkup;
    checkup.nodes.push_back({.name = "n1", .metrics = metrics::parse_text(metrics)});
    std::string text;
    for (const Symptom& symptom : diagnose(checkup, from_unix_ms(10'000'000))) {
        text += symptom.weight == Symptom::Weight::kWarning ? symptom.what : "";
    }
    return text;
}

TEST(Diagnosis, WarnsOnlyBeyondEachThreshold) {
    struct Case {
        std::string metrics;
        const char* good;
        const char* bad;
        const char* word;
    };
    const std::vector<Case> cases{
        {"kvstore_disk_size_bytes 1e+11\nkvstore_disk_free_bytes ", "2.1e10", "1.9e10", "80%"},
        {"kvstore_disk_size_bytes 4e+09\nkvstore_disk_free_bytes ", "1.1e9", "1e9", "1 GiB"},
        {"kvstore_disk_size_bytes 1e+09\nkvstore_disk_free_bytes ", "5.1e8", "4.9e8", "1 GiB"},
        {"kvstore_memory_limit_bytes 100\nprocess_resident_memory_bytes ", "89", "91", "memory"},
        {"kvstore_backup_scheduled 1\nkvstore_backup_last_success_seconds ",
         "3000",
         "2000",
         "backup"},
        {"kvstore_backup_gaps_total ", "0", "1", "gap"},
        {"kvstore_backup_unremoved_objects ", "0", "1", "expired backups"},
        {R"(kvstore_tls_certificate_expiry_timestamp_seconds{certificate="node"} )",
         "0",
         "1e6",
         "expires"},
        {R"(kvstore_request_duration_seconds{protocol="http",quantile="0.95"} 0.2
kvstore_requests_total{protocol="http"} )",
         "99",
         "100",
         "P95"},
        {R"(kvstore_requests_total{protocol="resp"} 100
kvstore_request_duration_seconds{protocol="resp",quantile="0.95"} )",
         "NaN",
         "0.2",
         "P95"},
    };
    for (const Case& each : cases) {
        EXPECT_EQ(warnings_about(each.metrics + each.good), "");
        EXPECT_THAT(warnings_about(each.metrics + each.bad), ::testing::HasSubstr(each.word));
    }
}

using ::testing::ElementsAre;
using ::testing::IsEmpty;

// A feed with a hold of 100 seconds and 1,000 bytes.
std::string feed_metrics(const std::string& state, int lag_seconds = 0, int held_bytes = 0) {
    const auto line = [](const std::string& noun, int value) {
        return "\nkvstore_feed_" + noun + R"({feed="orders"} )" + std::to_string(value);
    };
    return line("held_bytes", held_bytes) + line("hold_bytes", 1000) + line("hold_seconds", 100) +
           line("lag_seconds", lag_seconds) + "\n" + R"(kvstore_feed_state{feed="orders",state=")" +
           state + "\"} 1\n";
}

std::string link_metrics(const std::string& name, const std::string& state, int lag_seconds = 0) {
    const std::string label = "{link=\"" + name + '"';
    return "\nkvstore_link_lag_seconds" + label + "} " + std::to_string(lag_seconds) +
           "\nkvstore_link_state" + label + ",state=\"" + state + "\"} 1\n";
}

// Returns: the findings about feeds and links in a cluster whose nodes have these metrics.
std::vector<std::string> findings_of(const std::vector<std::string>& metrics) {
    Checkup checkup;
    for (const std::string& each : metrics) {
        checkup.nodes.push_back({.name = "n", .metrics = metrics::parse_text(each)});
    }
    std::vector<std::string> found;
    for (const Symptom& symptom : diagnose(checkup, WallTime())) {
        if (symptom.runbook.starts_with("KvstoreFeed") ||
            symptom.runbook.starts_with("KvstoreLink")) {
            found.push_back(std::string(symptom.weight_name()) + " " + symptom.runbook + ": " +
                            symptom.what);
        }
    }
    return found;
}

TEST(Diagnosis, WarnsOfAFeedBeyondHalfOfItsHold) {
    const std::string behind =
        "warning KvstoreFeedBehind: feed 'orders' is behind by more than half of its ";

    EXPECT_THAT(findings_of({feed_metrics("active", 50, 500)}), IsEmpty());
    EXPECT_THAT(findings_of({feed_metrics("paused", 51)}), ElementsAre(behind + "--hold"));
    EXPECT_THAT(findings_of({feed_metrics("active", 1, 0), feed_metrics("active", 1, 501)}),
                ElementsAre(behind + "--hold-bytes"));
}

TEST(Diagnosis, NamesALostOrFailingFeedOnceForAllNodes) {
    EXPECT_THAT(findings_of(std::vector(3, feed_metrics("lost", 200))),
                ElementsAre("warning KvstoreFeedLost: feed 'orders' is lost"));
    EXPECT_THAT(
        findings_of(std::vector(3, feed_metrics("failing"))),
        ElementsAre("warning KvstoreFeedFailing: feed 'orders' cannot deliver to its webhook"));
}

TEST(Diagnosis, GivesEachTroubledLinkOneFinding) {
    const std::string metrics =
        link_metrics("a", "retrying", 900) + link_metrics("b", "clock-ahead", 900) +
        link_metrics("c", "needs-rejoin", 900) + link_metrics("d@eu", "active", 301) +
        link_metrics("e", "active", 300) + link_metrics("f", "copying", 900) +
        link_metrics("g", "paused");

    EXPECT_THAT(
        findings_of(std::vector(3, metrics)),
        ElementsAre(
            "warning KvstoreLinkRetrying: link 'a' fails, and is retrying",
            "warning KvstoreLinkClockAhead: link 'b' waits because the clock of one site is ahead",
            "warning KvstoreLinkNeedsRejoin: link 'c' has stopped, and needs a rejoin",
            "warning KvstoreLinkBehind: link 'd@eu' is more than 5 minutes behind"));
}

TEST(Diagnosis, NotesAllSilentLinksTogether) {
    std::string metrics;
    for (const char* const name : {"a", "b", "c", "d", "e", "f", "g"}) {
        metrics += link_metrics(name, "silent", 900);
    }

    EXPECT_THAT(findings_of({metrics}),
                ElementsAre("note KvstoreLinkSilent: the owners of links 'a', 'b', 'c', 'd', 'e' "
                            "and 2 more have not called for 3 minutes"));
}

TEST(Diagnosis, CountsFeedsAndLinksAsTheClustersAndNotAsANodes) {
    const NodeCheckup node{
        .name = "n1",
        .metrics = metrics::parse_text("kvstore_backup_scheduled 1" + feed_metrics("lost") +
                                       link_metrics("us", "retrying"))};

    EXPECT_EQ(diagnose_node(node, WallTime()).size(), 0U);
    EXPECT_EQ(diagnose_jobs(node, WallTime()).size(), 2U);
}

}  // namespace
}  // namespace kvstore::admin
