# Prometheus alert rules for Quoris. docs/monitoring.md explains the conditions.
# QuorisDown expects the scrape job to be named "quoris".
groups:
  - name: quoris-node
    rules:
      - alert: QuorisDown
        expr: up{job="quoris"} == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} does not answer scrapes."
      - alert: QuorisMemoryHigh
        expr: >-
          (redis_memory_used_bytes - redis_mem_not_counted_for_eviction_bytes)
          / (redis_memory_max_bytes > 0) > 0.8
          and on (job, instance) quoris_node_info
          and on (job, instance) redis_instance_info{maxmemory_policy="noeviction"}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses over 80% of maxmemory and refuses writes at 100%."
      - alert: QuorisSystemMemoryHigh
        expr: >-
          redis_memory_used_rss_bytes / redis_total_system_memory_bytes > 0.9
          and on (job, instance) quoris_node_info
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses over 90% of the machine's memory."
      - alert: QuorisConnectionsHigh
        expr: redis_connected_clients / redis_max_clients > 0.9 and on (job, instance) quoris_node_info
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses over 90% of maxclients."
      - alert: QuorisLogWriteFailing
        expr: redis_aof_last_write_status == 0 and on (job, instance) quoris_node_info
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot write its log. Check the disk."
      - alert: QuorisSnapshotFailing
        expr: redis_rdb_last_bgsave_status == 0 and on (job, instance) quoris_node_info
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The last snapshot of {{ $labels.instance }} failed. Check the disk."
      - alert: QuorisCertificateExpiring
        expr: quoris_tls_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "A certificate in {{ $labels.setting }} on {{ $labels.instance }} has less than 14 days left."
      - alert: QuorisStandbyLagging
        expr: max by (job) (quoris_standby_lag_seconds) > 10
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The standby is {{ $value | humanizeDuration }} behind its source. See INFO replication."
      - alert: QuorisStandbyStopped
        expr: max by (job) (quoris_standby_needs_operator) == 1
        labels: {severity: critical}
        annotations:
          summary: "The standby has stopped following its source. `quoris status` names the remedy."
      - alert: QuorisFollowerLagging
        expr: max by (job, follower) (quoris_follower_lag_bytes) > 256 * 1024 * 1024
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The follower {{ $labels.follower }} is far behind, and may soon need a full sync."
      # Compares with the usual number, because a continuous backup briefly has two connections.
      - alert: QuorisFollowerLost
        expr: >-
          max by (job) (quoris_followers)
          < max by (job) (quantile_over_time(0.5, quoris_followers[1d]))
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A standby, a replica or a continuous backup has disconnected. See INFO replication."
      - alert: QuorisSourceLinkDown
        expr: redis_master_link_up == 0 and on (job, instance) quoris_node_info
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The REPLICAOF link of {{ $labels.instance }} to {{ $labels.master_host }} is not up."

  - name: quoris-cluster
    rules:
      - alert: QuorisSlotsUnavailable
        expr: max by (job) (redis_cluster_slots_fail and on (job, instance) quoris_node_info) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} slots lack a primary or a majority of their replicas."
      - alert: QuorisNodeIsolated
        expr: quoris_cluster_in_touch == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot reach a majority of the cluster."
      - alert: QuorisMemberDown
        expr: max by (job) (quoris_cluster_nodes{state=~"down|stale"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Members are down or stale. NODES names them."
      - alert: QuorisNoFailureTolerated
        expr: min by (job) (quoris_cluster_failures_tolerated and redis_cluster_known_nodes >= 3) == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "One more node failure would make keys unavailable."
      - alert: QuorisDomainLossNotTolerated
        expr: >-
          min by (job, domain) (quoris_cluster_survives_domain_loss and quoris_cluster_failure_domains > 1
          and on (job, instance) quoris_cluster_failures_tolerated > 0) == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The loss of one {{ $labels.domain }} can make keys unavailable. See CLUSTER PLAN."
      - alert: QuorisNotSettled
        expr: min by (job) (quoris_cluster_settled) == 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "Rebalancing or a resync has lasted for an hour. See CLUSTER PLAN."
      - alert: QuorisReplicaLagging
        expr: max by (job, node) (quoris_replica_lag_seconds) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The replicas on {{ $labels.node }} lag by more than a second."
      - alert: QuorisRequestsFailing
        expr: sum by (job) (rate(quoris_requests_total{end=~"refused|uncertain"}[2m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Requests keep being refused or ending uncertain. See INFO consistency."
      - alert: QuorisClockSkew
        expr: max by (job) (abs(quoris_clock_offset_seconds)) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The clocks of the nodes differ by more than 0.1 s. Check NTP."
      # increase() misses what a node counts before its first scrape, so the next four rules also
      # fire for a new series, or a recently started node, whose count is above zero.
      - alert: QuorisReplicasDiffered
        expr: >-
          increase(quoris_replicas_differed_total[1h]) > 0
          or (quoris_replicas_differed_total > 0 unless quoris_replicas_differed_total offset 1h)
          or (quoris_replicas_differed_total > 0 and on (job, instance) redis_uptime_in_seconds < 3600)
        labels: {severity: warning}
        annotations:
          summary: "Anti-entropy found differing replicas on {{ $labels.instance }}. Check disks and memory."
      - alert: QuorisWriteConflicts
        expr: >-
          increase(quoris_conflicts_total[1h]) > 0
          or (quoris_conflicts_total > 0 unless quoris_conflicts_total offset 1h)
          or (quoris_conflicts_total > 0 and on (job, instance) redis_uptime_in_seconds < 3600)
        labels: {severity: warning}
        annotations:
          summary: "Writes lost against newer ones on {{ $labels.instance }}. See CONFLICTS GET."
      - alert: QuorisPossibleDataLoss
        expr: >-
          increase(quoris_possible_losses_total[1h]) > 0
          or (quoris_possible_losses_total > 0 unless quoris_possible_losses_total offset 1h)
          or (quoris_possible_losses_total > 0 and on (job, instance) redis_uptime_in_seconds < 3600)
        labels: {severity: critical}
        annotations:
          summary: "A failover on {{ $labels.instance }} may have lost acknowledged writes."
      - alert: QuorisTransactionLost
        expr: >-
          increase(quoris_transaction_losses_total[1h]) > 0
          or (quoris_transaction_losses_total > 0 unless quoris_transaction_losses_total offset 1h)
          or (quoris_transaction_losses_total > 0 and on (job, instance) redis_uptime_in_seconds < 3600)
        labels: {severity: critical}
        annotations:
          summary: "A partition lost its part of a committed transaction. See the log of {{ $labels.instance }}."
      - alert: QuorisTransactionStuck
        expr: quoris_transaction_prepare_age_seconds > 10
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "An undecided transaction keeps keys locked on {{ $labels.instance }}. Check partition 0."
