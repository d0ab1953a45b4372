import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SeededRandom } from '../../../base/host/simulated/seeded-random.ts'
import { KeyTable } from '../compaction/key-table.ts'
import { ReplacedRecords } from './replaced-records.ts'

describe('the search for replaced records', () => {
  it('tells keys with the same hash apart', () => {
    const table = new KeyTable(20, 4096)
    const long = 'x'.repeat(100)
    const keys = ['', 'a', 'b', 'ab', 'x'.repeat(64), `${long}1`, `${long}2`].map((key) => Buffer.from(key))
    for (const [index, key] of keys.entries())
      assert.equal(table.setLatest(key, 7, index, 100 + index), 'new')
    for (const [index, key] of keys.entries()) {
      assert.equal(table.setLatest(key, 7, 10 + index, 0), 'replaced')
      assert.deepEqual([table.replacedIndex, table.replacedBytes], [index, 100 + index])
    }
  })

  it('gives the same result in several scans if the keys do not fit in its memory', async () => {
    const random = new SeededRandom(1)
    const keys = Array.from({ length: 3000 }, () => `key-${random.u32() % 1000}`)
    const expected = keys.map((key, index) => keys.lastIndexOf(key) > index)
    const scans: number[] = []
    for (const memoryBytes of [1024 * 1024, 4096]) {
      const replaced = new ReplacedRecords(keys.length)
      let count = 0
      await replaced.find(
        async (visit) => {
          count++
          keys.every((key, index) => visit(Buffer.from(key), index, 10))
        },
        memoryBytes,
        5,
      )
      assert.deepEqual(
        keys.map((_, index) => replaced.has(index)),
        expected,
      )
      assert.equal(replaced.bytes, 10 * expected.filter(Boolean).length)
      scans.push(count)
    }
    assert.equal(scans[0], 1)
    assert.ok((scans[1] ?? 0) > 8)
  })
})
