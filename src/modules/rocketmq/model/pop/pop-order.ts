import { highestOf } from '../../../../base/lists.ts'
import type { Steps } from '../../../../base/steps.ts'
import type { MetadataTable } from '../../../../broker/tables/metadata/metadata.ts'
import type { FastJsonObject } from '../../../../protocol/json/fastjson.ts'
import type { JsonBody } from '../../../../protocol/json/json-fields.ts'
import {
  type ConsumerOrderTable,
  consumerOrderTableJson,
  decodeConsumerOrderTable,
  decodeOrderInfo,
  encodeOrderInfo,
  type OrderInfo,
} from '../bodies/consumer-order-info.ts'

/** A queue, and a group that consumes it. */
export interface GroupQueue {
  readonly group: string
  readonly topic: string
  readonly queueId: number
}

/** Messages taken by an ordered pop. */
export interface OrderedTake {
  readonly popTimeMs: number
  readonly invisibleMs: number
  readonly queueOffsets: readonly number[]
  readonly attemptId: string | undefined
}

/** A queue's ordered pop state is deleted if the group has not popped from the queue for a day. */
const IDLE_MS_MAX = 24 * 3_600_000

/**
 * Keeps the order of queues that groups pop in order. While messages of the last pop are neither
 * acknowledged nor visible again, no other client may pop from the queue (RocketMQ's
 * ConsumerOrderInfoManager and consumerOrderInfo.json).
 *
 * Ordered pops use no check points and write to no retry topic: messages that are not acknowledged
 * in time are popped again from the same queue. Each change is in the journal before the responses of the
 * turn are sent. Has no clock or I/O: callers pass the time.
 */
export class PopOrder implements MetadataTable {
  readonly fileName = 'consumerOrderInfo.json'
  readonly about = 'unacknowledged messages of ordered pops'
  readonly journalKind = 'p'
  readonly syncsAtOnce = false
  onChange: (text: string) => void = () => undefined
  /** The last ordered pop of each queue, by `topic@group` and then by queue id. */
  readonly #table = new Map<string, Map<number, OrderInfo>>()
  /** The maps in `#table` that no snapshot from `content` shares, so that they may be changed in place. */
  #unshared = new WeakSet<Map<number, OrderInfo>>()

  /**
   * Whether a pop must wait.
   * @param attemptId of the pop; a retry of the last pop may get the same messages again
   */
  isBlocked(queue: GroupQueue, attemptId: string | undefined, nowMs: number): boolean {
    const info = this.#find(queue)
    if (!info || (attemptId !== undefined && info.attemptId === attemptId)) return false
    return (this.freeMs(queue) ?? 0) > nowMs
  }

  /** Wall clock time at which all messages of the queue are visible again. Undefined if all are acknowledged. */
  freeMs(queue: GroupQueue): number | undefined {
    const info = this.#find(queue)
    if (!info) return undefined
    const open = info.queueOffsets.filter((_, index) => !isAcked(info, index))
    if (open.length === 0) return undefined
    return highestOf(open.map((offset) => visibleMsOf(info, offset)))
  }

  /** Number of messages of the queue that are invisible, and not acknowledged. */
  heldCount(queue: GroupQueue, nowMs: number): number {
    const info = this.#find(queue)
    if (!info) return 0
    return info.queueOffsets.filter((offset, at) => !isAcked(info, at) && visibleMsOf(info, offset) > nowMs)
      .length
  }

  /** Wall clock time at which a message is visible again. Undefined unless it is invisible, and not acknowledged. */
  heldUntilMs(queue: GroupQueue, queueOffset: number, nowMs: number): number | undefined {
    const untilMs = this.visibleMs(queue, queueOffset, this.#find(queue)?.popTimeMs ?? 0) ?? 0
    return untilMs > nowMs ? untilMs : undefined
  }

  /** Wall clock time of the last pop from the queue. */
  takenMs(queue: GroupQueue): number | undefined {
    return this.#find(queue)?.lastConsumeMs
  }

  /** Wall clock time at which a message is visible again. Undefined unless this pop still holds it. */
  visibleMs(queue: GroupQueue, queueOffset: number, popTimeMs: number): number | undefined {
    const info = this.#find(queue)
    const index = info?.popTimeMs === popTimeMs ? info.queueOffsets.indexOf(queueOffset) : -1
    return info && index >= 0 && !isAcked(info, index) ? visibleMsOf(info, queueOffset) : undefined
  }

  /**
   * Registers the messages that a pop took.
   * @returns number of earlier deliveries by queue offset, for messages that had any
   */
  take(queue: GroupQueue, taken: OrderedTake, nowMs: number): ReadonlyMap<number, number> {
    const before = this.#find(queue)
    const isRepeated = before?.attemptId !== undefined && before.attemptId === taken.attemptId
    const consumedCounts = isRepeated ? before.consumedCounts : nextDeliveryCounts(before, taken.queueOffsets)
    this.#set(queue, {
      ...taken,
      visibleMs: new Map(),
      consumedCounts,
      ackedBits: 0n,
      lastConsumeMs: nowMs,
    })
    return consumedCounts
  }

  /**
   * Acknowledges a message.
   * @returns the next offset of the group; 'stale' if the handle is of an earlier pop, 'unknown' if
   *   the last pop did not take the message
   */
  ack(queue: GroupQueue, queueOffset: number, popTimeMs: number): number | 'stale' | 'unknown' {
    const info = this.#find(queue)
    if (!info) return queueOffset + 1
    if (info.popTimeMs !== popTimeMs) return 'stale'
    const index = info.queueOffsets.indexOf(queueOffset)
    if (index < 0) return 'unknown'
    const acked = { ...info, ackedBits: info.ackedBits | (1n << BigInt(index)) }
    this.#set(queue, acked)
    const open = acked.queueOffsets.find((_, each) => !isAcked(acked, each))
    return open ?? (acked.queueOffsets.at(-1) ?? queueOffset) + 1
  }

  /** Sets the time at which a message becomes visible. Does nothing if the handle is of an earlier pop. */
  changeVisible(queue: GroupQueue, queueOffset: number, popTimeMs: number, visibleMs: number): void {
    const info = this.#find(queue)
    if (info?.popTimeMs !== popTimeMs) return
    this.#set(queue, { ...info, visibleMs: new Map(info.visibleMs).set(queueOffset, visibleMs) })
  }

  /** Called when the wall clock has jumped. Preserves the remaining invisible times. */
  clockSet(byMs: number): void {
    this.#shiftTimes(() => byMs)
  }

  /** Called at startup. Treats a pop with a future time as made now, because the clock was set back since. */
  limitTo(nowMs: number): void {
    this.#shiftTimes(({ lastConsumeMs }) => Math.min(0, nowMs - lastConsumeMs))
  }

  /** Called when the group starts at another offset. Releases all messages of the queue. */
  clear(queue: GroupQueue): void {
    if (this.#delete(queue)) this.onChange(`-${keyOf(queue)} ${queue.queueId}`)
  }

  /** Deletes entries of queues that no longer exist, and of queues that the group no longer pops from. */
  *clean(isThere: (queue: GroupQueue) => boolean, nowMs: number): Steps {
    for (const key of this.#table.keys()) {
      for (const [queueId, info] of this.#table.get(key) ?? []) {
        const queue = queueOf(key, queueId)
        if (!isThere(queue) || nowMs - info.lastConsumeMs > IDLE_MS_MAX) this.clear(queue)
      }
      yield
    }
  }

  /** All queues with their messages in flight. */
  get table(): ConsumerOrderTable {
    return this.#table
  }

  load(content: JsonBody): void {
    this.#table.clear()
    for (const [key, queues] of decodeConsumerOrderTable(content)) this.#table.set(key, queues)
  }

  replay(text: string): void {
    const [key = '', queueId = '', ...rest] = text.slice(1).split(' ')
    const queue = queueOf(key, Number(queueId))
    if (text[0] === '-') this.#delete(queue)
    else this.#put(queue, decodeOrderInfo(Buffer.from(rest.join(' '))))
  }

  content(): FastJsonObject {
    this.#unshared = new WeakSet()
    return consumerOrderTableJson([...this.#table])
  }

  #shiftTimes(shiftOf: (info: OrderInfo) => number): void {
    for (const [key, queues] of this.#table) {
      for (const [queueId, info] of queues) {
        const byMs = shiftOf(info)
        if (byMs === 0) continue
        const visibleMs = new Map(
          info.queueOffsets.map((offset) => [offset, visibleMsOf(info, offset) + byMs] as const),
        )
        this.#set(queueOf(key, queueId), { ...info, visibleMs, lastConsumeMs: info.lastConsumeMs + byMs })
      }
    }
  }

  #find(queue: GroupQueue): OrderInfo | undefined {
    return this.#table.get(keyOf(queue))?.get(queue.queueId)
  }

  /** @returns whether the queue had an entry */
  #delete(queue: GroupQueue): boolean {
    if (!this.#find(queue)) return false
    const queues = this.#copyOnWrite(keyOf(queue))
    queues.delete(queue.queueId)
    if (queues.size === 0) this.#table.delete(keyOf(queue))
    return true
  }

  #set(queue: GroupQueue, info: OrderInfo): void {
    this.#put(queue, info)
    this.onChange(`+${keyOf(queue)} ${queue.queueId} ${encodeOrderInfo(info).toString()}`)
  }

  #put(queue: GroupQueue, info: OrderInfo): void {
    this.#copyOnWrite(keyOf(queue)).set(queue.queueId, info)
  }

  #copyOnWrite(key: string): Map<number, OrderInfo> {
    const known = this.#table.get(key)
    if (known && this.#unshared.has(known)) return known
    const queues = new Map(known)
    this.#table.set(key, queues)
    this.#unshared.add(queues)
    return queues
  }
}

function visibleMsOf({ invisibleMs, popTimeMs, visibleMs }: OrderInfo, queueOffset: number): number {
  return visibleMs.get(queueOffset) ?? popTimeMs + invisibleMs
}

function isAcked(info: OrderInfo, index: number): boolean {
  return (info.ackedBits & (1n << BigInt(index))) !== 0n
}

/** Returns the delivery counts for a new pop: one more for each message that the previous pop also took. */
function nextDeliveryCounts(
  before: OrderInfo | undefined,
  queueOffsets: readonly number[],
): Map<number, number> {
  const counts = new Map<number, number>()
  for (const offset of queueOffsets) {
    if (before?.queueOffsets.includes(offset))
      counts.set(offset, (before.consumedCounts.get(offset) ?? 0) + 1)
  }
  return counts
}

function keyOf({ group, topic }: GroupQueue): string {
  return `${topic}@${group}`
}

function queueOf(key: string, queueId: number): GroupQueue {
  const at = key.indexOf('@')
  return { topic: key.slice(0, at), group: key.slice(at + 1), queueId }
}
