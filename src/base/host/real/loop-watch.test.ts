import assert from 'node:assert/strict'
import { createHistogram } from 'node:perf_hooks'
import { describe, it } from 'node:test'
import { LoopWatch } from './loop-watch.ts'

describe('LoopWatch', () => {
  it('shows a delay to every reader for a minute', () => {
    const histogram = createHistogram()
    const watch = new LoopWatch(histogram)
    histogram.record(505_000_000)
    for (let period = 0; period <= 6; period++) {
      assert.deepEqual([watch.read().lag.max.toFixed(1), watch.read().lag.p99.toFixed(1)], ['0.5', '0.5'])
      watch.endPeriod()
    }
    assert.equal(watch.read().lag.max, 0)
  })
})
