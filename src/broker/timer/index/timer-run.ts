import type { Disk, File } from '../../../base/host.ts'
import {
  compareTimers,
  putTimerEntry,
  TIMER_ENTRY_BYTES,
  type TimerEntry,
  type TimerPosition,
  timerEntryAt,
} from './timer-entry.ts'

/** Number of entries in memory for a run on disk. */
const BLOCK_ENTRIES = 2048

/**
 * Sorted timers in a file that never changes. Some of them are in memory:
 *
 *     entry 0 | entry 1 | ...    (`TIMER_ENTRY_BYTES` each)
 */
export class TimerRun {
  /** Name of its file. */
  readonly name: string
  readonly count: number
  readonly #disk: Disk
  readonly #path: string
  #file: File | undefined
  /** Entries from `#blockFrom` on. */
  #block: Buffer
  #blockFrom = 0
  /** Index of the next entry. */
  #next = 0
  #isDurable: boolean

  private constructor(parts: {
    disk: Disk
    dir: string
    name: string
    count: number
    block: Buffer
    isDurable: boolean
  }) {
    this.name = parts.name
    this.count = parts.count
    this.#disk = parts.disk
    this.#path = `${parts.dir}/${parts.name}`
    this.#block = parts.block
    this.#isDurable = parts.isDurable
  }

  /** Creates a run of sorted entries. They stay in memory until they are saved. */
  static of(disk: Disk, dir: string, name: string, entries: readonly TimerEntry[]): TimerRun {
    const block = Buffer.allocUnsafe(entries.length * TIMER_ENTRY_BYTES)
    for (const [index, entry] of entries.entries()) putTimerEntry(block, index * TIMER_ENTRY_BYTES, entry)
    return new TimerRun({ disk, dir, name, count: entries.length, block, isDurable: false })
  }

  /**
   * Opens a run on disk.
   * @returns undefined if its file is missing or has a wrong size
   */
  static open(disk: Disk, dir: string, name: string, count: number): TimerRun | undefined {
    const sizeBytes = disk.statSync(`${dir}/${name}`)?.sizeBytes
    if (sizeBytes !== count * TIMER_ENTRY_BYTES) return undefined
    return new TimerRun({ disk, dir, name, count, block: Buffer.alloc(0), isDurable: true })
  }

  /**
   * A run that reads the same entries by itself, also if this one is deleted. It must be closed.
   * @throws the disk's error
   */
  copy(dir: string): TimerRun {
    const { name, count, isDurable } = this
    const copy = new TimerRun({ disk: this.#disk, dir, name, count, block: this.#block, isDurable })
    copy.#blockFrom = this.#blockFrom
    copy.#next = this.#next
    if (isDurable && !this.isDone) copy.#open('read')
    return copy
  }

  get isDurable(): boolean {
    return this.#isDurable
  }

  get isDone(): boolean {
    return this.#next >= this.count
  }

  /** Whether the next entry is in memory. Otherwise call `load`. */
  get isLoaded(): boolean {
    return this.isDone || (this.#next - this.#blockFrom) * TIMER_ENTRY_BYTES < this.#block.length
  }

  /** Next entry; undefined at the end, or if it is not loaded. */
  get first(): TimerEntry | undefined {
    if (this.isDone || !this.isLoaded) return undefined
    return timerEntryAt(this.#block, (this.#next - this.#blockFrom) * TIMER_ENTRY_BYTES)
  }

  shift(): void {
    this.#next++
  }

  /** Skips the entries before a position. */
  seek(position: TimerPosition): void {
    let [low, high] = [this.#next, this.count]
    while (low < high) {
      const middle = (low + high) >>> 1
      if (compareTimers(this.#entrySync(middle), position) < 0) low = middle + 1
      else high = middle
    }
    this.#next = low
    // before the run is saved, memory holds all entries; afterwards the block may be before the
    // position
    if (this.#isDurable) this.#drop()
  }

  /**
   * Loads the next entries.
   * @throws the disk's error
   */
  async load(): Promise<void> {
    const from = this.#next
    const block = Buffer.allocUnsafe(Math.min(BLOCK_ENTRIES, this.count - from) * TIMER_ENTRY_BYTES)
    const bytes = await this.#open('read').read(block, from * TIMER_ENTRY_BYTES)
    this.#blockFrom = from
    this.#block = block.subarray(0, bytes - (bytes % TIMER_ENTRY_BYTES))
    if (this.#block.length === 0) throw new Error(`${this.#path} ends before entry ${from}`)
  }

  /**
   * Writes the entries from memory to the file and syncs it.
   * @throws the disk's error
   */
  async save(): Promise<void> {
    if (this.#isDurable) return
    const file = this.#open('create')
    try {
      // after a failed sync, ext4 does not write the old pages again unless the file is truncated
      file.truncateSync(0)
      for (let at = 0; at < this.#block.length; ) at += await file.write([this.#block.subarray(at)], at)
      await file.datasync()
    } catch (error) {
      this.close()
      throw error
    }
    this.#isDurable = true
    if (this.count > BLOCK_ENTRIES) this.#drop()
  }

  /**
   * Returns the lowest log offset of the entries from the next one on; infinity if there are none.
   * @param pause called regularly, so that other work is not blocked
   * @throws the disk's error
   */
  async firstRecordAt(pause: () => Promise<void>): Promise<number> {
    const { count, isDone } = this
    if (isDone) return Number.POSITIVE_INFINITY
    if (!this.#isDurable) return lowestIn(this.#block.subarray(this.#next * TIMER_ENTRY_BYTES))
    // the run may be closed meanwhile
    const file = this.#disk.openSync(this.#path, 'read')
    const block = Buffer.allocUnsafe(BLOCK_ENTRIES * TIMER_ENTRY_BYTES)
    let lowest = Number.POSITIVE_INFINITY
    try {
      for (let at = this.#next; at < count; at += BLOCK_ENTRIES) {
        const bytes = await file.read(block, at * TIMER_ENTRY_BYTES)
        lowest = Math.min(lowest, lowestIn(block.subarray(0, bytes - (bytes % TIMER_ENTRY_BYTES))))
        await pause()
      }
      return lowest
    } finally {
      file.closeSync()
    }
  }

  close(): void {
    this.#file?.closeSync()
    this.#file = undefined
  }

  #drop(): void {
    this.#block = Buffer.alloc(0)
    this.#blockFrom = this.#next
  }

  #open(mode: 'read' | 'create'): File {
    this.#file ??= this.#disk.openSync(this.#path, mode)
    return this.#file
  }

  #entrySync(index: number): TimerEntry {
    const at = (index - this.#blockFrom) * TIMER_ENTRY_BYTES
    if (at >= 0 && at < this.#block.length) return timerEntryAt(this.#block, at)
    const bytes = Buffer.allocUnsafe(TIMER_ENTRY_BYTES)
    this.#open('read').readSync(bytes, index * TIMER_ENTRY_BYTES)
    return timerEntryAt(bytes, 0)
  }
}

/** Returns the lowest log offset of these entries. */
function lowestIn(entries: Buffer): number {
  let lowest = Number.POSITIVE_INFINITY
  for (let at = 0; at < entries.length; at += TIMER_ENTRY_BYTES)
    lowest = Math.min(lowest, timerEntryAt(entries, at).physicalOffset)
  return lowest
}
