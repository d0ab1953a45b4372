# promtool test rules rules.test.yml
# Each alert has a time at which it is quiet, and one at which it fires. Series have a value per minute.
rule_files: [rules.yml]
evaluation_interval: 1m

tests:
  - name: one missed scrape is no alert
    interval: 1m
    input_series:
      - { series: 'up{job="ternmq", instance="a"}', values: '1 0 1 0x5' }
      - { series: 'up{job="other", instance="b"}', values: '0x8' }
    alert_rule_test:
      - { alertname: TernMQBrokerDown, eval_time: 1m, exp_alerts: [] }
      - alertname: TernMQBrokerDown
        eval_time: 5m
        exp_alerts:
          - exp_labels: { severity: critical, job: ternmq, instance: a }
            exp_annotations: { summary: 'a does not respond. Check its process and its log.' }

  - name: only the slave is left
    interval: 1m
    input_series:
      - { series: 'ternmq_is_master{node_id="n", instance="a"}', values: '1x3 stale' }
      - { series: 'ternmq_is_master{node_id="n", instance="b"}', values: '0x8' }
    alert_rule_test:
      - { alertname: TernMQNoMaster, eval_time: 3m, exp_alerts: [] }
      - alertname: TernMQNoMaster
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: critical, node_id: 'n' }
            exp_annotations: { summary: 'n has no master or leader. See ternmq broker replication.' }

  - name: the store becomes unwritable
    interval: 1m
    input_series:
      - { series: 'ternmq_store_writable{instance="a"}', values: '1x3 0x3' }
    alert_rule_test:
      - { alertname: TernMQRefusesMessages, eval_time: 3m, exp_alerts: [] }
      - alertname: TernMQRefusesMessages
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: critical, instance: a }
            exp_annotations: { summary: 'a refuses messages. Its /readyz has the reason.' }

  - name: the disk comes near its lower limit
    interval: 1m
    input_series:
      - { series: 'ternmq_disk_used_ratio{instance="a"}', values: '0.79x9 0.82x9' }
      - { series: 'ternmq_disk_limit_ratio{instance="a", action="delete"}', values: '0.85x19' }
      - { series: 'ternmq_disk_limit_ratio{instance="a", action="refuse"}', values: '0.95x19' }
      - { series: 'ternmq_disk_used_ratio{instance="b"}', values: '0.79x9 0.82x9' }
      - { series: 'ternmq_disk_limit_ratio{instance="b", action="refuse"}', values: '0.9x19' }
    alert_rule_test:
      - { alertname: TernMQDiskNearlyFull, eval_time: 9m, exp_alerts: [] }
      - alertname: TernMQDiskNearlyFull
        eval_time: 16m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations: { summary: 'The disk of a is 82% full. Add space, or see ternmq doctor.' }
          - exp_labels: { severity: warning, instance: b }
            exp_annotations: { summary: 'The disk of b is 82% full. Add space, or see ternmq doctor.' }

  - name: a NameServer loses the broker
    interval: 1m
    input_series:
      - { series: 'ternmq_namesrv_registered{node_id="n", namesrv="s"}', values: '0 1 1 0x5' }
    alert_rule_test:
      - { alertname: TernMQNotRegistered, eval_time: 2m, exp_alerts: [] }
      - alertname: TernMQNotRegistered
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: warning, node_id: 'n', namesrv: s }
            exp_annotations: { summary: 'The NameServer s is down, or lacks n.' }

  - name: single long turns are no alert
    interval: 1m
    input_series:
      - { series: 'ternmq_event_loop_lag_seconds{instance="a", quantile="0.99"}', values: '0.01x9 0.2x9' }
      - { series: 'ternmq_event_loop_lag_seconds{instance="a", quantile="1"}', values: '2x19' }
    alert_rule_test:
      - { alertname: TernMQOverloaded, eval_time: 9m, exp_alerts: [] }
      - alertname: TernMQOverloaded
        eval_time: 16m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a, quantile: '0.99' }
            exp_annotations: { summary: 'Requests wait 200ms at a. See ternmq top.' }

  - name: the first pull of a group is out of range
    interval: 1m
    input_series:
      - { series: 'ternmq_is_master{instance="a"}', values: '1x40' }
      - { series: 'ternmq_pulls_out_of_range_total{instance="a", topic="t", consumer_group="g"}', values: '_x15 1x15' }
    alert_rule_test:
      - { alertname: TernMQMessagesMissed, eval_time: 27m, exp_alerts: [] }
      - alertname: TernMQMessagesMissed
        eval_time: 16m
        exp_alerts:
          - exp_labels: { severity: warning, topic: t, consumer_group: g }
            exp_annotations: { summary: 'g has asked for messages that t does not have.' }

  - name: the lag reaches the limit of series
    interval: 1m
    input_series:
      - { series: 'ternmq_consumer_lags_at_limit{instance="a"}', values: '0x11 1x11' }
    alert_rule_test:
      - { alertname: TernMQLagsIncomplete, eval_time: 11m, exp_alerts: [] }
      - alertname: TernMQLagsIncomplete
        eval_time: 23m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations: { summary: 'a cannot report the lag of all groups. Delete unused groups, or add brokers.' }

  - name: damage waits, and is repaired
    interval: 1m
    input_series:
      - { series: 'ternmq_log_waiting_bytes{instance="a"}', values: '4096x3 0x3' }
      - { series: 'ternmq_log_lost_bytes{instance="a"}', values: '0x7' }
      - { series: 'ternmq_scrub_failed{instance="a"}', values: '0x7' }
      - { series: 'ternmq_log_repaired_bytes_total{instance="a"}', values: '0x3 4096x3' }
    alert_rule_test:
      - alertname: TernMQDamagedStore
        eval_time: 3m
        exp_alerts:
          - exp_labels: { severity: critical, instance: a }
            exp_annotations: { summary: 'a has a damaged store. Run ternmq doctor.' }
      - { alertname: TernMQDamagedStore, eval_time: 5m, exp_alerts: [] }
      - { alertname: TernMQRepairedLog, eval_time: 3m, exp_alerts: [] }
      - alertname: TernMQRepairedLog
        eval_time: 5m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations: { summary: 'a has repaired its log from another replica. Check its disk.' }

  - name: a start repairs a file
    interval: 1m
    input_series:
      - { series: 'ternmq_file_repair_timestamp_seconds{instance="a"}', values: '_ 30x70' }
      - { series: 'ternmq_file_repair_timestamp_seconds{instance="b"}', values: '0x70' }
    alert_rule_test:
      - alertname: TernMQRepairedFile
        eval_time: 2m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations: { summary: 'a has repaired a table or state file. Check its disk.' }
      - { alertname: TernMQRepairedFile, eval_time: 62m, exp_alerts: [] }

  - name: an old count is no alert
    interval: 1m
    input_series:
      - { series: 'ternmq_damaged_records_total{instance="a"}', values: '3x3 4x3' }
      - { series: 'ternmq_messages_passed_over_total{instance="a"}', values: '0x7' }
    alert_rule_test:
      - { alertname: TernMQDamagedMessages, eval_time: 3m, exp_alerts: [] }
      - alertname: TernMQDamagedMessages
        eval_time: 5m
        exp_alerts:
          - exp_labels: { severity: critical, instance: a }
            exp_annotations: { summary: 'a has skipped messages that it cannot deliver. Its log lists them.' }

  - name: the copy of a slave does not count
    interval: 1m
    input_series:
      - { series: 'ternmq_is_master{instance="a"}', values: '1x40' }
      - { series: 'ternmq_is_master{instance="b"}', values: '0x40' }
      - { series: 'rocketmq_consumer_lag_messages{instance="a", topic="t", consumer_group="g", is_system="false"}', values: '6000x14 12000x14' }
      - { series: 'rocketmq_consumer_lag_messages{instance="b", topic="t", consumer_group="g", is_system="false"}', values: '6000x14 12000x14' }
    alert_rule_test:
      - { alertname: TernMQBacklog, eval_time: 14m, exp_alerts: [] }
      - alertname: TernMQBacklog
        eval_time: 26m
        exp_alerts:
          - exp_labels: { severity: warning, topic: t, consumer_group: g }
            exp_annotations: { summary: 'g is 12000 messages behind in t.' }

  - name: a group without lag needs no consumer
    interval: 1m
    input_series:
      - { series: 'ternmq_is_master{instance="a"}', values: '1x40' }
      - { series: 'rocketmq_consumer_lag_messages{instance="a", topic="t", consumer_group="g", is_system="false"}', values: '5x40' }
      - { series: 'rocketmq_consumer_lag_messages{instance="a", consumer_group="idle", is_system="false"}', values: '0x40' }
      - { series: 'rocketmq_consumer_connections{instance="a", consumer_group="g"}', values: '1x14 stale' }
    alert_rule_test:
      - { alertname: TernMQGroupWithoutConsumers, eval_time: 14m, exp_alerts: [] }
      - alertname: TernMQGroupWithoutConsumers
        eval_time: 26m
        exp_alerts:
          - exp_labels: { severity: warning, consumer_group: g }
            exp_annotations: { summary: 'g has unread messages and no consumer. Start one, or delete the group.' }

  - name: the oldest message has an age of one day of three, then of two
    interval: 1m
    input_series:
      - { series: 'ternmq_is_master{instance="a"}', values: '1x40' }
      - { series: 'ternmq_retention_seconds{instance="a"}', values: '259200x19' }
      - { series: 'ternmq_topic_retention_seconds{instance="a", topic="forever"}', values: '-1x19' }
      - { series: 'rocketmq_consumer_lag_latency_milliseconds{instance="a", topic="forever", consumer_group="g", is_system="false"}', values: '172800000x19' }
      - { series: 'rocketmq_consumer_lag_latency_milliseconds{instance="a", topic="t", consumer_group="g", is_system="false"}', values: '86400000x9 172800000x9' }
    alert_rule_test:
      - { alertname: TernMQUnreadMessagesExpire, eval_time: 9m, exp_alerts: [] }
      - alertname: TernMQUnreadMessagesExpire
        eval_time: 16m
        exp_alerts:
          - exp_labels: { severity: critical, topic: t, consumer_group: g }
            exp_annotations: { summary: 'Messages of t will be deleted before g has read them.' }

  - name: a pull is out of range
    interval: 1m
    input_series:
      - { series: 'ternmq_pulls_out_of_range_total{topic="t", consumer_group="g"}', values: '0x3 1x3' }
    alert_rule_test:
      - { alertname: TernMQMessagesMissed, eval_time: 3m, exp_alerts: [] }
      - alertname: TernMQMessagesMissed
        eval_time: 5m
        exp_alerts:
          - exp_labels: { severity: warning, topic: t, consumer_group: g }
            exp_annotations: { summary: 'g has asked for messages that t does not have.' }

  - name: an old count is no alert
    interval: 1m
    input_series:
      - { series: 'ternmq_is_master{instance="a"}', values: '1x40' }
      - { series: 'rocketmq_send_to_dlq_messages_total{instance="a", topic="t", consumer_group="g"}', values: '2x14 3x3' }
    alert_rule_test:
      - { alertname: TernMQDeadLetters, eval_time: 5m, exp_alerts: [] }
      - alertname: TernMQDeadLetters
        eval_time: 16m
        exp_alerts:
          - exp_labels: { severity: warning, topic: t, consumer_group: g }
            exp_annotations: { summary: 'g has new dead letters from t.' }

  - name: the series begins with a dead letter
    interval: 1m
    input_series:
      - { series: 'ternmq_is_master{instance="a"}', values: '1x40' }
      - { series: 'rocketmq_send_to_dlq_messages_total{instance="a", topic="t", consumer_group="g"}', values: '_x15 1x15' }
    alert_rule_test:
      - { alertname: TernMQDeadLetters, eval_time: 27m, exp_alerts: [] }
      - alertname: TernMQDeadLetters
        eval_time: 16m
        exp_alerts:
          - exp_labels: { severity: warning, topic: t, consumer_group: g }
            exp_annotations: { summary: 'g has new dead letters from t.' }

  - name: the first dead letter comes soon after the first scrape
    interval: 1m
    input_series:
      - { series: 'ternmq_is_master{instance="a"}', values: '1x40' }
      - { series: 'rocketmq_send_to_dlq_messages_total{instance="a", topic="t", consumer_group="g"}', values: '_x2 1x30' }
    alert_rule_test:
      - { alertname: TernMQDeadLetters, eval_time: 13m, exp_alerts: [] }
      - alertname: TernMQDeadLetters
        eval_time: 3m
        exp_alerts:
          - exp_labels: { severity: warning, topic: t, consumer_group: g }
            exp_annotations: { summary: 'g has new dead letters from t.' }

  - name: after a restart, the count begins with its old value
    interval: 1m
    input_series:
      - { series: 'ternmq_is_master{instance="a"}', values: '1x14 stale 1x24' }
      - { series: 'rocketmq_send_to_dlq_messages_total{instance="a", topic="t", consumer_group="g"}', values: '1x14 stale _ 1x23' }
    alert_rule_test:
      - { alertname: TernMQDeadLetters, eval_time: 16m, exp_alerts: [] }
      - { alertname: TernMQDeadLetters, eval_time: 28m, exp_alerts: [] }
      - alertname: TernMQDeadLetters
        eval_time: 18m
        exp_alerts:
          - exp_labels: { severity: warning, topic: t, consumer_group: g }
            exp_annotations: { summary: 'g has new dead letters from t.' }

  - name: a short update is no alert
    interval: 1m
    input_series:
      - { series: 'ternmq_consumer_group_contradiction{consumer_group="g", kind="filter"}', values: '1x9' }
    alert_rule_test:
      - { alertname: TernMQConsumersContradict, eval_time: 3m, exp_alerts: [] }
      - alertname: TernMQConsumersContradict
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: warning, consumer_group: g, kind: filter }
            exp_annotations: { summary: 'The members of g contradict each other (filter). See ternmq doctor.' }

  - name: master and slave give one alert
    interval: 1m
    input_series:
      - { series: 'ternmq_slave_in_sync{instance="a", node_id="n", slave="s"}', values: '1x3 0x4' }
      - { series: 'ternmq_slave_in_sync{instance="b", node_id="n", slave="s"}', values: '1x3 0x4' }
    alert_rule_test:
      - { alertname: TernMQSlaveBehind, eval_time: 3m, exp_alerts: [] }
      - alertname: TernMQSlaveBehind
        eval_time: 7m
        exp_alerts:
          - exp_labels: { severity: warning, node_id: 'n', slave: s }
            exp_annotations: { summary: 'The slave s of n is down or behind.' }

  - name: the slave is refused
    interval: 1m
    input_series:
      - { series: 'ternmq_slave_diverged{slave="s"}', values: '0x3 1x3' }
    alert_rule_test:
      - { alertname: TernMQSlaveDiverged, eval_time: 3m, exp_alerts: [] }
      - alertname: TernMQSlaveDiverged
        eval_time: 5m
        exp_alerts:
          - exp_labels: { severity: critical, slave: s }
            exp_annotations: { summary: 'The slave s has messages that its master lacks, and must be rebuilt.' }

  - name: a member has diverged
    interval: 1m
    input_series:
      - { series: 'ternmq_raft_diverged{member="n1"}', values: '0x3 1x3' }
    alert_rule_test:
      - { alertname: TernMQRaftMemberDiverged, eval_time: 3m, exp_alerts: [] }
      - alertname: TernMQRaftMemberDiverged
        eval_time: 5m
        exp_alerts:
          - exp_labels: { severity: critical, member: n1 }
            exp_annotations: { summary: 'The member n1 has messages that its group lacks, and must be rebuilt.' }

  - name: a connected member falls behind
    interval: 1m
    input_series:
      - { series: 'ternmq_raft_peer_up{node_id="n", peer="n1"}', values: '1x8' }
      - { series: 'ternmq_raft_peer_in_sync{node_id="n", peer="n1"}', values: '1x3 0x4' }
    alert_rule_test:
      - { alertname: TernMQRaftMemberBehind, eval_time: 3m, exp_alerts: [] }
      - alertname: TernMQRaftMemberBehind
        eval_time: 7m
        exp_alerts:
          - exp_labels: { severity: warning, node_id: 'n', peer: n1 }
            exp_annotations: { summary: 'The member n1 of n is down or behind.' }

  - name: two of three are a majority
    interval: 1m
    input_series:
      - { series: 'ternmq_raft_voters{node_id="n", member="n0"}', values: '3x7' }
      - { series: 'ternmq_raft_voters_reachable{node_id="n", member="n0"}', values: '2x3 1x3' }
    alert_rule_test:
      - { alertname: TernMQRaftNoMajority, eval_time: 3m, exp_alerts: [] }
      - alertname: TernMQRaftNoMajority
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: critical, node_id: 'n', member: n0 }
            exp_annotations: { summary: 'The member n0 of n reaches no majority.' }

  - name: a slow disk
    interval: 1m
    input_series:
      - { series: 'ternmq_raft_slow{node_id="n", member="n0"}', values: '0x3 1x3' }
    alert_rule_test:
      - { alertname: TernMQRaftSlowDisk, eval_time: 3m, exp_alerts: [] }
      - alertname: TernMQRaftSlowDisk
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: warning, node_id: 'n', member: n0 }
            exp_annotations: { summary: 'The member n0 of n has a slow disk.' }

  - name: a broker loses the keeper
    interval: 1m
    input_series:
      - { series: 'ternmq_catalogue_keeper_reachable{cluster="c",node_id="b"}', values: '1x3 0x5' }
      - { series: 'ternmq_catalogue_waiting{cluster="c",node_id="b"}', values: '0x3 1x5' }
      - { series: 'ternmq_catalogue_revision{cluster="c",node_id="a"}', values: '2+1x9' }
      - { series: 'ternmq_catalogue_applied_revision{cluster="c",node_id="b"}', values: '1+1x3 4x5' }
    alert_rule_test:
      - { alertname: TernMQKeeperUnreachable, eval_time: 4m, exp_alerts: [] }
      - alertname: TernMQKeeperUnreachable
        eval_time: 8m
        exp_alerts:
          - exp_labels: { severity: critical, cluster: c }
            exp_annotations: { summary: 'Brokers of c cannot reach the keeper. See ternmq cluster groups.' }
      - { alertname: TernMQWaitsForCatalogue, eval_time: 4m, exp_alerts: [] }
      - alertname: TernMQWaitsForCatalogue
        eval_time: 8m
        exp_alerts:
          - exp_labels: { severity: critical, cluster: c, node_id: b }
            exp_annotations: { summary: 'A broker of b waits for the catalogue. Its /readyz has the reason.' }
      - { alertname: TernMQCatalogueBehind, eval_time: 4m, exp_alerts: [] }
      - alertname: TernMQCatalogueBehind
        eval_time: 8m
        exp_alerts:
          - exp_labels: { severity: warning, cluster: c, node_id: b }
            exp_annotations: { summary: 'A broker of b lacks changes of the catalogue. See ternmq cluster members.' }

  - name: a wrong clock
    interval: 1m
    input_series:
      - { series: 'ternmq_clock_ahead_seconds{node_id="n"}', values: '0x3 -60x3' }
    alert_rule_test:
      - { alertname: TernMQWrongClock, eval_time: 3m, exp_alerts: [] }
      - alertname: TernMQWrongClock
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: warning, node_id: 'n' }
            exp_annotations: { summary: 'A replica of n has a clock that differs from its group.' }

  - name: one election is no alert
    interval: 1m
    input_series:
      - { series: 'ternmq_raft_term{node_id="n"}', values: '1 2 2 2 3+1x5' }
    alert_rule_test:
      - { alertname: TernMQRaftFrequentElections, eval_time: 3m, exp_alerts: [] }
      - alertname: TernMQRaftFrequentElections
        eval_time: 8m
        exp_alerts:
          - exp_labels: { severity: warning, node_id: 'n' }
            exp_annotations: { summary: 'n has frequent elections. Check its network and its disks.' }
  - interval: 1m
    input_series:
      - { series: 'ternmq_tier_failing{instance="a"}', values: '0x4 1x10' }
    alert_rule_test:
      - { alertname: TernMQTierFailing, eval_time: 6m, exp_alerts: [] }
      - alertname: TernMQTierFailing
        eval_time: 14m
        exp_alerts:
          - exp_labels: { severity: warning, instance: 'a' }
            exp_annotations: { summary: 'a cannot use its bucket. Run ternmq doctor.' }
  - interval: 1m
    input_series:
      - { series: 'ternmq_tier_upload_lag_seconds{instance="a"}', values: '100x6 400x8' }
      - { series: 'ternmq_tier_upload_interval_seconds{instance="a"}', values: '100x15' }
    alert_rule_test:
      - { alertname: TernMQUploadLag, eval_time: 6m, exp_alerts: [] }
      - alertname: TernMQUploadLag
        eval_time: 14m
        exp_alerts:
          - exp_labels: { severity: warning, instance: 'a' }
            exp_annotations: { summary: 'a is behind with its uploads. Run ternmq doctor.' }
  - interval: 1m
    input_series:
      - { series: 'ternmq_tier_damaged_objects{instance="a"}', values: '0x6 1x8' }
    alert_rule_test:
      - { alertname: TernMQDamagedObjects, eval_time: 6m, exp_alerts: [] }
      - alertname: TernMQDamagedObjects
        eval_time: 14m
        exp_alerts:
          - exp_labels: { severity: critical, instance: 'a' }
            exp_annotations: { summary: 'a has damaged or missing objects. Run ternmq tier verify.' }
