#include "admin/monitor/diagnosis.h"

#include <string>

#include <gmock/gmock.h>

namespace kvstore::admin {
namespace {

std::string warnings_about(const std::string& metrics) {
    Checkup checkup;
    checkup.nodes.push_back({.name = "n1", .metrics = "\n" + metrics + "\n"});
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

}  // namespace
}  // namespace kvstore::admin
