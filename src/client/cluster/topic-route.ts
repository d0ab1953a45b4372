import {
  ORDER_ENTRIES_MAX,
  parseOrderTopicConf,
  type QueueData,
  type TopicRouteData,
} from '../../protocol/body/topic-route-data.ts'
import type { MessageQueue } from '../../protocol/model/message-queue.ts'
import { isReadable, isWritable } from '../../protocol/model/permission.ts'
import { isLogicalQueue, routedQueues } from '../../protocol/model/queue-mapping.ts'
import { TOPIC_QUEUES_MAX } from '../../protocol/model/topic-config.ts'
import { ClientError } from '../client-error.ts'

/** Maximum number of queues per broker that a producer uses before the topic exists (as DefaultMQProducer). */
export const NEW_TOPIC_QUEUES = 4

/** Maximum number of queues of a topic over all brokers, so that a server's route cannot exhaust the memory. */
const ROUTE_QUEUES_MAX = 4 * TOPIC_QUEUES_MAX

/** Queues of a topic. */
export interface TopicRoute {
  readonly topic: string
  readonly data: TopicRouteData
  /** Whether the topic does not exist yet. The queues are then those that its first message would create. */
  readonly isTemplate: boolean
  /** Writable queues, sorted by broker and queue id. */
  readonly writeQueues: readonly MessageQueue[]
  /** Readable queues, sorted by broker and queue id. */
  readonly readQueues: readonly MessageQueue[]
  /** For a static topic: the name of the broker that has each queue now. Otherwise empty. */
  readonly leaders: readonly (string | undefined)[]
}

/**
 * Computes the queues of a topic from its route. Only brokers with a master accept messages. The
 * queues in `orderTopicConf` take precedence over the queue counts of the brokers. NameServers list
 * them there while a group has no leader.
 * @throws ClientError badBody if there are too many queues
 */
export function topicRouteOf(topic: string, data: TopicRouteData): TopicRoute {
  const routed = routedQueues(topic, data.topicQueueMappingByBroker)
  if (routed.length > 0) {
    // Always list all queues, so that a message key keeps its queue while a broker is down.
    const queues = routed.map(({ queue }) => queue)
    const leaders = routed.map(({ leader }) => leader)
    return { topic, data, isTemplate: false, writeQueues: queues, readQueues: queues, leaders }
  }
  const brokers = [...data.queueDatas].sort((a, b) => (a.brokerName < b.brokerName ? -1 : 1))
  return {
    topic,
    data,
    isTemplate: false,
    writeQueues: orderedQueues(topic, data) ?? writeQueues(topic, data, brokers),
    readQueues: physicalQueues(topic, data),
    leaders: [],
  }
}

/** The readable queues that the brokers store, sorted by broker and queue id. */
export function physicalQueues(topic: string, { queueDatas }: TopicRouteData): MessageQueue[] {
  const readable = queueDatas
    .filter(({ perm }) => isReadable(perm))
    .sort((a, b) => (a.brokerName < b.brokerName ? -1 : 1))
  return queuesOf(
    topic,
    readable.map(({ brokerName, readQueueNums }) => [brokerName, readQueueNums]),
  )
}

/** Returns the name of the broker that handles a queue. For a static topic, it comes from the route. */
export function brokerNameOf(route: TopicRoute | undefined, queue: MessageQueue): string {
  return (isLogicalQueue(queue) ? route?.leaders[queue.queueId] : undefined) ?? queue.brokerName
}

/** Computes the queues of a topic that does not exist yet from the route of the template topic (TBW102). */
export function templateRouteOf(topic: string, data: TopicRouteData): TopicRoute {
  const queueDatas = data.queueDatas.map((queues) => {
    const count = Math.min(NEW_TOPIC_QUEUES, queues.readQueueNums)
    return { ...queues, readQueueNums: count, writeQueueNums: count }
  })
  return { ...topicRouteOf(topic, { ...data, queueDatas }), isTemplate: true, readQueues: [] }
}

/** Whether any broker of the topic has a master now. While a slave becomes the master, there is none. */
export function hasMaster({ data }: TopicRoute): boolean {
  return data.brokerDatas.some(({ brokerAddrs }) => brokerAddrs.has(0))
}

/** Whether any broker group of the topic has no master now, including groups that are down but keep their queues. */
export function lacksMaster({ data }: TopicRoute): boolean {
  const masterCount = data.brokerDatas.filter(({ brokerAddrs }) => brokerAddrs.has(0)).length
  return masterCount < Math.max(data.brokerDatas.length, parseOrderTopicConf(data).length)
}

/** Creates the error for a send that has found no master within its time limit. */
export function noMasterError(topic: string, brokerName?: string): ClientError {
  const text =
    brokerName === undefined
      ? `no master with topic ${topic} is available`
      : `the chosen queue of topic ${topic} is on ${brokerName}, which has no master. If it is gone for good, run ternmq cluster remove-group ${brokerName}, or without a catalogue ternmq namesrv wipe-write ${brokerName}`
  return new ClientError('connectionLost', text)
}

function writeQueues(topic: string, data: TopicRouteData, brokers: readonly QueueData[]): MessageQueue[] {
  const withMaster = new Set(
    data.brokerDatas.filter(({ brokerAddrs }) => brokerAddrs.has(0)).map(({ brokerName }) => brokerName),
  )
  const writable = brokers.filter(({ perm, brokerName }) => isWritable(perm) && withMaster.has(brokerName))
  return queuesOf(
    topic,
    writable.map(({ brokerName, writeQueueNums }) => [brokerName, writeQueueNums]),
  )
}

/** Parses the queues of an ordered topic, such as `broker-a:4;broker-b:2`. */
function orderedQueues(topic: string, data: TopicRouteData): MessageQueue[] | undefined {
  if (!data.orderTopicConf) return undefined
  if (data.orderTopicConf.split(';', ORDER_ENTRIES_MAX + 1).length > ORDER_ENTRIES_MAX)
    throw new ClientError('badBody', `the order of topic ${topic} has more than ${ORDER_ENTRIES_MAX} entries`)
  return queuesOf(topic, parseOrderTopicConf(data))
}

type QueueCount = readonly [brokerName: string, count: number]

/** Builds a topic's queues from the counts per broker. @throws ClientError badBody if there are too many */
function queuesOf(topic: string, counts: readonly QueueCount[]): MessageQueue[] {
  const tooMany = (found: string, countMax: number): ClientError =>
    new ClientError(
      'badBody',
      `the route of topic ${topic} has ${found}; the maximum is ${countMax}. Give the topic fewer queues`,
    )
  let total = 0
  for (const [brokerName, count] of counts) {
    if (count > TOPIC_QUEUES_MAX) throw tooMany(`${count} queues on ${brokerName}`, TOPIC_QUEUES_MAX)
    total += Math.max(count, 0)
  }
  if (total > ROUTE_QUEUES_MAX) throw tooMany(`${total} queues`, ROUTE_QUEUES_MAX)
  return counts.flatMap(([brokerName, count]) =>
    Array.from({ length: Math.max(count, 0) }, (_, queueId) => ({ topic, brokerName, queueId })),
  )
}

/** Whether two routes have the same brokers and queues. */
export function isSameRoute(one: TopicRoute, other: TopicRoute): boolean {
  const isSameLeaders = one.leaders.join() === other.leaders.join()
  return one.isTemplate === other.isTemplate && isSameLeaders && routeText(one.data) === routeText(other.data)
}

function routeText({ brokerDatas, queueDatas, orderTopicConf }: TopicRouteData): string {
  const brokers = brokerDatas.map(({ brokerName, brokerAddrs }) => [brokerName, [...brokerAddrs].sort()])
  return JSON.stringify([brokers.map((broker) => JSON.stringify(broker)).sort(), queueDatas, orderTopicConf])
}
