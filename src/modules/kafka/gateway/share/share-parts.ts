import { SHARE_GROUPS } from '../../../../base/release.ts'
import type { Topic } from '../../../../broker/tables/metadata/topic-table.ts'
import type { QueueView } from '../../../../broker/topics/view/queue-view.ts'
import type { QueueWatches } from '../../../../broker/topics/view/queue-watches.ts'
import { kafkaGroupOf } from '../../model/names.ts'
import { invalidRequest } from '../admin/admin-call.ts'
import type { KafkaCaller } from '../call.ts'
import { ErrorCode } from '../codec/error-code.ts'
import type { BatchWriter } from '../fetch/batch-writer.ts'
import { partitionView, permittedTopic, READ_COMMITTED, unreadableCode } from '../fetch/readable.ts'
import { MEMBER_ID_LENGTH_MAX } from '../groups/group-requests.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import type { KafkaTopic } from '../kafka-topic.ts'
import { missingPartitionCodeOf } from '../partitions.ts'
import { Refusal } from '../refusal.ts'
import { nameWithId } from '../topic-ids.ts'
import type { SharePartitions } from './share-partitions.ts'

/** The dependencies of the fetches and acknowledgements of all share groups. */
export interface ShareParts extends GatewayParts {
  readonly partitions: SharePartitions
  readonly watches: QueueWatches
  readonly writer: BatchWriter
}

/** A partition that this broker leads. */
export interface LedPartition {
  readonly topic: Topic
  readonly view: QueueView
}

/** Marks the store as using share groups. @throws Refusal below the required feature level */
export function useShareGroups({ broker: { store, topics } }: GatewayParts): void {
  if (!store.features.allows(SHARE_GROUPS) || !topics.ids.areShared)
    throw new Refusal(
      ErrorCode.UNSUPPORTED_VERSION,
      `share groups need feature level ${SHARE_GROUPS.level}. Run: ternmq cluster upgrade`,
    )
  store.features.use(SHARE_GROUPS)
}

export function noShareGroup(stored: string): Refusal {
  return new Refusal(ErrorCode.GROUP_ID_NOT_FOUND, `there is no share group ${kafkaGroupOf(stored)}`)
}

/** Returns the member id if it has a valid length. @throws Refusal */
export function requireMemberId(memberId: string | null): string {
  if (memberId && memberId.length <= MEMBER_ID_LENGTH_MAX) return memberId
  throw invalidRequest(`a member id must have 1 to ${MEMBER_ID_LENGTH_MAX} characters`)
}

/** Resolves a topic that the caller may consume. @returns the topic, or a Kafka error code */
export function consumedTopic(
  parts: GatewayParts,
  caller: KafkaCaller,
  topicId: Buffer,
): KafkaTopic | number {
  const name = nameWithId(parts, topicId)
  return name === undefined ? ErrorCode.UNKNOWN_TOPIC_ID : permittedTopic(parts, caller, name, ['Sub'])
}

/** @returns the partition if this broker leads it; otherwise a Kafka error code */
export function ledPartition(
  parts: GatewayParts,
  found: KafkaTopic | number,
  partition: number,
  readsCommitted: boolean,
): LedPartition | number {
  if (typeof found === 'number') return found
  const [topic, queueId] = [found.local, found.queueOf(partition)]
  if (!topic || queueId < 0) return missingPartitionCodeOf(found, partition)
  try {
    return { topic, view: partitionView(parts.broker, topic, queueId, readsCommitted ? READ_COMMITTED : 0) }
  } catch (error) {
    return unreadableCode(parts, topic, queueId, error)
  }
}
