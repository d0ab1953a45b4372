import { MqError } from '../../base/errors.ts'
import type { FastJson } from '../json/fastjson.ts'
import { fastJsonBytes } from '../json/fastjson-writer.ts'
import { type JsonBody, JsonFields, readInteger } from '../json/json-fields.ts'
import type { MessageQueue } from './message-queue.ts'
import { readTopicConfig, TOPIC_QUEUES_MAX, type TopicConfig, topicConfigJson } from './topic-config.ts'

/** Scope of all static topics that RocketMQ's tools create. */
export const GLOBAL_SCOPE = '__global__'

/** Prefix of the broker name of logical queues. The scope follows it. */
const LOGICAL_PREFIX = '__syslo__'

/** `logicOffset` of a mapping item while its queue moves, and other values that are not known. */
export const UNDECIDED = -1

/** The part of a logical queue that one physical queue stores (RocketMQ's LogicQueueMappingItem). */
export interface MappingItem {
  /** Number of times that the logical queue moved before this item. */
  readonly gen: number
  readonly bname: string
  /** The physical queue. */
  readonly queueId: number
  /** Logical offset of the first message, or `UNDECIDED`. */
  readonly logicOffset: number
  /** Physical offset of the first message. */
  readonly startOffset: number
  /** Unused, like the next two fields. RocketMQ's tools set them to -1. */
  readonly endOffset: number
  readonly timeOfStart: number
  readonly timeOfEnd: number
}

/** What one broker knows of a static topic (RocketMQ's TopicQueueMappingDetail). */
export interface QueueMapping {
  readonly topic: string
  readonly scope: string
  /** Number of logical queues on all brokers. */
  readonly totalQueues: number
  /** Name of the broker. */
  readonly bname: string
  /** Version of the mapping. It increases with each change by a tool. */
  readonly epoch: number
  readonly dirty: boolean
  /**
   * Mapping items by logical queue, oldest first, never empty. The broker of the last one leads the queue. Includes
   * queues that have moved away.
   */
  readonly hostedQueues: ReadonlyMap<number, readonly MappingItem[]>
}

/** The configuration of a topic on a broker. It has a mapping if it is static. */
export interface MappedTopic {
  readonly config: TopicConfig
  readonly mapping: QueueMapping | undefined
}

/** A logical queue in a route. */
export interface RoutedQueue {
  readonly queue: MessageQueue
  /** Name of the broker that leads it. Undefined if none has registered it. */
  readonly leader: string | undefined
}

export function lastMappingItem(segments: readonly MappingItem[]): MappingItem {
  return segments[segments.length - 1] as MappingItem
}

/** Converts a physical offset to a logical one. `UNDECIDED` while the mapping item has no start. */
export function logicalOffset({ logicOffset, startOffset }: MappingItem, physical: number): number {
  return logicOffset < 0 ? UNDECIDED : logicOffset + Math.max(physical - startOffset, 0)
}

export function physicalOffset({ logicOffset, startOffset }: MappingItem, logical: number): number {
  return logical - logicOffset + startOffset
}

/** The logical queues that the broker of a mapping leads, with their newest mapping items. */
export function queuesLedByBroker({ bname, hostedQueues }: QueueMapping): Map<number, MappingItem> {
  const newest = Array.from(hostedQueues, ([id, segments]) => [id, lastMappingItem(segments)] as const)
  return new Map(newest.filter(([, segment]) => segment.bname === bname))
}

/** Number of physical queues that the mapping's own broker needs for its items. */
export function physicalQueueCount({ bname, hostedQueues }: QueueMapping): number {
  const own = [...hostedQueues.values()].flat().filter((segment) => segment.bname === bname)
  return own.reduce((count, { queueId }) => Math.max(count, queueId + 1), 0)
}

/** All logical queues of a topic, as clients name them. */
export function logicalQueues(topic: string, scope: string, count: number): MessageQueue[] {
  const brokerName = LOGICAL_PREFIX + (scope === GLOBAL_SCOPE ? scope.slice(2) : scope)
  return Array.from({ length: count }, (_, queueId) => ({ topic, brokerName, queueId }))
}

export function isLogicalQueue({ brokerName }: Pick<MessageQueue, 'brokerName'>): boolean {
  return brokerName.startsWith(LOGICAL_PREFIX)
}

/**
 * Returns the logical queues in the `topicQueueMappingByBroker` of a route; none if the topic is not
 * static. If two brokers claim a queue, the one with the higher epoch leads it.
 * @throws MqError badBody
 */
export function routedQueues(topic: string, mappingByBroker: FastJson): RoutedQueue[] {
  const infos = new JsonFields({ mappingByBroker }, 'route').table('mappingByBroker', (value, path) => {
    const fields = new JsonFields(value, path)
    return { ...readMappingHeader(fields), ids: fields.numberedTable('currIdMap', readInteger) }
  })
  const oldestFirst = [...infos.values()].sort((a, b) => a.epoch - b.epoch)
  const newest = oldestFirst.at(-1)
  if (!newest) return []
  const leaders = new Map(oldestFirst.flatMap(({ bname, ids }) => Array.from(ids, ([id]) => [id, bname])))
  const queues = logicalQueues(topic, newest.scope, newest.totalQueues)
  return queues.map((queue) => ({ queue, leader: leaders.get(queue.queueId) }))
}

/** Converts a mapping to JSON, with the keys in fastjson's order. */
export function queueMappingJson(mapping: QueueMapping): FastJson {
  const { bname, dirty, epoch, scope, topic, totalQueues } = mapping
  const hostedQueues = new Map(
    Array.from(mapping.hostedQueues, ([id, segments]) => [id, segments.map(mappingItemJson)]),
  )
  return { bname, currIdMap: new Map(), dirty, epoch, hostedQueues, scope, topic, totalQueues }
}

/** What NameServers and clients get of a mapping (RocketMQ's TopicQueueMappingInfo). */
export function queueMappingInfoJson(mapping: QueueMapping): FastJson {
  const { bname, dirty, epoch, scope, topic, totalQueues } = mapping
  const currIdMap = new Map(Array.from(queuesLedByBroker(mapping), ([id, { queueId }]) => [id, queueId]))
  return { bname, currIdMap, dirty, epoch, scope, topic, totalQueues }
}

/** @throws MqError badBody if a field is missing or has the wrong type */
export function readQueueMapping(fields: JsonFields): QueueMapping {
  const hosted = fields.numberedTable('hostedQueues', (segments, path) =>
    new JsonFields({ segments }, path).objects('segments', readMappingItem),
  )
  const hostedQueues = new Map([...hosted].filter(([, segments]) => segments.length > 0))
  return {
    ...readMappingHeader(fields),
    topic: fields.text('topic'),
    dirty: fields.flag('dirty', false),
    hostedQueues,
  }
}

/** Encodes the body of UPDATE_AND_CREATE_STATIC_TOPIC. */
export function encodeQueueMapping(mapping: QueueMapping): Buffer {
  return fastJsonBytes(queueMappingJson(mapping))
}

/** @throws MqError badBody like `readQueueMapping` */
export function decodeQueueMapping(body: JsonBody): QueueMapping {
  return readQueueMapping(JsonFields.ofBody(body, 'queue mapping'))
}

/** Encodes the body of the response to GET_TOPIC_CONFIG (RocketMQ's TopicConfigAndQueueMapping). */
export function encodeMappedTopic({ config, mapping }: MappedTopic): Buffer {
  const { attributes, ...rest } = topicConfigJson(config)
  return fastJsonBytes({ attributes, mappingDetail: mapping && queueMappingJson(mapping), ...rest })
}

/** @throws MqError badBody if a field has the wrong type */
export function readMappedTopic(fields: JsonFields): MappedTopic {
  const detail = fields.optionalObject('mappingDetail')
  return { config: readTopicConfig(fields), mapping: detail && readQueueMapping(detail) }
}

/** @throws MqError badBody like `readMappedTopic` */
export function decodeMappedTopic(body: Buffer): MappedTopic {
  return readMappedTopic(JsonFields.ofBody(body, 'topic config'))
}

function readMappingHeader(
  fields: JsonFields,
): Pick<QueueMapping, 'bname' | 'epoch' | 'scope' | 'totalQueues'> {
  const totalQueues = fields.int32('totalQueues')
  if (totalQueues < 0 || totalQueues > TOPIC_QUEUES_MAX)
    throw new MqError('badBody', `totalQueues must be from 0 to ${TOPIC_QUEUES_MAX}, got ${totalQueues}`)
  const scope = fields.text('scope', GLOBAL_SCOPE)
  return { bname: fields.text('bname'), epoch: fields.integer('epoch', 0), scope, totalQueues }
}

function readMappingItem(fields: JsonFields): MappingItem {
  return {
    gen: fields.int32('gen', 0),
    bname: fields.text('bname'),
    queueId: fields.int32('queueId', 0),
    logicOffset: fields.integer('logicOffset', 0),
    startOffset: fields.integer('startOffset', 0),
    endOffset: fields.integer('endOffset', UNDECIDED),
    timeOfStart: fields.integer('timeOfStart', UNDECIDED),
    timeOfEnd: fields.integer('timeOfEnd', UNDECIDED),
  }
}

function mappingItemJson(segment: MappingItem): FastJson {
  const { bname, endOffset, gen, logicOffset, queueId, startOffset, timeOfEnd, timeOfStart } = segment
  return { bname, endOffset, gen, logicOffset, queueId, startOffset, timeOfEnd, timeOfStart }
}
