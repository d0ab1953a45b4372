import { MqError } from '../../../../../base/errors.ts'
import { firstIndexAsync } from '../../../../../base/first-index.ts'
import { WorkSlices } from '../../../../../base/work-slices.ts'
import { whenReadable } from '../../../../../broker/topics/view/held-reads.ts'
import type { ReadPermit } from '../../../../../broker/topics/view/read-permit.ts'
import { PropertyScan } from '../../../../../protocol/message/property-scan.ts'
import { RecordScan } from '../../../../../protocol/message/record-scan.ts'
import { LMQ_PREFIX, parseLightName } from '../../../../../protocol/model/lite-names.ts'
import { checkGroup } from '../../../../../protocol/model/names.ts'
import { isReadable } from '../../../../../protocol/model/permission.ts'
import { tagsHashOf } from '../../../../../store/consume-queue/tags-code.ts'
import type { MessageFilter } from '../../../../../store/read/read-request.ts'
import type { LocatedQueue } from '../index/light-index.ts'
import { type LightQueue, UNKNOWN_POSITION } from '../index/light-queue.ts'
import type { LiteParts } from '../index/lite-parts.ts'
import { copyForLightQueue } from '../light-record.ts'

/** Limits of a pull or pop response. The message that reaches a limit is the last one included. */
export const RESPONSE_LIMITS = { countMax: 32, bytesMax: 256 * 1024 } as const

/** Maximum number of offsets that one read examines. */
const OFFSETS_PER_READ_MAX = 800

export interface LightRead {
  readonly group: string
  readonly countMax: number
  readonly bytesMax: number
  readonly filter: MessageFilter | undefined
  readonly permit: ReadPermit | undefined
}

export interface LightRecords {
  /** The records that were found, by offset. */
  readonly records: Map<number, Buffer>
  /** Offset of the next read. Requested offsets below it without a record have no message for this reader. */
  next: number
}

const properties = new PropertyScan()

/** Reads the messages of light queues from their parent topics. Reads throw AwaitsRepair and the disk's error. */
export class LightReader {
  readonly #parts: LiteParts

  constructor(parts: LiteParts) {
    this.#parts = parts
  }

  /**
   * Checks that a group may consume a parent topic or a light queue now.
   * @throws MqError noPermission, groupNotExist
   */
  admit({ group, topic: name }: { group: string; topic: string }, permit?: ReadPermit): void {
    const { claims, groups, settings } = this.#parts
    const topic = parseLightName(name)?.parent ?? name
    const refusal = permit?.consumeRefusal({ group, topic })
    if (refusal) throw refusal
    if (!isReadable(settings.brokerPermission))
      throw new MqError('noPermission', 'the broker is not readable (brokerPermission)')
    // As in RocketMQ, a group with the LMQ prefix needs no entry in the group table.
    if (group.startsWith(LMQ_PREFIX) && !groups.get(group)) checkGroup(group)
    else if (!claims.claim(group).consumeEnable)
      throw new MqError('noPermission', `consuming is disabled for group ${group} (consumeEnable)`)
    this.#checkParent(topic, { group, permit })
  }

  /** @param offsets the offsets to read, ascending */
  async read(place: LocatedQueue, offsets: Iterable<number>, read: LightRead): Promise<LightRecords> {
    const { clock, store } = this.#parts
    const slices = new WorkSlices(clock)
    const found: LightRecords = { records: new Map(), next: 0 }
    let bytes = 0
    if (store.copyRule?.holdsReads) await whenReadable(store)
    for (const offset of offsets) {
      if (slices.isDue()) await slices.pause()
      const record = await this.recordAt(place.queue, offset)
      found.next = offset + 1
      if (!record) continue
      this.#checkParent(record.topic, read)
      if (read.filter && !matches(read.filter, record)) continue
      found.records.set(offset, copyForLightQueue(record, place.topic, offset))
      this.#count(record, read)
      bytes += record.bytes
      if (found.records.size >= read.countMax || bytes >= read.bytesMax) break
    }
    return found
  }

  /** Reads the message at an offset of a light queue. Undefined if the parent topic no longer has it. */
  async recordAt(queue: LightQueue, offset: number): Promise<RecordScan | undefined> {
    const { log, store, views } = this.#parts
    const position = queue.positionAt(offset)
    let bytes = position === UNKNOWN_POSITION ? undefined : await store.search.recordAt(position)
    if (!bytes && position >= store.log.minOffset) {
      // This lookup throws as long as a replica may still repair the record.
      const repaired = store.recordAt(position)
      if (repaired) bytes = Buffer.from(repaired)
      else
        log.error({ queue: queue.name, offset, position }, 'skipped a damaged message of a lite topic or LMQ')
    }
    if (!bytes) return undefined
    const record = new RecordScan()
    record.readChecked(bytes, 0)
    const view = store.deletions.isDeleted(record) ? undefined : views.at(record)
    return view && record.queueOffset >= view.start ? record : undefined
  }

  /** Returns a message's store time, or -1 if there is no such message. */
  async storedMsAt(queue: LightQueue, offset: number): Promise<number> {
    return (await this.recordAt(queue, offset))?.storeTimestampMs ?? -1
  }

  /** Offset of the first message that was stored at this time or later. */
  offsetAt(queue: LightQueue, askedMs: number): Promise<number> {
    const timeMs = this.#parts.store.time.toStoreTimeMs(askedMs)
    return firstIndexAsync(
      queue.first,
      queue.end,
      async (offset) => (await this.storedMsAt(queue, offset)) >= timeMs,
    )
  }

  /** Checks read permission for a message's topic. Needed per message, because an LMQ can mix any topics. */
  #checkParent(name: string, { group, permit }: Pick<LightRead, 'group' | 'permit'>): void {
    const { groups, topics } = this.#parts
    const topic = topics.get(name)
    if (topic && !isReadable(topics.permOf(topic)))
      throw new MqError('noPermission', `topic ${name} is not readable`)
    if (!groups.mayRead(group, name) || permit?.copyRights('consume')?.isDenied(name))
      throw new MqError('noPermission', `group ${group} or its user is not allowed to read topic ${name}`)
  }

  #count({ bytes, topic }: RecordScan, { group, permit }: LightRead): void {
    const { counters, stats } = this.#parts
    counters.fetched++
    counters.userFetched++
    stats.chargePull(topic, group, 1, bytes)
    permit?.chargeRead(1, bytes)
  }
}

/** Yields the offsets that one read examines. */
export function* offsetsFrom(from: number, queue: LightQueue): Generator<number> {
  for (let offset = from; offset < Math.min(queue.end, from + OFFSETS_PER_READ_MAX); offset++) yield offset
}

function matches(filter: MessageFilter, { buffer, bytes, propertiesAt, propertiesEnd }: RecordScan): boolean {
  properties.read(buffer, propertiesAt, propertiesEnd)
  return filter.mayMatch(tagsHashOf(properties)) && filter.matchesRecord?.(buffer, 0, bytes) !== false
}
