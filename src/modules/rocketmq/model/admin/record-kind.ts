import { whenLoaded } from '../../../../base/not-loaded.ts'
import type { Broker } from '../../../../broker/broker.ts'
import type { KindOfRecord } from '../../../../protocol/body/record-kind.ts'
import { RecordScan } from '../../../../protocol/message/record-scan.ts'
import type { TopicQueue } from '../../../../protocol/model/topic-queue.ts'
import { positionOf } from '../../../../store/consume-queue/queue-entry.ts'

/** Returns the kind of record at a queue offset, even if pulls do not return that record. */
export async function kindOfRecord(
  { producers, store, views }: Broker,
  { queueId, topic }: TopicQueue,
  offset: number,
): Promise<KindOfRecord> {
  const queue = views.at({ topic, queueId })?.queue
  if (!queue) return {}
  await producers.whenKnown(queue)
  const entry = await store.search.entry(queue, offset)
  const physicalOffset = entry && positionOf(entry, offset)
  const bytes = physicalOffset === undefined ? undefined : await store.search.recordAt(physicalOffset)
  const record = new RecordScan()
  if (!bytes || record.read(bytes, 0, bytes.length, physicalOffset ?? 0) !== 'message') return {}
  // The entry of a damaged or compacted record can point to a different record.
  if (record.topic !== topic || record.queueId !== queueId || record.queueOffset !== offset) return {}
  return { kind: await whenLoaded(() => producers.kindOf(bytes)), physicalOffset }
}
