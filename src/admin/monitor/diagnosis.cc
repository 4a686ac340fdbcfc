#include "admin/monitor/diagnosis.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <map>
#include <set>
#include <span>
#include <utility>

#include <boost/json/value.hpp>

#include "base/bytes.h"
#include "base/parse.h"
#include "feeds/base/records.h"
#include "kv/types/keyspace.h"

namespace kvstore::admin {
namespace {

using Weight = Symptom::Weight;

constexpr double kLittleFreeBytes = 1U << 30U;
constexpr double kLinkLagSecondsMax = 300;
constexpr std::size_t kNamedLinksMax = 5;

// A series that stays 0 on a healthy node.
struct Alarm {
    std::string_view series;
    std::string_view what;
    std::string_view advice;
    std::string_view runbook{};
};

constexpr auto kAlarms = std::to_array<Alarm>({
    {"kvstore_shards_under_replicated",
     "it leads shards that have fewer working replicas than they should",
     "bring the missing node back, or add one",
     "KvstoreUnderReplicated"},
    {"kvstore_replication_digest_mismatches_total",
     "it has found replicas that differ",
     "its log names the node; check that machine's disk and memory",
     "KvstoreDamagedReplica"},
    {"kvstore_log_lines_dropped_total",
     "it has dropped log lines",
     "check the program that reads its standard error"},
    {"kvstore_trace_spans_dropped_total",
     "it has dropped spans",
     "check the collector, or lower trace.sample_ratio"},
});

constexpr auto kBackupAlarms = std::to_array<Alarm>({
    {"kvstore_backup_damaged",
     "the backup is corrupt",
     "`kvstore backup verify` shows where",
     "KvstoreBackupDamaged"},
    {"kvstore_backup_unremoved_objects",
     "expired backups cannot be removed",
     "`kvstore backup status` shows the reason",
     "KvstoreBackupRetentionFailing"},
    {"kvstore_backup_gaps_total",
     "the backup has a gap",
     "`kvstore backup list` shows what can be restored",
     "KvstoreBackupGap"},
});

// Empty if it is absent.
Bytes member_text(const boost::json::object& from, std::string_view name) {
    const boost::json::value* const value = from.if_contains(name);
    return value != nullptr && value->is_string() ? Bytes(value->as_string()) : Bytes();
}

std::string_view runbook_of_check(std::string_view check) {
    constexpr auto kRunbooks = std::to_array<std::pair<std::string_view, std::string_view>>({
        {"leaders", "KvstoreShardWithoutLeader"},
        {"shards", "KvstoreShardWithoutLeader"},
        {"log", "KvstoreDiskFull"},
        {"replicas", "KvstoreDamagedReplica"},
        {"clock", "KvstoreClockSkew"},
    });
    const auto* const found =
        std::ranges::find(kRunbooks, check, [](const auto& each) { return each.first; });
    return found != kRunbooks.end() ? found->second : "";
}

// The series of one gauge of feeds or links, by the name in their first label.
class NamedGauge {
public:
    struct Sample {
        std::string_view state;  // the second label, if there is one
        double value = 0;
    };

    // Keeps views of the node's metrics.
    NamedGauge(const NodeCheckup& node, std::string_view metric) {
        const std::string lead = std::string(metric) + "{";
        for (auto at = node.metrics.lower_bound(lead);
             at != node.metrics.end() && at->first.starts_with(lead);
             ++at) {
            std::string_view labels = at->first;
            Sample& sample = samples_[take_quoted(labels)];
            sample = {.state = take_quoted(labels), .value = at->second};
        }
    }

    [[nodiscard]] const std::map<std::string_view, Sample>& samples() const { return samples_; }

    // 0 if it is absent.
    [[nodiscard]] double of(std::string_view name) const {
        const auto found = samples_.find(name);
        return found != samples_.end() ? found->second.value : 0;
    }

private:
    // Names and states contain nothing that needs an escape.
    static std::string_view take_quoted(std::string_view& line) {
        const std::size_t begin = line.find('"') + 1;
        const std::size_t end = line.find('"', begin);
        if (end == std::string_view::npos) {
            return {};
        }
        const std::string_view quoted = line.substr(begin, end - begin);
        line.remove_prefix(end + 1);
        return quoted;
    }

    std::map<std::string_view, Sample> samples_;
};

// A hub whose edges are offline gets one finding for all of them.
std::string describe_silent(const std::vector<std::string_view>& links) {
    std::string names;
    for (std::size_t i = 0; i < std::min(links.size(), kNamedLinksMax); ++i) {
        names.append(i == 0 ? "'" : ", '").append(links[i]).append("'");
    }
    if (links.size() > kNamedLinksMax) {
        names += " and " + std::to_string(links.size() - kNamedLinksMax) + " more";
    }
    return links.size() == 1 ? "the owner of link " + names + " has not called for 3 minutes"
                             : "the owners of links " + names + " have not called for 3 minutes";
}

class Diagnosis {
public:
    explicit Diagnosis(WallTime now)
        : now_seconds_(std::chrono::duration<double>(now.time_since_epoch()).count()) {}

    void check_answers(const NodeCheckup& node) {
        if (!node.trouble.ok()) {
            // The members' own view decides whether it is down.
            add(Weight::kWarning,
                node.name,
                "it could not be examined",
                "start it; if it is running, check that --endpoints has its address",
                "KvstoreNodeDown",
                node.trouble.to_string());
        }
        for (const ReadyLine& line : split_readiness(node.readiness)) {
            if (line.mark != '+') {
                add(line.mark == '!' ? Weight::kWarning : Weight::kProblem,
                    node.name,
                    "the readiness check '" + std::string(line.check) + "' fails",
                    "see its log, and docs/reference/runbooks.md",
                    runbook_of_check(line.check),
                    line.detail);
            }
        }
        if (const Bytes durability = member_text(node.status, "durability");
            !durability.empty() && durability != "always") {
            add(Weight::kNote,
                node.name,
                "a power loss can lose acknowledged writes",
                "--durability always prevents that");
        }
    }

    void check_metrics(const NodeCheckup& node) {
        check_alarms(node, kAlarms, node.name);
        if (node.metric("kvstore_shards_oversized") > 0) {
            add(Weight::kNote,
                node.name,
                "it leads shards that are large enough to split",
                "run `kvstore keyspace change NAME --split auto`; if that is set, `kvstore shard "
                "list` shows why they do not split",
                "KvstoreShardTooLarge");
        }
        for (const std::string protocol : {"http", "grpc", "resp"}) {
            // Among fewer requests, one slow login would decide.
            constexpr double kRequestsMin = 100;
            const std::string labels = R"({protocol=")" + protocol + '"';
            if (node.metric("kvstore_requests_total" + labels + "}") >= kRequestsMin &&
                node.metric("kvstore_request_duration_seconds" + labels + R"(,quantile="0.95"})") >
                    0.1) {
                add(Weight::kWarning,
                    node.name,
                    "the P95 of its " + protocol + " requests is above 100 ms",
                    "compare its disk and processor with those of the other nodes",
                    "KvstoreHighLatency");
            }
        }
        const double free_bytes = node.metric("kvstore_disk_free_bytes");
        const double disk_bytes = node.metric("kvstore_disk_size_bytes");
        const bool is_full = free_bytes < 0.2 * disk_bytes;
        if (is_full || free_bytes < std::min(kLittleFreeBytes, 0.5 * disk_bytes)) {
            add(Weight::kWarning,
                node.name,
                is_full ? "its disk is more than 80% full" : "its disk has less than 1 GiB free",
                "grow the volume, or shorten the history; never delete files",
                "KvstoreStorageFull");
        }
        const double limit = node.metric("kvstore_memory_limit_bytes");
        if (limit > 0 && node.metric("process_resident_memory_bytes") > 0.9 * limit) {
            add(Weight::kWarning,
                node.name,
                "it uses more than 90% of its memory",
                "raise the limit, or lower lsm.memory_bytes");
        }
        constexpr double kTwoWeeks = 14 * 86'400;
        for (const std::string of : {"node", "authority"}) {
            const double end = node.metric(
                "kvstore_tls_certificate_expiry_timestamp_seconds{certificate=\"" + of + "\"}");
            if (end > 0 && end < now_seconds_ + kTwoWeeks) {
                add(Weight::kWarning,
                    node.name,
                    "its " + of + " certificate expires within 14 days",
                    "run `kvstore cert rotate`, or replace your own files",
                    "KvstoreCertificateExpires");
            }
        }
    }

    void check_backups(const NodeCheckup& node) {
        constexpr double kTwoHours = 2 * 3'600;
        if (node.metric("kvstore_backup_scheduled") < 1) {
            add(Weight::kNote, "", "no backups are scheduled", "see `kvstore backup --help`");
        } else if (node.metric("kvstore_backup_last_success_seconds") < now_seconds_ - kTwoHours) {
            add(Weight::kWarning,
                "",
                "no backup covers the last two hours",
                "`kvstore backup status` shows the reason",
                "KvstoreBackupOld");
        }
        check_alarms(node, kBackupAlarms, "");
    }

    // A keyspace from before version 0.4.0 has the defaults of that time.
    void check_etcd_keyspace(const NodeCheckup& node) {
        const NamedGauge history(node, "kvstore_etcd_history_seconds");
        const NamedGauge factor(node, "kvstore_etcd_replication_factor");
        const double members = node.metric(R"(kvstore_cluster_members{state="active"})");
        for (const auto& [name, seconds] : history.samples()) {
            const std::string command = "run `kvstore keyspace change " + std::string(name);
            if (std::chrono::duration<double>(seconds.value) < kv::kEtcdHistory) {
                add(Weight::kNote,
                    "",
                    "the etcd keyspace drops history that no client has compacted, so a restart "
                    "can end quiet watches",
                    command + " --history " + format_duration(kv::kEtcdHistory) + "`");
            }
            if (members >= 5 && factor.of(name) < 5) {
                add(Weight::kNote,
                    "",
                    "the etcd keyspace has fewer than five replicas, so two failures can stop it",
                    command + " --replication-factor 5`");
            }
        }
    }

    // Only the held bytes differ between nodes, so `node` speaks for `all` in the rest.
    void check_feeds(const NodeCheckup& node, std::span<const NodeCheckup> all) {
        const NamedGauge states(node, "kvstore_feed_state");
        const NamedGauge lag(node, "kvstore_feed_lag_seconds");
        const NamedGauge hold(node, "kvstore_feed_hold_seconds");
        const NamedGauge hold_bytes(node, "kvstore_feed_hold_bytes");
        std::map<std::string_view, double> held_bytes;
        for (const NodeCheckup& each : all) {
            const NamedGauge held(each, "kvstore_feed_held_bytes");
            for (const auto& [name, sample] : held.samples()) {
                held_bytes[name] = std::max(held_bytes[name], sample.value);
            }
        }
        for (const auto& [name, sample] : states.samples()) {
            const bool is_old = lag.of(name) > hold.of(name) / 2;
            const bool is_large = held_bytes[name] > hold_bytes.of(name) / 2;
            check_feed(std::string(name),
                       sample.state,
                       is_old ? "--hold" : (is_large ? "--hold-bytes" : ""));
        }
    }

    void check_links(const NodeCheckup& node) {
        const NamedGauge states(node, "kvstore_link_state");
        const NamedGauge lag(node, "kvstore_link_lag_seconds");
        std::vector<std::string_view> silent;
        for (const auto& [name, sample] : states.samples()) {
            if (sample.state == "silent") {
                silent.push_back(name);
            } else {
                check_link(std::string(name), sample.state, lag.of(name));
            }
        }
        if (!silent.empty()) {
            add(Weight::kNote,
                "",
                describe_silent(silent),
                "an edge node catches up when it is back; if a site is gone, run `kvstore link "
                "drop NAME`",
                "KvstoreLinkSilent");
        }
    }

    void check_members(const Result<boost::json::object>& listed) {
        if (!listed.ok() || listed->contains("unconfirmed")) {
            add(Weight::kProblem,
                "",
                "the system shard has no majority, so the list of members may be stale",
                "start the missing nodes with their data; see docs/operate/recovery.md",
                "KvstoreInsufficientMembers");
        }
        const boost::json::value* const list =
            listed.ok() ? listed->if_contains("members") : nullptr;
        if (list == nullptr || !list->is_array()) {
            return;
        }
        const boost::json::array& members = list->as_array();
        for (const boost::json::value& item : members) {
            const boost::json::object* const member = item.if_object();
            if (member == nullptr) {
                continue;
            }
            const Bytes name = member_text(*member, "name");
            const Bytes liveness = member_text(*member, "liveness");
            if (liveness == "dead" || liveness == "suspected") {
                add(Weight::kProblem,
                    name,
                    "the other nodes receive no heartbeats from it",
                    "start it; if its disk or machine is lost, see docs/operate/recovery.md",
                    "KvstoreNodeDown");
            }
            if (const Bytes disk = member_text(*member, "disk"); !disk.empty() && disk != "ok") {
                add(Weight::kWarning,
                    name,
                    "its disk is reported as " + disk,
                    "check the volume; other nodes act as leaders until it recovers",
                    disk == "full" ? "KvstoreDiskFull" : "KvstoreSlowSync");
            }
            if (member_text(*member, "state") == "draining") {
                add(Weight::kNote,
                    name,
                    "it is drained and leads no shards",
                    "run `kvstore node undrain` when its maintenance is finished");
            }
        }
        if (members.size() < 3) {
            add(Weight::kNote,
                "",
                "the cluster stops when one node fails",
                "run three nodes or more");
        }
    }

    void check_sameness(const std::vector<NodeCheckup>& nodes) {
        const auto differs = [&nodes](std::string_view fact) {
            std::set<Bytes> values;
            for (const NodeCheckup& node : nodes) {
                values.insert(member_text(node.status, fact));
            }
            values.erase("");
            return values.size() > 1;
        };
        if (differs("cluster_id")) {
            add(Weight::kProblem,
                "",
                "the nodes belong to different clusters",
                "check --endpoints, and --join of each node");
        }
        if (differs("version")) {
            add(Weight::kWarning,
                "",
                "the nodes run different versions",
                "upgrade the remaining nodes; see `kvstore cluster status`");
        }
    }

    [[nodiscard]] const std::vector<Symptom>& symptoms() const { return symptoms_; }

private:
    // `half_used` is the option whose limit the feed has used by more than half, or empty.
    void check_feed(const std::string& name, std::string_view state, const std::string& half_used) {
        const std::string feed = "feed '" + name + "' ";
        const std::string describe = "`kvstore feed describe " + name + "` shows the reason";
        if (state == "lost") {
            add(Weight::kWarning,
                "",
                feed + "is lost",
                describe + "; `kvstore feed reset " + name + "` starts a new copy",
                "KvstoreFeedLost");
            return;
        }
        if (state == "failing") {
            add(Weight::kWarning,
                "",
                feed + "cannot deliver to its webhook",
                describe,
                "KvstoreFeedFailing");
        }
        if (!half_used.empty()) {
            add(Weight::kWarning,
                "",
                feed + "is behind by more than half of its " + half_used,
                (state == "paused" ? "run `kvstore feed resume " + name + "`"
                                   : std::string("let its receiver catch up")) +
                    " before it is lost, or drop it if it is not needed",
                "KvstoreFeedBehind");
        }
    }

    void check_link(const std::string& name, std::string_view state, double lag_seconds) {
        const auto warn = [&](const char* what, const std::string& advice, const char* runbook) {
            add(Weight::kWarning, "", "link '" + name + "' " + what, advice, runbook);
        };
        const std::string describe = "`kvstore link describe " + name + "` shows the reason";
        if (state == "retrying") {
            warn("fails, and is retrying", describe, "KvstoreLinkRetrying");
        } else if (state == "clock-ahead") {
            warn("waits because the clock of one site is ahead",
                 "correct the clocks of both sites",
                 "KvstoreLinkClockAhead");
        } else if (state == "needs-rejoin") {
            const auto [own_name, site] = feeds::split_link_name(name);
            warn("has stopped, and needs a rejoin",
                 describe + "; then run `kvstore link rejoin " + own_name + "`" +
                     (site.empty() ? "" : " on site '" + site + "'"),
                 "KvstoreLinkNeedsRejoin");
        } else if (state != "copying" && lag_seconds > kLinkLagSecondsMax) {
            // The lag of a copy is the time since it began.
            warn("is more than 5 minutes behind",
                 state == "paused" ? "run `kvstore link resume " + name + "`"
                                   : "check its --rate, and the network between the sites",
                 "KvstoreLinkBehind");
        }
    }

    void check_alarms(const NodeCheckup& node,
                      std::span<const Alarm> alarms,
                      const std::string& name) {
        for (const Alarm& alarm : alarms) {
            if (node.metric(alarm.series) > 0) {
                add(Weight::kWarning, name, std::string(alarm.what), alarm.advice, alarm.runbook);
            }
        }
    }

    void add(Weight weight,
             std::string node,
             std::string what,
             std::string_view advice,
             std::string_view runbook = {},
             std::string_view detail = {}) {
        symptoms_.insert(std::ranges::upper_bound(symptoms_, weight, {}, &Symptom::weight),
                         {.weight = weight,
                          .node = std::move(node),
                          .what = std::move(what),
                          .advice = std::string(advice),
                          .detail = std::string(detail),
                          .runbook = std::string(runbook)});
    }

    double now_seconds_;
    std::vector<Symptom> symptoms_;  // by weight, then in the order found
};

}  // namespace

std::string_view Symptom::weight_name() const {
    switch (weight) {
        case Weight::kProblem: return "problem";
        case Weight::kWarning: return "warning";
        case Weight::kNote: break;
    }
    return "note";
}

std::vector<Symptom> diagnose(const Checkup& checkup, WallTime now) {
    Diagnosis diagnosis(now);
    diagnosis.check_members(checkup.members);
    diagnosis.check_sameness(checkup.nodes);
    for (const NodeCheckup& node : checkup.nodes) {
        diagnosis.check_answers(node);
        diagnosis.check_metrics(node);
    }
    const auto whole = std::ranges::find_if(checkup.nodes, &Status::ok, &NodeCheckup::trouble);
    if (whole != checkup.nodes.end()) {
        diagnosis.check_backups(*whole);
        diagnosis.check_etcd_keyspace(*whole);
        diagnosis.check_feeds(*whole, checkup.nodes);
        diagnosis.check_links(*whole);
    }
    return diagnosis.symptoms();
}

std::vector<Symptom> diagnose_node(const NodeCheckup& node, WallTime now) {
    Diagnosis diagnosis(now);
    diagnosis.check_answers(node);
    diagnosis.check_metrics(node);
    return diagnosis.symptoms();
}

std::vector<Symptom> diagnose_jobs(const NodeCheckup& node, WallTime now) {
    Diagnosis diagnosis(now);
    diagnosis.check_backups(node);
    diagnosis.check_etcd_keyspace(node);
    diagnosis.check_feeds(node, std::span(&node, 1));
    diagnosis.check_links(node);
    return diagnosis.symptoms();
}

std::vector<Symptom> diagnose_members(const Checkup& checkup) {
    Diagnosis diagnosis{WallTime()};
    diagnosis.check_members(checkup.members);
    diagnosis.check_sameness(checkup.nodes);
    return diagnosis.symptoms();
}

}  // namespace kvstore::admin
