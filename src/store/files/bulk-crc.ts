import { longCrc32Of } from '../../protocol/bytes/long-crc32.ts'

/**
 * CRC-32 of `[at, end)` as a signed integer, meant for large amounts of data.
 * @param before CRC-32 of the preceding bytes
 */
export function bulkCrc(source: Buffer, at: number, end: number, before = 0): number {
  return longCrc32Of(source, at, end, before) | 0
}
