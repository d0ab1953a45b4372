import { deflateSync, inflateSync } from 'node:zlib'
import { MqError } from '../../base/errors.ts'
import { pushAll } from '../../base/lists.ts'
import { runToEnd, type Steps } from '../../base/steps.ts'
import { int32At } from '../bytes/big-endian.ts'
import { bodyCrc } from '../bytes/crc32.ts'
import { ClientVersion } from '../frame/client-version.ts'
import { type FastJson, readFastJson } from '../json/fastjson.ts'
import { readObjectPieces } from '../json/fastjson-file.ts'
import { fastJsonBytes } from '../json/fastjson-writer.ts'
import { JsonFields, REQUEST_BODY } from '../json/json-fields.ts'
import { DATA_VERSION_ZERO, dataVersionJson, readDataVersion } from '../model/data-version.ts'
import {
  parseTopicConfigText,
  readTopicConfigTable,
  type TopicConfig,
  type TopicConfigTable,
  topicConfigTableJson,
  topicConfigText,
} from '../model/topic-config.ts'

/** Maximum size of a decompressed registration. */
export const REGISTRATION_BYTES_MAX = 32 * 1024 * 1024

/** Maximum topics in a registration: as many as a NameServer keeps. */
export const REGISTERED_TOPICS_MAX = 250_000
const ATTRIBUTES_MAX = 2 * REGISTERED_TOPICS_MAX

/** Bytes of a registration body that are decoded before yielding to other work. */
const STEP_BYTES = 32 * 1024

/** The text that begins the topic table in a registration. It cannot occur in a string, whose quotes are escaped. */
const TOPICS_KEY = '"topicConfigTable":{'

/** Topics of a broker: the body of REGISTER_BROKER. */
export interface RegisterBrokerBody {
  /** All topics, or only the changed ones after a change. The NameServer merges them. */
  readonly topics: TopicConfigTable
  /** Addresses of filter servers, which RocketMQ no longer supports. */
  readonly filterServerList: readonly string[]
}

/** Format of the body, as described in the header. */
export interface RegistrationForm {
  readonly compressed: boolean
  /** `bodyCrc` of the body as sent; 0 if it was not calculated. */
  readonly bodyCrc32: number
  /** Ordinal of the broker's release. Since 5.0.0 a compressed body ends with the queue mappings. */
  readonly brokerVersion: number
}

/**
 * Encodes the body of REGISTER_BROKER, either as JSON or as a zlib stream of
 *
 *     int32 length, data version as JSON
 *     int32 count of topics, then int32 length, `topicConfigText` each
 *     int32 length, filter servers as JSON
 *     int32 count of mappings, then int32 length, JSON each
 */
export function encodeRegisterBrokerBody(body: RegisterBrokerBody, compressed: boolean): Buffer {
  if (!compressed) {
    return fastJsonBytes({
      filterServerList: body.filterServerList,
      topicConfigSerializeWrapper: topicConfigTableJson(body.topics),
    })
  }
  const { dataVersion, topicConfigTable, topicQueueMappingInfoMap } = body.topics
  const parts = withLength(fastJsonBytes(dataVersionJson(dataVersion)))
  parts.push(int32Bytes(topicConfigTable.size))
  for (const config of topicConfigTable.values())
    pushAll(parts, withLength(Buffer.from(topicConfigText(config))))
  pushAll(parts, withLength(fastJsonBytes(body.filterServerList)))
  parts.push(int32Bytes(topicQueueMappingInfoMap.size))
  for (const mapping of topicQueueMappingInfoMap.values()) pushAll(parts, withLength(fastJsonBytes(mapping)))
  return deflateSync(Buffer.concat(parts), { level: 9 })
}

/**
 * Decodes the body of REGISTER_BROKER. An empty body means a broker without topics.
 * @throws MqError badBody if the CRC does not match, a field has the wrong type, lengths are
 *   inconsistent, or the decompressed body exceeds `REGISTRATION_BYTES_MAX`
 */
export function decodeRegisterBrokerBody(body: Buffer, form: RegistrationForm): RegisterBrokerBody {
  return runToEnd(decodeRegistrationInSteps(body, form))
}

/** Like `decodeRegisterBrokerBody`. Yields after each step, so that the caller can pause. */
export function* decodeRegistrationInSteps(body: Buffer, form: RegistrationForm): Steps<RegisterBrokerBody> {
  if (form.bodyCrc32 !== 0 && bodyCrc(body) !== form.bodyCrc32) {
    throw new MqError(
      'badBody',
      `the CRC of the registration is ${bodyCrc(body)}, expected ${form.bodyCrc32}`,
    )
  }
  if (body.length === 0) return { topics: EMPTY_TOPICS, filterServerList: [] }
  if (form.compressed) return yield* new CompressedRegistration(inflated(body)).read(form.brokerVersion)
  const keyAt = body.length > STEP_BYTES ? body.indexOf(TOPICS_KEY) : -1
  if (keyAt < 0) return readRegistration(body)
  const at = keyAt + TOPICS_KEY.length - 1
  const decoded = new DecodedTopics()
  const pieces = readObjectPieces(body, at, STEP_BYTES, REQUEST_BODY)
  let piece = pieces.next()
  for (; !piece.done; piece = pieces.next()) {
    const fields = new JsonFields(
      { topicConfigTable: piece.value },
      'registration.topicConfigSerializeWrapper',
    )
    for (const [name, config] of readTopicConfigTable(fields).topicConfigTable) decoded.add(name, config)
    yield
  }
  const rest = readRegistration(Buffer.concat([body.subarray(0, at + 1), body.subarray(piece.value - 1)]))
  return { ...rest, topics: { ...rest.topics, topicConfigTable: decoded.table } }
}

function readRegistration(body: Buffer): RegisterBrokerBody {
  const fields = JsonFields.ofLimitedBody(body, 'registration', REQUEST_BODY)
  const topics = fields.optionalObject('topicConfigSerializeWrapper')
  return {
    topics: topics === undefined ? EMPTY_TOPICS : readTopicConfigTable(topics),
    filterServerList: fields.texts('filterServerList'),
  }
}

const EMPTY_TOPICS: TopicConfigTable = {
  topicConfigTable: new Map(),
  dataVersion: DATA_VERSION_ZERO,
  mappingDataVersion: DATA_VERSION_ZERO,
  topicQueueMappingInfoMap: new Map(),
  topicQueueMappingDetailMap: new Map(),
}

/** Collects a registration's topics and limits their number: in memory they take ten times their encoded size. */
class DecodedTopics {
  readonly table = new Map<string, TopicConfig>()
  #attributeCount = 0

  add(name: string, config: TopicConfig): void {
    this.#attributeCount += config.attributes.size + (config.kafka?.size ?? 0)
    if (this.table.set(name, config).size > REGISTERED_TOPICS_MAX || this.#attributeCount > ATTRIBUTES_MAX)
      throw new MqError(
        'badBody',
        `a registration may have ${REGISTERED_TOPICS_MAX} topics with ${ATTRIBUTES_MAX} attributes in all`,
      )
  }
}

/** Decodes a decompressed registration from beginning to end. */
class CompressedRegistration {
  readonly #source: Buffer
  #at = 0

  constructor(source: Buffer) {
    this.#source = source
  }

  *read(brokerVersion: number): Steps<RegisterBrokerBody> {
    const dataVersion = readDataVersion(
      JsonFields.ofLimitedBody(this.#lengthPrefixedBytes(), 'registration.dataVersion', REQUEST_BODY),
    )
    const decoded = new DecodedTopics()
    let stepAt = this.#at
    for (let topics = this.#readEntryCount(); topics > 0; topics--) {
      const config = parseTopicConfigText(this.#lengthPrefixedBytes().toString('utf8'))
      decoded.add(config.topicName, config)
      if (this.#at - stepAt < STEP_BYTES) continue
      stepAt = this.#at
      yield
    }
    const filterServers = `{"filterServerList":${this.#lengthPrefixedBytes()}}`
    const filterServerList = JsonFields.ofLimitedBody(
      Buffer.from(filterServers),
      'registration',
      REQUEST_BODY,
    ).texts('filterServerList')
    const topicQueueMappingInfoMap = brokerVersion < ClientVersion.V5_0_0 ? new Map() : this.#mappings()
    const topics = { ...EMPTY_TOPICS, dataVersion, topicConfigTable: decoded.table, topicQueueMappingInfoMap }
    return { topics, filterServerList }
  }

  #mappings(): Map<string, FastJson> {
    const mappings = new Map<string, FastJson>()
    const ofAll = { values: 0 }
    for (let count = this.#readEntryCount(); count > 0; count--) {
      const mapping = readFastJson(this.#lengthPrefixedBytes().toString('utf8'), REQUEST_BODY, ofAll)
      const fields = new JsonFields({ mapping }, 'registration')
      mappings.set(fields.object('mapping').text('topic'), fields.raw('mapping'))
    }
    return mappings
  }

  /** Reads the number of following entries, each of which has at least four bytes. */
  #readEntryCount(): number {
    const count = this.#int32()
    if (count < 0 || count > (this.#source.length - this.#at) / 4) {
      throw new MqError(
        'badBody',
        `invalid registration: ${count} entries in ${this.#source.length - this.#at} bytes`,
      )
    }
    return count
  }

  #lengthPrefixedBytes(): Buffer {
    const length = this.#int32()
    if (length < 0 || length > this.#source.length - this.#at) {
      throw new MqError(
        'badBody',
        `invalid registration: entry of ${length} bytes, but only ${this.#source.length - this.#at} remain`,
      )
    }
    this.#at += length
    return this.#source.subarray(this.#at - length, this.#at)
  }

  #int32(): number {
    if (this.#source.length - this.#at < 4) throw new MqError('badBody', 'the registration is truncated')
    this.#at += 4
    return int32At(this.#source, this.#at - 4)
  }
}

function inflated(body: Buffer): Buffer {
  try {
    return inflateSync(body, { maxOutputLength: REGISTRATION_BYTES_MAX })
  } catch (cause) {
    throw new MqError('badBody', `could not decompress a registration of ${body.length} bytes`, { cause })
  }
}

function withLength(bytes: Buffer): Buffer[] {
  return [int32Bytes(bytes.length), bytes]
}

function int32Bytes(value: number): Buffer {
  const bytes = Buffer.alloc(4)
  bytes.writeInt32BE(value)
  return bytes
}
