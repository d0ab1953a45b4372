import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { offsetName } from '../files/file-sequence.ts'
import { TaggedStore } from '../test-kit/test-tagged.ts'
import { ChecksumTable } from './checksum-table.ts'

const SPAN = 80 * 4096
const PAGES = [...Array(12).keys()]
const logger = { debug() {}, info() {}, warn() {}, error() {} }

/** A table that has read nothing yet. The first block of page n has the saved checksum n + 1. */
async function saved() {
  const disk = (await new TaggedStore().stop()).afterProcessKill()
  const parts = { disk, rootDir: '/store', fileBytes: 2 ** 30, logger }
  const first = new ChecksumTable(parts)
  for (const page of PAGES) first.set(page * SPAN, 4096, page + 1)
  first.write()
  const table = new ChecksumTable(parts)
  return { disk, table, sums: () => PAGES.map((page) => table.find(page * SPAN) && table.crc) }
}

describe('SumTable', () => {
  it('reads neighboring pages together, and ignores only a damaged one', async (t) => {
    const { disk, sums } = await saved()
    disk.corrupt(`/store/ternmq/checksums/${offsetName(0)}`, 3, 1)
    const opens = t.mock.method(disk, 'openSync')
    assert.deepEqual(sums(), [0, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12])
    assert.equal(opens.mock.callCount(), 2)
  })

  it('does not bring back the saved form of a changed or removed page', async () => {
    const { table, sums } = await saved()
    table.set(2 * SPAN, 4096, 99)
    table.cutAt(5 * SPAN)
    // other pages fill the cache
    for (let page = 100; page < 2200; page++) table.find(page * SPAN)
    const expected = [1, 2, 99, 4, 5, 0, 0, 0, 0, 0, 0, 0]
    assert.deepEqual(sums(), expected)
    table.write()
    assert.deepEqual(sums(), expected)
  })
})
