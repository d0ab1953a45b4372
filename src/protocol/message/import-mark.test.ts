import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { importMarkText, NO_OWN, parseImportMark } from './import-mark.ts'

const mark = {
  brokerName: 'broker 1',
  queueId: 3,
  queueOffset: 1234,
  storedMs: 1_766_000_000_000,
  firstOwn: NO_OWN,
}
const place = { topic: '%RETRY%billing', queueId: 0, queueOffset: 7 }

describe('the mark of an imported message', () => {
  it('counts only at the place that it was made for', () => {
    const text = importMarkText(mark, place)
    assert.deepEqual(parseImportMark(text, place), mark)
    for (const other of [{ topic: '%DLQ%billing' }, { queueId: 1 }, { queueOffset: 8 }])
      assert.equal(parseImportMark(text, { ...place, ...other }), undefined)
  })

  it('keeps the first message that was left out', () => {
    for (const firstLeftOut of [0, 1233]) {
      const after = { ...mark, firstLeftOut }
      assert.deepEqual(parseImportMark(importMarkText(after, place), place), after)
    }
  })

  it('is invalid if it is cut', () => {
    const text = importMarkText(mark, place)
    for (let end = 0; end < text.length; end++)
      assert.equal(parseImportMark(text.slice(0, end), place), undefined)
  })
})
