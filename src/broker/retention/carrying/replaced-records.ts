import { MqError } from '../../../base/errors.ts'
import { hashOf, KeyTable } from '../compaction/key-table.ts'

/** Visits a record with a key. @returns false to end the scan */
export type KeyVisitor = (key: Buffer, index: number, bytes: number) => boolean

/** Finds the records that a later record with the same key replaces. It needs one bit per record and a `KeyTable`. */
export class ReplacedRecords {
  /** Total size of the replaced records. */
  bytes = 0
  readonly #count: number
  readonly #bits: Uint8Array

  /** @param count the number of records, which are numbered from 0 */
  constructor(count: number) {
    this.#count = count
    this.#bits = new Uint8Array(Math.ceil(count / 8))
  }

  has(index: number): boolean {
    return ((this.#bits[index >>> 3] as number) & (1 << (index & 7))) !== 0
  }

  /**
   * Marks the replaced records. If the keys do not fit in memory, it scans once for each range of key hashes.
   * @param scan visits all records in their order, and gives each the same number every time
   */
  async find(scan: (visit: KeyVisitor) => Promise<void>, memoryBytes: number, seed: number): Promise<void> {
    const table = new KeyTable(this.#count, memoryBytes)
    let width = 2 ** 32
    for (let from = 0; from < 2 ** 32; ) {
      let isFull = false
      table.clear()
      await scan((key, index, bytes) => {
        const hash = hashOf(key, seed)
        if (hash < from || hash >= from + width) return true
        const result = table.setLatest(key, hash, index, bytes)
        if (result === 'replaced') this.#mark(table.replacedIndex, table.replacedBytes)
        isFull = result === 'full'
        return !isFull
      })
      if (!isFull) from += width
      else if (width > 1) width /= 2
      else throw new MqError('internal', 'too many keys have the same hash')
    }
  }

  #mark(index: number, bytes: number): void {
    if (this.has(index)) return
    this.#bits[index >>> 3] = (this.#bits[index >>> 3] as number) | (1 << (index & 7))
    this.bytes += bytes
  }
}
