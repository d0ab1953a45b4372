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
import type { Definitions } from '../model/queue-owner.ts'
import { QueueState } from '../model/queue-state.ts'
import { applyChanges } from './changes.ts'
import { type Bases, type EntryHead, unpackHead } from './entry-head.ts'
import { unpackMessage } from './message-record.ts'
import { MESSAGES_QUEUE_ID } from './queue-topic.ts'
import { RecordWindow } from './record-window.ts'
import { namedTargets } from './targets.ts'

const STEPS_PER_SLICE = 16_384
const BYTES_PER_STEP = 256

export interface ReplayParts {
  readonly store: MessageStore
  readonly clock: Clock
  readonly scope: Scope
  readonly log: Logger
}

interface ReplayEvents {
  /** Called when the state begins again. */
  cleared(): void
  /** Called when an entry uses ids again. */
  cut(): void
}

/**
 * Builds the state from the journal, and keeps it current at a replica. Its methods throw AwaitsRepair, MqError
 * shuttingDown or the disk's error, and can be called again then.
 */
export class JournalReplay {
  state = new QueueState()
  /** Those of the last entry. Undefined before the first one. */
  bases: Bases | undefined
  /** The last offset without a record; -1 if there was none. */
  lostAt = -1
  readonly #parts: ReplayParts
  readonly #definitions: ReadonlyMap<number, Definitions>
  readonly #events: ReplayEvents
  readonly #slices: WorkSlices
  /** Undefined until the beginning is chosen. */
  #next: number | undefined
  /** Base and end of the journal when a gap made the load begin at the spare base. Gaps before that end are accepted. */
  #acceptedBase = 0
  #acceptedEnd = 0
  /** Whether an entry is missing after the last one. */
  #hasGap = false
  /** The first parts of an entry. */
  #begun: Buffer[] = []

  constructor(parts: ReplayParts, definitions: ReadonlyMap<number, Definitions>, events: ReplayEvents) {
    this.#parts = parts
    this.#definitions = definitions
    this.#events = events
    this.#slices = new WorkSlices(parts.clock, STEPS_PER_SLICE)
  }

  /** Whether no record since the last restatement is lost. */
  get isExact(): boolean {
    return this.lostAt < this.#acceptedBase
  }

  /** The offset of the next record to read. */
  get offset(): number {
    return this.#next ?? 0
  }

  /** Forgets all that was read. */
  clear(): void {
    this.state = new QueueState()
    this.bases = undefined
    this.lostAt = -1
    this.#next = undefined
    this.#acceptedEnd = 0
    this.#hasGap = false
    this.#begun = []
    this.#events.cleared()
    for (const each of this.#definitions.values()) each.clear()
  }

  /** Applies all records that the journal has. */
  async catchUp(journal: ConsumeQueue): Promise<void> {
    // a restatement after the damage is exact again
    if (this.lostAt >= this.#acceptedBase && this.lostAt < (this.bases?.base ?? 0)) this.clear()
    if ((this.#next ?? 0) === journal.maxOffset) return
    const window = new RecordWindow(this.#parts.store, journal)
    this.#next ??= (await this.#lastHead(journal, window))?.base ?? 0
    while (this.#next < journal.maxOffset) {
      await this.#readSome(journal, window, this.#next)
      if (this.#parts.scope.isClosed) throw shuttingDown()
    }
  }

  /** Called before new entries are written. */
  async finish(): Promise<void> {
    if (this.#hasGap) await this.#salvage(Number.POSITIVE_INFINITY)
  }

  /** Reads until it has to wait. */
  async #readSome(journal: ConsumeQueue, window: RecordWindow, from: number): Promise<void> {
    window.forget()
    for (let offset = from; offset < journal.maxOffset; offset++) {
      const result = window.find(offset)
      if (result === 'cold') return window.load()
      if (result === 'missing') return this.#passGap(journal, window, offset)
      const input = bodyOf(window.record)
      const head = unpackHead(input)
      if (this.#hasGap && head.partIndex === 0) return this.#salvage(head.coveredFrom)
      this.#take(head, input)
      this.#next = offset + 1
      if (this.#slices.isDue(1 + window.record.bytes / BYTES_PER_STEP)) return this.#slices.pause()
    }
  }

  #take(head: EntryHead, input: Unpacker): void {
    const { state } = this
    // a crash can leave the first parts of an entry, and damage the last ones
    if (head.partIndex !== this.#begun.length) this.#begun = []
    if (head.partIndex !== this.#begun.length) return
    if (
      head.partCount > 1 &&
      this.#begun.push(Buffer.from(input.bytes.subarray(input.at, input.end))) < head.partCount
    )
      return
    if (head.coveredFrom < state.coveredEnd) {
      state.cut(head.coveredFrom)
      this.#events.cut()
    }
    applyChanges(
      head.partCount > 1 ? new Unpacker(Buffer.concat(this.#begun)) : input,
      state,
      this.#definitions,
    )
    if (head.partCount > 1) this.#begun = []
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

  async #passGap(journal: ConsumeQueue, window: RecordWindow, offset: number): Promise<void> {
    if (offset >= this.#acceptedEnd) {
      // the lost record may have restated something that only the restatement before it has
      const head = await this.#lastHead(journal, window)
      this.clear()
      this.#next = head?.spareBase ?? 0
      this.#acceptedBase = head?.base ?? 0
      this.#acceptedEnd = journal.maxOffset
      return
    }
    this.#next = window.next
    this.#begun = []
    this.lostAt = window.next - 1
    // the last restatement has the messages of all earlier entries
    this.#hasGap = this.lostAt >= this.#acceptedBase
    this.#parts.log.error(
      { from: offset, end: window.next },
      'records of the queue journal are lost; messages may be delivered again, and definitions may be missing',
    )
  }

  /** Adds the messages of lost entries to the queues that their own records name. */
  async #salvage(end: number): Promise<void> {
    const { scope, store } = this.#parts
    const { state } = this
    const messages = store.queues.queue(store.topic(QUEUES_TOPIC), MESSAGES_QUEUE_ID)
    const window = new RecordWindow(store, messages)
    while (state.coveredEnd < Math.min(end, messages.maxOffset)) {
      const next = await window.fetch(state.coveredEnd, (record) => restore(state, record))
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

/** @returns the next id */
function restore(state: QueueState, record: RecordScan): number {
  const id = record.queueOffset
  const message = new QueueMessage()
  unpackMessage(record, message)
  for (const { level, queueId } of namedTargets(bodyOf(record)))
    state.byId(queueId).listAt(level).push(id, message)
  return id + 1
}
