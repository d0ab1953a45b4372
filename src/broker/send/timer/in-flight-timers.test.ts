import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import fc from 'fast-check'
import { InFlightTimers } from './in-flight-timers.ts'
import { type TimerEntry, TimerKind } from './index/timer-entry.ts'

const count = fc.integer({ min: 1, max: 6 })

const step = fc.oneof(
  { weight: 3, arbitrary: fc.record({ do: fc.constant('arrive' as const), waitMs: fc.nat(20) }) },
  { weight: 4, arbitrary: fc.record({ do: fc.constantFrom('take' as const, 'store' as const), count }) },
  { weight: 2, arbitrary: fc.record({ do: fc.constant('wait' as const), ms: fc.nat(10) }) },
  { weight: 2, arbitrary: fc.record({ do: fc.constant('kill' as const), written: fc.nat(6) }) },
  { weight: 3, arbitrary: fc.constantFrom({ do: 'refuse' as const }, { do: 'snapshot' as const }) },
)

type Step = typeof step extends fc.Arbitrary<infer Value> ? Value : never

/** Model of timers, a log for their copies, and a snapshot that may be outdated. The index is a plain list. */
class FlightsRun {
  #flights = new InFlightTimers()
  /** All timers by offset: the timer topic. */
  readonly #topic: TimerEntry[] = []
  /** Timers in the index, the next one first. */
  #index: TimerEntry[] = []
  #nowMs = 0
  /** Tokens of pending copies, in order. */
  #pending: number[] = []
  /** Copies in the log, each with the offset of its timer and the time. */
  readonly #log: { readonly of: number; readonly atMs: number }[] = []
  /** Timers with a copy from before the start that have not been read again yet. */
  #copied = new Set<number>()
  #logOffset = 0
  #snapshot = { entries: [] as TimerEntry[], topicEnd: 0, logOffset: 0 }

  run(steps: readonly Step[]): void {
    for (const each of steps) this.#step(each)
    this.#nowMs += 1000
    this.#take(1000)
    this.#store(1000)
    assert.equal(this.#flights.openCount, 0)
    assert.equal(this.#flights.bytes, 0)
    for (const { dueMs, queueOffset } of this.#topic) {
      const copies = this.#log.filter(({ of }) => of === queueOffset)
      assert.equal(copies.length, 1, `timer ${queueOffset} was delivered ${copies.length} times`)
      assert.ok((copies[0]?.atMs ?? 0) >= dueMs, `timer ${queueOffset} is not early`)
    }
  }

  #step(each: Step): void {
    switch (each.do) {
      case 'arrive': {
        const queueOffset = this.#topic.length
        const dueMs = this.#nowMs + each.waitMs
        const entry = { dueMs, queueOffset, physicalOffset: queueOffset * 100, bytes: 100 }
        this.#topic.push({ ...entry, kind: TimerKind.DELIVER })
        this.#add(this.#topic.slice(-1))
        return
      }
      case 'take':
        this.#take(each.count)
        return
      case 'store':
        this.#store(each.count)
        return
      case 'wait':
        this.#nowMs += each.ms
        return
      case 'refuse':
        for (const token of this.#pending.splice(0)) this.#flights.failed(token)
        return
      case 'snapshot':
        this.#save()
        return
      case 'kill':
        this.#kill(each.written)
    }
  }

  #add(entries: readonly TimerEntry[]): void {
    this.#index.push(...entries)
    this.#index.sort((one, other) => one.dueMs - other.dueMs || one.queueOffset - other.queueOffset)
  }

  /** Failed timers are taken before all due ones. */
  #take(countMax: number): void {
    for (const token of this.#flights.takeFailed()) this.#deliver(token)
    for (let left = countMax; left > 0; left--) {
      const [first] = this.#index
      if (!first || first.dueMs > this.#nowMs) return
      this.#index.shift()
      if (!this.#copied.delete(first.queueOffset)) this.#deliver(this.#flights.begin(first))
    }
  }

  #deliver(token: number): void {
    this.#flights.copied(token, this.#log.length + this.#pending.length)
    this.#pending.push(token)
  }

  #store(count: number): void {
    for (const token of this.#pending.splice(0, count)) {
      this.#log.push({ of: this.#flights.entry(token).queueOffset, atMs: this.#nowMs })
      this.#flights.done(token)
    }
  }

  #save(): void {
    this.#flights.settle(this.#log.length)
    if (this.#copied.size === 0) this.#logOffset = this.#log.length
    const entries = [...this.#flights.entries(), ...this.#index]
    this.#snapshot = { entries, topicEnd: this.#topic.length, logOffset: this.#logOffset }
  }

  /** The kernel may have written copies that were never confirmed. */
  #kill(written: number): void {
    const { entries, logOffset, topicEnd } = this.#snapshot
    for (const token of this.#pending.splice(0, written))
      this.#log.push({ of: this.#flights.entry(token).queueOffset, atMs: this.#nowMs })
    this.#pending = []
    this.#flights = new InFlightTimers()
    this.#copied = new Set(this.#log.slice(logOffset).map(({ of }) => of))
    this.#logOffset = logOffset
    this.#index = []
    this.#add([...entries, ...this.#topic.slice(topicEnd)])
  }
}

describe('TimerFlights', () => {
  it('deliver each timer once and not early, through refusals, kills and outdated snapshots', () => {
    fc.assert(
      fc.property(fc.array(step, { maxLength: 40 }), (steps) => new FlightsRun().run(steps)),
      { numRuns: 10_000 },
    )
  })
})
