import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import fc from 'fast-check'
import type { ConsumeQueue } from '../../../../store/consume-queue/consume-queue.ts'
import { type HeldPull, PullHold } from './pull-hold.ts'

type Step = { queue: ConsumeQueue; connectionId: number; count: number; ms: number }

/** Does each step with a `PullHold` and with a plain list, and compares them. */
class Compared {
  readonly queues = [{ waiterCount: 0 }, { waiterCount: 0 }] as ConsumeQueue[]
  readonly real = new PullHold<number>()
  held: HeldPull<number>[] = []
  #nowMs = 0
  #next = 0

  hold({ queue, connectionId, count, ms }: Step) {
    for (let i = 0; i < count; i++) {
      const pull = { queue, connectionId, deadlineMs: this.#nowMs + ms, waiting: this.#next++ }
      const same = this.held.filter((other) => other.queue === queue && other.connectionId === connectionId)
      assert.equal(this.real.hold(pull), same.length < 64)
      if (same.length < 64) this.held.push(pull)
    }
  }

  arrive({ queue }: Step) {
    const woken = this.#take((pull) => pull.queue === queue)
    assert.deepEqual(this.real.arrived(queue), woken)
  }

  close({ connectionId }: Step) {
    this.real.connectionClosed(connectionId)
    this.#take((pull) => pull.connectionId === connectionId)
  }

  pass({ ms }: Step) {
    this.#nowMs += ms
    const due = this.#take((pull) => pull.deadlineMs <= this.#nowMs)
    due.sort((a, b) => a.deadlineMs - b.deadlineMs)
    assert.deepEqual(this.real.takeTimedOut(this.#nowMs), due)
  }

  check() {
    const deadlines = this.held.map(({ deadlineMs }) => deadlineMs)
    assert.equal(this.real.nextDueMs, deadlines.length > 0 ? Math.min(...deadlines) : undefined)
    for (const queue of this.queues)
      assert.equal(queue.waiterCount, Number(this.held.some((pull) => pull.queue === queue)))
  }

  #take(isMeant: (pull: HeldPull<number>) => boolean) {
    const taken = this.held.filter(isMeant)
    this.held = this.held.filter((pull) => !isMeant(pull))
    return taken
  }
}

const steps = fc.array(
  fc.record({
    kind: fc.constantFrom('hold', 'hold', 'hold', 'arrive', 'close', 'pass'),
    index: fc.nat(1),
    connectionId: fc.nat(2),
    count: fc.constantFrom(1, 2, 40),
    ms: fc.constantFrom(50, 100, 400),
  }),
  { maxLength: 40, size: 'max' },
)

describe('PullHold', () => {
  it('limits the memory of all pulls, and keeps a part for connections with few', () => {
    const hold = new PullHold<number>(2000 * 1024)
    const fill = (connectionId: number, filterLength = 0): number => {
      for (let count = 0; ; count++) {
        const queue = { waiterCount: 0 } as ConsumeQueue
        if (!hold.hold({ queue, connectionId, deadlineMs: 50, waiting: 0, filterLength })) return count
      }
    }
    assert.deepEqual([fill(1), fill(2), fill(3), fill(4)], [1500, 256, 244, 0])
    hold.connectionClosed(1)
    assert.equal(fill(4, 9 * 64), 150)
  })

  it('releases the same pulls as a plain list, with at most 64 of a connection in a queue', () => {
    fc.assert(
      fc.property(steps, (all) => {
        const both = new Compared()
        for (const { kind, index, ...step } of all) {
          both[kind]({ ...step, queue: both.queues[index] as ConsumeQueue })
          both.check()
        }
        assert.equal(both.real.releaseAll().length, both.held.length)
      }),
    )
  })
})
