/** Field sizes of the dictionary id and the content size, indexed by their two bits in the frame descriptor. */
const DICTIONARY_BYTES = [0, 1, 2, 4]
const SIZE_BYTES = [0, 2, 4, 8]

const MAGIC = 0xfd2fb528
const BLOCK_HEADER_BYTES = 3
const RLE_BLOCK = 1
const IS_ONE_SEGMENT = 0x20

/** Magic number of skippable frames, without its last four bits, which vary. */
const SKIPPABLE_MAGIC = 0x184d2a5

/** Minimum size of a zstd frame, even an empty or skippable one. */
const FRAME_BYTES_MIN = 8

/**
 * Yields the Zstandard frames, without skippable ones (RFC 8878, 3.1). Needed because Node.js 22 and 24 silently decode
 * only the first frame, and accept a truncated one.
 * @throws RangeError if the bytes are not complete frames
 */
export function* zstdFrames(bytes: Buffer): Generator<Buffer, undefined> {
  let at = 0
  do {
    if (at + FRAME_BYTES_MIN > bytes.length) throw truncatedError()
    const isSkippable = bytes.readUInt32LE(at) >>> 4 === SKIPPABLE_MAGIC
    const end = isSkippable ? at + 8 + bytes.readUInt32LE(at + 4) : frameEnd(bytes, at)
    if (end > bytes.length) throw truncatedError()
    if (!isSkippable) yield bytes.subarray(at, end)
    at = end
  } while (at < bytes.length)
}

function frameEnd(bytes: Buffer, from: number): number {
  if (bytes.readUInt32LE(from) !== MAGIC) throw new RangeError('the data is not a Zstandard frame')
  const descriptor = bytes.readUInt8(from + 4)
  let at = from + sizeFieldOf(descriptor).end
  while (at + BLOCK_HEADER_BYTES <= bytes.length) {
    const header = bytes.readUIntLE(at, BLOCK_HEADER_BYTES)
    at += BLOCK_HEADER_BYTES + (((header >> 1) & 3) === RLE_BLOCK ? 1 : header >> 3)
    const isLast = (header & 1) !== 0
    if (isLast) return at + (descriptor & 4 ? 4 : 0)
  }
  throw truncatedError()
}

function truncatedError(): RangeError {
  return new RangeError('unexpected end of the compressed data')
}

/** Returns the size of the content that the header of a frame states; 0 if it has none. */
export function zstdStatedBytes(bytes: Buffer): number {
  const { at, end } = sizeFieldOf(bytes.readUInt8(4))
  let size = 0
  for (let index = end - 1; index >= at; index--) size = size * 256 + bytes.readUInt8(index)
  return end - at === 2 ? size + 256 : size
}

/** Returns the memory that a streaming decoder needs for a frame (RFC 8878, 3.1.1.1.2). */
export function zstdWindowBytes(frame: Buffer): number {
  if (frame.readUInt8(4) & IS_ONE_SEGMENT) return zstdStatedBytes(frame)
  const window = frame.readUInt8(5)
  return 2 ** (10 + (window >> 3)) * (1 + (window & 7) / 8)
}

/** Returns the position of the content size, which is the last field of a frame header. */
function sizeFieldOf(descriptor: number): { readonly at: number; readonly end: number } {
  const isOneSegment = (descriptor & IS_ONE_SEGMENT) !== 0
  const at = 5 + Number(!isOneSegment) + (DICTIONARY_BYTES[descriptor & 3] ?? 0)
  return { at, end: at + (SIZE_BYTES[descriptor >> 6] || Number(isOneSegment)) }
}
