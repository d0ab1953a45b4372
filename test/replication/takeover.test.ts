import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import fc from 'fast-check'
import { runToEnd } from '#ternmq/base/steps.ts'
import { rocketmqModel } from '#ternmq/modules/rocketmq/model/rocketmq-model.ts'
import { TestPops } from '#ternmq/modules/rocketmq/test-kit/test-pops.ts'
import type { ModuleFixture } from '#ternmq/modules/test-kit/module-fixture.ts'
import { SystemTopic } from '#ternmq/protocol/model/names.ts'
import { subscriptionGroupConfig } from '#ternmq/protocol/model/subscription-group-config.ts'
import { type Replica, TestReplicas } from './test-replicas.ts'

const [FIRST, SECOND] = ['10.0.0.1', '10.0.0.2']

/** Enough for a message to reach the slave, and for its response. */
const COPY_MS = 300

/** How long the messages of `Work` wait, by body. */
const delayMs: Readonly<Record<string, number>> = {
  'level 1': 1000,
  'level 2': 5000,
  'level 3': 10_000,
  'level 4': 30_000,
  'timer 2': 2000,
  'timer 9': 9000,
  'timer 60': 60_000,
}

/** Transactions, delays, retries and pops that are under way when the master ends. */
class Work {
  readonly replicas: TestReplicas
  readonly #sentMs = new Map<string, number>()
  #half = { physicalOffset: 0, queueOffset: 0 }
  #poppedMs = 0

  constructor(replicas: TestReplicas) {
    this.replicas = replicas
  }

  async begin(master: Replica): Promise<void> {
    const { test } = master
    const { broker } = test
    for (const topic of ['orders', 'popped']) test.topic(topic, 2)
    broker.groups.put(subscriptionGroupConfig('billing'))
    broker.groups.put(subscriptionGroupConfig('tx'))
    await this.replicas.clock.advance(3000)
    const places: number[] = []
    for (let i = 0; i < 10; i++) places.push(await this.#send(test, `plain ${i}`))
    for (const [body, ms] of Object.entries(delayMs)) {
      const [kind, number = ''] = body.split(' ')
      const due = String(test.clock.nowMs() + ms)
      await this.#send(test, body, kind === 'level' ? { DELAY: number } : { TIMER_DELIVER_MS: due })
    }
    for (const ending of ['COMMITTED', 'ROLLED_BACK', undefined] as const) {
      const queueOffset = broker.store.queues.existing(SystemTopic.TRANS_HALF, 0)?.maxOffset ?? 0
      const properties = { TRAN_MSG: 'true', PGROUP: 'tx', UNIQ_KEY: `key ${ending}` }
      const physicalOffset = await this.#send(test, `transaction ${ending}`, properties, 4)
      this.#half = { physicalOffset, queueOffset }
      if (ending) assert.equal(await this.#end(test, ending), undefined)
    }
    const sentBack = broker.feature(rocketmqModel).retry.sendBack({
      physicalOffset: places[3] as number,
      group: 'billing',
      delayLevel: 0,
      reconsumeTimesMax: undefined,
      isUnitMode: false,
    })
    assert.equal(await this.replicas.clock.advanceUntilSettled(sentBack, COPY_MS), 'retry')
    broker.offsets.of('billing', 'orders').commit(0, 7)
    for (let i = 0; i < 4; i++) await this.#send(test, `popped ${i}`, {}, 0, 'popped')
    await this.#pop(test)
  }

  async #send(
    test: ModuleFixture,
    body: string,
    properties: Readonly<Record<string, string>> = {},
    sysFlag = 0,
    topic = 'orders',
  ): Promise<number> {
    this.#sentMs.set(body, test.clock.nowMs())
    const at = test.put({ topic, queueId: 0, body, properties, sysFlag })
    await this.replicas.clock.advance(COPY_MS)
    return at
  }

  async #end(test: ModuleFixture, ending: 'COMMITTED' | 'ROLLED_BACK'): Promise<unknown> {
    const request = { group: 'tx', ...this.#half, ending, isFromCheck: false }
    const ended = new Promise((resolve) =>
      test.broker.feature(rocketmqModel).transactions.end(request, resolve),
    )
    return this.replicas.clock.advanceUntilSettled(ended, COPY_MS)
  }

  /** Pops four messages and acknowledges two. */
  async #pop(test: ModuleFixture): Promise<void> {
    const pops = new TestPops(test, { topic: 'popped', invisibleMs: 15_000 })
    this.#poppedMs = test.clock.nowMs()
    // the response comes when the slave has the check point
    await pops.pop()
    await this.replicas.clock.advance(COPY_MS)
    const popTimeMs = this.#poppedMs
    for (const queueOffset of [0, 2]) {
      const held = { group: 'billing', topic: 'popped', queueId: 0, queueOffset, popTimeMs, reviveQueueId: 0 }
      await pops.ack(held)
      await this.replicas.clock.advance(COPY_MS)
    }
  }

  /** Checks the new master after some time. */
  async end(test: ModuleFixture): Promise<void> {
    const { clock } = this.replicas
    const { broker } = test
    assert.equal(broker.offsets.find('billing', 'orders')?.get(0), 7)
    const end = broker.store.queues.existing('orders', 0)?.maxOffset
    await test.send({ topic: 'orders', body: 'new' })
    const newest = (await test.messages('orders')).find(({ body }) => body.toString() === 'new')
    assert.equal(newest?.queueOffset, end)
    assert.equal(await this.#end(test, 'COMMITTED'), undefined)

    const pops = new TestPops(test, { topic: 'popped', invisibleMs: 60_000 })
    const visibleMs = this.#poppedMs + 15_000
    if (clock.nowMs() < visibleMs - 100) assert.deepEqual(await pops.bodies(), [])
    await clock.advance(Math.max(visibleMs - clock.nowMs(), 0) + 3000)
    assert.deepEqual((await pops.bodies()).sort(), ['popped 1', 'popped 3'])
    await clock.advance(70_000)

    const messages = await test.messages('orders')
    const plain = Array.from({ length: 10 }, (_, index) => `plain ${index}`)
    assert.deepEqual(
      messages.map(({ body }) => body.toString()).sort(),
      [...plain, ...Object.keys(delayMs), 'new', 'transaction COMMITTED', 'transaction undefined'].sort(),
    )
    for (const { body, storeTimestamp } of messages) {
      const dueMs = (this.#sentMs.get(body.toString()) ?? 0) + (delayMs[body.toString()] ?? 0)
      assert.ok(storeTimestamp >= dueMs, `${body} is ${dueMs - storeTimestamp} ms early`)
    }
    assert.deepEqual(await test.bodies('%RETRY%billing'), ['plain 3'])
  }
}

interface Takeover {
  readonly isKill: boolean
  /** Time between the last message and the end of the master. */
  readonly afterMs: number
  readonly seed: number
  readonly flushDiskType: 'ASYNC_FLUSH' | 'SYNC_FLUSH'
  /** Whether the old master returns as a slave and takes over again. Only after a clean stop. */
  readonly isBack: boolean
}

async function takeOver({ afterMs, flushDiskType, isBack, isKill, seed }: Takeover): Promise<void> {
  const replicas = new TestReplicas({ seed, store: { flushDiskType } })
  const { clock } = replicas
  const work = new Work(replicas)
  const master = await replicas.master(FIRST)
  const slave = replicas.slave(SECOND)
  await work.begin(master)
  await clock.advance(afterMs)
  const oldDisk = isKill ? replicas.kill(master) : await replicas.stop(master)
  const disk = isKill ? replicas.kill(slave) : await replicas.stop(slave)
  const next = await replicas.master(SECOND, disk, 1)
  if (isKill || !isBack) {
    await work.end(next.test)
    return
  }
  const returned = replicas.slave(FIRST, oldDisk)
  await clock.advance(afterMs)
  await replicas.caughtUp(next, returned)
  await replicas.stop(next)
  const last = await replicas.master(FIRST, await replicas.stop(returned), 1)
  await work.end(last.test)
}

describe('a slave that becomes the master', () => {
  it('continues all work of its master, with nothing lost, early or delivered again [sweep]', async () => {
    const takeover = fc.record({
      isKill: fc.boolean(),
      afterMs: fc.nat(40_000),
      seed: fc.nat(),
      flushDiskType: fc.constantFrom('ASYNC_FLUSH' as const, 'SYNC_FLUSH' as const),
      isBack: fc.boolean(),
    })
    await fc.assert(fc.asyncProperty(takeover, takeOver), {
      numRuns: Number(process.env.RUNS ?? 15),
      endOnFailure: true,
    })
  })

  it('delivers no timers again that a master of RocketMQ has delivered', async () => {
    const replicas = new TestReplicas()
    const master = await replicas.master(FIRST)
    const slave = replicas.slave(SECOND)
    const { test } = master
    const { clock } = replicas
    test.topic('orders', 1)
    await clock.advance(3000)
    const beganMs = clock.nowMs()
    for (const afterMs of [2000, 9000])
      test.put({
        topic: 'orders',
        body: `${afterMs}`,
        properties: { TIMER_DELIVER_MS: String(beganMs + afterMs) },
      })
    await clock.advance(1000)
    replicas.kill(master)
    // the copies of RocketMQ do not refer to their originals: only this file shows them
    const progress = Buffer.alloc(56)
    progress.writeBigInt64BE(BigInt(beganMs + 5000))
    runToEnd(slave.test.broker.tableCopies.prepare('timercheck', progress))()
    await clock.advance(1000)
    const next = await replicas.master(SECOND, replicas.kill(slave), 1)
    await clock.advance(10_000)
    assert.deepEqual(await next.test.bodies('orders'), ['9000'])
  })
})
