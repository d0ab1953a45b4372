import { MqError } from './errors.ts'

/** What clients can make a broker keep. `other` is the part of the measured heap that no estimate explains. */
export const MEMORY_KINDS = [
  'topics',
  'groups',
  'producers',
  'users',
  'definitions',
  'bindings',
  'sessions',
  'subscriptions',
  'retained',
  'connections',
  'consumers',
  'deliveries',
  'transactions',
  'backlog',
  'other',
] as const

export type MemoryKind = (typeof MEMORY_KINDS)[number]

/** The functions are called for each new item of any kind, so they must be cheap. */
export type Estimates = Readonly<Partial<Record<MemoryKind, () => number>>>

/** An estimate of one unacknowledged delivery. */
export const DELIVERY_BYTES = 192

/** Parts of the limit: for stored state, beyond that for state that ends with its connection, and for one cache. */
const [STORED_PART, TRANSIENT_PART, CACHE_PART] = [0.8, 0.1, 1 / 8]

/** The most that one kind, and one user or connection, must leave free for the others. */
const RESERVE_PART = 1 / 16

/** The heap of a broker without clients, with the code of all protocols. */
const PROGRAM_BYTES = 32 * 1024 * 1024

/** Who asks for new state. */
export interface Requester {
  /** Clients without a user count as one. */
  readonly user?: string | undefined
  /** Whether the state ends with its connection. It is still granted when stored state has used up its part. */
  readonly isTransient?: boolean
}

/**
 * The part of the memory budget for the objects that clients make a broker keep (docs/operations/memory.md).
 *
 * - **State** is estimated by its owners: `track`. They ask `admit` before a client adds to it, but never for what
 *   they load or replicate.
 * - **Traffic**, such as unacknowledged messages, is reported with `count`. It gets what the state leaves, and a fifth of
 *   the limit in any case, so that a store above the limit is still served. Beyond that, each of its kinds gets a little.
 * - The more a kind, a user or a connection has, the more it must leave free. So none of them can take all.
 */
export class HeapBudget {
  readonly limitBytes: number
  refusedCount = 0
  /** The part of the last measurement that no estimate explains. The lower of two in a row counts as `other`. */
  unexplainedBytes = 0
  readonly #estimates = new Set<{ readonly kind: MemoryKind; readonly bytes: () => number }>()
  readonly #traffic = zeros()
  /** What each user has added of each kind since less than half of the limit was used. */
  readonly #added = new Map<string, number>()
  #trafficBytes = 0
  #otherBytes = 0
  #loadedBytes: number | undefined
  #isGranting = false

  constructor(limitBytes: number = Number.MAX_SAFE_INTEGER) {
    this.limitBytes = limitBytes
  }

  /** For state whose oldest items are dropped instead of refusing new ones. */
  get cacheBytesMax(): number {
    return this.limitBytes * CACHE_PART
  }

  /** How full it is. A user who has added most of the state, or of the traffic, is refused from about 87 on. */
  get percent(): number {
    const stateBytes = this.#stateBytes()
    const usedBytes = Math.max(stateBytes / STORED_PART, stateBytes + this.#trafficBytes)
    return Math.round((100 * usedBytes) / this.limitBytes)
  }

  /** Whether state that nobody asks for item by item should stop growing. */
  get isScarce(): boolean {
    return this.percent >= 85
  }

  get hasLoaded(): boolean {
    return this.#loadedBytes !== undefined
  }

  usage(): Record<MemoryKind, number> {
    const usage = { ...this.#traffic, other: this.#otherBytes }
    for (const { bytes, kind } of this.#estimates) usage[kind] += bytes()
    return usage
  }

  /** @returns a function that ends the calls */
  track(estimates: Estimates): () => void {
    const added = Object.entries(estimates).map(([kind, bytes]) => ({ kind: kind as MemoryKind, bytes }))
    for (const each of added) this.#estimates.add(each)
    return () => {
      for (const each of added) this.#estimates.delete(each)
    }
  }

  /** Called when a broker has loaded its state, and has no clients yet. */
  loaded(): void {
    this.#loadedBytes = this.#stateBytes() - this.#otherBytes
  }

  /** Called with the size of the heap after a full garbage collection. */
  measured(heapBytes: number): void {
    const estimatedBytes = this.#stateBytes() - this.#otherBytes + this.#trafficBytes
    const unexplainedBytes = Math.max(heapBytes - PROGRAM_BYTES - estimatedBytes, 0)
    this.#otherBytes = Math.min(unexplainedBytes, this.unexplainedBytes)
    this.unexplainedBytes = unexplainedBytes
  }

  /** Whether the state may grow by this much. If so, that counts for the user. */
  admits(kind: MemoryKind, bytes: number, requester: Requester = {}): boolean {
    const addedBytes = this.#addedWith(kind, bytes, requester)
    if (addedBytes) this.#added.set(keyOf(kind, requester), addedBytes)
    return addedBytes !== undefined
  }

  /** Like `admits`. @throws MqError outOfMemory */
  admit(kind: MemoryKind, bytes: number, requester?: Requester): void {
    if (!this.admits(kind, bytes, requester)) throw outOfMemory(kind)
  }

  /** Asks for the sum of several later calls of `admit`, and counts nothing. @throws MqError outOfMemory */
  foresee(kind: MemoryKind, bytes: number, requester: Requester = {}): void {
    // the reserve of the kind grows with it
    if (this.#addedWith(kind, bytes * (1 + RESERVE_PART), requester) === undefined) throw outOfMemory(kind)
  }

  /** Asks once for a change of several steps, so that none of them is refused. @throws MqError outOfMemory */
  granting<Result>(kind: MemoryKind, bytes: number, requester: Requester, change: () => Result): Result {
    this.admit(kind, bytes, requester)
    this.#isGranting = true
    try {
      return change()
    } finally {
      this.#isGranting = false
    }
  }

  /** Counts traffic that was added, or with a negative number, has ended. */
  count(kind: MemoryKind, bytes: number): void {
    this.#traffic[kind] += bytes
    this.#trafficBytes += bytes
  }

  /** Whether there is room for more traffic. @param ownBytes what the connection or queue would have of this kind */
  hasRoom(kind: MemoryKind, ownBytes: number, addedBytes = 0): boolean {
    const { limitBytes } = this
    const trafficBytes = this.#trafficBytes + addedBytes
    // the part for traffic, less the largest reserves
    if (trafficBytes * 10 <= limitBytes) return true
    // no kind of traffic locks out another
    if (this.#traffic[kind] + addedBytes + this.#reserveOf(ownBytes) <= limitBytes * RESERVE_PART) return true
    // the backlog must leave room for the consumers that drain it, so for them it is stored state
    const backlogBytes = kind === 'backlog' ? 0 : this.#traffic.backlog
    const stateBytes = Math.min(this.#stateBytes() + backlogBytes, limitBytes * STORED_PART) - backlogBytes
    const reserveBytes = this.#traffic[kind] * RESERVE_PART + this.#reserveOf(ownBytes)
    return stateBytes + trafficBytes + reserveBytes <= limitBytes
  }

  /** @returns what the user would have added; 0 while there is much room, undefined for a refusal */
  #addedWith(kind: MemoryKind, bytes: number, requester: Requester): number | undefined {
    if (this.#isGranting) return 0
    const { limitBytes } = this
    const stateBytes = this.#stateBytes() + bytes
    if (2 * (stateBytes + this.#trafficBytes) <= limitBytes) {
      if (this.#added.size > 0) this.#added.clear()
      return 0
    }
    const kindBytes = this.usage()[kind]
    const storedMax = Math.min(limitBytes * STORED_PART, limitBytes - this.#trafficBytes)
    const bytesMax = requester.isTransient
      ? Math.max(storedMax, (this.#loadedBytes ?? 0) + this.#otherBytes) + limitBytes * TRANSIENT_PART
      : storedMax - kindBytes * RESERVE_PART
    // what has been deleted since no longer counts
    const addedBytes = Math.min(this.#added.get(keyOf(kind, requester)) ?? 0, kindBytes) + bytes
    if (stateBytes + this.#reserveOf(addedBytes) <= bytesMax) return addedBytes
    this.refusedCount++
    return undefined
  }

  /** It rises quickly at first, so that a client with a hundred items gets room that one with thousands does not. */
  #reserveOf(ownBytes: number): number {
    return this.limitBytes * RESERVE_PART * Math.sqrt(Math.sqrt(Math.min(ownBytes / this.limitBytes, 1)))
  }

  #stateBytes(): number {
    let sum = this.#otherBytes
    for (const { bytes } of this.#estimates) sum += bytes()
    return sum
  }
}

/** The traffic of one kind that one connection has. */
export class Charge {
  bytes = 0
  readonly #budget: HeapBudget
  readonly #kind: MemoryKind
  #isClosed = false

  constructor(budget: HeapBudget, kind: MemoryKind) {
    this.#budget = budget
    this.#kind = kind
  }

  /** Whether one more small item fits. The first one always does, so that each client makes progress. */
  get hasRoom(): boolean {
    return this.bytes === 0 || this.#budget.hasRoom(this.#kind, this.bytes)
  }

  /** @throws MqError outOfMemory unless there is room for this much more */
  check(bytes: number): void {
    if (this.#budget.hasRoom(this.#kind, this.bytes + bytes, bytes)) return
    this.#budget.refusedCount++
    throw outOfMemory(this.#kind)
  }

  /** Like `count`. @throws as `check` */
  take(bytes: number): void {
    this.check(bytes)
    this.count(bytes)
  }

  /** Counts memory that was taken, or with a negative number, freed. */
  count(bytes: number): void {
    if (this.#isClosed) return
    this.bytes += bytes
    this.#budget.count(this.#kind, bytes)
  }

  /** Nothing is counted from now on. */
  close(): void {
    this.count(-this.bytes)
    this.#isClosed = true
  }
}

export function outOfMemory(kind: MemoryKind): MqError {
  return new MqError('outOfMemory', lackOfMemory(kind))
}

export function lackOfMemory(kind: MemoryKind): string {
  const what = { backlog: 'waiting messages', retained: 'retained messages' }[kind as string] ?? kind
  return `the broker has no memory for more ${what} (setting memoryBytesMax). ternmq broker summary shows what uses it`
}

function keyOf(kind: MemoryKind, { user = '' }: Requester): string {
  return `${kind} ${user}`
}

function zeros(): Record<MemoryKind, number> {
  return Object.fromEntries(MEMORY_KINDS.map((kind) => [kind, 0])) as Record<MemoryKind, number>
}
