import { NEVER_MS } from '../../protocol/batch/latest-time.ts'
import type { ConsumeQueue } from '../consume-queue/consume-queue.ts'
import { ANY_TAG } from '../consume-queue/queue-entry.ts'
import type { MessageDraft } from './message-draft.ts'

/** Result of storing a message. */
export type AppendOutcome =
  /** Stored as the flush mode requires. */
  | 'stored'
  /** Written, but not synced to disk in time. Survives a crash of the process, but maybe not of the machine. */
  | 'flushTimeout'
  /** Stored locally as the flush mode requires, but not replicated in time. Lost if this machine is lost. */
  | 'replicaTimeout'
  /** Not stored. */
  | 'notWritable'

/** Receives the results of appended messages. One object serves many messages, distinguished by their tokens. */
export interface AppendWaiter {
  /**
   * Called once per message, in the order of the log. Must not throw, because others wait for the
   * same write.
   * @param token the token passed with the message
   */
  appended(
    outcome: AppendOutcome,
    token: number,
    queueId: number,
    queueOffset: number,
    physicalOffset: number,
  ): void
}

const CAPACITY_MIN = 1024

/**
 * Messages that were appended and are not confirmed yet. A queue of parallel arrays, so that no
 * object is created per message. Indices run from `head` to `tail`.
 */
export class PendingAppends {
  head = 0
  tail = 0
  ends = new Float64Array(CAPACITY_MIN)
  bytes = new Int32Array(CAPACITY_MIN)
  queueOffsets = new Float64Array(CAPACITY_MIN)
  /** Number of queue offsets that each record covers: more than 1 for a batch. */
  counts = new Int32Array(CAPACITY_MIN)
  tagsCodes = new Float64Array(CAPACITY_MIN)
  storedMs = new Float64Array(CAPACITY_MIN)
  /** For each record, the latest timestamp that its producer has set. */
  latestMs = new Float64Array(CAPACITY_MIN)
  tokens = new Float64Array(CAPACITY_MIN)
  /** Index of the message's first key in `keys`. Its keys end where those of the next message begin. */
  keysAt = new Int32Array(CAPACITY_MIN)
  queues: (ConsumeQueue | undefined)[] = new Array(CAPACITY_MIN)
  queueIds = new Int32Array(CAPACITY_MIN)
  /** For each message, 1 if its response is sent without waiting for the disk sync. */
  skipsSync = new Uint8Array(CAPACITY_MIN)
  waiters: (AppendWaiter | undefined)[] = new Array(CAPACITY_MIN)
  keys = new Int32Array(CAPACITY_MIN)
  keysEnd = 0

  get count(): number {
    return this.tail - this.head
  }

  /** Makes room for one more message with this many keys. */
  reserve(keyCount: number): void {
    if (this.tail === this.ends.length) this.#makeRoom()
    if (this.keysEnd + keyCount > this.keys.length) this.#growKeys(keyCount)
  }

  /** Makes room for this many more messages. */
  reserveMany(count: number): void {
    if (this.tail + count <= this.ends.length) return
    if (this.head > 0) this.#compact()
    if (this.tail + count > this.ends.length) this.#grow(this.tail + count + CAPACITY_MIN)
  }

  /**
   * Adds a message without a waiter.
   * @param end log offset after its record
   * @returns its index
   */
  add(draft: MessageDraft, end: number, bytes: number): number {
    const { isBatch, keys } = draft
    this.reserve(keys.count)
    const index = this.tail++
    this.ends[index] = end
    this.bytes[index] = bytes
    this.queues[index] = draft.isQueued ? draft.queue : undefined
    this.queueIds[index] = draft.queueId
    this.queueOffsets[index] = draft.queueOffset
    this.counts[index] = isBatch ? draft.count : 1
    this.tagsCodes[index] = isBatch ? ANY_TAG : draft.tagsCode
    this.storedMs[index] = draft.storeTimestampMs
    this.latestMs[index] = draft.isMarker ? NEVER_MS : draft.bornTimestampMs
    this.skipsSync[index] = draft.waitsForDisk ? 0 : 1
    this.keysAt[index] = this.keysEnd
    for (let i = 0; i < keys.count; i++) this.keys[this.keysEnd++] = keys.hashes[i] as number
    return index
  }

  /** Adds the messages of `other`, without their waiters. `other` must still have all messages ever added to it. */
  addAll(other: PendingAppends): void {
    const { count } = other
    this.reserveMany(count)
    if (this.keysEnd + other.keysEnd > this.keys.length) this.#growKeys(other.keysEnd)
    const { tail, keysEnd, keysAt, queues } = this
    const sources = other.#typedArrays()
    for (const [at, column] of this.#typedArrays().entries())
      column.set((sources[at] as TypedColumn).subarray(0, count), tail)
    this.keys.set(other.keys.subarray(0, other.keysEnd), keysEnd)
    for (let i = 0; i < count; i++) {
      keysAt[tail + i] = keysEnd + (other.keysAt[i] as number)
      queues[tail + i] = other.queues[i]
    }
    this.tail += count
    this.keysEnd += other.keysEnd
  }

  /** Position in `keys` after the last key hash of the message at this index. */
  keysEndAt(index: number): number {
    return index + 1 < this.tail ? (this.keysAt[index + 1] as number) : this.keysEnd
  }

  /** Removes the message at `head`. */
  shift(): void {
    this.queues[this.head] = undefined
    this.waiters[this.head] = undefined
    this.head++
    if (this.head < this.tail) return
    this.head = 0
    this.tail = 0
    this.keysEnd = 0
  }

  /** Removes the message that was added last. */
  pop(): void {
    this.tail--
    this.keysEnd = this.keysAt[this.tail] as number
    this.queues[this.tail] = undefined
    this.waiters[this.tail] = undefined
  }

  #makeRoom(): void {
    if (this.head >= this.ends.length / 2) this.#compact()
    else this.#grow(2 * this.ends.length)
  }

  #compact(): void {
    const { head, tail } = this
    const keysBegin = this.keysAt[head] as number
    for (const column of this.#typedArrays()) column.copyWithin(0, head, tail)
    this.queues.copyWithin(0, head, tail)
    this.waiters.copyWithin(0, head, tail)
    this.queues.fill(undefined, tail - head)
    this.waiters.fill(undefined, tail - head)
    this.keys.copyWithin(0, keysBegin, this.keysEnd)
    for (let i = 0; i < tail - head; i++) this.keysAt[i] = (this.keysAt[i] as number) - keysBegin
    this.keysEnd -= keysBegin
    this.head = 0
    this.tail = tail - head
  }

  #grow(capacity: number): void {
    this.ends = copyInto(this.ends, new Float64Array(capacity))
    this.bytes = copyInto(this.bytes, new Int32Array(capacity))
    this.queueOffsets = copyInto(this.queueOffsets, new Float64Array(capacity))
    this.counts = copyInto(this.counts, new Int32Array(capacity))
    this.tagsCodes = copyInto(this.tagsCodes, new Float64Array(capacity))
    this.storedMs = copyInto(this.storedMs, new Float64Array(capacity))
    this.latestMs = copyInto(this.latestMs, new Float64Array(capacity))
    this.tokens = copyInto(this.tokens, new Float64Array(capacity))
    this.keysAt = copyInto(this.keysAt, new Int32Array(capacity))
    this.queueIds = copyInto(this.queueIds, new Int32Array(capacity))
    this.skipsSync = copyInto(this.skipsSync, new Uint8Array(capacity))
    this.queues.length = capacity
    this.waiters.length = capacity
  }

  #growKeys(keyCount: number): void {
    this.keys = copyInto(this.keys, new Int32Array(Math.max(this.keys.length * 2, this.keysEnd + keyCount)))
  }

  #typedArrays(): TypedColumn[] {
    return [
      this.ends,
      this.bytes,
      this.queueOffsets,
      this.counts,
      this.tagsCodes,
      this.storedMs,
      this.latestMs,
      this.tokens,
      this.keysAt,
      this.queueIds,
      this.skipsSync,
    ]
  }
}

type TypedColumn = Float64Array | Int32Array | Uint8Array

function copyInto<Values extends TypedColumn>(from: Values, to: Values): Values {
  to.set(from)
  return to
}
