import type { FastJson, FastJsonObject } from '../json/fastjson.ts'
import { JsonFields } from '../json/json-fields.ts'
import { LazyList, LazyTable, mapLazily } from '../json/lazy-json.ts'
import { type MessageQueueTable, messageQueueTableJson, readMessageQueue } from '../model/message-queue.ts'

/** Progress of a group in one queue. */
export interface OffsetWrapper {
  /** Maximum offset of the queue. */
  readonly brokerOffset: number
  /** Committed offset of the group. */
  readonly consumerOffset: number
  /** Next offset to pull. */
  readonly pullOffset: number
  /** Store time of the last consumed message, in ms since 1970; 0 if unknown. */
  readonly lastTimestamp: number
}

/** Progress of a group: the body of the response to GET_CONSUME_STATS. */
export interface ConsumeStats {
  readonly offsetTable: MessageQueueTable<OffsetWrapper>
  /** Consumed messages per second. */
  readonly consumeTps: number
}

/** Returns the response to GET_CONSUME_STATS. */
export function consumeStatsJson({ consumeTps, offsetTable }: ConsumeStats): FastJsonObject {
  return { consumeTps, offsetTable: messageQueueTableJson(offsetTable, offsetWrapperJson) }
}

/** @throws MqError badBody if a field is missing or has the wrong type */
export function decodeConsumeStats(body: Buffer): ConsumeStats {
  return readConsumeStats(JsonFields.ofBody(body, 'consume stats'))
}

/** Progress of all groups of a broker: the body of the response to GET_BROKER_CONSUME_STATS. */
export interface BrokerConsumeStats {
  readonly brokerAddr: string
  /** Unconsumed messages of all groups. */
  readonly totalDiff: number
  readonly totalInflightDiff: number
  /** The consume progress by group, with one entry per topic. */
  readonly consumeStats: ReadonlyMap<string, readonly ConsumeStats[]>
}

/** Returns the response to GET_BROKER_CONSUME_STATS: a list of objects with one group each. */
export function brokerConsumeStatsJson(stats: BrokerConsumeStats): FastJsonObject {
  const { brokerAddr, totalDiff, totalInflightDiff } = stats
  const groups = mapLazily(
    stats.consumeStats,
    ([group, ofTopics]) => new LazyTable([[group, new LazyList(mapLazily(ofTopics, consumeStatsJson))]]),
  )
  return { brokerAddr, consumeStatsList: new LazyList(groups), totalDiff, totalInflightDiff }
}

/** @throws MqError badBody if a field is missing or has the wrong type */
export function decodeBrokerConsumeStats(body: Buffer): BrokerConsumeStats {
  const fields = JsonFields.ofBody(body, 'broker consume stats')
  const consumeStats = new Map<string, ConsumeStats[]>()
  fields.list('consumeStatsList', (item, path) => {
    const groups = new JsonFields({ groups: item }, path).table('groups', readConsumeStatsList)
    for (const [group, stats] of groups) consumeStats.set(group, stats)
  })
  return {
    brokerAddr: fields.text('brokerAddr', ''),
    totalDiff: fields.integer('totalDiff', 0),
    totalInflightDiff: fields.integer('totalInflightDiff', 0),
    consumeStats,
  }
}

function readConsumeStats(fields: JsonFields): ConsumeStats {
  return {
    offsetTable: fields.keyedTable('offsetTable', readMessageQueue, (value, path) =>
      readOffsetWrapper(new JsonFields(value, path)),
    ),
    consumeTps: fields.number('consumeTps', 0),
  }
}

function readConsumeStatsList(value: FastJson, path: string): ConsumeStats[] {
  return new JsonFields({ list: value }, path).objects('list', readConsumeStats)
}

function offsetWrapperJson({
  brokerOffset,
  consumerOffset,
  lastTimestamp,
  pullOffset,
}: OffsetWrapper): FastJson {
  return { brokerOffset, consumerOffset, lastTimestamp, pullOffset }
}

function readOffsetWrapper(fields: JsonFields): OffsetWrapper {
  return {
    brokerOffset: fields.integer('brokerOffset', 0),
    consumerOffset: fields.integer('consumerOffset', 0),
    pullOffset: fields.integer('pullOffset', 0),
    lastTimestamp: fields.integer('lastTimestamp', 0),
  }
}
