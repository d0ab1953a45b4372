import { nativeChecksums } from '../../base/host/real/native-checksums.ts'
import { ByteView } from '../bytes/byte-view.ts'
import { fillCrcTable } from '../bytes/crc32.ts'

const CASTAGNOLI = 0x82f63b78

/** Up to this many bytes, the loop is faster than a call of native code. */
const LOOP_BYTES_MAX = 512

/** Bytes per iteration of the loop. */
const STEP_BYTES = 16

/** Slicing-by-16 table. `crc32Of` has its own copy of the loop, because V8 is faster with a constant table. */
const table = new Int32Array(STEP_BYTES * 256)

const sourceView = new ByteView()

/** The CRC function for long input. It is chosen when the first long batch arrives. */
let longCrcFunction: ((bytes: Buffer) => number) | undefined

/** CRC-32C, the checksum of Kafka's batches, of the bytes in `[at, end)`, as an unsigned 32-bit integer. */
export function crc32c(source: Buffer, at = 0, end: number = source.length): number {
  if (end - at <= LOOP_BYTES_MAX) return crcByTable(source, at, end)
  longCrcFunction ??= nativeChecksums()?.crc32c ?? ((bytes) => crcByTable(bytes, 0, bytes.length))
  return longCrcFunction(source.subarray(at, end))
}

function crcByTable(source: Buffer, at: number, end: number): number {
  if (table[1] === 0) fillCrcTable(table, CASTAGNOLI)
  const view = sourceView.of(source)
  let crc = -1
  let index = at
  for (const last = end - STEP_BYTES; index <= last; index += STEP_BYTES) {
    // XOR the first word last: only it depends on the previous CRC, so the CPU can compute the other three in parallel.
    crc =
      crcOfWord(view.getInt32(index + 12, true), 0) ^
      crcOfWord(view.getInt32(index + 8, true), 0x400) ^
      crcOfWord(view.getInt32(index + 4, true), 0x800) ^
      crcOfWord(crc ^ view.getInt32(index, true), 0xc00)
  }
  for (; index < end; index++) crc = (crc >>> 8) ^ (table[(crc ^ view.getUint8(index)) & 0xff] as number)
  return ~crc >>> 0
}

function crcOfWord(word: number, row: number): number {
  return (
    (table[row + 0x300 + (word & 0xff)] as number) ^
    (table[row + 0x200 + ((word >>> 8) & 0xff)] as number) ^
    (table[row + 0x100 + ((word >>> 16) & 0xff)] as number) ^
    (table[row + (word >>> 24)] as number)
  )
}
