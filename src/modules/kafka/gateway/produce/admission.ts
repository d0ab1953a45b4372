import { MqError } from '../../../../base/errors.ts'
import type { TopicPolicy } from '../../../../broker/retention/topic-policies.ts'
import type { Topic } from '../../../../broker/tables/metadata/topic-table.ts'
import { PUBLIC_STREAM_PREFIX } from '../../../../protocol/model/names.ts'
import { isWritable } from '../../../../protocol/model/permission.ts'
import { ErrorCode } from '../codec/error-code.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { findTopic, isTopic, requireQueue } from '../partitions.ts'
import { readBatch } from '../records/record-batch.ts'
import { Refusal } from '../refusal.ts'
import { sizeCeilingOf } from '../size-ceiling.ts'
import type { AdmittedBatch, SentBatch } from './sent-batch.ts'

const PUB = ['Pub'] as const

/** The first Produce version that allows zstd. Clients with older versions do not know that codec. */
const ZSTD_VERSION_MIN = 7

/**
 * Checks a batch and its destination, but not its records.
 * @throws Refusal, MqError noPermission
 */
export function admitBatch(parts: GatewayParts, sent: SentBatch): AdmittedBatch {
  const { policies, settings, topics } = parts.broker
  const { bytes, index, owner, topicName } = sent
  if (!owner.call.mayUseTopic(topicName, PUB))
    throw new MqError('noPermission', `the user has no permission to send to topic ${topicName}`)
  const found = findTopic(parts, topicName, ErrorCode.NOT_LEADER_OR_FOLLOWER)
  if (!isTopic(found)) throw new Refusal(found.errorCode, found.errorMessage)
  const queueId = requireQueue(found, index)
  const topic = found.local as Topic
  parts.state.usedTopics.markUsed(topic.name)
  if (!isWritable(topic.config.perm & settings.brokerPermission))
    throw new MqError(
      'noPermission',
      `topic ${topicName} is not writable: see its perm, and brokerPermission`,
    )
  // Read queues are partitions too, but a stream would never get what is sent to them.
  if (queueId > 0 && queueId >= topic.config.writeQueueNums && topic.name.startsWith(PUBLIC_STREAM_PREFIX))
    throw new Refusal(
      ErrorCode.INVALID_REQUEST,
      `topic ${topicName} belongs to a stream, which reads only partition 0`,
    )
  topics.closure?.admit(topic)
  const policy = policies.of(topic.name)
  checkBatchBytes(parts, policy, bytes.length)
  const header = readBatch(bytes)
  if (header.compression === 'zstd' && owner.call.version < ZSTD_VERSION_MIN)
    throw new Refusal(
      ErrorCode.UNSUPPORTED_COMPRESSION_TYPE,
      `zstd requires version ${ZSTD_VERSION_MIN} of Produce. Update the client`,
    )
  return { sent, header, topic, queueId, policy }
}

/**
 * Checks a size against the topic's batch limits. @param subject names the batch in the error
 * @throws Refusal
 */
export function checkBatchBytes(
  { broker }: GatewayParts,
  { batchBytesMax, segmentBytes }: TopicPolicy,
  bytes: number,
  subject = 'the batch',
): void {
  const bytesMax = Math.min(batchBytesMax ?? broker.settings.maxMessageSize, sizeCeilingOf(broker))
  if (bytes > bytesMax) {
    const limit = batchBytesMax === undefined ? 'maxMessageSize' : 'max.message.bytes'
    throw new Refusal(
      ErrorCode.MESSAGE_TOO_LARGE,
      `${subject} has ${bytes} bytes, more than ${limit} ${bytesMax}`,
    )
  }
  if (bytes > segmentBytes)
    throw new Refusal(
      ErrorCode.RECORD_LIST_TOO_LARGE,
      `${subject} has ${bytes} bytes, more than segment.bytes ${segmentBytes}`,
    )
}
