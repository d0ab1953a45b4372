import assert from 'node:assert/strict'
import { it } from 'node:test'
import { UnackedWatch } from './unacked-watch.ts'

it('UnackedWatch counts the time from the first delivery, and again after each progress', () => {
  const watch = new UnackedWatch()
  watch.delivered(100)
  watch.delivered(200)
  assert.deepEqual(watch.report(500), { count: 2, stalledMs: 400 })
  watch.settled()
  assert.deepEqual(watch.report(600), { count: 1, stalledMs: 0 })
  assert.deepEqual(watch.report(900), { count: 1, stalledMs: 300 })
  watch.settled()
  assert.deepEqual(watch.report(1000), { count: 0, stalledMs: 0 })
  watch.delivered(5000)
  assert.deepEqual(watch.report(5001), { count: 1, stalledMs: 1 })
})
