import type { Steps } from '../../../base/steps.ts'
import type { ConsumeQueue } from '../../../store/consume-queue/consume-queue.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import type { ProducerSnapshot, ProducerTable } from './producer-table.ts'
import { QueueProducers } from './queue-producers.ts'

/** A snapshot is due after this many records per producer of the queue, which keeps its cost per record small. */
const RECORDS_PER_PRODUCER = 64

/**
 * Takes and restores snapshots of the queues' producer state. A snapshot enters the table only after a store checkpoint
 * has passed it, so no crash or power loss leaves it ahead of the log.
 */
export class ProducerSnapshots {
  readonly #store: MessageStore
  readonly #table: ProducerTable
  /** Snapshots that wait for a checkpoint. */
  readonly #pendingSnapshots = new Map<QueueProducers, ProducerSnapshot>()
  /** `changeCount` of each ledger at its last snapshot. */
  readonly #changeCounts = new WeakMap<QueueProducers, number>()

  constructor(store: MessageStore, table: ProducerTable) {
    this.#store = store
    this.#table = table
  }

  /**
   * Restores a queue's state from its snapshot. If the snapshot does not match the log, all marks are replayed.
   * @param markAt offset of an existing or upcoming producer mark; a queue with a snapshot may have earlier ones
   * @throws the disk's error
   */
  restore(queue: ConsumeQueue, markAt: number): QueueProducers {
    const { confirmedEnd, deletions } = this.#store
    const saved = this.#table.get(queue)
    const isReplaced = saved !== undefined && (deletions.all.get(queue.topic) ?? -1) >= saved.logEnd
    const from = isReplaced ? 0 : Math.min(saved?.from ?? markAt, markAt, queue.maxOffset)
    const fits = saved?.from === from && !isReplaced && this.#matchesLog(saved, queue)
    const snapshot = fits ? saved : this.#table.begin(queue, from, confirmedEnd)
    return new QueueProducers(queue, snapshot, snapshot.next)
  }

  /**
   * Saves a queue's pending snapshot once a checkpoint has passed it, and takes the next one if it is due.
   * @param isThorough whether any change makes a snapshot due
   * @throws the disk's error
   */
  advance(state: QueueProducers, isThorough: boolean): void {
    const held = this.#pendingSnapshots.get(state)
    if (held && held.logEnd > this.#store.checkpointedEnd) return
    if (held) this.#table.put(held)
    const snapshot = this.#takeSnapshotIfDue(state, isThorough)
    if (snapshot) this.#pendingSnapshots.set(state, snapshot)
    else this.#pendingSnapshots.delete(state)
  }

  /** Saves a queue's snapshot ahead of schedule. @returns whether it covers the queue's records before `logEnd` */
  saveUpTo(state: QueueProducers, logEnd: number): boolean {
    const isCovered = (): boolean => {
      const saved = this.#table.get(state.queue)
      return !saved || saved.logEnd >= logEnd || saved.next >= state.next
    }
    if (!isCovered()) this.advance(state, true)
    return isCovered()
  }

  /** Saves all changed producer state before a stop. It needs no checkpoint: tables are written after the log sync. */
  *savingAll(states: Iterable<QueueProducers>): Steps {
    for (const state of states) {
      const snapshot = state.queue.isDeleted
        ? undefined
        : (this.#takeSnapshotIfDue(state, true) ?? this.#pendingSnapshots.get(state))
      if (snapshot) this.#table.put(snapshot)
      yield
    }
    this.#pendingSnapshots.clear()
  }

  forget(state: QueueProducers): void {
    this.#pendingSnapshots.delete(state)
  }

  #takeSnapshotIfDue(state: QueueProducers, isThorough: boolean): ProducerSnapshot | undefined {
    const { ledger, next, queue } = state
    const saved = this.#table.get(queue)
    if (!saved) return undefined
    const isChanged = next > saved.next || ledger.changeCount !== (this.#changeCounts.get(state) ?? 0)
    const isLong = next - saved.next >= RECORDS_PER_PRODUCER * (ledger.producers.size + 1)
    if (!(isThorough ? isChanged : isLong)) return undefined
    const { queueId, topic } = queue
    const place = { topic, queueId, from: saved.from, next, logEnd: this.#store.confirmedEnd }
    const snapshot = { ...place, ...this.#recordBefore(queue, next), ...ledger.content() }
    this.#changeCounts.set(state, ledger.changeCount)
    return snapshot
  }

  /** Whether the queue still has the records from which the snapshot was made, unless they have expired. */
  #matchesLog(snapshot: ProducerSnapshot, queue: ConsumeQueue): boolean {
    if (snapshot.next > queue.maxOffset) return false
    const { recordAt, recordMs } = this.#recordBefore(queue, snapshot.next)
    if (recordAt < 0) return snapshot.recordAt < this.#store.log.minOffset || snapshot.next <= queue.sealedEnd
    return snapshot.recordAt < 0 || (recordAt === snapshot.recordAt && recordMs === snapshot.recordMs)
  }

  #recordBefore(queue: ConsumeQueue, offset: number): Pick<ProducerSnapshot, 'recordAt' | 'recordMs'> {
    const entry = queue.logEntry(offset - 1)
    if (!entry) return { recordAt: -1, recordMs: -1 }
    const knownMs = offset === queue.maxOffset ? queue.lastStoreTimestampMs : 0
    return { recordAt: entry.physicalOffset, recordMs: knownMs || (this.#store.storedMsOf(entry) ?? -1) }
  }
}
