import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { encodeMessage } from './message-codec.ts'
import { ResponseRecordCursor } from './response-record-cursor.ts'

const host = { ip: '10.0.0.1', port: 1 }

function recordOf(queueOffset: number): Buffer {
  return encodeMessage({
    topic: 'orders',
    queueId: 0,
    queueOffset,
    commitLogOffset: queueOffset * 1000,
    sysFlag: 0,
    flag: 0,
    bornTimestamp: 1,
    bornHost: host,
    storeTimestamp: 2,
    storeHost: host,
    reconsumeTimes: 0,
    preparedTransactionOffset: 0,
    body: Buffer.from(`body ${queueOffset}`),
    propertiesBytes: Buffer.from('KEYS\u0001k\u0002'),
  })
}

function offsetsOf(run: ResponseRecordCursor): number[] {
  const offsets: number[] = []
  while (run.next()) offsets.push(run.record.queueOffset)
  return offsets
}

describe('RecordRun', () => {
  it('skips only the damaged record, whichever byte is changed', () => {
    const records = [0, 1, 2, 3].map(recordOf)
    const bytes = records[0]?.length ?? 0
    for (const index of [0, 2, 3]) {
      let lost = 0
      for (let at = 0; at < bytes; at++) {
        const answer = Buffer.concat(records)
        answer.writeUInt8(answer.readUInt8(index * bytes + at) ^ 0x95, index * bytes + at)
        const run = new ResponseRecordCursor(answer)
        const offsets = offsetsOf(run)
        const others = [0, 1, 2, 3].filter((offset) => offset !== index)
        assert.deepEqual(
          offsets.filter((offset) => others.includes(offset)),
          others,
          `byte ${at} of ${index}`,
        )
        if (run.damagedCount === 0) continue
        lost++
        assert.deepEqual([offsets, run.damagedCount], [others, 1])
        assert.notEqual(run.reason, '')
      }
      assert(lost >= 20, `${lost}`)
    }
  })

  it('finds nothing in data without records, and ends', () => {
    for (const bytes of [Buffer.alloc(0), Buffer.alloc(5), Buffer.alloc(300), Buffer.alloc(300, 0xda)]) {
      const run = new ResponseRecordCursor(bytes)
      assert.deepEqual([offsetsOf(run), run.damagedCount], [[], bytes.length === 0 ? 0 : 1])
    }
  })
})
