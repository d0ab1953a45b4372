import { BATCH_ENTRY_BYTES_MIN, BatchCursor } from '../message/message-batch.ts'
import { PropertyName } from '../message/message-properties.ts'
import { PropertyScan } from '../message/property-scan.ts'
import { PROPERTIES_BYTES_MAX, type RecordDraft } from '../message/record-draft.ts'
import type { BatchContent } from './batch-content.ts'

const SEPARATOR = 2
const BATCH_ONLY_PROPERTIES = [PropertyName.INNER_NUM, PropertyName.INNER_BASE, PropertyName.CRC32]

const cursor = new BatchCursor()
const own = new PropertyScan()
let joined: Buffer | undefined

/**
 * The messages of a RocketMQ batch. Each gets those properties of the batch that it lacks. Compaction leaves an
 * entry without body and properties in the place of a message.
 */
export class RocketmqContent implements BatchContent {
  readonly bytes: number
  readonly #entries: Buffer
  /** Position of each entry; -1 if it was removed. */
  readonly #entryPositions: number[] = []
  readonly #sharedProperties = new Map<string, Buffer>()

  /**
   * @param entries in the format of `BatchCursor`, in memory that does not change
   * @param properties the properties of the stored batch
   * @throws MqError messageIllegal
   */
  constructor(entries: Buffer, properties: PropertyScan) {
    this.#entries = entries
    cursor.begin(entries)
    for (let at = 0; cursor.next(); at = cursor.propertiesEnd)
      this.#entryPositions.push(cursor.propertiesEnd - at > BATCH_ENTRY_BYTES_MIN ? at : -1)
    this.bytes = entries.length + 8 * this.#entryPositions.length
    for (let index = 0; index < properties.count; index++) {
      if (properties.isAnyOf(index, BATCH_ONLY_PROPERTIES)) continue
      const pair = properties.buffer.subarray(properties.pairAt(index), properties.valueEnd(index))
      this.#sharedProperties.set(pair.toString('latin1', 0, pair.indexOf(1)), Buffer.from(pair))
      this.bytes += pair.length
    }
  }

  has(index: number): boolean {
    return (this.#entryPositions[index] ?? -1) >= 0
  }

  fill(draft: RecordDraft, index: number): void {
    const entries = this.#entries
    cursor.begin(entries, this.#entryPositions[index])
    cursor.next()
    own.read(entries, cursor.propertiesAt, cursor.propertiesEnd)
    joined ??= Buffer.allocUnsafeSlow(PROPERTIES_BYTES_MAX)
    let end = entries.copy(joined, 0, cursor.propertiesAt, cursor.propertiesEnd)
    for (const [name, pair] of this.#sharedProperties) {
      // Skip a shared property that the message overrides, or that does not fit (only in batches that RocketMQ stored).
      if (own.find(name) >= 0 || end + pair.length + 2 > joined.length) continue
      if (end > 0 && joined[end - 1] !== SEPARATOR) joined[end++] = SEPARATOR
      end += pair.copy(joined, end)
      joined[end++] = SEPARATOR
    }
    draft.flag = cursor.flag
    draft.body = entries
    draft.bodyAt = cursor.bodyAt
    draft.bodyEnd = cursor.bodyEnd
    draft.properties = joined
    draft.propertiesEnd = end
  }
}
