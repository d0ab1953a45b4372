import { errnoOf, MqError } from '../../../../base/errors.ts'
import type { Disk, File } from '../../../../base/host.ts'
import { runToEnd } from '../../../../base/steps.ts'
import { checksumOf } from '../../../../base/twin.ts'
import { addChecksums, BLOCK_ENTRIES, checksumsOfFile, type TimerRunInfo } from './run-sums.ts'
import {
  compareTimers,
  putTimerEntry,
  TIMER_ENTRY_BYTES,
  type TimerEntry,
  type TimerPosition,
  timerEntryAt,
} from './timer-entry.ts'

/** The folder with the timer index's run files. */
export interface RunFolder {
  readonly disk: Disk
  readonly dir: string
  /** Called before a read throws because a file is missing or does not match its checksums. */
  readonly onDamaged: (path: string) => void
}

/**
 * Sorted timers in an immutable file, of which one block is in memory. The file's layout:
 *
 *     entry 0 | entry 1 | ...    (`TIMER_ENTRY_BYTES` each)
 */
export class TimerRun {
  /** The name of the run's file. */
  readonly name: string
  readonly count: number
  readonly sums: readonly number[]
  readonly #folder: RunFolder
  readonly #path: string
  #file: File | undefined
  /** The entries that are in memory, starting at index `#blockFrom`. */
  #block: Buffer
  #blockFrom = 0
  /** Index of the next entry. */
  #next = 0
  #isDurable: boolean

  private constructor(
    place: RunFolder,
    { count, name, sums }: Pick<TimerRun, 'name' | 'count' | 'sums'>,
    block: Buffer,
    isDurable: boolean,
  ) {
    this.name = name
    this.count = count
    this.sums = sums
    this.#folder = place
    this.#path = `${place.dir}/${name}`
    this.#block = block
    this.#isDurable = isDurable
  }

  /** Creates a run of sorted entries. They stay in memory until they are saved. */
  static of(place: RunFolder, name: string, entries: readonly TimerEntry[]): TimerRun {
    const block = Buffer.allocUnsafe(entries.length * TIMER_ENTRY_BYTES)
    for (let index = 0; index < entries.length; index++)
      putTimerEntry(block, index * TIMER_ENTRY_BYTES, entries[index] as TimerEntry)
    const sums: number[] = []
    addChecksums(sums, block, 0)
    return new TimerRun(place, { name, count: entries.length, sums }, block, false)
  }

  /** Opens a run on disk. Each block is checked when it is read. */
  static open(place: RunFolder, { count, name, sums }: TimerRunInfo): TimerRun {
    const known = sums ?? runToEnd(checksumsOfFile(place.disk, `${place.dir}/${name}`))
    return new TimerRun(place, { name, count, sums: known }, Buffer.alloc(0), true)
  }

  /** Whether the run's file is missing or has the wrong size. */
  get isLost(): boolean {
    return (
      this.#isDurable && this.#folder.disk.statSync(this.#path)?.sizeBytes !== this.count * TIMER_ENTRY_BYTES
    )
  }

  /**
   * Returns an independent reader of the same entries, which survives this run's deletion. It must be closed.
   * @throws the disk's error
   */
  copy(): TimerRun {
    const { isDurable } = this
    const copy = new TimerRun(this.#folder, this, this.#block, isDurable)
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
    // Drop the cached block, which may be before the new position. An unsaved run has no other copy, so it keeps it.
    if (this.#isDurable) this.#drop()
  }

  /**
   * Loads the next entries.
   * @throws the disk's error
   */
  async load(): Promise<void> {
    const from = this.#next - (this.#next % BLOCK_ENTRIES)
    const block = this.#bufferFor(from)
    const bytes = await this.#open('read')
      .read(block, from * TIMER_ENTRY_BYTES)
      .catch(zeroBytesIfUnreadable)
    this.#setVerifiedBlock(block.subarray(0, bytes), from)
  }

  /**
   * Writes the entries from memory to the file and syncs it.
   * @throws the disk's error
   */
  async save(): Promise<void> {
    if (this.#isDurable) return
    const file = this.#open('create')
    try {
      // Truncate first, because after a failed sync ext4 would silently drop writes to the same pages.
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
    if (!this.#isDurable) return lowestLogOffsetIn(this.#block.subarray(this.#next * TIMER_ENTRY_BYTES))
    // Read from a copy, because this run may be closed meanwhile.
    const copy = this.copy()
    let lowest = Number.POSITIVE_INFINITY
    try {
      for (; copy.#next < count; copy.#next = copy.#blockFrom + BLOCK_ENTRIES) {
        await copy.load()
        lowest = Math.min(
          lowest,
          lowestLogOffsetIn(copy.#block.subarray((copy.#next - copy.#blockFrom) * TIMER_ENTRY_BYTES)),
        )
        await pause()
      }
      return lowest
    } finally {
      copy.close()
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
    if (!this.#file && this.isLost) this.#throwDamaged()
    this.#file ??= this.#folder.disk.openSync(this.#path, mode)
    return this.#file
  }

  #entrySync(index: number): TimerEntry {
    const at = (index - this.#blockFrom) * TIMER_ENTRY_BYTES
    if (at >= 0 && at < this.#block.length) return timerEntryAt(this.#block, at)
    const from = index - (index % BLOCK_ENTRIES)
    const block = this.#bufferFor(from)
    let bytes: number
    try {
      bytes = this.#open('read').readSync(block, from * TIMER_ENTRY_BYTES)
    } catch (error) {
      bytes = zeroBytesIfUnreadable(error)
    }
    this.#setVerifiedBlock(block.subarray(0, bytes), from)
    return timerEntryAt(block, (index - from) * TIMER_ENTRY_BYTES)
  }

  #bufferFor(from: number): Buffer {
    return Buffer.allocUnsafe(Math.min(BLOCK_ENTRIES, this.count - from) * TIMER_ENTRY_BYTES)
  }

  #setVerifiedBlock(block: Buffer, from: number): void {
    if (checksumOf(block) !== this.sums[from / BLOCK_ENTRIES]) this.#throwDamaged()
    this.#blockFrom = from
    this.#block = block
  }

  #throwDamaged(): never {
    this.#folder.onDamaged(this.#path)
    throw new MqError('storeUnreadable', `${this.#path} is missing or does not match its checksums`)
  }
}

/** Turns an I/O error (EIO) into a read of 0 bytes, and rethrows other errors. */
function zeroBytesIfUnreadable(error: unknown): number {
  if (errnoOf(error) === 'EIO') return 0
  throw error
}

/** Returns the lowest log offset of these entries. */
function lowestLogOffsetIn(entries: Buffer): number {
  let lowest = Number.POSITIVE_INFINITY
  for (let at = 0; at < entries.length; at += TIMER_ENTRY_BYTES)
    lowest = Math.min(lowest, timerEntryAt(entries, at).physicalOffset)
  return lowest
}
