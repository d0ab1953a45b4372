import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { decodeMessage } from '../../../../protocol/message/message-codec.ts'
import { INVISIBLE_MS, LiteFixture } from '../../test-kit/test-lite.ts'
import { rocketmqModel } from '../rocketmq-model.ts'

const textsOf = (popped: readonly { text: string }[]): string[] => popped.map(({ text }) => text)

describe('consumers of lite topics', () => {
  it('get only their own, and no later message while they hold one', async () => {
    const f = new LiteFixture().declare()
    await f.subscribe('ab')
    await f.send('a0', 'x0', 'a1', 'b0', 'a2')
    const held = await f.pop({ countMax: 2 })
    assert.deepEqual([textsOf(held), await f.drain()], [['a0', 'a1'], ['b0']])
    await f.ack(held.slice(1))
    const again = await f.pop({ waitMs: 2 * INVISIBLE_MS })
    assert.deepEqual(textsOf(again), ['a0*'])
    await f.ack(held)
    assert.deepEqual(await f.drain(), [], 'an outdated handle has no effect')
    await f.ack(again)
    assert.deepEqual(await f.drain(), ['a2'])
    assert.equal(f.lite.flights.count, 0)
  })

  it('share a lite topic in rotation', async () => {
    const f = new LiteFixture().declare()
    await f.subscribe('a')
    await f.subscribe('a', { clientId: 'two' })
    const second = f.popping({ clientId: 'two', waitMs: 5000 })
    const first = f.popping({ waitMs: 5000 })
    await f.send('a0')
    await f.ack(await first)
    const third = f.popping({ waitMs: 5000 })
    await f.send('a1')
    assert.deepEqual((await f.settled(Promise.all([first, second, third]))).map(textsOf), [
      ['a0'],
      ['a1'],
      [],
    ])
  })

  it('can suspend a lite topic without an attempt, and give up a message', async () => {
    const f = new LiteFixture().declare()
    await f.subscribe('a')
    await f.send('a0', 'a1')
    f.lite.flights.suspend((await f.pop())[0] ?? assert.fail(), 500)
    assert.deepEqual(await f.pop(), [])
    await f.settled(
      f.test.broker
        .feature(rocketmqModel)
        .deadLetter((await f.pop({ countMax: 1, waitMs: 600 }))[0] ?? assert.fail()),
    )
    assert.deepEqual([await f.test.bodies('%DLQ%g'), await f.drain()], [['a0'], ['a1']])
  })

  it('lose an exclusive one to the next subscriber, also if they miss the notice', async () => {
    const f = new LiteFixture().declare({
      'lite.sub.model': 'Exclusive',
      'lite.sub.reset.offset.exclusive': 'true',
    })
    const evicted: string[] = []
    await f.subscribe('a', {}, (name) => evicted.push(name))
    await f.send('a0')
    await f.drain()
    await f.subscribe('a', { clientId: 'two' })
    await f.subscribe('ab', { action: 'COMPLETE_ADD' }, (name) => evicted.push(name))
    await f.send('a1', 'b0')
    assert.deepEqual([evicted, await f.drain(), await f.drain('two')], [['a', 'a'], ['b0'], ['a0', 'a1']])
  })

  it('start where they ask to [sweep]', async () => {
    const f = new LiteFixture().declare()
    await f.send('a0')
    const laterMs = f.test.clock.nowMs()
    await f.send('a1', 'a2')
    for (const [type, value, expected] of [
      ['TAIL_N', 1, 'a2'],
      ['POLICY', 0, ''],
      ['POLICY', 1, 'a0,a1,a2'],
      ['OFFSET', 2, 'a2'],
      ['TIMESTAMP', laterMs, 'a1,a2'],
      ['OFFSET', 99, ''],
    ] as const) {
      await f.subscribe('a', { start: { type, value } })
      assert.equal(String(await f.drain()), expected, `${type} ${value}`)
    }
  })

  it('get all with a wildcard, and none after three silent minutes without one [sweep]', async () => {
    const f = new LiteFixture().declare()
    await f.subscribe('a')
    await f.pass(250_000)
    for (let at = 0; at < 100; at++) f.put('x', { __LITE_TOPIC: `n${at}` })
    await f.send('a0')
    assert.deepEqual(await f.drain(), [])
    f.declare({ 'lite.sub.wildcard': 'true' })
    assert.equal((await f.drain()).length, 101)
    await f.send('b0')
    assert.deepEqual(await f.drain('two'), ['b0'])
    await assert.rejects(f.subscribe('a'), /lite.sub.wildcard/)
  })

  it('are refused beyond the limits, and in other groups', async () => {
    const f = new LiteFixture({}, {}, { maxLiteSubscriptionCount: 3 }).declare({
      'lite.sub.client.quota': '2',
    })
    await assert.rejects(f.subscribe('abc'), /lite.sub.client.quota/)
    await assert.rejects(f.subscribe('ab', { clientId: 'two' }), /maxLiteSubscriptionCount/)
    await assert.rejects(f.subscribe('$'), { reason: 'name' })
    await assert.rejects(f.subscribe('a', { group: 'other' }), /lite.bind.topic=chats/)
    assert.throws(() => f.put('$'), { kind: 'messageIllegal' })
    const waiting = assert.rejects(f.popping({ waitMs: 5000 }), { kind: 'noPermission' })
    await f.pass(1)
    f.test.broker.groups.setReadable('g', 'chats', false)
    await f.send('a0')
    await waiting
  })
})

describe('LMQs', () => {
  it('have messages of several topics, with their own offsets and filters', async () => {
    const f = new LiteFixture({}, {}, { enableLmq: true })
    const send = (topic: string, body: string, names: string) =>
      f.test.send({
        topic: f.test.topic(topic).name,
        body,
        properties: { INNER_MULTI_DISPATCH: names, TAGS: body },
      })
    await send('one', 'x', '%LMQ%a,%LMQ%b,%LMQ%a,other')
    await send('two', 'y', '%LMQ%a')
    assert.deepEqual([await f.texts('%LMQ%a'), await f.texts('%LMQ%b')], [['x', 'y'], ['x']])
    const { records = [] } = await f.pull('%LMQ%a', { subscription: 'y', commitOffset: 1 })
    const { properties, queueOffset, topic } = decodeMessage(records[0] ?? assert.fail())
    assert.deepEqual([topic, queueOffset, properties.get('INNER_MULTI_QUEUE_OFFSET')], ['two', 1, '1'])
    await assert.rejects(send('one', 'z', '%LMQ%$chats$a'), { kind: 'messageIllegal' })
    f.test.broker.deletions.deleteTopic('one')
    await f.restart('stop')
    assert.deepEqual(await f.texts('%LMQ%a'), ['y'])
    assert.equal(f.lite.pulls.consumerOffset('%LMQ%reader', { topic: '%LMQ%a', queueId: 0 }, false), 1)
    assert.equal(f.test.broker.groups.get('%LMQ%reader'), undefined)
  })

  it('leave a store as it is without enableLmq', async () => {
    const f = new LiteFixture().declare({ 'message.type': 'NORMAL' })
    f.put('$', { INNER_MULTI_DISPATCH: '%LMQ%a' })
    await f.pass(100)
    assert.equal(f.lite.index.has('%LMQ%a'), false)
    assert.ok(!f.test.broker.store.features.state.used.includes('queues'))
  })
})
