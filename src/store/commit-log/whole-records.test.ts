import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MAGIC_AT, MAGIC_BEGIN } from '../../protocol/message/record-draft.ts'
import { type LogBytes, lastValidRecord, nextValidRecordOffset } from './whole-records.ts'

describe('the search for whole records', () => {
  it('does not trust the size before a magic in a body', () => {
    const body = Buffer.alloc(1000, 'x')
    body.writeInt32BE(700_000_000, 100)
    MAGIC_BEGIN.copy(body, 100 + MAGIC_AT)
    const files: LogBytes = {
      fileBytes: 2 ** 30,
      has: () => true,
      startOf: () => 0,
      readSync: (target, offset) => {
        assert.ok(target.length < 2 * body.length, `read ${target.length} bytes`)
        return body.copy(target, 0, offset)
      },
    }
    assert.equal(lastValidRecord(files, body.length, body.length), undefined)
    assert.equal(nextValidRecordOffset(files, 0, body.length), body.length)
  })
})
