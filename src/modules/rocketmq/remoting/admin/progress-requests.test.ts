import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import {
  decodeBrokerConsumeStats,
  decodeConsumeStats,
  type OffsetWrapper,
} from '../../../../protocol/body/consume-stats.ts'
import { decodeConsumeTimeSpans } from '../../../../protocol/body/consume-time-span.ts'
import { decodeConsumerOffsets, decodeDelayOffsets } from '../../../../protocol/body/consumer-offsets-body.ts'
import type { HandlersByCode } from '../../../../protocol/frame/request.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { topicConfig } from '../../../../protocol/model/topic-config.ts'
import { ModuleFixture } from '../../../test-kit/module-fixture.ts'
import { anySenders, ask, bodyOf } from '../test-kit/test-request.ts'
import { consumeProgressHandlers } from './progress-requests.ts'

const NO_CALLS = {
  sendOneway: () => assert.fail('no request expected'),
  invoke: () => assert.fail('no request expected'),
}

/**
 * Opens a broker with ten messages in queue 0 of `orders`, stored one second apart, and a group
 * that has consumed four and pulled six.
 */
async function setUp(
  t: TestContext,
): Promise<{ test: ModuleFixture; family: HandlersByCode; startMs: number }> {
  const test = ModuleFixture.open()
  t.after(() => test.close())
  test.topic('orders', 2)
  const startMs = test.clock.nowMs()
  for (let i = 0; i < 10; i++) {
    await test.send({ topic: 'orders', body: `message ${i}` })
    await test.clock.advance(1000)
  }
  test.broker.groups.getOrCreate('billing')
  const offsets = test.broker.offsets.of('billing', 'orders')
  offsets.recordPull(0, 6)
  offsets.commit(0, 4)
  return { test, startMs, family: consumeProgressHandlers(test.broker, NO_CALLS, anySenders(test.broker)) }
}

async function statsOf(
  family: HandlersByCode,
  fields: Readonly<Record<string, string>>,
): Promise<Record<string, OffsetWrapper>> {
  const reply = await ask(family, RequestCode.GET_CONSUME_STATS, {
    fields: { consumerGroup: 'billing', ...fields },
  })
  const { offsetTable } = decodeConsumeStats(bodyOf(reply))
  return Object.fromEntries(
    [...offsetTable].map(([{ queueId, topic }, offset]) => [`${topic}/${queueId}`, offset]),
  )
}

describe('consumeProgressHandlers', () => {
  it('returns the progress of a group, including messages held by its clients', async (t) => {
    const { family, startMs } = await setUp(t)
    assert.deepEqual(await statsOf(family, {}), {
      'orders/0': { brokerOffset: 10, consumerOffset: 4, pullOffset: 6, lastTimestamp: startMs + 3000 },
      'orders/1': { brokerOffset: 0, consumerOffset: 0, pullOffset: 0, lastTimestamp: 0 },
    })
  })

  it('ignores pull offsets beyond the end of the queue', async (t) => {
    const { family, test } = await setUp(t)
    test.pull('billing', 'orders', 0, 1_000_000)
    assert.equal((await statsOf(family, {}))['orders/0']?.pullOffset, 10)
  })

  it('reads the requested topics, or else the subscribed ones', async (t) => {
    const { family, test } = await setUp(t)
    test.topic('payments', 1)
    test.broker.offsets.of('billing', 'payments').commit(0, 0)
    test.consume('billing', ['payments'])
    assert.deepEqual(Object.keys(await statsOf(family, {})), ['payments/0'])
    assert.deepEqual(Object.keys(await statsOf(family, { topic: 'orders' })), [])
    assert.deepEqual(Object.keys(await statsOf(family, { topicList: 'orders;nothing;' })), [
      'orders/0',
      'orders/1',
    ])
    // pulls with their own filter count as subscriptions
    test.pull('billing', 'orders', 0, 6)
    assert.deepEqual(Object.keys(await statsOf(family, { topic: 'orders' })), ['orders/0', 'orders/1'])
  })

  it('returns the progress of all groups, and the total number of messages left', async (t) => {
    const { family, test } = await setUp(t)
    test.broker.topics.put(topicConfig('in-order', { readQueueNums: 1, writeQueueNums: 1, order: true }))
    await test.send({ topic: 'in-order' })
    test.broker.groups.getOrCreate('shipping')
    test.broker.offsets.of('shipping', 'in-order').commit(0, 0)
    const statsOfAll = async (isOrder: string): Promise<ReturnType<typeof decodeBrokerConsumeStats>> =>
      decodeBrokerConsumeStats(
        bodyOf(await ask(family, RequestCode.GET_BROKER_CONSUME_STATS, { fields: { isOrder } })),
      )
    const all = await statsOfAll('false')
    assert.deepEqual([all.brokerAddr, all.totalDiff, all.totalInflightDiff], ['127.0.0.1:10911', 7, 2])
    assert.equal(all.consumeStats.size, test.broker.groups.count)
    assert.equal(all.consumeStats.get('billing')?.[0]?.offsetTable.size, 2)
    const ordered = await statsOfAll('true')
    assert.equal(ordered.totalDiff, 1)
    assert.deepEqual(ordered.consumeStats.get('billing'), [])
  })

  it('begins a page at its group and topic, also if they were deleted', async (t) => {
    const { family, test } = await setUp(t)
    const groupsFrom = async (nextGroup: string, nextTopic: string): Promise<[string, number][]> => {
      const fields = { isOrder: 'false', isPaged: 'true', nextGroup, nextTopic }
      const body = bodyOf(await ask(family, RequestCode.GET_BROKER_CONSUME_STATS, { fields }))
      return Array.from(decodeBrokerConsumeStats(body).consumeStats, ([group, { length }]) => [group, length])
    }
    test.broker.groups.getOrCreate('shipping')
    test.broker.offsets.of('shipping', 'orders').commit(0, 0)
    assert.deepEqual(await groupsFrom('billing', 'payments'), [
      ['billing', 0],
      ['shipping', 1],
    ])
    assert.deepEqual(await groupsFrom('deleted', 'payments'), [['shipping', 1]])
  })

  it('yields to other work while it reads many queues [sweep]', async (t) => {
    const { family, test } = await setUp(t)
    test.topic('wide', 2000)
    test.broker.offsets.of('billing', 'wide').commit(0, 0)
    let hasResponse = false
    const asked = statsOf(family, {}).finally(() => {
      hasResponse = true
    })
    for (let i = 0; i < 10; i++) await Promise.resolve()
    assert.equal(hasResponse, false)
    await test.clock.settle()
    assert.equal(Object.keys(await asked).length, 2002)
  })

  it('returns the age of messages and the delay of a group', async (t) => {
    const { family, startMs, test } = await setUp(t)
    const code = RequestCode.QUERY_CONSUME_TIME_SPAN
    const reply = await ask(family, code, { fields: { topic: 'orders', group: 'billing' } })
    const [first, second] = decodeConsumeTimeSpans(bodyOf(reply))
    assert.deepEqual(first, {
      messageQueue: { topic: 'orders', brokerName: 'broker-a', queueId: 0 },
      minTimeStamp: startMs,
      maxTimeStamp: startMs + 9000,
      consumeTimeStamp: startMs + 3000,
      delayTime: test.clock.nowMs() - (startMs + 4000),
    })
    assert.deepEqual(
      [second?.minTimeStamp, second?.maxTimeStamp, second?.consumeTimeStamp, second?.delayTime],
      [-1, -1, -1, 0],
    )
    await assert.rejects(ask(family, code, { fields: { topic: 'nothing', group: 'billing' } }), {
      kind: 'topicNotExist',
    })
  })

  it('returns the lowest offsets of all groups, unless the compared group has lower ones', async (t) => {
    const { family, test } = await setUp(t)
    const { offsets } = test.broker
    offsets.of('slow', 'orders').commit(0, 2)
    offsets.of('fast', 'orders').commit(0, 9)
    const corrections = async (fields: Readonly<Record<string, string>>): Promise<string> => {
      const asked = ask(family, RequestCode.QUERY_CORRECTION_OFFSET, {
        fields: { topic: 'orders', ...fields },
      })
      return bodyOf(await asked).toString()
    }
    assert.equal(await corrections({ compareGroup: 'fast' }), '{"correctionOffsets":{0:2}}')
    assert.equal(
      await corrections({ compareGroup: 'fast', filterGroups: 'slow' }),
      '{"correctionOffsets":{0:4}}',
    )
    const spared = await corrections({ compareGroup: 'slow', filterGroups: 'slow' })
    assert.equal(spared, '{"correctionOffsets":{0:9223372036854775807}}')
    assert.equal(offsets.find('slow', 'orders')?.get(0), 2)
  })

  it('copies the offsets of a group to another', async (t) => {
    const { family, test } = await setUp(t)
    const clone = (fields: Readonly<Record<string, string>>): Promise<unknown> =>
      ask(family, RequestCode.CLONE_GROUP_OFFSET, {
        fields: { srcGroup: 'billing', offline: 'true', ...fields },
      })
    await clone({ destGroup: 'audit', topic: 'orders' })
    assert.equal(test.broker.offsets.find('audit', 'orders')?.get(0), 4)
    await clone({ destGroup: 'archive' })
    assert.equal(test.broker.offsets.find('archive', 'orders')?.get(0), 4)
    test.consume('billing', ['payments'])
    await clone({ destGroup: 'none', offline: 'false' })
    assert.equal(test.broker.offsets.find('none', 'orders'), undefined)
    await assert.rejects(clone({ destGroup: 'a@b' }), { kind: 'invalidParameter' })
  })

  it('returns all offsets to replicas', async (t) => {
    const { family } = await setUp(t)
    const offsets = decodeConsumerOffsets(bodyOf(await ask(family, RequestCode.GET_ALL_CONSUMER_OFFSET)))
    assert.deepEqual(offsets.offsetTable, new Map([['orders@billing', new Map([[0, 4]])]]))
    const delays = decodeDelayOffsets(bodyOf(await ask(family, RequestCode.GET_ALL_DELAY_OFFSET)))
    assert.equal(delays.offsetTable.size, 0)
  })
})
