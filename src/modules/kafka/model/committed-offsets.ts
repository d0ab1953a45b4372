import { messageOf } from '../../../base/errors.ts'
import type { Logger } from '../../../base/host.ts'
import { KeyedTable } from '../../../broker/tables/metadata/keyed-table.ts'
import type { LoggedEffects, LostEffects } from '../../../broker/tables/metadata/logged-table.ts'
import type { StateLog } from '../../../broker/tables/metadata/state-log.ts'
import { jsonEntries } from '../../../broker/tables/metadata/table-codec.ts'
import type { ConsumerOffsets } from '../../../broker/topics/offsets/consumer-offsets.ts'
import type { KafkaCommit, KafkaOffsets } from './kafka-offsets.ts'
import {
  type LoggedState,
  offsetKeyOf,
  type PendingOffset,
  type TransactionState,
} from './transaction-state.ts'

/** Commits can be taken back for this long. A slave that is further behind keeps offsets that are ahead. */
const KEPT_MS = 600_000

const NO_OFFSET = -1

type GroupOffset = Omit<PendingOffset, 'leaderEpoch' | 'metadata' | 'sentAt'>

/** Commits of transactions that follow each other in one queue of a group. */
interface Run extends GroupOffset {
  /** Records of the first and the last commit. */
  readonly since: number
  readonly at: number
  /** The offset before the first. */
  readonly before: number
  /** The offset before the last. */
  readonly previous: number
  /** Whether a client or an admin has set or deleted the offset since. */
  readonly isReplaced: boolean
  readonly changedMs: number
}

export interface CommittedOffsetsParts {
  readonly kafkaOffsets: KafkaOffsets
  readonly offsets: ConsumerOffsets
  readonly log: Logger
}

/**
 * Gives groups the offsets of committed transactions. Their table can survive a commit that the log loses.
 * The group would then skip messages whose results are gone. So this table notes how to take commits back.
 */
export class CommittedOffsets implements LoggedEffects<TransactionState> {
  readonly table = new KeyedTable<Run>({
    fileName: 'transactionOffsets.json',
    about: 'offsets that Kafka transactions have committed',
    journalKind: 'U',
    syncsAtOnce: false,
    codec: jsonEntries({
      read: (fields) => ({
        group: fields.text('group'),
        topic: fields.text('topic'),
        queueId: fields.integer('queueId'),
        offset: fields.integer('offset'),
        since: fields.integer('since'),
        at: fields.integer('at'),
        before: fields.integer('before'),
        previous: fields.integer('previous', NO_OFFSET),
        isReplaced: fields.flag('isReplaced', false),
        changedMs: fields.integer('changedMs'),
      }),
      write: (run) => ({ ...run }),
    }),
  })
  readonly #parts: CommittedOffsetsParts

  constructor(parts: CommittedOffsetsParts) {
    this.#parts = parts
  }

  apply(state: LoggedState): void {
    if (state.status !== 'committed') return
    for (const pending of state.offsets) this.#commit(state, pending)
  }

  /** Like `apply`, for those offsets of an earlier record that the tables lack. Later changes of a group stay. */
  applyMissing(state: LoggedState): void {
    if (state.status !== 'committed') return
    for (const pending of state.offsets) {
      const run = this.table.get(offsetKeyOf(pending))
      if (!run || run.at < state.at) this.#commit(state, pending)
      else if (run.at === state.at && !run.isReplaced && run.previous === this.#offsetOf(pending))
        this.#give(pending, pending)
    }
  }

  /** Without this, a start would take a rewind to the previous offset for a lost commit. */
  noteReplaced(key: string): void {
    const run = this.table.get(key)
    if (run && !run.isReplaced) this.table.set(key, { ...run, isReplaced: true })
  }

  noteDeleted(isMeant: (run: Run) => boolean): void {
    for (const [key, run] of this.table.all) if (isMeant(run)) this.noteReplaced(key)
  }

  findLost(end: number): LostEffects<TransactionState> | undefined {
    const runs = [...this.table.all.values()].filter((run) => run.at >= end)
    if (runs.length === 0) return undefined
    return {
      takeBack: (log) => this.#takeBack(runs, log),
      forget: () => {
        for (const run of runs) this.table.delete(offsetKeyOf(run))
      },
    }
  }

  /** Gives each group the offset of the last commit that the log has. */
  #takeBack(runs: readonly Run[], log: StateLog<TransactionState>): void {
    const { end, start } = log
    const sought = new Set(runs.filter(({ since }) => since < end).map(offsetKeyOf))
    const found = new Map<string, PendingOffset>()
    for (let at = end - 1; at >= start && sought.size > 0; at--) {
      const state = log.read(at)
      for (const pending of state?.status === 'committed' ? state.offsets : [])
        if (sought.delete(offsetKeyOf(pending))) found.set(offsetKeyOf(pending), pending)
    }
    for (const run of runs)
      this.#goBack(run, found.get(offsetKeyOf(run)) ?? { offset: run.before, metadata: '' })
  }

  expire(nowMs: number): void {
    for (const [key, { changedMs }] of this.table.all) if (nowMs - changedMs > KEPT_MS) this.table.delete(key)
  }

  #commit({ at, changedMs }: LoggedState, pending: PendingOffset): void {
    const { group, offset, queueId, topic } = pending
    const key = offsetKeyOf(pending)
    const previous = this.#offsetOf(pending)
    const run = this.table.get(key)
    const { since, before } = run?.offset === previous ? run : { since: at, before: previous }
    // first, so that no journal has the offset without it
    this.table.set(key, {
      group,
      topic,
      queueId,
      offset,
      since,
      at,
      before,
      previous,
      isReplaced: false,
      changedMs,
    })
    this.#give(pending, pending)
  }

  #goBack(run: Run, last: KafkaCommit): void {
    const present = this.#offsetOf(run)
    // the group may have been deleted or rewound
    if (present !== NO_OFFSET && !(run.isReplaced && present < last.offset)) this.#give(run, last)
  }

  /** The log has decided, so the group gets the offset also if its queue cannot be read. */
  #give(place: GroupOffset, commit: KafkaCommit): void {
    const { kafkaOffsets, log, offsets } = this.#parts
    const { group, queueId, topic } = place
    try {
      kafkaOffsets.commit(group, place, commit)
    } catch (error) {
      offsets.of(group, topic).commit(queueId, Math.max(commit.offset, 0))
      log.warn(
        { group, topic, queueId, error: messageOf(error) },
        'the offset of a Kafka transaction is committed without its metadata: its queue cannot be read',
      )
    }
  }

  #offsetOf(place: GroupOffset): number {
    return this.#parts.kafkaOffsets.committed(place.group, place)?.offset ?? NO_OFFSET
  }
}
