# Alert rules for Replication. They expect the scrape job "replication" of prometheus.yml.
# Put the address of your copy of the documentation before each runbook_url.
groups:
  - name: replication
    rules:
      - alert: ReplicationNodeDown
        expr: up{job="replication"} == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot be scraped."
          runbook_url: docs/operate/troubleshooting.md#a-node-stops-or-does-not-start

      - alert: ReplicationNoLeader
        expr: replication_raft_has_leader == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} knows no leader of {{ $labels.replication_group_name }}."
          runbook_url: docs/operate/troubleshooting.md#a-group-has-no-leader

      - alert: ReplicationReplicaDamaged
        expr: replication_storage_damaged == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} still has a damaged replica of {{ $labels.replication_group_name }}."
          runbook_url: docs/operate/troubleshooting.md#a-replica-is-damaged

      - alert: ReplicationDamageFound
        expr: |
          replication_storage_damage_found > 0
          unless replication_storage_damage_found == replication_storage_damage_found offset 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} found a damaged file of {{ $labels.replication_group_name }}."
          runbook_url: docs/operate/troubleshooting.md#a-replica-is-damaged

      - alert: ReplicationNoSpareVoter
        expr: |
          replication_raft_spare_voters < 1
          and on (job, instance, replication_group_name) replication_raft_follower_active == 0
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.replication_group_name }} loses its majority if another voter fails."
          runbook_url: docs/operate/troubleshooting.md#a-member-is-down-or-lags

      - alert: ReplicationMemberUnresponsive
        expr: replication_raft_follower_active == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.replication_peer_id }} does not respond to the leader of {{ $labels.replication_group_name }}."
          runbook_url: docs/operate/troubleshooting.md#a-member-is-down-or-lags

      - alert: ReplicationFollowerLagging
        expr: replication_raft_follower_lag > 1000 and replication_raft_follower_active == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.replication_peer_id }} lags behind the leader of {{ $labels.replication_group_name }}."
          runbook_url: docs/operate/troubleshooting.md#a-member-is-down-or-lags

      - alert: ReplicationApplyLagging
        expr: replication_raft_apply_lag > 1000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} applies the entries of {{ $labels.replication_group_name }} too slowly."
          runbook_url: docs/operate/troubleshooting.md#a-member-is-down-or-lags

      - alert: ReplicationFrequentLeaderChanges
        expr: increase(replication_raft_leader_changes_total[10m]) > 5
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} saw more than 5 leader changes of {{ $labels.replication_group_name }} in 10 minutes."
          runbook_url: docs/operate/troubleshooting.md#slow-requests-or-frequent-elections

      - alert: ReplicationRequestsFailing
        expr: |
          sum by (job, instance, replication_group_name) (
            rate(replication_request_duration_seconds_count{replication_outcome=~"rejected|indeterminate|unavailable|error"}[2m]))
          / sum by (job, instance, replication_group_name) (rate(replication_request_duration_seconds_count[2m])) > 0.05
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "More than 5% of the requests to {{ $labels.replication_group_name }} fail on {{ $labels.instance }}."
          runbook_url: docs/operate/troubleshooting.md#requests-fail

      - alert: ReplicationEtcdRequestsFailing
        expr: |
          sum by (job, instance) (
            rate(replication_etcd_request_duration_seconds_count{replication_outcome=~"Unavailable|ResourceExhausted|Internal|Unknown"}[2m]))
          / sum by (job, instance) (rate(replication_etcd_request_duration_seconds_count[2m])) > 0.05
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "More than 5% of the etcd calls fail on {{ $labels.instance }}."
          runbook_url: docs/operate/troubleshooting.md#requests-fail

      - alert: ReplicationSlowCommits
        expr: |
          histogram_quantile(0.99, sum by (job, instance, replication_group_name, le) (
            rate(replication_raft_commit_duration_seconds_bucket[5m]))) > 0.5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The p99 commit latency of {{ $labels.replication_group_name }} exceeds 500 ms on {{ $labels.instance }}."
          runbook_url: docs/operate/troubleshooting.md#slow-requests-or-frequent-elections

      - alert: ReplicationSlowDisk
        expr: |
          histogram_quantile(0.99, sum by (job, instance, le) (
            rate(replication_storage_flush_duration_seconds_bucket[5m]))) > 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The p99 flush latency exceeds 100 ms on {{ $labels.instance }}."
          runbook_url: docs/operate/troubleshooting.md#slow-requests-or-frequent-elections

      - alert: ReplicationQuotaNearlyFull
        expr: replication_quota_usage_bytes / replication_quota_limit_bytes > 0.85
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses more than 85% of its {{ $labels.replication_quota_name }} quota."
          runbook_url: docs/operate/troubleshooting.md#a-quota-is-nearly-reached

      - alert: ReplicationDiskNearlyFull
        expr: |
          replication_storage_disk_available_bytes < 4 * replication_storage_disk_reserve_bytes
          or predict_linear(replication_storage_disk_available_bytes[1h], 4 * 3600) < replication_storage_disk_reserve_bytes
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} is near its reserve, or will reach it within 4 hours."
          runbook_url: docs/operate/troubleshooting.md#a-quota-is-nearly-reached

      - alert: ReplicationWatchersNearLimit
        expr: replication_watch_active / replication_watch_limit > 0.85
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} serves more than 85% of the watches that {{ $labels.replication_group_name }} accepts."
          runbook_url: docs/operate/troubleshooting.md#a-quota-is-nearly-reached

      - alert: ReplicationLinkDown
        expr: replication_link_up{replication_link_managed=""} == 0
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "Link {{ $labels.replication_link_name }} of {{ $labels.replication_group_name }} reports an error."
          runbook_url: docs/operate/troubleshooting.md#a-link-is-down-or-lags

      - alert: ReplicationLinkRpoHigh
        expr: |
          replication_link_rpo_seconds{replication_link_managed=""} > 60
          and on (job, instance, replication_group_name) replication_raft_is_leader == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "A failover of {{ $labels.replication_group_name }} over link {{ $labels.replication_link_name }} could lose more than a minute of writes."
          runbook_url: docs/operate/troubleshooting.md#a-link-is-down-or-lags

      # These fire once for a cluster, however many groups it has. A lost cluster fires only the first.
      - alert: ReplicationStandbyUnreachable
        expr: min by (job, otel_scope_replication_cluster_id) (replication_standby_up) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Cluster {{ $labels.otel_scope_replication_cluster_id }} has no contact with its standby or primary."
          runbook_url: docs/operate/troubleshooting.md#the-standby-cluster-does-not-protect-everything

      - alert: ReplicationStandbyRpoHigh
        expr: |
          max by (job, otel_scope_replication_cluster_id) (replication_standby_rpo_seconds) > 60
          unless on (job, otel_scope_replication_cluster_id) replication_standby_up == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "A failover in the pair of cluster {{ $labels.otel_scope_replication_cluster_id }} could lose more than a minute of writes."
          runbook_url: docs/operate/troubleshooting.md#the-standby-cluster-does-not-protect-everything

      - alert: ReplicationStandbyIncomplete
        expr: |
          sum by (job, otel_scope_replication_cluster_id) (replication_standby_unprotected) > 0
          unless on (job, otel_scope_replication_cluster_id) replication_standby_up == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Groups of cluster {{ $labels.otel_scope_replication_cluster_id }} have no copy on the standby."
          runbook_url: docs/operate/troubleshooting.md#the-standby-cluster-does-not-protect-everything

      - alert: ReplicationOutboxLagging
        expr: |
          max by (job, otel_scope_replication_cluster_id, replication_group_name) (replication_outbox_oldest_age_seconds) > 60
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Outbox events of store {{ $labels.replication_group_name }} have waited for more than a minute."
          runbook_url: docs/operate/troubleshooting.md#outbox-events-wait

      - alert: ReplicationStandbyOutboxUnprotected
        expr: |
          max by (job, otel_scope_replication_cluster_id) (replication_standby_unprotected_outboxes) > 0
          unless on (job, otel_scope_replication_cluster_id) replication_standby_up == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "A failover in the pair of cluster {{ $labels.otel_scope_replication_cluster_id }} could separate writes from their events."
          runbook_url: docs/operate/troubleshooting.md#the-standby-cluster-does-not-protect-everything

      - alert: ReplicationStandbyNeedsAttention
        expr: |
          max by (job, otel_scope_replication_cluster_id) (replication_standby_problems) > 0
          unless on (job, otel_scope_replication_cluster_id) replication_standby_up == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The standby status of cluster {{ $labels.otel_scope_replication_cluster_id }} lists a problem."
          runbook_url: docs/operate/troubleshooting.md#the-standby-cluster-does-not-protect-everything

      - alert: ReplicationSourceDown
        expr: replication_federation_source_up == 0
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "Source {{ $labels.replication_source_name }} fails on {{ $labels.instance }}."
          runbook_url: docs/operate/troubleshooting.md#a-federation-source-fails

      - alert: ReplicationStartupFileUnusable
        expr: replication_startup_file_unusable == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} would not start again: its {{ $labels.replication_file_kind }} file is unusable."
          runbook_url: docs/operate/troubleshooting.md#a-file-would-stop-the-next-start

      - alert: ReplicationCertificateExpiring
        expr: |
          replication_certificate_remaining_seconds < 30 * 86400
          and replication_certificate_remaining_seconds < replication_certificate_lifetime_seconds / 5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A certificate of {{ $labels.instance }} expires soon or has expired."
          runbook_url: docs/operate/troubleshooting.md#a-certificate-expires

      # Fires unless some node of the cluster knows a recent backup, and so also if there has never been one.
      # A standby cluster exports no limit, because its primary takes the backups.
      - alert: ReplicationBackupOverdue
        expr: |
          max by (job, otel_scope_replication_cluster_id) (replication_backup_age_limit_seconds)
          unless on (job, otel_scope_replication_cluster_id)
          (replication_backup_age_seconds <= replication_backup_age_limit_seconds)
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: "Cluster {{ $labels.otel_scope_replication_cluster_id }} has no recent backup."
          runbook_url: docs/operate/troubleshooting.md#backups-are-overdue-or-fail

      - alert: ReplicationBackupFailing
        expr: replication_backup_failing == 1
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot create, list or prune backups."
          runbook_url: docs/operate/troubleshooting.md#backups-are-overdue-or-fail

      # The start and the end of a move each change the number of replicas on some node.
      - alert: ReplicationMoveStuck
        expr: |
          max by (job, otel_scope_replication_cluster_id) (replication_placement_moving) > 0
          unless on (job, otel_scope_replication_cluster_id) changes(replication_placement_replicas[30m]) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "Replicas are moving in cluster {{ $labels.otel_scope_replication_cluster_id }}, but no move ends."
          runbook_url: docs/operate/troubleshooting.md#a-drain-or-rebalance-does-not-finish
