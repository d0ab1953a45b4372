import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { type Range, RangeSet } from '../files/range-set.ts'
import type { ChecksumVerdict } from '../files/read-check.ts'
import type { LogExcerpt } from './log-excerpts.ts'
import { LogPatch } from './log-patch.ts'

const CORE = { from: 4096, end: 8192 }

function excerptOf(letter: string, bad: Range = { from: 0, end: 0 }): LogExcerpt {
  return {
    from: 0,
    end: 12_288,
    bytes: Buffer.alloc(12_288, letter).fill(0, bad.from, bad.end),
    bad: new RangeSet([bad]),
  }
}

const judges = {
  with: (bytes: Buffer): ChecksumVerdict => (bytes.equals(Buffer.alloc(4096, 'a')) ? 'intact' : 'damaged'),
  without: (): ChecksumVerdict => 'unknown',
}

for (const [word, judge] of Object.entries(judges))
  describe(`LogPatch ${word} checksums`, () => {
    it('joins the intact parts of several copies', () => {
      const patch = new LogPatch(excerptOf('a', CORE), CORE, { judge })
      assert(patch.merge(excerptOf('a', { from: 5000, end: 6000 })))
      assert.deepEqual(patch.missing.ranges, [CORE])
      assert(patch.merge(excerptOf('a', { from: 6000, end: 7000 })))
      assert(patch.missing.isEmpty && patch.excerpt.bytes.equals(excerptOf('a').bytes))
    })

    it('takes nothing from another log', () => {
      const patch = new LogPatch(excerptOf('a', CORE), CORE, { judge })
      assert(!patch.merge(excerptOf('b')))
      assert(patch.changed.isEmpty && patch.missing.covers(CORE))
    })
  })
