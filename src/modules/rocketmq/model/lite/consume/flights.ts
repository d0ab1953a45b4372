import type { Timer } from '../../../../../base/host.ts'
import { lowestOf } from '../../../../../base/lists.ts'
import { redeliveryCopyOf } from '../../pop/check-points/redelivery-copy.ts'
import type { AckDone, ChangedHandle, HeldMessage } from '../../pop/pop-acks.ts'
import type { PopResult } from '../../pop/pop-request.ts'
import type { Place } from '../index/light-index.ts'
import type { LiteParts } from '../index/lite-parts.ts'
import { type LightRead, type LightReader, type LightRecords, offsetsFrom } from './light-reader.ts'

/** The counts of deliveries are forgotten when nobody has popped the visible messages for so long. */
const FORGET_MS = 600_000

interface Lease {
  readonly popTimeMs: number
  /** Monotonic time at which the message is visible again. */
  dueMs: number
  /** Number of earlier deliveries. */
  readonly repeatCount: number
  /** Whether this delivery does not count. */
  isSuspended: boolean
}

/** The unacknowledged messages of a group in one light queue. No later ones are delivered meanwhile. */
interface Flight {
  readonly key: string
  readonly group: string
  readonly place: Place
  /** By offset, ascending. */
  readonly leases: Map<number, Lease>
  /** Where the group continues after them. */
  end: number
  isReading: boolean
  timer?: Timer
}

interface Parts extends LiteParts {
  readonly reader: LightReader
  /** Called when a group can pop from a light queue again. */
  readonly freed: (group: string, topic: string) => void
}

/**
 * The ordered pops of light queues, with the methods of `PopAcks`. Only offsets are stored: after a restart, all messages
 * from the first unacknowledged one on are delivered again.
 */
export class Flights {
  readonly #parts: Parts
  readonly #all = new Map<string, Flight>()

  constructor(parts: Parts) {
    this.#parts = parts
  }

  get count(): number {
    return this.#all.size
  }

  /** Adds the next messages to a result, unless the group holds earlier ones. */
  async take(place: Place, read: LightRead, invisibleMs: number, into: PopResult): Promise<void> {
    const { clock, reader } = this.#parts
    const { group } = read
    const key = keyOf(group, place.topic)
    const from = place.family.nextOf(group, place.queue)
    if (this.#all.get(key)?.place.queue !== place.queue) this.#delete(key)
    const flight = this.#all.get(key) ?? { key, group, place, leases: new Map(), end: from, isReading: false }
    if (from === place.queue.end || flight.isReading || dueMsOf(flight) > clock.monoMs()) return
    this.#all.set(key, flight)
    flight.isReading = true
    try {
      const isRepeat = flight.leases.size > 0
      const found = await reader.read(
        place,
        isRepeat ? [...flight.leases.keys()] : offsetsFrom(from, place.queue),
        read,
      )
      if (this.#isCurrent(flight)) lease(flight, found, clock.monoMs() + invisibleMs, into)
    } finally {
      flight.isReading = false
      this.#settle(flight)
    }
  }

  /** Sets the offset of a group, which makes its handles outdated. */
  reset(group: string, { family, queue, topic }: Place, offset: number): void {
    family.commit(group, queue.name, Math.min(Math.max(offset, queue.first), queue.end))
    this.#delete(keyOf(group, topic))
    this.#parts.freed(group, topic)
  }

  /** @param group default: all */
  clear(group?: string): void {
    for (const flight of this.#all.values())
      if ((group ?? flight.group) === flight.group) this.#delete(flight.key)
  }

  ack(message: HeldMessage, done: AckDone): void {
    this.release(message)
    this.#parts.engine.whenStored(done)
  }

  /** Like `ack`, but the caller waits for the journal. */
  release(message: HeldMessage): void {
    const flight = this.#holder(message)
    if (flight?.leases.delete(message.queueOffset)) this.#settle(flight)
  }

  changeInvisible(message: HeldMessage, invisibleMs: number, done: (handle: ChangedHandle) => void): void {
    const { popTimeMs, reviveQueueId } = message
    const visibleMs = this.#parts.clock.nowMs() + invisibleMs
    this.renew(message, visibleMs)
    done({ popTimeMs, invisibleMs: visibleMs - popTimeMs, reviveQueueId })
  }

  /** Returns all messages of the light queue for a time. Their deliveries do not count as attempts. */
  suspend(message: HeldMessage, invisibleMs: number): void {
    const flight = this.#holder(message)
    if (!flight) return
    const dueMs = this.#parts.clock.monoMs() + invisibleMs
    for (const each of flight.leases.values()) Object.assign(each, { dueMs, isSuspended: true })
    this.#settle(flight)
  }

  visibleMs(message: HeldMessage): number | undefined {
    const { clock } = this.#parts
    const held = this.#holder(message)?.leases.get(message.queueOffset)
    return held && !held.isSuspended ? clock.nowMs() + held.dueMs - clock.monoMs() : undefined
  }

  renew(message: HeldMessage, visibleMs: number): void {
    const { clock } = this.#parts
    const flight = this.#holder(message)
    const held = flight?.leases.get(message.queueOffset)
    if (!flight || !held) return
    held.dueMs = clock.monoMs() + visibleMs - clock.nowMs()
    this.#settle(flight)
  }

  /** Like `PopDeadLetters.move`. */
  async move(message: HeldMessage): Promise<void> {
    const { engine, reader, retry, retryOwners, settings } = this.#parts
    const flight = this.#holder(message)
    const record = flight && (await reader.recordAt(flight.place.queue, message.queueOffset))
    if (record && this.#holder(message)) {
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

  #holder({ group, popTimeMs, queueOffset, topic }: HeldMessage): Flight | undefined {
    const flight = this.#all.get(keyOf(group, topic))
    return flight?.leases.get(queueOffset)?.popTimeMs === popTimeMs ? flight : undefined
  }

  #isCurrent(flight: Flight): boolean {
    const { family, queue } = flight.place
    return this.#all.get(flight.key) === flight && family.queues.get(queue.name) === queue
  }

  /** Commits what is acknowledged, and frees the queue now or later. */
  #settle(flight: Flight): void {
    const { freed } = this.#parts
    const { end, group, key, leases, place } = flight
    if (flight.isReading || this.#all.get(key) !== flight) return
    const isCurrent = this.#isCurrent(flight)
    if (leases.size > 0) this.#awaitVisible(flight)
    else this.#delete(key)
    const next = lowestOf([...leases.keys(), end])
    if (isCurrent && next > place.queue.first) place.family.commit(group, place.queue.name, next)
    if (leases.size === 0 && end < place.queue.end) freed(group, place.topic)
  }

  #awaitVisible(flight: Flight): void {
    const { clock, freed, scope } = this.#parts
    const leftMs = Math.ceil(dueMsOf(flight) - clock.monoMs())
    flight.timer?.cancel()
    if (leftMs > 0) flight.timer = scope.after(Math.min(leftMs, FORGET_MS), () => this.#awaitVisible(flight))
    else {
      flight.timer = scope.after(FORGET_MS, () => flight.isReading || this.#delete(flight.key))
      freed(flight.group, flight.place.topic)
    }
  }

  #delete(key: string): void {
    this.#all.get(key)?.timer?.cancel()
    this.#all.delete(key)
  }
}

function lease(flight: Flight, { next, records }: LightRecords, dueMs: number, into: PopResult): void {
  const { leases, place } = flight
  const consumedCounts = new Map<number, number>()
  const queueOffsets: number[] = []
  for (const offset of leases.keys()) if (offset < next && !records.has(offset)) leases.delete(offset)
  for (const [offset, record] of records) {
    const before = leases.get(offset)
    // its ack has arrived during the read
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

function dueMsOf({ leases }: Flight): number {
  let last = Number.NEGATIVE_INFINITY
  for (const { dueMs } of leases.values()) last = Math.max(last, dueMs)
  return last
}

function keyOf(group: string, topic: string): string {
  return `${group} ${topic}`
}
