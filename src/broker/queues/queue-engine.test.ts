import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { messageWith, QueuesFixture, textOf } from '../test-kit/test-queues.ts'
import { DEFAULT_QUEUE_RULES } from './model/queue-rules.ts'

describe('QueueEngine', () => {
  it('stores nothing before its first use', async () => {
    const f = new QueuesFixture()
    assert.equal(await f.stored(true), true)
    await f.restart('stop')
    const { features, log } = f.test.broker.store
    assert.deepEqual([log.end, features.state.used.includes('queues')], [0, false])
  })

  it('delivers by credit, and returns messages to their places', async () => {
    const f = new QueuesFixture()
    f.publish('q', 'abcd')
    const one = await f.consume('q', 3)
    one.got[0]?.delivery.release(true)
    one.got[1]?.delivery.ack()
    one.got[1]?.delivery.release(true)
    one.got[2]?.delivery.release(true)
    assert.deepEqual(await f.bodies('q'), ['a', 'c', 'd'])
    assert.deepEqual((await f.consume('q')).bodies, ['a*', 'c*', 'd'])
  })

  it('serves consumers by priority, and then in rotation', async () => {
    const f = new QueuesFixture()
    const all = [await f.consume('q'), await f.consume('q'), await f.consume('q', 2, 5)]
    f.publish('q', 'abcdef')
    await f.stored()
    assert.deepEqual(
      all.map(({ bodies }) => bodies.join('')),
      ['ce', 'df', 'ab'],
    )
  })

  it('displaces a single consumer only when it has settled its messages', async () => {
    const f = new QueuesFixture()
    f.queue('q', { singleConsumer: 'highest' })
    f.publish('q', 'a')
    const [low, high] = [await f.consume('q'), await f.consume('q', 9, 1)]
    f.publish('q', 'b')
    await f.stored()
    assert.deepEqual([low.bodies, high.bodies], [['a'], []])
    low.got[0]?.delivery.ack()
    await f.pass(0)
    assert.deepEqual([low.subscription?.isActive, high.bodies], [false, ['b']])
  })

  it('delivers higher priorities first, up to overtakesMax', async () => {
    const f = new QueuesFixture()
    f.queue('q', { levelOf: (priority) => priority, overtakesMax: 2 })
    f.publish('q', 'abc')
    f.publish('q', 'VWXYZ', { priority: 1 })
    assert.equal((await f.consume('q')).bodies.join(''), 'VWaXYbZc')
  })

  it('gives a taker the message that was just published, or nothing', async () => {
    const f = new QueuesFixture({ flushDiskType: 'SYNC_FLUSH' })
    const got: string[] = []
    f.publish('q', 'a')
    for (const _ of 'ab')
      f.engine.getOne(f.queue('q'), {
        deliver: (message) => got.push(textOf(message)),
        empty: () => got.push('-'),
      })
    await f.pass(0)
    assert.deepEqual(got, ['a', '-'])
  })

  it('expires messages on time without a consumer, across a restart and a step of the clock', async () => {
    const f = new QueuesFixture()
    f.queue('q', { hasDeadLetters: true })
    f.publish('q', 'a', { ttlMs: 64_000 })
    f.publish('q', 'b')
    await f.pass(1000)
    f.test.clock.setWallMs(f.test.clock.nowMs() + 3_600_000)
    await f.pass(60_000)
    await f.restart('kill')
    await f.pass(2999)
    assert.deepEqual(await f.bodies('dead'), [])
    await f.pass(1)
    assert.deepEqual([await f.bodies('dead'), await f.bodies('q')], [['a:expired'], ['b']])
  })

  it('gives a message without a time to live only to a consumer that waits', async () => {
    const f = new QueuesFixture()
    f.queue('q', { ttlMs: 0, hasDeadLetters: true })
    const receiver = await f.consume('q', 1)
    f.publish('q', 'ab')
    assert.deepEqual([await f.bodies('dead'), receiver.bodies], [['b:expired'], ['a']])
  })

  for (const [overflow, kept, dead] of [
    ['dropOldest', 'ef', ['d:overflow']],
    ['refuse', 'de', []],
    ['refuseAsDeadLetter', 'de', ['f:overflow']],
  ] as const)
    it(`limits only what consumers do not take: ${overflow}`, async () => {
      for (const limit of [{ countMax: 2 }, { bytesMax: 2 }]) {
        const f = new QueuesFixture()
        f.queue('q', { ...limit, overflow, hasDeadLetters: true })
        await f.consume('q', 3)
        assert.equal(f.publish('q', 'abcdef').indexOf(false), overflow === 'dropOldest' ? -1 : 5)
        assert.deepEqual([await f.bodies('q'), await f.bodies('dead')], [[...kept], dead])
      }
    })

  for (const [what, rules, credit, delivered, kept, dead] of [
    ['delivers', { servesOnArrival: true }, 2, 'ab', 'cde', []],
    ['expires', { ttlMs: 0, countMax: 1 }, 0, '', '', [...'abcde'].map((body) => `${body}:expired`)],
    ['drops', { countMax: 1 }, 0, '', 'd', [...'bcae'].map((body) => `${body}:overflow`)],
    ['drops by size', { bytesMax: 2 }, 0, '', 'ad', [...'cbe'].map((body) => `${body}:overflow`)],
  ] as const)
    it(`${what} as if the messages of a commit with priorities came one by one`, async () => {
      const f = new QueuesFixture()
      f.queue('q', { ...rules, levelOf: (priority) => priority, hasDeadLetters: true })
      const receiver = credit > 0 ? await f.consume('q', credit) : undefined
      for (const [at, priority] of [0, 1, 2, 0, 1].entries()) f.publish('q', 'abcde'.charAt(at), { priority })
      const left = (await f.bodies('q')).sort()
      assert.deepEqual([receiver?.bodies ?? [], left], [[...delivered], [...kept]])
      assert.deepEqual(await f.bodies('dead'), dead)
    })

  it('has room for the messages after those that expire on arrival', async () => {
    for (const limit of [{ countMax: 2 }, { bytesMax: 2 }]) {
      const f = new QueuesFixture()
      f.queue('q', { ...limit, overflow: 'refuse', hasDeadLetters: true })
      const taken = [0, 0, 0, -1, 0, -1].flatMap((ttlMs) => f.publish('q', 'a', { ttlMs }))
      assert.equal(taken.indexOf(false), 5)
      assert.deepEqual([await f.bodies('dead'), f.publish('q', 'b')], [Array(3).fill('a:expired'), [false]])
    }
  })

  it('counts returns across restarts', async () => {
    const f = new QueuesFixture()
    f.queue('q', { countsReturns: true, returnsMax: 2, hasDeadLetters: true })
    f.publish('q', 'a')
    for (const count of [0, 1, 2]) {
      const [first] = (await f.consume('q', 1)).got
      assert.equal(first?.delivery.returnCount, count)
      first?.delivery.release(true)
      await f.stored()
      await f.restart('kill')
    }
    assert.deepEqual([await f.bodies('q'), await f.bodies('dead')], [[], ['a:returned']])
  })

  it('keeps a dead letter until its target takes it', async () => {
    const f = new QueuesFixture()
    const queue = f.queue('q', { hasDeadLetters: true })
    f.queue('dead', { countMax: 1, overflow: 'refuse' })
    f.publish('q', 'ab')
    for (const { delivery } of (await f.consume('q')).got) delivery.reject()
    await f.pass(5000)
    assert.equal(f.engine.statusOf(queue).unacked, 1)
    const dead = await f.consume('dead')
    await f.pass(1000)
    assert.deepEqual([dead.bodies, f.engine.statusOf(queue).unacked], [['a:rejected', 'b:rejected'], 0])
  })

  it('publishes nothing of a transaction that fails', async () => {
    const f = new QueuesFixture()
    const all = ['a', 'b'.repeat(70_000)].map((body) => ({
      message: messageWith(body),
      queues: [f.queue('q')],
    }))
    assert.throws(() => f.engine.publishAll(all), { kind: 'messageIllegal' })
    await f.restart('stop')
    assert.deepEqual(await f.bodies('q'), [])
  })

  it('takes a whole transaction that makes the store busy, and nothing of the next', async () => {
    const f = new QueuesFixture({}, { memoryBytes: 1024 * 1024 })
    const all = Array.from('abcdefgh', (letter) => ({
      message: messageWith(letter.repeat(30_000)),
      queues: [f.queue('q')],
    }))
    assert.ok(f.engine.publishAll(all))
    const { end } = f.test.broker.store.log
    assert.throws(() => f.engine.publishAll(all), { kind: 'busy' })
    assert.equal(f.test.broker.store.log.end, end)
    assert.ok(await f.stored())
    assert.equal((await f.bodies('q')).length, all.length)
  })

  it('deletes queues at the end of their lifetimes', async () => {
    const f = new QueuesFixture()
    const names = () => [...f.engine.all()].map(({ name }) => name).join(' ')
    f.queue('unused', { unusedMsMax: 5000 })
    f.queue('auto', {}, { isAutoDelete: true })
    f.queue('transient', {}, { lifetime: 'transient' })
    const receivers = [await f.consume('unused'), await f.consume('auto'), await f.consume('deleted')]
    await f.pass(9000)
    f.engine.delete(f.queue('deleted'))
    assert.equal(receivers[2]?.isCancelled, true)
    for (const { subscription } of receivers) subscription?.cancel()
    await f.pass(4999)
    assert.equal(names(), 'unused transient')
    await f.pass(1)
    assert.equal(names(), 'transient')
    await f.restart('kill')
    assert.equal(names(), '')
  })
})

describe('the queues of a private space', () => {
  it('get their own notes, and lose single messages', async () => {
    const f = new QueuesFixture()
    const { engine } = f
    engine.addOwner('own', {
      rulesOf: () => ({ ...DEFAULT_QUEUE_RULES, expires: false }),
      deadLetter: () => false,
    })
    const queues = [...'abcdef'].map((name) => f.queue(name, undefined, { space: 'own' })).reverse()
    const notes = [7, 2 ** 32 - 1, 1, 0, 1, 1]
    const [first, second] = [messageWith('first'), messageWith('second', { ttlMs: 1 })]
    for (const message of [first, second]) engine.publish(message, queues, notes)
    for (const queue of queues) engine.remove(queue, first.id, first.bodyBytes)
    await f.pass(100)
    const found = await Promise.all(
      queues.map((queue) => engine.browse(queue, { skip: 0, countMax: 9, bytesMax: 99 })),
    )
    assert.deepEqual(
      found.flat().map(({ message }) => [message.id, message.note]),
      notes.map((note) => [second.id, note]),
    )
    assert.deepEqual([...engine.all(), ...engine.spaces()], [])
  })
})
