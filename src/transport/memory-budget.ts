import { HeapBudget } from '../base/heap-budget.ts'
import type { Clock, Timer } from '../base/host.ts'

const MIB = 1024 * 1024

/** The default limits if the process has no memory limit. They restrict only connection buffers. */
const DEFAULT_LIMITS: MemoryLimits = { bufferBytes: 128 * MIB }

/** The fixed overhead: Node.js, the code, young objects, unused buffers, and buffers whose size no client controls. */
const PROGRAM_BYTES = 112 * MIB

/** The minimum budgets for buffers, which must hold the largest requests, and for heap objects. */
const [BUFFER_BYTES_MIN, OBJECT_BYTES_MIN] = [48 * MIB, 32 * MIB]

/** The usable fraction of V8's heap. Above it, V8 spends most of its time on garbage collection. */
export const USABLE_HEAP_FRACTION = 0.7

export interface MemoryLimits {
  /** The limit for the buffers of unfinished requests and unread responses. */
  readonly bufferBytes: number
  /** The limit for the heap objects that clients make the broker keep (`HeapBudget`). */
  readonly objectBytes?: number
}

/** The sizes from which `memoryLimitsOf` derives the limits. */
interface MemorySizes {
  /** The setting `memoryBytesMax`. */
  readonly processBytes: number
  readonly heapBytesMax: number
  /** The size of the store's caches, including the part of the log that waits for the disk. */
  readonly cacheBytes: number
  /** The setting `connectionMemoryBytes`. */
  readonly bufferBytesMax: number
}

/** Divides a process's memory. Heap objects get only half of what remains, because their garbage needs room too. */
export function memoryLimitsOf(sizes: MemorySizes): Required<MemoryLimits> {
  const { bufferBytesMax, cacheBytes, heapBytesMax, processBytes } = sizes
  const bufferBytes = Math.floor(Math.min(bufferBytesMax, Math.max(processBytes / 8, BUFFER_BYTES_MIN)))
  const restBytes = processBytes - PROGRAM_BYTES - cacheBytes - bufferBytes
  const objectBytes = Math.min(restBytes / 2, heapBytesMax * USABLE_HEAP_FRACTION)
  return { bufferBytes, objectBytes: Math.floor(Math.max(objectBytes, OBJECT_BYTES_MIN)) }
}

/** A request or a message up to this size never waits for memory. */
export const SMALL_ITEM_BYTES = 64 * 1024

/** Interval of the check for stalled peers: those that transfer under 1/16 of their memory in `STALLED_TICKS`. */
const STALL_CHECK_INTERVAL_MS = 250
const STALLED_TICKS = 8

/** Smaller memory claims may overtake a waiting one until they total this many times the difference in size. */
const OVERTAKING_FACTOR = 64

/** A connection, as the memory budget sees it. */
export interface MemoryHolder {
  /** The memory that is counted for the connection. */
  readonly heldBytes: number
  /** The part of `heldBytes` that was granted through claims. */
  readonly grantedBytes: number
  /** The total bytes that the peer has sent and read. */
  readonly movedBytes: number
  /** Whether the peer must send or read something before the memory is free. */
  readonly waitsForPeer: boolean
  /** Closes the connection. Its memory is no longer counted when this returns. */
  evict(): void
}

/** A request for the memory of one large request or response. */
export interface MemoryClaim {
  readonly holder: MemoryHolder
  readonly bytes: number
  /** The position in the waiting order. Lower ranks are granted first. */
  readonly rank: number
  isGranted: boolean
  /** Called if the claim is granted after a wait. */
  readonly onGranted: () => void
}

/**
 * Limits the memory that a process's clients can take. `heap` covers the objects that they make it keep. The rest of
 * this class, and `limitBytes`, covers connection buffers: unfinished requests and unread responses.
 *
 * - Above a quarter of the limit, memory is scarce. Connections with unread responses pause.
 * - A large request or response claims its whole size, and waits until that fits into three quarters of the limit. So
 *   each one that has begun can finish, and small ones have the rest.
 * - While claims wait, the stalled connections that hold the most are closed.
 * - Above the limit, the connections that hold the most are closed.
 */
export class MemoryBudget {
  readonly heap: HeapBudget
  readonly limitBytes: number
  usedBytes = 0
  /** Number of connections that were closed to free memory. */
  evictedCount = 0
  /** Number of claims that had to wait. */
  waitedCount = 0
  readonly #clock: Clock
  readonly #holders = new Set<MemoryHolder>()
  /** The waiting claims, sorted by rank. */
  readonly #waitingClaims: MemoryClaim[] = []
  /** For each connection that waits for its peer: `movedBytes` at its last progress, and the ticks since then. */
  #progressByHolder = new Map<MemoryHolder, { movedBytes: number; ticks: number }>()
  readonly #granted = new Set<MemoryClaim>()
  #grantedBytes = 0
  #everGrantedBytes = 0
  #isScheduled = false
  #timer: Timer | undefined

  constructor(clock: Clock, { bufferBytes, objectBytes }: MemoryLimits = DEFAULT_LIMITS) {
    this.#clock = clock
    this.heap = new HeapBudget(objectBytes)
    this.limitBytes = bufferBytes
  }

  get isScarce(): boolean {
    return this.usedBytes * 4 > this.limitBytes
  }

  /** Whether at least 7/8 of the buffer memory limit is in use. */
  get isNearlyFull(): boolean {
    return this.usedBytes * 8 > this.limitBytes * 7
  }

  add(holder: MemoryHolder): void {
    this.#holders.add(holder)
  }

  remove(holder: MemoryHolder): void {
    this.#holders.delete(holder)
    this.#progressByHolder.delete(holder)
  }

  /** Counts memory that was allocated. A negative number counts memory that was freed. */
  count(bytes: number): void {
    this.usedBytes += bytes
    if (bytes < 0 && this.#waitingClaims.length > 0) this.#schedule()
  }

  /** Asks for memory, which is granted now or later. The claim must be passed to `release`. */
  claim(holder: MemoryHolder, wantedBytes: number, onGranted: () => void): MemoryClaim {
    const bytes = Math.min(wantedBytes, this.limitBytes / 2)
    const rank = this.#everGrantedBytes + OVERTAKING_FACTOR * bytes
    const claim = { holder, bytes, rank, isGranted: false, onGranted }
    const index = this.#waitingClaims.findLastIndex((other) => other.rank <= rank) + 1
    if (index === 0 && this.#fits(bytes)) this.#grant(claim)
    else {
      this.#waitingClaims.splice(index, 0, claim)
      this.waitedCount++
      this.#timer ??= this.#clock.after(STALL_CHECK_INTERVAL_MS, this.#closeStalled)
      this.#schedule()
    }
    return claim
  }

  release(claim: MemoryClaim): void {
    if (this.#granted.delete(claim)) this.#grantedBytes -= claim.bytes
    else this.#waitingClaims.splice(this.#waitingClaims.indexOf(claim), 1)
    if (this.#waitingClaims.length > 0) this.#schedule()
    else this.#stopWatching()
  }

  /** Closes the largest connections while the limit is exceeded. Ignores granted memory, which is soon released. */
  enforce(): void {
    if (this.usedBytes <= this.limitBytes) return
    const weightOf = ({ grantedBytes, heldBytes }: MemoryHolder): number => heldBytes - grantedBytes
    const holders = [...this.#holders].filter(({ heldBytes }) => heldBytes > 0)
    for (const holder of holders.sort((one, other) => weightOf(other) - weightOf(one))) {
      if (!this.isNearlyFull) return
      this.#evict(holder)
    }
  }

  #fits(bytes: number): boolean {
    const { limitBytes } = this
    let { usedBytes } = this
    // Count granted memory that is not allocated yet, since a connection allocates it in a later turn.
    for (const claim of this.#granted) usedBytes += Math.max(claim.bytes - claim.holder.heldBytes, 0)
    // Keep a margin, so that slow senders of large requests leave room for smaller requests.
    const leftBytes = this.#grantedBytes > 0 ? Math.min(bytes, limitBytes / 16) : 0
    const grantedBytes = this.#grantedBytes + bytes + leftBytes
    return (usedBytes + bytes) * 4 <= limitBytes * 3 && grantedBytes * 2 <= limitBytes
  }

  /** Detects a deadlock: the waiting connections hold nearly all used memory, so little is freed without a grant. */
  #isDeadlocked(): boolean {
    if (this.#grantedBytes > 0) return false
    let othersBytes = this.usedBytes
    for (const { heldBytes } of new Set(this.#waitingClaims.map(({ holder }) => holder)))
      othersBytes -= heldBytes
    return othersBytes * 8 <= this.limitBytes
  }

  #grant(claim: MemoryClaim): void {
    claim.isGranted = true
    this.#granted.add(claim)
    this.#grantedBytes += claim.bytes
    this.#everGrantedBytes += claim.bytes
    this.#progressByHolder.delete(claim.holder)
  }

  #evict(holder: MemoryHolder): void {
    this.evictedCount++
    holder.evict()
  }

  #schedule(): void {
    if (this.#isScheduled) return
    this.#isScheduled = true
    this.#clock.endOfTurn(this.#grantWaiting)
  }

  readonly #grantWaiting = (): void => {
    this.#isScheduled = false
    for (let claim = this.#waitingClaims[0]; claim; claim = this.#waitingClaims[0]) {
      if (!this.#fits(claim.bytes) && !this.#isDeadlocked()) return
      this.#waitingClaims.shift()
      this.#grant(claim)
      claim.onGranted()
    }
    this.#stopWatching()
  }

  #stopWatching(): void {
    this.#timer?.cancel()
    this.#timer = undefined
    if (this.#progressByHolder.size > 0) this.#progressByHolder.clear()
  }

  /** Closes stalled connections. It counts ticks, not time, so a pause of this process makes no peer look stalled. */
  readonly #closeStalled = (): void => {
    this.#timer = this.#clock.after(STALL_CHECK_INTERVAL_MS, this.#closeStalled)
    let wantedBytes = this.#waitingClaims.reduce((sum, { bytes }) => sum + bytes, 0)
    for (const holder of this.#findStalled().sort((one, other) => other.heldBytes - one.heldBytes)) {
      if (wantedBytes <= 0) return
      wantedBytes -= holder.heldBytes
      this.#evict(holder)
    }
  }

  #findStalled(): MemoryHolder[] {
    const before = this.#progressByHolder
    this.#progressByHolder = new Map()
    for (const holder of this.#holders) {
      if (holder.heldBytes === 0 || !holder.waitsForPeer) continue
      const { movedBytes, heldBytes } = holder
      const last = before.get(holder)
      const isStill = last && movedBytes - last.movedBytes < heldBytes / 16
      this.#progressByHolder.set(
        holder,
        isStill ? { ...last, ticks: last.ticks + 1 } : { movedBytes, ticks: 0 },
      )
    }
    return [...this.#progressByHolder]
      .filter(([, { ticks }]) => ticks >= STALLED_TICKS)
      .map(([holder]) => holder)
  }
}
