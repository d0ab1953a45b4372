import { MqError } from '../../../../base/errors.ts'
import type { Disk } from '../../../../base/host.ts'
import { lowestOf, pushAll } from '../../../../base/lists.ts'
import type { TimerRunInfo } from './run-sums.ts'
import {
  compareTimers,
  dueTimeShiftOf,
  positionAfter,
  TIMER_BEGIN,
  type TimerEntry,
  type TimerPosition,
} from './timer-entry.ts'
import { TimerHeap } from './timer-heap.ts'
import { mergeRuns } from './timer-merge.ts'
import { type RunFolder, TimerRun } from './timer-run.ts'

/** Number of runs with a similar size that are merged into one. */
const MERGE_COUNT = 8

/**
 * Timers sorted by due time. New ones are in a heap in memory, the others in sorted runs on disk,
 * of which one block each is in memory. A million timers therefore need only the memory of the heap
 * and a few dozen blocks, and a start reads only the next blocks
 * (docs/decisions/0011-timers-in-sorted-runs.md).
 */
export class TimerIndex {
  /** Called when a read finds a damaged file. The index must then be rebuilt. */
  onDamaged: (path: string) => void = () => undefined
  readonly #folder: RunFolder
  readonly #disk: Disk
  readonly #dir: string
  #heap = new TimerHeap()
  #runs: TimerRun[] = []
  /** Run files that the index has replaced. They are deleted once no snapshot lists them. */
  #unused: TimerRun[] = []
  /** Position after the last timer that was taken. */
  #position: TimerPosition = TIMER_BEGIN
  #nextNumber = 0
  #isMerging = false
  /** Whether files were created since the folder was synced. */
  #isFolderUnsynced = false

  constructor(disk: Disk, dir: string) {
    this.#disk = disk
    this.#dir = dir
    this.#folder = { disk, dir, onDamaged: (path) => this.onDamaged(path) }
  }

  /** Number of entries that are only in memory. */
  get heapSize(): number {
    return this.#heap.size
  }

  get runCount(): number {
    return this.#runs.length
  }

  /** All timers before this position have been taken. */
  get position(): TimerPosition {
    return this.#position
  }

  /**
   * Opens the runs of a snapshot, beginning at a position. They replace all present timers.
   * @returns false if a file is not as listed; the index is empty then
   */
  open(runs: readonly TimerRunInfo[], position: TimerPosition): boolean {
    this.close()
    this.#heap = new TimerHeap()
    this.#unused = []
    this.#position = position
    this.#runs = runs.map((run) => TimerRun.open(this.#folder, run))
    if (this.#runs.some((run) => run.isLost) || !this.#seek(position)) {
      this.open([], TIMER_BEGIN)
      return false
    }
    // Continue the numbering after all existing files, even unlisted ones, so that names are never reused.
    const names = new Set(this.#runs.map(({ name }) => name))
    for (const name of this.#disk.listSync(this.#dir)) {
      const number = runNumberOf(name)
      if (number === undefined) continue
      this.#nextNumber = Math.max(this.#nextNumber, number + 1)
      if (!names.has(name)) this.#disk.unlinkSync(`${this.#dir}/${name}`)
    }
    return true
  }

  /** @returns false if a run is damaged */
  #seek(position: TimerPosition): boolean {
    try {
      for (const run of this.#runs) run.seek(position)
      return true
    } catch (error) {
      if (error instanceof MqError) return false
      throw error
    }
  }

  /** Calls `onDamaged` if a file is gone, as after the scrubber has found it damaged. */
  checkFiles(): void {
    const lost = this.#runs.find((run) => run.isLost)
    if (lost) this.onDamaged(`${this.#dir}/${lost.name}`)
  }

  /** Adds a timer. If it is due before the last one that was taken, it becomes the next one. */
  add(entry: TimerEntry): void {
    const isLate = compareTimers(entry, this.#position) < 0
    // A timer that is already overdue is indexed at the current position, after the timers with the same due time.
    this.#heap.add(isLate ? { ...entry, dueMs: this.#position.dueMs } : entry)
  }

  /** Next due timer; undefined if there is none, or if `isLoaded` is false. */
  get first(): TimerEntry | undefined {
    return this.isLoaded ? this.#sourceOfNextTimer()?.first : undefined
  }

  /** Whether the next timer is known. Otherwise call `load`. */
  get isLoaded(): boolean {
    return this.#runs.every((run) => run.isLoaded)
  }

  /**
   * Loads the missing blocks.
   * @throws the disk's error
   */
  async load(): Promise<void> {
    for (const run of this.#runs) if (!run.isLoaded) await run.load()
  }

  /**
   * Returns the present timers in their order, and leaves them in the index.
   * @throws the disk's error
   */
  async *upcoming(): AsyncGenerator<TimerEntry> {
    const copy = new TimerIndex(this.#disk, this.#dir)
    try {
      copy.#heap = this.#heap.copy()
      for (const run of this.#runs) copy.#runs.push(run.copy())
      for (;;) {
        await copy.load()
        const { first } = copy
        if (!first) return
        // Skip duplicates, because a timer may be in two runs.
        if (!isBefore(first, copy.#position)) yield first
        copy.removeFirst()
      }
    } finally {
      copy.close()
    }
  }

  /** Removes the first timer. */
  removeFirst(): void {
    const source = this.#sourceOfNextTimer()
    const entry = source?.first
    if (!entry) return
    source.shift()
    this.#position = positionAfter(entry)
    // Skip duplicates: a timer that was in flight during a snapshot may be in two runs.
    for (const run of this.#runs) while (isBefore(run.first, this.#position)) run.shift()
  }

  /** Moves the in-memory entries into a new run, together with `others`, which were taken but are not delivered yet. */
  freeze(others: readonly TimerEntry[]): void {
    const entries = this.#heap.takeAll().concat(others).sort(compareTimers)
    if (entries.length === 0) return
    const run = TimerRun.of(this.#folder, runNameOf(this.#nextNumber++), entries)
    run.seek(this.#position)
    this.#runs.push(run)
  }

  /**
   * Writes the runs that are still only in memory, and syncs them to disk.
   * @param done all timers before this position are done
   * @returns the runs that the snapshot must list
   * @throws the disk's error
   */
  async save(done: TimerPosition): Promise<TimerRunInfo[]> {
    const runs = [...this.#runs]
    this.#isFolderUnsynced ||= runs.some((run) => !run.isDurable)
    for (const run of runs) await run.save()
    if (this.#isFolderUnsynced) this.#disk.syncDirSync(this.#dir)
    this.#isFolderUnsynced = false
    // Keep fully read runs while timers are in flight, because they may contain those timers.
    const needed = runs.filter((run) => !run.isDone || compareTimers(done, this.#position) < 0)
    return needed.map(({ name, count, sums }) => ({ name, count, sums }))
  }

  /**
   * Called when a snapshot with these runs is synced. Deletes all other files.
   * @throws the disk's error if some cannot be deleted; they are deleted the next time
   */
  release(named: readonly TimerRunInfo[]): void {
    const names = new Set(named.map(({ name }) => name))
    const done = this.#runs.filter((run) => run.isDone && !names.has(run.name))
    this.#runs = this.#runs.filter((run) => !done.includes(run))
    const failures: unknown[] = []
    this.#unused = [...this.#unused, ...done].filter((run) => {
      try {
        this.#delete(run)
        return false
      } catch (error) {
        failures.push(error)
        return true
      }
    })
    if (failures.length > 0) throw failures[0]
  }

  #delete(run: TimerRun): void {
    run.close()
    const path = `${this.#dir}/${run.name}`
    if (run.isDurable && this.#disk.statSync(path)) this.#disk.unlinkSync(path)
  }

  /**
   * Merges many small runs into one, if there are enough.
   * @returns whether runs were merged
   * @throws the disk's error
   */
  async merge(pause: () => Promise<void>): Promise<boolean> {
    const runs = this.#mergeable()
    if (!runs || this.#isMerging) return false
    this.#isMerging = true
    try {
      const to = runNameOf(this.#nextNumber++)
      const merged = await mergeRuns({
        place: this.#folder,
        runs,
        from: this.#position,
        to,
        pause,
      })
      merged.seek(this.#position)
      // Retire only the runs that are still listed: one that was read to its end meanwhile may be gone already.
      pushAll(
        this.#unused,
        this.#runs.filter((run) => runs.includes(run)),
      )
      this.#runs = [...this.#runs.filter((run) => !runs.includes(run)), merged]
      return true
    } finally {
      this.#isMerging = false
    }
  }

  /**
   * Called when the wall clock has jumped. Shifts the due times of timers with a delay, and rewrites all runs. Until
   * this is done, no timer may be added or taken, and the index must not be saved.
   * @throws the disk's error; nothing has changed then
   */
  async clockSet(byMs: number, pause: () => Promise<void>): Promise<void> {
    const stay = (entry: TimerEntry): TimerEntry | undefined =>
      dueTimeShiftOf(entry, byMs) === 0 ? entry : undefined
    const move = (entry: TimerEntry): TimerEntry | undefined => {
      const movedMs = dueTimeShiftOf(entry, byMs)
      return movedMs === 0 ? undefined : { ...entry, dueMs: entry.dueMs + movedMs }
    }
    await this.#replaceRuns(byMs === 0 ? [stay] : [stay, move], pause)
    // Reset the position, because a shifted timer may be due before the last one that was taken.
    this.#position = TIMER_BEGIN
  }

  /**
   * Replaces all runs: writes one new run for each `pick` function (see `mergeRuns`).
   * @throws the disk's error; nothing has changed then
   */
  async #replaceRuns(
    picks: readonly ((entry: TimerEntry) => TimerEntry | undefined)[],
    pause: () => Promise<void>,
  ): Promise<void> {
    this.freeze([])
    const runs = this.#runs
    if (runs.length === 0) return
    for (const run of runs) await run.save()
    const parts = { place: this.#folder, runs, from: this.#position, pause }
    const set: TimerRun[] = []
    try {
      for (const pick of picks)
        set.push(await mergeRuns({ ...parts, to: runNameOf(this.#nextNumber++), pick }))
    } catch (error) {
      // Delete the partial output, because the operation is retried, perhaps on a full disk.
      for (const run of set) this.#delete(run)
      throw error
    }
    pushAll(this.#unused, runs)
    this.#runs = set
  }

  /**
   * Returns the lowest log offset of all timers; infinity if there are none.
   * @throws the disk's error
   */
  async firstRecordAt(pause: () => Promise<void>): Promise<number> {
    const inMemory = this.#heap.firstRecordAt
    const inRuns = await Promise.all(this.#runs.map((run) => run.firstRecordAt(pause)))
    return lowestOf(inRuns, inMemory)
  }

  /**
   * Removes the timers that match `isWanted`. Meanwhile no timer may be added or taken, and the index not saved.
   * @returns the removed timers, at most `countMax`
   * @throws the disk's error; nothing has changed then
   */
  async takeWhere(
    isWanted: (entry: TimerEntry) => boolean,
    countMax: number,
    pause: () => Promise<void>,
  ): Promise<readonly TimerEntry[]> {
    const taken: TimerEntry[] = []
    const pick = (entry: TimerEntry): TimerEntry | undefined => {
      if (taken.length >= countMax || !isWanted(entry)) return entry
      taken.push(entry)
      return undefined
    }
    await this.#replaceRuns([pick], pause)
    return taken
  }

  close(): void {
    for (const run of [...this.#runs, ...this.#unused]) run.close()
  }

  #sourceOfNextTimer(): TimerHeap | TimerRun | undefined {
    let source: TimerHeap | TimerRun | undefined = this.#heap
    let first = this.#heap.first
    for (const run of this.#runs) {
      const entry = run.first
      if (!entry || (first && compareTimers(first, entry) <= 0)) continue
      source = run
      first = entry
    }
    return source
  }

  /** Returns the smallest runs of a similar size if there are enough of them. */
  #mergeable(): TimerRun[] | undefined {
    const bySize = new Map<number, TimerRun[]>()
    for (const run of this.#runs) {
      if (!run.isDurable || run.isDone) continue
      const size = Math.floor(Math.log2(Math.max(run.count, 1024)) / Math.log2(MERGE_COUNT))
      bySize.set(size, [...(bySize.get(size) ?? []), run])
    }
    const sizes = [...bySize.keys()].sort((one, other) => one - other)
    return sizes.map((size) => bySize.get(size)).find((runs) => runs && runs.length >= MERGE_COUNT)
  }
}

function isBefore(entry: TimerEntry | undefined, position: TimerPosition): boolean {
  return entry !== undefined && compareTimers(entry, position) < 0
}

const RUN_NAME_PATTERN = /^run-(\d{10})$/

function runNameOf(number: number): string {
  return `run-${String(number).padStart(10, '0')}`
}

function runNumberOf(name: string): number | undefined {
  const [, digits] = RUN_NAME_PATTERN.exec(name) ?? []
  return digits === undefined ? undefined : Number(digits)
}
