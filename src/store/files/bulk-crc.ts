import { crc32 } from 'node:zlib'
import { nativeChecksums } from '../../base/host/real/native-checksums.ts'
import { useForLongRanges } from '../../protocol/bytes/crc32.ts'

/** Loading the faster code takes some milliseconds, which a nearly idle broker never gets back. */
let bytesUntilNative = 8 * 1024 * 1024
let compute: (bytes: Uint8Array, before: number) => number = crc32

/**
 * CRC-32 of `[at, end)`, as a signed integer, for callers that pass whole files through it.
 * @param before CRC-32 of the bytes that precede them
 */
export function bulkCrc(source: Buffer, at: number, end: number, before = 0): number {
  if (bytesUntilNative > 0) count(end - at)
  const isAll = end - at === source.length
  const bytes = isAll ? source : new Uint8Array(source.buffer, source.byteOffset + at, end - at)
  return compute(bytes, before >>> 0) | 0
}

function count(bytes: number): void {
  bytesUntilNative -= bytes
  const native = bytesUntilNative <= 0 ? nativeChecksums() : undefined
  if (!native) return
  compute = native.crc32
  useForLongRanges(native.crc32)
}
