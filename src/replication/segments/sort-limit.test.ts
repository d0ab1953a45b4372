import assert from 'node:assert/strict'
import { it } from 'node:test'
import { ABSENT_MS_MAX, SortLimit } from './sort-limit.ts'

it('early sorting waits for connected replicas, and some time for absent ones', () => {
  let nowMs = 0
  const limit = new SortLimit({ monoMs: () => nowMs })
  assert.equal(limit.endFor([], 0), Number.POSITIVE_INFINITY)
  assert.equal(limit.endFor([50], 2), 0)
  assert.equal(limit.endFor([50, 30], 2), 30)
  nowMs += ABSENT_MS_MAX
  assert.equal(limit.endFor([90], 2), 30)
  nowMs += ABSENT_MS_MAX
  assert.equal(limit.endFor([90], 2), 90)
})
