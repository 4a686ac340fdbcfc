// The instruments that the groups of one core share.
#pragma once

#include "metrics/registry.h"

namespace kvstore::replication {

struct GroupInstruments {
    explicit GroupInstruments(metrics::Registry& registry)
        : commit_latency(
              registry.add_histogram("kvstore_raft_commit_latency_seconds",
                                     "Time from the first proposal of a batch to its commit.",
                                     {},
                                     metrics::Unit::kNanoseconds)),
          elections(registry.add_counter("kvstore_raft_leader_elections_total",
                                         "Elections won by a replica on this node.")),
          first_leaders(add_changes(registry, "start")),
          asked_leaders(add_changes(registry, "asked")),
          lost_leaders(add_changes(registry, "lost")),
          slow_programs(registry.add_counter(
              "kvstore_programs_slow_total",
              "Scripts and commands on collections that were long, and ran beside other writes.")),
          program_conflicts(registry.add_counter(
              "kvstore_program_conflicts_total",
              "Batches of scripts and commands on collections that a leader had to run again.")) {}

    metrics::Histogram& commit_latency;
    metrics::Counter& elections;
    metrics::Counter& first_leaders;
    metrics::Counter& asked_leaders;
    metrics::Counter& lost_leaders;
    metrics::Counter& slow_programs;
    metrics::Counter& program_conflicts;

private:
    static metrics::Counter& add_changes(metrics::Registry& registry, const char* reason) {
        return registry.add_counter("kvstore_raft_leader_changes_total",
                                    "Elections won by a replica on this node, by reason.",
                                    {{"reason", reason}});
    }
};

}  // namespace kvstore::replication
