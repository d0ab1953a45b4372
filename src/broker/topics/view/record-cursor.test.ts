import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { RecordDraft } from '../../../protocol/message/record-draft.ts'
import { RecordScan } from '../../../protocol/message/record-scan.ts'
import { SliceList } from '../../../store/files/slice-list.ts'
import { RecordCursor } from './record-cursor.ts'

function recordOf(text: string): Buffer {
  const [body, host] = [Buffer.from(text), Buffer.alloc(8)]
  const draft = Object.assign(new RecordDraft(), {
    body,
    bodyEnd: body.length,
    topic: body,
    bornHost: host,
    storeHost: host,
  })
  const record = Buffer.alloc(draft.bytes)
  draft.put(record, 0, 0)
  return record
}

describe('RecordCursor', () => {
  it('finds the records in slices of each size', () => {
    const records = ['a', 'bb', 'ccc'].map(recordOf)
    const all = Buffer.concat(records)
    const [slices, scan] = [new SliceList(), new RecordScan()]
    const cursor = new RecordCursor(slices)
    for (let bytes = 1; bytes <= all.length; bytes++) {
      slices.clear()
      for (let at = 0; at < all.length; at += bytes) {
        const part = all.subarray(at, at + bytes)
        slices.add(Buffer.concat([Buffer.of(9), part, Buffer.of(9)]), 1, 1 + part.length)
      }
      cursor.rewind()
      for (const record of records) {
        cursor.next(scan)
        assert.deepEqual(scan.buffer.subarray(scan.at, scan.at + scan.bytes), record)
      }
    }
  })
})
