import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { crc32 } from 'node:zlib'
import { ByteView } from '../bytes/byte-view.ts'
import { copyWithCrc } from '../bytes/crc32.ts'
import { crc32c } from './crc32c.ts'

function bitByBit(bytes: Buffer): number {
  let crc = -1
  for (const byte of bytes) {
    crc ^= byte
    for (let bit = 0; bit < 8; bit++) crc = crc & 1 ? (crc >>> 1) ^ 0x82f63b78 : crc >>> 1
  }
  return ~crc >>> 0
}

describe('crc32c', () => {
  it('has the values of RFC 3720, B.4', () => {
    assert.equal(crc32c(Buffer.alloc(32)), 0x8a9136aa)
    assert.equal(crc32c(Buffer.alloc(32, 0xff)), 0x62a8ab43)
    assert.equal(crc32c(Buffer.from(Array.from({ length: 32 }, (_, index) => index))), 0x46dd794e)
  })

  it('is right for each start and length', () => {
    const bytes = Buffer.from(Array.from({ length: 70 }, (_, index) => index * 149))
    for (let at = 0; at < 5; at++)
      for (let end = at; end <= bytes.length; end++)
        assert.equal(crc32c(bytes, at, end), bitByBit(bytes.subarray(at, end)))
  })

  it('is right for long batches, which native code checks', () => {
    const bytes = Buffer.from(Array.from({ length: 20_000 }, (_, index) => index * 149 + (index >> 8)))
    for (const end of [2050, 2051, 2052, 2059, 16_384, 20_000])
      assert.equal(crc32c(bytes, 3, end), bitByBit(bytes.subarray(3, end)))
  })

  it('leaves the checksums of the log the same once native code is loaded', () => {
    const bytes = Buffer.from(
      Array.from({ length: 20_005 }, (_, index) => index * 149 + (index >> 8)),
    ).subarray(5)
    crc32c(bytes)
    const [source, target] = [new ByteView(), new ByteView()]
    source.of(bytes)
    for (const end of [703, 704, 1027, 20_000]) {
      target.of(Buffer.alloc(end + 7))
      assert.equal(copyWithCrc(target, 9, source, 3, end), crc32(bytes.subarray(3, end)))
      assert.deepEqual(
        target.buffer,
        Buffer.concat([Buffer.alloc(9), bytes.subarray(3, end), Buffer.alloc(1)]),
      )
    }
  })
})
