import type { Disk } from '../../../base/host.ts'
import { crc32Of } from '../../../protocol/bytes/crc32.ts'

/** Number of hex digits of a line's CRC. */
export const CRC_DIGITS = 8

export const LINE_FEED = 0x0a

/** Yields the payload of each journal line, up to the first invalid line. */
export function* textsOf(content: Buffer): Generator<Buffer> {
  for (let at = 0; at < content.length; ) {
    const feed = content.indexOf(LINE_FEED, at)
    const end = feed < 0 ? content.length : feed
    const text = content.subarray(at + CRC_DIGITS + 1, end)
    const crc = crc32Of(text).toString(16).padStart(CRC_DIGITS, '0')
    if (content.toString('latin1', at, at + CRC_DIGITS) !== crc) return
    yield text
    at = end + 1
  }
}

/** Returns a journal's content up to its first invalid line. */
export function validPartOf(content: Buffer): Buffer {
  let end = 0
  for (const text of textsOf(content)) end += CRC_DIGITS + text.length + 2
  return content.subarray(0, end)
}

/** Names of the journals in a folder, the oldest first. */
export function journalsIn(disk: Disk, dir: string): string[] {
  return disk
    .listSync(dir)
    .filter((name) => /^\d{20}$/.test(name))
    .sort()
}
