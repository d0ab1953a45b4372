import { MqError } from '../../../../base/errors.ts'
import type { TopicTable } from '../../../../broker/tables/metadata/topic-table.ts'
import type { ClientRegistry } from '../../../../broker/topics/clients/client-registry.ts'
import type { Divert } from '../../../../broker/topics/message/diversion.ts'
import type { ConsumerOffsets } from '../../../../broker/topics/offsets/consumer-offsets.ts'
import { isRedriven } from '../../../../broker/topics/retries/redriven-letters.ts'
import type { RetryOwners } from '../../../../broker/topics/retries/retry-owners.ts'
import { PropertyName } from '../../../../protocol/message/message-properties.ts'
import { groupOfTopic } from '../../../../protocol/model/names.ts'
import { ONE_QUEUE } from '../../../../protocol/model/topic-config.ts'

interface RedriveParts {
  readonly clients: ClientRegistry
  readonly offsets: ConsumerOffsets
  readonly topics: TopicTable
  readonly retryOwners: RetryOwners
  /** Whether a group has recently popped from a topic (`PopService.hasPopped`). */
  readonly hasPopped: (group: string, topic: string) => boolean
  /** Whether a group consumes a topic's lite topics (`LiteTopics.isBound`). */
  readonly isLite: (group: string, topic: string) => boolean
}

/** Diverts a redriven dead letter to its group's pop retry topic, because pops do not read `%RETRY%<group>`. */
export function redriveDiversion({
  clients,
  hasPopped,
  isLite,
  offsets,
  retryOwners,
  topics,
}: RedriveParts): Divert {
  return (message, properties) => {
    if (!isRedriven(message, properties)) return undefined
    const { scan } = properties
    const group = groupOfTopic(message.topicName) ?? ''
    const origin = scan.optionalText(PropertyName.RETRY_TOPIC)
    if (origin === undefined || !topics.get(origin) || clients.consumerGroup(group)?.hasPullers)
      return undefined
    if (isLite(group, origin))
      throw new MqError(
        'messageIllegal',
        `group ${group} consumes lite topics, so it reads no retry topic. Use --target origin`,
      )
    // Require the group to have an offset in the original topic, or the sender could write to another group's retries.
    if (!offsets.find(group, origin)) return undefined
    if (!hasPopped(group, origin) && scan.find(PropertyName.FIRST_POP_TIME) < 0) return undefined
    const name = retryOwners.topicForNewRetry(group, origin)
    return { topic: topics.ensure(name, ONE_QUEUE).queues, queueId: 0 }
  }
}
