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

/** How long undo data for offset commits is kept. A slave that lags further keeps offsets that are too high. */
const UNDO_KEPT_MS = 600_000

const NO_OFFSET = -1

type GroupOffset = Omit<PendingOffset, 'leaderEpoch' | 'metadata' | 'sentAt'>

/** Undo data for consecutive transactional offset commits of one consumer group in one queue. */
interface CommitUndo extends GroupOffset {
  /** The log position of the first commit that this undo data covers. `at` is that of the last. */
  readonly since: number
  readonly at: number
  /** The group's offset before the first of these commits. */
  readonly before: number
  /** The group's offset before the last of these commits. */
  readonly previous: number
  /** Whether a client or an admin has set or deleted the offset since the last commit. */
  readonly isReplaced: boolean
  readonly changedMs: number
}

export interface CommittedOffsetsParts {
  readonly kafkaOffsets: KafkaOffsets
  readonly offsets: ConsumerOffsets
  readonly log: Logger
}

/**
 * Applies the offsets of committed transactions to consumer groups. The offset table can survive a commit that the log
 * loses, and the group would then skip messages whose results are gone. So this keeps undo data.
 */
export class CommittedOffsets implements LoggedEffects<TransactionState> {
  readonly table = new KeyedTable<CommitUndo>({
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

  /** Applies an earlier commit's offsets that the offset table lacks, but keeps a group's later changes. */
  applyMissing(state: LoggedState): void {
    if (state.status !== 'committed') return
    for (const pending of state.offsets) {
      const run = this.table.get(offsetKeyOf(pending))
      if (!run || run.at < state.at) this.#commit(state, pending)
      else if (run.at === state.at && !run.isReplaced && run.previous === this.#offsetOf(pending))
        this.#setOffset(pending, pending)
    }
  }

  /** Marks an offset as set by a client or admin. Otherwise a restart would take a rewind for a lost commit. */
  markReplaced(key: string): void {
    const run = this.table.get(key)
    if (run && !run.isReplaced) this.table.set(key, { ...run, isReplaced: true })
  }

  markDeleted(isMeant: (run: CommitUndo) => boolean): void {
    for (const [key, run] of this.table.all) if (isMeant(run)) this.markReplaced(key)
  }

  findLost(end: number): LostEffects<TransactionState> | undefined {
    const runs = [...this.table.all.values()].filter((run) => run.at >= end)
    if (runs.length === 0) return undefined
    return {
      undo: (log) => this.#rollBackAll(runs, log),
      forget: () => {
        for (const run of runs) this.table.delete(offsetKeyOf(run))
      },
    }
  }

  /** Rolls each group back to the offset of the last commit that the log still has. */
  #rollBackAll(runs: readonly CommitUndo[], log: StateLog<TransactionState>): void {
    const { end, start } = log
    const sought = new Set(runs.filter(({ since }) => since < end).map(offsetKeyOf))
    const found = new Map<string, PendingOffset>()
    for (let at = end - 1; at >= start && sought.size > 0; at--) {
      const state = log.read(at)
      for (const pending of state?.status === 'committed' ? state.offsets : [])
        if (sought.delete(offsetKeyOf(pending))) found.set(offsetKeyOf(pending), pending)
    }
    for (const run of runs)
      this.#rollBack(run, found.get(offsetKeyOf(run)) ?? { offset: run.before, metadata: '' })
  }

  expire(nowMs: number): void {
    for (const [key, { changedMs }] of this.table.all)
      if (nowMs - changedMs > UNDO_KEPT_MS) this.table.delete(key)
  }

  #commit({ at, changedMs }: LoggedState, pending: PendingOffset): void {
    const { group, offset, queueId, topic } = pending
    const key = offsetKeyOf(pending)
    const previous = this.#offsetOf(pending)
    const run = this.table.get(key)
    const { since, before } = run?.offset === previous ? run : { since: at, before: previous }
    // Write the undo data first, so that the journal never has the offset without it.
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
    this.#setOffset(pending, pending)
  }

  #rollBack(run: CommitUndo, last: KafkaCommit): void {
    const present = this.#offsetOf(run)
    // Do not move the offset if the group was deleted or rewound meanwhile.
    if (present !== NO_OFFSET && !(run.isReplaced && present < last.offset)) this.#setOffset(run, last)
  }

  /** Sets a group's offset. The commit is final, so this succeeds even if the queue cannot be read. */
  #setOffset(place: GroupOffset, commit: KafkaCommit): void {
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
