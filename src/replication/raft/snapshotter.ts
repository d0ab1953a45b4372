import type { Clock } from '../../base/host.ts'
import { StepRunner } from '../../base/steps.ts'
import type { MessageStore } from '../../store/message-store.ts'
import { encodeTables, type TableContents } from '../replica-tables.ts'
import type { Engine } from './engine/engine.ts'
import { type EntryEnd, joinTables, type RaftEntry } from './log/entry.ts'
import type { RaftLog } from './log/raft-log.ts'
import { learnersOf, type Roster, votersOf } from './log/roster.ts'
import type { Snapshot } from './log/snapshot.ts'
import type { RaftTables } from './raft-tables.ts'
import { ticksOf } from './timing.ts'

/** Entry count and size that trigger a snapshot. Memory holds twice as much, and a start replays the entries. */
const ENTRIES_MAX = 20_000
const ENTRY_BYTES_MAX = 8 * 1024 * 1024

/** One entry between snapshots is allowed per this many table bytes, so that large tables are saved less often. */
const TABLE_BYTES_PER_ENTRY = 256

const SNAPSHOT_INTERVAL_TICKS = ticksOf(60_000)

interface SnapshotterParts {
  readonly clock: Clock
  readonly engine: Engine
  readonly log: RaftLog
  readonly store: MessageStore
  readonly tables: RaftTables
  readonly roster: () => Roster
  /** Runs the continuation of asynchronous work, unless the Raft node has ended. */
  readonly run: (step: () => void) => void
  readonly failed: (error: unknown) => void
}

/**
 * Syncs a snapshot's messages and their log checksums, which replace the CRCs of the compacted entries.
 * @throws the disk's error
 */
export async function syncForSnapshot(store: MessageStore, logEnd: number): Promise<void> {
  if (store.log.durableEnd < logEnd) await store.log.datasync()
  if (store.isOpen) await store.checksums.saveWithFolder()
  if (store.isOpen && !store.checksums.suspects.isEmpty) store.damage.save()
}

/** Takes snapshots of this member, so that its Raft log stays short. */
export class Snapshotter {
  readonly #parts: SnapshotterParts
  readonly #runner: StepRunner
  #bytesSinceSnapshot = 0
  #ticksSinceSnapshot = 0
  #isRequested = false
  #isTaking = false

  constructor(parts: SnapshotterParts) {
    this.#parts = parts
    this.#runner = new StepRunner(parts.clock)
    this.#isRequested = parts.roster() !== parts.log.snapshot.roster
    this.offer()
  }

  get isDue(): boolean {
    const { log, store } = this.#parts
    const { applied, snapshot } = log
    if (this.#isTaking || applied === 0) return false
    if (this.#isRequested) return true
    const { files } = store.log
    const isInNewFile = files.startOf(store.confirmedEnd) > snapshot.logEnd
    const entriesMax = Math.max(ENTRIES_MAX, snapshot.tables.length / TABLE_BYTES_PER_ENTRY)
    const isLong =
      applied - snapshot.index > entriesMax ||
      this.#bytesSinceSnapshot > ENTRY_BYTES_MAX + snapshot.tables.length
    return (
      applied > snapshot.index &&
      (isLong || isInNewFile || this.#ticksSinceSnapshot > SNAPSHOT_INTERVAL_TICKS)
    )
  }

  tick(): void {
    this.#ticksSinceSnapshot++
  }

  applied({ change, data }: RaftEntry): void {
    this.#bytesSinceSnapshot += data.length
    // A new member needs a snapshot whose roster includes it.
    if (change) this.requestSnapshot()
  }

  requestSnapshot(): void {
    this.#isRequested = true
  }

  /** Offers the present snapshot to the engine. */
  offer(): void {
    const { engine, log } = this.#parts
    const { index, roster, term } = log.snapshot
    if (index > 0) engine.offerSnapshot({ index, term }, votersOf(roster), learnersOf(roster))
  }

  /**
   * Takes a snapshot. The broker must have no unfinished work.
   * @param whenApplied calls back when the applied index matches the current tables. A leader's tables are ahead of
   * that index
   */
  takeSnapshot(whenApplied: (callback: () => void) => void): void {
    const { failed, run, log, roster, store, tables } = this.#parts
    const contents = tables.contents()
    this.#isTaking = true
    whenApplied(() => {
      const { index, logEnd, term } = log.endAt(log.applied) as EntryEnd
      const head = { index, term, logEnd, roster: roster() }
      this.#isRequested = false
      this.#bytesSinceSnapshot = 0
      this.#ticksSinceSnapshot = 0
      Promise.all([this.#prepare(head, contents), syncForSnapshot(store, logEnd)]).then(
        ([snapshot]) => run(() => this.#save(snapshot)),
        failed,
      )
    })
  }

  /** Called when the Raft node ends. A snapshot in progress writes nothing more. */
  stop(): void {
    this.#runner.stop()
  }

  async #prepare(head: Omit<Snapshot, 'tables'>, contents: TableContents): Promise<Snapshot> {
    const { clock, log } = this.#parts
    const encoded = await encodeTables(contents, clock)
    const snapshot = { ...head, tables: await this.#runner.run(joinTables(encoded)) }
    await this.#runner.run(log.prepare(snapshot))
    return snapshot
  }

  #save(snapshot: Snapshot): void {
    const { engine, log } = this.#parts
    this.#isTaking = false
    // the leader's snapshot may have arrived meanwhile
    if (snapshot.index <= log.snapshot.index) return
    const forgotten = log.beginWith(snapshot)
    this.offer()
    engine.compact(forgotten)
  }
}
