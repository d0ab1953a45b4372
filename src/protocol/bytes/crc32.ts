import { ByteView, rangeOf } from './byte-view.ts'
import { longCrc32, longCrc32Of } from './long-crc32.ts'

/** Up to this many bytes the loop here is faster than a call of native code. */
const LOOP_BYTES_MAX = 384

const POLYNOMIAL = 0xedb88320

/** Bytes per iteration of the loop. */
const STEP_BYTES = 16

/**
 * Slicing-by-16: row k contains the effect of a byte on the CRC when k more bytes follow it. Filled
 * by the first call, because it takes milliseconds that most commands do not need.
 */
const table = new Int32Array(STEP_BYTES * 256)

/** Fills the 16 rows of a table for a polynomial, whose bits are reversed. */
export function fillCrcTable(rows: Int32Array, polynomial: number): void {
  for (let byte = 0; byte < 256; byte++) {
    let crc = byte
    for (let bit = 0; bit < 8; bit++) crc = (crc & 1) === 1 ? (crc >>> 1) ^ polynomial : crc >>> 1
    rows[byte] = crc
  }
  for (let index = 256; index < rows.length; index++) {
    const before = rows[index - 256] as number
    rows[index] = (before >>> 8) ^ (rows[before & 0xff] as number)
  }
}

const sourceView = new ByteView()

/** CRC-32 (the same as in zlib and java.util.zip) of the bytes in `[at, end)`, as an unsigned 32-bit integer. */
export function crc32Of(source: Buffer, at = 0, end: number = source.length): number {
  if (end - at > LOOP_BYTES_MAX) return longCrc32Of(source, at, end)
  if (table[1] === 0) fillCrcTable(table, POLYNOMIAL)
  const view = sourceView.of(source)
  let crc = -1
  let index = at
  for (const last = end - STEP_BYTES; index <= last; index += STEP_BYTES) {
    // XOR the first word last: only it depends on the previous CRC, so the CPU can compute the other three in parallel.
    crc =
      crcOfWord(view.getInt32(index + 4, true), 8) ^
      crcOfWord(view.getInt32(index + 8, true), 4) ^
      crcOfWord(view.getInt32(index + 12, true), 0) ^
      crcOfWord(crc ^ view.getInt32(index, true), 12)
  }
  for (; index < end; index++) crc = (crc >>> 8) ^ tableEntry((crc ^ view.getUint8(index)) & 0xff)
  return ~crc >>> 0
}

/**
 * CRC-32 of the bytes of several buffers.
 * @param before CRC-32 of the bytes that precede them
 */
export function crc32OfAll(parts: readonly Buffer[], before = 0): number {
  let crc = before
  for (const part of parts) crc = longCrc32(part, crc)
  return crc
}

/**
 * Copies `[from, end)` of one buffer to `at` in another, which must have enough space, and
 * calculates the CRC-32 at the same time.
 */
export function copyWithCrc(
  target: ByteView,
  at: number,
  source: ByteView,
  from: number,
  end: number,
): number {
  if (end - from > LOOP_BYTES_MAX) {
    const bytes = rangeOf(source.buffer, from, end)
    target.buffer.set(bytes, at)
    return longCrc32(bytes)
  }
  if (table[1] === 0) fillCrcTable(table, POLYNOMIAL)
  const into = target.view
  const { view } = source
  let crc = -1
  let index = from
  let to = at
  for (const last = end - STEP_BYTES; index <= last; index += STEP_BYTES, to += STEP_BYTES) {
    const first = view.getInt32(index, true)
    const second = view.getInt32(index + 4, true)
    const third = view.getInt32(index + 8, true)
    const fourth = view.getInt32(index + 12, true)
    into.setInt32(to, first, true)
    into.setInt32(to + 4, second, true)
    into.setInt32(to + 8, third, true)
    into.setInt32(to + 12, fourth, true)
    crc = crcOfWord(second, 8) ^ crcOfWord(third, 4) ^ crcOfWord(fourth, 0) ^ crcOfWord(crc ^ first, 12)
  }
  for (; index < end; index++) {
    const byte = view.getUint8(index)
    into.setUint8(to++, byte)
    crc = (crc >>> 8) ^ tableEntry((crc ^ byte) & 0xff)
  }
  return ~crc >>> 0
}

/** Effect of four bytes on the CRC when `behind` more bytes of the iteration follow them. */
function crcOfWord(word: number, behind: number): number {
  const row = behind << 8
  return (
    tableEntry(row + 0x300 + (word & 0xff)) ^
    tableEntry(row + 0x200 + ((word >>> 8) & 0xff)) ^
    tableEntry(row + 0x100 + ((word >>> 16) & 0xff)) ^
    tableEntry(row + (word >>> 24))
  )
}

/**
 * CRC in the form used by messages and registrations: without the sign bit, so that it is never
 * negative as a Java int.
 */
export function bodyCrc(source: Buffer, at = 0, end: number = source.length): number {
  return crc32Of(source, at, end) & 0x7fff_ffff
}

function tableEntry(index: number): number {
  return table[index] as number
}
