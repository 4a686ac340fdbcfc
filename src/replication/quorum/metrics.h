// The counters of one core's slices.
#pragma once

#include "metrics/registry.h"

namespace kvstore::replication::slices {

struct Instruments {
    explicit Instruments(metrics::Registry& registry)
        : unseen_overwrites(registry.add_counter("kvstore_quorum_unseen_overwrites_total",
                                                 "Writes that met a row here which their writer "
                                                 "had not seen; one of the two is lost.")),
          equal_stamps(registry.add_counter(
              "kvstore_quorum_equal_stamps_total",
              "Rows that came with the stamp of the stored one and other bytes. Always 0.")),
          read_repairs(registry.add_counter("kvstore_quorum_read_repairs_total",
                                            "Reads that wrote the newest row back.")),
          repaired_rows(registry.add_counter("kvstore_quorum_repaired_rows_total",
                                             "Rows that came by hints, comparisons and moves.")),
          pull_calls(registry.add_counter("kvstore_quorum_pull_calls_total",
                                          "Calls for the leaves and rows of parts that differ.")),
          pull_bytes(registry.add_counter(
              "kvstore_quorum_pull_bytes_total",
              "Bytes of the hashes and rows in those calls and their replies.")),
          lost_rows(registry.add_counter(
              "kvstore_quorum_lost_rows_total",
              "Rows that this node had confirmed, lacked, and took again. Always 0.")),
          dropped_hints(
              registry.add_counter("kvstore_quorum_dropped_hints_total",
                                   "Hints that were not kept, since there are too many.")),
          stand_in_writes(registry.add_counter("kvstore_quorum_stand_in_writes_total",
                                               "Writes kept here since no replica answered.")),
          failed_requests(registry.add_counter("kvstore_quorum_failed_requests_total",
                                               "Reads and writes of a key that were not served.")),
          hints(registry.add_gauge("kvstore_quorum_hints",
                                   "Hints and stand-in rows that wait here for other nodes.")),
          unfilled_parts(registry.add_gauge("kvstore_quorum_unfilled_parts",
                                            "Parts that this node holds and cannot read from.")) {}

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
    metrics::Gauge& unfilled_parts;
};

}  // namespace kvstore::replication::slices
