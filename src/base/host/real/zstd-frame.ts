/** Bytes of the dictionary id and of the content size, by the two bits of each in the descriptor. */
const DICTIONARY_BYTES = [0, 1, 2, 4]
const SIZE_BYTES = [0, 2, 4, 8]

const MAGIC = 0xfd2fb528
const BLOCK_HEADER_BYTES = 3
const RLE_BLOCK = 1

/**
 * Whether bytes end before their first frame of Zstandard does (RFC 8878, 3.1.1). Node.js 22 returns a
 * part of the content for them, without an error.
 */
export function isZstdCut(bytes: Buffer): boolean {
  if (bytes.length < 5) return true
  if (bytes.readUInt32LE(0) !== MAGIC) return false
  const descriptor = bytes.readUInt8(4)
  let at = sizeFieldOf(descriptor).end
  while (at + BLOCK_HEADER_BYTES <= bytes.length) {
    const header = bytes.readUIntLE(at, BLOCK_HEADER_BYTES)
    at += BLOCK_HEADER_BYTES + (((header >> 1) & 3) === RLE_BLOCK ? 1 : header >> 3)
    const isLast = (header & 1) !== 0
    if (isLast) return at + (descriptor & 4 ? 4 : 0) > bytes.length
  }
  return true
}

/**
 * Returns the size of the content that the header of the first frame states; 0 if it has none.
 * @throws RangeError if the bytes do not begin with such a header
 */
export function zstdStatedBytes(bytes: Buffer): number {
  if (bytes.readUInt32LE(0) !== MAGIC) throw new RangeError('the data is not a Zstandard frame')
  const { at, end } = sizeFieldOf(bytes.readUInt8(4))
  let size = 0
  for (let index = end - 1; index >= at; index--) size = size * 256 + bytes.readUInt8(index)
  return end - at === 2 ? size + 256 : size
}

/** The size of the content is the last field of the header. */
function sizeFieldOf(descriptor: number): { readonly at: number; readonly end: number } {
  const isOneSegment = (descriptor & 0x20) !== 0
  const at = 5 + Number(!isOneSegment) + (DICTIONARY_BYTES[descriptor & 3] ?? 0)
  return { at, end: at + (SIZE_BYTES[descriptor >> 6] || Number(isOneSegment)) }
}
