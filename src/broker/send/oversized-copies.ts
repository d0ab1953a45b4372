import { decodeMessage } from '../../protocol/message/message-codec.ts'
import { COPIED_FROM } from '../../protocol/message/message-copy.ts'
import { logOffsetOf } from '../../protocol/message/message-id.ts'
import { PropertyName } from '../../protocol/message/message-properties.ts'
import type { PropertyScan } from '../../protocol/message/property-scan.ts'
import { SIZE_LIMIT_BYTES_MAX } from '../../protocol/model/body-limits.ts'
import type { MessageStore } from '../../store/message-store.ts'
import type { TopicPolicies } from '../retention/topic-policies.ts'
import type { IncomingMessage } from '../topics/message/incoming-message.ts'

/**
 * Whether a resent message may exceed `maxMessageSize`. Either its topic allows the size, or the log has its original,
 * which can come from a compressed batch or from a time with a higher limit.
 * @param isFailed whether it goes to a retry or dead-letter topic. Then the limit of its original topic applies
 * @throws AwaitsRepair, the disk's error
 */
export function mayBeOversized(
  { policies, store }: { readonly policies: TopicPolicies; readonly store: MessageStore },
  message: IncomingMessage,
  properties: PropertyScan,
  isFailed: boolean,
): boolean {
  const body = message.body.subarray(message.bodyAt, message.bodyEnd)
  const origin = isFailed ? properties.optionalText(PropertyName.RETRY_TOPIC) : undefined
  const { batchBytesMax = 0 } = policies.of(origin ?? message.topicName)
  if (body.length <= Math.min(batchBytesMax, SIZE_LIMIT_BYTES_MAX)) return true
  return [COPIED_FROM, PropertyName.ORIGIN_MESSAGE_ID].some((name) => {
    const offset = logOffsetOf(properties.optionalText(name))
    const original = offset === undefined ? undefined : store.recordAt(offset)
    return original !== undefined && decodeMessage(original).body.equals(body)
  })
}
