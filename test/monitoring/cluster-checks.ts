import assert from 'node:assert/strict'
import { type Checks, eventually } from './check.ts'
import type { Prometheus } from './prometheus.ts'
import type { Scene } from './scene.ts'

const OF_MASTERS = 'and on (instance) ternmq_is_master == 1'

/**
 * A busy machine can make the Raft group elect at any time. A member's counters begin again when it stops leading,
 * so only those of the other brokers are exact.
 */
const STABLE_ORDERS = '{topic="orders",node_id!="broker-r"}'

/** These must hold with any leader. `Scene` explains the numbers. */
const OFFSETS = {
  'count(rocketmq_broker_tps)': 4,
  'sum(rocketmq_producer_offset{topic="orders"})': 80,
  'sum(rocketmq_consumer_offset{group="billing",topic="orders"})': 80,
  'sum(rocketmq_consumer_offset{group="reports"})': 32,
  'sum(rocketmq_group_diff{group="reports",countOfOnlineConsumers="0",msgModel="1"})': 48,
  'sum(rocketmq_group_diff{group="archive"})': 100_001,
  [`sum(rocketmq_consumer_lag_messages{consumer_group="reports"} ${OF_MASTERS})`]: 48,
}

/** The figures of the scene, summed over shards, slave and members. */
export function valueChecks(prometheus: Prometheus, scene: Scene): Checks {
  const { length } = scene.brokers
  return {
    'Prometheus reads both pages of all brokers': () =>
      prometheus.expect({ 'sum(up)': 2 * length, 'count(ternmq_is_master{zone="north"})': length }),
    'values: offsets and lags count each message once': () => prometheus.expect(OFFSETS),
    'values: retries and dead letters': () =>
      prometheus.expect({
        // a consumer that gets no answer in time sends a message back again
        'sum(rocketmq_topic_retry_offset{topic="%RETRY%billing"}) >= bool 1': 1,
        'sum(rocketmq_topic_dlq_offset{group="billing"}) >= bool 1': 1,
        'sum(rocketmq_group_retrydiff{group="billing",countOfOnlineConsumers="1"})': 0,
        [`sum(rocketmq_send_to_dlq_messages_total{consumer_group="billing",topic="orders"})
          - sum(rocketmq_topic_dlq_offset{group="billing"})`]: 0,
      }),
    'values: a consumer of four brokers is counted once': () =>
      prometheus.expect({
        'sum(rocketmq_client_consume_fail_msg_count{group="billing"}) >= bool 2': 1,
        'count(rocketmq_client_consume_ok_msg_tps{group="billing",topic="orders"})': 1,
        'max(rocketmq_group_count{group="billing"})': 1,
      }),
    'values: messages in and out': () =>
      prometheus.expect({
        [`sum(rocketmq_messages_in_total${STABLE_ORDERS})`]: 60,
        [`sum(rocketmq_messages_out_total${STABLE_ORDERS}) - sum(ternmq_messages_out_again_total${STABLE_ORDERS})`]: 60,
        'sum(rocketmq_commit_messages_total{topic="invoices"})': 1,
        'sum(rocketmq_timer_enqueue_total{topic="invoices"})': 2,
        'sum(rocketmq_timer_dequeue_total{topic="invoices"})': 1,
        'count(rocketmq_messages_in_total{topic="invoices"}) or vector(0)': 0,
        'sum(ternmq_messages_released_total{topic="invoices"})': 2,
        [`sum(rocketmq_timing_messages ${OF_MASTERS})`]: 1,
        [`sum(rocketmq_brokeruntime_msg_gettotal_today_now and on (instance) ternmq_is_master{node_id="broker-a-1"})
          - sum(rocketmq_messages_out_total{node_id="broker-a-1"})`]: 0,
      }),
    'values: each master has rates': () =>
      prometheus.expect(
        {
          'count(rocketmq_producer_tps{topic="ticks"} > 0)': 4,
          'count(rocketmq_consumer_tps{topic="ticks",group="clock"} > 0)': 4,
          'count(count by (node_id) (rocketmq_messages_in_total{topic="ticks"}))': 4,
          'sum(max_over_time(rocketmq_client_consume_ok_msg_tps[10m])) > bool 0': 1,
        },
        scene.tick,
      ),
    'values: an offset beyond the confirmed messages is a negative lag': () =>
      scene.whileAhead(() => prometheus.expect({ 'sum(rocketmq_group_diff{group="ahead"})': -1 })),
    'values: the slave and both followers have the whole log': () =>
      prometheus.expect({ 'count(rocketmq_broker_commitlog_diff == 0)': 3, 'sum(ternmq_is_master)': 4 }),
  }
}

export function failoverChecks(prometheus: Prometheus, scene: Scene): Checks {
  return {
    'after the loss of the Raft leader, the sums are the same and alerts begin': async () => {
      const { broker, member } = await eventually(async () => {
        const [leader, other] = await prometheus.query('ternmq_raft_is_leader == 1')
        const found = scene.brokers.find(({ target }) => target === leader?.metric.instance)
        assert.ok(found && !other, 'there is no single leader')
        return { broker: found, member: leader?.metric.member }
      })
      broker.process.signal('SIGKILL')
      await prometheus.expect({
        [`sum(up{instance="${broker.target}"})`]: 0,
        ...OFFSETS,
        [`count(ALERTS{alertname="TernMQBrokerDown",instance="${broker.target}"})`]: 1,
        [`count(ALERTS{alertname="TernMQRaftMemberBehind",peer="${member}"})`]: 1,
      })
    },
  }
}
