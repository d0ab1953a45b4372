import assert from 'node:assert/strict'
import { it } from 'node:test'
import { flatnessOf } from './flatness.ts'

it('flatnessOf finds a leak, and ignores the first half and the deletions of files', () => {
  const samples = Array.from({ length: 120 }, (_, minute) => ({
    anon: 100 + 2 * Math.min(minute, 60),
    heap: 20 + minute / 10,
    buffers: minute === 119 ? 500 : 50,
    store: 20 * (minute % 3),
    bucket: minute,
  }))
  const failed = flatnessOf(samples).filter(({ isPassed }) => !isPassed)
  assert.deepEqual(
    failed.map(({ name }) => name),
    ['heap', 'bucket'],
  )
})
