# promtool test rules alerts_test.yml
# Samples are one minute apart.
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - name: KvstoreHighLatency fires
    interval: 1m
    input_series:
      - {series: 'kvstore_request_duration_seconds{instance="a",quantile="0.95"}', values: '0.101x30'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="KvstoreHighLatency",alertstate="firing"})
        eval_time: 5m
        exp_samples: [{value: 1}]
  - name: KvstoreHighLatency is silent
    interval: 1m
    input_series:
      - {series: 'kvstore_request_duration_seconds{instance="a",quantile="0.95"}', values: '0.1x30'}
      - {series: 'kvstore_request_duration_seconds{instance="b",quantile="0.95"}', values: '0 1x30'}
    alert_rule_test: [{alertname: KvstoreHighLatency, eval_time: 5m, exp_alerts: []}]

  - name: KvstoreHighErrorRate fires
    interval: 1m
    input_series:
      - {series: 'kvstore_requests_total{instance="a"}', values: '0+1000x30'}
      - {series: 'kvstore_request_errors_total{instance="a",kind="server"}', values: '0+11x30'}
      - {series: 'kvstore_request_errors_total{instance="a",kind="client"}', values: '0+500x30'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="KvstoreHighErrorRate",alertstate="firing"})
        eval_time: 3m
        exp_samples: [{value: 1}]
  - name: KvstoreHighErrorRate is silent
    interval: 1m
    input_series:
      - {series: 'kvstore_requests_total{instance="a"}', values: '0+1000x30'}
      - {series: 'kvstore_request_errors_total{instance="a",kind="server"}', values: '0+9x30'}
      - {series: 'kvstore_request_errors_total{instance="a",kind="client"}', values: '0+500x30'}
    alert_rule_test: [{alertname: KvstoreHighErrorRate, eval_time: 3m, exp_alerts: []}]

  - name: KvstoreNodeDown fires
    interval: 1m
    input_series:
      - {series: 'up{job="kvstore",instance="a"}', values: '1 0 0'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="KvstoreNodeDown",alertstate="firing"})
        eval_time: 2m
        exp_samples: [{value: 1}]
  - name: KvstoreNodeDown is silent
    interval: 1m
    input_series:
      - {series: 'up{job="kvstore",instance="a"}', values: '1 1 0'}
      - {series: 'up{job="kvstore",instance="b"}', values: '1 0 1'}
    alert_rule_test: [{alertname: KvstoreNodeDown, eval_time: 2m, exp_alerts: []}]

  - name: KvstoreMemberUnreachable fires
    interval: 1m
    input_series:
      - {series: 'kvstore_cluster_members{instance="a",state="active"}', values: '3x30'}
      - {series: 'kvstore_cluster_members_unreachable{instance="a"}', values: '1x30'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="KvstoreMemberUnreachable",alertstate="firing"})
        eval_time: 1m
        exp_samples: [{value: 1}]
  - name: KvstoreMemberUnreachable is silent
    interval: 1m
    input_series:
      - {series: 'kvstore_cluster_members{instance="a",state="active"}', values: '3x30'}
      - {series: 'kvstore_cluster_members_unreachable{instance="a"}', values: '0x30'}
    alert_rule_test: [{alertname: KvstoreMemberUnreachable, eval_time: 1m, exp_alerts: []}]

  - name: KvstoreInsufficientMembers fires
    interval: 1m
    input_series:
      - {series: 'kvstore_cluster_members{instance="a",state="active"}', values: '4x30'}
      - {series: 'kvstore_cluster_members_unreachable{instance="a"}', values: '2x30'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="KvstoreInsufficientMembers",alertstate="firing"})
        eval_time: 3m
        exp_samples: [{value: 1}]
  - name: KvstoreInsufficientMembers is silent
    interval: 1m
    input_series:
      - {series: 'kvstore_cluster_members{instance="a",state="active"}', values: '5x30'}
      - {series: 'kvstore_cluster_members_unreachable{instance="a"}', values: '2x30'}
    alert_rule_test: [{alertname: KvstoreInsufficientMembers, eval_time: 3m, exp_alerts: []}]

  - name: KvstoreClusterGone fires
    interval: 1m
    input_series:
      - {series: 'kvstore_build_info{instance="a"}', values: '1 1 stale'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="KvstoreClusterGone",alertstate="firing"})
        eval_time: 4m
        exp_samples: [{value: 1}]
  - name: KvstoreClusterGone is silent
    interval: 1m
    input_series:
      - {series: 'kvstore_build_info{instance="a"}', values: '1 1 stale'}
      - {series: 'kvstore_build_info{instance="b"}', values: '1x30'}
    alert_rule_test: [{alertname: KvstoreClusterGone, eval_time: 4m, exp_alerts: []}]

  - name: KvstoreLeaderElection fires
    interval: 1m
    input_series:
      - {series: 'kvstore_raft_leader_elections_total{instance="a"}', values: '2 2 3'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="KvstoreLeaderElection",alertstate="firing"})
        eval_time: 2m
        exp_samples: [{value: 1}]
  - name: KvstoreLeaderElection is silent
    interval: 1m
    input_series:
      - {series: 'kvstore_raft_leader_elections_total{instance="a"}', values: '2 2 2'}
    alert_rule_test: [{alertname: KvstoreLeaderElection, eval_time: 2m, exp_alerts: []}]

  - name: KvstoreManyElections fires
    interval: 1m
    input_series:
      - {series: 'kvstore_raft_leader_changes_total{instance="a",reason="lost"}', values: '0+1x30'}
      - {series: 'kvstore_cluster_shards{instance="a"}', values: '2x30'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="KvstoreManyElections",alertstate="firing"})
        eval_time: 20m
        exp_samples: [{value: 1}]
  - name: KvstoreManyElections is silent
    interval: 1m
    input_series:
      - {series: 'kvstore_raft_leader_changes_total{instance="a",reason="asked"}', values: '0+1x30'}
      - {series: 'kvstore_cluster_shards{instance="a"}', values: '2x30'}
    alert_rule_test: [{alertname: KvstoreManyElections, eval_time: 20m, exp_alerts: []}]

  - name: KvstoreShardWithoutLeader fires
    interval: 1m
    input_series:
      - {series: 'kvstore_shards_without_leader{instance="a"}', values: '0 1 1'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="KvstoreShardWithoutLeader",alertstate="firing"})
        eval_time: 2m
        exp_samples: [{value: 1}]
  - name: KvstoreShardWithoutLeader is silent
    interval: 1m
    input_series:
      - {series: 'kvstore_shards_without_leader{instance="a"}', values: '0 1 0'}
    alert_rule_test: [{alertname: KvstoreShardWithoutLeader, eval_time: 2m, exp_alerts: []}]

  - name: KvstoreUnderReplicated fires
    interval: 1m
    input_series:
      - {series: 'kvstore_shards_under_replicated{instance="a"}', values: '1x30'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="KvstoreUnderReplicated",alertstate="firing"})
        eval_time: 15m
        exp_samples: [{value: 1}]
  - name: KvstoreUnderReplicated is silent
    interval: 1m
    input_series:
      - {series: 'kvstore_shards_under_replicated{instance="a"}', values: '1x10 0x10'}
    alert_rule_test: [{alertname: KvstoreUnderReplicated, eval_time: 15m, exp_alerts: []}]

  - name: KvstoreSlowCommit fires
    interval: 1m
    input_series:
      - {series: 'kvstore_raft_commit_latency_seconds_bucket{instance="a",le="0.25"}', values: '0+95x30'}
      - {series: 'kvstore_raft_commit_latency_seconds_bucket{instance="a",le="0.5"}', values: '0+100x30'}
      - {series: 'kvstore_raft_commit_latency_seconds_bucket{instance="a",le="+Inf"}', values: '0+100x30'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="KvstoreSlowCommit",alertstate="firing"})
        eval_time: 15m
        exp_samples: [{value: 1}]
  - name: KvstoreSlowCommit is silent
    interval: 1m
    input_series:
      - {series: 'kvstore_raft_commit_latency_seconds_bucket{instance="a",le="0.25"}', values: '0+100x30'}
      - {series: 'kvstore_raft_commit_latency_seconds_bucket{instance="a",le="0.5"}', values: '0+100x30'}
      - {series: 'kvstore_raft_commit_latency_seconds_bucket{instance="a",le="+Inf"}', values: '0+100x30'}
    alert_rule_test: [{alertname: KvstoreSlowCommit, eval_time: 15m, exp_alerts: []}]

  - name: KvstoreSlowPeers fires
    interval: 1m
    input_series:
      - {series: 'kvstore_rpc_ping_seconds_bucket{instance="a",le="0.1"}', values: '0+95x30'}
      - {series: 'kvstore_rpc_ping_seconds_bucket{instance="a",le="0.25"}', values: '0+100x30'}
      - {series: 'kvstore_rpc_ping_seconds_bucket{instance="a",le="+Inf"}', values: '0+100x30'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="KvstoreSlowPeers",alertstate="firing"})
        eval_time: 15m
        exp_samples: [{value: 1}]
  - name: KvstoreSlowPeers is silent
    interval: 1m
    input_series:
      - {series: 'kvstore_rpc_ping_seconds_bucket{instance="a",le="0.1"}', values: '0+100x30'}
      - {series: 'kvstore_rpc_ping_seconds_bucket{instance="a",le="0.25"}', values: '0+100x30'}
      - {series: 'kvstore_rpc_ping_seconds_bucket{instance="a",le="+Inf"}', values: '0+100x30'}
    alert_rule_test: [{alertname: KvstoreSlowPeers, eval_time: 15m, exp_alerts: []}]

  - name: KvstoreClockSkew fires
    interval: 1m
    input_series:
      - {series: 'kvstore_clock_distance_milliseconds{instance="a"}', values: '-600x30'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="KvstoreClockSkew",alertstate="firing"})
        eval_time: 5m
        exp_samples: [{value: 1}]
  - name: KvstoreClockSkew is silent
    interval: 1m
    input_series:
      - {series: 'kvstore_clock_distance_milliseconds{instance="a"}', values: '400x30'}
    alert_rule_test: [{alertname: KvstoreClockSkew, eval_time: 5m, exp_alerts: []}]

  - name: KvstoreCertificateExpires fires
    interval: 1m
    input_series:
      - {series: 'kvstore_tls_certificate_expiry_timestamp_seconds{instance="a"}', values: '1123200x30'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="KvstoreCertificateExpires",alertstate="firing"})
        eval_time: 5m
        exp_samples: [{value: 1}]
  - name: KvstoreCertificateExpires is silent
    interval: 1m
    input_series:
      - {series: 'kvstore_tls_certificate_expiry_timestamp_seconds{instance="a"}', values: '1296000x30'}
      - {series: 'kvstore_tls_certificate_expiry_timestamp_seconds{instance="b"}', values: '0x30'}
    alert_rule_test: [{alertname: KvstoreCertificateExpires, eval_time: 5m, exp_alerts: []}]

  - name: KvstoreLdapFailing fires
    interval: 1m
    input_series:
      - {series: 'kvstore_ldap_failures_total{instance="a"}', values: '0+1x10'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="KvstoreLdapFailing",alertstate="firing"})
        eval_time: 7m
        exp_samples: [{value: 1}]
  - name: KvstoreLdapFailing is silent
    interval: 1m
    input_series:
      - {series: 'kvstore_ldap_failures_total{instance="a"}', values: '0 9x10'}
    alert_rule_test: [{alertname: KvstoreLdapFailing, eval_time: 7m, exp_alerts: []}]

  - name: KvstoreStorageFull fires
    interval: 1m
    input_series:
      - {series: 'kvstore_disk_free_bytes{instance="a"}', values: '199'}
      - {series: 'kvstore_disk_size_bytes{instance="a"}', values: '1000x300'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="KvstoreStorageFull",alertstate="firing"})
        eval_time: 0m
        exp_samples: [{value: 1}]
  - name: KvstoreStorageFull is silent
    interval: 1m
    input_series:
      - {series: 'kvstore_disk_free_bytes{instance="a"}', values: '201'}
      - {series: 'kvstore_disk_size_bytes{instance="a"}', values: '1000x300'}
    alert_rule_test: [{alertname: KvstoreStorageFull, eval_time: 0m, exp_alerts: []}]

  - name: KvstoreDiskFullSoon fires
    interval: 1m
    input_series:
      - {series: 'kvstore_disk_free_bytes{instance="a"}', values: '1000-5x60'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="KvstoreDiskFullSoon",alertstate="firing"})
        eval_time: 40m
        exp_samples: [{value: 1}]
  - name: KvstoreDiskFullSoon is silent
    interval: 1m
    input_series:
      - {series: 'kvstore_disk_free_bytes{instance="a"}', values: '1000-1x60'}
    alert_rule_test: [{alertname: KvstoreDiskFullSoon, eval_time: 40m, exp_alerts: []}]

  - name: KvstoreDiskFull fires
    interval: 1m
    input_series:
      - {series: 'kvstore_wal_disk_full{instance="a"}', values: '1 1'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="KvstoreDiskFull",alertstate="firing"})
        eval_time: 1m
        exp_samples: [{value: 1}]
  - name: KvstoreDiskFull is silent
    interval: 1m
    input_series:
      - {series: 'kvstore_wal_disk_full{instance="a"}', values: '1 0'}
    alert_rule_test: [{alertname: KvstoreDiskFull, eval_time: 1m, exp_alerts: []}]

  - name: KvstoreShardTooLarge fires
    interval: 1m
    input_series:
      - {series: 'kvstore_shards_oversized{instance="a"}', values: '1x30 0x30'}
      - {series: 'kvstore_shards_oversized{instance="b"}', values: '0x30 1x30'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="KvstoreShardTooLarge",alertstate="firing"})
        eval_time: 61m
        exp_samples: [{value: 1}]
  - name: KvstoreShardTooLarge is silent
    interval: 1m
    input_series:
      - {series: 'kvstore_shards_oversized{instance="a"}', values: '1x30 0x31'}
    alert_rule_test: [{alertname: KvstoreShardTooLarge, eval_time: 61m, exp_alerts: []}]

  - name: KvstoreSlowSync fires
    interval: 1m
    input_series:
      - {series: 'kvstore_wal_sync_seconds_bucket{instance="a",le="0.5"}', values: '0+95x30'}
      - {series: 'kvstore_wal_sync_seconds_bucket{instance="a",le="1"}', values: '0+100x30'}
      - {series: 'kvstore_wal_sync_seconds_bucket{instance="a",le="+Inf"}', values: '0+100x30'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="KvstoreSlowSync",alertstate="firing"})
        eval_time: 15m
        exp_samples: [{value: 1}]
  - name: KvstoreSlowSync is silent
    interval: 1m
    input_series:
      - {series: 'kvstore_wal_sync_seconds_bucket{instance="a",le="0.5"}', values: '0+100x30'}
      - {series: 'kvstore_wal_sync_seconds_bucket{instance="a",le="1"}', values: '0+100x30'}
      - {series: 'kvstore_wal_sync_seconds_bucket{instance="a",le="+Inf"}', values: '0+100x30'}
    alert_rule_test: [{alertname: KvstoreSlowSync, eval_time: 15m, exp_alerts: []}]

  - name: KvstoreDamagedReplica fires
    interval: 1m
    input_series:
      - {series: 'kvstore_replication_damaged_replicas{instance="a"}', values: '0 1'}
      - {series: 'kvstore_replication_digest_mismatches_total{instance="b"}', values: '0 1'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="KvstoreDamagedReplica",alertstate="firing"})
        eval_time: 1m
        exp_samples: [{value: 2}]
  - name: KvstoreDamagedReplica is silent
    interval: 1m
    input_series:
      - {series: 'kvstore_replication_damaged_replicas{instance="a"}', values: '0 0'}
      - {series: 'kvstore_replication_digest_mismatches_total{instance="a"}', values: '1 1'}
    alert_rule_test: [{alertname: KvstoreDamagedReplica, eval_time: 1m, exp_alerts: []}]

  - name: KvstoreBackupOld fires
    interval: 1m
    input_series:
      - {series: 'kvstore_backup_last_success_seconds{instance="a"}', values: '60x200'}
      - {series: 'kvstore_backup_scheduled{instance="a"}', values: '1x200'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="KvstoreBackupOld",alertstate="firing"})
        eval_time: 160m
        exp_samples: [{value: 1}]
  - name: KvstoreBackupOld is silent
    interval: 1m
    input_series:
      - {series: 'kvstore_backup_last_success_seconds{instance="a"}', values: '0+60x200'}
      - {series: 'kvstore_backup_scheduled{instance="a"}', values: '1x200'}
      - {series: 'kvstore_backup_last_success_seconds{instance="a",cluster="off"}', values: '0x200'}
      - {series: 'kvstore_backup_scheduled{instance="a",cluster="off"}', values: '0x200'}
    alert_rule_test: [{alertname: KvstoreBackupOld, eval_time: 160m, exp_alerts: []}]

  - name: KvstoreBackupGap fires
    interval: 1m
    input_series:
      - {series: 'kvstore_backup_gaps_total{instance="a"}', values: '0 1'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="KvstoreBackupGap",alertstate="firing"})
        eval_time: 1m
        exp_samples: [{value: 1}]
  - name: KvstoreBackupGap is silent
    interval: 1m
    input_series:
      - {series: 'kvstore_backup_gaps_total{instance="a"}', values: '1 1'}
    alert_rule_test: [{alertname: KvstoreBackupGap, eval_time: 1m, exp_alerts: []}]

  - name: KvstoreBackupDamaged fires
    interval: 1m
    input_series:
      - {series: 'kvstore_backup_damaged{instance="a"}', values: '0 1'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="KvstoreBackupDamaged",alertstate="firing"})
        eval_time: 1m
        exp_samples: [{value: 1}]
  - name: KvstoreBackupDamaged is silent
    interval: 1m
    input_series:
      - {series: 'kvstore_backup_damaged{instance="a"}', values: '1 0'}
    alert_rule_test: [{alertname: KvstoreBackupDamaged, eval_time: 1m, exp_alerts: []}]

  - name: KvstoreBackupRetentionFailing fires
    interval: 1m
    input_series:
      - {series: 'kvstore_backup_unremoved_objects{instance="a"}', values: '3x61'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="KvstoreBackupRetentionFailing",alertstate="firing"})
        eval_time: 61m
        exp_samples: [{value: 1}]
  - name: KvstoreBackupRetentionFailing is silent
    interval: 1m
    input_series:
      - {series: 'kvstore_backup_unremoved_objects{instance="a"}', values: '3x30 0x31'}
    alert_rule_test: [{alertname: KvstoreBackupRetentionFailing, eval_time: 61m, exp_alerts: []}]

  - name: KvstoreFeedBehind fires
    interval: 1m
    input_series:
      - {series: 'kvstore_feed_lag_seconds{instance="a",feed="old"}', values: '51x2'}
      - {series: 'kvstore_feed_hold_seconds{instance="a",feed="old"}', values: '100x2'}
      - {series: 'kvstore_feed_lag_seconds{instance="b",feed="old"}', values: '51x2'}
      - {series: 'kvstore_feed_hold_seconds{instance="b",feed="old"}', values: '100x2'}
      - {series: 'kvstore_feed_held_bytes{instance="a",feed="large"}', values: '501x2'}
      - {series: 'kvstore_feed_hold_bytes{instance="a",feed="large"}', values: '1000x2'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="KvstoreFeedBehind",alertstate="firing"})
        eval_time: 2m
        exp_samples: [{value: 2}]
  - name: KvstoreFeedBehind is silent
    interval: 1m
    input_series:
      - {series: 'kvstore_feed_lag_seconds{instance="a",feed="f"}', values: '50x2'}
      - {series: 'kvstore_feed_hold_seconds{instance="a",feed="f"}', values: '100x2'}
      - {series: 'kvstore_feed_held_bytes{instance="a",feed="f"}', values: '500x2'}
      - {series: 'kvstore_feed_hold_bytes{instance="a",feed="f"}', values: '1000x2'}
      - {series: 'kvstore_feed_lag_seconds{instance="a",feed="gone"}', values: '200x2'}
      - {series: 'kvstore_feed_hold_seconds{instance="a",feed="gone"}', values: '100x2'}
      - {series: 'kvstore_feed_state{instance="a",feed="gone",state="lost"}', values: '1x2'}
    alert_rule_test: [{alertname: KvstoreFeedBehind, eval_time: 2m, exp_alerts: []}]

  - name: KvstoreFeedLost fires
    interval: 1m
    input_series:
      - {series: 'kvstore_feed_state{instance="a",feed="f",state="lost"}', values: '1x1'}
      - {series: 'kvstore_feed_state{instance="b",feed="f",state="lost"}', values: '1x1'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="KvstoreFeedLost",alertstate="firing"})
        eval_time: 1m
        exp_samples: [{value: 1}]
  - name: KvstoreFeedLost is silent
    interval: 1m
    input_series:
      - {series: 'kvstore_feed_state{instance="a",feed="f",state="active"}', values: '1x1'}
    alert_rule_test: [{alertname: KvstoreFeedLost, eval_time: 1m, exp_alerts: []}]

  - name: KvstoreFeedFailing fires
    interval: 1m
    input_series:
      - {series: 'kvstore_feed_state{instance="a",feed="f",state="failing"}', values: '1x11'}
      - {series: 'kvstore_feed_state{instance="b",feed="f",state="failing"}', values: '1x11'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="KvstoreFeedFailing",alertstate="firing"})
        eval_time: 11m
        exp_samples: [{value: 1}]
  - name: KvstoreFeedFailing is silent
    interval: 1m
    input_series:
      - {series: 'kvstore_feed_state{instance="a",feed="f",state="failing"}', values: '1x3 stale'}
      - {series: 'kvstore_feed_state{instance="a",feed="f",state="active"}', values: '_x4 1x7'}
    alert_rule_test: [{alertname: KvstoreFeedFailing, eval_time: 11m, exp_alerts: []}]

  - name: KvstoreLinkRetrying fires
    interval: 1m
    input_series:
      - {series: 'kvstore_link_state{instance="a",link="us",state="retrying"}', values: '1x6'}
      - {series: 'kvstore_link_state{instance="b",link="us",state="retrying"}', values: '1x6'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="KvstoreLinkRetrying",alertstate="firing"})
        eval_time: 6m
        exp_samples: [{value: 1}]
  - name: KvstoreLinkRetrying is silent
    interval: 1m
    input_series:
      - {series: 'kvstore_link_state{instance="a",link="us",state="retrying"}', values: '1x3 stale'}
      - {series: 'kvstore_link_state{instance="a",link="us",state="active"}', values: '_x4 1x2'}
    alert_rule_test: [{alertname: KvstoreLinkRetrying, eval_time: 6m, exp_alerts: []}]

  - name: KvstoreLinkClockAhead fires
    interval: 1m
    input_series:
      - {series: 'kvstore_link_state{instance="a",link="us",state="clock-ahead"}', values: '1x6'}
      - {series: 'kvstore_link_state{instance="b",link="us",state="clock-ahead"}', values: '1x6'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="KvstoreLinkClockAhead",alertstate="firing"})
        eval_time: 6m
        exp_samples: [{value: 1}]
  - name: KvstoreLinkClockAhead is silent
    interval: 1m
    input_series:
      - {series: 'kvstore_link_state{instance="a",link="us",state="clock-ahead"}', values: '1x3 stale'}
      - {series: 'kvstore_link_state{instance="a",link="us",state="active"}', values: '_x4 1x2'}
    alert_rule_test: [{alertname: KvstoreLinkClockAhead, eval_time: 6m, exp_alerts: []}]

  - name: KvstoreLinkNeedsRejoin fires
    interval: 1m
    input_series:
      - {series: 'kvstore_link_state{instance="a",link="us",state="needs-rejoin"}', values: '1x1'}
      - {series: 'kvstore_link_state{instance="b",link="us",state="needs-rejoin"}', values: '1x1'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="KvstoreLinkNeedsRejoin",alertstate="firing"})
        eval_time: 1m
        exp_samples: [{value: 1}]
  - name: KvstoreLinkNeedsRejoin is silent
    interval: 1m
    input_series:
      - {series: 'kvstore_link_state{instance="a",link="us",state="active"}', values: '1x1'}
    alert_rule_test: [{alertname: KvstoreLinkNeedsRejoin, eval_time: 1m, exp_alerts: []}]

  - name: KvstoreLinkBehind fires
    interval: 1m
    input_series:
      - {series: 'kvstore_link_lag_seconds{instance="a",link="us"}', values: '301x6'}
      - {series: 'kvstore_link_lag_seconds{instance="b",link="us"}', values: '301x6'}
      - {series: 'kvstore_link_state{instance="a",link="us",state="active"}', values: '1x6'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="KvstoreLinkBehind",alertstate="firing"})
        eval_time: 6m
        exp_samples: [{value: 1}]
  - name: KvstoreLinkBehind is silent
    interval: 1m
    input_series:
      - {series: 'kvstore_link_lag_seconds{instance="a",link="us"}', values: '300x6'}
      - {series: 'kvstore_link_state{instance="a",link="us",state="active"}', values: '1x6'}
      - {series: 'kvstore_link_lag_seconds{instance="a",link="config@shop"}', values: '900x6'}
      - {series: 'kvstore_link_state{instance="a",link="config@shop",state="silent"}', values: '1x6'}
    alert_rule_test: [{alertname: KvstoreLinkBehind, eval_time: 6m, exp_alerts: []}]

  - name: KvstoreLinkSilent fires
    interval: 1m
    input_series:
      - {series: 'kvstore_link_state{instance="a",link="config@shop1",state="silent"}', values: '1x16'}
      - {series: 'kvstore_link_state{instance="a",link="config@shop2",state="silent"}', values: '1x16'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="KvstoreLinkSilent",alertstate="firing"})
        eval_time: 16m
        exp_samples: [{value: 1}]
  - name: KvstoreLinkSilent is silent
    interval: 1m
    input_series:
      - {series: 'kvstore_link_state{instance="a",link="config@shop1",state="active"}', values: '1x16'}
    alert_rule_test: [{alertname: KvstoreLinkSilent, eval_time: 16m, exp_alerts: []}]
