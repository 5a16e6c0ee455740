# promtool test rules alerts.test.yml
# Each rule must fire for the instance named "bad", and stay silent for the healthy ones beside it.
rule_files: [alerts.yml]
evaluation_interval: 15s
tests:
  - interval: 15s
    input_series:
      - {series: 'up{job="replication", instance="bad"}', values: 0x20}
      - {series: 'up{job="replication", instance="good"}', values: 1x20}
      - {series: 'up{job="other", instance="other"}', values: 0x20}
    alert_rule_test:
      - {alertname: ReplicationNodeDown, eval_time: 15s}
      - alertname: ReplicationNodeDown
        eval_time: 1m
        exp_alerts:
          - exp_labels: {severity: critical, instance: bad, job: replication}
            exp_annotations:
              summary: bad cannot be scraped.
              runbook_url: docs/operate/troubleshooting.md#a-node-stops-or-does-not-start

  - interval: 15s
    input_series:
      - {series: 'replication_raft_has_leader{instance="bad", replication_group_name="kv"}', values: 0x20}
      - {series: 'replication_raft_has_leader{instance="good", replication_group_name="kv"}', values: 1 0 1x18}
    alert_rule_test:
      - {alertname: ReplicationNoLeader, eval_time: 15s}
      - alertname: ReplicationNoLeader
        eval_time: 1m
        exp_alerts:
          - exp_labels: {severity: critical, instance: bad, replication_group_name: kv}
            exp_annotations:
              summary: bad knows no leader of kv.
              runbook_url: docs/operate/troubleshooting.md#a-group-has-no-leader

  - interval: 15s
    input_series:
      - {series: 'replication_storage_damaged{instance="bad", replication_group_name="kv"}', values: 1x40}
      - {series: 'replication_storage_damaged{instance="good", replication_group_name="kv"}', values: 1x4 0x35}
    alert_rule_test:
      - alertname: ReplicationReplicaDamaged
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: critical, instance: bad, replication_group_name: kv}
            exp_annotations:
              summary: bad still has a damaged replica of kv.
              runbook_url: docs/operate/troubleshooting.md#a-replica-is-damaged

  - interval: 15s
    input_series:
      - {series: 'replication_storage_damage_found{instance="bad", replication_group_name="kv"}', values: 0 1x39}
      - {series: 'replication_storage_damage_found{instance="good", replication_group_name="kv"}', values: 0x40}
    alert_rule_test:
      - alertname: ReplicationDamageFound
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: warning, instance: bad, replication_group_name: kv}
            exp_annotations:
              summary: bad found a damaged file of kv.
              runbook_url: docs/operate/troubleshooting.md#a-replica-is-damaged

  - interval: 15s
    input_series:
      - {series: 'replication_raft_spare_voters{instance="bad", replication_group_name="kv"}', values: 0x20}
      - {series: 'replication_raft_follower_active{instance="bad", replication_group_name="kv", replication_peer_id="2"}', values: 0x20}
      - {series: 'replication_raft_spare_voters{instance="five-voters", replication_group_name="kv"}', values: 1x20}
      - {series: 'replication_raft_follower_active{instance="five-voters", replication_group_name="kv", replication_peer_id="2"}', values: 0x20}
      - {series: 'replication_raft_spare_voters{instance="single-node", replication_group_name="kv"}', values: 0x20}
    alert_rule_test:
      - {alertname: ReplicationNoSpareVoter, eval_time: 15s}
      - alertname: ReplicationNoSpareVoter
        eval_time: 1m
        exp_alerts:
          - exp_labels: {severity: warning, instance: bad, replication_group_name: kv}
            exp_annotations:
              summary: kv loses its majority if another voter fails.
              runbook_url: docs/operate/troubleshooting.md#a-member-is-down-or-lags

  - interval: 1m
    input_series:
      - {series: 'replication_raft_follower_active{instance="bad", replication_group_name="kv", replication_peer_id="2"}', values: 0x20}
      - {series: 'replication_raft_follower_active{instance="restarted", replication_group_name="kv", replication_peer_id="2"}', values: 1 0 0 1x17}
    alert_rule_test:
      - {alertname: ReplicationMemberUnresponsive, eval_time: 15s}
      - alertname: ReplicationMemberUnresponsive
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, instance: bad, replication_group_name: kv, replication_peer_id: 2}
            exp_annotations:
              summary: Node 2 does not respond to the leader of kv.
              runbook_url: docs/operate/troubleshooting.md#a-member-is-down-or-lags

  - interval: 1m
    input_series:
      - {series: 'replication_raft_follower_lag{instance="bad", replication_group_name="kv", replication_peer_id="2"}', values: 5000x20}
      - {series: 'replication_raft_follower_active{instance="bad", replication_group_name="kv", replication_peer_id="2"}', values: 1x20}
      - {series: 'replication_raft_follower_lag{instance="good", replication_group_name="kv", replication_peer_id="2"}', values: 20x20}
      - {series: 'replication_raft_follower_active{instance="good", replication_group_name="kv", replication_peer_id="2"}', values: 1x20}
      - {series: 'replication_raft_follower_lag{instance="down", replication_group_name="kv", replication_peer_id="2"}', values: 5000x20}
      - {series: 'replication_raft_follower_active{instance="down", replication_group_name="kv", replication_peer_id="2"}', values: 0x20}
    alert_rule_test:
      - {alertname: ReplicationFollowerLagging, eval_time: 15s}
      - alertname: ReplicationFollowerLagging
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, instance: bad, replication_group_name: kv, replication_peer_id: 2}
            exp_annotations:
              summary: Node 2 lags behind the leader of kv.
              runbook_url: docs/operate/troubleshooting.md#a-member-is-down-or-lags

  - interval: 1m
    input_series:
      - {series: 'replication_raft_apply_lag{instance="bad", replication_group_name="kv"}', values: 5000x20}
      - {series: 'replication_raft_apply_lag{instance="good", replication_group_name="kv"}', values: 3x20}
    alert_rule_test:
      - {alertname: ReplicationApplyLagging, eval_time: 15s}
      - alertname: ReplicationApplyLagging
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, instance: bad, replication_group_name: kv}
            exp_annotations:
              summary: bad applies the entries of kv too slowly.
              runbook_url: docs/operate/troubleshooting.md#a-member-is-down-or-lags

  - interval: 1m
    input_series:
      - {series: 'replication_raft_leader_changes_total{instance="bad", replication_group_name="kv"}', values: 1+1x20}
      - {series: 'replication_raft_leader_changes_total{instance="rolling-restart", replication_group_name="kv"}', values: 1 1 2 2 3 3 4x14}
    alert_rule_test:
      - {alertname: ReplicationFrequentLeaderChanges, eval_time: 15s}
      - alertname: ReplicationFrequentLeaderChanges
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, instance: bad, replication_group_name: kv}
            exp_annotations:
              summary: bad saw more than 5 leader changes of kv in 10 minutes.
              runbook_url: docs/operate/troubleshooting.md#slow-requests-or-frequent-elections

  - interval: 15s
    input_series:
      - {series: 'replication_request_duration_seconds_count{instance="bad", replication_group_name="kv", replication_outcome="ok"}', values: 0+90x20}
      - {series: 'replication_request_duration_seconds_count{instance="bad", replication_group_name="kv", replication_outcome="unavailable"}', values: 0+10x20}
      - {series: 'replication_request_duration_seconds_count{instance="good", replication_group_name="kv", replication_outcome="condition_failed"}', values: 0+50x20}
      - {series: 'replication_request_duration_seconds_count{instance="good", replication_group_name="kv", replication_outcome="refused"}', values: 0+50x20}
      - {series: 'replication_request_duration_seconds_count{instance="good", replication_group_name="kv", replication_outcome="rejected"}', values: 0+1x20}
    alert_rule_test:
      - {alertname: ReplicationRequestsFailing, eval_time: 15s}
      - alertname: ReplicationRequestsFailing
        eval_time: 1m
        exp_alerts:
          - exp_labels: {severity: critical, instance: bad, replication_group_name: kv}
            exp_annotations:
              summary: More than 5% of the requests to kv fail on bad.
              runbook_url: docs/operate/troubleshooting.md#requests-fail

  - interval: 1m
    input_series:
      - {series: 'replication_raft_commit_duration_seconds_bucket{instance="bad", replication_group_name="kv", le="0.5"}', values: 0+90x20}
      - {series: 'replication_raft_commit_duration_seconds_bucket{instance="bad", replication_group_name="kv", le="1"}', values: 0+100x20}
      - {series: 'replication_raft_commit_duration_seconds_bucket{instance="bad", replication_group_name="kv", le="+Inf"}', values: 0+100x20}
      - {series: 'replication_raft_commit_duration_seconds_bucket{instance="good", replication_group_name="kv", le="0.5"}', values: 0+100x20}
      - {series: 'replication_raft_commit_duration_seconds_bucket{instance="good", replication_group_name="kv", le="1"}', values: 0+100x20}
      - {series: 'replication_raft_commit_duration_seconds_bucket{instance="good", replication_group_name="kv", le="+Inf"}', values: 0+100x20}
    alert_rule_test:
      - {alertname: ReplicationSlowCommits, eval_time: 15s}
      - alertname: ReplicationSlowCommits
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, instance: bad, replication_group_name: kv}
            exp_annotations:
              summary: The p99 commit latency of kv exceeds 500 ms on bad.
              runbook_url: docs/operate/troubleshooting.md#slow-requests-or-frequent-elections

  - interval: 1m
    input_series:
      - {series: 'replication_storage_flush_duration_seconds_bucket{instance="bad", le="0.1"}', values: 0+90x20}
      - {series: 'replication_storage_flush_duration_seconds_bucket{instance="bad", le="0.25"}', values: 0+100x20}
      - {series: 'replication_storage_flush_duration_seconds_bucket{instance="bad", le="+Inf"}', values: 0+100x20}
      - {series: 'replication_storage_flush_duration_seconds_bucket{instance="good", le="0.1"}', values: 0+100x20}
      - {series: 'replication_storage_flush_duration_seconds_bucket{instance="good", le="0.25"}', values: 0+100x20}
      - {series: 'replication_storage_flush_duration_seconds_bucket{instance="good", le="+Inf"}', values: 0+100x20}
    alert_rule_test:
      - {alertname: ReplicationSlowDisk, eval_time: 15s}
      - alertname: ReplicationSlowDisk
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, instance: bad}
            exp_annotations:
              summary: The p99 flush latency exceeds 100 ms on bad.
              runbook_url: docs/operate/troubleshooting.md#slow-requests-or-frequent-elections

  - interval: 1m
    input_series:
      - {series: 'replication_quota_usage_bytes{instance="bad", replication_quota_name="memory"}', values: 90x20}
      - {series: 'replication_quota_limit_bytes{instance="bad", replication_quota_name="memory"}', values: 100x20}
      - {series: 'replication_quota_usage_bytes{instance="good", replication_quota_name="memory"}', values: 80x20}
      - {series: 'replication_quota_limit_bytes{instance="good", replication_quota_name="memory"}', values: 100x20}
    alert_rule_test:
      - {alertname: ReplicationQuotaNearlyFull, eval_time: 15s}
      - alertname: ReplicationQuotaNearlyFull
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, instance: bad, replication_quota_name: memory}
            exp_annotations:
              summary: bad uses more than 85% of its memory quota.
              runbook_url: docs/operate/troubleshooting.md#a-quota-is-nearly-reached

  - interval: 1m
    input_series:
      - {series: 'replication_storage_disk_available_bytes{instance="bad"}', values: 300x20}
      - {series: 'replication_storage_disk_reserve_bytes{instance="bad"}', values: 100x20}
      - {series: 'replication_storage_disk_available_bytes{instance="filling"}', values: 10000-100x20}
      - {series: 'replication_storage_disk_reserve_bytes{instance="filling"}', values: 100x20}
      - {series: 'replication_storage_disk_available_bytes{instance="good"}', values: 10000-1x20}
      - {series: 'replication_storage_disk_reserve_bytes{instance="good"}', values: 100x20}
    alert_rule_test:
      - {alertname: ReplicationDiskNearlyFull, eval_time: 15s}
      - alertname: ReplicationDiskNearlyFull
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, instance: bad}
            exp_annotations:
              summary: The disk of bad is near its reserve, or will reach it within 4 hours.
              runbook_url: docs/operate/troubleshooting.md#a-quota-is-nearly-reached
          - exp_labels: {severity: warning, instance: filling}
            exp_annotations:
              summary: The disk of filling is near its reserve, or will reach it within 4 hours.
              runbook_url: docs/operate/troubleshooting.md#a-quota-is-nearly-reached

  - interval: 1m
    input_series:
      - {series: 'replication_watch_active{instance="bad", replication_group_name="kv"}', values: 90x20}
      - {series: 'replication_watch_limit{instance="bad", replication_group_name="kv"}', values: 100x20}
      - {series: 'replication_watch_active{instance="good", replication_group_name="kv"}', values: 10x20}
      - {series: 'replication_watch_limit{instance="good", replication_group_name="kv"}', values: 100x20}
    alert_rule_test:
      - {alertname: ReplicationWatchersNearLimit, eval_time: 15s}
      - alertname: ReplicationWatchersNearLimit
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, instance: bad, replication_group_name: kv}
            exp_annotations:
              summary: bad serves more than 85% of the watches that kv accepts.
              runbook_url: docs/operate/troubleshooting.md#a-quota-is-nearly-reached

  - interval: 15s
    input_series:
      - {series: 'replication_link_up{instance="bad", replication_group_name="kv", replication_link_name="dr"}', values: 0x20}
      - {series: 'replication_link_up{instance="good", replication_group_name="kv", replication_link_name="dr"}', values: 1x20}
    alert_rule_test:
      - {alertname: ReplicationLinkDown, eval_time: 15s}
      - alertname: ReplicationLinkDown
        eval_time: 1m
        exp_alerts:
          - exp_labels: {severity: warning, instance: bad, replication_group_name: kv, replication_link_name: dr}
            exp_annotations:
              summary: Link dr of kv reports an error.
              runbook_url: docs/operate/troubleshooting.md#a-link-is-down-or-lags

  - interval: 1m
    input_series:
      - {series: 'replication_link_rpo_seconds{instance="bad", replication_group_name="kv", replication_link_name="dr"}', values: 90x20}
      - {series: 'replication_raft_is_leader{instance="bad", replication_group_name="kv"}', values: 1x20}
      - {series: 'replication_link_rpo_seconds{instance="follower", replication_group_name="kv", replication_link_name="dr"}', values: 90x20}
      - {series: 'replication_raft_is_leader{instance="follower", replication_group_name="kv"}', values: 0x20}
      - {series: 'replication_link_rpo_seconds{instance="good", replication_group_name="kv", replication_link_name="dr"}', values: 1x20}
      - {series: 'replication_raft_is_leader{instance="good", replication_group_name="kv"}', values: 1x20}
    alert_rule_test:
      - {alertname: ReplicationLinkRpoHigh, eval_time: 15s}
      - alertname: ReplicationLinkRpoHigh
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: critical, instance: bad, replication_group_name: kv, replication_link_name: dr}
            exp_annotations:
              summary: A failover of kv over link dr could lose more than a minute of writes.
              runbook_url: docs/operate/troubleshooting.md#a-link-is-down-or-lags

  - interval: 1m
    input_series:
      - {series: 'replication_standby_up{otel_scope_replication_cluster_id="lost"}', values: 0x20}
      - {series: 'replication_standby_rpo_seconds{otel_scope_replication_cluster_id="lost"}', values: 90x20}
      - {series: 'replication_standby_problems{otel_scope_replication_cluster_id="lost"}', values: 1x20}
      - {series: 'replication_standby_unprotected_outboxes{otel_scope_replication_cluster_id="lost"}', values: 1x20}
      - {series: 'replication_standby_unprotected{otel_scope_replication_cluster_id="lost", replication_group_name="a"}', values: 1x20}
      - {series: 'replication_standby_unprotected{otel_scope_replication_cluster_id="lost", replication_group_name="b"}', values: 1x20}
      - {series: 'replication_standby_up{otel_scope_replication_cluster_id="bad"}', values: 1x20}
      - {series: 'replication_standby_rpo_seconds{otel_scope_replication_cluster_id="bad"}', values: 90x20}
      - {series: 'replication_standby_problems{otel_scope_replication_cluster_id="bad"}', values: 1x20}
      - {series: 'replication_standby_unprotected_outboxes{otel_scope_replication_cluster_id="bad"}', values: 1x20}
      - {series: 'replication_standby_unprotected{otel_scope_replication_cluster_id="bad", replication_group_name="a"}', values: 1x20}
      - {series: 'replication_standby_unprotected{otel_scope_replication_cluster_id="bad", replication_group_name="b"}', values: 1x20}
      - {series: 'replication_standby_up{otel_scope_replication_cluster_id="good"}', values: 1x20}
      - {series: 'replication_standby_rpo_seconds{otel_scope_replication_cluster_id="good"}', values: 1x20}
      - {series: 'replication_standby_problems{otel_scope_replication_cluster_id="good"}', values: 0x20}
      - {series: 'replication_standby_unprotected_outboxes{otel_scope_replication_cluster_id="good"}', values: 0x20}
      - {series: 'replication_standby_unprotected{otel_scope_replication_cluster_id="good", replication_group_name="a"}', values: 0x20}
      - {series: 'replication_link_up{otel_scope_replication_cluster_id="lost", replication_group_name="a", replication_link_managed="true"}', values: 0x20}
      - {series: 'replication_link_rpo_seconds{otel_scope_replication_cluster_id="lost", replication_group_name="a", replication_link_managed="true"}', values: 90x20}
      - {series: 'replication_raft_is_leader{otel_scope_replication_cluster_id="lost", replication_group_name="a"}', values: 1x20}
    alert_rule_test:
      - {alertname: ReplicationLinkDown, eval_time: 18m}
      - {alertname: ReplicationLinkRpoHigh, eval_time: 18m}
      - {alertname: ReplicationStandbyIncomplete, eval_time: 10m}
      - alertname: ReplicationStandbyUnreachable
        eval_time: 18m
        exp_alerts:
          - exp_labels: {severity: critical, otel_scope_replication_cluster_id: lost}
            exp_annotations:
              summary: Cluster lost has no contact with its standby or primary.
              runbook_url: docs/operate/troubleshooting.md#the-standby-cluster-does-not-protect-everything
      - alertname: ReplicationStandbyRpoHigh
        eval_time: 18m
        exp_alerts:
          - exp_labels: {severity: critical, otel_scope_replication_cluster_id: bad}
            exp_annotations:
              summary: A failover in the pair of cluster bad could lose more than a minute of writes.
              runbook_url: docs/operate/troubleshooting.md#the-standby-cluster-does-not-protect-everything
      - alertname: ReplicationStandbyIncomplete
        eval_time: 18m
        exp_alerts:
          - exp_labels: {severity: warning, otel_scope_replication_cluster_id: bad}
            exp_annotations:
              summary: Groups of cluster bad have no copy on the standby.
              runbook_url: docs/operate/troubleshooting.md#the-standby-cluster-does-not-protect-everything
      - alertname: ReplicationStandbyOutboxUnprotected
        eval_time: 18m
        exp_alerts:
          - exp_labels: {severity: warning, otel_scope_replication_cluster_id: bad}
            exp_annotations:
              summary: A failover in the pair of cluster bad could separate writes from their events.
              runbook_url: docs/operate/troubleshooting.md#the-standby-cluster-does-not-protect-everything
      - alertname: ReplicationStandbyNeedsAttention
        eval_time: 18m
        exp_alerts:
          - exp_labels: {severity: warning, otel_scope_replication_cluster_id: bad}
            exp_annotations:
              summary: The standby status of cluster bad lists a problem.
              runbook_url: docs/operate/troubleshooting.md#the-standby-cluster-does-not-protect-everything

  - interval: 15s
    input_series:
      - {series: 'replication_federation_source_up{instance="bad", replication_source_name="legacy"}', values: 0x20}
      - {series: 'replication_federation_source_up{instance="good", replication_source_name="legacy"}', values: 1 0 1x18}
    alert_rule_test:
      - {alertname: ReplicationSourceDown, eval_time: 15s}
      - alertname: ReplicationSourceDown
        eval_time: 1m
        exp_alerts:
          - exp_labels: {severity: warning, instance: bad, replication_source_name: legacy}
            exp_annotations:
              summary: Source legacy fails on bad.
              runbook_url: docs/operate/troubleshooting.md#a-federation-source-fails

  - interval: 1m
    input_series:
      - {series: 'replication_startup_file_unusable{instance="bad", replication_file_kind="policy"}', values: 1x20}
      - {series: 'replication_startup_file_unusable{instance="renewed", replication_file_kind="certificate"}', values: 0x14 1 0x5}
      - {series: 'replication_etcd_request_duration_seconds_count{instance="bad", replication_outcome="Unavailable"}', values: 0+10x20}
      - {series: 'replication_etcd_request_duration_seconds_count{instance="bad", replication_outcome="OK"}', values: 0+90x20}
      - {series: 'replication_etcd_request_duration_seconds_count{instance="good", replication_outcome="NotFound"}', values: 0+10x20}
    alert_rule_test:
      - alertname: ReplicationStartupFileUnusable
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: critical, instance: bad, replication_file_kind: policy}
            exp_annotations:
              summary: "bad would not start again: its policy file is unusable."
              runbook_url: docs/operate/troubleshooting.md#a-file-would-stop-the-next-start
      - alertname: ReplicationEtcdRequestsFailing
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: critical, instance: bad}
            exp_annotations:
              summary: More than 5% of the etcd calls fail on bad.
              runbook_url: docs/operate/troubleshooting.md#requests-fail

  - interval: 1m
    input_series:
      - {series: 'replication_certificate_remaining_seconds{instance="bad"}', values: 864000x20}
      - {series: 'replication_certificate_lifetime_seconds{instance="bad"}', values: 31536000x20}
      - {series: 'replication_certificate_remaining_seconds{instance="good"}', values: 3456000x20}
      - {series: 'replication_certificate_lifetime_seconds{instance="good"}', values: 31536000x20}
      - {series: 'replication_certificate_remaining_seconds{instance="renewed-daily"}', values: 43200x20}
      - {series: 'replication_certificate_lifetime_seconds{instance="renewed-daily"}', values: 86400x20}
    alert_rule_test:
      - {alertname: ReplicationCertificateExpiring, eval_time: 15s}
      - alertname: ReplicationCertificateExpiring
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, instance: bad}
            exp_annotations:
              summary: A certificate of bad expires soon or has expired.
              runbook_url: docs/operate/troubleshooting.md#a-certificate-expires

  - interval: 1m
    input_series:
      - {series: 'replication_backup_age_limit_seconds{instance="a", otel_scope_replication_cluster_id="late"}', values: 7200x40}
      - {series: 'replication_backup_age_seconds{instance="a", otel_scope_replication_cluster_id="late"}', values: 9000+60x40}
      - {series: 'replication_backup_age_limit_seconds{instance="b", otel_scope_replication_cluster_id="never"}', values: 7200x40}
      - {series: 'replication_backup_age_limit_seconds{instance="c", otel_scope_replication_cluster_id="good"}', values: 7200x40}
      - {series: 'replication_backup_age_seconds{instance="c", otel_scope_replication_cluster_id="good"}', values: 0+60x40}
      - {series: 'replication_backup_age_limit_seconds{instance="d", otel_scope_replication_cluster_id="good"}', values: 7200x40}
      - {series: 'replication_backup_age_seconds{instance="d", otel_scope_replication_cluster_id="good"}', values: 9000+60x40}
      - {series: 'replication_backup_age_limit_seconds{instance="e", otel_scope_replication_cluster_id="good"}', values: 7200x40}
      - {series: 'replication_backup_failing{instance="a"}', values: 1x40}
      - {series: 'replication_backup_failing{instance="c"}', values: 1x10 0x30}
    alert_rule_test:
      - {alertname: ReplicationBackupOverdue, eval_time: 5m}
      - alertname: ReplicationBackupOverdue
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: critical, otel_scope_replication_cluster_id: late}
            exp_annotations:
              summary: Cluster late has no recent backup.
              runbook_url: docs/operate/troubleshooting.md#backups-are-overdue-or-fail
          - exp_labels: {severity: critical, otel_scope_replication_cluster_id: never}
            exp_annotations:
              summary: Cluster never has no recent backup.
              runbook_url: docs/operate/troubleshooting.md#backups-are-overdue-or-fail
      - alertname: ReplicationBackupFailing
        eval_time: 35m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations:
              summary: a cannot create, list or prune backups.
              runbook_url: docs/operate/troubleshooting.md#backups-are-overdue-or-fail

  - interval: 1m
    input_series:
      - {series: 'replication_placement_moving{otel_scope_replication_cluster_id="bad"}', values: 0 1x70}
      - {series: 'replication_placement_replicas{otel_scope_replication_cluster_id="bad"}', values: 3 4x70}
      - {series: 'replication_placement_moving{otel_scope_replication_cluster_id="busy"}', values: 4x70}
      - {series: 'replication_placement_replicas{otel_scope_replication_cluster_id="busy"}', values: 3+1x70}
      - {series: 'replication_placement_moving{otel_scope_replication_cluster_id="idle"}', values: 0x70}
      - {series: 'replication_placement_replicas{otel_scope_replication_cluster_id="idle"}', values: 3x70}
    alert_rule_test:
      - {alertname: ReplicationMoveStuck, eval_time: 45m}
      - alertname: ReplicationMoveStuck
        eval_time: 65m
        exp_alerts:
          - exp_labels: {severity: warning, otel_scope_replication_cluster_id: bad}
            exp_annotations:
              summary: Replicas are moving in cluster bad, but no move ends.
              runbook_url: docs/operate/troubleshooting.md#a-drain-or-rebalance-does-not-finish

  - interval: 1m
    input_series:
      - {series: 'replication_outbox_oldest_age_seconds{replication_group_name="stuck"}', values: 0+60x10}
      - {series: 'replication_outbox_oldest_age_seconds{replication_group_name="busy"}', values: 2x10}
    alert_rule_test:
      - {alertname: ReplicationOutboxLagging, eval_time: 5m}
      - alertname: ReplicationOutboxLagging
        eval_time: 8m
        exp_alerts:
          - exp_labels: {severity: warning, replication_group_name: stuck}
            exp_annotations:
              summary: Outbox events of store stuck have waited for more than a minute.
              runbook_url: docs/operate/troubleshooting.md#outbox-events-wait
