# Alerts for kvstore. The name of the scrape job must contain "kvstore".
# Several clusters in one job are told apart by the target label `cluster`.
groups:
  - name: kvstore-requests
    rules:
      - alert: KvstoreHighLatency
        expr: kvstore_request_duration_seconds{quantile="0.95"} > 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The P95 latency of {{ $labels.protocol }} on {{ $labels.instance }} is above 100 ms."
          runbook_url: docs/reference/runbooks.md#kvstorehighlatency
      - alert: KvstoreHighErrorRate
        expr: |-
          sum by (job, cluster, protocol) (rate(kvstore_request_errors_total{kind="server"}[2m]))
          / sum by (job, cluster, protocol) (rate(kvstore_requests_total[2m])) > 0.01
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "More than 1% of {{ $labels.protocol }} requests fail with server errors."
          runbook_url: docs/reference/runbooks.md#kvstorehigherrorrate
  - name: kvstore-cluster
    rules:
      - alert: KvstoreNodeDown
        expr: up{job=~".*kvstore.*"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} does not respond to Prometheus."
          runbook_url: docs/reference/runbooks.md#kvstorenodedown
      - alert: KvstoreMemberUnreachable
        expr: max by (job, cluster) (kvstore_cluster_members_unreachable) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A node cannot reach {{ $value }} of the members."
          runbook_url: docs/reference/runbooks.md#kvstorememberunreachable
      - alert: KvstoreInsufficientMembers
        expr: |-
          min by (job, cluster) (
            kvstore_cluster_members_unreachable / sum without (state) (kvstore_cluster_members)
          ) >= 0.5
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: "No node reaches a majority of the members."
          runbook_url: docs/reference/runbooks.md#kvstoreinsufficientmembers
      - alert: KvstoreClusterGone
        expr: |-
          group by (job, cluster) (last_over_time(kvstore_build_info[6h]))
          unless group by (job, cluster) (kvstore_build_info)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "All nodes of the cluster have stopped reporting metrics."
          runbook_url: docs/reference/runbooks.md#kvstoreclustergone
      - alert: KvstoreLeaderElection
        expr: sum by (job, cluster) (increase(kvstore_raft_leader_elections_total[5m])) > 0
        labels: {severity: info}
        annotations:
          summary: "A shard has a new leader."
          runbook_url: docs/reference/runbooks.md#kvstoreleaderelection
      - alert: KvstoreManyElections
        expr: |-
          sum by (job, cluster) (increase(kvstore_raft_leader_changes_total{reason="lost"}[15m]))
          / max by (job, cluster) (kvstore_cluster_shards) >= 4
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The average shard has lost its leader four times in 15 minutes."
          runbook_url: docs/reference/runbooks.md#kvstoremanyelections
      - alert: KvstoreShardWithoutLeader
        expr: kvstore_shards_without_leader > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Shards on {{ $labels.instance }} have no leader and cannot accept writes."
          runbook_url: docs/reference/runbooks.md#kvstoreshardwithoutleader
      - alert: KvstoreUnderReplicated
        expr: sum by (job, cluster) (kvstore_shards_under_replicated) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Shards have fewer working replicas than they should."
          runbook_url: docs/reference/runbooks.md#kvstoreunderreplicated
      - alert: KvstoreSlowCommit
        expr: histogram_quantile(0.99, rate(kvstore_raft_commit_latency_seconds_bucket[5m])) > 0.25
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The P99 of commits on {{ $labels.instance }} is above 250 ms."
          runbook_url: docs/reference/runbooks.md#kvstoreslowcommit
      - alert: KvstoreSlowPeers
        expr: histogram_quantile(0.99, rate(kvstore_rpc_ping_seconds_bucket[5m])) > 0.15
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The P99 of round trips from {{ $labels.instance }} to other nodes is above 150 ms."
          runbook_url: docs/reference/runbooks.md#kvstoreslowpeers
      - alert: KvstoreClockSkew
        expr: abs(kvstore_clock_distance_milliseconds) > 500
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.instance }} is more than 500 ms away from the others."
          runbook_url: docs/reference/runbooks.md#kvstoreclockskew
      - alert: KvstoreCertificateExpires
        expr: (kvstore_tls_certificate_expiry_timestamp_seconds > 0) - time() < 14 * 86400
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The {{ $labels.certificate }} certificate of {{ $labels.instance }} expires within 14 days."
          runbook_url: docs/reference/runbooks.md#kvstorecertificateexpires
      - alert: KvstoreLdapFailing
        expr: increase(kvstore_ldap_failures_total[3m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot use an LDAP server."
          runbook_url: docs/reference/runbooks.md#kvstoreldapfailing
  - name: kvstore-storage
    rules:
      - alert: KvstoreStorageFull
        expr: 1 - kvstore_disk_free_bytes / kvstore_disk_size_bytes > 0.8
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} is more than 80% full."
          runbook_url: docs/reference/runbooks.md#kvstorestoragefull
      - alert: KvstoreDiskFullSoon
        expr: predict_linear(kvstore_disk_free_bytes[4h], 4 * 3600) < 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "At this rate the disk of {{ $labels.instance }} is full within four hours."
          runbook_url: docs/reference/runbooks.md#kvstorediskfullsoon
      - alert: KvstoreDiskFull
        expr: kvstore_wal_disk_full == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no disk space for its log and cannot store writes."
          runbook_url: docs/reference/runbooks.md#kvstorediskfull
      - alert: KvstoreShardTooLarge
        expr: sum by (job, cluster) (kvstore_shards_oversized) > 0
        for: 1h
        labels: {severity: info}
        annotations:
          summary: "A shard is large enough to split. Run `kvstore keyspace change NAME --split auto`."
          runbook_url: docs/reference/runbooks.md#kvstoreshardtoolarge
      - alert: KvstoreSlowSync
        expr: histogram_quantile(0.99, rate(kvstore_wal_sync_seconds_bucket[5m])) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The P99 of disk syncs on {{ $labels.instance }} is above 500 ms."
          runbook_url: docs/reference/runbooks.md#kvstoreslowsync
      - alert: KvstoreDamagedReplica
        expr: |-
          kvstore_replication_damaged_replicas > 0
          or increase(kvstore_replication_digest_mismatches_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has found a damaged replica."
          runbook_url: docs/reference/runbooks.md#kvstoredamagedreplica
      - alert: KvstoreBackupOld
        expr: |-
          time() - max by (job, cluster) (kvstore_backup_last_success_seconds) > 2 * 3600
          and max by (job, cluster) (kvstore_backup_scheduled) == 1
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "The changes of the last two hours have not been backed up."
          runbook_url: docs/reference/runbooks.md#kvstorebackupold
      - alert: KvstoreBackupGap
        expr: max by (job, cluster) (increase(kvstore_backup_gaps_total[1h])) > 0
        labels: {severity: warning}
        annotations:
          summary: "The backup has a gap: a time range cannot be restored."
          runbook_url: docs/reference/runbooks.md#kvstorebackupgap
      - alert: KvstoreBackupDamaged
        expr: max by (job, cluster) (kvstore_backup_damaged) > 0
        labels: {severity: warning}
        annotations:
          summary: "Objects of the backup repository are missing or damaged."
          runbook_url: docs/reference/runbooks.md#kvstorebackupdamaged
      - alert: KvstoreBackupRetentionFailing
        expr: max by (job, cluster) (kvstore_backup_unremoved_objects) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The backup store refuses to remove expired objects."
          runbook_url: docs/reference/runbooks.md#kvstorebackupretentionfailing
  - name: kvstore-feeds
    rules:
      - alert: KvstoreFeedBehind
        expr: |-
          max by (job, cluster, feed) (
            kvstore_feed_lag_seconds / kvstore_feed_hold_seconds > 0.5
            or kvstore_feed_held_bytes / kvstore_feed_hold_bytes > 0.5
          ) unless on (job, cluster, feed) kvstore_feed_state{state="lost"}
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Feed {{ $labels.feed }} has used more than half of its hold."
          runbook_url: docs/reference/runbooks.md#kvstorefeedbehind
      - alert: KvstoreFeedLost
        expr: max by (job, cluster, feed) (kvstore_feed_state{state="lost"})
        labels: {severity: critical}
        annotations:
          summary: "Feed {{ $labels.feed }} is lost, and delivers nothing until it is reset."
          runbook_url: docs/reference/runbooks.md#kvstorefeedlost
      - alert: KvstoreFeedFailing
        expr: max by (job, cluster, feed) (kvstore_feed_state{state="failing"})
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Feed {{ $labels.feed }} cannot deliver to its webhook."
          runbook_url: docs/reference/runbooks.md#kvstorefeedfailing
      - alert: KvstoreLinkRetrying
        expr: max by (job, cluster, link) (kvstore_link_state{state="retrying"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Link {{ $labels.link }} fails, and is retrying."
          runbook_url: docs/reference/runbooks.md#kvstorelinkretrying
      - alert: KvstoreLinkClockAhead
        expr: max by (job, cluster, link) (kvstore_link_state{state="clock-ahead"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Link {{ $labels.link }} waits because the clock of one site is ahead."
          runbook_url: docs/reference/runbooks.md#kvstorelinkclockahead
      - alert: KvstoreLinkNeedsRejoin
        expr: max by (job, cluster, link) (kvstore_link_state{state="needs-rejoin"})
        labels: {severity: critical}
        annotations:
          summary: "Link {{ $labels.link }} has stopped, and needs a rejoin."
          runbook_url: docs/reference/runbooks.md#kvstorelinkneedsrejoin
      - alert: KvstoreLinkBehind
        expr: |-
          max by (job, cluster, link) (kvstore_link_lag_seconds) > 300
          and on (job, cluster, link) kvstore_link_state{state=~"active|paused"}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Link {{ $labels.link }} is more than 5 minutes behind."
          runbook_url: docs/reference/runbooks.md#kvstorelinkbehind
      - alert: KvstoreLinkSilent
        expr: count by (job, cluster) (max by (job, cluster, link) (kvstore_link_state{state="silent"}))
        for: 15m
        labels: {severity: info}
        annotations:
          summary: "The owners of {{ $value }} links have stopped calling this site."
          runbook_url: docs/reference/runbooks.md#kvstorelinksilent
