import type { FastJson } from '../json/fastjson.ts'
import { fastJsonBytes } from '../json/fastjson-writer.ts'
import { JsonFields, readText, SHORT_BODY } from '../json/json-fields.ts'

/** The processes with one broker name: a master with id 0, and its slaves. */
export interface BrokerData {
  readonly cluster: string
  readonly brokerName: string
  /** `host:port` by broker id. */
  readonly brokerAddrs: ReadonlyMap<number, string>
  readonly enableActingMaster: boolean
  readonly zoneName?: string
}

/** Number of queues that a broker has for the topic. */
export interface QueueData {
  readonly brokerName: string
  readonly readQueueNums: number
  readonly writeQueueNums: number
  readonly perm: number
  readonly topicSysFlag: number
}

/** Brokers and queues of a topic: the body of the response to GET_ROUTEINFO_BY_TOPIC. */
export interface TopicRouteData {
  readonly brokerDatas: readonly BrokerData[]
  readonly queueDatas: readonly QueueData[]
  /** Filter servers by broker address, which RocketMQ no longer supports. */
  readonly filterServerTable: ReadonlyMap<string, readonly string[]>
  /** `broker:queues;...`. If it is present, producers use these queues. */
  readonly orderTopicConf?: string
  /** Mappings of static topics, passed on unchanged. */
  readonly topicQueueMappingByBroker?: FastJson
}

/**
 * Format of numeric keys: `strict` JSON (`{"0":...}`) for clients since 4.9.4 or with
 * acceptStandardJsonOnly, `bare` (`{0:...}`) for all others, like the Java NameServer.
 */
export type JsonDialect = 'strict' | 'bare'

/**
 * Encodes a route. The Go client splits this text at commas and colons. Therefore it contains no
 * white space, and always `queueDatas` and the `brokerAddrs` of every broker.
 */
export function encodeTopicRouteData(route: TopicRouteData, dialect: JsonDialect): Buffer {
  return fastJsonBytes({
    brokerDatas: route.brokerDatas.map((broker) => brokerDataJson(broker, dialect)),
    filterServerTable: route.filterServerTable,
    orderTopicConf: route.orderTopicConf,
    queueDatas: route.queueDatas.map(queueDataJson),
    topicQueueMappingByBroker: route.topicQueueMappingByBroker,
  })
}

/**
 * Decodes a route in both formats.
 * @throws MqError badBody if a field is missing or has the wrong type
 */
export function decodeTopicRouteData(body: Buffer): TopicRouteData {
  const fields = JsonFields.ofLimitedBody(body, 'topic route', SHORT_BODY)
  const orderTopicConf = fields.optionalText('orderTopicConf')
  const mapping = fields.raw('topicQueueMappingByBroker')
  return {
    brokerDatas: fields.objects('brokerDatas', readBrokerData),
    queueDatas: fields.objects('queueDatas', readQueueData),
    filterServerTable: fields.table('filterServerTable', readTexts),
    ...(orderTopicConf === undefined ? {} : { orderTopicConf }),
    ...(mapping === undefined ? {} : { topicQueueMappingByBroker: mapping }),
  }
}

/** Maximum number of entries in `orderTopicConf`, which has one per broker. */
export const ORDER_ENTRIES_MAX = 16_384

/** Parses `orderTopicConf`, such as `broker-a:4;broker-b:2`. */
export function parseOrderTopicConf({
  orderTopicConf = '',
}: TopicRouteData): [brokerName: string, count: number][] {
  return orderTopicConf.split(';', ORDER_ENTRIES_MAX).flatMap((part): [string, number][] => {
    const [brokerName = '', count = ''] = part.split(':', 2)
    return brokerName === '' ? [] : [[brokerName, /^\d{1,6}$/.test(count) ? Number(count) : 0]]
  })
}

/** Converts a broker name with its processes to JSON. */
export function brokerDataJson(broker: BrokerData, dialect: JsonDialect): FastJson {
  const addresses = new Map<FastJson, FastJson>()
  for (const [id, address] of broker.brokerAddrs) addresses.set(dialect === 'bare' ? id : String(id), address)
  return {
    brokerAddrs: addresses,
    brokerName: broker.brokerName,
    cluster: broker.cluster,
    enableActingMaster: broker.enableActingMaster,
    zoneName: broker.zoneName,
  }
}

/** @throws MqError badBody if a field is missing or has the wrong type */
export function readBrokerData(fields: JsonFields): BrokerData {
  const zoneName = fields.optionalText('zoneName')
  return {
    cluster: fields.text('cluster', ''),
    brokerName: fields.text('brokerName'),
    brokerAddrs: fields.numberedTable('brokerAddrs', readText),
    enableActingMaster: fields.flag('enableActingMaster', false),
    ...(zoneName === undefined ? {} : { zoneName }),
  }
}

function queueDataJson(queues: QueueData): FastJson {
  return {
    brokerName: queues.brokerName,
    perm: queues.perm,
    readQueueNums: queues.readQueueNums,
    topicSysFlag: queues.topicSysFlag,
    writeQueueNums: queues.writeQueueNums,
  }
}

function readQueueData(fields: JsonFields): QueueData {
  return {
    brokerName: fields.text('brokerName'),
    readQueueNums: fields.int32('readQueueNums'),
    writeQueueNums: fields.int32('writeQueueNums'),
    perm: fields.int32('perm'),
    // RocketMQ 4.x misspells this field, and its NameServers still send that spelling.
    topicSysFlag: fields.int32('topicSysFlag', fields.int32('topicSynFlag', 0)),
  }
}

function readTexts(value: FastJson, path: string): string[] {
  return new JsonFields({ list: value }, path).texts('list')
}
