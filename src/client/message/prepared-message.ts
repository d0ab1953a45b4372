import type { Clock } from '../../base/host.ts'
import { encodeBatch } from '../../protocol/message/message-batch.ts'
import {
  type BodyCompression,
  COMPRESS_BYTES_MIN,
  COMPRESSION_FLAGS,
  compressBody,
  requiredCodec,
} from '../../protocol/message/message-body.ts'
import type { UniqueKeyMaker } from '../../protocol/message/message-id.ts'
import {
  NAME_VALUE_SEPARATOR,
  PROPERTY_SEPARATOR,
  PropertyName,
} from '../../protocol/message/message-properties.ts'
import { PROPERTIES_BYTES_MAX } from '../../protocol/message/record-draft.ts'
import { isRetryTopic } from '../../protocol/model/names.ts'
import {
  booleanRule,
  checkTopicName,
  finiteCount,
  invalidValueError,
  isRecord,
  textOrTexts,
  text as textRule,
} from '../checks.ts'
import { ClientError, clientErrorOf } from '../client-error.ts'
import type { Message } from './message.ts'

/** Content of a send request: one message, a batch, or the reply to a request. */
export type MessageKind = 'message' | 'batch' | 'reply'

/** A message or batch in the form of a send request. */
export interface PreparedMessage {
  readonly topic: string
  readonly body: Buffer
  readonly sysFlag: number
  readonly flag: number
  /** Properties in wire format. May be empty. */
  readonly properties: string
  /** The message ids that the client has generated, one for each message. */
  readonly ids: readonly string[]
  readonly kind: MessageKind
  /** Whether the message has its own delivery time. It can be recalled until then. */
  readonly isTimed: boolean
  /** Number of retries, for a message that a consumer sends again. */
  readonly reconsumeTimes: number
  /** Maximum number of retries, or -1 if not set. */
  readonly reconsumeTimesMax: number
}

export interface PrepareOptions {
  /** Maximum size of a body before compression, in bytes. */
  readonly bodyBytesMax: number
  /** Bodies of at least this many bytes are compressed. */
  readonly compressBytesMin: number
  readonly compression: BodyCompression
}

export const PREPARE_DEFAULTS: PrepareOptions = {
  bodyBytesMax: 4 * 1024 * 1024,
  compressBytesMin: COMPRESS_BYTES_MIN,
  compression: 'zlib',
}

/** Property names that RocketMQ uses. Programs set these properties by fields of `Message`. */
const reservedNames: ReadonlySet<string> = new Set(Object.values(PropertyName))

const CHECKED_TOPICS_MAX = 1000

const delayRule = finiteCount(0)

/** Properties and flags that the client adds to the application's message. */
export interface MessageExtra {
  readonly kind?: MessageKind
  /** Further properties in wire format. */
  readonly properties: string
  /** Further bits of the sysFlag. */
  readonly sysFlag?: number
}

const nothing: MessageExtra = { properties: '' }

/** One message of a batch. */
export interface BatchEntry {
  readonly id: string
  readonly flag: number
  readonly body: Buffer
  readonly propertiesBytes: Buffer
}

/** Validates messages and converts them to wire format. */
export class MessagePreparer {
  readonly #clock: Clock
  readonly #ids: UniqueKeyMaker
  readonly #options: PrepareOptions
  /** Topics with a valid name, so that each name is checked only once. */
  readonly #checkedTopics = new Set<string>()

  /** @throws ClientError notSupported when the codec of `compression` is missing */
  constructor(clock: Clock, ids: UniqueKeyMaker, options: PrepareOptions) {
    try {
      if (options.compression !== 'zlib') requiredCodec(options.compression)
    } catch (error) {
      throw clientErrorOf(error)
    }
    this.#clock = clock
    this.#ids = ids
    this.#options = options
  }

  /** Validates and encodes one message. @throws ClientError invalidParameter, messageIllegal */
  one(message: Message, extra: MessageExtra = nothing): PreparedMessage {
    checkMessage(message)
    const { topic } = message
    this.#checkTopic(topic)
    const bytes = this.#bodyOf(message)
    const id = this.#ids.next(this.#clock.nowMs())
    const properties = propertiesOf(message, id) + extra.properties
    checkPropertiesLength(properties)
    const { compressBytesMin, compression } = this.#options
    const compressed = bytes.length >= compressBytesMin ? compressBody(bytes, compression) : bytes
    const isSmaller = compressed.length < bytes.length
    return {
      topic,
      body: isSmaller ? compressed : bytes,
      sysFlag: (isSmaller ? COMPRESSION_FLAGS[compression] : 0) | (extra.sysFlag ?? 0),
      flag: flagOf(message),
      properties,
      ids: [id],
      kind: extra.kind ?? 'message',
      isTimed: message.delayMs !== undefined || message.deliverAtMs !== undefined,
      reconsumeTimes: 0,
      reconsumeTimesMax: -1,
    }
  }

  /**
   * Prepares messages of one topic that are stored together or not at all. Each has its own id.
   * @throws ClientError invalidParameter, messageIllegal
   */
  batch(messages: readonly Message[]): PreparedMessage {
    const [first] = messages
    if (!first) throw new ClientError('invalidParameter', 'the batch is empty')
    const { topic, waitStored = true } = first
    if (isRetryTopic(topic))
      throw new ClientError('invalidParameter', `cannot send a batch to retry topic ${topic}`)
    const entries = messages.map((message) => {
      checkBatchable(message, { topic, waitStored })
      return this.entry(message)
    })
    return this.join(topic, entries, waitStored)
  }

  /**
   * Prepares one message of a batch.
   * @throws ClientError invalidParameter, messageIllegal
   */
  entry(message: Message): BatchEntry {
    this.#checkTopic(message.topic)
    const id = this.#ids.next(this.#clock.nowMs())
    const properties = propertiesOf(message, id)
    checkPropertiesLength(properties)
    const propertiesBytes = Buffer.from(properties)
    return { id, flag: flagOf(message), body: this.#bodyOf(message), propertiesBytes }
  }

  /** Combines prepared messages into a batch. @throws ClientError messageIllegal if the batch is too large */
  join(topic: string, entries: readonly BatchEntry[], waitStored: boolean): PreparedMessage {
    const body = encodeBatch(entries)
    const { bodyBytesMax } = this.#options
    if (body.length > bodyBytesMax) {
      throw new ClientError(
        'messageIllegal',
        `the batch has ${body.length} bytes; the maximum is ${bodyBytesMax} (bodyBytesMax)`,
      )
    }
    // Set no id here: brokers append the request's properties to each message's, so it would hide the messages' own
    // ids.
    const properties = waitStored ? '' : encodeProperty(PropertyName.WAIT, 'false')
    const ids = entries.map(({ id }) => id)
    return {
      topic,
      body,
      sysFlag: 0,
      flag: 0,
      properties,
      ids,
      kind: 'batch',
      isTimed: false,
      reconsumeTimes: 0,
      reconsumeTimesMax: -1,
    }
  }

  #checkTopic(topic: string): void {
    if (this.#checkedTopics.has(topic)) return
    checkTopicName(topic)
    if (this.#checkedTopics.size >= CHECKED_TOPICS_MAX) this.#checkedTopics.clear()
    this.#checkedTopics.add(topic)
  }

  #bodyOf({ topic, body }: Message): Buffer {
    const bytes = bytesOf(body)
    const { bodyBytesMax } = this.#options
    if (bytes.length === 0)
      throw new ClientError('messageIllegal', `the message to ${topic} has an empty body`)
    if (bytes.length > bodyBytesMax) {
      throw new ClientError(
        'messageIllegal',
        `the message to ${topic} has a body of ${bytes.length} bytes; the maximum is ${bodyBytesMax} (bodyBytesMax)`,
      )
    }
    return bytes
  }
}

/** Returns a property in wire format. */
export function encodeProperty(name: string, value: string): string {
  return name + NAME_VALUE_SEPARATOR + value + PROPERTY_SEPARATOR
}

/** @throws ClientError messageIllegal when the properties do not fit into a stored message */
function checkPropertiesLength(properties: string): void {
  if (properties.length * 3 <= PROPERTIES_BYTES_MAX) return
  const bytes = Buffer.byteLength(properties)
  if (bytes <= PROPERTIES_BYTES_MAX) return
  throw new ClientError(
    'messageIllegal',
    `the properties have ${bytes} bytes; the maximum is ${PROPERTIES_BYTES_MAX}`,
  )
}

/**
 * Checks the fields that are read before a message is prepared.
 * @throws ClientError invalidParameter
 */
export function checkMessage(message: Message): void {
  if (!isRecord(message))
    throw invalidValueError('message', { expected: 'an object with topic and body' }, message)
  const { topic, body } = message
  if (typeof topic !== 'string') throw invalidValueError('topic', textRule, topic)
  if (typeof body === 'string' || body instanceof Uint8Array) return
  const { message: wrong } = invalidValueError('body', { expected: 'a string or Buffer' }, body)
  throw new ClientError('invalidParameter', `${wrong}. For an object use JSON.stringify(...).`)
}

function flagOf({ flag = 0 }: Message): number {
  if ((flag | 0) === flag) return flag
  throw invalidValueError('flag', { expected: 'a whole number of 32 bits' }, flag)
}

function checkBatchable(message: Message, first: { topic: string; waitStored: boolean }): void {
  const { topic, waitStored = true } = message
  if (topic !== first.topic) {
    throw new ClientError(
      'invalidParameter',
      `all messages of a batch must have the same topic, got ${first.topic} and ${topic}`,
    )
  }
  if (waitStored !== first.waitStored) {
    throw new ClientError('invalidParameter', 'all messages of a batch must have the same waitStored')
  }
  if (
    message.delayLevel !== undefined ||
    message.delayMs !== undefined ||
    message.deliverAtMs !== undefined
  ) {
    throw new ClientError('invalidParameter', 'messages of a batch cannot be delayed: send them one by one')
  }
}

function bytesOf(body: string | Uint8Array): Buffer {
  if (typeof body === 'string') return Buffer.from(body)
  if (Buffer.isBuffer(body)) return body
  return Buffer.from(body.buffer, body.byteOffset, body.byteLength)
}

function propertiesOf(message: Message, id: string): string {
  const { tag, keys, messageGroup, properties, waitStored } = message
  let text = encodeProperty(PropertyName.UNIQ_KEY, id)
  if (tag !== undefined && tag !== '') {
    if (typeof tag !== 'string') throw invalidValueError('tag', textRule, tag)
    text += checkedPair(PropertyName.TAGS, tag)
  }
  if (keys !== undefined) text += keysText(keys)
  if (messageGroup !== undefined) text += groupText(messageGroup)
  if (waitStored !== undefined) text += waitText(waitStored)
  text += delayText(message)
  return properties === undefined ? text : text + customText(properties)
}

function groupText(messageGroup: string): string {
  if (typeof messageGroup !== 'string' || messageGroup === '')
    throw invalidValueError('messageGroup', { expected: 'a string that is not empty' }, messageGroup)
  return checkedPair(PropertyName.SHARDING_KEY, messageGroup)
}

function waitText(waitStored: boolean): string {
  if (typeof waitStored !== 'boolean') throw invalidValueError('waitStored', booleanRule, waitStored)
  return waitStored ? '' : encodeProperty(PropertyName.WAIT, 'false')
}

function customText(properties: Readonly<Record<string, string>>): string {
  if (!isRecord(properties) || properties instanceof Map)
    throw invalidValueError('properties', { expected: 'an object with strings' }, properties)
  let text = ''
  for (const name of Object.keys(properties)) {
    if (reservedNames.has(name)) {
      throw new ClientError(
        'invalidParameter',
        `property ${name} is reserved by RocketMQ: use the fields of the message, or another name`,
      )
    }
    if (name === '') throw new ClientError('invalidParameter', 'properties has an empty name')
    const value = properties[name]
    if (typeof value !== 'string' || value === '')
      throw invalidValueError(`properties.${name}`, { expected: 'a string that is not empty' }, value)
    text += checkedPair(name, value)
  }
  return text
}

function delayText({ delayLevel, delayMs, deliverAtMs }: Message): string {
  if (delayLevel === undefined && delayMs === undefined && deliverAtMs === undefined) return ''
  const given = [delayLevel, delayMs, deliverAtMs].filter((value) => value !== undefined)
  if (given.length > 1)
    throw new ClientError('invalidParameter', 'use only one of delayLevel, delayMs and deliverAtMs')
  const [value] = given
  if (!delayRule.accepts(value)) {
    const name = delayLevel !== undefined ? 'delayLevel' : delayMs !== undefined ? 'delayMs' : 'deliverAtMs'
    throw invalidValueError(name, delayRule, value)
  }
  if (delayLevel !== undefined) return encodeProperty(PropertyName.DELAY, String(delayLevel))
  if (delayMs !== undefined) return encodeProperty(PropertyName.TIMER_DELAY_MS, String(delayMs))
  return encodeProperty(PropertyName.TIMER_DELIVER_MS, String(deliverAtMs))
}

function keysText(keys: string | readonly string[]): string {
  if (!textOrTexts.accepts(keys)) throw invalidValueError('keys', textOrTexts, keys)
  if (keys.length === 0) return ''
  if (typeof keys === 'string') return checkedPair(PropertyName.KEYS, keys)
  const spaced = keys.find((key) => key.includes(' '))
  if (spaced !== undefined)
    throw new ClientError(
      'invalidParameter',
      `key "${spaced}" contains a space: give several keys as an array`,
    )
  return checkedPair(PropertyName.KEYS, keys.join(' '))
}

function checkedPair(name: string, value: string): string {
  if (hasSeparator(name) || hasSeparator(value)) {
    throw new ClientError(
      'messageIllegal',
      `property ${JSON.stringify(name)} contains a RocketMQ separator (character 1 or 2)`,
    )
  }
  return encodeProperty(name, value)
}

function hasSeparator(text: string): boolean {
  return text.includes(NAME_VALUE_SEPARATOR) || text.includes(PROPERTY_SEPARATOR)
}
