import { MqError } from '../../../base/errors.ts'
import type { Clock, Timer } from '../../../base/host.ts'
import type { Scope } from '../../../base/scope.ts'
import type { AppendOutcome, AppendWaiter } from '../../../store/append/pending-appends.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import type { Confirmations } from '../../topics/replication/confirmations.ts'
import { Packer } from '../model/packing.ts'
import type { QueueState } from '../model/queue-state.ts'
import type { SyncNeed } from '../model/sync-need.ts'
import { Changes } from './changes.ts'
import { type Bases, packHead } from './entry-head.ts'
import { JOURNAL_QUEUE_ID, MESSAGES_QUEUE_ID, TopicDrafts } from './queue-topic.ts'

const PART_BYTES_MAX = 32 * 1024

/** About the size of a record without changes. */
const RECORD_BYTES = 128

/** How long changes wait that nobody waits for. On a full disk, a record for each ack could use up the last space. */
const LAZY_MS = { usual: 50, refusing: 1000 } as const

/** Interval for appends that were refused, and for entries whose sync or copy is late. */
const RETRY_MS = 20

/** Demands for more copies share the last bit. */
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
  /** Makes the last changes of an entry. @returns a function for the time when consumers may see it */
  sealing(): () => void
  /** See `QueueListener`. */
  sealed(): void
  /** Called when the log has taken back records, so that the state is ahead of it for good. */
  failed(): void
}

/** What a record needs beyond the broker's usual durability. See `Requirement`. */
interface Demand {
  readonly copies: number
  needsSync: boolean
}

interface Waiter {
  readonly callback: (isStored: boolean) => void
  readonly needsSync: boolean
  readonly demand?: Demand
}

interface Entry {
  /** Bodies of the records that are not appended yet. */
  readonly parts: Buffer[]
  readonly coveredEnd: number
  readonly onReadable: () => void
  readonly waiters: Waiter[]
  /** Of its last record. */
  offset: number
  logEnd: number
  outcome: AppendOutcome | undefined
}

/** Writes the changes of a turn as one entry, and reports when that is stored. */
export class JournalWriter implements AppendWaiter {
  readonly messages: TopicDrafts
  /** The content of one record. */
  readonly partBytes: number
  /** Identifies the entry that gets the next change. */
  entryNumber = 0
  /** Messages below this id are stored, and so are their entries. */
  readableEnd: number
  /** Why an entry waits for the log; undefined if none does. */
  obstacle: MqError | undefined
  /** For the next entry. */
  bases: Bases
  readonly #parts: JournalParts
  readonly #state: QueueState
  readonly #events: JournalEvents
  readonly #drafts: TopicDrafts
  readonly #changes = new Changes()
  readonly #record = new Packer()
  /** The entries that wait for their append, for its outcome, and for consumers to see them. */
  readonly #unsent: Entry[] = []
  readonly #unanswered: Entry[] = []
  readonly #unreadable: Entry[] = []
  #waiters: Waiter[] = []
  /** Those of the open entry by their copies, and the results of all that are not decided with their bits. */
  #demands: Map<number, Demand> | undefined
  readonly #demanded = new Map<Promise<boolean>, number>()
  #last: Pick<Entry, 'logEnd' | 'offset'>
  #urgency: 'none' | 'lazy' | 'urgent' = 'none'
  #lazyTimer: Timer | undefined
  #retryTimer: Timer | undefined
  #isEnded = false

  constructor(parts: JournalParts, state: QueueState, bases: Bases, events: JournalEvents) {
    this.#parts = parts
    this.#state = state
    this.#events = events
    this.bases = bases
    this.partBytes = Math.min(PART_BYTES_MAX, parts.store.settings.commitLogFileBytes >>> 2)
    this.messages = new TopicDrafts(parts, MESSAGES_QUEUE_ID)
    this.#drafts = new TopicDrafts(parts, JOURNAL_QUEUE_ID)
    this.#last = { offset: this.#drafts.queue.nextOffset - 1, logEnd: parts.store.confirmedEnd }
    this.readableEnd = state.coveredEnd
  }

  /** Whether the log will get all changes of the state. */
  get isExact(): boolean {
    return !this.#isEnded
  }

  /** The offset at which the entry with the next change begins. */
  get offset(): number {
    return this.#last.offset + 1
  }

  /**
   * Opens an entry. Call this before a message is appended, so that one write has both.
   * @param isUrgent whether it is written in this turn
   */
  open(isUrgent = true): Changes {
    const { addWork, scope, store } = this.#parts
    if (this.#urgency === 'urgent') return this.#changes
    this.#urgency = isUrgent ? 'urgent' : 'lazy'
    if (isUrgent) addWork(this.seal)
    else this.#lazyTimer ??= scope.after(store.refusal ? LAZY_MS.refusing : LAZY_MS.usual, this.#sealLazy)
    return this.#changes
  }

  /** See `QueueEngine.demand`. */
  demand(copies: number, needsSync: boolean): number {
    const bit = 1 << (Math.min(copies, DEMAND_BITS) - 1)
    const demand = this.#demands?.get(copies) ?? this.#openDemand(copies, bit)
    demand.needsSync ||= needsSync
    return bit
  }

  /** See `QueueEngine.whenStored`. */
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
      // this call does not cover later changes
      this.entryNumber++
      const last = this.#unreadable.at(-1)
      if (last) last.waiters.push(waiter)
      else this.#answer(waiter, true, this.#last.logEnd)
    }
  }

  /** Ends the open entry. No operation may be half done. */
  readonly seal = (): void => {
    if (this.#urgency === 'none' || this.#isEnded) return
    this.#urgency = 'urgent'
    const onReadable = this.#events.sealing()
    const coveredEnd = this.messages.queue.nextOffset
    const parts = this.#split(this.#changes.take(), coveredEnd)
    const offset = this.#last.offset + parts.length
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
    this.#last = entry
    this.#waiters = []
    this.#demands = undefined
    this.#urgency = 'none'
    this.entryNumber++
    this.#unsent.push(entry)
    this.#unreadable.push(entry)
    this.#send()
    this.#events.sealed()
  }

  /** For all records on which an entry depends. */
  appended(outcome: AppendOutcome): void {
    if (outcome !== 'notWritable' || this.#isEnded) return
    this.#isEnded = true
    this.#parts.addWork(() => this.#events.failed())
  }

  /** Writes nothing more, and fails all that wait. */
  end(): void {
    this.#isEnded = true
    const lists = [...this.#unreadable.splice(0).map(({ waiters }) => waiters), this.#waiters.splice(0)]
    for (const { callback } of lists.flat()) callback(false)
  }

  #openDemand(copies: number, bit: number): Demand {
    const demand = { copies, needsSync: false }
    this.#demands ??= new Map()
    this.#demands.set(copies, demand)
    const result = new Promise<boolean>((callback) =>
      this.#waiters.push({ callback, needsSync: true, demand }),
    )
    this.open()
    this.#demanded.set(result, bit)
    void result.then(() => this.#demanded.delete(result))
    return demand
  }

  #afterDemands(callback: Waiter['callback'], bits: number): Waiter['callback'] {
    if (this.#demanded.size === 0) return callback
    const results = Promise.all(Array.from(this.#demanded, ([result, bit]) => (bits & bit) === 0 || result))
    return (isStored) => void results.then((all) => callback(isStored && all.every(Boolean)))
  }

  readonly #sealLazy = (): void => {
    this.#lazyTimer = undefined
    this.seal()
  }

  #split(content: Buffer, coveredEnd: number): Buffer[] {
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
          store.append(this.#drafts.of(parts[0]), parts.length === 1 ? this.#lastPart : this, 0, 'ending')
        entry.logEnd = store.log.end
        this.#unanswered.push(entry)
        this.#unsent.shift()
      }
      this.obstacle = undefined
    } catch (error) {
      if (!(error instanceof MqError)) throw error
      this.obstacle = error
      // unlike a full disk, the replacement of a broker does not pass
      if (store.tier?.refusal) this.appended('notWritable')
      this.#retryLater()
    }
  }

  readonly #lastPart: AppendWaiter = {
    appended: (outcome) => {
      const entry = this.#unanswered.shift()
      if (entry) entry.outcome = outcome
      this.appended(outcome)
      this.#parts.addWork(this.#passOn)
    },
  }

  readonly #passOn = (): void => {
    const entries = this.#unreadable
    while (!this.#isEnded && entries[0] && entries[0].offset < this.#drafts.queue.maxOffset) {
      this.readableEnd = entries[0].coveredEnd
      entries[0].onReadable()
      this.#answerAll(entries[0])
      entries.shift()
    }
    // the store does not report the end of a wait that it has reported as late
    for (const entry of entries) {
      if (this.#isEnded || entry.outcome === undefined) return
      this.#answerAll(entry)
      this.#retryLater()
    }
  }

  #retryLater(): void {
    this.#retryTimer ??= this.#parts.scope.after(RETRY_MS, () => {
      this.#retryTimer = undefined
      if (!this.#isEnded) this.#send()
      this.#passOn()
    })
  }

  #answerAll({ logEnd, outcome, waiters }: Entry): void {
    for (const waiter of waiters) this.#answer(waiter, outcome === 'stored', logEnd)
    waiters.length = 0
  }

  #answer({ callback, demand, needsSync }: Waiter, isStored: boolean, end: number): void {
    const { clock, confirmations, store } = this.#parts
    if (!demand && (!needsSync || confirmations.usualCopies > 1)) {
      callback(isStored)
      return
    }
    // earlier waiters must get their results first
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
