import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { DEDUP_KEY } from '../../../../protocol/message/message-properties.ts'
import { ModuleFixture } from '../../../test-kit/module-fixture.ts'
import { rocketmqModel } from '../rocketmq-model.ts'
import type { BatchResult } from './batch-waiters.ts'

const peer = { id: 1, address: '10.0.0.1:4000' }

function setUp(
  t: TestContext,
  settings: NonNullable<Parameters<typeof ModuleFixture.open>[0]>['settings'] = {},
) {
  const test = ModuleFixture.open({ settings })
  t.after(() => test.close())
  return { test, sends: test.broker.feature(rocketmqModel).sends }
}

describe('Sends', () => {
  it('stores a message in one call, in a topic that it creates', async (t) => {
    const { test, sends } = setUp(t)
    const appended: unknown[][] = []
    const properties = new Map([
      ['TAGS', 'a'],
      ['KEYS', 'k1'],
    ])
    const message = { topic: 'orders', queueId: 2, body: Buffer.from('m'), properties, peer }
    sends.send(message, { appended: (...result) => appended.push(result.slice(0, 4)) }, 7)
    assert.deepEqual(appended, [])
    await test.clock.settle()
    assert.deepEqual(appended, [['stored', 7, 2, 0]])
    const [stored] = await test.messages('orders', 2)
    assert.equal(stored?.properties.get('TAGS'), 'a')
    assert.equal(stored?.bornHost.ip, '10.0.0.1')
    assert.equal(test.broker.counters.put, 1)
  })

  it('refuses the same messages as RocketMQ', (t) => {
    const { sends } = setUp(t, { autoCreateTopicEnable: false })
    const send = (topic: string, body = 'm') =>
      sends.send({ topic, body: Buffer.from(body), peer }, undefined)
    assert.throws(() => send('missing'), { kind: 'topicNotExist' })
    assert.throws(() => send('SCHEDULE_TOPIC_XXXX'), { kind: 'noPermission' })
    assert.throws(() => send('no spaces'), { kind: 'invalidParameter' })
  })

  it('stores a whole batch, or nothing of it', async (t) => {
    const { test, sends } = setUp(t)
    test.topic('orders', 2)
    const results: BatchResult[] = []
    const waiter = { batchAppended: (result: BatchResult) => results.push(result) }
    const batch = ['a', 'b', 'c'].map((body) => ({ body: Buffer.from(body) }))
    await test.send({ topic: 'orders', queueId: 1 })
    sends.sendBatch(batch, { topic: 'orders', queueId: 1, peer }, waiter)
    const bad = [...batch, { body: Buffer.alloc(0) }]
    assert.throws(() => sends.sendBatch(bad, { topic: 'orders', queueId: 1, peer }, waiter), {
      kind: 'badBody',
    })
    await test.clock.settle()
    const [result] = results
    assert.equal(results.length, 1)
    assert.deepEqual([result?.outcome, result?.queueId, result?.queueOffset], ['stored', 1, 1])
    assert.equal(result?.physicalOffsets.length, 3)
    assert.deepEqual(await test.bodies('orders', 1), ['body', 'a', 'b', 'c'])
    assert.equal(test.broker.counters.put, 4)
  })

  it('returns the offset of the first message with the same key for each repeated message of a batch', async (t) => {
    const { test, sends } = setUp(t, { dedupWindowMs: 60_000 })
    test.topic('orders', 1)
    const results: BatchResult[] = []
    const waiter = { batchAppended: (result: BatchResult) => results.push(result) }
    const keyed = (key: string) => ({ body: Buffer.from(key), properties: new Map([[DEDUP_KEY, key]]) })
    for (const keys of [
      ['a', 'b'],
      ['b', 'c'],
    ]) {
      sends.sendBatch(keys.map(keyed), { topic: 'orders', queueId: 0, peer }, waiter)
      await test.clock.settle()
    }
    assert.deepEqual(await test.bodies('orders'), ['a', 'b', 'c'])
    assert.equal(results[1]?.physicalOffsets[0], results[0]?.physicalOffsets[1])
  })
})

describe('a send to the retry or dead-letter topic of an unknown group', () => {
  it('creates the group if clients may do so', (t) => {
    for (const autoCreateSubscriptionGroup of [true, false]) {
      const test = ModuleFixture.open({ settings: { autoCreateSubscriptionGroup } })
      t.after(() => test.close())
      for (const [topic, group] of [
        ['%RETRY%a', 'a'],
        ['%DLQ%b', 'b'],
      ] as const) {
        const find = (): string =>
          test.broker.feature(rocketmqModel).sends.topicFor(topic, () => assert.fail('needs no template'))
            .name
        if (autoCreateSubscriptionGroup)
          assert.deepEqual([find(), test.broker.groups.get(group)?.groupName], [topic, group])
        else assert.throws(find, { kind: 'groupNotExist' })
      }
    }
  })
})

describe('a batch above maxMessageSize', () => {
  it('is refused as illegal, so that clients do not send it again', (t) => {
    const { sends } = setUp(t, { maxMessageSize: 100 })
    const messages = [{ body: Buffer.alloc(60) }, { body: Buffer.alloc(60) }]
    assert.throws(() => sends.sendBatch(messages, { topic: 'orders', peer }, undefined), {
      kind: 'messageIllegal',
    })
  })
})
