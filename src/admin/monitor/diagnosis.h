// Judges a checkup by the thresholds of monitoring/prometheus/alerts.yml.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "admin/monitor/checkup.h"
#include "base/fields.h"
#include "base/time.h"

namespace kvstore::admin {

struct Symptom {
    // Only a problem makes `doctor` fail. A note is about a choice that may be right.
    enum class Weight : std::uint8_t { kProblem, kWarning, kNote };

    Weight weight = Weight::kProblem;
    std::string node;  // empty: the cluster
    std::string what;
    std::string advice;
    std::string detail{};   // in a node's words, which may name a key
    std::string runbook{};  // a heading of docs/reference/runbooks.md; empty: there is none

    static auto fields(auto& it) {
        return field_list(it.weight, it.node, it.what, it.advice, it.detail, it.runbook);
    }
    [[nodiscard]] std::string_view weight_name() const;
};

// The gravest first.
[[nodiscard]] std::vector<Symptom> diagnose(const Checkup& checkup, WallTime now);

// The parts of diagnose(), for nodes that examine themselves. The last uses only the names and the
// status of the nodes. diagnose_jobs() covers backups, feeds and links: every node reports all three
// for the whole cluster, so one node's result is enough.
[[nodiscard]] std::vector<Symptom> diagnose_node(const NodeCheckup& node, WallTime now);
[[nodiscard]] std::vector<Symptom> diagnose_jobs(const NodeCheckup& node, WallTime now);
[[nodiscard]] std::vector<Symptom> diagnose_members(const Checkup& checkup);

}  // namespace kvstore::admin
