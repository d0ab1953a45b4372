import { MqError } from '../../../base/errors.ts'
import type { Host } from '../../../base/host.ts'
import type { StepRunner, Steps } from '../../../base/steps.ts'
import { crc32OfAll } from '../../../protocol/bytes/crc32.ts'
import type { LogFollower } from '../../../store/copy/log-follower.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import type { EngineEntry } from '../engine/engine.ts'
import { crcOf, type EntryEnd, laterOf, type RaftEntry, withRange } from './entry.ts'
import { Journal } from './journal.ts'
import { cutRecord, entryRecord, type Journaled, type NodeState, stateRecord } from './journal-format.ts'
import type { RaftFolder } from './raft-folder.ts'
import { isLearner } from './roster.ts'
import { SealWriter } from './seal.ts'
import type { Snapshot } from './snapshot.ts'

/** A part of the leader's commit log. */
export interface LogBytes {
  readonly from: number
  readonly bytes: Buffer
}

export interface RaftLogParts {
  readonly host: Host
  readonly folder: RaftFolder
  readonly store: MessageStore
  readonly follower: LogFollower
  /** Whether entries are confirmed before they are synced. */
  readonly isLazy: boolean
  /** Changes when the page cache may have been lost. */
  readonly bootId: string
}

/**
 * The Raft log of a member: entries in memory and in the journal, and their ranges in the commit log. The
 * commit log ends where the last entry does, unless confirmed messages or the leader's next ones follow.
 * Methods throw the disk's error, and MqError storeUnreadable if the commit log is not that of the group.
 */
export class RaftLog {
  state: NodeState
  /** The snapshot with which the journal begins. */
  snapshot: Snapshot
  /** The last entry that the broker has got. */
  applied: number
  readonly #parts: RaftLogParts
  readonly #journal: Journal
  readonly #seal: SealWriter
  /** The entry before `#entries`. Memory has some entries before the snapshot, for members that are behind. */
  #base: EntryEnd
  #entries: RaftEntry[] = []
  #durable = 0
  /** The last entry that changes the members. */
  #changeIndex = 0
  /** The last entry that the sync under way makes durable. */
  #syncingIndex = 0
  /** Whether the commit log has bytes of the leader that are not written yet. */
  #hasReceived = false

  /** Continues with the entries whose ranges the commit log has, and makes them durable. */
  constructor(parts: RaftLogParts, journaled: Journaled) {
    const { bootId, folder, host, isLazy, store } = parts
    const { snapshot, state } = journaled
    this.#parts = parts
    this.#journal = new Journal(host.disk, folder)
    this.#seal = new SealWriter(host, folder.sealPath)
    this.snapshot = snapshot
    this.#base = snapshot
    this.applied = journaled.applied
    for (const each of journaled.entries) {
      const entry = withRange(each, this.last.logEnd)
      if (entry.logEnd > store.confirmedEnd && !this.hasRange(entry)) break
      this.#push(entry)
    }
    const hasRebooted = state.unsyncedBoot !== undefined && state.unsyncedBoot !== bootId
    const isInDoubt = state.isInDoubt || hasRebooted || this.last.index < journaled.durable
    this.state = { ...state, isInDoubt, unsyncedBoot: isLazy ? bootId : undefined }
    this.#durable = this.last.index
  }

  /** Writes the next journal ahead, so that `open` is quick however large it is. */
  prepareOpen(runner: StepRunner): Promise<void> {
    return this.prepareSynced(runner, this.snapshot, this.#entries)
  }

  /** Like `prepare`, for `open` and `replaceBy`, which wait for the disk. */
  async prepareSynced(
    runner: StepRunner,
    snapshot: Snapshot,
    entries: readonly RaftEntry[] = [],
  ): Promise<void> {
    await runner.run(this.#journal.prepare(snapshot, entries))
    await this.#journal.syncPrepared()
  }

  /** Must be called once before all changes. */
  open(): void {
    const { follower, store } = this.#parts
    const end = Math.max(this.last.logEnd, store.confirmedEnd)
    // the doubt comes first: the next start finds no trace of what is removed now
    this.#journal.begin(this.state, this.snapshot, this.#entries)
    this.#journal.mark(this.applied, this.applied)
    this.#journal.syncNow()
    follower.adopt(end)
    this.#seal.open()
    this.#writeSeal()
  }

  /** Lets the seal follow the applied entries, also when no sync follows them. */
  tick(): void {
    if (this.#durableApplied > this.#seal.applied) this.#writeSeal()
    this.#seal.tick()
  }

  /** The last applied entry. */
  get committed(): EntryEnd {
    const { index, logEnd, term } = this.endAt(this.applied) ?? this.#base
    return { index, term, logEnd }
  }

  get last(): EntryEnd {
    return this.#entries.at(-1) ?? this.#base
  }

  /** Whether some entries or messages are not synced, and no sync has begun for them. */
  get isDirty(): boolean {
    return this.#journal.isDirty
  }

  /** Whether a member joins, or the snapshot does not have the last change of the members yet. */
  get isRosterChanging(): boolean {
    const { index, roster } = this.snapshot
    return this.#changeIndex > index || roster.seats.some(isLearner)
  }

  entryAt(index: number): RaftEntry | undefined {
    return this.#entries[index - this.#base.index - 1]
  }

  /** Also knows the entry before the first one. */
  endAt(index: number): EntryEnd | undefined {
    return index === this.#base.index ? this.#base : this.entryAt(index)
  }

  entriesAfter(index: number): RaftEntry[] {
    return this.#entries.slice(index - this.#base.index)
  }

  /** Whether the commit log has the bytes of an entry, unchanged. */
  hasRange(entry: RaftEntry): boolean {
    const { logEnd, logFrom } = entry
    if (logEnd === logFrom) return true
    const parts = this.#parts.follower.read(logFrom, logEnd)
    const bytes = parts.reduce((sum, part) => sum + part.length, 0)
    return bytes === logEnd - logFrom && crc32OfAll(parts) === crcOf(entry)
  }

  /**
   * Adds entries, in place of those with the same or a higher index.
   * @param received their bytes; undefined if they are this leader's own
   */
  append(entries: readonly EngineEntry[], received: LogBytes | undefined): void {
    const first = entries[0]?.index ?? Number.POSITIVE_INFINITY
    if (first <= this.last.index) this.cutAfter(first - 1)
    for (const each of entries) {
      const entry = withRange(each, this.last.logEnd)
      if (received && entry.logEnd > entry.logFrom) this.#appendRange(entry, received)
      this.#push(entry)
      this.#journal.add(entryRecord(entry))
    }
  }

  /** Durably removes the entries after this one, and their messages. */
  cutAfter(index: number): void {
    const { store } = this.#parts
    this.#entries.length = index - this.#base.index
    this.#durable = Math.min(this.#durable, index)
    this.#changeIndex = Math.min(this.#changeIndex, index)
    this.#syncingIndex = Math.min(this.#syncingIndex, index)
    // otherwise, a start would take the missing messages for damage
    this.#journal.add(cutRecord(index))
    this.#journal.syncNow()
    store.log.cutAt(Math.max(this.last.logEnd, store.confirmedEnd))
  }

  /** Durably changes the state. */
  change(changes: Partial<NodeState>): void {
    this.state = { ...this.state, ...changes }
    this.#journal.add(stateRecord(this.state))
    this.#journal.syncNow()
    this.#mark()
    this.#journal.write()
    this.#writeSeal()
  }

  /**
   * Durably notes the applied entries. After a change of the members, a start would otherwise return to the voters
   * before it, whose majority may need the leader that has failed.
   */
  noteApplied(): void {
    this.#mark()
    this.#journal.syncNow()
  }

  /** Writes a snapshot ahead, so that `beginWith` is quick however large it is. */
  prepare(snapshot: Snapshot): Steps {
    return this.#journal.prepare(snapshot)
  }

  /**
   * Begins the journal with a newer snapshot of this log, whose messages must be durable.
   * @returns the last entry that memory has forgotten
   */
  beginWith(snapshot: Snapshot): number {
    const base = this.endAt(this.snapshot.index) as EntryEnd
    this.#entries = this.entriesAfter(base.index)
    this.#base = base
    this.snapshot = snapshot
    this.#journal.begin(this.state, snapshot, this.entriesAfter(snapshot.index))
    return base.index
  }

  /** Replaces the whole log by the leader's snapshot, whose messages must be durable. */
  replaceBy(snapshot: Snapshot): void {
    this.#entries = []
    this.#base = snapshot
    this.snapshot = snapshot
    this.applied = snapshot.index
    this.#journal.begin(this.state, snapshot, [])
    this.#journal.syncNow()
    this.#durable = snapshot.index
    this.#changeIndex = 0
    this.#writeSeal()
  }

  /** Passes new entries and the messages of the leader to the kernel. */
  write(): void {
    const { log } = this.#parts.store
    if (this.#hasReceived) log.writeSync()
    this.#hasReceived = false
    const { written } = this.#journal
    this.#journal.write()
    if (this.#parts.isLazy && this.#journal.written !== written) this.#writeSeal()
  }

  /** Makes all entries and their messages durable. Only one call may be under way. */
  async sync(): Promise<void> {
    const { log } = this.#parts.store
    this.#mark()
    this.write()
    this.#syncingIndex = this.last.index
    const hasMessages = log.durableEnd < this.last.logEnd
    // both syncs must end before the next call, also if one fails
    const results = await Promise.allSettled([this.#journal.sync(), hasMessages && log.datasync()])
    for (const result of results) if (result.status === 'rejected') throw result.reason
    this.#durable = Math.max(this.#durable, this.#syncingIndex)
    this.#writeSeal()
  }

  /** Like `sync`, but blocking. */
  syncNow(): void {
    this.write()
    this.#parts.store.log.datasyncNow()
    this.#journal.syncNow()
  }

  /** Called at a clean stop, after `sync`. Then a reboot leaves no doubt. */
  markSynced(): void {
    this.#mark()
    this.change({ unsyncedBoot: undefined })
    this.#seal.syncNow()
  }

  close(): void {
    this.#journal.close()
    this.#seal.close()
  }

  #push(entry: RaftEntry): void {
    if (entry.change) this.#changeIndex = entry.index
    this.#entries.push(entry)
  }

  #mark(): void {
    this.#journal.mark(this.#durable, this.#durableApplied)
  }

  get #durableApplied(): number {
    return Math.min(this.applied, this.#durable)
  }

  #writeSeal(): void {
    const { groupId, node, positionMin, term, unsyncedBoot, vote } = this.state
    const applied = this.#durableApplied
    this.#seal.write({
      groupId,
      node,
      term,
      vote,
      unsyncedBoot,
      last: laterOf(this.last, positionMin),
      end: unsyncedBoot === undefined ? this.#journal.synced : this.#journal.written,
      durable: this.#durable,
      applied,
      committedEnd: (this.endAt(applied) ?? this.#base).logEnd,
    })
  }

  #appendRange(entry: RaftEntry, { bytes, from }: LogBytes): void {
    const { follower, store } = this.#parts
    const { log } = store
    const { logEnd, logFrom } = entry
    if (logFrom < from || logEnd > from + bytes.length || logFrom > log.end)
      throw new MqError('badFrame', `the leader has not sent the messages from log offset ${logFrom} on`)
    // a checkpoint, or a copy of a snapshot that was given up, can be ahead of the entries
    const hasSome = log.end > logFrom
    if (logEnd > log.end) follower.append(bytes.subarray(log.end - from, logEnd - from))
    this.#hasReceived = true
    if (
      hasSome &&
      logFrom >= log.minOffset &&
      !this.hasRange(entry) &&
      !store.damage.overlaps(logFrom, logEnd)
    )
      throw new MqError(
        'storeUnreadable',
        `its messages after log offset ${logFrom} are not those of the group`,
      )
  }
}
