import { fastJsonBytes } from '../json/fastjson-writer.ts'
import { JsonFields } from '../json/json-fields.ts'

const recordKinds = ['message', 'commitMarker', 'abortMarker', 'aborted', 'open'] as const

/** A stored record's state in Kafka's transactions. A `message` is committed, or is in no transaction. */
export type RecordKind = (typeof recordKinds)[number]

/** The response to TERN_GET_RECORD_KIND. It is empty if the queue has no record at the offset. */
export interface KindOfRecord {
  readonly kind?: RecordKind | undefined
  readonly physicalOffset?: number | undefined
}

export function encodeKindOfRecord(record: KindOfRecord): Buffer {
  return fastJsonBytes({ ...record })
}

/** @throws MqError badBody */
export function decodeKindOfRecord(body: Buffer): KindOfRecord {
  const fields = JsonFields.ofBody(body, 'kind of a record')
  if (!fields.has('kind')) return {}
  return { kind: fields.word('kind', recordKinds), physicalOffset: fields.integer('physicalOffset') }
}
