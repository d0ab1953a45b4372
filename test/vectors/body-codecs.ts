import {
  decodeAssignmentQuery,
  decodeAssignments,
  encodeAssignmentQuery,
  encodeAssignments,
} from '#ternmq/modules/rocketmq/model/bodies/query-assignment.ts'
import { decodeBrokerStats, encodeBrokerStats } from '#ternmq/protocol/body/broker-stats-data.ts'
import {
  decodeClientConfigCheck,
  encodeClientConfigCheck,
} from '#ternmq/protocol/body/client-config-check.ts'
import { decodeClusterInfo, encodeClusterInfo } from '#ternmq/protocol/body/cluster-info.ts'
import { decodeConsumeQueueRange, encodeConsumeQueueRange } from '#ternmq/protocol/body/consume-queue-data.ts'
import { decodeConsumeResult, encodeConsumeResult } from '#ternmq/protocol/body/consume-result.ts'
import {
  brokerConsumeStatsJson,
  consumeStatsJson,
  decodeBrokerConsumeStats,
  decodeConsumeStats,
} from '#ternmq/protocol/body/consume-stats.ts'
import {
  decodeConsumerConnection,
  encodeConsumerConnection,
} from '#ternmq/protocol/body/consumer-connection.ts'
import { decodeConsumerList, encodeConsumerList } from '#ternmq/protocol/body/consumer-list.ts'
import type { ConsumerOffsets } from '#ternmq/protocol/body/consumer-offsets-body.ts'
import {
  consumerOffsetsJson,
  decodeConsumerOffsets,
  decodeDelayOffsets,
  delayOffsetsJson,
} from '#ternmq/protocol/body/consumer-offsets-body.ts'
import {
  decodeConsumerRunningInfo,
  encodeConsumerRunningInfo,
} from '#ternmq/protocol/body/consumer-running-info.ts'
import { decodeHeartbeatData, encodeHeartbeatData } from '#ternmq/protocol/body/heartbeat-data.ts'
import { decodeKvTable, encodeKvTable } from '#ternmq/protocol/body/kv-table.ts'
import {
  decodeLockBatch,
  decodeLockedQueues,
  encodeLockBatch,
  encodeLockedQueues,
} from '#ternmq/protocol/body/lock-batch.ts'
import {
  decodeMessageRequestMode,
  decodeMessageRequestModeTable,
  encodeMessageRequestMode,
  messageRequestModeTableJson,
} from '#ternmq/protocol/body/message-request-mode.ts'
import { decodeOffsetTable, encodeOffsetTable } from '#ternmq/protocol/body/offset-table.ts'
import {
  decodeRegisterBrokerBody,
  encodeRegisterBrokerBody,
} from '#ternmq/protocol/body/register-broker-body.ts'
import {
  decodeGroupList,
  decodeTopicList,
  encodeGroupList,
  encodeTopicList,
} from '#ternmq/protocol/body/topic-list.ts'
import { decodeTopicRouteData, encodeTopicRouteData } from '#ternmq/protocol/body/topic-route-data.ts'
import { decodeTopicStats, topicStatsJson } from '#ternmq/protocol/body/topic-stats.ts'
import { javaPropertiesText, parseJavaProperties } from '#ternmq/protocol/bytes/java-properties.ts'
import { type FastJson, readFastJson } from '#ternmq/protocol/json/fastjson.ts'
import { fastJsonBytes } from '#ternmq/protocol/json/fastjson-writer.ts'
import {
  decodeSubscriptionGroupConfig,
  decodeSubscriptionGroupTable,
  encodeSubscriptionGroupConfig,
  encodeSubscriptionGroupTable,
} from '#ternmq/protocol/model/subscription-group-config.ts'
import {
  decodeTopicConfig,
  decodeTopicConfigTable,
  encodeTopicConfig,
  topicConfigTableJson,
} from '#ternmq/protocol/model/topic-config.ts'

/** Decodes a body and encodes the result. */
export type BodyCodec = (body: Buffer) => { readonly decoded: unknown; readonly again: Buffer }

/** Combines a decoder and an encoder for one kind of body. */
export function codec<T>(decode: (body: Buffer) => T, encode: (value: T, body: Buffer) => Buffer): BodyCodec {
  return (body) => {
    const decoded = decode(body)
    return { decoded, again: encode(decoded, body) }
  }
}

const json = <T>(toJson: (value: T) => FastJson) => {
  return (value: T): Buffer => fastJsonBytes(toJson(value))
}

const properties = codec(
  (body) => parseJavaProperties(body.toString('utf8')),
  (map) => Buffer.from(javaPropertiesText(map)),
)

/**
 * A route is encoded in the dialect of its source: with unquoted keys if any key is an unquoted
 * number.
 */
const route = codec(decodeTopicRouteData, (value, body) =>
  encodeTopicRouteData(value, /[{,]-?\d+:/.test(body.toString('utf8')) ? 'bare' : 'strict'),
)

const registration = codec(
  (body) => decodeRegisterBrokerBody(body, { compressed: false, bodyCrc32: 0, brokerVersion: 479 }),
  (value) => encodeRegisterBrokerBody(value, false),
)

/** Bodies that only replication and special tools use. Handled as plain JSON. */
const plainJson = codec((body) => readFastJson(body.toString('utf8')), fastJsonBytes)

/** Codecs by request code and part. */
export const bodyCodecs: ReadonlyMap<string, BodyCodec> = new Map([
  ['21 response', codec(decodeTopicConfigTable, json(topicConfigTableJson))],
  ['25 request', properties],
  ['26 response', properties],
  ['28 response', codec(decodeKvTable, encodeKvTable)],
  ['34 request', codec(decodeHeartbeatData, encodeHeartbeatData)],
  ['38 response', codec(decodeConsumerList, encodeConsumerList)],
  ['41 request', codec(decodeLockBatch, encodeLockBatch)],
  ['41 response', codec(decodeLockedQueues, encodeLockedQueues)],
  ['42 request', codec(decodeLockBatch, encodeLockBatch)],
  ['43 response', codec(decodeConsumerOffsets, json(offsetsJson))],
  ['45 response', codec(decodeDelayOffsets, json(delayOffsetsJson))],
  ['46 request', codec(decodeClientConfigCheck, encodeClientConfigCheck)],
  ['61 response', plainJson],
  ['103 request', registration],
  ['105 response', route],
  ['106 response', codec(decodeClusterInfo, encodeClusterInfo)],
  ['200 request', codec(decodeSubscriptionGroupConfig, encodeSubscriptionGroupConfig)],
  ['201 response', codec(decodeSubscriptionGroupTable, encodeSubscriptionGroupTable)],
  ['202 response', codec(decodeTopicStats, json(topicStatsJson))],
  ['203 response', codec(decodeConsumerConnection, encodeConsumerConnection)],
  ['206 response', codec(decodeTopicList, encodeTopicList)],
  ['208 response', codec(decodeConsumeStats, json(consumeStatsJson))],
  ['220 request', codec(decodeOffsetTable, encodeOffsetTable)],
  ['222 response', codec(decodeOffsetTable, encodeOffsetTable)],
  ['300 response', codec(decodeGroupList, encodeGroupList)],
  ['307 response', codec(decodeConsumerRunningInfo, encodeConsumerRunningInfo)],
  ['309 response', codec(decodeConsumeResult, encodeConsumeResult)],
  ['315 response', codec(decodeBrokerStats, encodeBrokerStats)],
  ['317 response', codec(decodeBrokerConsumeStats, json(brokerConsumeStatsJson))],
  ['319 response', properties],
  ['321 response', codec(decodeConsumeQueueRange, encodeConsumeQueueRange)],
  ['351 response', codec(decodeTopicConfig, encodeTopicConfig)],
  ['400 request', codec(decodeAssignmentQuery, encodeAssignmentQuery)],
  ['400 response', codec(decodeAssignments, encodeAssignments)],
  ['401 request', codec(decodeMessageRequestMode, encodeMessageRequestMode)],
  ['402 response', codec(decodeMessageRequestModeTable, json(messageRequestModeTableJson))],
  ['907 response', plainJson],
])

/** RocketMQ's list of the topics of each group also has groups without offsets. */
function offsetsJson({ dataVersion, groupTopicMap, offsetTable }: ConsumerOffsets) {
  const entries = Array.from(offsetTable, ([key, queues]) => {
    const at = key.indexOf('@')
    const [topic, group] = [key.slice(0, at), key.slice(at + 1)]
    const offsets: number[] = []
    for (const [queueId, offset] of queues) offsets[queueId] = offset
    return { topic, group, offsets }
  })
  return { ...consumerOffsetsJson({ dataVersion, entries }), groupTopicMap }
}
