import type { Timer } from '../../../../../base/host.ts'
import { lowestOf } from '../../../../../base/lists.ts'
import { redeliveryCopyOf } from '../../pop/check-points/redelivery-copy.ts'
import type { AckDone, ChangedHandle, HeldMessage } from '../../pop/pop-acks.ts'
import type { PopResult } from '../../pop/pop-request.ts'
import type { LocatedQueue } from '../index/light-index.ts'
import type { LiteParts } from '../index/lite-parts.ts'
import { type LightRead, type LightReader, type LightRecords, offsetsFrom } from './light-reader.ts'

/** Delivery counts are forgotten when messages have been visible again for this long without a pop. */
const DELIVERY_COUNT_TTL_MS = 600_000

interface Lease {
  readonly popTimeMs: number
  /** Monotonic time at which the message is visible again. */
  dueMs: number
  /** Number of earlier deliveries. */
  readonly repeatCount: number
  /** Whether this delivery does not count as an attempt. */
  isSuspended: boolean
}

/** A group's unacknowledged messages in one light queue. No later messages are delivered until they are settled. */
interface InFlightBatch {
  readonly key: string
  readonly group: string
  readonly place: LocatedQueue
  /** The unacknowledged messages by offset, ascending. */
  readonly leases: Map<number, Lease>
  /** The offset at which the group continues after these messages. */
  end: number
  isReading: boolean
  timer?: Timer
}

interface InFlightBatchesParts extends LiteParts {
  readonly reader: LightReader
  /** Called when a group can pop from a light queue again. */
  readonly freed: (group: string, topic: string) => void
}

/**
 * Tracks the unacknowledged messages of light queues, with the same methods as `PopAcks`. Only offsets are stored:
 * after a restart, all messages from the first unacknowledged one on are delivered again.
 */
export class InFlightBatches {
  readonly #parts: InFlightBatchesParts
  readonly #batches = new Map<string, InFlightBatch>()

  constructor(parts: InFlightBatchesParts) {
    this.#parts = parts
  }

  get count(): number {
    return this.#batches.size
  }

  /** Pops the next messages into a result, unless the group still holds earlier ones. */
  async take(place: LocatedQueue, read: LightRead, invisibleMs: number, into: PopResult): Promise<void> {
    const { clock, reader } = this.#parts
    const { group } = read
    const key = keyOf(group, place.topic)
    const from = place.family.nextOf(group, place.queue)
    if (this.#batches.get(key)?.place.queue !== place.queue) this.#delete(key)
    const flight = this.#batches.get(key) ?? {
      key,
      group,
      place,
      leases: new Map(),
      end: from,
      isReading: false,
    }
    if (from === place.queue.end || flight.isReading || visibleAgainMsOf(flight) > clock.monoMs()) return
    this.#batches.set(key, flight)
    flight.isReading = true
    try {
      const isRepeat = flight.leases.size > 0
      const found = await reader.read(
        place,
        isRepeat ? [...flight.leases.keys()] : offsetsFrom(from, place.queue),
        read,
      )
      if (this.#isCurrent(flight)) leaseRecords(flight, found, clock.monoMs() + invisibleMs, into)
    } finally {
      flight.isReading = false
      this.#settle(flight)
    }
  }

  /** Sets a group's offset, which invalidates its receipt handles. */
  reset(group: string, { family, queue, topic }: LocatedQueue, offset: number): void {
    family.commit(group, queue.name, Math.min(Math.max(offset, queue.first), queue.end))
    this.#delete(keyOf(group, topic))
    this.#parts.freed(group, topic)
  }

  /** @param group the group whose in-flight messages are forgotten. Default: all groups */
  clear(group?: string): void {
    for (const flight of this.#batches.values())
      if ((group ?? flight.group) === flight.group) this.#delete(flight.key)
  }

  ack(message: HeldMessage, done: AckDone): void {
    this.release(message)
    this.#parts.engine.whenStored(done)
  }

  /** Like `ack`, but the caller itself must wait until the journal has stored the offset. */
  release(message: HeldMessage): void {
    const flight = this.#batchOf(message)
    if (flight?.leases.delete(message.queueOffset)) this.#settle(flight)
  }

  changeInvisible(message: HeldMessage, invisibleMs: number, done: (handle: ChangedHandle) => void): void {
    const { popTimeMs, reviveQueueId } = message
    const visibleMs = this.#parts.clock.nowMs() + invisibleMs
    this.renew(message, visibleMs)
    done({ popTimeMs, invisibleMs: visibleMs - popTimeMs, reviveQueueId })
  }

  /** Delays all in-flight messages of the light queue for a time. Their deliveries do not count as attempts. */
  suspend(message: HeldMessage, invisibleMs: number): void {
    const flight = this.#batchOf(message)
    if (!flight) return
    const dueMs = this.#parts.clock.monoMs() + invisibleMs
    for (const each of flight.leases.values()) Object.assign(each, { dueMs, isSuspended: true })
    this.#settle(flight)
  }

  visibleMs(message: HeldMessage): number | undefined {
    const { clock } = this.#parts
    const held = this.#batchOf(message)?.leases.get(message.queueOffset)
    return held && !held.isSuspended ? clock.nowMs() + held.dueMs - clock.monoMs() : undefined
  }

  renew(message: HeldMessage, visibleMs: number): void {
    const { clock } = this.#parts
    const flight = this.#batchOf(message)
    const held = flight?.leases.get(message.queueOffset)
    if (!flight || !held) return
    held.dueMs = clock.monoMs() + visibleMs - clock.nowMs()
    this.#settle(flight)
  }

  /** Moves a message to its group's dead letters, like `PopDeadLetters.move`. */
  async move(message: HeldMessage): Promise<void> {
    const { engine, reader, retry, retryOwners, settings } = this.#parts
    const flight = this.#batchOf(message)
    const record = flight && (await reader.recordAt(flight.place.queue, message.queueOffset))
    if (record && this.#batchOf(message)) {
      const storeHost = { ip: settings.storeHost.host, port: settings.storeHost.port }
      const changes = redeliveryCopyOf(
        record,
        { ...message, topic: record.topic },
        { cause: 'ordered', retryOwners, storeHost },
      )
      await retry.storeCopy(record, { ...changes, topic: retry.deadLetterTopic(message.group).queues })
    }
    this.release(message)
    await engine.stored()
  }

  #batchOf({ group, popTimeMs, queueOffset, topic }: HeldMessage): InFlightBatch | undefined {
    const flight = this.#batches.get(keyOf(group, topic))
    return flight?.leases.get(queueOffset)?.popTimeMs === popTimeMs ? flight : undefined
  }

  #isCurrent(flight: InFlightBatch): boolean {
    const { family, queue } = flight.place
    return this.#batches.get(flight.key) === flight && family.queues.get(queue.name) === queue
  }

  /** Commits the acknowledged offsets, and unblocks the queue now or when its messages become visible again. */
  #settle(flight: InFlightBatch): void {
    const { freed } = this.#parts
    const { end, group, key, leases, place } = flight
    if (flight.isReading || this.#batches.get(key) !== flight) return
    const isCurrent = this.#isCurrent(flight)
    if (leases.size > 0) this.#awaitVisible(flight)
    else this.#delete(key)
    const next = lowestOf([...leases.keys(), end])
    if (isCurrent && next > place.queue.first) place.family.commit(group, place.queue.name, next)
    if (leases.size === 0 && end < place.queue.end) freed(group, place.topic)
  }

  #awaitVisible(flight: InFlightBatch): void {
    const { clock, freed, scope } = this.#parts
    const leftMs = Math.ceil(visibleAgainMsOf(flight) - clock.monoMs())
    flight.timer?.cancel()
    if (leftMs > 0)
      flight.timer = scope.after(Math.min(leftMs, DELIVERY_COUNT_TTL_MS), () => this.#awaitVisible(flight))
    else {
      flight.timer = scope.after(DELIVERY_COUNT_TTL_MS, () => flight.isReading || this.#delete(flight.key))
      freed(flight.group, flight.place.topic)
    }
  }

  #delete(key: string): void {
    this.#batches.get(key)?.timer?.cancel()
    this.#batches.delete(key)
  }
}

function leaseRecords(
  flight: InFlightBatch,
  { next, records }: LightRecords,
  dueMs: number,
  into: PopResult,
): void {
  const { leases, place } = flight
  const consumedCounts = new Map<number, number>()
  const queueOffsets: number[] = []
  for (const offset of leases.keys()) if (offset < next && !records.has(offset)) leases.delete(offset)
  for (const [offset, record] of records) {
    const before = leases.get(offset)
    // Skip a message that was acknowledged during the read.
    if (!before && offset < flight.end) continue
    const repeatCount = before ? before.repeatCount + Number(!before.isSuspended) : 0
    leases.set(offset, { popTimeMs: into.popTimeMs, dueMs, repeatCount, isSuspended: false })
    if (repeatCount > 0) consumedCounts.set(offset, repeatCount)
    queueOffsets.push(offset)
    into.bodies.push(record)
    into.bytes += record.length
    into.count++
  }
  flight.end = Math.max(flight.end, next)
  const [startOffset] = queueOffsets
  if (startOffset !== undefined)
    into.queues.push({ topic: place.topic, queueId: 0, startOffset, queueOffsets, consumedCounts })
}

function visibleAgainMsOf({ leases }: InFlightBatch): number {
  let last = Number.NEGATIVE_INFINITY
  for (const { dueMs } of leases.values()) last = Math.max(last, dueMs)
  return last
}

function keyOf(group: string, topic: string): string {
  return `${group} ${topic}`
}
