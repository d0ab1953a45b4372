import type { CopyChanges } from '../../../../../broker/send/message-copier.ts'
import { EARLIER_FAILURE_PROPERTIES } from '../../../../../broker/topics/message/added-properties.ts'
import { originalTopicOf } from '../../../../../broker/topics/retries/copy-origins.ts'
import type { RetryOwners } from '../../../../../broker/topics/retries/retry-owners.ts'
import { type DeadLetterCause, reasonProperties } from '../../../../../protocol/message/dead-letter-reason.ts'
import { offsetMessageIdText } from '../../../../../protocol/message/message-id.ts'
import { PropertyName } from '../../../../../protocol/message/message-properties.ts'
import { PropertyScan } from '../../../../../protocol/message/property-scan.ts'
import type { RecordScan } from '../../../../../protocol/message/record-scan.ts'
import { isRetryTopic, poppedTopicOf } from '../../../../../protocol/model/names.ts'
import type { PopCheckPoint } from './check-point.ts'

const properties = new PropertyScan()

/**
 * Returns the copy for the redelivery of a popped message. Follows RocketMQ's PopReviveService.
 * After the last retry the copy is a dead letter (docs/protocol/semantics.md#retries); RocketMQ
 * leaves that to its clients and its proxy.
 * @param record as it was popped
 */
export function redeliveryCopyOf(
  record: RecordScan,
  point: Pick<PopCheckPoint, 'group' | 'topic' | 'popTimeMs'>,
  rules: {
    /** Set if the copy is a dead letter. */
    readonly cause: DeadLetterCause | undefined
    readonly retryOwners: RetryOwners
    readonly storeHost: { readonly ip: string; readonly port: number }
  },
): Omit<CopyChanges, 'topic'> {
  const { group, popTimeMs, topic } = point
  const origin = poppedTopicOf(group, topic)
  properties.read(record.buffer, record.propertiesAt, record.propertiesEnd)
  const set = new Map<string, string>(
    rules.cause ? reasonProperties(rules.cause) : [[PropertyName.TERN_RETRY_GROUP, group]],
  )
  const isFirst = record.reconsumeTimes === 0 || properties.find(PropertyName.FIRST_POP_TIME) < 0
  if (isFirst) set.set(PropertyName.FIRST_POP_TIME, String(popTimeMs))
  if (rules.cause) {
    const id = offsetMessageIdText({ host: rules.storeHost, offset: record.physicalOffset })
    set.set(PropertyName.DLQ_ORIGIN_TOPIC, origin)
    set.set(PropertyName.DLQ_ORIGIN_MESSAGE_ID, properties.optionalText(PropertyName.UNIQ_KEY) ?? id)
    set.set(PropertyName.RETRY_TOPIC, originalTopicOf(rules.retryOwners, record, group))
    setIfAbsent(set, PropertyName.ORIGIN_MESSAGE_ID, id)
  } else if (isRetryTopic(origin)) {
    // Record the original topic, because the copy goes to a topic whose name does not show it.
    set.set(PropertyName.RETRY_TOPIC, originalTopicOf(rules.retryOwners, record, group))
  }
  return {
    drop: EARLIER_FAILURE_PROPERTIES,
    queueId: 0,
    set,
    mayShrink: true,
    isForPop: true,
    reconsumeTimes: record.reconsumeTimes + 1,
    // Point the copy at its original, so that recovery finds copies that the revive log has not recorded.
    preparedTransactionOffset: record.physicalOffset + 1,
    transaction: 0,
  }
}

function setIfAbsent(set: Map<string, string>, name: string, value: string): void {
  if (properties.find(name) < 0) set.set(name, value)
}
