import { int64At } from '../bytes/big-endian.ts'
import { ProducerMark } from '../message/producer-mark.ts'
import { PropertyScan } from '../message/property-scan.ts'
import type { RecordScan } from '../message/record-scan.ts'
import { BatchAt } from './batch-layout.ts'
import { recordBatchOf } from './stored-batch.ts'

/** A time before that of any record. Unlike -Infinity, JSON can hold it. */
export const NEVER_MS: number = Number.MIN_SAFE_INTEGER

const properties = new PropertyScan()
const mark = new ProducerMark()

/** Whether a record ends a Kafka transaction. No consumer sees it. */
export function isMarker({ bodyAt, bodyEnd, buffer, propertiesAt, propertiesEnd }: RecordScan): boolean {
  if (bodyEnd > bodyAt) return false
  properties.read(buffer, propertiesAt, propertiesEnd)
  return mark.read(properties) && mark.isMarker
}

/** Returns the latest producer timestamp among the messages of a stored record. */
export function latestMsOf(record: RecordScan): number {
  const batch = record.isBatch && recordBatchOf(record)
  if (batch) return int64At(batch, BatchAt.MAX_TIME)
  return isMarker(record) ? NEVER_MS : record.bornTimestampMs
}
