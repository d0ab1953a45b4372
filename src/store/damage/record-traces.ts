import { RecordDraft } from '../../protocol/message/record-draft.ts'
import { RecordScan, recordsIn } from '../../protocol/message/record-scan.ts'
import type { Range } from '../files/range-set.ts'
import { TRACE_TOPIC } from '../segments/run.ts'
import type { Segments } from '../segments/segments.ts'

/** Exists only in segments. Its offsets are log offsets, so they are the same at all replicas. */
export const TRACE_QUEUE = { topic: TRACE_TOPIC, queueId: 0 } as const

/**
 * Encodes traces. Only the copy of a timer message shows that it was delivered, and the copy's topic may drop it long
 * before the timer message expires. So sorting leaves a trace: a record whose body is the copy without its body.
 */
export class RecordTraces {
  readonly #draft = new RecordDraft()
  readonly #trace = new RecordScan()
  #buffer = Buffer.alloc(0)

  constructor() {
    const draft = this.#draft
    draft.topic = Buffer.from(TRACE_QUEUE.topic)
    draft.bornHost = Buffer.alloc(8)
    draft.storeHost = draft.bornHost
  }

  /** The result is valid until the next call. */
  of({ at, bodyAt, bodyEnd, buffer, bytes, physicalOffset, storeTimestampMs }: RecordScan): RecordScan {
    const draft = this.#draft
    draft.bodyEnd = bytes - (bodyEnd - bodyAt)
    if (draft.body.length < draft.bodyEnd) {
      draft.body = Buffer.alloc(2 * draft.bodyEnd)
      this.#buffer = Buffer.alloc(2 * draft.bytes)
    }
    const headBytes = buffer.copy(draft.body, 0, at, bodyAt)
    buffer.copy(draft.body, headBytes, bodyEnd, at + bytes)
    draft.body.writeInt32BE(draft.bodyEnd, 0)
    draft.body.writeInt32BE(0, headBytes - 4)
    draft.queueOffset = physicalOffset
    draft.storeTimestampMs = storeTimestampMs
    // no message has the position of a record's last byte
    draft.put(this.#buffer, 0, physicalOffset + bytes - 1)
    this.#trace.readChecked(this.#buffer, 0)
    return this.#trace
  }
}

/**
 * Yields the traced records of a range of the log, without their bodies.
 * @throws the disk's error, AwaitsRepair
 */
export function* tracedIn(segments: Segments, { end, from }: Range): Generator<RecordScan, void, void> {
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
