import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { MqError } from '../../base/errors.ts'
import { seriesOf } from '../../base/metric.ts'
import type { ClientChannel } from '../../broker/topics/clients/client-channel.ts'
import { ModuleFixture } from '../../modules/test-kit/module-fixture.ts'
import { encodeConsumerRunningInfo } from '../../protocol/body/consumer-running-info.ts'
import { CONCURRENT_REQUESTS_MAX, ROUND_PAUSE_MS } from './consumer-statuses.ts'
import { metricsOfExporter } from './exporter-metrics.ts'

const LOOP = {
  lag: { p50: 0.001, p99: 0.012, p999: 0.02, max: 0.03 },
  gc: { count: 0, totalSeconds: 0, maxSeconds: 0 },
}
const FAILED = 'client_consume_fail_msg_count'

function opened(t: TestContext): ModuleFixture {
  const test = ModuleFixture.open()
  t.after(() => test.close())
  test.topic('orders')
  return test
}

/** All values of a metric, each after its topic and group. */
async function valuesOf({ broker }: ModuleFixture, name: string, topic?: string): Promise<string[]> {
  const metric = metricsOfExporter(broker, LOOP).find((each) => each.name === `rocketmq_${name}`)
  return [...(await seriesOf(metric ?? assert.fail(name), undefined))]
    .flatMap((sample) => (sample && (topic ?? sample.labels.topic) === sample.labels.topic ? sample : []))
    .map(({ labels, value }) =>
      [labels.topic ?? '', labels.group ?? '', value].join(' ').trim().replace('  ', ' '),
    )
}

function answerWith(test: ModuleFixture, runningInfo: Required<ClientChannel>['runningInfo']): void {
  const silent = test.channelOf(0)
  test.channelOf = () => ({ ...silent, runningInfo })
}

/** The running info of a consumer that has a queue on each of these brokers. */
function infoOf(brokerNames: readonly string[], consumeFailedMsgs: number): Buffer {
  const queue = { droped: false, lastPopTimestamp: 0, waitAckCount: 0 }
  const status = {
    consumeFailedMsgs,
    consumeFailedTPS: 0,
    consumeOKTPS: 0,
    consumeRT: 0,
    pullRT: 0,
    pullTPS: 0,
  }
  return encodeConsumerRunningInfo({
    ...{ properties: new Map(), subscriptionSet: [], mqTable: new Map(), userConsumerInfo: new Map() },
    mqPopTable: new Map(
      brokerNames.map((brokerName) => [{ topic: 'orders', brokerName, queueId: 0 }, queue]),
    ),
    statusTable: new Map([['orders', status]]),
  })
}

describe('the metrics of the exporter', () => {
  it('have offsets, lags and their age, and a negative lag beyond the end', async (t) => {
    const test = opened(t)
    for (const queueId of [0, 1, 0, 1]) {
      await test.send({ topic: 'orders', queueId })
      await test.clock.advance(1000)
    }
    for (const group of ['late', 'ahead']) test.broker.groups.getOrCreate(group)
    for (const group of ['late', 'deleted', 'CID_RMQ_SYS_TRANS'])
      test.broker.offsets.of(group, 'orders').commit(0, 1)
    for (const queueId of [0, 1]) test.broker.offsets.of('ahead', 'orders').commit(queueId, 5)
    assert.deepEqual(await valuesOf(test, 'producer_offset', 'orders'), ['orders 4'])
    assert.deepEqual(await valuesOf(test, 'consumer_offset'), ['orders late 1', 'orders ahead 10'])
    assert.deepEqual(await valuesOf(test, 'group_diff'), ['orders late 3', 'orders ahead -6'])
    assert.deepEqual(await valuesOf(test, 'group_get_latency_by_storetime'), [
      'orders late 3000',
      'orders ahead 0',
    ])
    assert.deepEqual(await valuesOf(test, 'group_count'), ['late 0', 'ahead 0'])
  })

  it('have the rates and the times of the last minute', async (t) => {
    const test = opened(t)
    test.consume('billing', ['orders'])
    for (let second = 0; second < 70; second++) {
      for (const queueId of [0, 1]) await test.send({ topic: 'orders', queueId })
      test.put({ topic: 'orders', queueId: 2 }, { appended: () => undefined })
      assert.equal(test.pull('billing', 'orders', 0, second), 1)
      await test.clock.advance(1000)
    }
    assert.deepEqual(await valuesOf(test, 'broker_tps'), ['3'])
    assert.deepEqual(await valuesOf(test, 'producer_tps'), ['orders 3'])
    assert.deepEqual(await valuesOf(test, 'consumer_tps'), ['orders billing 1'])
    assert.deepEqual(await valuesOf(test, 'brokeruntime_put_tps10'), ['3'])
    assert.deepEqual(await valuesOf(test, 'brokeruntime_pmdt_0ms'), ['180'])
    assert.deepEqual(await valuesOf(test, 'brokeruntime_pmdt_0to10ms'), ['0'])
    assert.deepEqual(await valuesOf(test, 'brokeruntime_send_threadpoolqueue_headwait_timemills'), ['12'])
  })

  it('show the last answer of a consumer, and ask again after a pause', async (t) => {
    const test = opened(t)
    let askedCount = 0
    answerWith(test, async () => infoOf(['z', test.broker.settings.brokerName], ++askedCount))
    test.consume('billing', ['orders'])
    for (const expected of [[], ['orders billing 1'], ['orders billing 1']]) {
      assert.deepEqual(await valuesOf(test, FAILED), expected)
      await test.clock.advance(ROUND_PAUSE_MS / 3)
    }
    await valuesOf(test, FAILED)
    await test.clock.settle()
    assert.deepEqual(await valuesOf(test, FAILED), ['orders billing 2'])
    test.broker.lifecycle.connectionClosed(1)
    assert.deepEqual(await valuesOf(test, FAILED), [])
  })

  it("leave a consumer's figures to its first broker, and ignore failures", async (t) => {
    const test = opened(t)
    const own = test.broker.settings.brokerName
    answerWith(test, async (group) => {
      if (group === 'late') throw new MqError('timeout', 'no response')
      return group === 'garbled' ? Buffer.from('{') : infoOf(group === 'shared' ? [own, 'A'] : [own], 7)
    })
    for (const [id, group] of ['late', 'garbled', 'shared', 'own'].entries())
      test.consume(group, ['orders'], id + 1)
    await valuesOf(test, FAILED)
    await test.clock.settle()
    assert.deepEqual(await valuesOf(test, FAILED), ['orders own 7'])
  })

  it('do not wait for consumers, and ask only some at a time', async (t) => {
    const test = opened(t)
    let askedCount = 0
    answerWith(test, () => new Promise(() => askedCount++))
    for (let id = 1; id <= 3 * CONCURRENT_REQUESTS_MAX; id++) test.consume(`g${id}`, ['orders'], id)
    for (let scrape = 0; scrape < 2; scrape++) {
      assert.deepEqual(await valuesOf(test, FAILED), [])
      await test.clock.advance(ROUND_PAUSE_MS)
    }
    assert.equal(askedCount, CONCURRENT_REQUESTS_MAX)
  })
})
