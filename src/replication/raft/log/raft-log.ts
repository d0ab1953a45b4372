import { MqError } from '../../../base/errors.ts'
import type { Host } from '../../../base/host.ts'
import type { StepRunner, Steps } from '../../../base/steps.ts'
import { crc32OfAll } from '../../../protocol/bytes/crc32.ts'
import type { LogFollower } from '../../../store/copy/log-follower.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import type { EngineEntry } from '../engine/engine.ts'
import { crcOf, type EntryEnd, laterOf, type RaftEntry, withRange } from './entry.ts'
import { Journal } from './journal.ts'
import { cutRecord, entryRecord, type JournalContent, type NodeState, stateRecord } from './journal-format.ts'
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
  /** Whether entries are acknowledged before they are synced. */
  readonly isLazy: boolean
  /** The machine's boot id. It changes when the page cache may have been lost. */
  readonly bootId: string
}

/**
 * A member's Raft log: entries in memory and in the journal, with their messages in the commit log. The commit log ends
 * with the last entry, unless confirmed messages or the leader's unproposed messages follow. Methods throw the disk's
 * error, and MqError storeUnreadable if the commit log differs from the group's.
 */
export class RaftLog {
  state: NodeState
  /** The snapshot with which the journal begins. */
  snapshot: Snapshot
  /** Index of the last entry that was applied to the broker. */
  applied: number
  readonly #parts: RaftLogParts
  readonly #journal: Journal
  readonly #seal: SealWriter
  /** The entry just before the first one in memory. Some entries before the snapshot are kept for lagging members. */
  #base: EntryEnd
  #entries: RaftEntry[] = []
  #durableIndex = 0
  /** Index of the last membership change. */
  #changeIndex = 0
  /** Index of the last entry that the current sync makes durable. */
  #syncingIndex = 0
  /** Whether the commit log has unwritten bytes that were received from the leader. */
  #hasUnwrittenBytes = false

  /** Loads the journal's entries as far as the commit log has their messages. `open` then makes them durable. */
  constructor(parts: RaftLogParts, journaled: JournalContent) {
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
    this.#durableIndex = this.last.index
  }

  /** Writes the next journal in advance, so that `open` is quick even for a large one. */
  prepareOpen(runner: StepRunner): Promise<void> {
    return this.prepareSynced(runner, this.snapshot, this.#entries)
  }

  /** Writes and syncs the next journal in advance, so that the blocking sync in `open` or `replaceBy` is quick. */
  async prepareSynced(
    runner: StepRunner,
    snapshot: Snapshot,
    entries: readonly RaftEntry[] = [],
  ): Promise<void> {
    await runner.run(this.#journal.prepare(snapshot, entries))
    await this.#journal.syncPrepared()
  }

  /** Begins a new journal. Must be called once, before any change. */
  open(): void {
    const { follower, store } = this.#parts
    const end = Math.max(this.last.logEnd, store.confirmedEnd)
    // Store that entries may be lost before truncating the commit log, as the next start could not detect it.
    this.#journal.begin(this.state, this.snapshot, this.#entries)
    this.#journal.mark(this.applied, this.applied)
    this.#journal.syncNow()
    follower.adopt(end)
    this.#seal.open()
    this.#writeSeal()
  }

  /** Writes the applied index to the seal file, even if no sync follows. */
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

  /** Whether a learner is joining, or the snapshot lacks the last membership change. */
  get isRosterChanging(): boolean {
    const { index, roster } = this.snapshot
    return this.#changeIndex > index || roster.seats.some(isLearner)
  }

  entryAt(index: number): RaftEntry | undefined {
    return this.#entries[index - this.#base.index - 1]
  }

  /** An entry's position and log end. Unlike `entryAt`, it also covers the entry before the first one in memory. */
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
   * Appends entries, replacing those with the same or a higher index.
   * @param received the entries' commit log bytes; undefined at the leader, which already has them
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

  /** Durably removes the entries after this index, and their messages. */
  cutAfter(index: number): void {
    const { store } = this.#parts
    this.#entries.length = index - this.#base.index
    this.#durableIndex = Math.min(this.#durableIndex, index)
    this.#changeIndex = Math.min(this.#changeIndex, index)
    this.#syncingIndex = Math.min(this.#syncingIndex, index)
    // Journal the truncation first, or the next start would treat the missing messages as damage.
    this.#journal.add(cutRecord(index))
    this.#journal.syncNow()
    store.log.cutAt(Math.max(this.last.logEnd, store.confirmedEnd))
  }

  /** Durably updates the `NodeState`, such as the term or vote. */
  change(changes: Partial<NodeState>): void {
    this.state = { ...this.state, ...changes }
    this.#journal.add(stateRecord(this.state))
    this.#journal.syncNow()
    this.#addMarkRecord()
    this.#journal.write()
    this.#writeSeal()
  }

  /**
   * Durably stores the applied index. Otherwise a restart after a membership change would return to the old voters,
   * whose majority may need the failed leader.
   */
  syncAppliedIndex(): void {
    this.#addMarkRecord()
    this.#journal.syncNow()
  }

  /** Writes a snapshot in advance, so that `beginWith` is quick even for a large one. */
  prepare(snapshot: Snapshot): Steps {
    return this.#journal.prepare(snapshot)
  }

  /**
   * Begins a new journal with a newer local snapshot, whose messages must be durable.
   * @returns the index of the last entry that was dropped from memory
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
    this.#durableIndex = snapshot.index
    this.#changeIndex = 0
    this.#writeSeal()
  }

  /** Passes new entries, and the messages received from the leader, to the kernel. */
  write(): void {
    const { log } = this.#parts.store
    if (this.#hasUnwrittenBytes) log.writeSync()
    this.#hasUnwrittenBytes = false
    const { written } = this.#journal
    this.#journal.write()
    if (this.#parts.isLazy && this.#journal.written !== written) this.#writeSeal()
  }

  /** Makes all entries and their messages durable. Only one call may be under way. */
  async sync(): Promise<void> {
    const { log } = this.#parts.store
    this.#addMarkRecord()
    this.write()
    this.#syncingIndex = this.last.index
    const hasMessages = log.durableEnd < this.last.logEnd
    // Wait for both syncs even if one fails, because they must end before the next call.
    const results = await Promise.allSettled([this.#journal.sync(), hasMessages && log.datasync()])
    for (const result of results) if (result.status === 'rejected') throw result.reason
    this.#durableIndex = Math.max(this.#durableIndex, this.#syncingIndex)
    this.#writeSeal()
  }

  /** Makes all entries and their messages durable, with a blocking sync. */
  syncNow(): void {
    this.write()
    this.#parts.store.log.datasyncNow()
    this.#journal.syncNow()
  }

  /** Records that all entries are synced, so that a reboot is not treated as a loss. Call it after the last `sync`. */
  markSynced(): void {
    this.#addMarkRecord()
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

  #addMarkRecord(): void {
    this.#journal.mark(this.#durableIndex, this.#durableApplied)
  }

  get #durableApplied(): number {
    return Math.min(this.applied, this.#durableIndex)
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
      durable: this.#durableIndex,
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
    // The commit log can be ahead of the entries, after a checkpoint or an abandoned snapshot copy.
    const hasSome = log.end > logFrom
    if (logEnd > log.end) follower.append(bytes.subarray(log.end - from, logEnd - from))
    this.#hasUnwrittenBytes = true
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
