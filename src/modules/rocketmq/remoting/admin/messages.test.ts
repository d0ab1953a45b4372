import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { FaultyDisk } from '../../../../base/host/simulated/faulty-disk.ts'
import { VirtualClock } from '../../../../base/host/simulated/virtual-clock.ts'
import { type StoreSettings, TEST_START_MS, testHost } from '../../../../broker/test-kit/broker-fixture.ts'
import { IncomingMessage } from '../../../../broker/topics/message/incoming-message.ts'
import type { HandlersByCode, Response } from '../../../../protocol/frame/request.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../../../protocol/frame/response-code.ts'
import { encodeBatch } from '../../../../protocol/message/message-batch.ts'
import { decodeMessages, type MessageExt } from '../../../../protocol/message/message-codec.ts'
import { ModuleFixture } from '../../../test-kit/module-fixture.ts'
import { rocketmqModel } from '../../model/rocketmq-model.ts'
import { anySenders, ask, bodyOf } from '../test-kit/test-request.ts'
import { messageHandlers } from './messages.ts'

function setUp(
  t: TestContext,
  store: Partial<StoreSettings> = {},
): { test: ModuleFixture; family: HandlersByCode } {
  const test = ModuleFixture.open({ store })
  t.after(() => test.close())
  for (const topic of ['orders', 'other']) test.topic(topic)
  return { test, family: messageHandlers(test.broker, anySenders(test.broker)) }
}

const ANY_TIME = { beginTimestamp: '0', endTimestamp: '9223372036854775807' }

function query(family: HandlersByCode, fields: Readonly<Record<string, string>>): Promise<Response> {
  const wanted = { topic: 'orders', maxNum: '64', ...ANY_TIME, ...fields }
  return ask(family, RequestCode.QUERY_MESSAGE, { fields: wanted })
}

async function found(family: HandlersByCode, fields: Readonly<Record<string, string>>): Promise<string[]> {
  const reply = await query(family, fields)
  return reply.code === ResponseCode.QUERY_NOT_FOUND ? [] : bodiesOf(decodeMessages(bodyOf(reply)))
}

function bodiesOf(messages: readonly MessageExt[]): string[] {
  return messages.map(({ body }) => body.toString())
}

describe('messageHandlers', () => {
  it('finds messages by their tag, also those of a batch, and after a crash', async (t) => {
    const clock = new VirtualClock(TEST_START_MS)
    const disk = new FaultyDisk({ clock })
    const test = ModuleFixture.open({ host: testHost(disk, clock) })
    test.topic('orders')
    await test.send({ topic: 'orders', body: 'tag', properties: { TAGS: 'Ä b' } })
    await test.send({ topic: 'orders', body: 'key', properties: { KEYS: 'A', TAGS: 'B' } })
    // as in the batches of the Go client, all have the unique key of the batch
    const messages = ['A', 'B', 'A'].map((tag, index) => ({
      flag: 0,
      body: Buffer.from(`batch${index}`),
      propertiesBytes: Buffer.from(`TAGS\u0001${tag}\u0002`),
    }))
    const batch = Object.assign(new IncomingMessage(), {
      topic: test.broker.topics.require('orders'),
      body: encodeBatch(messages),
    })
    test.broker.sender.properties.begin()
    test.broker.sender.properties.addPair('UNIQ_KEY', 'id')
    test.broker.feature(rocketmqModel).batches.send(batch, 0, batch.body.length, undefined)
    await test.clock.settle()
    const search = (family: HandlersByCode): Promise<string[][]> =>
      Promise.all(
        [
          { key: 'Ä b', indexType: 'T' },
          { key: 'A', indexType: 'T' },
          { key: 'A', indexType: 'K' },
        ].map((fields) => found(family, fields)),
      )
    const expected = [['tag'], ['batch0', 'batch2'], ['key']]
    assert.deepEqual(await search(messageHandlers(test.broker, anySenders(test.broker))), expected)
    const again = ModuleFixture.open({ host: testHost(disk.afterProcessKill()) })
    t.after(() => again.close())
    await again.clock.advance(1000)
    assert.deepEqual(await search(messageHandlers(again.broker, anySenders(again.broker))), expected)
  })

  it('returns the message at an offset of the log, and an error if none begins there', async (t) => {
    const { family, test } = setUp(t)
    await test.send({ topic: 'orders', body: 'first' })
    const offset = await test.send({ topic: 'orders', body: 'second' })
    const at = (where: number): Promise<Response> =>
      ask(family, RequestCode.VIEW_MESSAGE_BY_ID, { fields: { offset: String(where), topic: 'orders' } })
    assert.deepEqual(bodiesOf(decodeMessages(bodyOf(await at(offset)))), ['second'])
    for (const wrong of [offset + 1, offset + 4, -1, 1_000_000, Number.MAX_SAFE_INTEGER]) {
      const reply = await at(wrong)
      assert.equal(reply.code, ResponseCode.SYSTEM_ERROR, String(wrong))
      assert.equal(reply.remark, `can not find message by the offset, ${wrong}`)
    }
  })

  it('finds messages by each of their keys, oldest first', async (t) => {
    const { family, test } = setUp(t)
    await test.send({ topic: 'orders', body: 'one', properties: { KEYS: 'k1 k2' } })
    await test.send({ topic: 'other', body: 'elsewhere', properties: { KEYS: 'k1' } })
    const last = await test.send({ topic: 'orders', body: 'two', properties: { KEYS: 'k2 k2' } })
    assert.deepEqual(await found(family, { key: 'k2' }), ['one', 'two'])
    assert.deepEqual(await found(family, { key: 'k1' }), ['one'])
    assert.deepEqual(await found(family, { key: 'k1', topic: 'other' }), ['elsewhere'])
    const { extFields } = await query(family, { key: 'k2' })
    assert.deepEqual(extFields, {
      indexLastUpdateTimestamp: String(test.clock.nowMs()),
      indexLastUpdatePhyoffset: String(last),
    })
  })

  it('finds a message by its unique key, and ignores keys with the same hash', async (t) => {
    const { family, test } = setUp(t)
    // "Aa" and "BB" have the same Java hash code
    await test.send({ topic: 'orders', body: 'Aa', properties: { KEYS: 'Aa', UNIQ_KEY: 'U-Aa' } })
    await test.send({ topic: 'orders', body: 'BB', properties: { KEYS: 'BB', UNIQ_KEY: 'U-BB' } })
    assert.deepEqual(await found(family, { key: 'Aa' }), ['Aa'])
    const unique = { key: 'U-BB', _UNIQUE_KEY_QUERY: 'true', maxNum: '0' }
    assert.deepEqual(await found(family, unique), ['BB'])
  })

  it('returns the requested number of newest messages, at most 64', async (t) => {
    const { family, test } = setUp(t)
    const properties = { KEYS: 'k', UNIQ_KEY: 'u' }
    for (let i = 0; i < 70; i++) await test.send({ topic: 'orders', body: `m${i}`, properties })
    assert.deepEqual(await found(family, { key: 'k', maxNum: '2' }), ['m68', 'm69'])
    assert.equal((await found(family, { key: 'k', maxNum: '1000' })).length, 64)
    assert.equal((await found(family, { key: 'u', _UNIQUE_KEY_QUERY: 'true' })).length, 32)
    assert.deepEqual(await found(family, { key: 'k', maxNum: '-1' }), [])
  })

  it('returns only messages within the requested time [sweep]', async (t) => {
    const { family, test } = setUp(t)
    const startMs = test.clock.nowMs()
    for (let i = 0; i < 4; i++) {
      await test.send({ topic: 'orders', body: `m${i}`, properties: { KEYS: 'k' } })
      await test.clock.advance(400)
    }
    const between = { beginTimestamp: String(startMs + 400), endTimestamp: String(startMs + 800) }
    assert.deepEqual(await found(family, { key: 'k', ...between }), ['m1', 'm2'])
  })

  it('returns an error if it finds nothing or there is no index [sweep]', async (t) => {
    const { family } = setUp(t)
    const reply = await query(family, { key: 'nope' })
    assert.deepEqual(reply, {
      code: ResponseCode.QUERY_NOT_FOUND,
      remark: 'can not find message, maybe time range not correct',
      extFields: { indexLastUpdateTimestamp: '0', indexLastUpdatePhyoffset: '0' },
    })
    const without = setUp(t, { index: undefined })
    await assert.rejects(query(without.family, { key: 'k' }), {
      kind: 'notFound',
      message: /messageIndexEnable/,
    })
  })

  it('limits a response to the size of a frame [sweep]', async (t) => {
    const large = { commitLogFileBytes: 32 * 1024 * 1024, tailBytesMax: 64 * 1024 * 1024 }
    const { family, test } = setUp(t, large)
    for (let i = 0; i < 5; i++) {
      await test.send({ topic: 'orders', body: `${i}`.repeat(3 * 1024 * 1024), properties: { KEYS: 'k' } })
    }
    const bodies = await found(family, { key: 'k' })
    assert.deepEqual(
      bodies.map((body) => body[0]),
      ['3', '4'],
    )
  })
})
