import type { FastJson } from '../json/fastjson.ts'
import { fastJsonBytes } from '../json/fastjson-writer.ts'
import { JsonFields } from '../json/json-fields.ts'
import {
  readSubscriptionData,
  type SubscriptionData,
  subscriptionDataJson,
} from '../model/subscription-data.ts'

/** An entry of a consume queue, for tools. */
export interface ConsumeQueueData {
  readonly physicOffset: number
  readonly physicSize: number
  /** Any int64: a hash, or the delivery time of a delayed message. */
  readonly tagsCode: bigint
  readonly extendDataJson?: string
  readonly bitMap?: string
  /** Whether the filter of the group accepts the message. */
  readonly eval: boolean
  readonly msg?: string
}

/** A range of a consume queue: the body of the response to QUERY_CONSUME_QUEUE. */
export interface ConsumeQueueRange {
  readonly queueData: readonly ConsumeQueueData[]
  readonly minQueueIndex: number
  readonly maxQueueIndex: number
  /** Subscription of the group in the request. */
  readonly subscriptionData?: SubscriptionData
  readonly filterData?: string
}

export function encodeConsumeQueueRange(range: ConsumeQueueRange): Buffer {
  const { filterData, maxQueueIndex, minQueueIndex, queueData, subscriptionData } = range
  return fastJsonBytes({
    filterData,
    maxQueueIndex,
    minQueueIndex,
    queueData: queueData.map(consumeQueueDataJson),
    subscriptionData: subscriptionData && subscriptionDataJson(subscriptionData),
  })
}

/** @throws MqError badBody if a field is missing or has the wrong type */
export function decodeConsumeQueueRange(body: Buffer): ConsumeQueueRange {
  const fields = JsonFields.ofBody(body, 'consume queue')
  const subscription = fields.optionalObject('subscriptionData')
  const filterData = fields.optionalText('filterData')
  return {
    queueData: fields.objects('queueData', readConsumeQueueData),
    minQueueIndex: fields.integer('minQueueIndex', 0),
    maxQueueIndex: fields.integer('maxQueueIndex', 0),
    ...(subscription === undefined ? {} : { subscriptionData: readSubscriptionData(subscription) }),
    ...(filterData === undefined ? {} : { filterData }),
  }
}

function consumeQueueDataJson(entry: ConsumeQueueData): FastJson {
  const { bitMap, extendDataJson, msg, physicOffset, physicSize, tagsCode } = entry
  return { bitMap, eval: entry.eval, extendDataJson, msg, physicOffset, physicSize, tagsCode }
}

function readConsumeQueueData(fields: JsonFields): ConsumeQueueData {
  const extendDataJson = fields.optionalText('extendDataJson')
  const bitMap = fields.optionalText('bitMap')
  const msg = fields.optionalText('msg')
  return {
    physicOffset: fields.integer('physicOffset'),
    physicSize: fields.int32('physicSize'),
    tagsCode: fields.int64('tagsCode', 0n),
    eval: fields.flag('eval', false),
    ...(extendDataJson === undefined ? {} : { extendDataJson }),
    ...(bitMap === undefined ? {} : { bitMap }),
    ...(msg === undefined ? {} : { msg }),
  }
}
