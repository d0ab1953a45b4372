import { MqError } from './errors.ts'

/** Categories of heap use that clients cause. `other` is the measured heap that no estimate explains. */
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

/** Heap estimators in bytes, by category. They run for each new item of any category, so they must be cheap. */
export type HeapEstimators = Readonly<Partial<Record<MemoryKind, () => number>>>

/** Estimated heap bytes of one unacknowledged delivery. */
export const DELIVERY_BYTES = 192

/** Fractions of the heap budget: for stored state, extra for per-connection state, and for one cache. */
const [STORED_PART, TRANSIENT_PART, CACHE_PART] = [0.8, 0.1, 1 / 8]

/** Maximum fraction of the limit that one memory category, user or connection must leave free for others. */
const RESERVE_FRACTION = 1 / 16

/** The heap of a broker without clients, with the code of all protocols. */
const PROGRAM_BYTES = 32 * 1024 * 1024

/** Describes the client that requests memory for new state. */
export interface MemoryRequester {
  /** The user to charge. All anonymous clients count as one user. */
  readonly user?: string | undefined
  /** Whether the state ends with its connection. Such state is granted even if stored state has used up its quota. */
  readonly isTransient?: boolean
}

/**
 * Limits the heap for objects that a broker keeps for its clients (docs/operations/sizing.md#memory).
 *
 * - **State**: its owners register estimates with `track`. They call `admit` before a client adds state, but never for
 *   what they load or replicate.
 * - **Traffic**, such as unacknowledged messages, is reported with `count`. It gets what the state leaves, and at least
 *   a fifth of the limit, so that a store above the limit is still served. Beyond that, each category gets a little.
 * - The more a category, user or connection has, the more it must leave free, so none can take all.
 */
export class HeapBudget {
  readonly limitBytes: number
  refusedCount = 0
  /** Measured heap bytes that no estimate explains. The lower of the last two values is the category `other`. */
  unexplainedBytes = 0
  readonly #estimators = new Set<{ readonly kind: MemoryKind; readonly bytes: () => number }>()
  readonly #traffic = zeroUsage()
  /** Bytes added per user and category since usage was last below half of the limit. */
  readonly #addedBytesByUser = new Map<string, number>()
  #trafficBytes = 0
  #otherBytes = 0
  #loadedBytes: number | undefined
  #isPreAdmitted = false

  constructor(limitBytes: number = Number.MAX_SAFE_INTEGER) {
    this.limitBytes = limitBytes
  }

  /** Size limit of one cache: state that evicts its oldest items instead of refusing new ones. */
  get cacheBytesMax(): number {
    return this.limitBytes * CACHE_PART
  }

  /** Heap budget usage in percent. From about 87 %, the user who has added the most is refused more memory. */
  get percent(): number {
    const stateBytes = this.#stateBytes()
    const usedBytes = Math.max(stateBytes / STORED_PART, stateBytes + this.#trafficBytes)
    return Math.round((100 * usedBytes) / this.limitBytes)
  }

  /** Whether the budget is nearly full, so that state which grows without calling `admit` should stop growing. */
  get isScarce(): boolean {
    return this.percent >= 85
  }

  get hasLoaded(): boolean {
    return this.#loadedBytes !== undefined
  }

  usage(): Record<MemoryKind, number> {
    const usage = { ...this.#traffic, other: this.#otherBytes }
    for (const { bytes, kind } of this.#estimators) usage[kind] += bytes()
    return usage
  }

  /** Registers heap estimators. @returns a function that unregisters them */
  track(estimates: HeapEstimators): () => void {
    const added = Object.entries(estimates).map(([kind, bytes]) => ({ kind: kind as MemoryKind, bytes }))
    for (const each of added) this.#estimators.add(each)
    return () => {
      for (const each of added) this.#estimators.delete(each)
    }
  }

  /** Called when a broker has loaded its state, and has no clients yet. */
  markLoaded(): void {
    this.#loadedBytes = this.#stateBytes() - this.#otherBytes
  }

  /** Called with the size of the heap after a full garbage collection. */
  recordHeapSize(heapBytes: number): void {
    const estimatedBytes = this.#stateBytes() - this.#otherBytes + this.#trafficBytes
    const unexplainedBytes = Math.max(heapBytes - PROGRAM_BYTES - estimatedBytes, 0)
    this.#otherBytes = Math.min(unexplainedBytes, this.unexplainedBytes)
    this.unexplainedBytes = unexplainedBytes
  }

  /** Whether state may grow by `bytes`. If so, the bytes are charged to the requesting user. */
  admits(kind: MemoryKind, bytes: number, requester: MemoryRequester = {}): boolean {
    const addedBytes = this.#userBytesAfter(kind, bytes, requester)
    if (addedBytes) this.#addedBytesByUser.set(keyOf(kind, requester), addedBytes)
    return addedBytes !== undefined
  }

  /** Charges `bytes` of new state to the requesting user. @throws MqError outOfMemory if they do not fit */
  admit(kind: MemoryKind, bytes: number, requester?: MemoryRequester): void {
    if (!this.admits(kind, bytes, requester)) throw outOfMemory(kind)
  }

  /** Checks room for the sum of several later `admit` calls, and charges nothing. @throws MqError outOfMemory */
  checkRoomFor(kind: MemoryKind, bytes: number, requester: MemoryRequester = {}): void {
    // Also count the headroom that this category must leave free, which grows with the added bytes.
    if (this.#userBytesAfter(kind, bytes * (1 + RESERVE_FRACTION), requester) === undefined)
      throw outOfMemory(kind)
  }

  /** Admits `bytes` once, then runs `change` with all its `admit` calls granted. @throws MqError outOfMemory */
  runAdmitted<Result>(
    kind: MemoryKind,
    bytes: number,
    requester: MemoryRequester,
    change: () => Result,
  ): Result {
    this.admit(kind, bytes, requester)
    this.#isPreAdmitted = true
    try {
      return change()
    } finally {
      this.#isPreAdmitted = false
    }
  }

  /** Adds bytes of traffic, such as unacknowledged messages, to the usage. Negative bytes release them. */
  count(kind: MemoryKind, bytes: number): void {
    this.#traffic[kind] += bytes
    this.#trafficBytes += bytes
  }

  /** Whether more traffic fits. @param ownBytes the total of the connection or queue in this category */
  hasRoom(kind: MemoryKind, ownBytes: number, addedBytes = 0): boolean {
    const { limitBytes } = this
    const trafficBytes = this.#trafficBytes + addedBytes
    // Traffic up to a tenth of the limit always fits: its guaranteed fifth, minus the largest possible headroom.
    if (trafficBytes * 10 <= limitBytes) return true
    // Each traffic category gets a small minimum, so that one cannot starve another.
    if (this.#traffic[kind] + addedBytes + this.#reserveOf(ownBytes) <= limitBytes * RESERVE_FRACTION)
      return true
    // Other traffic treats the backlog as stored state, so that consumers still get the memory to drain it.
    const backlogBytes = kind === 'backlog' ? 0 : this.#traffic.backlog
    const stateBytes = Math.min(this.#stateBytes() + backlogBytes, limitBytes * STORED_PART) - backlogBytes
    const reserveBytes = this.#traffic[kind] * RESERVE_FRACTION + this.#reserveOf(ownBytes)
    return stateBytes + trafficBytes + reserveBytes <= limitBytes
  }

  /** @returns the user's added bytes including `bytes`; 0 if memory is plentiful, undefined to refuse */
  #userBytesAfter(kind: MemoryKind, bytes: number, requester: MemoryRequester): number | undefined {
    if (this.#isPreAdmitted) return 0
    const { limitBytes } = this
    const stateBytes = this.#stateBytes() + bytes
    if (2 * (stateBytes + this.#trafficBytes) <= limitBytes) {
      if (this.#addedBytesByUser.size > 0) this.#addedBytesByUser.clear()
      return 0
    }
    const kindBytes = this.usage()[kind]
    const storedMax = Math.min(limitBytes * STORED_PART, limitBytes - this.#trafficBytes)
    const bytesMax = requester.isTransient
      ? Math.max(storedMax, (this.#loadedBytes ?? 0) + this.#otherBytes) + limitBytes * TRANSIENT_PART
      : storedMax - kindBytes * RESERVE_FRACTION
    // Cap the user's bytes at the category's current total, so that deleted state no longer counts.
    const addedBytes = Math.min(this.#addedBytesByUser.get(keyOf(kind, requester)) ?? 0, kindBytes) + bytes
    if (stateBytes + this.#reserveOf(addedBytes) <= bytesMax) return addedBytes
    this.refusedCount++
    return undefined
  }

  /** Bytes that a client must leave free. Rises steeply at first, so small clients get room that large ones do not. */
  #reserveOf(ownBytes: number): number {
    return this.limitBytes * RESERVE_FRACTION * Math.sqrt(Math.sqrt(Math.min(ownBytes / this.limitBytes, 1)))
  }

  #stateBytes(): number {
    let sum = this.#otherBytes
    for (const { bytes } of this.#estimators) sum += bytes()
    return sum
  }
}

/** Accounts one connection's traffic of one category against the `HeapBudget`. */
export class ConnectionCharge {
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

  /** Checks for room, then counts the bytes. @throws as `check` */
  reserve(bytes: number): void {
    this.check(bytes)
    this.count(bytes)
  }

  /** Counts memory that was taken, or with a negative number, freed. */
  count(bytes: number): void {
    if (this.#isClosed) return
    this.bytes += bytes
    this.#budget.count(this.#kind, bytes)
  }

  /** Releases all counted bytes, and ignores later counts. */
  close(): void {
    this.count(-this.bytes)
    this.#isClosed = true
  }
}

export function outOfMemory(kind: MemoryKind): MqError {
  return new MqError('outOfMemory', outOfMemoryText(kind))
}

export function outOfMemoryText(kind: MemoryKind): string {
  const what = { backlog: 'waiting messages', retained: 'retained messages' }[kind as string] ?? kind
  return `the broker has no memory for more ${what} (setting memoryBytesMax). ternmq broker summary shows what uses it`
}

function keyOf(kind: MemoryKind, { user = '' }: MemoryRequester): string {
  return `${kind} ${user}`
}

function zeroUsage(): Record<MemoryKind, number> {
  return Object.fromEntries(MEMORY_KINDS.map((kind) => [kind, 0])) as Record<MemoryKind, number>
}
