import { PRODUCER_MARK, ProducerMark } from '../../protocol/message/producer-mark.ts'
import { PropertyScan } from '../../protocol/message/property-scan.ts'
import { renewCrc } from '../../protocol/message/record-draft.ts'
import { RecordExtras } from '../../protocol/message/record-extras.ts'
import type { RecordScan } from '../../protocol/message/record-scan.ts'
import type { ConsumeQueue } from '../../store/consume-queue/consume-queue.ts'
import type { Producers } from '../producers/producers.ts'

/** What compaction needs to know of a stored record. One instance is reused. */
export class RecordForm {
  readonly #producers: Producers
  readonly #properties = new PropertyScan()
  readonly #extras = new RecordExtras()
  readonly #mark = new ProducerMark()

  constructor(producers: Producers) {
    this.#producers = producers
  }

  /** Whether a record before the stable end of its queue is neither aborted nor a marker. */
  isCommitted(queue: ConsumeQueue, record: RecordScan): boolean {
    const mark = this.#mark
    if (!mark.read(this.#propertiesOf(record)) || mark.kind === 'plain') return true
    return !mark.isMarker && !this.#producers.isAborted(queue, mark.producerId, record.queueOffset)
  }

  /** The result is valid until the next call. */
  keyOf(record: RecordScan): Buffer | undefined {
    const { isKeyNull, key, keyAt, keyEnd } = this.#extrasOf(record)
    return isKeyNull ? undefined : key.subarray(keyAt, keyEnd)
  }

  isTombstone(record: RecordScan): boolean {
    const { isKeyNull, isValueNull } = this.#extrasOf(record)
    return isValueNull && !isKeyNull
  }

  /** Returns a record without the mark of its producer, because the marker of its transaction is not kept. */
  unmarked(record: RecordScan): Buffer {
    const { at, buffer, propertiesAt, propertiesEnd } = record
    const properties = this.#propertiesOf(record)
    const index = properties.find(PRODUCER_MARK)
    if (index < 0) return buffer.subarray(at, propertiesEnd)
    const rest = buffer.subarray(Math.min(properties.valueEnd(index) + 1, propertiesEnd), propertiesEnd)
    const bytes = Buffer.concat([buffer.subarray(at, properties.pairAt(index)), rest])
    bytes.writeInt32BE(bytes.length, 0)
    bytes.writeUInt16BE(bytes.length - (propertiesAt - at), record.topicEnd - at)
    renewCrc(bytes, 0, bytes.length)
    return bytes
  }

  #propertiesOf({ buffer, propertiesAt, propertiesEnd }: RecordScan): PropertyScan {
    this.#properties.read(buffer, propertiesAt, propertiesEnd)
    return this.#properties
  }

  #extrasOf(record: RecordScan): RecordExtras {
    this.#extras.read(this.#propertiesOf(record), record.buffer, record.bodyAt, record.bodyEnd)
    return this.#extras
  }
}
