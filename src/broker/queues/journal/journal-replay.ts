import type { Clock, Logger } from '../../../base/host.ts'
import type { Scope } from '../../../base/scope.ts'
import { WorkSlices } from '../../../base/work-slices.ts'
import type { RecordScan } from '../../../protocol/message/record-scan.ts'
import { QUEUES_TOPIC } from '../../../protocol/model/names.ts'
import type { ConsumeQueue } from '../../../store/consume-queue/consume-queue.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import { shuttingDown } from '../../shutting-down.ts'
import { Unpacker } from '../model/packing.ts'
import { QueueMessage } from '../model/queue-message.ts'
import type { JournaledState } from '../model/queue-owner.ts'
import { QueueState } from '../model/queue-state.ts'
import { applyChanges } from './changes.ts'
import { type CheckpointOffsets, type EntryHead, unpackHead } from './entry-head.ts'
import { unpackMessage } from './message-record.ts'
import { MESSAGES_QUEUE_ID } from './queue-topic.ts'
import { RecordWindow } from './record-window.ts'
import { listedTargets } from './targets.ts'

const STEPS_PER_SLICE = 16_384
const BYTES_PER_STEP = 256

export interface ReplayParts {
  readonly store: MessageStore
  readonly clock: Clock
  readonly scope: Scope
  readonly log: Logger
}

interface ReplayEvents {
  /** Called when the queue state was discarded, to be loaded again. */
  cleared(): void
  /** Called when an entry reuses message ids, so that the old messages with those ids were dropped. */
  cut(): void
}

/**
 * Builds the queue state from the journal, and keeps it current at a replica. Its methods throw AwaitsRepair, MqError
 * shuttingDown or the disk's error, and can then be called again.
 */
export class JournalReplay {
  state = new QueueState()
  /** The checkpoint offsets from the last entry that was read. Undefined before the first one. */
  bases: CheckpointOffsets | undefined
  /** The last journal offset whose record is lost; -1 if none is. */
  lostAt = -1
  readonly #parts: ReplayParts
  readonly #definitions: ReadonlyMap<number, JournaledState>
  readonly #events: ReplayEvents
  readonly #slices: WorkSlices
  /** The next journal offset to read. Undefined until the starting checkpoint is chosen. */
  #nextOffset: number | undefined
  /** The last checkpoint and the journal's end when damage last forced a reload. Earlier damage forces no other. */
  #acceptedBase = 0
  #acceptedEnd = 0
  /** Whether journal entries are lost after the last applied one. */
  #hasGap = false
  /** The records read so far of a journal entry that spans several. */
  #partialEntry: Buffer[] = []

  constructor(parts: ReplayParts, definitions: ReadonlyMap<number, JournaledState>, events: ReplayEvents) {
    this.#parts = parts
    this.#definitions = definitions
    this.#events = events
    this.#slices = new WorkSlices(parts.clock, STEPS_PER_SLICE)
  }

  /** Whether no journal record since the last checkpoint is lost. */
  get isExact(): boolean {
    return this.lostAt < this.#acceptedBase
  }

  /** The offset of the next record to read. */
  get offset(): number {
    return this.#nextOffset ?? 0
  }

  /** Discards the queue state and the read position, so that the journal is replayed from a checkpoint. */
  clear(): void {
    this.state = new QueueState()
    this.bases = undefined
    this.lostAt = -1
    this.#nextOffset = undefined
    this.#acceptedEnd = 0
    this.#hasGap = false
    this.#partialEntry = []
    this.#events.cleared()
    for (const each of this.#definitions.values()) each.clear()
  }

  /** Applies all records that the journal has. */
  async catchUp(journal: ConsumeQueue): Promise<void> {
    // Reload if a checkpoint was written after the damage, because that checkpoint is complete.
    if (this.lostAt >= this.#acceptedBase && this.lostAt < (this.bases?.base ?? 0)) this.clear()
    if ((this.#nextOffset ?? 0) === journal.maxOffset) return
    const window = new RecordWindow(this.#parts.store, journal)
    this.#nextOffset ??= (await this.#lastHead(journal, window))?.base ?? 0
    while (this.#nextOffset < journal.maxOffset) {
      await this.#readSome(journal, window, this.#nextOffset)
      if (this.#parts.scope.isClosed) throw shuttingDown()
    }
  }

  /** Recovers the messages of entries lost at the journal's end. Called before new entries are written. */
  async finish(): Promise<void> {
    if (this.#hasGap) await this.#salvage(Number.POSITIVE_INFINITY)
  }

  /** Applies journal records until it has to wait for a load or a pause. */
  async #readSome(journal: ConsumeQueue, window: RecordWindow, from: number): Promise<void> {
    window.forget()
    for (let offset = from; offset < journal.maxOffset; offset++) {
      const result = window.find(offset)
      if (result === 'cold') return window.load()
      if (result === 'missing') return this.#handleGap(journal, window, offset)
      const input = bodyOf(window.record)
      const head = unpackHead(input)
      if (this.#hasGap && head.partIndex === 0) return this.#salvage(head.coveredFrom)
      this.#applyRecord(head, input)
      this.#nextOffset = offset + 1
      if (this.#slices.isDue(1 + window.record.bytes / BYTES_PER_STEP)) return this.#slices.pause()
    }
  }

  #applyRecord(head: EntryHead, input: Unpacker): void {
    const { state } = this
    // Skip incomplete entries: a crash can leave only an entry's first records, and damage only its last ones.
    if (head.partIndex !== this.#partialEntry.length) this.#partialEntry = []
    if (head.partIndex !== this.#partialEntry.length) return
    if (
      head.partCount > 1 &&
      this.#partialEntry.push(Buffer.from(input.bytes.subarray(input.at, input.end))) < head.partCount
    )
      return
    if (head.coveredFrom < state.coveredEnd) {
      state.cut(head.coveredFrom)
      this.#events.cut()
    }
    applyChanges(
      head.partCount > 1 ? new Unpacker(Buffer.concat(this.#partialEntry)) : input,
      state,
      this.#definitions,
    )
    if (head.partCount > 1) this.#partialEntry = []
    state.coveredEnd = head.coveredEnd
    this.bases = head
  }

  async #lastHead(journal: ConsumeQueue, window: RecordWindow): Promise<EntryHead | undefined> {
    for (let offset = journal.maxOffset - 1; offset >= window.start; offset--) {
      const head = await window.fetch(offset, (record) => unpackHead(bodyOf(record)))
      if (head) return head
    }
    return undefined
  }

  async #handleGap(journal: ConsumeQueue, window: RecordWindow, offset: number): Promise<void> {
    if (offset >= this.#acceptedEnd) {
      // Reload from the previous checkpoint, because the lost record may have been part of the last one.
      const head = await this.#lastHead(journal, window)
      this.clear()
      this.#nextOffset = head?.spareBase ?? 0
      this.#acceptedBase = head?.base ?? 0
      this.#acceptedEnd = journal.maxOffset
      return
    }
    this.#nextOffset = window.next
    this.#partialEntry = []
    this.lostAt = window.next - 1
    // A gap before the last checkpoint loses no messages, because the checkpoint lists them all.
    this.#hasGap = this.lostAt >= this.#acceptedBase
    this.#parts.log.error(
      { from: offset, end: window.next },
      'records of the queue journal are lost; messages may be delivered again, and definitions may be missing',
    )
  }

  /** Recovers the messages of lost journal entries, using the queue ids in each message's own record. */
  async #salvage(end: number): Promise<void> {
    const { scope, store } = this.#parts
    const { state } = this
    const messages = store.queues.queue(store.topic(QUEUES_TOPIC), MESSAGES_QUEUE_ID)
    const window = new RecordWindow(store, messages)
    while (state.coveredEnd < Math.min(end, messages.maxOffset)) {
      const next = await window.fetch(state.coveredEnd, (record) => restoreMessage(state, record))
      state.coveredEnd = next ?? Math.min(window.next, end)
      if (this.#slices.isDue()) await this.#slices.pause()
      if (scope.isClosed) throw shuttingDown()
    }
    this.#hasGap = false
  }
}

function bodyOf({ bodyAt, bodyEnd, buffer }: RecordScan): Unpacker {
  return new Unpacker(buffer, bodyAt, bodyEnd)
}

/** Adds a message to the queues that its record names. @returns the next message id */
function restoreMessage(state: QueueState, record: RecordScan): number {
  const id = record.queueOffset
  const message = new QueueMessage()
  unpackMessage(record, message)
  for (const { level, queueId } of listedTargets(bodyOf(record)))
    state.byId(queueId).listAt(level).push(id, message)
  return id + 1
}
