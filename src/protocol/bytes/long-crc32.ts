import { crc32 } from 'node:zlib'
import { nativeChecksums } from '../../base/host/real/native-checksums.ts'
import { rangeOf } from './byte-view.ts'

/** Loading the faster code takes some milliseconds, which a start or a nearly idle process never gets back. */
let bytesUntilNative = 8 * 1024 * 1024
let compute: (bytes: Uint8Array, before: number) => number = crc32

/**
 * CRC-32 by zlib, and in a busy process by the instructions of the processor. It is unsigned.
 * @param before CRC-32 of the bytes that precede these
 */
export function longCrc32(bytes: Uint8Array, before = 0): number {
  // zlib can ignore `before` for an empty buffer
  if (bytes.length === 0) return before >>> 0
  if (bytesUntilNative > 0) count(bytes.length)
  return compute(bytes, before >>> 0)
}

/** Like `longCrc32`, for `[at, end)`. */
export function longCrc32Of(source: Buffer, at: number, end: number, before = 0): number {
  const bytes = Math.min(end, source.length) - at
  if (bytes === source.length) return longCrc32(source, before)
  return bytes > 0 ? longCrc32(rangeOf(source, at, at + bytes), before) : before >>> 0
}

function count(bytes: number): void {
  bytesUntilNative -= bytes
  if (bytesUntilNative <= 0) compute = nativeChecksums()?.crc32 ?? crc32
}
