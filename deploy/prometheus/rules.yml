# Alerts for TernMQ. docs/tools/metrics.md explains them, and rules.test.yml tests them. Adapt the limits to your load.
# Slaves and followers report the lag of their copies, so the rules for consumers select the masters.
groups:
  - name: ternmq-brokers
    rules:
      - alert: TernMQBrokerDown
        expr: up{job="ternmq"} == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} does not respond. Check its process and its log.'
      - alert: TernMQNoMaster
        expr: max by (cluster, node_id) (ternmq_is_master) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.node_id }} has no master or leader. See ternmq broker replication.'
      - alert: TernMQRefusesMessages
        expr: ternmq_store_writable == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} refuses messages. Its /readyz has the reason.'
      - alert: TernMQDiskNearlyFull
        expr: ternmq_disk_used_ratio > on (instance) group_left () min by (instance) (ternmq_disk_limit_ratio{action="refuse"} - 0.1 or ternmq_disk_limit_ratio{action="delete"} - 0.05)
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'The disk of {{ $labels.instance }} is {{ $value | humanizePercentage }} full. Add space, or see ternmq doctor.'
      - alert: TernMQNotRegistered
        expr: ternmq_namesrv_registered == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: 'The NameServer {{ $labels.namesrv }} is down, or lacks {{ $labels.node_id }}.'
      - alert: TernMQOverloaded
        expr: ternmq_event_loop_lag_seconds{quantile="0.99"} > 0.1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'Requests wait {{ $value | humanizeDuration }} at {{ $labels.instance }}. See ternmq top.'
      - alert: TernMQDamagedStore
        expr: ternmq_log_waiting_bytes + ternmq_log_lost_bytes + ternmq_scrub_failed > 0 or ternmq_segment_waiting_ranges + ternmq_segment_lost_ranges > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} has a damaged store. Run ternmq doctor.'
      - alert: TernMQRepairedLog
        expr: increase(ternmq_log_repaired_bytes_total[1h]) > 0 or increase(ternmq_segment_repaired_bytes_total[1h]) > 0
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} has repaired its log from another replica. Check its disk.'
      # increase() would miss a repair at the start, before the first scrape
      - alert: TernMQRepairedFile
        expr: time() - (ternmq_file_repair_timestamp_seconds > 0) < 3600
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} has repaired a table or state file. Check its disk.'
      - alert: TernMQDamagedMessages
        expr: increase(ternmq_damaged_records_total[1h]) > 0 or increase(ternmq_messages_passed_over_total[1h]) > 0
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} has skipped messages that it cannot deliver. Its log lists them.'

  - name: ternmq-catalogue
    rules:
      - alert: TernMQKeeperUnreachable
        expr: count by (cluster) (ternmq_catalogue_keeper_reachable == 0) > 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: 'Brokers of {{ $labels.cluster }} cannot reach the keeper. See ternmq cluster groups.'
      - alert: TernMQWaitsForCatalogue
        expr: ternmq_catalogue_waiting == 1
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: 'A broker of {{ $labels.node_id }} waits for the catalogue. Its /readyz has the reason.'
      - alert: TernMQCatalogueBehind
        expr: ternmq_catalogue_applied_revision < on (cluster) group_left () max by (cluster) (ternmq_catalogue_revision offset 1m)
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: 'A broker of {{ $labels.node_id }} lacks changes of the catalogue. See ternmq cluster members.'

  - name: ternmq-consumers
    rules:
      - alert: TernMQBacklog
        expr: |
          sum by (cluster, topic, consumer_group) (
            rocketmq_consumer_lag_messages{is_system="false"} and on (instance) ternmq_is_master == 1
          ) > 10000
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.consumer_group }} is {{ $value }} messages behind in {{ $labels.topic }}.'
      - alert: TernMQGroupWithoutConsumers
        expr: |
          sum by (cluster, consumer_group) (
            rocketmq_consumer_lag_messages{is_system="false"} and on (instance) ternmq_is_master == 1
          ) > 0
          unless on (cluster, consumer_group) rocketmq_consumer_connections
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.consumer_group }} has unread messages and no consumer. Start one, or delete the group.'
      - alert: TernMQUnreadMessagesExpire
        expr: |
          max by (cluster, topic, consumer_group) (
            (
              rocketmq_consumer_lag_latency_milliseconds{is_system="false"} / 1000
                / on (instance, topic) group_left () ternmq_topic_retention_seconds
              or
              rocketmq_consumer_lag_latency_milliseconds{is_system="false"} / 1000
                / on (instance) group_left () ternmq_retention_seconds
            )
            and on (instance) ternmq_is_master == 1
          ) > 0.66
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: 'Messages of {{ $labels.topic }} will be deleted before {{ $labels.consumer_group }} has read them.'
      - alert: TernMQLagsIncomplete
        expr: ternmq_consumer_lags_at_limit == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} cannot report the lag of all groups. Delete unused groups, or add brokers.'
      # increase() misses the first value of a new series, so the second part of the next two rules adds it.
      # A series is new if some scrapes of its broker in the last 10 minutes did not have it.
      - alert: TernMQMessagesMissed
        expr: |
          sum by (cluster, topic, consumer_group) (
            increase(ternmq_pulls_out_of_range_total[10m]) > 0
            or ternmq_pulls_out_of_range_total and count_over_time(ternmq_pulls_out_of_range_total[10m])
              < on (instance) group_left () max by (instance) (count_over_time(ternmq_is_master[10m]))
          ) > 0
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.consumer_group }} has asked for messages that {{ $labels.topic }} does not have.'
      - alert: TernMQDeadLetters
        expr: |
          sum by (cluster, topic, consumer_group) (
            increase(rocketmq_send_to_dlq_messages_total[10m]) > 0
            or rocketmq_send_to_dlq_messages_total and count_over_time(rocketmq_send_to_dlq_messages_total[10m])
              < on (instance) group_left () max by (instance) (count_over_time(ternmq_is_master[10m]))
          ) > 0
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.consumer_group }} has new dead letters from {{ $labels.topic }}.'
      - alert: TernMQConsumersContradict
        expr: max by (cluster, consumer_group, kind) (ternmq_consumer_group_contradiction) == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'The members of {{ $labels.consumer_group }} contradict each other ({{ $labels.kind }}). See ternmq doctor.'

  - name: ternmq-replication
    rules:
      - alert: TernMQSlaveBehind
        expr: min by (cluster, node_id, slave) (ternmq_slave_in_sync) == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: 'The slave {{ $labels.slave }} of {{ $labels.node_id }} is down or behind.'
      - alert: TernMQSlaveDiverged
        expr: max by (cluster, node_id, slave) (ternmq_slave_diverged) == 1
        labels: { severity: critical }
        annotations:
          summary: 'The slave {{ $labels.slave }} has messages that its master lacks, and must be rebuilt.'
      - alert: TernMQRaftMemberDiverged
        expr: max by (cluster, node_id, member) (ternmq_raft_diverged) == 1
        labels: { severity: critical }
        annotations:
          summary: 'The member {{ $labels.member }} has messages that its group lacks, and must be rebuilt.'
      - alert: TernMQRaftMemberBehind
        expr: min by (cluster, node_id, peer) (ternmq_raft_peer_up * ternmq_raft_peer_in_sync) == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: 'The member {{ $labels.peer }} of {{ $labels.node_id }} is down or behind.'
      - alert: TernMQRaftNoMajority
        expr: ternmq_raft_voters_reachable <= ternmq_raft_voters / 2
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: 'The member {{ $labels.member }} of {{ $labels.node_id }} reaches no majority.'
      - alert: TernMQRaftSlowDisk
        expr: ternmq_raft_slow == 1 or ternmq_raft_sync_seconds >= 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: 'The member {{ $labels.member }} of {{ $labels.node_id }} has a slow disk.'
      - alert: TernMQWrongClock
        expr: ternmq_clock_ahead_seconds != 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: 'A replica of {{ $labels.node_id }} has a clock that differs from its group.'
      - alert: TernMQRaftFrequentElections
        expr: max by (cluster, node_id) (changes(ternmq_raft_term[10m])) > 4
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.node_id }} has frequent elections. Check its network and its disks.'

  - name: ternmq-tiered-storage
    rules:
      - alert: TernMQTierFailing
        expr: ternmq_tier_failing == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} cannot use its bucket. Run ternmq doctor.'
      - alert: TernMQUploadLag
        expr: ternmq_tier_upload_lag_seconds > 60 and ternmq_tier_upload_lag_seconds > 3 * ternmq_tier_upload_interval_seconds
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} is behind with its uploads. Run ternmq doctor.'
      - alert: TernMQDamagedObjects
        expr: ternmq_tier_damaged_objects > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} has damaged or missing objects. Run ternmq tier verify.'
