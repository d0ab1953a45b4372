import { javaHashCodeOfUtf8 } from '../../protocol/bytes/java-hash.ts'
import type { PropertyScan } from '../../protocol/message/property-scan.ts'
import type { RecordScan } from '../../protocol/message/record-scan.ts'
import { isWithheld, WITHHELD_TAG } from '../../protocol/message/withheld-record.ts'
import { SystemTopic } from '../../protocol/model/names.ts'
import type { DelayLevels } from './delay-levels.ts'
import { ANY_TAG } from './queue-entry.ts'

/** Computes the third field of a queue entry (docs/protocol/storage.md#queue-entry). */
export class TagsCode {
  readonly #delayLevels: DelayLevels

  constructor(delayLevels: DelayLevels) {
    this.#delayLevels = delayLevels
  }

  /** Returns a message's tags code: its tag hash or, in delay queues, its due time in ms since 1970. */
  of(topic: string, properties: PropertyScan, storedMs: number): number {
    if (topic === SystemTopic.SCHEDULE) {
      const level = Number(properties.optionalText('DELAY') ?? 0)
      if (level > 0) return storedMs + this.#delayLevels.delayMs(level)
    }
    return tagsHashOf(properties)
  }

  /** Like `of`, for a stored record, which may be a batch. */
  ofRecord(topic: string, properties: PropertyScan, record: RecordScan): number {
    if (record.isBatch) return ANY_TAG
    return isWithheld(record.buffer, record.at)
      ? WITHHELD_TAG
      : this.of(topic, properties, record.storeTimestampMs)
  }
}

/** Hash of a message's tag; 0 without one. */
export function tagsHashOf(properties: PropertyScan): number {
  const tags = properties.find('TAGS')
  return tags < 0
    ? 0
    : javaHashCodeOfUtf8(properties.buffer, properties.valueAt(tags), properties.valueEnd(tags))
}
