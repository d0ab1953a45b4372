import assert from 'node:assert/strict'
import fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { randomBelow } from './simulated/random-range.ts'
import { SeededRandom } from './simulated/seeded-random.ts'
import { dataEndByDirectRead, dataEndThroughCache, lengthOfData } from './zero-tail.ts'

describe('end of the data in a file', () => {
  it('is the same with direct reads and through the page cache', (t) => {
    const dir = fs.mkdtempSync(join(tmpdir(), 'ternmq-zero-'))
    t.after(() => fs.rmSync(dir, { recursive: true }))
    const random = new SeededRandom(7)
    for (let round = 0; round < 30; round++) {
      const size = 1 + randomBelow(random, 2 ** 20)
      const [position, last] = [randomBelow(random, size), randomBelow(random, size)]
      const path = join(dir, `f${round}`)
      const handle = fs.openSync(path, 'w')
      fs.writeSync(handle, Buffer.from([1]), 0, 1, last)
      fs.ftruncateSync(handle, size)
      // recent writes must be found, synced or not
      if (round % 2 === 0) fs.fdatasyncSync(handle)
      fs.closeSync(handle)
      const expected = Math.max(position, last + 1)
      assert.equal(dataEndThroughCache(path, position), expected)
      // not every file system supports direct reads
      assert.equal(dataEndByDirectRead(path, position) ?? expected, expected)
    }
  })

  it('fails for a missing file', () => {
    assert.throws(() => dataEndThroughCache(join(tmpdir(), 'ternmq-none/f'), 0), { code: 'ENOENT' })
    assert.equal(dataEndByDirectRead(join(tmpdir(), 'ternmq-none/f'), 0), undefined)
  })

  it('ignores zeros between data', () => {
    assert.equal(lengthOfData(Buffer.from([0, 1, 0, 2, 0, 0])), 4)
    assert.equal(lengthOfData(Buffer.alloc(5000)), 0)
    assert.equal(lengthOfData(Buffer.alloc(0)), 0)
  })
})
