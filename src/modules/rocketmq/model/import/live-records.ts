import type { Broker } from '../../../../broker/broker.ts'
import { DeletionMarks } from '../../../../broker/tables/metadata/deletion-marks.ts'
import { isPrivateRecord } from '../../../../broker/topics/retries/copy-origins.ts'
import type { RetryOwners } from '../../../../broker/topics/retries/retry-owners.ts'
import { propertiesOf } from '../../../../broker/topics/retries/retry-record.ts'
import { PropertyName } from '../../../../protocol/message/message-properties.ts'
import { type RecordScan, recordsIn } from '../../../../protocol/message/record-scan.ts'
import { isRetryTopic, SystemTopic } from '../../../../protocol/model/names.ts'

/**
 * Filters out a topic's private records and those that a deletion has dropped. This is needed because deletion marks do
 * not apply to copies in another log.
 * @throws the disk's error
 */
export async function liveRecordsOf(
  { retryOwners, store }: Broker,
  topic: string,
  records: Buffer,
): Promise<Buffer> {
  const marks = new DeletionMarks(store)
  const isWaiting = topic === SystemTopic.TIMER || topic === SystemTopic.SCHEDULE
  if (!isWaiting && (marks.isEmpty || !isRetryTopic(topic))) return records
  if (!isWaiting) await retryOwners.trace(retriesWithUnknownOwner(retryOwners, records))
  const live: Buffer[] = []
  for (const record of recordsIn(records)) {
    const isDropped = isWaiting ? isDroppedDelay(marks, record) : isDroppedRetry(retryOwners, record)
    if (!isDropped) live.push(records.subarray(record.at, record.at + record.bytes))
  }
  return Buffer.concat(live)
}

function retriesWithUnknownOwner(owners: RetryOwners, records: Buffer): number[] {
  const offsets: number[] = []
  for (const record of recordsIn(records))
    if (!owners.knownOwnersOf(record)) offsets.push(record.physicalOffset)
  return offsets
}

/** Whether an import omits a delayed message. Recall records are kept: their timer may be imported already. */
function isDroppedDelay(marks: DeletionMarks, record: RecordScan): boolean {
  if (isPrivateRecord(record)) return true
  const properties = propertiesOf(record)
  return (
    marks.isWaitingObsolete(record.physicalOffset, properties) &&
    properties.find(PropertyName.TIMER_DEL_UNIQKEY) < 0
  )
}

function isDroppedRetry(retryOwners: RetryOwners, record: RecordScan): boolean {
  const owners = retryOwners.ownersOf(record)
  return owners.length > 0 && owners.every((owner) => retryOwners.isObsolete(record, owner))
}
