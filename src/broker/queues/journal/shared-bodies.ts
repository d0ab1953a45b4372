// A message can refer to a body in the same log file (docs/decisions/0053-bodies-are-shared-within-a-log-file.md).

import { LOCAL_TOPICS } from '../../../base/release.ts'
import { RecordScan } from '../../../protocol/message/record-scan.ts'
import { recordWithBody } from '../../../protocol/message/rewrite-record.ts'
import { QUEUES_TOPIC } from '../../../protocol/model/names.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import { QueueMessage } from '../model/queue-message.ts'
import { unpackMessage } from './message-record.ts'

/** Smallest body worth sharing. A smaller one takes no more space than a reference. */
const BODY_BYTES_MIN = 8

/** Maximum log distance to a shared body. It is read synchronously, so it should still be in the page cache. */
export const DISTANCE_BYTES_MAX = 16 * 1024 * 1024

/** An upper bound on a record's size without its body. */
const RECORD_BYTES = 256

const OWN_BODY = Buffer.of(0)

const bodyRecord = new RecordScan()
const inlinedRecord = new RecordScan()
const scratchMessage = new QueueMessage()

/** Decides which messages refer to a body already in the log, instead of storing it again. */
export class BodySharing {
  readonly #store: MessageStore
  /** The last log file with references to shared bodies, and the total size of those bodies. */
  #file = -1
  #sharedBytes = 0

  constructor(store: MessageStore) {
    this.#store = store
  }

  /**
   * Whether the next record may refer to a body in the log. Capped per log file, as segments store each body in full.
   */
  tryShare({ bodyBytes, storedAt }: QueueMessage, packedBytes: number): boolean {
    const { features, log } = this.#store
    // Never share bodies once local (never uploaded) topics exist: a reference could take their data to a bucket.
    if (features.state.used.includes(LOCAL_TOPICS.name)) return false
    const { end, files } = log
    const file = files.startOf(end + packedBytes + RECORD_BYTES)
    const sharedBytes = (file === this.#file ? this.#sharedBytes : 0) + bodyBytes
    const isNear = storedAt >= Math.max(file, end - bodyBytes - DISTANCE_BYTES_MAX)
    if (!isNear || bodyBytes < BODY_BYTES_MIN || sharedBytes > files.fileBytes) return false
    this.#file = file
    this.#sharedBytes = sharedBytes
    return true
  }
}

/**
 * Reads the shared body of a message that `unpackMessage` has decoded.
 * @returns false if the body is lost
 * @throws AwaitsRepair; the disk's error
 */
export function readBody(store: MessageStore, message: QueueMessage, sharedAt: number): boolean {
  const record = store.recordAt(sharedAt)
  if (!record) return false
  bodyRecord.readChecked(record, 0)
  message.setBody(record, bodyRecord.bodyEnd - message.bodyBytes, bodyRecord.bodyEnd)
  return message.bodyAt >= bodyRecord.bodyAt
}

/** Returns the log position of the message whose body a record shares; -1 if the record shares none. */
export function sharedAtOf(record: RecordScan): number {
  return record.topic === QUEUES_TOPIC && record.queueId === 0 ? unpackMessage(record, scratchMessage) : -1
}

/** Returns a record with its shared body inlined, for a segment. Undefined if that body is lost. */
export function withOwnBody(store: MessageStore, record: RecordScan): RecordScan | undefined {
  const sharedAt = unpackMessage(record, scratchMessage)
  if (sharedAt < 0) return record
  if (!readBody(store, scratchMessage, sharedAt)) return undefined
  const { body, bodyAt, bodyEnd, headEnd } = scratchMessage
  const parts = [record.buffer.subarray(record.bodyAt, headEnd), OWN_BODY, body.subarray(bodyAt, bodyEnd)]
  inlinedRecord.readChecked(recordWithBody(record, Buffer.concat(parts)), 0)
  return inlinedRecord
}
