import { MqError } from '../../base/errors.ts'
import { runToEnd, type Steps } from '../../base/steps.ts'
import { type FastJson, type FastJsonObject, readFastJson } from '../json/fastjson.ts'
import { fastJsonBytes, writeFastJson } from '../json/fastjson-writer.ts'
import { type JsonBody, JsonFields, REQUEST_BODY, readText } from '../json/json-fields.ts'
import { type LazyEntry, LazyTable, mapLazily } from '../json/lazy-json.ts'
import { type DataVersion, dataVersionJson, readDataVersion } from './data-version.ts'
import { PERMISSION_DEFAULT } from './permission.ts'

/** Number of tags that a message of the topic may have. Only SINGLE_TAG is used in practice. */
export type TopicFilterType = 'SINGLE_TAG' | 'MULTI_TAG'

/** Configuration of a topic on a broker. */
export interface TopicConfig {
  readonly topicName: string
  readonly readQueueNums: number
  readonly writeQueueNums: number
  /** `Permission` bits. */
  readonly perm: number
  readonly topicFilterType: TopicFilterType
  /** `TopicSysFlag` bits. */
  readonly topicSysFlag: number
  readonly order: boolean
  /** Settings such as `message.type`. Names and values cannot contain spaces. */
  readonly attributes: ReadonlyMap<string, string>
  /**
   * The settings of Kafka clients, such as `cleanup.policy`. Only between TernMQ and its tools: in responses to
   * `WITH_KAFKA`, and in a list of changes, where they replace all present ones. They are not attributes, because
   * RocketMQ refuses unknown ones, and has its own `cleanup.policy`.
   */
  readonly kafka?: ReadonlyMap<string, string> | undefined
}

/** Maximum number of queues per topic. */
export const TOPIC_QUEUES_MAX = 65_536

/** Default number of queues per topic (RocketMQ 5.x TopicConfig). */
export const TOPIC_QUEUES_DEFAULT = 16

/** One empty map for all topics without attributes, which saves memory when there are very many topics. */
const NO_ATTRIBUTES: ReadonlyMap<string, string> = new Map()

/** Creates a topic configuration with RocketMQ's defaults, changed by `given`. */
export function topicConfig(topicName: string, given: Partial<TopicConfig> = {}): TopicConfig {
  return {
    topicName,
    readQueueNums: TOPIC_QUEUES_DEFAULT,
    writeQueueNums: TOPIC_QUEUES_DEFAULT,
    perm: PERMISSION_DEFAULT,
    topicFilterType: 'SINGLE_TAG',
    topicSysFlag: 0,
    order: false,
    attributes: NO_ATTRIBUTES,
    ...given,
  }
}

/** Converts the topic to JSON, with the keys in fastjson's order. */
export function topicConfigJson(config: TopicConfig): FastJsonObject {
  return {
    attributes: config.attributes,
    ...(config.kafka && { kafka: config.kafka }),
    order: config.order,
    perm: config.perm,
    readQueueNums: config.readQueueNums,
    topicFilterType: config.topicFilterType,
    topicName: config.topicName,
    topicSysFlag: config.topicSysFlag,
    writeQueueNums: config.writeQueueNums,
  }
}

/**
 * Reads a topic. Missing fields get RocketMQ's defaults.
 * @throws MqError badBody if a field has the wrong type or the name is missing
 */
export function readTopicConfig(fields: JsonFields): TopicConfig {
  const attributes = fields.table('attributes', readText)
  return {
    topicName: fields.text('topicName'),
    readQueueNums: fields.int32('readQueueNums', TOPIC_QUEUES_DEFAULT),
    writeQueueNums: fields.int32('writeQueueNums', TOPIC_QUEUES_DEFAULT),
    perm: fields.int32('perm', PERMISSION_DEFAULT),
    topicFilterType: fields.word('topicFilterType', ['SINGLE_TAG', 'MULTI_TAG'], 'SINGLE_TAG'),
    topicSysFlag: fields.int32('topicSysFlag', 0),
    order: fields.flag('order', false),
    attributes: attributes.size > 0 ? attributes : NO_ATTRIBUTES,
    ...(fields.has('kafka') && { kafka: fields.table('kafka', readText) }),
  }
}

/** Encodes the body of the response to GET_TOPIC_CONFIG. */
export function encodeTopicConfig(config: TopicConfig): Buffer {
  return fastJsonBytes(topicConfigJson(config))
}

/** @throws MqError badBody like `readTopicConfig` */
export function decodeTopicConfig(body: Buffer): TopicConfig {
  return readTopicConfig(JsonFields.ofBody(body, 'topic config'))
}

/** Text of a topic in a compressed registration: name, read queues, write queues, perm, filter type, attributes. */
export function topicConfigText(config: TopicConfig): string {
  const { topicName, readQueueNums, writeQueueNums, perm, topicFilterType, attributes } = config
  return [topicName, readQueueNums, writeQueueNums, perm, topicFilterType, writeFastJson(attributes)].join(
    ' ',
  )
}

/**
 * Parses a `topicConfigText`. Brokers before 5.0 write no attributes. Invalid attributes are
 * ignored, as by the Java NameServer.
 * @throws MqError badBody if one of the first five parts is missing or malformed
 */
export function parseTopicConfigText(text: string): TopicConfig {
  const [topicName, readText, writeText, permText, filterType, attributesText] = text.split(' ', 6)
  const [readQueueNums, writeQueueNums, perm] = [readText, writeText, permText].map(int32Of)
  if (
    topicName === undefined ||
    topicName === '' ||
    readQueueNums === undefined ||
    writeQueueNums === undefined ||
    perm === undefined ||
    (filterType !== 'SINGLE_TAG' && filterType !== 'MULTI_TAG')
  ) {
    throw new MqError('badBody', `invalid topic config "${text.slice(0, 200)}"`)
  }
  const attributes = attributesOf(attributesText)
  return topicConfig(topicName, {
    readQueueNums,
    writeQueueNums,
    perm,
    topicFilterType: filterType,
    attributes,
  })
}

/**
 * All topics of a broker with the version of the table. Used in the response to
 * GET_ALL_TOPIC_CONFIG (21) and in REGISTER_BROKER (103).
 */
export interface TopicConfigTable {
  readonly topicConfigTable: ReadonlyMap<string, TopicConfig>
  readonly dataVersion: DataVersion
  /** The version of the static topic mappings. */
  readonly mappingDataVersion: DataVersion
  /** The queue mappings of static topics as JSON: the short form for NameServers here, the full one in the next map. */
  readonly topicQueueMappingInfoMap: ReadonlyMap<string, FastJson>
  readonly topicQueueMappingDetailMap: ReadonlyMap<string, FastJson>
}

/** Converts the table to JSON (RocketMQ's TopicConfigAndMappingSerializeWrapper). */
export function topicConfigTableJson(table: TopicConfigTable): FastJson {
  const topics = mapLazily(
    [...table.topicConfigTable],
    ([key, config]): LazyEntry => [key, topicConfigJson(config)],
  )
  return { ...topicTableJson([], table), topicConfigTable: new LazyTable(topics) }
}

/** Converts a list of topics to the JSON of a broker's topic table. */
export function topicTableJson(
  configs: readonly TopicConfig[],
  rest: Omit<TopicConfigTable, 'topicConfigTable' | 'topicQueueMappingDetailMap'> & {
    readonly topicQueueMappingDetailMap: FastJson
  },
): FastJsonObject {
  return {
    dataVersion: dataVersionJson(rest.dataVersion),
    mappingDataVersion: dataVersionJson(rest.mappingDataVersion),
    topicConfigTable: topicConfigsJson(configs),
    topicQueueMappingDetailMap: rest.topicQueueMappingDetailMap,
    topicQueueMappingInfoMap: rest.topicQueueMappingInfoMap,
  }
}

/** The topics as JSON, by name. */
function topicConfigsJson(configs: readonly TopicConfig[]): LazyTable {
  return new LazyTable(mapLazily(configs, (config) => [config.topicName, topicConfigJson(config)]))
}

/** @throws MqError badBody if a field has the wrong type */
export function readTopicConfigTable(fields: JsonFields): TopicConfigTable {
  const readTopic = (value: FastJson, path: string) => readTopicConfig(new JsonFields(value, path))
  return {
    topicConfigTable: fields.table('topicConfigTable', readTopic),
    dataVersion: readDataVersion(fields.optionalObject('dataVersion')),
    mappingDataVersion: readDataVersion(fields.optionalObject('mappingDataVersion')),
    topicQueueMappingInfoMap: fields.table('topicQueueMappingInfoMap', (value) => value),
    topicQueueMappingDetailMap: fields.table('topicQueueMappingDetailMap', (value) => value),
  }
}

/** @throws MqError badBody like `readTopicConfigTable` */
export function decodeTopicConfigTable(body: JsonBody): TopicConfigTable {
  return readTopicConfigTable(JsonFields.ofBody(body, 'topic config table'))
}

/** Encodes the body of UPDATE_AND_CREATE_TOPIC_LIST. */
export function encodeTopicConfigList(configs: readonly TopicConfig[]): Buffer {
  return fastJsonBytes({ topicConfigList: configs.map(topicConfigJson) })
}

/** @throws MqError badBody like `readTopicConfig` */
export function decodeTopicConfigList(body: Buffer): TopicConfig[] {
  return runToEnd(decodeTopicConfigListInSteps(body))
}

/** Decodes a list of topic configurations, in steps that can be paused. */
export function* decodeTopicConfigListInSteps(body: Buffer): Steps<TopicConfig[]> {
  const fields = yield* JsonFields.ofBodyInSteps(body, 'topic config list')
  return yield* fields.objectsInSteps('topicConfigList', readTopicConfig)
}

function int32Of(text: string | undefined): number | undefined {
  const number = text !== undefined && /^[+-]?\d{1,10}$/.test(text) ? Number(text) : undefined
  return number === undefined || number !== (number | 0) ? undefined : number
}

function attributesOf(text: string | undefined): ReadonlyMap<string, string> {
  if (text === undefined || text === '' || text === '{}') return NO_ATTRIBUTES
  try {
    return new JsonFields({ attributes: readFastJson(text, REQUEST_BODY) }, 'topic config').table(
      'attributes',
      readText,
    )
  } catch (error) {
    if (error instanceof MqError) return NO_ATTRIBUTES
    throw error
  }
}

export const ONE_QUEUE = { readQueueNums: 1, writeQueueNums: 1 }
