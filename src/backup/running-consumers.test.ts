import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { PLAIN_PULL } from '../modules/rocketmq/model/pull/message-puller.ts'
import type { PullWaiter } from '../modules/rocketmq/model/pull/pulls.ts'
import { rocketmqModel } from '../modules/rocketmq/model/rocketmq-model.ts'
import type { ModuleFixture } from '../modules/test-kit/module-fixture.ts'
import { sendSome, TestMachine } from './test-kit/test-backups.ts'

/** Messages in the backup, and those that are sent after the restore. */
const [OLD, NEW] = [3, 4]
const [COMMITTED, AHEAD, FOUND] = [2, OLD + 2, `FOUND ${OLD + NEW}`]
const FIVE_MINUTES_MS = 300_001

async function restoredMachine(): Promise<TestMachine> {
  const machine = new TestMachine()
  const test = machine.broker()
  await sendSome(test, 'old', OLD)
  for (const group of ['billing', 'audit']) test.broker.offsets.of(group, 't').commit(0, COMMITTED)
  await test.clock.settle()
  await test.close()
  await machine.backup()
  await machine.restore('/new')
  return machine
}

async function withNewMessages(machine: TestMachine): Promise<ModuleFixture> {
  const test = machine.open('/new')
  await sendSome(test, 'new', NEW)
  return test
}

/** @returns the status and the next offset */
async function pull(
  test: ModuleFixture,
  group: string,
  queueOffset: number,
  commitOffset = -1,
): Promise<string> {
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
  const place = { topic: 't', queueId: 0, queueOffset, commitOffset, countMax: 32, bytesMax: 1e6 }
  test.broker
    .feature(rocketmqModel)
    .pulls.pull({ ...PLAIN_PULL, ...filter, ...place, connectionId: 1, group }, 0, waiter)
  await test.clock.settle()
  return result
}

describe('a consumer that has read beyond a restored backup', () => {
  it('gets the new messages, also without an offset in the backup', async () => {
    const test = await withNewMessages(await restoredMachine())
    assert.equal(await pull(test, 'billing', AHEAD), `OFFSET_RESET ${COMMITTED}`)
    assert.equal(await pull(test, 'billing', COMMITTED), FOUND)
    assert.equal(await pull(test, 'broadcast', AHEAD), `OFFSET_RESET ${OLD}`)
    assert.equal(await pull(test, 'audit', OLD), FOUND)
  })

  it('is still expected after a restart, unless it has committed new messages', async () => {
    const machine = await restoredMachine()
    const first = await withNewMessages(machine)
    first.broker.offsets.of('audit', 't').commit(0, OLD + 1)
    await first.clock.settle()
    await first.close()
    const second = machine.open('/new')
    assert.equal(await pull(second, 'audit', AHEAD), FOUND)
    assert.equal(await pull(second, 'billing', AHEAD), `OFFSET_RESET ${COMMITTED}`)
  })

  it('is moved until it has followed, however late it returns, and then never again', async () => {
    const machine = await restoredMachine()
    const first = await withNewMessages(machine)
    await first.clock.advance(FIVE_MINUTES_MS)
    assert.equal(await pull(first, 'billing', AHEAD, AHEAD), `OFFSET_RESET ${COMMITTED}`)
    assert.equal(await pull(first, 'own', AHEAD), `OFFSET_RESET ${OLD}`)
    assert.equal(await pull(first, 'own', OLD), FOUND)
    await first.close()
    const second = machine.open('/new')
    assert.equal(await pull(second, 'billing', AHEAD), `OFFSET_RESET ${COMMITTED}`)
    assert.equal(await pull(second, 'own', AHEAD), FOUND)
    second.broker.lateReaders.recordLookup(1, { topic: 't', queueId: 0 }, AHEAD)
    assert.equal(await pull(second, 'new', AHEAD), FOUND, 'it has looked up its offset in this log')
  })

  it('is expected long after a start that has stored nothing', async () => {
    const machine = await restoredMachine()
    await machine.open('/new').close()
    await machine.clock.advance(FIVE_MINUTES_MS)
    assert.equal(await pull(await withNewMessages(machine), 'billing', AHEAD), `OFFSET_RESET ${COMMITTED}`)
  })

  it('is known to the replicas, which get no such table otherwise', async () => {
    const machine = await restoredMachine()
    const isCopied = (rootDir: string): boolean =>
      new Map(machine.open(rootDir).broker.tableCopies.contents()).has('restorePoint.json')
    assert.deepEqual([isCopied('/store'), isCopied('/new')], [false, true])
  })
})
