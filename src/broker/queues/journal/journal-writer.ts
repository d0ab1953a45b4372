import { MqError } from '../../../base/errors.ts'
import type { Clock, Timer } from '../../../base/host.ts'
import type { Scope } from '../../../base/scope.ts'
import type { AppendOutcome, AppendWaiter } from '../../../store/append/pending-appends.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import type { Confirmations } from '../../topics/replication/confirmations.ts'
import { Packer } from '../model/packing.ts'
import type { QueueState } from '../model/queue-state.ts'
import type { SyncNeed } from '../model/sync-need.ts'
import { JournalChanges } from './changes.ts'
import { type CheckpointOffsets, packHead } from './entry-head.ts'
import { JOURNAL_QUEUE_ID, MESSAGES_QUEUE_ID, TopicDrafts } from './queue-topic.ts'

const PART_BYTES_MAX = 32 * 1024

/** Approximate size of a journal record without changes. */
const RECORD_BYTES = 128

/**
 * Delay before non-urgent changes are written. Longer on a full disk, where a record per ack could use up the space.
 */
const LAZY_WRITE_DELAY_MS = { usual: 50, refusing: 1000 } as const

/** Retry interval for refused appends, and for entries whose sync or replication is late. */
const RETRY_MS = 20

/** Bits in the mask of durability requirements: one per required number of copies. Higher numbers share the last. */
const DEMAND_BITS = 16

export interface JournalParts {
  readonly store: MessageStore
  readonly storeHost: Buffer
  readonly clock: Clock
  readonly scope: Scope
  readonly addWork: (callback: () => void) => void
  readonly confirmations: Confirmations
}

interface JournalEvents {
  /** Adds the last changes to a journal entry. @returns a callback for when consumers may see the entry */
  sealing(): () => void
  /** Called right after a journal entry was closed. */
  sealed(): void
  /** Called when the log has dropped appended records, so that the state in memory can never match it again. */
  failed(): void
}

/** A requirement for more copies or a sync, beyond the broker's usual durability. */
interface DurabilityDemand {
  readonly copies: number
  needsSync: boolean
}

interface Waiter {
  readonly callback: (isStored: boolean) => void
  readonly needsSync: boolean
  readonly demand?: DurabilityDemand
}

interface Entry {
  /** Bodies of the records that are not appended yet. */
  readonly parts: Buffer[]
  readonly coveredEnd: number
  readonly onReadable: () => void
  readonly waiters: Waiter[]
  /** The journal offset of the entry's last record. */
  offset: number
  logEnd: number
  outcome: AppendOutcome | undefined
}

/** Writes the queue changes of one turn as one journal entry, and reports when the entry is stored. */
export class JournalWriter implements AppendWaiter {
  readonly messages: TopicDrafts
  /** Maximum bytes of changes in one journal record. */
  readonly partBytes: number
  /** The sequence number of the journal entry that gets the next change. */
  entryNumber = 0
  /** Messages below this id may be delivered: they and their journal entries are stored. */
  readableEnd: number
  /** The error that keeps an entry from being appended to the log; undefined if there is none. */
  obstacle: MqError | undefined
  /** The checkpoint offsets for the header of the next entry. */
  bases: CheckpointOffsets
  readonly #parts: JournalParts
  readonly #state: QueueState
  readonly #events: JournalEvents
  readonly #drafts: TopicDrafts
  readonly #changes = new JournalChanges()
  readonly #record = new Packer()
  /** Journal entries by stage: waiting to be appended, for the append's outcome, and to become visible to consumers. */
  readonly #unsent: Entry[] = []
  readonly #awaitingOutcome: Entry[] = []
  readonly #awaitingVisibility: Entry[] = []
  #waiters: Waiter[] = []
  /** The open entry's extra durability requirements by copy count, and all pending results with their mask bits. */
  #demands: Map<number, DurabilityDemand> | undefined
  readonly #demandResults = new Map<Promise<boolean>, number>()
  #lastEntry: Pick<Entry, 'logEnd' | 'offset'>
  #urgency: 'none' | 'lazy' | 'urgent' = 'none'
  #lazyTimer: Timer | undefined
  #retryTimer: Timer | undefined
  #isEnded = false

  constructor(parts: JournalParts, state: QueueState, bases: CheckpointOffsets, events: JournalEvents) {
    this.#parts = parts
    this.#state = state
    this.#events = events
    this.bases = bases
    this.partBytes = Math.min(PART_BYTES_MAX, parts.store.settings.commitLogFileBytes >>> 2)
    this.messages = new TopicDrafts(parts, MESSAGES_QUEUE_ID)
    this.#drafts = new TopicDrafts(parts, JOURNAL_QUEUE_ID)
    this.#lastEntry = { offset: this.#drafts.queue.nextOffset - 1, logEnd: parts.store.confirmedEnd }
    this.readableEnd = state.coveredEnd
  }

  /** Whether the writer still works, so that the log will get all changes of the queue state. */
  get isExact(): boolean {
    return !this.#isEnded
  }

  /** The offset at which the entry with the next change begins. */
  get offset(): number {
    return this.#lastEntry.offset + 1
  }

  /**
   * Opens a journal entry. Call this before appending a message, so that one write has both.
   * @param isUrgent whether the entry must be written in this turn
   */
  open(isUrgent = true): JournalChanges {
    const { addWork, scope, store } = this.#parts
    if (this.#urgency === 'urgent') return this.#changes
    this.#urgency = isUrgent ? 'urgent' : 'lazy'
    if (isUrgent) addWork(this.seal)
    else
      this.#lazyTimer ??= scope.after(
        store.refusal ? LAZY_WRITE_DELAY_MS.refusing : LAZY_WRITE_DELAY_MS.usual,
        this.#sealLazy,
      )
    return this.#changes
  }

  /** Requires more copies or a sync for the open journal entry. @returns a mask bit to pass to `whenStored` */
  demand(copies: number, needsSync: boolean): number {
    const bit = 1 << (Math.min(copies, DEMAND_BITS) - 1)
    const demand = this.#demands?.get(copies) ?? this.#openDemand(copies, bit)
    demand.needsSync ||= needsSync
    return bit
  }

  /** Calls back when all changes so far are as durable as a confirmed message. */
  whenStored(callback: (isStored: boolean) => void, need: SyncNeed = false): void {
    const waiter = {
      callback: typeof need === 'number' ? this.#afterDemands(callback, need) : callback,
      needsSync: need !== false,
    }
    if (this.#isEnded) callback(false)
    else if (this.#urgency !== 'none') {
      this.open()
      this.#waiters.push(waiter)
    } else {
      // Advance the entry number, so that callers see that later changes need another `whenStored` call.
      this.entryNumber++
      const last = this.#awaitingVisibility.at(-1)
      if (last) last.waiters.push(waiter)
      else this.#notifyWaiter(waiter, true, this.#lastEntry.logEnd)
    }
  }

  /** Closes the open journal entry and appends it. No operation may be half done. */
  readonly seal = (): void => {
    if (this.#urgency === 'none' || this.#isEnded) return
    this.#urgency = 'urgent'
    const onReadable = this.#events.sealing()
    const coveredEnd = this.messages.queue.nextOffset
    const parts = this.#splitIntoRecords(this.#changes.finishEntry(), coveredEnd)
    const offset = this.#lastEntry.offset + parts.length
    const entry = {
      parts,
      coveredEnd,
      onReadable,
      waiters: this.#waiters,
      offset,
      logEnd: 0,
      outcome: undefined,
    }
    this.#state.coveredEnd = coveredEnd
    this.#lastEntry = entry
    this.#waiters = []
    this.#demands = undefined
    this.#urgency = 'none'
    this.entryNumber++
    this.#unsent.push(entry)
    this.#awaitingVisibility.push(entry)
    this.#send()
    this.#events.sealed()
  }

  /** Called with the append outcome of each record that an entry depends on. */
  appended(outcome: AppendOutcome): void {
    if (outcome !== 'notWritable' || this.#isEnded) return
    this.#isEnded = true
    this.#parts.addWork(() => this.#events.failed())
  }

  /** Stops writing, and reports failure to all waiters. */
  end(): void {
    this.#isEnded = true
    const lists = [
      ...this.#awaitingVisibility.splice(0).map(({ waiters }) => waiters),
      this.#waiters.splice(0),
    ]
    for (const { callback } of lists.flat()) callback(false)
  }

  #openDemand(copies: number, bit: number): DurabilityDemand {
    const demand = { copies, needsSync: false }
    this.#demands ??= new Map()
    this.#demands.set(copies, demand)
    const result = new Promise<boolean>((callback) =>
      this.#waiters.push({ callback, needsSync: true, demand }),
    )
    this.open()
    this.#demandResults.set(result, bit)
    void result.then(() => this.#demandResults.delete(result))
    return demand
  }

  #afterDemands(callback: Waiter['callback'], bits: number): Waiter['callback'] {
    if (this.#demandResults.size === 0) return callback
    const results = Promise.all(
      Array.from(this.#demandResults, ([result, bit]) => (bits & bit) === 0 || result),
    )
    return (isStored) => void results.then((all) => callback(isStored && all.every(Boolean)))
  }

  readonly #sealLazy = (): void => {
    this.#lazyTimer = undefined
    this.seal()
  }

  #splitIntoRecords(content: Buffer, coveredEnd: number): Buffer[] {
    const { base, spareBase } = this.bases
    const leftBytes = Math.max(this.bases.leftBytes - content.length - RECORD_BYTES, 0)
    const coveredFrom = this.#state.coveredEnd
    const partCount = Math.ceil(content.length / this.partBytes) || 1
    const parts: Buffer[] = []
    this.bases = { base, spareBase, leftBytes }
    for (let partIndex = 0, at = 0; partIndex < partCount; partIndex++, at += this.partBytes) {
      const head = { base, spareBase, leftBytes, coveredFrom, coveredEnd, partIndex, partCount }
      const out = packHead(this.#record.clear(), head)
      out.bytes(content, at, Math.min(at + this.partBytes, content.length))
      parts.push(Buffer.from(out.buffer.subarray(0, out.end)))
    }
    return parts
  }

  #send(): void {
    const { store } = this.#parts
    try {
      for (let entry = this.#unsent[0]; entry; entry = this.#unsent[0]) {
        for (const { parts } = entry; parts[0]; parts.shift())
          store.append(
            this.#drafts.of(parts[0]),
            parts.length === 1 ? this.#lastRecordWaiter : this,
            0,
            'ending',
          )
        entry.logEnd = store.log.end
        this.#awaitingOutcome.push(entry)
        this.#unsent.shift()
      }
      this.obstacle = undefined
    } catch (error) {
      if (!(error instanceof MqError)) throw error
      this.obstacle = error
      // Fail instead of retrying if another broker has replaced this one. Unlike a full disk, that is permanent.
      if (store.tier?.refusal) this.appended('notWritable')
      this.#retryLater()
    }
  }

  readonly #lastRecordWaiter: AppendWaiter = {
    appended: (outcome) => {
      const entry = this.#awaitingOutcome.shift()
      if (entry) entry.outcome = outcome
      this.appended(outcome)
      this.#parts.addWork(this.#releaseStoredEntries)
    },
  }

  readonly #releaseStoredEntries = (): void => {
    const entries = this.#awaitingVisibility
    while (!this.#isEnded && entries[0] && entries[0].offset < this.#drafts.queue.maxOffset) {
      this.readableEnd = entries[0].coveredEnd
      entries[0].onReadable()
      this.#notifyWaiters(entries[0])
      entries.shift()
    }
    // Poll, because the store does not call back again after it has reported a wait as late.
    for (const entry of entries) {
      if (this.#isEnded || entry.outcome === undefined) return
      this.#notifyWaiters(entry)
      this.#retryLater()
    }
  }

  #retryLater(): void {
    this.#retryTimer ??= this.#parts.scope.after(RETRY_MS, () => {
      this.#retryTimer = undefined
      if (!this.#isEnded) this.#send()
      this.#releaseStoredEntries()
    })
  }

  #notifyWaiters({ logEnd, outcome, waiters }: Entry): void {
    for (const waiter of waiters) this.#notifyWaiter(waiter, outcome === 'stored', logEnd)
    waiters.length = 0
  }

  #notifyWaiter({ callback, demand, needsSync }: Waiter, isStored: boolean, end: number): void {
    const { clock, confirmations, store } = this.#parts
    if (!demand && (!needsSync || confirmations.usualCopies > 1)) {
      callback(isStored)
      return
    }
    // Confirm earlier waiters first, so that results stay in order.
    if (store.log.durableEnd >= end) confirmations.check()
    confirmations.wait({
      end,
      copies: demand?.copies ?? 1,
      needsSync: demand?.needsSync ?? needsSync,
      dueMs: clock.monoMs() + store.settings.syncFlushTimeoutMs,
      isWanted: () => true,
      ended: (outcome) => callback(isStored && outcome === 'stored'),
    })
  }
}
