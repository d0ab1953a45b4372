import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SeededRandom } from './host/simulated/seeded-random.ts'
import { VirtualClock } from './host/simulated/virtual-clock.ts'
import { type Timed, TimingWheel } from './timing-wheel.ts'

describe('TimingWheel', () => {
  it('fires the last time of each item once, within a tick', async () => {
    const [clock, random] = [new VirtualClock(0), new SeededRandom(1)]
    const wheel = new TimingWheel(clock)
    const expected = new Map<Timed, number>()
    const lateness: number[] = []
    function due(this: Timed): void {
      lateness.push(clock.monoMs() - (expected.get(this) ?? Number.NaN))
      expected.delete(this)
    }
    const items = Array.from({ length: 20 }, (): Timed => ({ dueTick: 0, onDeadline: due }))
    for (let step = 0; step < 400; step++) {
      const item = items[random.u32() % items.length] as Timed
      const delayMs = random.u32() % 10 ** (step % 7)
      wheel.set(item, delayMs)
      expected.set(item, clock.monoMs() + delayMs)
      if (step % 5 === 0 && expected.delete(item)) wheel.cancel(item)
      await clock.advance(random.u32() % 10 ** (random.u32() % 7))
    }
    await clock.advance(1_000_100)
    assert.deepEqual([expected.size, lateness.filter((ms) => !(ms >= 0 && ms <= 100))], [0, []])
  })

  it('divides many items among turns, and can stop between them', async () => {
    const clock = new VirtualClock(0)
    const wheel = new TimingWheel(clock)
    let count = 0
    const due = (): void => {
      if (count++ === 0) clock.endOfTurn(() => wheel.stop())
    }
    for (let left = 1000; left > 0; left--) wheel.set({ dueTick: 0, onDeadline: due }, 10)
    await clock.advance(1000)
    assert.equal(count, 256)
  })
})
