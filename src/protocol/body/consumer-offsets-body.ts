import type { FastJson, FastJsonObject } from '../json/fastjson.ts'
import { fastJsonBytes } from '../json/fastjson-writer.ts'
import { type JsonBody, JsonFields, readInteger } from '../json/json-fields.ts'
import { LazyTable, lazyGroups, lazyValues, mapLazily } from '../json/lazy-json.ts'
import { type DataVersion, dataVersionJson, readDataVersion } from '../model/data-version.ts'
import { TOPIC_QUEUES_MAX } from '../model/topic-config.ts'

/** Number of queues whose offsets are written in one step. */
const QUEUES_AT_ONCE = 1024

/** Offsets of all groups of a broker: consumerOffset.json, and the response to GET_ALL_CONSUMER_OFFSET. */
export interface ConsumerOffsets {
  readonly dataVersion: DataVersion
  /** Offsets by queue id, by `topic@group`. */
  readonly offsetTable: ReadonlyMap<string, ReadonlyMap<number, number>>
  /** Topics by group (since 5.3). */
  readonly groupTopicMap: ReadonlyMap<string, readonly string[]>
}

/** The offsets of one group in one topic. */
export interface GroupOffsets {
  readonly group: string
  readonly topic: string
  /** Committed offsets by queue id. A queue without an offset has a hole or -1. */
  readonly offsets: readonly number[]
}

/** A broker's consumer offsets as a flat list, which is the input for encoding them. */
export interface OffsetList {
  readonly dataVersion: DataVersion
  readonly entries: readonly GroupOffsets[]
}

/** Range of a queue that a group has popped and may not have acknowledged yet. Messages are popped in order. */
export interface PopRange {
  /** All messages before this offset are acknowledged, except those whose invisible time was extended. */
  from: number
  /** Offset after the last message with a check point in the revive log. */
  end: number
}

/** Data that only TernMQ's file contains; RocketMQ ignores these fields. By `topic@group` and queue. */
export interface OffsetExtensions {
  /** Offsets that were reset by an admin but not yet sent to the group. */
  readonly resets: ReadonlyMap<string, ReadonlyMap<number, number>>
  readonly popRanges: ReadonlyMap<string, ReadonlyMap<number, PopRange>>
  /** Each rewound group's offset before the rewind, until the group reaches that offset again. */
  readonly rewinds: ReadonlyMap<string, ReadonlyMap<number, number>>
  /** How often offsets were reset or deleted, by `topic@group`. */
  readonly resetCounts: ReadonlyMap<string, number>
  /** The reset count of every group and topic that is not in `resetCounts`. */
  readonly resetCountMin: number
}

/** How far consumer groups have read on one broker, by `topic@group`. Part of the GET_ALL_CONSUMER_OFFSET response. */
export interface LocalReads {
  /**
   * How far the groups have read, by queue. RocketMQ 5 reports all pulls since its start, a TernMQ slave the commits
   * that its master lacks, and other brokers nothing.
   */
  readonly pulls: ConsumerOffsets['offsetTable']
  /** The offset reset counts that a TernMQ slave knew at the time of these reads. */
  readonly resetCounts: ReadonlyMap<string, number>
}

/**
 * Converts the offsets to JSON. Queue ids are unquoted, as in RocketMQ's file, except in TernMQ's own fields: RocketMQ
 * 5.5.0 would reject the whole file, and start without offsets.
 */
export function consumerOffsetsJson(list: OffsetList, own?: OffsetExtensions): FastJsonObject {
  return {
    ...(own && own.resets.size > 0 && { resetOffsetTable: withQuotedQueues(own.resets) }),
    ...(own && own.popRanges.size > 0 && { popRangeTable: popRangesJson(own.popRanges) }),
    ...(own && own.rewinds.size > 0 && { rewindTable: withQuotedQueues(own.rewinds) }),
    ...(own && own.resetCounts.size > 0 && { resetCountTable: own.resetCounts }),
    ...(own && own.resetCountMin > 0 && { resetCountMin: own.resetCountMin }),
    ...offsetListJson(list, Number),
  }
}

/**
 * Returns the response to GET_ALL_CONSUMER_OFFSET. Its keys have quotes: RocketMQ 5.5.0 slaves
 * reject other numbers as keys in fields that they do not know.
 */
export function allOffsetsJson(list: OffsetList, reads?: LocalReads): FastJsonObject {
  return {
    ...offsetListJson(list, String),
    ...(reads &&
      reads.pulls.size > 0 && {
        pullOffsetTable: withQuotedQueues(reads.pulls),
        resetCountTable: reads.resetCounts,
      }),
  }
}

/** Converts the offsets to JSON, without the entries that have no offset at all. */
function offsetListJson(
  { dataVersion, entries }: OffsetList,
  keyOf: (queueId: number) => string | number,
): FastJsonObject {
  const topicsJson = (ofGroup: readonly GroupOffsets[]): FastJson => {
    const topics = ofGroup.filter(({ offsets }) => offsets.some(isOffset)).map(({ topic }) => topic)
    return topics.length > 0 ? topics : undefined
  }
  const entryOf = ({ group, offsets, topic }: GroupOffsets): readonly [string, FastJson] => {
    const queues = queuesJson(offsets.length, offsets.entries(), keyOf)
    return [`${topic}@${group}`, offsets.some(isOffset) ? queues : undefined]
  }
  return {
    dataVersion: dataVersionJson(dataVersion),
    groupTopicMap: lazyGroups(entries, ({ group }) => group, topicsJson),
    offsetTable: new LazyTable(mapLazily(entries, entryOf)),
  }
}

function isOffset(offset: number | undefined): boolean {
  return offset !== undefined && offset !== -1
}

/** @throws MqError badBody if a field has the wrong type */
export function decodeConsumerOffsets(body: JsonBody): ConsumerOffsets {
  const fields = JsonFields.ofBody(body, 'consumer offsets')
  return {
    dataVersion: readDataVersion(fields.optionalObject('dataVersion')),
    offsetTable: fields.table('offsetTable', readQueueOffsets),
    groupTopicMap: fields.table('groupTopicMap', (value, path) =>
      new JsonFields({ topics: value }, path).texts('topics'),
    ),
  }
}

/** @throws MqError badBody */
export function decodeLocalReads(body: JsonBody): LocalReads {
  const fields = JsonFields.ofBody(body, 'consumer offsets')
  return {
    pulls: fields.table('pullOffsetTable', readQueueOffsets),
    resetCounts: fields.table('resetCountTable', readInteger),
  }
}

/**
 * Decodes the fields that only TernMQ's file contains. Empty for a RocketMQ file.
 * @throws MqError badBody
 */
export function decodeOffsetExtensions(body: JsonBody): OffsetExtensions {
  const fields = JsonFields.ofBody(body, 'consumer offsets')
  return {
    resets: fields.table('resetOffsetTable', readQueueOffsets),
    rewinds: fields.table('rewindTable', readQueueOffsets),
    resetCounts: fields.table('resetCountTable', readInteger),
    resetCountMin: fields.integer('resetCountMin', 0),
    popRanges: fields.table('popRangeTable', (queues, path) =>
      new JsonFields({ queues }, path).numberedTable('queues', (value, at) => {
        const [from = 0, end = 0] = new JsonFields({ value }, at).list('value', readInteger)
        return { from, end }
      }),
    ),
  }
}

/** Progress of the delay levels: delayOffset.json, and the response to GET_ALL_DELAY_OFFSET. */
export interface DelayOffsets {
  readonly dataVersion: DataVersion
  /** Next queue offset by delay level. Levels start at 1. */
  readonly offsetTable: ReadonlyMap<number, number>
}

/** Converts the offsets to JSON. Levels have no quotes, as in RocketMQ's file. */
export function delayOffsetsJson(offsets: DelayOffsets): FastJsonObject {
  return { dataVersion: dataVersionJson(offsets.dataVersion), offsetTable: offsets.offsetTable }
}

/** @throws MqError badBody if a field has the wrong type */
export function decodeDelayOffsets(body: JsonBody): DelayOffsets {
  const fields = JsonFields.ofBody(body, 'delay offsets')
  return {
    dataVersion: readDataVersion(fields.optionalObject('dataVersion')),
    offsetTable: fields.numberedTable('offsetTable', readInteger),
  }
}

/** Encodes the response to GET_ALL_DELAY_OFFSET. */
export function encodeDelayOffsets({ dataVersion, offsetTable }: DelayOffsets): Buffer {
  return fastJsonBytes({
    dataVersion: dataVersionJson(dataVersion),
    offsetTable: queuesJson(offsetTable.size, offsetTable, String),
  })
}

function withQuotedQueues(table: ConsumerOffsets['offsetTable']): FastJson {
  return lazyValues(table, (queues) => queuesJson(queues.size, queues, String))
}

/** Converts offsets by queue id to JSON. With very many queues it does so lazily, while they are written. */
function queuesJson(
  count: number,
  offsets: Iterable<readonly [number, number]>,
  keyOf: (queueId: number) => string | number,
): FastJson {
  if (count > QUEUES_AT_ONCE)
    return new LazyTable(
      mapLazily(offsets, ([queueId, offset]) => [keyOf(queueId), isOffset(offset) ? offset : undefined]),
    )
  const queues = new Map<string | number, number>()
  for (const [queueId, offset] of offsets) if (isOffset(offset)) queues.set(keyOf(queueId), offset)
  return queues
}

function popRangesJson(ranges: OffsetExtensions['popRanges']): FastJson {
  return lazyValues(
    ranges,
    (queues) => new Map([...queues].map(([queueId, { from, end }]) => [String(queueId), [from, end]])),
  )
}

/**
 * Reads an entry of `offsetTable`. Leaves out queues that no topic can have: RocketMQ stores commits for any id.
 * @throws MqError badBody
 */
export function readQueueOffsets(value: FastJson, path: string): Map<number, number> {
  const queues = new JsonFields({ queues: value }, path).numberedTable('queues', readInteger)
  for (const queueId of queues.keys()) if (queueId < 0 || queueId >= TOPIC_QUEUES_MAX) queues.delete(queueId)
  return queues
}
