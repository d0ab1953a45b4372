// An LZ4 frame (https://github.com/lz4/lz4/tree/dev/doc), little-endian:
//
//     frame     magic:uint32  flags:uint8  blockSize:uint8  [size:uint64]  headerChecksum:uint8  blocks  0:uint32  [checksum]
//     block     length:uint32  sequences, or plain bytes if the length has its highest bit  [checksum]
//     sequence  token:uint8  [more length]  literals  distance:uint16  [more length]
//
// The last sequence of a block ends after its literals.
import { ByteView } from '../bytes/byte-view.ts'

const MAGIC = 0x184d2204
const [HAS_CHECKSUM, HAS_SIZE, HAS_BLOCK_CHECKSUMS, HAS_INDEPENDENT_BLOCKS] = [0x04, 0x08, 0x10, 0x20]
const HEADER_BYTES = 7

/** The header of Java's clients and librdkafka: independent blocks of 64 KiB without checksums. */
const PLAIN_DESCRIPTOR = 0x82_40_60
const BLOCK_BYTES_MAX = 64 * 1024

const MATCH_BYTES_MIN = 4
const LAST_LITERALS_MIN = 5

/** Copies move this many bytes at once, so they can pass their end. */
const STEP = 8

/** A longer copy is worth a call of native code. */
const LOOP_BYTES_MAX = 256

const sourceView = new ByteView()
const targetView = new ByteView()

/** Whether Java's consumers can read valid LZ4 data. It must be one frame with independent blocks. */
export function isPortableLz4(bytes: Buffer): boolean {
  const flags = bytes[4] ?? 0
  if ((flags & HAS_INDEPENDENT_BLOCKS) === 0 || bytes.readUInt32LE(0) !== MAGIC) return false
  let at = HEADER_BYTES + (flags & HAS_SIZE ? 8 : 0)
  while (at + 4 <= bytes.length && bytes.readUInt32LE(at) !== 0)
    at += (flags & HAS_BLOCK_CHECKSUMS ? 8 : 4) + (bytes.readUInt32LE(at) & 0x7fff_ffff)
  return at + (flags & HAS_CHECKSUM ? 8 : 4) === bytes.length
}

/**
 * Decodes the usual kind of frame into existing memory. The library allocates each result, and has no size limit.
 * @returns the size of the content; -1 if the frame is of another kind, is invalid, or does not fit
 */
export function inflatePlainLz4(source: Buffer, target: Buffer): number {
  if (source.length < HEADER_BYTES + 4 || source.readUInt32LE(0) !== MAGIC) return -1
  if (source.readUIntLE(4, 3) !== PLAIN_DESCRIPTOR) return -1
  let at = HEADER_BYTES
  let to = 0
  for (let header = source.readInt32LE(at); header !== 0; header = source.readInt32LE(at)) {
    const length = header & 0x7fff_ffff
    const end = at + 4 + length
    if (length === 0 || length > BLOCK_BYTES_MAX || end + 4 > source.length) return -1
    if (to + BLOCK_BYTES_MAX + STEP > target.length) return -1
    to = header < 0 ? to + source.copy(target, to, at + 4, end) : putBlock(source, at + 4, end, target, to)
    if (to < 0) return -1
    at = end
  }
  return at + 4 === source.length ? to : -1
}

/** @returns the end of the content; -1 if the block is invalid */
function putBlock(source: Buffer, from: number, end: number, target: Buffer, start: number): number {
  const input = sourceView.of(source)
  const output = targetView.of(target)
  const limit = start + BLOCK_BYTES_MAX
  let at = from
  let to = start
  while (at < end) {
    const token = source[at++] as number
    let literals = token >> 4
    if (literals === 15) {
      const lengthEnd = endOfLength(source, at)
      literals += lengthIn(source, at, lengthEnd)
      at = lengthEnd
    }
    if (to + literals > limit) return -1
    if (at + literals + 3 + LAST_LITERALS_MIN > end)
      return at + literals === end ? to + source.copy(target, to, at, end) : -1
    if (literals > LOOP_BYTES_MAX) source.copy(target, to, at, at + literals)
    else copyWords(input, at, output, to, literals)
    to += literals
    const distance = input.getUint16(at + literals, true)
    at += literals + 2
    let length = (token & 15) + MATCH_BYTES_MIN
    if (length === 15 + MATCH_BYTES_MIN) {
      const lengthEnd = endOfLength(source, at)
      length += lengthIn(source, at, lengthEnd)
      at = lengthEnd
    }
    if (distance === 0 || distance > to - start || to + length > limit) return -1
    if (distance >= 4) copyWords(output, to - distance, output, to, length)
    else repeat(target, to, distance, length)
    to += length
  }
  return -1
}

/** A length continues up to the first byte below 255. */
function endOfLength(source: Buffer, from: number): number {
  let at = from
  while (source[at] === 255) at++
  return at + 1
}

function lengthIn(source: Buffer, at: number, end: number): number {
  return Math.min(end - at - 1, BLOCK_BYTES_MAX) * 255 + (source[end - 1] ?? 0)
}

function copyWords(source: DataView, at: number, target: DataView, to: number, bytes: number): void {
  let done = 0
  do {
    target.setInt32(to + done, source.getInt32(at + done, true), true)
    target.setInt32(to + done + 4, source.getInt32(at + done + 4, true), true)
    done += STEP
  } while (done < bytes)
}

function repeat(target: Buffer, at: number, distance: number, bytes: number): void {
  for (let to = at; to < at + bytes; to++) target[to] = target[to - distance] as number
}
