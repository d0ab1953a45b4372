import { MqError } from '../../../../../base/errors.ts'
import type { Topic } from '../../../../../broker/tables/metadata/topic-table.ts'
import type { QueueView } from '../../../../../broker/topics/view/queue-view.ts'
import type { RangeReader } from '../../../../../broker/topics/view/range-reader.ts'
import { PropertyName } from '../../../../../protocol/message/message-properties.ts'
import { PropertyScan } from '../../../../../protocol/message/property-scan.ts'
import { RecordScan } from '../../../../../protocol/message/record-scan.ts'

/** A message that belongs to at least one light queue. */
export interface LightMessage {
  readonly source: IndexSource
  readonly queueOffset: number
  readonly position: number
  readonly storedMs: number
  readonly names: readonly string[]
}

/** Returns the names of the light queues to which a message belongs. */
export type LightQueueNamesOf = (properties: PropertyScan) => readonly string[] | undefined

const READ_COUNT_MAX = 256

const record = new RecordScan()
const properties = new PropertyScan()

/** Reads one consume queue of a parent topic, and collects the messages to index. */
export class IndexSource {
  /** The key of this queue's `IndexProgress`. */
  readonly key: string
  readonly topic: Topic
  readonly view: QueueView
  /** Messages that were read, but are not indexed yet. */
  readonly unindexed: LightMessage[] = []
  /** Log position of the last record that was read. */
  readPosition = -1
  #next: number

  constructor(key: string, topic: Topic, view: QueueView, next: number) {
    this.key = key
    this.topic = topic
    this.view = view
    // Clamp the offset, because a queue that has lost its last entries reuses their offsets.
    this.#next = Math.min(next, view.queue.nextOffset)
  }

  get hasUnread(): boolean {
    return !this.topic.isDeleted && this.#next < this.view.end
  }

  /** All messages before this queue offset are indexed. */
  get indexedEnd(): number {
    return this.unindexed[0]?.queueOffset ?? this.#next
  }

  /** @returns a promise if the records must be loaded first */
  read(ranges: RangeReader, namesOf: LightQueueNamesOf): Promise<void> | undefined {
    this.#next = Math.max(this.#next, this.view.start)
    if (!this.hasUnread) return undefined
    const range = { from: this.#next, countMax: READ_COUNT_MAX, bytesMax: Number.POSITIVE_INFINITY }
    const loading = ranges.locate(this.view, range)
    for (let bytes = 0; bytes < ranges.bytes; bytes += record.bytes) {
      ranges.scanNext(record)
      const { physicalOffset: position, queueOffset } = record
      this.readPosition = position
      properties.read(record.buffer, record.propertiesAt, record.propertiesEnd)
      const names = namesOf(properties)
      // Skip records without UNIQ_KEY: they are from another protocol, whose transaction may still be aborted.
      if (names && properties.find(PropertyName.UNIQ_KEY) >= 0)
        this.unindexed.push({ source: this, queueOffset, position, storedMs: record.storeTimestampMs, names })
    }
    if (!loading && ranges.next <= this.#next)
      throw new MqError('busy', `topic ${this.topic.name} cannot be read at offset ${this.#next}`)
    this.#next = Math.max(this.#next, ranges.next)
    return loading
  }
}
