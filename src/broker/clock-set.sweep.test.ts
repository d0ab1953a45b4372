import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import fc from 'fast-check'
import { FaultyDisk } from '../base/host/simulated/faulty-disk.ts'
import { VirtualClock } from '../base/host/simulated/virtual-clock.ts'
import { rocketmqModel } from '../modules/rocketmq/model/rocketmq-model.ts'
import { TestPops } from '../modules/rocketmq/test-kit/test-pops.ts'
import { TestTransactions } from '../modules/rocketmq/test-kit/test-transactions.ts'
import { ModuleFixture } from '../modules/test-kit/module-fixture.ts'
import { DEDUP_KEY } from '../protocol/message/message-properties.ts'
import { subscriptionGroupConfig } from '../protocol/model/subscription-group-config.ts'
import { TEST_START_MS, testHost } from './test-kit/broker-fixture.ts'

const HOUR_MS = 3_600_000
const YEAR_MS = 365 * 24 * HOUR_MS
const STEPS_MS = [-HOUR_MS, -5000, HOUR_MS, YEAR_MS]

/** When the clock is set: before a waiting time, during it, or exactly at its end. */
const MOMENTS = ['before', 'between', 'at the end'] as const
type Moment = (typeof MOMENTS)[number]

const LASTS_MS = 10_000

/** Messages with the same delay, each requested in a different way. */
const DELAYS = [{ DELAY: '3' }, { TIMER_DELAY_MS: String(LASTS_MS) }, { TIMER_DELAY_SEC: '10' }]

type Change = { readonly byMs: number; readonly moment: Moment }

const UNCHANGED: Change = { byMs: 0, moment: 'before' }

function setClock(clock: VirtualClock, { byMs, moment }: Change, now: Moment): void {
  if (moment === now) clock.setWallMs(clock.nowMs() + byMs)
}

/** Lets a waiting time pass, sets the clock meanwhile, and checks its duration. */
async function lasts(
  test: ModuleFixture,
  change: Change,
  { begin, isOver }: { begin: () => Promise<unknown>; isOver: () => Promise<boolean> },
  lateMsMax = 30,
): Promise<void> {
  const { clock } = test
  setClock(clock, change, 'before')
  await begin()
  await clock.advance(LASTS_MS / 2)
  setClock(clock, change, 'between')
  await clock.advance(LASTS_MS / 2 - 1)
  assert.equal(await isOver(), false, 'the waiting time is too short')
  setClock(clock, change, 'at the end')
  for (let lateMs = 0; lateMs <= lateMsMax; lateMs++) {
    await clock.advance(1)
    if (await isOver()) return
  }
  assert.fail('the waiting time is too long')
}

async function delayLasts(
  test: ModuleFixture,
  change: Change,
  properties: Record<string, string>,
): Promise<void> {
  const before = (await test.bodies('orders')).length
  await lasts(test, change, {
    begin: () => test.send({ topic: 'orders', properties }),
    isOver: async () => (await test.bodies('orders')).length > before,
  })
}

/** Restarts the broker after kill -9, with a clock that may show another time. */
function killed(disk: FaultyDisk, nowMs: number): { test: ModuleFixture; disk: FaultyDisk } {
  const after = disk.afterProcessKill()
  return { disk: after, test: ModuleFixture.open({ host: testHost(after, new VirtualClock(nowMs)) }) }
}

function opened(): { test: ModuleFixture; disk: FaultyDisk } {
  const clock = new VirtualClock(TEST_START_MS)
  const disk = new FaultyDisk({ clock })
  const test = ModuleFixture.open({ host: testHost(disk, clock) })
  test.topic('orders', 1)
  return { test, disk }
}

describe('a broker whose clock is set', () => {
  const changes = STEPS_MS.flatMap((byMs) => MOMENTS.map((moment): Change => ({ byMs, moment })))
  for (const change of changes) {
    const when = `${change.byMs / 1000} s ${change.moment}`

    it(`keeps delays: ${when}`, async () => {
      const { test } = opened()
      for (const properties of DELAYS) await delayLasts(test, change, properties)
      await test.close()
    })

    it(`keeps retries: ${when}`, async () => {
      const { test } = opened()
      test.broker.groups.put(subscriptionGroupConfig('billing'))
      const physicalOffset = await test.send({ topic: 'orders' })
      const given = { group: 'billing', delayLevel: 0, reconsumeTimesMax: undefined, isUnitMode: false }
      await lasts(test, change, {
        begin: async () => {
          const result = test.broker.feature(rocketmqModel).retry.sendBack({ physicalOffset, ...given })
          await Promise.all([result, test.clock.settle()])
        },
        isOver: async () => (await test.bodies('%RETRY%billing')).length > 0,
      })
      await test.close()
    })

    it(`keeps popped messages invisible: ${when}`, async () => {
      for (const isOrdered of [false, true]) {
        const { test } = opened()
        const pops = new TestPops(test, { isOrdered, invisibleMs: LASTS_MS })
        await test.send({ topic: 'orders' })
        const popped = async (): Promise<number> => (await pops.bodies()).length
        await lasts(
          test,
          change,
          { begin: async () => assert.equal(await popped(), 1), isOver: async () => (await popped()) > 0 },
          200,
        )
        await test.close()
      }
    })

    it(`keeps the immunity time of transactions: ${when}`, async () => {
      const tx = TestTransactions.open({
        settings: { transactionTimeOut: LASTS_MS, transactionCheckInterval: 50 },
      })
      await lasts(
        tx.test,
        change,
        { begin: () => tx.prepare('m'), isOver: async () => tx.checks.length > 0 },
        100,
      )
      assert.equal(await tx.commit(tx.checked(0), { isFromCheck: true }), 'ok')
      const half = await tx.prepare('n', { CHECK_IMMUNITY_TIME_IN_SECONDS: '10' })
      await tx.test.clock.advance(9000)
      tx.test.clock.setWallMs(tx.test.clock.nowMs() + change.byMs)
      assert.equal(await tx.commit(half), 'ok')
      await tx.test.close()
    })

    it(`deduplicates within the window: ${when}`, async () => {
      const test = ModuleFixture.open({ settings: { dedupWindowMs: LASTS_MS } })
      test.topic('orders', 1)
      const message = { topic: 'orders', properties: { [DEDUP_KEY]: 'k' } }
      await lasts(test, change, {
        begin: () => test.send(message),
        isOver: async () => {
          const before = test.broker.store.confirmedEnd
          const { dedup } = test.broker
          const { repeatedCount } = dedup
          await test.send(message)
          return dedup.repeatedCount === repeatedCount && test.broker.store.confirmedEnd > before
        },
      })
      await test.close()
    })

    it(`keeps locks and members: ${when}`, async () => {
      const { test } = opened()
      const { broker, clock } = test
      const queue = { topic: 'orders', queueId: 0 }
      const lock = (client: string): number =>
        broker.feature(rocketmqModel).locks.lock('billing', client, [queue], broker.host.clock.nowMs()).length
      setClock(clock, change, 'before')
      test.consume('billing', ['orders'])
      assert.equal(lock('one'), 1)
      await clock.advance(30_000)
      setClock(clock, change, 'between')
      await clock.advance(29_000)
      setClock(clock, change, 'at the end')
      assert.equal(lock('other'), 0)
      await clock.advance(2000)
      assert.equal(lock('other'), 1)
      assert.equal(broker.clients.consumerGroup('billing')?.clients.length, 1)
      await clock.advance(75_000)
      assert.equal(broker.clients.consumerGroup('billing'), undefined)
      await test.close()
    })

    it(`delivers messages with a delivery time by the new clock: ${when}`, async () => {
      const { test } = opened()
      const { clock } = test
      setClock(clock, change, 'before')
      const deliverMs = clock.nowMs() + LASTS_MS
      await test.send({ topic: 'orders', properties: { TIMER_DELIVER_MS: String(deliverMs) } })
      await clock.advance(LASTS_MS / 2)
      setClock(clock, change, 'between')
      await clock.advance(1)
      const leftMs = deliverMs - clock.nowMs()
      if (leftMs > 0) {
        await clock.advance(leftMs)
        assert.deepEqual(await test.bodies('orders'), [])
      }
      // the clock is checked every second
      await clock.advance(1001)
      assert.deepEqual(await test.bodies('orders'), ['body'])
      await test.close()
    })
  }

  const restarts = [...STEPS_MS, -YEAR_MS].flatMap((byMs) => [
    { byMs, how: 'stop' },
    { byMs, how: 'kill' },
  ])
  for (const { byMs, how } of restarts) {
    it(`keeps new delays after a ${how} with the clock set by ${byMs / 1000} s`, async () => {
      const { test, disk } = opened()
      for (const properties of DELAYS) await test.send({ topic: 'orders', properties })
      await test.clock.advance(6000)
      const nowMs = test.clock.nowMs() + byMs
      if (how === 'stop') await test.close()
      const again = killed(disk, nowMs).test
      await again.clock.advance(LASTS_MS + 1100)
      // delays that were waiting may be late by the change of the clock
      const inTimeCount = byMs < 0 ? 1 : DELAYS.length
      assert.ok((await again.bodies('orders')).length >= inTimeCount)
      for (const properties of DELAYS) await delayLasts(again, UNCHANGED, properties)
      await again.close()
    })
  }

  it('keeps new delays correct while its store has records from a year ahead, also after restarts', async () => {
    let { test, disk } = opened()
    test.clock.setWallMs(TEST_START_MS + YEAR_MS)
    await test.send({ topic: 'orders', body: 'from the future' })
    await test.send({ topic: 'orders', body: 'delayed in the future', properties: { DELAY: '3' } })
    test.clock.setWallMs(TEST_START_MS)
    for (const how of ['none', 'stop', 'kill', 'stop', 'kill']) {
      const nowMs = test.clock.nowMs() + 30 * 24 * HOUR_MS
      if (how === 'stop') await test.close()
      if (how !== 'none') ({ test, disk } = killed(disk, nowMs))
      for (const properties of DELAYS) await delayLasts(test, UNCHANGED, properties)
      const deliverMs = test.clock.nowMs() + 3000
      const before = (await test.bodies('orders')).length
      await test.send({ topic: 'orders', properties: { TIMER_DELIVER_MS: String(deliverMs) } })
      await test.clock.advance(3000)
      assert.equal((await test.bodies('orders')).length, before)
      await test.clock.advance(1)
      assert.equal((await test.bodies('orders')).length, before + 1)
    }
    await test.close()
  })

  it('resets a group to the end when the target time is now', async () => {
    const { test } = opened()
    const { broker, clock } = test
    const queue = { topic: 'orders', queueId: 0 }
    for (const byMs of STEPS_MS) {
      await test.send({ topic: 'orders' })
      await clock.advance(1000)
      clock.setWallMs(clock.nowMs() + byMs)
      await test.send({ topic: 'orders' })
      await clock.advance(1000)
      assert.equal(await broker.queries.byTime(queue, clock.nowMs(), 'LOWER'), broker.queries.max(queue))
      assert.equal(
        await broker.queries.byTime(queue, clock.nowMs() - 500, 'LOWER'),
        broker.queries.max(queue),
      )
      assert.equal(
        await broker.queries.byTime(queue, clock.nowMs() - 1500, 'LOWER'),
        broker.queries.max(queue) - 1,
      )
    }
    await test.close()
  })

  it('counts the time in which the machine was suspended', async () => {
    const { test } = opened()
    for (const properties of DELAYS) await test.send({ topic: 'orders', properties })
    await test.clock.advance(1000)
    test.clock.sleep(HOUR_MS)
    await test.clock.advance(1000)
    assert.equal((await test.bodies('orders')).length, DELAYS.length)
    await test.close()
  })

  it('delivers messages from the future, however often it is restarted', async () => {
    let { test, disk } = opened()
    test.clock.setWallMs(TEST_START_MS + YEAR_MS)
    await test.send({ topic: 'orders', body: 'from the future' })
    test.clock.setWallMs(TEST_START_MS)
    await test.send({ topic: 'orders', body: 'delayed', properties: { DELAY: '5' } })
    for (let start = 0; start < 5; start++) {
      await test.clock.advance(11_000)
      assert.deepEqual(await test.bodies('orders'), ['from the future'])
      await test.close()
      ;({ test, disk } = killed(disk, test.clock.nowMs()))
    }
    await test.clock.advance(6000)
    assert.deepEqual(await test.bodies('orders'), ['from the future', 'delayed'])
    await test.close()
  })

  it('delivers each timer message once, whenever the clock is set and the broker is restarted', async () => {
    const ms = fc.integer({ min: 1, max: 8000 })
    const step = fc.oneof(
      { weight: 5, arbitrary: fc.record({ do: fc.constantFrom('delay' as const, 'time' as const), ms }) },
      { weight: 3, arbitrary: fc.record({ do: fc.constant('wait' as const), ms }) },
      {
        weight: 2,
        arbitrary: fc.record({
          do: fc.constant('set' as const),
          ms: fc.integer({ min: -20_000, max: 20_000 }),
        }),
      },
      { weight: 1, arbitrary: fc.record({ do: fc.constantFrom('stop' as const, 'kill' as const), ms }) },
    )
    const property = fc.asyncProperty(fc.array(step, { minLength: 3, maxLength: 25 }), async (steps) => {
      const run = new TimerRun()
      for (const each of steps) await run[each.do](each.ms)
      await run.check()
    })
    await fc.assert(property, { numRuns: 20 })
  })
})

/** A broker with timer messages, for random changes of the clock and restarts. */
class TimerRun {
  #opened = opened()
  /** Bodies of the sent messages. */
  readonly #sent: string[] = []
  /** The latest requested delivery time. */
  #lastMs = 0

  async delay(ms: number): Promise<void> {
    await this.#send({ TIMER_DELAY_MS: String(ms) })
  }

  async time(ms: number): Promise<void> {
    const deliverMs = this.#clock.nowMs() + ms
    this.#lastMs = Math.max(this.#lastMs, deliverMs)
    await this.#send({ TIMER_DELIVER_MS: String(deliverMs) })
  }

  async wait(ms: number): Promise<void> {
    await this.#clock.advance(ms)
  }

  async set(ms: number): Promise<void> {
    this.#clock.setWallMs(this.#clock.nowMs() + ms)
  }

  async stop(ms: number): Promise<void> {
    let isClosed = false
    const closing = this.#opened.test.close().finally(() => {
      isClosed = true
    })
    // closing can wait for a timer, such as the next attempt of a delivery
    for (await this.#clock.settle(); !isClosed; ) await this.#clock.advance(100)
    await closing
    this.#opened = killed(this.#opened.disk, this.#clock.nowMs() + ms)
  }

  async kill(ms: number): Promise<void> {
    await this.#clock.settle()
    this.#opened = killed(this.#opened.disk, this.#clock.nowMs() + ms)
  }

  async check(): Promise<void> {
    const { test } = this.#opened
    // a delay that was waiting during a restart may have moved with the clock
    await test.clock.advance(Math.max(this.#lastMs - test.clock.nowMs(), 0) + 120_000)
    assert.deepEqual((await test.bodies('orders')).sort(), this.#sent.sort())
    await test.close()
  }

  get #clock(): VirtualClock {
    return this.#opened.test.clock
  }

  async #send(properties: Record<string, string>): Promise<void> {
    const body = `m${this.#sent.length}`
    this.#sent.push(body)
    await this.#opened.test.send({ topic: 'orders', body, properties })
  }
}
