# Examples of the rules in alerts.yml: promtool test rules alerts_test.yml
rule_files: [alerts.yml]
evaluation_interval: 5s

tests:
  - name: a healthy group, with a short failover and a cache that is full
    interval: 5s
    input_series:
      - {series: 'up{job="holdfast-proxy", instance="p1"}', values: "1x60"}
      - {series: 'up{job="holdfast-node", instance="n1"}', values: "1x60"}
      - {series: 'up{job="holdfast-node", instance="n2"}', values: "1x60"}
      - {series: 'up{job="holdfast-node", instance="n3"}', values: "1x60"}
      - {series: 'up{job="holdfast-sentinel", instance="s1"}', values: "1x60"}
      - {series: 'up{job="holdfast-sentinel", instance="s2"}', values: "1x60"}
      - {series: 'up{job="holdfast-sentinel", instance="s3"}', values: "1x60"}
      - {series: 'holdfast_sentinel_leader{instance="s1"}', values: "1x60"}
      - {series: 'holdfast_sentinel_leader{instance="s2"}', values: "0x60"}
      - {series: 'holdfast_sentinel_leaderless_seconds{instance="s1"}', values: "0 1 2 0x60"}
      - {series: 'holdfast_sentinel_group_serving{group="g", instance="s1"}', values: "1x10 0 1x50"}
      - {series: 'holdfast_sentinel_group_serving{group="g", instance="s2"}', values: "0x60"}
      - {series: 'holdfast_sentinel_group_write_acks{group="g", instance="s1"}', values: "1x60"}
      - {series: 'holdfast_sentinel_group_write_acks_wanted{group="g", instance="s1"}', values: "1x60"}
      - {series: 'holdfast_sentinel_node_up{group="g", instance="s1", node="n1"}', values: "1x60"}
      - {series: 'holdfast_sentinel_node_up{group="g", instance="s1", node="n2"}', values: "1x10 0x3 1x60"}
      - {series: 'holdfast_sentinel_last_failover_timestamp_seconds{group="g", instance="s1", cause="down"}', values: "-4000x60"}
      - {series: 'holdfast_sentinel_last_possible_loss_timestamp_seconds{group="g", instance="s1"}', values: "-4000x60"}
      - {series: 'holdfast_proxy_held_requests{instance="p1"}', values: "0x9 50 0x60"}
      - {series: 'holdfast_proxy_unavailable_total{instance="p1"}', values: "7x60"}
      - {series: 'holdfast_node_disk_fault{instance="n1"}', values: "0x60"}
      - {series: 'holdfast_node_replica_lag_seconds{instance="n1", replica="n2"}', values: "0 1 2 1 0x60"}
      - {series: 'holdfast_node_maxmemory_used_bytes{instance="n1"}', values: "99x60"}
      - {series: 'holdfast_node_maxmemory_bytes{instance="n1"}', values: "0x60"}
      - {series: 'holdfast_node_maxmemory_evicts{instance="n1"}', values: "0x60"}
      - {series: 'holdfast_node_maxmemory_used_bytes{instance="n2"}', values: "99x60"}
      - {series: 'holdfast_node_maxmemory_bytes{instance="n2"}', values: "100x60"}
      - {series: 'holdfast_node_maxmemory_evicts{instance="n2"}', values: "1x60"}
      - {series: 'holdfast_node_memory_left_bytes{instance="n1"}', values: "50x60"}
      - {series: 'holdfast_node_memory_limit_bytes{instance="n1"}', values: "100x60"}
    alert_rule_test:
      - eval_time: 2m
        alertname: HoldfastNoProxy
      - eval_time: 2m
        alertname: HoldfastNoMaster
      - eval_time: 2m
        alertname: HoldfastRequestsHeld
      - eval_time: 2m
        alertname: HoldfastPossibleLoss
      - eval_time: 2m
        alertname: HoldfastSentinelsWithoutMajority
      - eval_time: 2m
        alertname: HoldfastNoSpareNode
      - eval_time: 2m
        alertname: HoldfastDiskFails
      - eval_time: 2m
        alertname: HoldfastMemoryShort
      - eval_time: 2m
        alertname: HoldfastWriteAcksDegraded
      - eval_time: 2m
        alertname: HoldfastReplicaLags
      - eval_time: 2m
        alertname: HoldfastNodeDown
      - eval_time: 2m
        alertname: HoldfastPartDown
      - eval_time: 2m
        alertname: HoldfastFailover

  - name: no proxy
    interval: 5s
    input_series:
      - {series: 'up{job="holdfast-proxy", instance="p1"}', values: "1x2 0x60"}
      - {series: 'up{job="holdfast-proxy", instance="p2"}', values: "0x60"}
    alert_rule_test:
      - eval_time: 1m
        alertname: HoldfastNoProxy
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations: {summary: "No proxy is responding; clients have no endpoint."}

  - name: no master
    interval: 5s
    input_series:
      - {series: 'holdfast_sentinel_leader{instance="s1"}', values: "1x60"}
      - {series: 'holdfast_sentinel_group_serving{group="g", instance="s1"}', values: "1 0x60"}
      - {series: 'holdfast_sentinel_group_serving{group="g", instance="s2"}', values: "1x60"}
    alert_rule_test:
      - eval_time: 1m
        alertname: HoldfastNoMaster
        exp_alerts:
          - exp_labels: {severity: critical, group: g}
            exp_annotations: {summary: "Group g has no master."}

  - name: requests wait
    interval: 5s
    input_series:
      - {series: 'holdfast_proxy_held_requests{instance="p1"}', values: "0 5x60"}
    alert_rule_test:
      - eval_time: 1m
        alertname: HoldfastRequestsHeld
        exp_alerts:
          - exp_labels: {severity: critical, instance: p1}
            exp_annotations: {summary: "Requests are waiting for a master at proxy p1, or failed with -UNAVAILABLE."}

  - name: requests were refused
    interval: 5s
    input_series:
      - {series: 'holdfast_proxy_held_requests{instance="p1"}', values: "0x60"}
      - {series: 'holdfast_proxy_unavailable_total{instance="p1"}', values: "0x6 9x60"}
    alert_rule_test:
      - eval_time: 1m
        alertname: HoldfastRequestsHeld
        exp_alerts:
          - exp_labels: {severity: critical, instance: p1}
            exp_annotations: {summary: "Requests are waiting for a master at proxy p1, or failed with -UNAVAILABLE."}

  - name: acknowledged writes may be lost
    interval: 5s
    input_series:
      - {series: 'holdfast_sentinel_last_possible_loss_timestamp_seconds{group="g", instance="s1"}', values: "0x2 10x60"}
    alert_rule_test:
      - eval_time: 1m
        alertname: HoldfastPossibleLoss
        exp_alerts:
          - exp_labels: {severity: critical, group: g}
            exp_annotations: {summary: "A failover of group g may have lost acknowledged writes."}

  - name: one of three sentinels runs
    interval: 5s
    input_series:
      - {series: 'up{job="holdfast-sentinel", instance="s1"}', values: "1x60"}
      - {series: 'up{job="holdfast-sentinel", instance="s2"}', values: "0x60"}
      - {series: 'up{job="holdfast-sentinel", instance="s3"}', values: "0x60"}
    alert_rule_test:
      - eval_time: 1m
        alertname: HoldfastSentinelsWithoutMajority
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations: {summary: "The sentinels have no majority; no failover is possible."}

  - name: all sentinels run and none leads
    interval: 5s
    input_series:
      - {series: 'up{job="holdfast-sentinel", instance="s1"}', values: "1x60"}
      - {series: 'up{job="holdfast-sentinel", instance="s2"}', values: "1x60"}
      - {series: 'up{job="holdfast-sentinel", instance="s3"}', values: "1x60"}
      - {series: 'holdfast_sentinel_leaderless_seconds{instance="s1"}', values: "0+5x60"}
      - {series: 'holdfast_sentinel_leaderless_seconds{instance="s2"}', values: "0+5x60"}
      - {series: 'holdfast_sentinel_leaderless_seconds{instance="s3"}', values: "0+5x60"}
    alert_rule_test:
      - eval_time: 1m
        alertname: HoldfastSentinelsWithoutMajority
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations: {summary: "The sentinels have no majority; no failover is possible."}

  - name: one node is left, and two sentinels have led lately
    interval: 5s
    input_series:
      - {series: 'holdfast_sentinel_leader{instance="s1"}', values: "1x60"}
      - {series: 'holdfast_sentinel_leader{instance="s2"}', values: "1 0x60"}
      - {series: 'holdfast_sentinel_node_up{group="g", instance="s2", node="n1"}', values: "1x60"}
      - {series: 'holdfast_sentinel_node_up{group="g", instance="s2", node="n2"}', values: "0x60"}
      - {series: 'holdfast_sentinel_node_up{group="g", instance="s2", node="n3"}', values: "0x60"}
      - {series: 'holdfast_sentinel_node_up{group="g", instance="s1", node="n1"}', values: "1x60"}
      - {series: 'holdfast_sentinel_node_up{group="g", instance="s1", node="n2"}', values: "0x60"}
      - {series: 'holdfast_sentinel_node_up{group="g", instance="s1", node="n3"}', values: "0x60"}
    alert_rule_test:
      - eval_time: 1m
        alertname: HoldfastNoSpareNode
        exp_alerts:
          - exp_labels: {severity: critical, group: g}
            exp_annotations: {summary: "At most one node is left in group g; another failure will cause an outage."}

  - name: a disk is full
    interval: 5s
    input_series:
      - {series: 'holdfast_node_disk_fault{instance="n1"}', values: "0 1x60"}
    alert_rule_test:
      - eval_time: 1m
        alertname: HoldfastDiskFails
        exp_alerts:
          - exp_labels: {severity: critical, instance: n1}
            exp_annotations: {summary: "Node n1 cannot write to its disk."}

  - name: maxmemory is near
    interval: 5s
    input_series:
      - {series: 'holdfast_node_maxmemory_used_bytes{instance="n1"}', values: "95x60"}
      - {series: 'holdfast_node_maxmemory_bytes{instance="n1"}', values: "100x60"}
      - {series: 'holdfast_node_maxmemory_evicts{instance="n1"}', values: "0x60"}
    alert_rule_test:
      - eval_time: 1m
        alertname: HoldfastMemoryShort
        exp_alerts:
          - exp_labels: {severity: critical, instance: n1}
            exp_annotations: {summary: "Node n1 will soon refuse writes for lack of memory."}

  - name: the machine has no more memory
    interval: 5s
    input_series:
      - {series: 'holdfast_node_memory_left_bytes{instance="n1"}', values: "4x60"}
      - {series: 'holdfast_node_memory_limit_bytes{instance="n1"}', values: "100x60"}
    alert_rule_test:
      - eval_time: 1m
        alertname: HoldfastMemoryShort
        exp_alerts:
          - exp_labels: {severity: critical, instance: n1}
            exp_annotations: {summary: "Node n1 will soon refuse writes for lack of memory."}

  - name: too few replicas confirm
    interval: 5s
    input_series:
      - {series: 'holdfast_sentinel_leader{instance="s1"}', values: "1x60"}
      - {series: 'holdfast_sentinel_group_write_acks{group="g", instance="s1"}', values: "0x60"}
      - {series: 'holdfast_sentinel_group_write_acks_wanted{group="g", instance="s1"}', values: "1x60"}
    alert_rule_test:
      - eval_time: 1m
        alertname: HoldfastWriteAcksDegraded
        exp_alerts:
          - exp_labels: {severity: warning, group: g}
            exp_annotations: {summary: "Writes to group g are acknowledged by fewer replicas than write-acks requires."}

  - name: a replica lags
    interval: 5s
    input_series:
      - {series: 'holdfast_node_replica_lag_seconds{instance="n1", replica="n2"}', values: "0+5x60"}
    alert_rule_test:
      - eval_time: 1m
        alertname: HoldfastReplicaLags
        exp_alerts:
          - exp_labels: {severity: warning, replica: n2}
            exp_annotations: {summary: "Replica n2 is 1m 0s behind."}

  - name: a node is down
    interval: 5s
    input_series:
      - {series: 'holdfast_sentinel_leader{instance="s1"}', values: "1x60"}
      - {series: 'holdfast_sentinel_node_up{group="g", instance="s1", node="n2"}', values: "1 0x60"}
    alert_rule_test:
      - eval_time: 1m
        alertname: HoldfastNodeDown
        exp_alerts:
          - exp_labels: {severity: warning, group: g, node: n2}
            exp_annotations: {summary: "Node n2 of group g is down, or does not follow the master."}

  - name: a node is down while the sentinels elect again and again
    interval: 5s
    input_series:
      - {series: 'holdfast_sentinel_leader{instance="s1"}', values: "1 0x60"}
      - {series: 'holdfast_sentinel_leader{instance="s2"}', values: "0x8 1 0x60"}
      - {series: 'holdfast_sentinel_node_up{group="g", instance="s1", node="n2"}', values: "0x60"}
      - {series: 'holdfast_sentinel_node_up{group="g", instance="s2", node="n2"}', values: "0x60"}
    alert_rule_test:
      - eval_time: 1m
        alertname: HoldfastNodeDown
        exp_alerts:
          - exp_labels: {severity: warning, group: g, node: n2}
            exp_annotations: {summary: "Node n2 of group g is down, or does not follow the master."}

  - name: the sentinels elect again and again
    interval: 5s
    input_series:
      - {series: 'holdfast_sentinel_raft_term{instance="s1"}', values: "40x3 41 42 43 44 45 46x60"}
      - {series: 'holdfast_sentinel_raft_term{instance="new"}', values: "_x9 0 46x60"}
    alert_rule_test:
      - eval_time: 35s
        alertname: HoldfastSentinelsElect
      - eval_time: 1m
        alertname: HoldfastSentinelsElect
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations: {summary: "The sentinels hold frequent leader elections, during which no failover is possible."}

  - name: a component is down
    interval: 5s
    input_series:
      - {series: 'up{job="holdfast-node", instance="n1"}', values: "1 0x60"}
    alert_rule_test:
      - eval_time: 1m
        alertname: HoldfastPartDown
        exp_alerts:
          - exp_labels: {severity: warning, job: holdfast-node, instance: n1}
            exp_annotations: {summary: "holdfast-node on n1 is not responding."}

  - name: a master was replaced
    interval: 5s
    input_series:
      - {series: 'holdfast_sentinel_last_failover_timestamp_seconds{group="g", instance="s1", cause="down"}', values: "0x2 10x60"}
      - {series: 'holdfast_sentinel_last_failover_timestamp_seconds{group="g", instance="s1", cause="asked"}', values: "0x2 10x60"}
      - {series: 'holdfast_sentinel_last_failover_timestamp_seconds{group="g", instance="s1", cause="disk"}', values: "-4000x60"}
    alert_rule_test:
      - eval_time: 1m
        alertname: HoldfastFailover
        exp_alerts:
          - exp_labels: {severity: warning, group: g, cause: down}
            exp_annotations: {summary: "Group g has a new master (down)."}

  - name: only shards that own slots and have no Holdfast sentinels cause shard alerts
    interval: 5s
    input_series:
      - {series: 'holdfast_proxy_backend{instance="p", kind="cluster"}', values: "1x70"}
      - {series: 'holdfast_proxy_backend{instance="q", kind="holdfast"}', values: "1x70"}
      - {series: 'holdfast_proxy_unassigned_slots{instance="p"}', values: "7x70"}
      - {series: 'holdfast_proxy_master_restarted{instance="p"}', values: "1x70"}
      - {series: 'holdfast_proxy_master_restarted{instance="q"}', values: "0x70"}
      - {series: 'holdfast_proxy_shard_moving_slots{instance="p", shard="0"}', values: "1x70"}
      - {series: 'holdfast_proxy_shard_slots{instance="p", shard="0"}', values: "9x70"}
      - {series: 'holdfast_proxy_shard_serving{instance="p", shard="0", master="m0"}', values: "0x70"}
      - {series: 'holdfast_proxy_shard_replicas{instance="p", shard="0", master="m0"}', values: "0x70"}
      - {series: 'holdfast_proxy_shard_slots{instance="p", shard="1"}', values: "9x70"}
      - {series: 'holdfast_proxy_shard_serving{instance="p", shard="1", master="healthy"}', values: "1x70"}
      - {series: 'holdfast_proxy_shard_replicas{instance="p", shard="1", master="healthy"}', values: "1x70"}
      - {series: 'holdfast_proxy_shard_slots{instance="p", shard="2"}', values: "0x70"}
      - {series: 'holdfast_proxy_shard_serving{instance="p", shard="2", master="empty"}', values: "0x70"}
      - {series: 'holdfast_proxy_shard_replicas{instance="p", shard="2", master="empty"}', values: "0x70"}
      - {series: 'holdfast_proxy_shard_slots{instance="q", shard="0"}', values: "16384x70"}
      - {series: 'holdfast_proxy_shard_serving{instance="q", shard="0", master="own"}', values: "0x70"}
      - {series: 'holdfast_proxy_shard_replicas{instance="q", shard="0", master="own"}', values: "0x70"}
    alert_rule_test:
      - eval_time: 1m
        alertname: HoldfastShardDown
        exp_alerts:
          - exp_labels: {severity: critical, instance: p, shard: "0", master: m0}
            exp_annotations: {summary: "Proxy p cannot use the master m0."}
      - eval_time: 1m
        alertname: HoldfastSlotsUnassigned
        exp_alerts:
          - exp_labels: {severity: critical, instance: p}
            exp_annotations: {summary: "Proxy p knows no shard for 7 slots."}
      - eval_time: 1m
        alertname: HoldfastMasterRestarted
        exp_alerts:
          - exp_labels: {severity: critical, instance: p}
            exp_annotations: {summary: "The master behind proxy p has restarted, and may have lost data."}
      - eval_time: 1m
        alertname: HoldfastShardWithoutReplica
        exp_alerts:
          - exp_labels: {severity: warning, master: m0}
            exp_annotations: {summary: "No replica could replace the master m0."}
      - eval_time: 5m10s
        alertname: HoldfastReshardingStuck
        exp_alerts:
          - exp_labels: {severity: warning, instance: p}
            exp_annotations: {summary: "A resharding behind proxy p has completed no slot for 5 minutes."}

  # p1 is a single machine, p2 has lost a machine, and p3 cannot write.
  - name: verdicts
    interval: 5s
    input_series:
      - {series: 'holdfast_proxy_verdict{instance="p1", verdict="serving"}', values: "1x130"}
      - {series: 'holdfast_proxy_verdict{instance="p1", verdict="failover_possible"}', values: "0x130"}
      - {series: 'holdfast_proxy_verdict{instance="p1", verdict="whole"}', values: "1x130"}
      - {series: 'holdfast_sentinel_leader{instance="s1"}', values: "1x130"}
      - {series: 'holdfast_sentinel_members{instance="s1"}', values: "1x130"}
      - {series: 'holdfast_sentinel_node_up{group="g", instance="s1", node="n1"}', values: "1x130"}
      - {series: 'holdfast_sentinel_group_write_acks{group="g", instance="s1"}', values: "0x130"}
      - {series: 'holdfast_sentinel_group_write_acks_wanted{group="g", instance="s1"}', values: "1x130"}
      - {series: 'holdfast_proxy_verdict{instance="p2", verdict="failover_possible"}', values: "0x130"}
      - {series: 'holdfast_proxy_verdict{instance="p2", verdict="whole"}', values: "0x130"}
      - {series: 'holdfast_proxy_verdict{instance="p3", verdict="serving"}', values: "0x130"}
    alert_rule_test:
      - eval_time: 2m
        alertname: HoldfastWriteAcksDegraded
      - eval_time: 2m
        alertname: HoldfastNotServing
        exp_alerts:
          - exp_labels: {severity: critical, instance: p3}
            exp_annotations: {summary: "Writes through proxy p3 fail; its status page has the reason."}
      - eval_time: 2m
        alertname: HoldfastNoFailover
        exp_alerts:
          - exp_labels: {severity: critical, instance: p2}
            exp_annotations: {summary: "The group behind proxy p2 would not survive the loss of its master's machine."}
      - eval_time: 10m30s
        alertname: HoldfastNotWhole
        exp_alerts:
          - exp_labels: {severity: warning, instance: p2}
            exp_annotations: {summary: "The group behind proxy p2 is not whole; restart none of its machines."}

  - name: a store that is gone for n1, a short outage and a long interval at n2, and a master without backup-url
    interval: 1m
    input_series:
      - {series: 'holdfast_node_backup_age_seconds{instance="n1"}', values: "0+60x15"}
      - {series: 'holdfast_node_backup_interval_seconds{instance="n1"}', values: "10x15"}
      - {series: 'holdfast_node_backup_failing{instance="n1"}', values: "1x15"}
      - {series: 'holdfast_node_backup_age_seconds{instance="n2"}', values: "0+60x15"}
      - {series: 'holdfast_node_backup_interval_seconds{instance="n2"}', values: "900x15"}
      - {series: 'holdfast_node_backup_failing{instance="n2"}', values: "0x10 1 1 0x3"}
      - {series: 'holdfast_proxy_backup_state{instance="p1", state="stopped"}', values: "1x15"}
      - {series: 'holdfast_proxy_backup_state{instance="p2", state="none"}', values: "1x15"}
    alert_rule_test:
      - eval_time: 10m
        alertname: HoldfastBackupTooOld
      - eval_time: 12m
        alertname: HoldfastBackupTooOld
        exp_alerts:
          - exp_labels: {severity: critical, instance: n1}
            exp_annotations: {summary: "The backup lacks the writes of the last 12m 0s at node n1."}
      - eval_time: 12m
        alertname: HoldfastBackupFails
        exp_alerts:
          - exp_labels: {severity: warning, instance: n1}
            exp_annotations: {summary: "Node n1 cannot write its backup; holdfast status has the error."}
      - eval_time: 12m
        alertname: HoldfastBackupStopped
        exp_alerts:
          - exp_labels: {severity: critical, instance: p1}
            exp_annotations: {summary: "The master behind proxy p1 makes no backup, although other nodes have backup-url."}

  - name: an old snapshot at the master n1, at a former master, none yet at n3, and a weekly one at n4
    interval: 1m
    input_series:
      - {series: 'holdfast_node_backup_last_snapshot_timestamp_seconds{instance="n1"}', values: "60x190"}
      - {series: 'holdfast_node_backup_snapshot_interval_seconds{instance="n1"}', values: "600x190"}
      - {series: 'holdfast_node_serving{instance="n1"}', values: "1x190"}
      - {series: 'holdfast_node_backup_last_snapshot_timestamp_seconds{instance="n2"}', values: "60x190"}
      - {series: 'holdfast_node_backup_snapshot_interval_seconds{instance="n2"}', values: "600x190"}
      - {series: 'holdfast_node_serving{instance="n2"}', values: "0x190"}
      - {series: 'holdfast_node_backup_last_snapshot_timestamp_seconds{instance="n3"}', values: "0x190"}
      - {series: 'holdfast_node_backup_snapshot_interval_seconds{instance="n3"}', values: "600x190"}
      - {series: 'holdfast_node_serving{instance="n3"}', values: "1x190"}
      - {series: 'holdfast_node_backup_last_snapshot_timestamp_seconds{instance="n4"}', values: "60x190"}
      - {series: 'holdfast_node_backup_snapshot_interval_seconds{instance="n4"}', values: "604800x190"}
      - {series: 'holdfast_node_serving{instance="n4"}', values: "1x190"}
    alert_rule_test:
      - eval_time: 2h
        alertname: HoldfastBackupSnapshotOld
      - eval_time: 3h1m
        alertname: HoldfastBackupSnapshotOld
        exp_alerts:
          - exp_labels: {severity: warning, instance: n1}
            exp_annotations: {summary: "The backup of node n1 has had no snapshot for 3h 0m 0s."}

  - name: a gap at n1, and one before the first scrape of n2
    interval: 1m
    input_series:
      - {series: 'holdfast_node_backup_gaps_total{instance="n1"}', values: "0x65 1x80"}
      - {series: 'holdfast_node_backup_gaps_total{instance="n2"}', values: "_x65 1x80"}
      - {series: 'holdfast_node_backup_gaps_total{instance="n3"}', values: "0x145"}
    alert_rule_test:
      - eval_time: 70m
        alertname: HoldfastBackupGap
        exp_alerts:
          - exp_labels: {severity: warning, instance: n1}
            exp_annotations: {summary: "Node n1 has found a gap in the backup; some times cannot be restored."}
          - exp_labels: {severity: warning, instance: n2}
            exp_annotations: {summary: "Node n2 has found a gap in the backup; some times cannot be restored."}
      - eval_time: 140m
        alertname: HoldfastBackupGap
