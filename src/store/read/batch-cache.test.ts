import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import { encodeBatch } from '../../protocol/message/message-batch.ts'
import { RecordScan } from '../../protocol/message/record-scan.ts'
import { MessageSysFlag } from '../../protocol/message/sys-flag.ts'
import { BatchCache } from './batch-cache.ts'

/** Unpacks batches at the positions 0, 1, ..., and uses the first one all the time. Returns those that are kept. */
function keptOf(count: number, bodyBytes: number): number[] {
  const cache = new BatchCache(new VirtualClock(0))
  const buffer = encodeBatch([{ flag: 0, body: Buffer.alloc(bodyBytes), propertiesBytes: Buffer.alloc(0) }])
  const fields = { buffer, bytes: 1, bodyEnd: buffer.length, sysFlag: MessageSysFlag.NEED_UNWRAP }
  const positions = [...Array(count).keys()]
  for (const physicalOffset of positions) {
    cache.unpack(Object.assign(new RecordScan(), fields, { physicalOffset }))
    cache.find(0, 1)
  }
  return positions.filter((position) => cache.find(position, 1))
}

describe('BatchCache', () => {
  it('keeps the batches that were used last, within its limits of number and size', () => {
    assert.equal(keptOf(2100, 1).length, 2048)
    assert.deepEqual(keptOf(3, 14 * 1024 * 1024), [0, 2])
  })
})
