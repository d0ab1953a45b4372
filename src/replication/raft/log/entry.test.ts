import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  CHANGE_LINES,
  changesOf,
  crcOf,
  decodeChanges,
  encodeChanges,
  encodeEntry,
  isBefore,
  laterOf,
  type TableChange,
  withRange,
} from './entry.ts'

const changes: TableChange[] = [
  [CHANGE_LINES, Buffer.from('a\nb')],
  ['empty', Buffer.alloc(0)],
  ['topics.json', Buffer.from('{}')],
]
const place = { index: 5, term: 2, change: undefined }

describe('an entry of the Raft log', () => {
  it('has a range beyond 4 GiB, its checksum and changes', () => {
    const range = { from: 2 ** 40, end: 2 ** 40 + 300, crc: 0xffff_fff0 }
    for (const given of [[], changes]) {
      const entry = withRange({ ...place, data: encodeEntry(range, given) }, range.from)
      assert.deepEqual(
        [entry.logFrom, entry.logEnd, crcOf(entry), changesOf(entry)],
        [range.from, range.end, range.crc, given],
      )
    }
  })

  it('has neither if it comes from the engine or changes the members', () => {
    const roster = { ...place, change: { kind: 'remove', node: 1 }, data: Buffer.alloc(40, '{') } as const
    for (const given of [roster, { ...place, data: Buffer.alloc(0) }]) {
      const entry = withRange(given, 77)
      assert.deepEqual([entry.logEnd, changesOf(entry)], [77, []])
    }
  })

  it('refuses changes that are cut inside of one', () => {
    const bytes = encodeChanges(changes)
    const borders = [0, 1, 2, 3].map((count) => encodeChanges(changes.slice(0, count)).length)
    for (let end = 0; end <= bytes.length; end++) {
      const read = (): TableChange[] => decodeChanges(bytes.subarray(0, end))
      if (borders.includes(end)) assert.deepEqual(read(), changes.slice(0, borders.indexOf(end)))
      else assert.throws(read, { kind: 'badBody' })
    }
  })

  it('is ordered by its term first', () => {
    const ordered = [
      { term: 1, index: 9 },
      { term: 2, index: 3 },
      { term: 2, index: 4 },
    ]
    for (const [i, one] of ordered.entries())
      for (const [j, other] of ordered.entries()) {
        assert.equal(isBefore(one, other), i < j)
        assert.deepEqual(laterOf(one, other), ordered[Math.max(i, j)])
      }
  })
})
