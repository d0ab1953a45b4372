// A message can refer to a body in the same log file (docs/decisions/0053-bodies-are-shared-within-a-log-file.md).

import { LOCAL_TOPICS } from '../../../base/release.ts'
import { RecordScan } from '../../../protocol/message/record-scan.ts'
import { recordWithBody } from '../../../protocol/message/rewrite-record.ts'
import { QUEUES_TOPIC } from '../../../protocol/model/names.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import { QueueMessage } from '../model/queue-message.ts'
import { unpackMessage } from './message-record.ts'

/** A smaller body is no larger than a reference. */
const BODY_BYTES_MIN = 8

/** Bodies are read synchronously, so they should be in the page cache when their references are. */
export const DISTANCE_BYTES_MAX = 16 * 1024 * 1024

/** More than a record needs beside its body. */
const RECORD_BYTES = 256

const OWN_BODY = Buffer.of(0)

const holder = new RecordScan()
const completed = new RecordScan()
const sorted = new QueueMessage()

/** Decides which messages refer to a body that the log has already. */
export class BodyPlaces {
  readonly #store: MessageStore
  /** The last log file with references, and the size of their bodies. */
  #file = -1
  #sharedBytes = 0

  constructor(store: MessageStore) {
    this.#store = store
  }

  /** Whether the next record may refer to that body. Its copies must fit into one more file when they are sorted. */
  take({ bodyBytes, storedAt }: QueueMessage, packedBytes: number): boolean {
    const { features, log } = this.#store
    // the body may be in the record of a topic that stays out of the bucket, also out of a later one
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
 * Completes a result of `unpackMessage`.
 * @returns false if the body is lost
 * @throws AwaitsRepair; the disk's error
 */
export function readBody(store: MessageStore, message: QueueMessage, sharedAt: number): boolean {
  const record = store.recordAt(sharedAt)
  if (!record) return false
  holder.readChecked(record, 0)
  message.setBody(record, holder.bodyEnd - message.bodyBytes, holder.bodyEnd)
  return message.bodyAt >= holder.bodyAt
}

/** The log position of the message whose body a record of the log shares; -1 if it is no such record. */
export function sharedAtOf(record: RecordScan): number {
  return record.topic === QUEUES_TOPIC && record.queueId === 0 ? unpackMessage(record, sorted) : -1
}

/** See `Keeper.completed`. */
export function withOwnBody(store: MessageStore, record: RecordScan): RecordScan | undefined {
  const sharedAt = unpackMessage(record, sorted)
  if (sharedAt < 0) return record
  if (!readBody(store, sorted, sharedAt)) return undefined
  const { body, bodyAt, bodyEnd, headEnd } = sorted
  const parts = [record.buffer.subarray(record.bodyAt, headEnd), OWN_BODY, body.subarray(bodyAt, bodyEnd)]
  completed.readChecked(recordWithBody(record, Buffer.concat(parts)), 0)
  return completed
}
