import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { runToEnd } from '../../../../base/steps.ts'
import { messagesOf } from '../../../../protocol/batch/batch-messages.ts'
import { filterBatchRecord } from '../../../../protocol/batch/batch-rewrite.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { encodeBatch } from '../../../../protocol/message/message-batch.ts'
import { decodeMessages } from '../../../../protocol/message/message-codec.ts'
import { recordsIn } from '../../../../protocol/message/record-scan.ts'
import { FIRST_LEVEL, type GroupFeatures } from '../../../../protocol/model/group-features.ts'
import { topicConfig } from '../../../../protocol/model/topic-config.ts'
import { TopicAdmin } from '../../model/admin/topic-admin.ts'
import { rocketmqModel } from '../../model/rocketmq-model.ts'
import { TestPops } from '../../test-kit/test-pops.ts'
import { TestGateway } from '../test-kit/test-gateway.ts'

const FIELDS = { a: 'g', b: 'orders', c: 'TBW102', d: '4', e: '0', f: '0', g: '1', h: '0' }

async function opened(t: TestContext, features?: Partial<GroupFeatures>) {
  const gateway = await TestGateway.open({
    store: {
      commitLogFileBytes: 1024 * 1024,
      consumeQueueFileBytes: 40_000,
      index: { slotCount: 50, entryCount: 4000 },
    },
  })
  t.after(() => gateway.close())
  const { test } = gateway
  const { store } = test.broker
  if (features) store.features.adopt({ ...FIRST_LEVEL, ...features })
  const attributes = new Map([['+queue.type', 'BatchCQ']])
  runToEnd(new TopicAdmin(test.broker).putting([topicConfig('orders', { attributes })]))
  const client = await gateway.connect()
  const send = async (ids: readonly string[], { shared = 'UNIQ_KEY\u0001B\u0002', own = '' } = {}) => {
    const body = encodeBatch(
      ids.map((id, flag) => ({
        flag,
        body: Buffer.from(id),
        propertiesBytes: Buffer.from(`${own}UNIQ_KEY\u0001${id}\u0002TAGS\u0001${id}`),
      })),
    )
    const { response } = await client.ask(RequestCode.SEND_BATCH_MESSAGE, { ...FIELDS, i: shared }, { body })
    assert.equal(response?.code, 0)
    const { batchUniqId, msgId, queueOffset } = response.extFields
    return [batchUniqId, msgId?.split(',').length, queueOffset]
  }
  const countAt = (offset: number) => store.queues.existing('orders', 0)?.entrySync(offset)?.count
  return { test, send, countAt }
}

describe('a topic with queue.type=BatchCQ', () => {
  it('stores a batch of any size as one record, and answers as RocketMQ does', async (t) => {
    const { countAt, send, test } = await opened(t)
    assert.deepEqual(await send(['a', 'b', 'c']), ['B', 1, '0'])
    await test.send({ topic: 'orders', body: 'd', properties: { UNIQ_KEY: 'd' } })
    assert.deepEqual(await send(['e', 'f'], { shared: 'INNER_NUM\u00019' }), [undefined, 2, '4'])
    const many = Array.from({ length: 1100 }, (_, index) => `m${index}`)
    assert.deepEqual(await send(many), ['B', 1, '6'])
    assert.deepEqual([0, 3, 4, 6].map(countAt), [3, 1, 2, 1100])
    const messages = await test.messages('orders')
    assert.deepEqual(
      messages.map(({ properties }) => properties.get('UNIQ_KEY')),
      [...'abcdef', ...many],
    )
    const { flag, properties, queueOffset, sysFlag } = messages[2] ?? assert.fail()
    assert.deepEqual(
      [flag, queueOffset, sysFlag, ...properties.keys()],
      [2, 2, 0, 'UNIQ_KEY', 'TAGS', 'MSG_REGION', 'TRACE_ON', 'CLUSTER'],
    )
    const { count, times } = test.broker.topics.require('orders').puts
    assert.deepEqual([count, times], [1106, 4])
  })

  it('filters, finds and retries single messages', async (t) => {
    const { send, test } = await opened(t)
    const { messages } = test.broker
    const { retry } = test.broker.feature(rocketmqModel)
    await send(['a', 'b', 'c'])
    const [held, ...others] = (await new TestPops(test, { expression: 'b' }).pop()) ?? []
    assert.deepEqual([held?.body, others], ['b', []])
    for (const [key, bodies] of [
      ['c', 'c'],
      ['B', 'a,b,c'],
    ] as const) {
      const found = await messages.byKey({
        topic: 'orders',
        key,
        countMax: 9,
        isUniqueKey: true,
        beginMs: 0,
        endMs: 2 ** 50,
      })
      assert.equal(
        decodeMessages(Buffer.concat(found))
          .map(({ body }) => body)
          .join(),
        bodies,
      )
      for (const { properties } of decodeMessages(Buffer.concat(found)))
        assert.equal(properties.get('UNIQ_KEY'), key)
    }
    const physicalOffset = held?.message.commitLogOffset ?? 0
    for (const delayLevel of [1, -1]) {
      const sent = retry.sendBack({
        group: 'g',
        physicalOffset,
        delayLevel,
        reconsumeTimesMax: 3,
        isUnitMode: false,
      })
      await test.clock.advance(1500)
      await sent
    }
    assert.deepEqual([await test.bodies('%RETRY%g'), await test.bodies('%DLQ%g')], [['b'], ['b']])
  })

  it('keeps the offsets of messages when others are removed from their batch', async (t) => {
    const { send, test } = await opened(t)
    await send(['a', 'b', 'c'])
    const [stored = assert.fail()] = recordsIn((await test.broker.store.search.storedAt(0)) ?? assert.fail())
    const [thinned = assert.fail()] = recordsIn(
      filterBatchRecord(stored, (offset) => offset === 1) ?? assert.fail(),
    )
    assert.deepEqual([...messagesOf(thinned)], [...messagesOf(stored)].slice(1, 2))
    assert.equal(
      filterBatchRecord(thinned, (offset) => offset !== 1),
      undefined,
    )
  })

  it('stores messages singly if it must remove one of their properties', async (t) => {
    const { send, test } = await opened(t)
    assert.deepEqual(await send(['a', 'b'], { own: 'TERN_PID\u0001c 1 0 0 0\u0002' }), [undefined, 2, '0'])
    assert.deepEqual(
      (await test.messages('orders')).map(({ properties }) => properties.has('TERN_PID')),
      [false, false],
    )
  })

  it('stores messages singly below level 5', async (t) => {
    const { countAt, send, test } = await opened(t, { level: 4 })
    assert.deepEqual([await send(['a', 'b']), countAt(0)], [[undefined, 2, '0'], 1])
    assert.deepEqual(test.broker.store.features.state.used, [])
  })
})
