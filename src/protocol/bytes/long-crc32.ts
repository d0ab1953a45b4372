import { crc32 } from 'node:zlib'
import { nativeChecksums } from '../../base/host/real/native-checksums.ts'
import { rangeOf } from './byte-view.ts'

/** Bytes left until the native CRC is loaded. Loading takes milliseconds, which only pays off under load. */
let bytesUntilNative = 8 * 1024 * 1024
let crcFunction: (bytes: Uint8Array, before: number) => number = crc32

/**
 * Unsigned CRC-32 by zlib, or by the processor's instructions once the process is busy.
 * @param before CRC-32 of the bytes that precede these
 */
export function longCrc32(bytes: Uint8Array, before = 0): number {
  // Handle an empty buffer here, because zlib can ignore `before` for it.
  if (bytes.length === 0) return before >>> 0
  if (bytesUntilNative > 0) countUntilNative(bytes.length)
  return crcFunction(bytes, before >>> 0)
}

/** Unsigned CRC-32 of the bytes in `[at, end)`, by zlib or the processor's instructions. */
export function longCrc32Of(source: Buffer, at: number, end: number, before = 0): number {
  const bytes = Math.min(end, source.length) - at
  if (bytes === source.length) return longCrc32(source, before)
  return bytes > 0 ? longCrc32(rangeOf(source, at, at + bytes), before) : before >>> 0
}

function countUntilNative(bytes: number): void {
  bytesUntilNative -= bytes
  if (bytesUntilNative <= 0) crcFunction = nativeChecksums()?.crc32 ?? crc32
}
