import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import fc from 'fast-check'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import { WatchedClock } from '../../base/watched-clock.ts'
import { StoreClock } from './store-clock.ts'

const START_MS = 1_800_000_000_000
const HOUR_MS = 3_600_000
const YEAR_MS = 365 * 24 * HOUR_MS

function opened(lastStoredMs = 0): { clock: VirtualClock; time: StoreClock } {
  const clock = new VirtualClock(START_MS)
  const time = new StoreClock(new WatchedClock(clock))
  time.open(lastStoredMs)
  return { clock, time }
}

describe('StoreClock', () => {
  it('is the wall clock, and follows it forward', () => {
    const { clock, time } = opened()
    clock.pass(1500)
    assert.equal(time.nowMs(), START_MS + 1500)
    clock.setWallMs(START_MS + HOUR_MS)
    assert.equal(time.nowMs(), START_MS + HOUR_MS)
    assert.equal(time.aheadMs, 0)
  })

  it('continues at normal speed when the wall clock is set back, until that has caught up', () => {
    const { clock, time } = opened()
    clock.pass(1000)
    clock.setWallMs(START_MS - HOUR_MS)
    const setMs = time.nowMs()
    assert.ok(setMs - START_MS - 1000 <= 1)
    clock.pass(5000)
    assert.equal(time.nowMs(), setMs + 5000)
    clock.setWallMs(START_MS + 2 * HOUR_MS)
    assert.equal(time.nowMs(), START_MS + 2 * HOUR_MS)
  })

  it('begins after records from the future, and continues from there', () => {
    const { clock, time } = opened(START_MS + YEAR_MS)
    clock.pass(5000)
    assert.equal(time.nowMs(), START_MS + YEAR_MS + 5000)
    assert.equal(time.ageMs(START_MS + YEAR_MS), 5000)
    assert.equal(time.wallMs(START_MS + YEAR_MS), START_MS)
  })

  it('never decreases, and gives correct ages when the wall clock is set', () => {
    const step = fc.record({
      passMs: fc.integer({ min: 0, max: 10 * HOUR_MS }),
      setMs: fc.oneof(fc.constant(0), fc.integer({ min: -YEAR_MS, max: YEAR_MS })),
    })
    const property = fc.property(fc.array(step, { maxLength: 30 }), (steps) => {
      const { clock, time } = opened()
      const seen: { storedMs: number; monoMs: number; wallMs: number }[] = []
      for (const { passMs, setMs } of steps) {
        clock.pass(passMs)
        if (setMs !== 0) clock.setWallMs(clock.nowMs() + setMs)
        const storedMs = time.nowMs()
        assert.ok(storedMs >= (seen.at(-1)?.storedMs ?? 0))
        assert.ok(storedMs >= clock.nowMs())
        seen.push({ storedMs, monoMs: clock.monoMs(), wallMs: clock.nowMs() })
      }
      // One millisecond per change, so that store times before and after it differ. Changes of less
      // than 20 ms are ignored, and there can be one before a message and one after it.
      const slackMs = 2 * steps.length + 40
      const isNear = (one: number, other: number): boolean => Math.abs(one - other) <= slackMs
      for (const { monoMs, storedMs, wallMs } of seen) {
        const ageMs = clock.monoMs() - monoMs
        assert.ok(isNear(time.ageMs(storedMs), ageMs))
        assert.ok(isNear(time.wallMs(storedMs), clock.nowMs() - ageMs))
        assert.ok(isNear(time.wallMs(storedMs) - time.clockShiftSinceMs(storedMs), wallMs))
        assert.ok(isNear(time.ageMs(time.timeBefore(ageMs)), ageMs))
      }
    })
    fc.assert(property, { numRuns: 300 })
  })
})
