import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { MqError } from '../../../../base/errors.ts'
import { testHost, testSettings } from '../../../../broker/test-kit/broker-fixture.ts'
import { subscriptionGroupConfig } from '../../../../protocol/model/subscription-group-config.ts'
import { SUBSCRIBE_ALL } from '../../../../protocol/model/tag-expression.ts'
import { ModuleFixture } from '../../../test-kit/module-fixture.ts'
import { rocketmqModel } from '../rocketmq-model.ts'
import { PLAIN_PULL, type PullRequest } from './message-puller.ts'
import { messagesOf, type PullWaiter } from './pulls.ts'

/** Opens a broker with a topic of one queue, and collects the results of pulls. */
function setUp(t: TestContext, test = ModuleFixture.open()) {
  t.after(() => test.close())
  test.topic('orders', 1)
  const told: string[] = []
  const room = { isTight: false, defers: (_bytes: number, _retry: () => void): boolean => false }
  const kept = { bytes: 0 }
  const countKept = (bytes: number) => {
    kept.bytes += bytes
  }
  const pull = (connectionId: number, queueOffset: number, waitMs: number, tags = SUBSCRIBE_ALL): void => {
    const peer = {
      id: connectionId,
      address: '10.0.0.1:1',
      isClosed: false,
      onWaitStart() {},
      onWaitEnd() {},
      room,
      countRetained: countKept,
    }
    const waiter: PullWaiter = {
      peer,
      permit: undefined,
      pulled: (_, status, result) => {
        const texts = status === 'FOUND' ? messagesOf(result).map(({ body }) => body.toString()) : [status]
        told.push(`${connectionId} ${texts.join(' ')}`)
      },
      failed: ({ kind }) => told.push(`${connectionId} ${kind}`),
    }
    const filter = { hasSubscription: true, subscription: tags, expressionType: 'TAG' }
    const place = { topic: 'orders', queueId: 0, queueOffset, countMax: 32, bytesMax: 1e6 }
    test.broker
      .feature(rocketmqModel)
      .pulls.pull({ ...PLAIN_PULL, ...filter, ...place, connectionId, group: 'g' }, waitMs, waiter)
  }
  return { test, told, pull, room, kept }
}

describe('Pulls', () => {
  it('return existing messages, and wait for new ones', async (t) => {
    const { test, told, pull } = setUp(t)
    await test.send({ topic: 'orders', body: 'a' })
    pull(1, 0, 10_000)
    pull(2, 1, 10_000)
    pull(3, 1, 0)
    assert.deepEqual(told.splice(0), ['1 a', '3 OFFSET_OVERFLOW_ONE'])
    await test.send({ topic: 'orders', body: 'b' })
    assert.deepEqual(told.splice(0), ['2 b'])
    pull(1, 2, 1000)
    await test.clock.advance(1100)
    assert.deepEqual(told, ['1 OFFSET_OVERFLOW_ONE'])
    const { fetched, pullsFound, pullsMissed } = test.broker.counters
    assert.deepEqual([fetched, pullsFound, pullsMissed], [2, 2, 2])
  })

  it('count a long subscription while they wait, and do not wait with it if memory is scarce', async (t) => {
    const { test, told, pull, room, kept } = setUp(t)
    const tags = 'x'.repeat(2000)
    pull(1, 0, 1000)
    assert.equal(kept.bytes, 0)
    pull(2, 0, 1000, tags)
    assert.ok(kept.bytes > 2000)
    room.isTight = true
    pull(3, 0, 1000, tags)
    assert.deepEqual(told, ['3 NO_MESSAGE_IN_QUEUE'])
    room.isTight = false
    await test.clock.advance(1100)
    assert.deepEqual([kept.bytes, told.length], [0, 3])
  })

  it('that wake for a connection without room read nothing until it has some', async (t) => {
    const { test, told, pull, room } = setUp(t)
    pull(1, 0, 10_000)
    const deferred: [bytes: number, retry: () => void][] = []
    Object.assign(room, {
      isTight: true,
      defers: (bytes: number, retry: () => void) => deferred.push([bytes, retry]) > 0,
    })
    await test.send({ topic: 'orders', body: 'a'.repeat(1000) })
    assert.deepEqual([told, test.broker.counters.fetched], [[], 0])
    room.isTight = false
    for (const [bytes, retry] of deferred) if (bytes > 1000) retry()
    assert.deepEqual(told, [`1 ${'a'.repeat(1000)}`])
  })

  it('that wake together are continued over several turns', async (t) => {
    const { test, told, pull } = setUp(t)
    for (let connectionId = 0; connectionId < 1000; connectionId++) pull(connectionId, 0, 10_000)
    const counts = new Set<number>()
    const watch = (): void => {
      counts.add(told.length)
      if (told.length < 1000) test.clock.endOfTurn(watch)
    }
    watch()
    await test.send({ topic: 'orders', body: 'a' })
    assert.deepEqual([...counts], [0, 256, 512, 768, 1000])
  })

  it('of a closed connection are dropped, and all others are rejected once at a stop', async (t) => {
    const { test, told, pull } = setUp(t)
    for (const connectionId of [1, 2, 2, 3]) pull(connectionId, 0, 10_000)
    test.broker.feature(rocketmqModel).pulls.forget(2)
    test.broker.lifecycle.refuseWaiting()
    test.broker.lifecycle.refuseWaiting()
    assert.deepEqual(told.sort(), ['1 busy', '3 busy'])
    assert.throws(
      () => pull(1, 0, 0),
      (error) => error instanceof MqError && error.kind === 'busy',
    )
  })

  it('that still read from the disk while the broker stops are rejected instead of held', async (t) => {
    const host = testHost()
    const before = ModuleFixture.open({ host })
    before.topic('orders', 1)
    for (let i = 0; i < 50; i++) await before.send({ topic: 'orders', properties: { TAGS: 'other' } })
    await before.close()
    const { test, told, pull } = setUp(t, ModuleFixture.open({ host }))
    pull(1, 0, 10_000, 'wanted')
    test.broker.lifecycle.refuseWaiting()
    await test.clock.settle()
    assert.deepEqual(told, ['1 busy'])
  })
})

/** Opens a slave that has copied `count` messages of a queue, and collects the results of pulls. */
async function setUpSlave(t: TestContext, { count = 3, isMasterUp = true, slaveReadEnable = true } = {}) {
  const host = testHost()
  const before = ModuleFixture.open({ host })
  before.topic('orders', 1)
  for (let i = 0; i < count; i++) await before.send({ topic: 'orders', body: `${i}` })
  before.broker.groups.put(subscriptionGroupConfig('g', { whichBrokerWhenConsumeSlowly: 2 }))
  await before.close()
  const settings = { isSlave: true, slaveReadEnable }
  const test = ModuleFixture.open({ host, settings })
  t.after(() => test.close())
  test.broker.replication = { isMasterUp, status: () => assert.fail() }
  const told: string[] = []
  const pull = (queueOffset: number, waitMs: number, commitOffset = -1): void => {
    const peer = { id: 1, address: '10.0.0.1:1', isClosed: false, onWaitStart() {}, onWaitEnd() {} }
    const waiter: PullWaiter = {
      peer,
      permit: undefined,
      pulled: ({ nextBrokerId }, status, { nextBeginOffset }) =>
        told.push(`${status} ${nextBeginOffset} broker ${nextBrokerId}`),
      failed: ({ kind }) => told.push(kind),
    }
    const filter = { hasSubscription: true, subscription: SUBSCRIBE_ALL, expressionType: 'TAG' }
    const place = { topic: 'orders', queueId: 0, queueOffset, countMax: 32, bytesMax: 1e6 }
    const request = { ...PLAIN_PULL, ...filter, ...place, connectionId: 1, group: 'g', commitOffset }
    test.broker.feature(rocketmqModel).pulls.pull(request, waitMs, waiter)
  }
  return { test, told, pull }
}

describe('Pulls of a slave', () => {
  it('work, but nothing can be sent, also by other gateways', async (t) => {
    const { test, told, pull } = await setUpSlave(t)
    await assert.rejects(test.send({ topic: 'orders' }), { kind: 'notMaster' })
    pull(3, 0)
    assert.deepEqual(told, ['OFFSET_OVERFLOW_ONE 3 broker 0'])
  })

  it('commit no offset', async (t) => {
    const { test, told, pull } = await setUpSlave(t)
    pull(0, 0, 2)
    await test.clock.settle()
    assert.deepEqual(told, ['FOUND 3 broker 0'])
    assert.equal(test.broker.offsets.find('g', 'orders')?.get(0), undefined)
  })

  it('beyond its end keep their offset, and go to the master after a second', async (t) => {
    const { test, told, pull } = await setUpSlave(t)
    pull(7, 15_000)
    await test.clock.advance(900)
    assert.deepEqual(told, [])
    await test.clock.advance(200)
    assert.deepEqual(told, ['NOT_COPIED 7 broker 0'])
  })

  it('beyond its end wait as long as the client allows while the master is down', async (t) => {
    const { test, told, pull } = await setUpSlave(t, { isMasterUp: false })
    pull(7, 15_000)
    await test.clock.advance(14_900)
    assert.deepEqual(told, [])
    await test.clock.advance(200)
    assert.deepEqual(told, ['NOT_COPIED 7 broker 0'])
  })

  it('leave a reset of the group to the master while it is up', async (t) => {
    for (const isMasterUp of [true, false]) {
      const { test, told, pull } = await setUpSlave(t, { isMasterUp })
      test.broker.offsets.reset('g', 'orders', 0, 1)
      pull(3, 0)
      assert.deepEqual(told, [isMasterUp ? 'NOT_COPIED 3 broker 0' : 'OFFSET_RESET 1 broker 0'])
    }
  })
})

describe('Pulls of a group that is far behind', () => {
  it('suggest the broker of its settings if slaves may be read', async (t) => {
    for (const slaveReadEnable of [true, false]) {
      const readLimits = { ...testSettings().readLimits, hotDistanceBytes: 500 }
      const test = ModuleFixture.open({ settings: { slaveReadEnable }, store: { readLimits } })
      t.after(() => test.close())
      test.topic('orders', 1)
      test.broker.groups.put(subscriptionGroupConfig('g', { brokerId: 0, whichBrokerWhenConsumeSlowly: 2 }))
      for (let i = 0; i < 10; i++) await test.send({ topic: 'orders', body: `${i}` })
      const next: number[] = []
      for (const queueOffset of [0, 9, 10]) {
        const filter = { hasSubscription: true, subscription: SUBSCRIBE_ALL, expressionType: 'TAG' }
        const place = { topic: 'orders', queueId: 0, queueOffset, countMax: 1, bytesMax: 1e6 }
        const pull = test.broker.feature(rocketmqModel).puller.begin({
          ...PLAIN_PULL,
          ...filter,
          ...place,
          connectionId: 1,
          group: 'g',
        })
        test.broker.feature(rocketmqModel).puller.read(pull)
        next.push(pull.nextBrokerId)
      }
      assert.deepEqual(next, slaveReadEnable ? [2, 0, 0] : [0, 0, 0])
    }
  })
})

describe('a pull that overtakes its heartbeat', () => {
  function early(t: TestContext) {
    const { test, told } = setUp(t)
    const pull = (connectionId: number, changes: Partial<PullRequest> = {}, waitMs = 15_000): void => {
      const peer = {
        id: connectionId,
        address: '10.0.0.1:1',
        isClosed: false,
        onWaitStart() {},
        onWaitEnd() {},
      }
      const place = { topic: 'orders', queueId: 0, queueOffset: 0, countMax: 32, bytesMax: 1e6 }
      test.broker
        .feature(rocketmqModel)
        .pulls.pull({ ...PLAIN_PULL, ...place, connectionId, group: 'g', ...changes }, waitMs, {
          peer,
          permit: undefined,
          pulled: (_, status) => told.push(`${connectionId} ${status}`),
          failed: ({ kind }) => told.push(`${connectionId} ${kind}`),
        })
    }
    return { test, told, pull }
  }

  it('is served when the heartbeat arrives, without its old commit', async (t) => {
    const { test, told, pull } = early(t)
    await test.send({ topic: 'orders' })
    pull(1, { subVersion: 1, commitOffset: 0 })
    pull(2, { subVersion: 2 })
    test.consume('other', ['orders'])
    await test.clock.settle()
    assert.deepEqual(told, [])
    test.broker.offsets.of('g', 'orders').commit(0, 1)
    test.consume('g', ['orders'])
    await test.clock.settle()
    assert.deepEqual(told, ['1 FOUND'])
    assert.equal(test.broker.offsets.of('g', 'orders').get(0), 1)
    await test.clock.advance(500)
    assert.deepEqual(told, ['1 FOUND', '2 subscriptionNotLatest'])
  })

  it('is refused at once if it may not wait or too many do, and ends with its connection or the broker', async (t) => {
    const { test, told, pull } = early(t)
    assert.throws(() => pull(1, {}, 0), { kind: 'subscriptionNotExist' })
    for (let count = 0; count < 1024; count++) pull(1)
    assert.throws(() => pull(1), { kind: 'subscriptionNotExist' })
    pull(2)
    test.broker.lifecycle.connectionClosed(1)
    test.broker.lifecycle.refuseWaiting()
    await test.clock.advance(1000)
    assert.deepEqual(told, ['2 busy'])
  })
})
