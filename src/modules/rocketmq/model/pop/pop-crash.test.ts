import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import fc from 'fast-check'
import { FaultyDisk } from '../../../../base/host/simulated/faulty-disk.ts'
import { SeededRandom } from '../../../../base/host/simulated/seeded-random.ts'
import { VirtualClock } from '../../../../base/host/simulated/virtual-clock.ts'
import { TEST_START_MS, testHost } from '../../../../store/test-kit/test-store.ts'
import { ModuleFixture } from '../../../test-kit/module-fixture.ts'
import { type TestHeld, TestPops } from '../../test-kit/test-pops.ts'
import { rocketmqModel } from '../rocketmq-model.ts'

const INVISIBLE_MS = 1000

/** The expected state of a message. */
interface Known {
  readonly body: string
  /** The current handle, and when it expires. */
  held: TestHeld | undefined
  untilMs: number
  isAcked: boolean
  /** Whether the message must be delivered. False if the broker crashed while the message was sent or acknowledged. */
  mustArrive: boolean
  /** Number of deliveries, and of pops during which the broker crashed. */
  deliveryCount: number
  inDoubt: number
}

type Step =
  | { readonly do: 'send' }
  | { readonly do: 'pop'; readonly count: number }
  | { readonly do: 'ack'; readonly of: number }
  | { readonly do: 'change'; readonly of: number; readonly ms: number }
  | { readonly do: 'wait'; readonly ms: number }

const step: fc.Arbitrary<Step> = fc.oneof(
  { weight: 2, arbitrary: fc.constant({ do: 'send' } as const) },
  {
    weight: 3,
    arbitrary: fc.record({ do: fc.constant('pop' as const), count: fc.integer({ min: 1, max: 3 }) }),
  },
  { weight: 3, arbitrary: fc.record({ do: fc.constant('ack' as const), of: fc.nat(9) }) },
  {
    weight: 1,
    arbitrary: fc.record({ do: fc.constant('change' as const), of: fc.nat(9), ms: fc.nat(2 * INVISIBLE_MS) }),
  },
  { weight: 2, arbitrary: fc.record({ do: fc.constant('wait' as const), ms: fc.nat(INVISIBLE_MS) }) },
)

/** Runs consumers against a broker that crashes at a given disk operation and restarts. */
class CrashRun {
  disk: FaultyDisk
  #pops: TestPops
  readonly #known = new Map<string, Known>()
  #sending: Known[] = []
  #sentCount = 0

  constructor() {
    const clock = new VirtualClock(TEST_START_MS)
    this.disk = new FaultyDisk({ clock })
    this.#pops = CrashRun.open(this.disk, clock)
    for (let i = 0; i < 4; i++) this.#put()
  }

  /** Runs the steps. After a crash, continues with the contents of the disk. */
  async run(
    steps: readonly Step[],
    crash: { readonly afterOps: number; readonly share: number } | undefined,
  ): Promise<void> {
    await this.#settleSent()
    if (crash) this.disk.crashAt(this.disk.opCount + crash.afterOps, crash.share)
    for (const each of steps) {
      await this.#ignoreCrash(() => this.#step(each))
      if (this.disk.hasCrashed) this.#restart()
    }
    this.#restart()
  }

  /** Pops and acknowledges messages until no more are delivered. */
  async settle(): Promise<void> {
    // No message is held longer than one round. A further round detects duplicates.
    for (let roundsLeft = 6; roundsLeft > 0; roundsLeft--) {
      await this.#popAndAck()
      await this.#pops.test.clock.advance(2 * INVISIBLE_MS + 200)
      const isAll = [...this.#known.values()].every(({ isAcked, mustArrive }) => isAcked || !mustArrive)
      if (isAll) roundsLeft = Math.min(roundsLeft, 2)
    }
    for (const { body, deliveryCount, isAcked, mustArrive } of this.#known.values()) {
      assert.ok(isAcked || !mustArrive, `${body}, delivered ${deliveryCount} times: lost`)
    }
  }

  async #step(each: Step): Promise<void> {
    const held = [...this.#known.values()].filter((known) => known.held)
    const known = 'of' in each ? held[each.of % Math.max(held.length, 1)] : undefined
    switch (each.do) {
      case 'send':
        this.#put()
        await this.#settleSent()
        return
      case 'pop':
        await this.#pop(each.count)
        return
      case 'ack':
        if (known) await this.#ack(known)
        return
      case 'change':
        if (known) await this.#change(known, each.ms)
        return
      case 'wait':
        await this.#pops.test.clock.advance(each.ms)
    }
  }

  async #pop(countMax: number): Promise<Known[]> {
    const before = [...this.#known.values()]
    // messages of a pop without a response may be delivered again with a higher count
    for (const known of before) known.inDoubt++
    const popped = await this.#pops.pop({ countMax })
    if (popped === undefined || this.disk.hasCrashed) return []
    for (const known of before) known.inDoubt--
    return popped.map((held) => this.#delivered(held))
  }

  #delivered(held: TestHeld): Known {
    const known = this.#known.get(held.body)
    assert.ok(known, `${held.body} was not sent`)
    const nowMs = this.#pops.test.clock.nowMs()
    const text = `${held.body} from ${held.topic}, delivered ${known.deliveryCount} times before`
    assert.ok(!known.isAcked, `${text}: it was acknowledged`)
    assert.ok(
      !known.held || known.untilMs <= nowMs,
      `${text}: it is held until ${known.untilMs}, now ${nowMs}`,
    )
    const { reconsumeTimes } = held.message
    const [least, most] = [known.deliveryCount, known.deliveryCount + known.inDoubt]
    assert.ok(
      least <= reconsumeTimes && reconsumeTimes <= most,
      `${text}: reconsumeTimes is ${reconsumeTimes}`,
    )
    known.held = held
    known.untilMs = held.popTimeMs + INVISIBLE_MS
    known.deliveryCount = reconsumeTimes + 1
    known.inDoubt = 0
    known.mustArrive = true
    return known
  }

  async #ack(known: Known): Promise<void> {
    const { held } = known
    if (!held) return
    const isInTime = this.#pops.test.clock.nowMs() < known.untilMs
    const isStored = await this.#pops.ack(held)
    known.isAcked = isStored === true && isInTime && !this.disk.hasCrashed
    // an acknowledgement that was late or interrupted by a crash may be stored: then the message is
    // not delivered again
    if (!known.isAcked) known.mustArrive = false
    known.held = undefined
  }

  async #change(known: Known, ms: number): Promise<void> {
    const { held } = known
    const nowMs = this.#pops.test.clock.nowMs()
    if (!held || nowMs >= known.untilMs) return
    known.held = undefined
    const changed = await this.#pops.change(held, ms)
    if (!changed || this.disk.hasCrashed) return
    known.held = changed
    known.untilMs = nowMs + ms
  }

  async #popAndAck(): Promise<void> {
    let popped = await this.#pop(32)
    while (popped.length > 0) {
      for (const known of popped) await this.#ack(known)
      popped = await this.#pop(32)
    }
  }

  #put(): void {
    const body = `m${this.#sentCount++}`
    const fresh = { held: undefined, untilMs: 0, isAcked: false, deliveryCount: 0, inDoubt: 0 }
    const known = { body, ...fresh, mustArrive: false }
    this.#known.set(body, known)
    this.#sending.push(known)
    this.#pops.test.put({ topic: 'orders', queueId: this.#sentCount % 2, body })
  }

  /** Waits until the sent messages are stored. */
  async #settleSent(): Promise<void> {
    await this.#pops.test.clock.settle()
    if (!this.disk.hasCrashed) for (const known of this.#sending) known.mustArrive = true
    this.#sending = []
  }

  /** Ignores errors that the broker throws when it crashes. */
  async #ignoreCrash(action: () => Promise<void>): Promise<void> {
    try {
      await action()
    } catch (error) {
      if (!this.disk.hasCrashed || error instanceof assert.AssertionError) throw error
    }
  }

  #restart(): void {
    const clock = new VirtualClock(this.#pops.test.clock.nowMs())
    this.disk = this.disk.afterProcessKill()
    this.#sending = []
    this.#pops = CrashRun.open(this.disk, clock)
  }

  static open(disk: FaultyDisk, clock: VirtualClock): TestPops {
    const test = ModuleFixture.open({ host: testHost(disk, clock), store: { commitLogFileBytes: 32 * 1024 } })
    if (!test.broker.topics.get('orders')) test.topic('orders', 2)
    test.broker.groups.getOrCreate('billing')
    return new TestPops(test, { invisibleMs: INVISIBLE_MS })
  }
}

const SCENARIO: readonly Step[] = [
  { do: 'pop', count: 3 },
  { do: 'ack', of: 0 },
  { do: 'change', of: 0, ms: INVISIBLE_MS + 500 },
  { do: 'pop', count: 3 },
  { do: 'wait', ms: INVISIBLE_MS + 200 },
  { do: 'pop', count: 3 },
  { do: 'ack', of: 1 },
  { do: 'change', of: 0, ms: 300 },
  { do: 'wait', ms: INVISIBLE_MS + 200 },
  { do: 'pop', count: 2 },
  { do: 'wait', ms: INVISIBLE_MS + 200 },
]

describe('pops from a broker that crashes', () => {
  it('lose no message and deliver none to two clients, at whichever write the broker is killed [sweep]', async () => {
    const whole = new CrashRun()
    const before = whole.disk.opCount
    const writes: number[] = []
    whole.disk.fail(({ index, kind, path }) => {
      if (kind === 'write' && /commitlog|config|journal/.test(path)) writes.push(index - before)
      return false
    }, 'EIO')
    await whole.run(SCENARIO, undefined)
    await whole.settle()
    assert.ok(writes.length > 20, `${writes.length} writes`)
    for (const afterOps of writes) {
      for (const share of [0, 0.6]) {
        const run = new CrashRun()
        await run.run(SCENARIO, { afterOps, share })
        await run.settle()
      }
    }
  })

  it('redeliver if a kill leaves the first copy, but not its retry topic', async () => {
    const clock = new VirtualClock(TEST_START_MS)
    const disk = new FaultyDisk({ clock })
    const pops = CrashRun.open(disk, clock)
    await pops.test.send({ topic: 'orders', body: 'a' })
    await pops.pop()
    const hasCopy = () => pops.test.broker.store.queues.existing('%RETRY%billing_orders', 0) !== undefined
    disk.fail(({ kind, path }) => kind === 'write' && /journal|config|twins/.test(path) && hasCopy(), 'EIO')
    // only the first write of the log succeeds, which has the copy
    let writes = 0
    disk.fail(
      ({ kind, path }) => kind === 'write' && path.includes('commitlog') && hasCopy() && writes++ > 0,
      'EIO',
    )
    await clock.advance(INVISIBLE_MS + 300)
    const again = CrashRun.open(disk.afterProcessKill(), new VirtualClock(clock.nowMs()))
    await again.test.clock.advance(5 * INVISIBLE_MS)
    assert.deepEqual(await again.bodies(), ['a'])
    await again.test.close()
  })

  it('redeliver once if a kill leaves a copy and later check points, but not the record of the copy [sweep]', async () => {
    for (const [write, share] of [0, 1, 2].flatMap((each) =>
      [0, 0.3, 0.6, 0.9].map((part) => [each, part]),
    )) {
      const clock = new VirtualClock(TEST_START_MS)
      const disk = new FaultyDisk({ clock })
      const pops = CrashRun.open(disk, clock)
      const { broker } = pops.test
      for (const body of ['a', 'b']) await pops.test.send({ topic: 'orders', body })
      await pops.pop({ countMax: 1 })
      // the second message is popped in the turn that copies the first, and the broker crashes some
      // writes later
      const copy = broker.copier.copy.bind(broker.copier)
      let writesLeft: number | undefined
      disk.fail(({ index, kind, path }) => {
        if (
          kind === 'write' &&
          path.includes('/commitlog/') &&
          writesLeft !== undefined &&
          writesLeft-- === 0
        )
          disk.crashAt(index, share)
        return false
      }, 'EIO')
      broker.copier.copy = (...given) => {
        const copyAt = copy(...given)
        if (writesLeft === undefined) {
          writesLeft = write ?? 0
          broker
            .feature(rocketmqModel)
            .pops.pop(
              broker.feature(rocketmqModel).pops.popper.begin({ ...pops.request, countMax: 1 }),
              () => undefined,
            )
        }
        return copyAt
      }
      try {
        await clock.advance(INVISIBLE_MS + 300)
      } catch (error) {
        if (!disk.hasCrashed) throw error
      }
      assert.notEqual(writesLeft, undefined, 'the message was copied')
      const again = CrashRun.open(disk.afterProcessKill(), new VirtualClock(clock.nowMs()))
      await again.test.clock.advance(5 * INVISIBLE_MS)
      const copies = await again.test.bodies('%RETRY%billing_orders')
      const text = `write ${write}, ${share} of it: ${copies}`
      assert.equal(copies.filter((body) => body === 'a').length, 1, text)
      await again.test.close()
    }
  })

  it('lose no message and deliver none to two clients, for any steps and any time of the kill [sweep]', async () => {
    const shares = fc.constantFrom(0, 0.2, 0.5, 0.8, 1)
    await fc.assert(
      fc.asyncProperty(
        fc.array(step, { minLength: 4, maxLength: 24 }),
        fc.nat(80),
        shares,
        async (steps, afterOps, share) => {
          const run = new CrashRun()
          await run.run(steps, { afterOps, share })
          await run.settle()
        },
      ),
      { numRuns: 40 },
    )
  })
})

describe('pops from a broker whose machine loses power', () => {
  it('redeliver messages if the revive log has lost their check points but the offsets are stored [sweep]', async () => {
    let hidden = 0
    for (const outcome of ['lost', 'torn'] as const) {
      for (let popMs = 4700; popMs < 5200; popMs += 50) {
        const clock = new VirtualClock(TEST_START_MS)
        const disk = new FaultyDisk({ clock })
        // offsets are synced after 5 s, the log after 4.9 and 5.6 s
        const store = { commitLogFileBytes: 32 * 1024, flushIntervalMs: 700 }
        const test = ModuleFixture.open({ host: testHost(disk, clock), store })
        test.topic('orders', 1)
        for (const body of ['a', 'b', 'c']) await test.send({ topic: 'orders', body })
        await clock.advance(popMs)
        assert.deepEqual(await new TestPops(test).bodies({ countMax: 2 }), ['a', 'b'])
        await clock.advance(5200 - popMs)
        const left = disk.afterPowerLoss(outcome, new SeededRandom(popMs))
        const host = testHost(left, new VirtualClock(clock.nowMs()))
        const again = new TestPops(ModuleFixture.open({ host, store }))
        const first = await again.bodies({ invisibleMs: 600_000 })
        if (!first.includes('a')) hidden++
        await again.test.clock.advance(61_000)
        assert.deepEqual([...first, ...(await again.bodies())].sort(), ['a', 'b', 'c'], `${outcome} ${popMs}`)
        await again.test.close()
      }
    }
    assert(hidden > 4, `${hidden}`)
  })
})
