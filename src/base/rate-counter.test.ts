import assert from 'node:assert/strict'
import { it } from 'node:test'
import { VirtualClock } from './host/simulated/virtual-clock.ts'
import { RATE_INTERVAL_MS, RateCounter, RateIntervals } from './rate-counter.ts'
import { Scope } from './scope.ts'

it('a rate is that of the last complete interval, also after a pause that stops the timer', async () => {
  const clock = new VirtualClock(0)
  const intervals = new RateIntervals(clock, new Scope(clock))
  const [busy, other] = [new RateCounter(intervals), new RateCounter(intervals)]
  const rates: number[][] = []
  for (const [ofBusy, ofOther] of [
    [10, 1],
    [20, 0],
    [0, 0],
    [0, 0],
    [0, 0],
    [0, 5],
    [0, 0],
    [0, 0],
  ] as const) {
    const before = busy.perSecond
    for (let count = 0; count < ofBusy; count++) busy.add()
    for (let count = 0; count < ofOther; count++) other.add()
    assert.equal(busy.perSecond, before)
    await clock.advance(RATE_INTERVAL_MS)
    rates.push([busy.perSecond, other.perSecond])
  }
  assert.deepEqual(rates, [
    [2, 0.2],
    [4, 0],
    [0, 0],
    [0, 0],
    [0, 0],
    [0, 1],
    [0, 0],
    [0, 0],
  ])
  assert.equal(intervals.current, 5)
})
