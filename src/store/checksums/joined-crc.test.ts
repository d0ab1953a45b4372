import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { crc32 } from 'node:zlib'
import { CHECKSUM_BLOCK_BYTES } from '../files/read-check.ts'
import { joinedCrc } from './joined-crc.ts'

describe('joinedCrc', () => {
  it('gives the CRC of all blocks from those of each', () => {
    for (let index = 0, crc = 0; index < 2000; index++) {
      const block = Buffer.alloc(CHECKSUM_BLOCK_BYTES, `block ${index}`)
      const expected = crc32(block, crc >>> 0) | 0
      crc = joinedCrc(crc, crc32(block) | 0)
      assert.equal(crc, expected)
    }
  })
})
