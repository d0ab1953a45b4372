import { bootMarkOf, isMarkOutdated, isPresentBoot } from '../../../base/boot-mark.ts'
import type { Feature } from '../../../base/release.ts'
import type { AppendOutcome } from '../../../store/append/pending-appends.ts'
import { KeyedTable } from './keyed-table.ts'
import type { StoredTable } from './metadata.ts'
import { type Logged, StateLog, type StateLogParts, type StateLogSpec } from './state-log.ts'
import { jsonEntries } from './table-codec.ts'

/** Records that are searched for the last value of a key. A key whose record is further back is forgotten. */
const SEARCHED_MAX = 100_000

const KEY = 'progress'

/** What a start knows about the end of the log. */
export interface LogEnd {
  /** Whether confirmed messages may be missing. */
  readonly mayHaveLost: boolean
  /** The last epoch that began with `mayHaveLost`, or 0. It outlasts a takeover that stores nothing. */
  readonly lossEpoch: number
  /** Whether they may be if the machine has been booted since they were written. */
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
  /** See `TableSpec`. */
  readonly requires?: Feature
  keyOf(value: Value): string
  /** What the table keeps of a record. Default: all of it. */
  summaryOf?(value: Logged<Value>): Logged<Value>
}

/** The changes that records make in other tables. */
export interface LoggedEffects<Value> {
  apply(value: Logged<Value>): void
  /** Like `apply`, for an earlier record whose effects the journal may have lost. Later changes must stay. */
  applyMissing(value: Logged<Value>): void
  /** Finds the effects of the records from `end` on, which the log has lost. Undefined if there are none. */
  findLost(end: number): LostEffects<Value> | undefined
}

export interface LostEffects<Value> {
  takeBack(log: StateLog<Value>): void
  /** Called at the end of that turn, when the journal has the changes of `takeBack`. */
  forget(): void
}

interface Hooks<Value> {
  readonly effects?: LoggedEffects<Value>
  /** Corrects the value of a new record by what has happened since `put`. */
  revise?(value: Logged<Value>): Logged<Value>
  /** Called when the table has a new record, in the order of the log. */
  stored?(value: Logged<Value>): void
}

interface Progress {
  /** The tables have the effects of all records before this one. */
  readonly next: number
  /** The last of these records is at this offset of the log, or before it. */
  readonly logOffset: number
  /** The boot of the machine in which the log was last written. */
  readonly bootId: string
  /** Sum of the steps by which the wall clock was set. */
  readonly shiftMs: number
}

const PROGRESS = jsonEntries<Progress>({
  read: (fields) => ({
    next: fields.integer('next'),
    logOffset: fields.integer('logOffset', Number.MAX_SAFE_INTEGER),
    bootId: fields.text('bootId'),
    shiftMs: fields.integer('shiftMs'),
  }),
  write: (progress) => ({ ...progress }),
})

/**
 * A table whose changes commit in order with messages, because each is a record of the log. The log decides: the
 * files only save reading it at a start, and outlive its retention. They can be behind the log or ahead of it.
 * The owner registers `tables`, and passes on `start` and `clockSet`.
 */
export class LoggedTable<Value extends object> {
  readonly tables: readonly StoredTable[]
  readonly #parts: StateLogParts
  readonly #spec: LoggedSpec<Value>
  readonly #hooks: Hooks<Value>
  readonly #log: StateLog<Value>
  readonly #values: KeyedTable<Logged<Value>>
  readonly #progressTable: KeyedTable<Progress>
  /** `next` in the file of the progress, before the journal was applied. */
  #filedNext = 0
  #isStarted = false

  constructor(parts: StateLogParts, spec: LoggedSpec<Value>, hooks: Hooks<Value> = {}) {
    this.#parts = parts
    this.#spec = spec
    this.#hooks = hooks
    this.#log = new StateLog(parts, spec, (value) => this.#stored(value))
    const codec = jsonEntries<Logged<Value>>({
      read: (fields) => Object.assign(spec.read(fields), { at: fields.integer('at') }),
      write: (value) => ({ ...spec.write(value), at: value.at }),
    })
    const common = { syncsAtOnce: false, logTopic: spec.topic, requires: spec.requires }
    this.#values = new KeyedTable({ ...spec.values, ...common, codec })
    this.#progressTable = new KeyedTable({ ...spec.progress, ...common, codec: PROGRESS })
    this.#progressTable.onLoaded = (key) => {
      if (key === undefined) this.#filedNext = this.#progress.next
    }
    this.tables = [this.#values, this.#progressTable]
  }

  get all(): ReadonlyMap<string, Logged<Value>> {
    return this.#values.all
  }

  /** Grows with each stored value. */
  get position(): number {
    return this.#log.end
  }

  /** The record of the present value of each key. After a loss, `start` looks for it to take later ones back. */
  get neededOffsets(): number[] {
    return Array.from(this.all.values(), ({ at }) => at)
  }

  /** The last record that the tables include. A start reads those after it. */
  get neededFrom(): number {
    return Math.max(this.#progress.next - 1, 0)
  }

  /** The wall clock without the steps by which it was set. Records cannot be changed, so they need this time. */
  get nowMs(): number {
    return this.#parts.host.clock.nowMs() - this.#progress.shiftMs
  }

  /**
   * Adds a record to the batch of this turn. The table has the value when the record is as durable as a readable message.
   * @returns `notWritable` if the record was removed
   * @throws MqError notSupported, messageIllegal, notWritable, notMaster, busy
   */
  put(value: Value): Promise<AppendOutcome> {
    this.#values.beforeSet()
    const stored = this.#log.append(value)
    // a kill can leave a record that was never confirmed, and the next start must not take that for a boot
    if (this.#isStarted) this.#noteBoot()
    return stored
  }

  /** Frees a key without a record, so a crash can bring its value back. `put` a final value first. */
  forget(key: string): void {
    this.#values.delete(key)
  }

  /**
   * Makes the tables match the log. Their last changes follow at the end of the turn.
   * @param onLost called if confirmed records may be lost, before the table notes that it has recovered. It gets
   *   `coveredSlaves`, or none if the log lacks records that the table had
   */
  start(
    { coveredSlaves, hasCrashed, isUnsynced, mayHaveLost }: LogEnd,
    onLost?: (coveredSlaves: readonly string[]) => void,
  ): void {
    this.#isStarted = true
    if (this.#values.isUnused && this.#log.end === 0) return
    const hasBooted = !isPresentBoot(this.#parts.host, this.#progress.bootId)
    if (hasCrashed) this.#fillGaps()
    const hasLost = this.#reconcile()
    if (hasLost || mayHaveLost || (isUnsynced && hasBooted)) onLost?.(hasLost ? [] : coveredSlaves)
    this.#noteBoot()
  }

  clockSet(byMs: number): void {
    if (this.#isStarted && !this.#parts.scope.isClosed && this.all.size > 0)
      this.#note({ shiftMs: this.#progress.shiftMs + byMs })
  }

  get #progress(): Progress {
    return this.#progressTable.get(KEY) ?? { next: 0, logOffset: 0, bootId: '', shiftMs: 0 }
  }

  #note(change: Partial<Progress>): void {
    this.#progressTable.set(KEY, { ...this.#progress, ...change })
  }

  #noteBoot(): void {
    const { host } = this.#parts
    if (isMarkOutdated(host, this.#progress.bootId)) this.#note({ bootId: bootMarkOf(host) })
  }

  #stored(logged: Logged<Value>): void {
    const value = this.#hooks.revise?.(logged) ?? logged
    const logOffset = this.#log.lastRecordAt
    this.#take(value)
    // effects may reach the journal at the end of the turn, and must be there before this
    this.#parts.addWork(() => this.#note({ next: value.at + 1, logOffset }))
    this.#hooks.stored?.(value)
  }

  /**
   * Applies what the journal has lost from its middle, after a crash. A power loss can take the end of one journal and
   * leave the next, and a failed write leaves a gap too. Files are written only when all earlier changes are durable.
   */
  #fillGaps(): void {
    const log = this.#log
    const end = Math.min(this.#progress.next, log.end)
    for (let at = Math.max(this.#filedNext, log.start, end - SEARCHED_MAX); at < end; at++) {
      const value = log.read(at)
      if (!value) continue
      this.#hooks.effects?.applyMissing(value)
      if ((this.all.get(this.#spec.keyOf(value))?.at ?? -1) < at) this.#set(value)
    }
  }

  /** @returns whether records are lost */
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
      if (value) this.#take(value)
      else hasLost = true
    }
    lost?.takeBack(log)
    this.#takeBack(keys)
    if (next !== end || hasLost)
      this.#parts.addWork(() => {
        lost?.forget()
        this.#note({ next: end, logOffset: lastRecordAt })
      })
    return hasLost
  }

  #take(value: Logged<Value>): void {
    this.#hooks.effects?.apply(value)
    this.#set(value)
  }

  #set(value: Logged<Value>): void {
    this.#values.set(this.#spec.keyOf(value), this.#spec.summaryOf?.(value) ?? value)
  }

  #takeBack(keys: Set<string>): void {
    const log = this.#log
    const first = Math.max(log.start, log.end - SEARCHED_MAX)
    for (let at = log.end - 1; at >= first && keys.size > 0; at--) {
      const value = log.read(at)
      if (value && keys.delete(this.#spec.keyOf(value))) this.#set(value)
    }
    for (const key of keys) this.#values.delete(key)
  }
}
