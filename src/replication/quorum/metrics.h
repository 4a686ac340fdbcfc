// The counters of one core's slices.
#pragma once

#include "metrics/registry.h"

namespace kvstore::replication::slices {

struct Instruments {
    explicit Instruments(metrics::Registry& registry)
        : unseen_overwrites(
              registry.add_counter("kvstore_quorum_unseen_overwrites_total",
                                   "Writes that conflicted with a row on this node that the writer "
                                   "had not seen; one of the two is lost.")),
          equal_stamps(registry.add_counter("kvstore_quorum_equal_stamps_total",
                                            "Rows received with the same timestamp as the stored "
                                            "row but different content. Should be 0.")),
          read_repairs(
              registry.add_counter("kvstore_quorum_read_repairs_total",
                                   "Reads that wrote the newest row back to stale replicas.")),
          repaired_rows(registry.add_counter(
              "kvstore_quorum_repaired_rows_total",
              "Rows received through hinted handoff, background repair and partition moves.")),
          pull_calls(registry.add_counter("kvstore_quorum_pull_calls_total",
                                          "Repair requests for the hashes and rows of partitions "
                                          "that differ between replicas.")),
          pull_bytes(registry.add_counter(
              "kvstore_quorum_pull_bytes_total",
              "Bytes of hashes and rows in repair requests and their responses.")),
          lost_rows(registry.add_counter(
              "kvstore_quorum_lost_rows_total",
              "Rows that this node acknowledged, lost, and fetched again. Should be 0.")),
          dropped_hints(
              registry.add_counter("kvstore_quorum_dropped_hints_total",
                                   "Hints dropped because the limit on hints was reached.")),
          stand_in_writes(registry.add_counter(
              "kvstore_quorum_stand_in_writes_total",
              "Writes stored on this node for hinted handoff because no replica responded.")),
          failed_requests(registry.add_counter("kvstore_quorum_failed_requests_total",
                                               "Single-key reads and writes that failed.")),
          hints(
              registry.add_gauge("kvstore_quorum_hints",
                                 "Hints and rows stored on this node for handoff to other nodes.")),
          unfilled_partitions(registry.add_gauge(
              "kvstore_quorum_unfilled_parts",
              "Partitions assigned to this node that cannot be read until they are filled.")) {}

    metrics::Counter& unseen_overwrites;
    metrics::Counter& equal_stamps;
    metrics::Counter& read_repairs;
    metrics::Counter& repaired_rows;
    metrics::Counter& pull_calls;
    metrics::Counter& pull_bytes;
    metrics::Counter& lost_rows;
    metrics::Counter& dropped_hints;
    metrics::Counter& stand_in_writes;
    metrics::Counter& failed_requests;
    metrics::Gauge& hints;
    metrics::Gauge& unfilled_partitions;
};

}  // namespace kvstore::replication::slices
