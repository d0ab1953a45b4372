import { KeyedTable } from './keyed-table.ts'
import type { StoredTable } from './metadata.ts'
import { CommittedOffsets, type CommittedOffsetsParts } from '../../gateways/kafka/state/committed-offsets.ts'
import type { StateLog } from './state-log.ts'
import { type LoggedState, NOTHING_OPEN, readState, stateJson } from '../../gateways/kafka/state/transaction-state.ts'

/**
 * Records that are searched for the last state of an id. One that is further back has no open transaction and
 * no missing marker, in all likelihood, and is forgotten.
 */
const SEARCHED_MAX = 100_000

const KEY = 'progress'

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

export interface StateTableParts extends CommittedOffsetsParts {
  readonly addWork: (callback: () => void) => void
}

/**
 * What the records of `StateLog` add up to. The log decides: the tables only save reading it at a start, and
 * outlive its files. They can be behind the log or ahead of it.
 */
export class StateTable {
  readonly states = new KeyedTable<LoggedState>({
    fileName: 'transactionalIds.json',
    journalKind: 'T',
    isVital: false,
    read: (fields) => readState(fields, fields.integer('at')),
    write: stateJson,
  })
  readonly committed: CommittedOffsets
  readonly #progress = new KeyedTable<Progress>({
    fileName: 'transactionProgress.json',
    journalKind: 'V',
    isVital: false,
    read: (fields) => ({
      next: fields.integer('next'),
      logOffset: fields.integer('logOffset', Number.MAX_SAFE_INTEGER),
      bootId: fields.text('bootId'),
      shiftMs: fields.integer('shiftMs'),
    }),
    write: (progress) => ({ ...progress }),
  })
  readonly #addWork: (callback: () => void) => void
  /** `next` in the file of the progress, before the journal was applied. */
  #filedNext = 0

  constructor(parts: StateTableParts) {
    this.committed = new CommittedOffsets(parts)
    this.#addWork = parts.addWork
    this.#progress.onLoaded = (key) => {
      if (key === undefined) this.#filedNext = this.progress.next
    }
  }

  get tables(): StoredTable[] {
    return [this.states, this.committed.table, this.#progress]
  }

  get progress(): Progress {
    return this.#progress.get(KEY) ?? { next: 0, logOffset: 0, bootId: '', shiftMs: 0 }
  }

  note(change: Partial<Progress>): void {
    this.#progress.set(KEY, { ...this.progress, ...change })
  }

  /** Applies the next record. */
  apply(state: LoggedState, logOffset: number): void {
    this.#take(state)
    // offsets reach the journal at the end of the turn, and must be there before this
    this.#addWork(() => this.note({ next: state.at + 1, logOffset }))
  }

  /**
   * Applies what the journal has lost from its middle, after a crash. A power loss can take the end of one journal and
   * leave the next, and a failed write leaves a gap too. Files are written only when all earlier changes are durable.
   */
  fillGaps(log: StateLog): void {
    const end = Math.min(this.progress.next, log.end)
    for (let at = Math.max(this.#filedNext, log.start, end - SEARCHED_MAX); at < end; at++) {
      const state = log.read(at)
      if (state?.status === 'committed') this.committed.commitMissing(state)
      if (state && (this.states.get(state.id)?.at ?? -1) < at) this.#put(state)
    }
  }

  /**
   * Makes the tables match the log, at a start. Their last changes follow at the end of the turn.
   * @returns whether records are lost
   */
  reconcile(log: StateLog): boolean {
    const { logOffset, next } = this.progress
    log.skipExpired(next, logOffset)
    const { end, lastRecordAt, start } = log
    const runs = this.committed.runsFrom(end)
    const ids = new Set([...this.states.all.values()].filter(({ at }) => at >= end).map(({ id }) => id))
    let hasLost = next > end || runs.length > 0 || ids.size > 0
    for (let at = Math.max(next, start); at < end; at++) {
      const state = log.read(at)
      if (state) this.#take(state)
      else hasLost = true
    }
    this.committed.takeBack(runs, log)
    this.#takeBack(ids, log)
    if (next !== end || hasLost)
      this.#addWork(() => {
        this.committed.forget(runs)
        this.note({ next: end, logOffset: lastRecordAt })
      })
    return hasLost
  }

  #take(state: LoggedState): void {
    if (state.status === 'committed') this.committed.commit(state)
    this.#put(state)
  }

  #put(state: LoggedState): void {
    this.states.set(state.id, state.status === 'open' ? state : { ...state, ...NOTHING_OPEN })
  }

  #takeBack(ids: Set<string>, log: StateLog): void {
    const first = Math.max(log.start, log.end - SEARCHED_MAX)
    for (let at = log.end - 1; at >= first && ids.size > 0; at--) {
      const state = log.read(at)
      if (state && ids.delete(state.id)) this.#put(state)
    }
    for (const id of ids) this.states.delete(id)
  }
}
