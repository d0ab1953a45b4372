import assert from 'node:assert/strict'
import type { Checks } from './check.ts'
import type { Prometheus } from './prometheus.ts'
import type { Scene } from './scene.ts'

const OF_MASTERS = 'and on (instance) ternmq_is_master == 1'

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
        'sum(rocketmq_topic_retry_offset{topic="%RETRY%billing"})': 1,
        'sum(rocketmq_topic_dlq_offset{group="billing"})': 1,
        'sum(rocketmq_group_retrydiff{group="billing",countOfOnlineConsumers="1"})': 0,
        'sum(rocketmq_send_to_dlq_messages_total{consumer_group="billing",topic="orders"})': 1,
      }),
    'values: a consumer of four brokers is counted once': () =>
      prometheus.expect({
        'sum(rocketmq_client_consume_fail_msg_count{group="billing"})': 2,
        'count(rocketmq_client_consume_ok_msg_tps{group="billing",topic="orders"} > 0)': 1,
        'max(rocketmq_group_count{group="billing"})': 1,
      }),
    'values: messages in and out': () =>
      prometheus.expect({
        'sum(rocketmq_messages_in_total{topic="orders"})': 80,
        'sum(rocketmq_messages_out_total{topic="orders"})': 80,
        'count(rocketmq_messages_in_total{topic="invoices"}) or vector(0)': 0,
        'sum(ternmq_messages_released_total{topic="invoices"})': 2,
        [`sum(rocketmq_timing_messages ${OF_MASTERS})`]: 1,
        'count(rocketmq_producer_tps{topic="orders"} > 0)': 4,
        'count(rocketmq_consumer_tps{topic="orders",group="billing"} > 0)': 4,
        // with the retry, and the two single messages
        'sum(rocketmq_brokeruntime_msg_gettotal_today_now)': 83,
      }),
    'values: an offset beyond the confirmed messages is a negative lag': () =>
      scene.whileAhead(() => prometheus.expect({ 'sum(rocketmq_group_diff{group="ahead"})': -1 })),
    'values: the slave and both followers have the whole log': () =>
      prometheus.expect({ 'count(rocketmq_broker_commitlog_diff == 0)': 3, 'sum(ternmq_is_master)': 4 }),
  }
}

export function failoverChecks(prometheus: Prometheus, scene: Scene): Checks {
  return {
    'after the loss of the Raft leader, the sums are the same and alerts begin': async () => {
      const [leader] = await prometheus.query('ternmq_raft_is_leader == 1')
      const broker = scene.brokers.find(({ target }) => target === leader?.metric.instance)
      assert.ok(broker, 'there is no leader')
      broker.process.signal('SIGKILL')
      await prometheus.expect({
        [`sum(up{instance="${broker.target}"})`]: 0,
        ...OFFSETS,
        'count(ALERTS{alertname="TernMQBrokerDown"})': 1,
        [`count(ALERTS{alertname="TernMQRaftMemberBehind",peer="${leader?.metric.member}"})`]: 1,
      })
    },
  }
}
