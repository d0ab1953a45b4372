import type { Clock, Logger } from '../../../../base/host.ts'
import { lowestOf } from '../../../../base/lists.ts'
import type { Scope } from '../../../../base/scope.ts'
import { forEachCopied } from '../../../../broker/send/copied-records.ts'
import type { MessageCopier } from '../../../../broker/send/message-copier.ts'
import { UnmarkedCopies } from '../../../../broker/send/unmarked-copies.ts'
import type { BrokerFeature } from '../../../../broker/tables/lifecycle/broker-feature.ts'
import type { MetadataTable } from '../../../../broker/tables/metadata/metadata.ts'
import type { BrokerCounters } from '../../../../broker/topics/stats/broker-counters.ts'
import type { BrokerStats } from '../../../../broker/topics/stats/broker-stats.ts'
import {
  type DelayOffsets,
  decodeDelayOffsets,
  delayOffsetsJson,
} from '../../../../protocol/body/consumer-offsets-body.ts'
import type { FastJsonObject } from '../../../../protocol/json/fastjson.ts'
import { type JsonBody, JsonFields } from '../../../../protocol/json/json-fields.ts'
import { RecordScan, storedLogOffsetOf } from '../../../../protocol/message/record-scan.ts'
import {
  DATA_VERSION_ZERO,
  type DataVersion,
  nextDataVersion,
} from '../../../../protocol/model/data-version.ts'
import { SystemTopic } from '../../../../protocol/model/names.ts'
import type { Arrivals } from '../../../../store/consume-queue/arrivals.ts'
import type { MessageStore } from '../../../../store/message-store.ts'
import { DelayLevelQueue } from './delay-level-queue.ts'

const SNAPSHOT_INTERVAL_MS = 5000

/** A new snapshot of the delivery progress is written after the log has grown by this many bytes. */
const SNAPSHOT_BYTES = 16 * 1024 * 1024

/**
 * Delivers messages with a delay level (RocketMQ's ScheduleMessageService and delayOffset.json).
 * Each message is stored in the queue of its level in SCHEDULE_TOPIC_XXXX, whose entries contain
 * the time at which they are due. It is then copied to its own topic.
 *
 * The progress of each level is derived from the log: a copy refers to its original record (its
 * field for the prepared transaction holds that record's offset plus one). After a crash, copies
 * that are newer than the last snapshot are counted, so nothing is delivered twice. Copies that
 * RocketMQ has made are recognised by their content.
 */
export class DelaySchedule implements MetadataTable, BrokerFeature {
  readonly tables = [this]
  readonly fileName = 'delayOffset.json'
  readonly about = 'progress of the delay levels'
  readonly journalKind = 'd'
  readonly syncsAtOnce = false
  onChange: (text: string) => void = () => undefined
  dataVersion: DataVersion = DATA_VERSION_ZERO
  readonly #store: MessageStore
  readonly #clock: Clock
  readonly #scope: Scope
  readonly #log: Logger
  readonly #arrivals: Arrivals
  readonly #copier: MessageCopier
  readonly #counters: BrokerCounters
  readonly #stats: BrokerStats
  readonly #levels: DelayLevelQueue[] = []
  /** Queue offset of the next message to deliver, by delay level (from 1). Initially from the last snapshot. */
  readonly #offsets = new Map<number, number>()
  /** The snapshot covers all deliveries below this log offset. Undefined for a snapshot written by RocketMQ. */
  #countedEnd: number | undefined = 0

  constructor(parts: {
    store: MessageStore
    clock: Clock
    scope: Scope
    log: Logger
    arrivals: Arrivals
    copier: MessageCopier
    counters: BrokerCounters
    stats: BrokerStats
  }) {
    this.#store = parts.store
    this.#clock = parts.clock
    this.#scope = parts.scope
    this.#log = parts.log
    this.#arrivals = parts.arrivals
    this.#copier = parts.copier
    this.#counters = parts.counters
    this.#stats = parts.stats
  }

  /** Counts the deliveries since the snapshot, and starts delivering. Requires an open store and a loaded snapshot. */
  start(): void {
    const { delayLevels, queues } = this.#store
    const topic = queues.topic(SystemTopic.SCHEDULE)
    this.#correctOffsets()
    this.#countedEnd = this.#store.confirmedEnd
    for (let level = 1; level <= delayLevels.levelMax; level++) {
      const queue = queues.queue(topic, level - 1)
      const levelQueue = new DelayLevelQueue({
        store: this.#store,
        clock: this.#clock,
        scope: this.#scope,
        log: this.#log,
        copier: this.#copier,
        counters: this.#counters,
        stats: this.#stats,
        level,
        queue,
        next: this.#offsets.get(level) ?? 0,
        onDelivered: (next) => {
          this.#offsets.set(level, next)
          this.onChange('')
        },
      })
      this.#levels.push(levelQueue)
      this.#arrivals.follow(queue, () => levelQueue.arrived())
      levelQueue.run()
    }
    this.#scheduleSnapshots()
  }

  /** Returns each level's next offset to deliver and its end offset. A slave reports its master's progress. */
  progress(): Map<number, { next: number; end: number }> {
    if (this.#levels.length > 0)
      return new Map(this.#levels.map(({ level, next, end }) => [level, { next, end }]))
    const { queues } = this.#store
    const endOf = (level: number): number => queues.existing(SystemTopic.SCHEDULE, level - 1)?.maxOffset ?? 0
    return new Map([...this.#offsets].map(([level, next]) => [level, { next, end: endOf(level) }]))
  }

  /** Returns the log offset of the first message that was not delivered; infinity if there is none. */
  retainFrom(): number {
    const places = this.#levels.flatMap(({ firstRecordAt }) => firstRecordAt ?? [])
    return lowestOf(places)
  }

  /** The delay offsets, as sent to slaves. */
  get body(): DelayOffsets {
    return { dataVersion: this.dataVersion, offsetTable: this.#offsets }
  }

  load(content: JsonBody): void {
    const { dataVersion, offsetTable } = decodeDelayOffsets(content)
    this.dataVersion = dataVersion
    for (const [level, offset] of offsetTable) this.#offsets.set(level, offset)
    this.#countedEnd = JsonFields.ofBody(content, 'delay offsets').optionalInteger('logOffset')
  }

  replay(_text: string): void {
    // Nothing to replay: this table has no journal entries, because the log shows what was delivered.
  }

  content(): FastJsonObject {
    // A slave delivers nothing, so it keeps its master's version.
    if (this.#levels.length > 0) this.dataVersion = nextDataVersion(this.dataVersion, this.#clock.nowMs())
    const { dataVersion, offsetTable } = this.body
    const fields = delayOffsetsJson({ dataVersion, offsetTable: new Map(offsetTable) })
    // Before `start`, only the deliveries in the loaded snapshot are counted.
    if (this.#levels.length > 0) this.#countedEnd = this.#store.confirmedEnd
    const logOffset = this.#countedEnd === undefined ? {} : { logOffset: this.#countedEnd }
    return { ...fields, ...logOffset }
  }

  /**
   * Writes a snapshot regularly, even if nothing was delivered. This limits how much of the log a
   * start after a crash must read.
   */
  #scheduleSnapshots(): void {
    this.#scope.every(SNAPSHOT_INTERVAL_MS, () => {
      if (this.#store.confirmedEnd - (this.#countedEnd ?? 0) > SNAPSHOT_BYTES) this.onChange('')
    })
  }

  /**
   * Corrects the offsets of the snapshot by the log. If the snapshot is ahead of the log, as after
   * a power failure, all its offsets are ignored: the copies that it counts may be lost, and then
   * the messages must be delivered again.
   */
  #correctOffsets(): void {
    const { delayLevels, queues } = this.#store
    const levels = Array.from({ length: delayLevels.levelMax }, (_, index) => index + 1)
    // Use the queue table, not the disk, because after a crash a queue may exist only in memory.
    const ends = new Map(
      levels.map((level) => [level, queues.existing(SystemTopic.SCHEDULE, level - 1)?.maxOffset]),
    )
    const ahead = levels.filter((level) => (this.#offsets.get(level) ?? 0) > (ends.get(level) ?? 0))
    const countedEnd = this.#countedEnd
    const isAhead = ahead.length > 0 || (countedEnd ?? 0) > this.#store.confirmedEnd
    if (isAhead)
      this.#log.warn({ levels: ahead, countedEnd }, 'delayOffset.json is ahead of the log; using the log')
    // Keep RocketMQ's offsets as far as possible, because its older copies may have expired from the log.
    if (countedEnd === undefined) for (const level of ahead) this.#offsets.set(level, ends.get(level) ?? 0)
    else if (isAhead) this.#offsets.clear()
    const firstAt = this.#firstScheduledAt(levels)
    if (firstAt === undefined) return
    const from = countedEnd === undefined ? this.#uncountedCopiesStart(levels) : isAhead ? 0 : countedEnd
    this.#countCopies(Math.max(from, firstAt))
  }

  /** Returns the log offset from which to search for deliveries that RocketMQ's delayOffset.json does not count. */
  #uncountedCopiesStart(levels: readonly number[]): number {
    const dueMs = levels.flatMap((level) => {
      const queue = this.#store.queues.existing(SystemTopic.SCHEDULE, level - 1)
      const next = Math.max(this.#offsets.get(level) ?? 0, queue?.localStart ?? 0)
      return (queue && this.#store.entryAudit.entry(queue, next))?.tagsCode ?? []
    })
    return dueMs.length === 0 ? this.#store.confirmedEnd : this.#store.logOffsetByTime(lowestOf(dueMs))
  }

  /** Returns the log offset of the oldest delayed message, if any. All delivered copies come after it. */
  #firstScheduledAt(levels: readonly number[]): number | undefined {
    const { queues } = this.#store
    const places = levels.flatMap((level) => {
      const queue = queues.existing(SystemTopic.SCHEDULE, level - 1)
      return queue?.entrySync(queue.localStart)?.physicalOffset ?? []
    })
    return places.length === 0 ? undefined : lowestOf(places)
  }

  #countCopies(from: number): void {
    let count = 0
    const unmarked = new UnmarkedCopies()
    const visit = ({ queueId, queueOffset }: RecordScan): void => {
      const level = queueId + 1
      this.#offsets.set(level, Math.max(this.#offsets.get(level) ?? 0, queueOffset + 1))
      count++
    }
    forEachCopied(this.#store, SystemTopic.SCHEDULE, from, visit, unmarked)
    for (let level = 1; level <= this.#store.delayLevels.levelMax; level++)
      count += this.#skipRocketmqCopies(level, unmarked)
    if (count > 0)
      this.#log.info({ count, from }, 'found delayed messages that were delivered since the last snapshot')
  }

  /**
   * Advances a level's offset past the messages that RocketMQ has already delivered.
   * @returns their number
   */
  #skipRocketmqCopies(level: number, copies: UnmarkedCopies): number {
    const queue = this.#store.queues.existing(SystemTopic.SCHEDULE, level - 1)
    if (!queue || copies.isEmpty) return 0
    const record = new RecordScan()
    const first = Math.max(this.#offsets.get(level) ?? 0, queue.localStart)
    let next = first
    while (next < queue.maxOffset) {
      const bytes = this.#store.recordOf(queue, next)
      if (!bytes || record.read(bytes, 0, bytes.length, storedLogOffsetOf(bytes)) !== 'message') break
      if (!copies.claimCopyOf(record)) break
      next++
    }
    if (next > first) this.#offsets.set(level, next)
    return next - first
  }
}
