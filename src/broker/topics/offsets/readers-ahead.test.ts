import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { PLAIN_PULL } from '../../../modules/rocketmq/model/pull/message-puller.ts'
import type { PullWaiter } from '../../../modules/rocketmq/model/pull/pulls.ts'
import { rocketmqModel } from '../../../modules/rocketmq/model/rocketmq-model.ts'
import { ModuleFixture } from '../../../modules/test-kit/module-fixture.ts'
import { testHost } from '../../test-kit/broker-fixture.ts'

/** Messages before the restart as a master, and after it. */
const [OLD, NEW] = [3, 4]

/**
 * Opens a broker that has `OLD` messages, and `NEW` ones that were stored since.
 * @param before what it was until then
 */
async function start(t: TestContext, before: 'slave' | 'slave with all messages' | 'master') {
  const host = testHost()
  const first = ModuleFixture.open({ host })
  first.topic('orders', 1)
  for (let i = 0; i < OLD; i++) await first.send({ topic: 'orders' })
  first.broker.offsets.of('billing', 'orders').commit(0, 2)
  await first.clock.settle()
  await first.close()
  if (before !== 'master') {
    const slave = ModuleFixture.open({ host, settings: { isSlave: true } })
    if (before === 'slave with all messages') slave.broker.history.hasAllMessages()
    await slave.close()
  }
  const test = ModuleFixture.open({ host })
  t.after(() => test.close())
  for (let i = 0; i < NEW; i++) await test.send({ topic: 'orders' })
  const pull = async (group: string, queueOffset: number): Promise<string> => {
    let result = ''
    const waiter: PullWaiter = {
      peer: { id: 1, address: '10.0.0.1:1', isClosed: false, onWaitStart() {}, onWaitEnd() {} },
      permit: undefined,
      pulled: (_, status, { nextBeginOffset }) => {
        result = `${status} ${nextBeginOffset}`
      },
      failed: assert.fail,
    }
    const filter = { hasSubscription: true, subscription: '*', expressionType: 'TAG' }
    const place = { topic: 'orders', queueId: 0, queueOffset, countMax: 32, bytesMax: 1e6 }
    test.broker
      .feature(rocketmqModel)
      .pulls.pull({ ...PLAIN_PULL, ...filter, ...place, connectionId: 1, group }, 0, waiter)
    await test.clock.settle()
    return result
  }
  return { test, pull }
}

describe('a consumer that has read messages of a lost master', () => {
  it('continues with those that the new master has', async (t) => {
    const { pull, test } = await start(t, 'slave')
    assert.equal(await pull('billing', OLD + 2), 'OFFSET_RESET 2')
    assert.equal(await pull('billing', 2), `FOUND ${OLD + NEW}`)
    await test.clock.settle()
    assert.equal(test.broker.offsets.find('billing', 'orders')?.get(0), 2)
  })

  it('continues if it has read the new messages at a slave [sweep]', async (t) => {
    const { pull, test } = await start(t, 'slave')
    const ranges = [
      { from: OLD + 1, to: OLD + 2 },
      { from: 1, to: OLD + 1 },
    ]
    const asked: unknown[] = []
    test.broker.replication = {
      isMasterUp: false,
      status: () => assert.fail(),
      readAtSlaves: async (queue) => {
        asked.push(queue)
        return ranges
      },
    }
    const here = `FOUND ${OLD + NEW}`
    assert.equal(await pull('billing', OLD + 2), `NOT_COPIED ${OLD + 2}`, 'the slaves are asked first')
    assert.equal(await pull('billing', OLD + 2), here)
    assert.deepEqual(asked, [{ group: 'billing', queueId: 0, topic: 'orders' }])
    // a gap: these messages were those of the old master
    ranges.length = 0
    assert.equal(await pull('audit', OLD + 1), `NOT_COPIED ${OLD + 1}`)
    assert.equal(await pull('audit', OLD + 1), 'OFFSET_RESET 0')
  })

  it('is moved by a commit after five minutes, and can then commit what it reads from a slave', async (t) => {
    const { pull, test } = await start(t, 'slave')
    const queue = { topic: 'orders', queueId: 0 }
    const commit = (): number | undefined => {
      test.broker.feature(rocketmqModel).members.commit(7, 'billing', queue, OLD + NEW)
      return test.broker.offsets.find('billing', 'orders')?.get(0)
    }
    test.consume('billing', ['orders'], 7)
    assert.equal(commit(), 2)
    await test.clock.advance(300_001)
    test.consume('billing', ['orders'], 7) // the first heartbeat has expired
    assert.equal(commit(), 2)
    assert.equal(await pull('billing', OLD + NEW), 'OFFSET_RESET 2')
    assert.equal(commit(), OLD + NEW)
  })

  it('begins again if its first offset was lost with the master', async (t) => {
    const { pull } = await start(t, 'slave')
    assert.equal(await pull('audit', OLD + 2), 'OFFSET_RESET 0')
  })

  it('also begins again if a member has asked for that offset, or another client has looked up the end', async (t) => {
    const { pull, test } = await start(t, 'slave')
    const queue = { topic: 'orders', queueId: 0 }
    assert.throws(() => test.broker.queries.consumerOffset('audit', queue, false), { kind: 'notFound' })
    test.broker.lateReaders.recordLookup(2, queue, OLD + NEW)
    assert.equal(await pull('audit', OLD + NEW), 'OFFSET_RESET 0')
  })

  it('is not moved if it is not ahead, if its group is new, or if no message was lost [sweep]', async (t) => {
    const promoted = await start(t, 'slave')
    assert.equal(await promoted.pull('billing', OLD), `FOUND ${OLD + NEW}`)
    const queue = { topic: 'orders', queueId: 0 }
    assert.throws(() => promoted.test.broker.queries.consumerOffset('late', queue, false), {
      kind: 'notFound',
    })
    promoted.test.broker.lateReaders.recordLookup(1, queue, OLD + NEW)
    promoted.test.broker.offsets.of('late', 'orders').commit(0, OLD + NEW)
    assert.match(await promoted.pull('late', OLD + NEW), /^OFFSET_OVERFLOW_ONE/)
    for (const before of ['master', 'slave with all messages'] as const) {
      const { pull } = await start(t, before)
      assert.equal(await pull('billing', OLD + 2), `FOUND ${OLD + NEW}`, before)
    }
  })
})
