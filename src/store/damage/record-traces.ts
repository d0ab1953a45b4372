import { PropertyName } from '../../protocol/message/message-properties.ts'
import { PropertyScan } from '../../protocol/message/property-scan.ts'
import { RecordDraft } from '../../protocol/message/record-draft.ts'
import { RecordScan, recordsIn } from '../../protocol/message/record-scan.ts'
import type { Range } from '../files/range-set.ts'
import { TRACE_TOPIC } from '../segments/run.ts'
import type { Segments } from '../segments/segments.ts'

/** The queue of traces (bodiless record copies kept for recovery). Only in segments; its offsets are log offsets. */
export const TRACE_QUEUE = { topic: TRACE_TOPIC, queueId: 0 } as const

/** The properties that a trace keeps: all that recovery reads from a copied message, such as a delivered timer. */
const COPY_PROPERTIES = [PropertyName.REAL_TOPIC, PropertyName.TIMER_DEL_UNIQKEY, PropertyName.UNIQ_KEY]

/**
 * Encodes traces. Only the copy of a timer message shows that it was delivered, and the copy's topic may drop it long
 * before the timer message expires. So sorting leaves a trace: a record whose body is the copy without its body.
 */
export class RecordTraces {
  readonly #draft = new RecordDraft()
  readonly #trace = new RecordScan()
  readonly #properties = new PropertyScan()
  #buffer = Buffer.alloc(0)

  constructor() {
    const draft = this.#draft
    draft.topic = Buffer.from(TRACE_QUEUE.topic)
    draft.bornHost = Buffer.alloc(8)
    draft.storeHost = draft.bornHost
  }

  /** Encodes the trace of a record. The result is valid until the next call. */
  of(record: RecordScan): RecordScan {
    const { at, bodyAt, bodyEnd, buffer, bytes, physicalOffset, storeTimestampMs } = record
    const draft = this.#draft
    draft.bodyEnd = bytes - (bodyEnd - bodyAt)
    if (draft.body.length < draft.bodyEnd) {
      draft.body = Buffer.alloc(2 * draft.bodyEnd)
      this.#buffer = Buffer.alloc(2 * draft.bytes)
    }
    const headBytes = buffer.copy(draft.body, 0, at, bodyAt)
    buffer.copy(draft.body, headBytes, bodyEnd, at + bytes)
    if (record.preparedTransactionOffset > 0 && !record.isBatch)
      draft.bodyEnd = this.#putCopyProperties(record, headBytes + record.propertiesAt - bodyEnd)
    draft.body.writeInt32BE(draft.bodyEnd, 0)
    draft.body.writeInt32BE(0, headBytes - 4)
    draft.queueOffset = physicalOffset
    draft.storeTimestampMs = storeTimestampMs
    // Give the trace the log offset of the record's last byte, because no message has that offset.
    draft.put(this.#buffer, 0, physicalOffset + bytes - 1)
    this.#trace.readChecked(this.#buffer, 0)
    return this.#trace
  }

  /** Writes only the properties that recovery needs, to keep the trace small. @returns the position after them */
  #putCopyProperties({ buffer, propertiesAt, propertiesEnd }: RecordScan, at: number): number {
    const [{ body }, properties] = [this.#draft, this.#properties]
    properties.read(buffer, propertiesAt, propertiesEnd)
    let end = at
    for (let index = 0; index < properties.count; index++) {
      if (!properties.isAnyOf(index, COPY_PROPERTIES)) continue
      const pairEnd = Math.min(properties.valueEnd(index) + 1, propertiesEnd)
      end += buffer.copy(body, end, properties.pairAt(index), pairEnd)
    }
    body.writeUInt16BE(end - at, at - 2)
    return end
  }
}

/**
 * Yields the bodiless records that the traces in segments preserve for a log range.
 * @throws the disk's error, AwaitsRepair
 */
export function* tracedRecordsIn(
  segments: Segments,
  { end, from }: Range,
): Generator<RecordScan, void, void> {
  if (from >= end || segments.isEmpty) return
  const record = new RecordScan()
  for (const block of segments.reads.recordsSync({ ...TRACE_QUEUE, from, end })) {
    for (const { bodyAt, queueOffset } of recordsIn(block)) {
      if (queueOffset < from || queueOffset >= end) continue
      record.readChecked(block, bodyAt)
      yield record
    }
  }
}
