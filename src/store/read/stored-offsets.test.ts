import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { randomRecords, TestSegments } from '../test-kit/test-segments.ts'
import { storedOffsets } from './stored-offsets.ts'

describe('storedOffsets', () => {
  it('leaves out the gaps of segments, and nothing before or after the segments', async () => {
    const test = new TestSegments()
    const records = randomRecords(1, 200).filter(({ queueId }, index) => queueId === 1 && index % 2 === 0)
    await test.add(records)
    const stored = records.flatMap(({ count, queueOffset }) =>
      Array.from({ length: count }, (_, i) => queueOffset + i),
    )
    const [before, after] = [Math.min(...stored) - 1, Math.max(...stored) + 1]
    const between = (from: number, end: number) => [
      ...storedOffsets(test.segments, { topic: 'T', queueId: 1 }, { from, end }),
    ]
    assert.deepEqual(between(before, after + 1), [before, ...stored, after])
    assert.deepEqual(between(stored[9] ?? 0, stored.at(-9) ?? 0), stored.slice(9, -9))
  })
})
