import { bootMarkOf, isBootMarkOutdated, isCurrentBoot } from '../../../base/boot-mark.ts'
import type { FormatFeature } from '../../../base/release.ts'
import type { AppendOutcome } from '../../../store/append/pending-appends.ts'
import { KeyedTable } from './keyed-table.ts'
import type { StoredTable } from './metadata.ts'
import { type Logged, StateLog, type StateLogParts, type StateLogSpec } from './state-log.ts'
import { jsonEntries } from './table-codec.ts'

/** How many records recovery searches for a key's last value. A key whose record is further back is forgotten. */
const SEARCHED_RECORDS_MAX = 100_000

const PROGRESS_KEY = 'progress'

/** What a starting master knows about possible losses at the end of the log. */
export interface LogEnd {
  /** Whether confirmed messages may be missing. */
  readonly mayHaveLost: boolean
  /** The last log epoch that began after a possible loss of confirmed messages, or 0. Later takeovers still see it. */
  readonly lossEpoch: number
  /** Whether confirmed messages were unsynced, so that they may be missing if the machine has rebooted since. */
  readonly isUnsynced: boolean
  /** Whether the tables come from the journal of a process that has crashed. */
  readonly hasCrashed: boolean
  /** After a promotion: the log has all messages that the slaves with these replica ids have confirmed. */
  readonly coveredSlaves: readonly string[]
}

type TableName = Pick<StoredTable, 'fileName' | 'about' | 'journalKind'>

export interface LoggedSpec<Value> extends StateLogSpec<Value> {
  readonly values: TableName
  readonly progress: TableName
  /** The format feature that replicas must support for this table. */
  readonly requires?: FormatFeature
  keyOf(value: Value): string
  /** Returns the part of a record that the table keeps. Default: all of it. */
  summaryOf?(value: Logged<Value>): Logged<Value>
}

/** The changes that a `LoggedTable`'s records make in other tables. */
export interface LoggedEffects<Value> {
  apply(value: Logged<Value>): void
  /** Reapplies an earlier record whose effects on other tables may have been lost. It must not undo later changes. */
  applyMissing(value: Logged<Value>): void
  /** Finds the effects of the records from `end` on, which the log has lost. Undefined if there are none. */
  findLost(end: number): LostEffects<Value> | undefined
}

export interface LostEffects<Value> {
  undo(log: StateLog<Value>): void
  /** Called after the effects of lost records were undone, once the journal has those changes. */
  forget(): void
}

interface LoggedTableHooks<Value> {
  readonly effects?: LoggedEffects<Value>
  /** Adjusts the value of a newly stored record for changes that happened while it was being written. */
  revise?(value: Logged<Value>): Logged<Value>
  /** Called when the table has applied a new record, in log order. */
  stored?(value: Logged<Value>): void
}

interface Progress {
  /** The queue offset of the first record whose effects the tables do not have yet. */
  readonly next: number
  /** An upper bound for the log offset of the last applied record. */
  readonly logOffset: number
  /** Identifies the machine boot during which the log was last written. */
  readonly bootId: string
  /** Sum of all jumps of the wall clock. */
  readonly shiftMs: number
}

const PROGRESS_CODEC = jsonEntries<Progress>({
  read: (fields) => ({
    next: fields.integer('next'),
    logOffset: fields.integer('logOffset', Number.MAX_SAFE_INTEGER),
    bootId: fields.text('bootId'),
    shiftMs: fields.integer('shiftMs'),
  }),
  write: (progress) => ({ ...progress }),
})

/**
 * A table whose changes are log records, so that they commit in order with messages. The log is authoritative. The
 * table files speed up startup and outlive log retention; they can be behind the log or ahead of it. The owner must
 * register `tables`, and forward `start` and `clockSet`.
 */
export class LoggedTable<Value extends object> {
  readonly tables: readonly StoredTable[]
  readonly #parts: StateLogParts
  readonly #spec: LoggedSpec<Value>
  readonly #hooks: LoggedTableHooks<Value>
  readonly #log: StateLog<Value>
  readonly #values: KeyedTable<Logged<Value>>
  readonly #progressTable: KeyedTable<Progress>
  /** The queue offset of the first unapplied record according to the progress file, before the journal was replayed. */
  #nextInFile = 0
  #isStarted = false

  constructor(parts: StateLogParts, spec: LoggedSpec<Value>, hooks: LoggedTableHooks<Value> = {}) {
    this.#parts = parts
    this.#spec = spec
    this.#hooks = hooks
    this.#log = new StateLog(parts, spec, (value) => this.#onRecordStored(value))
    const codec = jsonEntries<Logged<Value>>({
      read: (fields) => Object.assign(spec.read(fields), { at: fields.integer('at') }),
      write: (value) => ({ ...spec.write(value), at: value.at }),
    })
    const common = { syncsAtOnce: false, logTopic: spec.topic, requires: spec.requires }
    this.#values = new KeyedTable({ ...spec.values, ...common, codec })
    this.#progressTable = new KeyedTable({ ...spec.progress, ...common, codec: PROGRESS_CODEC })
    this.#progressTable.onLoaded = (key) => {
      if (key === undefined) this.#nextInFile = this.#progress.next
    }
    this.tables = [this.#values, this.#progressTable]
  }

  get all(): ReadonlyMap<string, Logged<Value>> {
    return this.#values.all
  }

  /** The end of the table's queue. It grows with each stored value. */
  get position(): number {
    return this.#log.end
  }

  /** The record offset of each key's current value. After a log loss, startup reads them to undo later values. */
  get neededOffsets(): number[] {
    return Array.from(this.all.values(), ({ at }) => at)
  }

  /** The offset of the last record that the tables include. Startup reads the records after it. */
  get neededFrom(): number {
    return Math.max(this.#progress.next - 1, 0)
  }

  /** The wall clock without its jumps. Records use this time, because they cannot be adjusted later. */
  get nowMs(): number {
    return this.#parts.host.clock.nowMs() - this.#progress.shiftMs
  }

  /**
   * Appends a record in this turn. The table gets the value once the record is as durable as a readable message.
   * @returns `notWritable` if the record was removed
   * @throws MqError notSupported, messageIllegal, notWritable, notMaster, busy
   */
  put(value: Value): Promise<AppendOutcome> {
    this.#values.beforeSet()
    const stored = this.#log.append(value)
    // Record the boot id now, or startup could take an unconfirmed record, left by a kill, as a sign of a reboot.
    if (this.#isStarted) this.#recordBoot()
    return stored
  }

  /** Removes a key without writing a record, so a crash can bring its value back. `put` a final value first. */
  forget(key: string): void {
    this.#values.delete(key)
  }

  /**
   * Makes the tables match the log. Their last changes follow at the end of the turn.
   * @param onLost called if confirmed records may be lost, before the table records its recovery. It gets
   * `coveredSlaves`, or an empty list if the log lacks records that the table had
   */
  start(
    { coveredSlaves, hasCrashed, isUnsynced, mayHaveLost }: LogEnd,
    onLost?: (coveredSlaves: readonly string[]) => void,
  ): void {
    this.#isStarted = true
    if (this.#values.isUnused && this.#log.end === 0) return
    const hasBooted = !isCurrentBoot(this.#parts.host, this.#progress.bootId)
    if (hasCrashed) this.#fillGaps()
    const hasLost = this.#reconcile()
    if (hasLost || mayHaveLost || (isUnsynced && hasBooted)) onLost?.(hasLost ? [] : coveredSlaves)
    this.#recordBoot()
  }

  clockSet(byMs: number): void {
    if (this.#isStarted && !this.#parts.scope.isClosed && this.all.size > 0)
      this.#updateProgress({ shiftMs: this.#progress.shiftMs + byMs })
  }

  get #progress(): Progress {
    return this.#progressTable.get(PROGRESS_KEY) ?? { next: 0, logOffset: 0, bootId: '', shiftMs: 0 }
  }

  #updateProgress(change: Partial<Progress>): void {
    this.#progressTable.set(PROGRESS_KEY, { ...this.#progress, ...change })
  }

  #recordBoot(): void {
    const { host } = this.#parts
    if (isBootMarkOutdated(host, this.#progress.bootId)) this.#updateProgress({ bootId: bootMarkOf(host) })
  }

  #onRecordStored(logged: Logged<Value>): void {
    const value = this.#hooks.revise?.(logged) ?? logged
    const logOffset = this.#log.lastRecordAt
    this.#applyRecord(value)
    // Save the progress later, because effects may reach the journal only at the end of the turn and must precede it.
    this.#parts.addWork(() => this.#updateProgress({ next: value.at + 1, logOffset }))
    this.#hooks.stored?.(value)
  }

  /**
   * After a crash, reapplies records lost from the middle of the journal. A power loss can lose the end of one journal
   * but keep the next, and a failed write leaves a gap too. Files are written only when earlier changes are durable.
   */
  #fillGaps(): void {
    const log = this.#log
    const end = Math.min(this.#progress.next, log.end)
    for (let at = Math.max(this.#nextInFile, log.start, end - SEARCHED_RECORDS_MAX); at < end; at++) {
      const value = log.read(at)
      if (!value) continue
      this.#hooks.effects?.applyMissing(value)
      if ((this.all.get(this.#spec.keyOf(value))?.at ?? -1) < at) this.#set(value)
    }
  }

  /** Applies new records, and undoes those that the log has lost. @returns whether records are lost */
  #reconcile(): boolean {
    const log = this.#log
    const { logOffset, next } = this.#progress
    log.skipExpired(next, logOffset)
    const { end, lastRecordAt, start } = log
    const lost = this.#hooks.effects?.findLost(end)
    const keys = new Set([...this.all].filter(([, { at }]) => at >= end).map(([key]) => key))
    let hasLost = next > end || lost !== undefined || keys.size > 0
    for (let at = Math.max(next, start); at < end; at++) {
      const value = log.read(at)
      if (value) this.#applyRecord(value)
      else hasLost = true
    }
    lost?.undo(log)
    this.#revertKeys(keys)
    if (next !== end || hasLost)
      this.#parts.addWork(() => {
        lost?.forget()
        this.#updateProgress({ next: end, logOffset: lastRecordAt })
      })
    return hasLost
  }

  #applyRecord(value: Logged<Value>): void {
    this.#hooks.effects?.apply(value)
    this.#set(value)
  }

  #set(value: Logged<Value>): void {
    this.#values.set(this.#spec.keyOf(value), this.#spec.summaryOf?.(value) ?? value)
  }

  #revertKeys(keys: Set<string>): void {
    const log = this.#log
    const first = Math.max(log.start, log.end - SEARCHED_RECORDS_MAX)
    for (let at = log.end - 1; at >= first && keys.size > 0; at--) {
      const value = log.read(at)
      if (value && keys.delete(this.#spec.keyOf(value))) this.#set(value)
    }
    for (const key of keys) this.#values.delete(key)
  }
}
