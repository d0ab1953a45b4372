import { forEachInSteps, type Steps } from '../../../../base/steps.ts'
import type { FastJson, FastJsonObject } from '../../../../protocol/json/fastjson.ts'
import { JsonFields, readInteger } from '../../../../protocol/json/json-fields.ts'
import { LazyTable, lazyGroups, mapLazily } from '../../../../protocol/json/lazy-json.ts'
import { ExpressionType } from '../../../../protocol/model/subscription-data.ts'
import { type BloomFilterData, bloomFilterData } from './bloom-filter.ts'

/** A consumer group's filter for a topic, other than a tag filter. */
export interface ConsumerFilterData {
  readonly topic: string
  readonly consumerGroup: string
  readonly expression: string
  readonly expressionType: string
  /** Newest subVersion of the subscription with this expression. */
  readonly clientVersion: bigint
  /** When the expression was first received, in milliseconds since 1970. */
  readonly bornMs: number
  /** Time at which the last consumer stopped using the filter. 0 while it is in use. */
  readonly deadMs: number
  readonly bloomFilterData: BloomFilterData
}

/** Whether no consumer of the group uses the filter. */
export function isDead({ bornMs, deadMs }: ConsumerFilterData): boolean {
  return deadMs >= bornMs
}

/** Returns a filter as a JSON value with its keys in fastjson's order. */
export function consumerFilterJson(data: ConsumerFilterData): FastJson {
  return {
    bloomFilterData: { bitNum: data.bloomFilterData.bitNum, bitPos: data.bloomFilterData.bitPos },
    bornTime: data.bornMs,
    clientVersion: data.clientVersion,
    consumerGroup: data.consumerGroup,
    dead: isDead(data),
    deadTime: data.deadMs,
    expression: data.expression,
    expressionType: data.expressionType,
    topic: data.topic,
  }
}

/** @throws MqError badBody if a field is missing or has the wrong type */
export function readConsumerFilter(fields: JsonFields): ConsumerFilterData {
  const topic = fields.text('topic')
  const consumerGroup = fields.text('consumerGroup')
  const bloom = fields.optionalObject('bloomFilterData')
  return {
    topic,
    consumerGroup,
    expression: fields.text('expression'),
    expressionType: fields.text('expressionType', ExpressionType.SQL92),
    clientVersion: fields.int64('clientVersion', 0n),
    bornMs: fields.integer('bornTime', 0),
    deadMs: fields.integer('deadTime', 0),
    bloomFilterData: bloom
      ? { bitNum: bloom.int32('bitNum', 0), bitPos: bloom.list('bitPos', readInteger) }
      : bloomFilterData(consumerGroup, topic),
  }
}

/** Writes consumerFilter.json. */
export function consumerFiltersJson(filters: readonly ConsumerFilterData[]): FastJsonObject {
  const topicJson = (groups: readonly ConsumerFilterData[], topic: string): FastJson => ({
    groupFilterData: new LazyTable(
      mapLazily(groups, (data) => [data.consumerGroup, consumerFilterJson(data)]),
    ),
    topic,
  })
  return { filterDataByTopic: lazyGroups(filters, ({ topic }) => topic, topicJson) }
}

/**
 * Reads consumerFilter.json.
 * @throws MqError badBody if a field is missing or has the wrong type
 */
export function* readingConsumerFilters(content: Buffer): Steps<ConsumerFilterData[]> {
  const fields = yield* JsonFields.ofFileInSteps(content, 'consumer filters')
  const unread = (value: FastJson, path: string): JsonFields => new JsonFields(value, path)
  const filters: ConsumerFilterData[] = []
  for (const topic of fields.table('filterDataByTopic', unread).values()) {
    yield
    yield* forEachInSteps(topic.table('groupFilterData', unread).values(), (each) =>
      filters.push(readConsumerFilter(each)),
    )
  }
  return filters
}
