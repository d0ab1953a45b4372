import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ResetCounts } from './reset-counts.ts'

describe('ResetCounts', () => {
  it('counts for each group and topic, and ignores older lines of the journal', () => {
    const counts = new ResetCounts()
    assert.deepEqual([counts.add('t@g'), counts.add('t@g')], [1, 2])
    counts.add('t@g', 1)
    assert.deepEqual([counts.of('t@g'), counts.of('t@other')], [2, 0])
  })

  it('counts the deletion of a topic or group for all its offsets', () => {
    const counts = new ResetCounts()
    counts.add('t@g', 5)
    counts.addForAll('t@')
    assert.deepEqual([counts.of('t@g'), counts.of('t@unknown'), counts.of('tt@g')], [6, 6, 0])
    assert.equal(counts.add('t@unknown'), 7)
    counts.addForAll('@g')
    assert.deepEqual([counts.of('t@g'), counts.of('unknown@g'), counts.of('t@gg')], [8, 8, 6])
  })

  it('has a limited size, and no count goes back', () => {
    const counts = new ResetCounts()
    counts.add('t@g', 7)
    for (let i = 0; i < 2500; i++) counts.add(`t@g${i}`)
    assert.ok(counts.fields.resetCounts.size <= 1000)
    assert.ok(counts.of('t@g') >= 7)
  })
})
