import { offsetMessageIdText } from '../../../protocol/message/message-id.ts'
import { PropertyName } from '../../../protocol/message/message-properties.ts'
import { PropertyScan } from '../../../protocol/message/property-scan.ts'
import type { RecordScan } from '../../../protocol/message/record-scan.ts'
import {
  dlqTopicOf,
  isRetryTopic,
  poppedTopicOf,
  popRetryTopicOf,
  popRetryTopicV2Of,
} from '../../../protocol/model/names.ts'
import { PERMISSION_DEFAULT } from '../../../protocol/model/permission.ts'
import type { CopyChanges } from '../../send/message-copier.ts'
import type { PopCheckPoint } from './check-point.ts'

/** Describes the copy of a message that was not acknowledged in time. */
export interface RedeliveryCopy {
  /** The group's retry topic for the topic, or its dead letter topic. */
  readonly topic: string
  readonly changes: Omit<CopyChanges, 'topic'>
}

/** Settings of the retry topics of pops, and of dead-letter topics. */
export const ONE_QUEUE = { readQueueNums: 1, writeQueueNums: 1, perm: PERMISSION_DEFAULT }

const properties = new PropertyScan()

/**
 * Returns the copy for the redelivery of a popped message. Follows RocketMQ's PopReviveService.
 * After the last retry the copy is a dead letter (docs/protocol/semantics.md#retries); RocketMQ
 * leaves that to its clients and its proxy.
 * @param record as it was popped
 * @param retryMaxTimes redeliveries before the message becomes a dead letter
 */
export function redeliveryCopyOf(
  record: RecordScan,
  point: Pick<PopCheckPoint, 'group' | 'topic' | 'popTimeMs'>,
  rules: {
    readonly retryMaxTimes: number
    readonly isRetryTopicV2: boolean
    readonly storeHost: { readonly ip: string; readonly port: number }
  },
): RedeliveryCopy {
  const { group, popTimeMs, topic } = point
  const isDead = record.reconsumeTimes >= rules.retryMaxTimes
  const origin = poppedTopicOf(group, topic)
  properties.read(record.buffer, record.propertiesAt, record.propertiesEnd)
  const set = new Map<string, string>()
  const isFirst = record.reconsumeTimes === 0 || properties.find(PropertyName.FIRST_POP_TIME) < 0
  if (isFirst) set.set(PropertyName.FIRST_POP_TIME, String(popTimeMs))
  if (isDead) {
    const id = offsetMessageIdText({ host: rules.storeHost, offset: record.physicalOffset })
    set.set(PropertyName.DLQ_ORIGIN_TOPIC, origin)
    set.set(PropertyName.DLQ_ORIGIN_MESSAGE_ID, properties.optionalText(PropertyName.UNIQ_KEY) ?? id)
    setIfAbsent(set, PropertyName.RETRY_TOPIC, origin)
    setIfAbsent(set, PropertyName.ORIGIN_MESSAGE_ID, id)
  }
  return {
    topic: isDead ? dlqTopicOf(group) : retryTopicFor(point, rules.isRetryTopicV2),
    changes: {
      queueId: 0,
      set,
      mayShrink: true,
      reconsumeTimes: record.reconsumeTimes + 1,
      // recovery uses this to find copies that the revive log has no record of
      preparedTransactionOffset: record.physicalOffset + 1,
      transaction: 0,
    },
  }
}

/**
 * Returns the names of a group's retry topics for a topic, beginning with the one that new copies
 * go to.
 */
export function popRetryTopicsOf(
  group: string,
  topic: string,
  settings: { readonly enableRetryTopicV2: boolean; readonly retrieveMessageFromPopRetryTopicV1: boolean },
): string[] {
  if (!settings.enableRetryTopicV2) return [popRetryTopicOf(group, topic)]
  const v2 = popRetryTopicV2Of(group, topic)
  return settings.retrieveMessageFromPopRetryTopicV1 ? [v2, popRetryTopicOf(group, topic)] : [v2]
}

function retryTopicFor({ group, topic }: Pick<PopCheckPoint, 'group' | 'topic'>, isV2: boolean): string {
  if (isRetryTopic(topic)) return topic
  return isV2 ? popRetryTopicV2Of(group, topic) : popRetryTopicOf(group, topic)
}

function setIfAbsent(set: Map<string, string>, name: string, value: string): void {
  if (properties.find(name) < 0) set.set(name, value)
}
