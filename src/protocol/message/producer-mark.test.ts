import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  markerProperties,
  PRODUCER_MARK,
  PRODUCER_MARK_BYTES_MAX,
  ProducerMark,
  ProducerMarkWriter,
} from './producer-mark.ts'
import { PropertyScan } from './property-scan.ts'

function read(properties: Buffer): (string | number)[] | undefined {
  const [scan, mark] = [new PropertyScan(), new ProducerMark()]
  scan.read(properties, 0, properties.length)
  return mark.read(scan) ? [mark.kind, mark.producerId, mark.epoch, mark.sequence, mark.restCount] : undefined
}

describe('the mark of a Kafka producer', () => {
  it('has room for the largest numbers, and its sequence wraps', () => {
    const [producerId, last] = [Number.MAX_SAFE_INTEGER, 2 ** 31 - 1]
    const writer = new ProducerMarkWriter()
    writer.begin({ producerId, epoch: 32_767, firstSequence: last, count: last, isTransactional: true })
    const target = Buffer.alloc(PRODUCER_MARK_BYTES_MAX)
    const written = (index: number): Buffer => target.subarray(0, writer.put(target, 0, index))
    assert.deepEqual(read(written(0)), ['transactional', producerId, 32_767, last, last - 1])
    assert.deepEqual(read(written(1)), ['transactional', producerId, 32_767, 0, last - 2])
  })

  it('tells commits from aborts', () => {
    const marker = { producerId: 7, epoch: 2 }
    assert.deepEqual(read(markerProperties({ ...marker, isCommit: true })), ['commit', 7, 2, 0, 0])
    assert.deepEqual(read(markerProperties({ ...marker, isCommit: false })), ['abort', 7, 2, 0, 0])
  })

  it('is invalid if it is cut or has other text', () => {
    const whole = 'p 12 3 45 6'
    const cut = Array.from(whole, (_, length) => whole.slice(0, length))
    const others = ['x 1 0 0 0', 'p -1 0 0 0', 'p 1 0 0 0 0', 'p 1  0 0', 'p 9007199254740992 0 0 0']
    const readValue = (value: string): unknown => read(Buffer.from(`${PRODUCER_MARK}\u0001${value}`))
    assert.deepEqual(readValue(whole), ['plain', 12, 3, 45, 6])
    for (const value of [...cut, ...others]) assert.equal(readValue(value), undefined, value)
  })
})
