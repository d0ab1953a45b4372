import { crc32 } from 'node:zlib'
import { CHECKSUM_BLOCK_BYTES } from '../files/read-check.ts'

/** Lookup table for `joinedCrc`: row k has the effect of a CRC's byte k after one more block. Filled lazily. */
const table = new Int32Array(4 * 256)

/** CRC-32 of some bytes and the full block after them, from the CRCs of both, like zlib's `crc32_combine`. All are signed. */
export function joinedCrc(before: number, ofBlock: number): number {
  if (table[1] === 0) fillTable()
  return (
    ofBlock ^
    (table[before & 0xff] as number) ^
    (table[0x100 + ((before >>> 8) & 0xff)] as number) ^
    (table[0x200 + ((before >>> 16) & 0xff)] as number) ^
    (table[0x300 + (before >>> 24)] as number)
  )
}

/** Fills the CRC lookup table. A CRC is linear, so a byte's entry is the xor of the entries of its bits. */
function fillTable(): void {
  const zeros = Buffer.alloc(CHECKSUM_BLOCK_BYTES)
  const ofZeros = crc32(zeros)
  for (let bit = 0; bit < 32; bit++) {
    const effect = crc32(zeros, 2 ** bit) ^ ofZeros
    const row = (bit >> 3) * 256
    const value = 1 << (bit & 7)
    for (let lower = 0; lower < value; lower++)
      table[row + value + lower] = effect ^ (table[row + lower] as number)
  }
}
