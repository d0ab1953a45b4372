import { unzipSync } from 'node:zlib'
import { errnoOf, messageOf } from '../../../../base/errors.ts'
import { PRIORITY_PROPERTY, PropertyName } from '../../../../protocol/message/message-properties.ts'
import { checkLiteTopic, LITE_TOPIC_PROPERTY } from '../../../../protocol/model/lite-names.ts'
import {
  Code,
  Encoding,
  type Message,
  MessageType,
  type SystemProperties,
} from '../codec/generated/definition.ts'
import { msOf } from '../codec/times.ts'
import { quoted, Refusal } from '../status.ts'
import { SYSTEM_PROPERTIES } from '../system-properties.ts'
import { type MessageTypeName, typeOf } from './message-types.ts'

/** This limit and the next three are the same as in RocketMQ's proxy. */
const USER_PROPERTIES_MAX = 128
const USER_PROPERTIES_BYTES_MAX = 16 * 1024
const MESSAGE_GROUP_BYTES_MAX = 64
const ORPHAN_RECOVERY_S_MAX = 3600

/** Length limit for message id, born host and trace context. Official clients use less than a tenth of it. */
const LABEL_LENGTH_MAX = 1024

const CONTROL_CHARACTER = /\p{Cc}/u

/** A client's message that has passed validation. */
export interface SentMessage {
  readonly id: string
  readonly type: MessageTypeName
  /** The message group or lite topic, which determines the queue. */
  readonly group: string | undefined
  readonly body: Buffer
  readonly properties: ReadonlyMap<string, string>
  readonly bornTimestampMs: number | undefined
}

export interface SendLimits {
  /** Size limit for all bodies of a request together. */
  readonly bodyBytesMax: number
  readonly delayMsMax: number
  readonly nowMs: number
}

/**
 * Validates a message, and converts its fields to the properties stored in the log.
 * @param usedBytes total size of the request's earlier bodies
 * @throws Refusal
 */
export function sentMessageOf(
  message: Message,
  topic: string,
  limits: SendLimits,
  usedBytes: number,
): SentMessage {
  const { systemProperties: system, userProperties: properties } = message
  if (!system || system.messageId.trim() === '')
    throw new Refusal(Code.ILLEGAL_MESSAGE_ID, 'message_id must not be empty')
  const body = bodyOf(message.body, system, limits.bodyBytesMax, usedBytes)
  checkUserProperties(properties, system)
  const { keys, messageId: id, tag } = system
  // The store and the recall handle use spaces as separators.
  if (id.includes(' '))
    throw new Refusal(Code.ILLEGAL_MESSAGE_ID, `message_id must have no spaces, got ${quoted(id)}`)
  properties.set(PropertyName.UNIQ_KEY, checkedLabel('message_id', id, Code.ILLEGAL_MESSAGE_ID))
  if (tag) properties.set(PropertyName.TAGS, tagOf(tag))
  if (keys.length > 0) properties.set(PropertyName.KEYS, keys.map(keyOf).join(' '))
  if (system.bornHost) properties.set(PropertyName.BORN_HOST, checkedLabel('born_host', system.bornHost))
  if (system.traceContext)
    properties.set(PropertyName.TRACE_CONTEXT, checkedLabel('trace_context', system.traceContext))
  addTypeProperties(properties, system, topic, limits)
  const bornMs = system.bornTimestamp && msOf(system.bornTimestamp)
  const bornTimestampMs = Number.isSafeInteger(bornMs) ? bornMs : undefined
  return {
    id,
    type: typeOf(properties),
    group: system.messageGroup || system.liteTopic || undefined,
    body,
    properties,
    bornTimestampMs,
  }
}

function addTypeProperties(
  properties: Map<string, string>,
  system: SystemProperties,
  topic: string,
  limits: SendLimits,
): void {
  const { deliveryTimestamp, liteTopic = '', messageGroup, messageType, priority } = system
  if (liteTopic || messageType === MessageType.LITE) checkLiteTopic(liteTopic)
  if (liteTopic) properties.set(LITE_TOPIC_PROPERTY, liteTopic)
  if (messageGroup) properties.set(PropertyName.SHARDING_KEY, messageGroupOf(messageGroup))
  if (deliveryTimestamp)
    properties.set(PropertyName.TIMER_DELIVER_MS, deliveryTimeOf(msOf(deliveryTimestamp), limits))
  if (priority !== undefined && priority < 0)
    throw new Refusal(Code.BAD_REQUEST, `priority must not be negative, got ${priority}`)
  if (priority !== undefined) properties.set(PRIORITY_PROPERTY, String(priority))
  if (messageType !== MessageType.TRANSACTION) return
  // gRPC producers have no group. Use the topic instead, so any of its producers may get the transaction check.
  properties.set(PropertyName.TRAN_MSG, 'true').set(PropertyName.PGROUP, topic)
  const seconds = system.orphanedTransactionRecoveryDuration?.seconds
  if (seconds === undefined) return
  if (seconds < 0 || seconds > ORPHAN_RECOVERY_S_MAX)
    throw new Refusal(
      Code.BAD_REQUEST,
      `orphaned_transaction_recovery_duration must be 0 to ${ORPHAN_RECOVERY_S_MAX} s, got ${seconds} s`,
    )
  properties.set(PropertyName.CHECK_IMMUNITY_TIME_IN_SECONDS, String(seconds))
}

/** Checks a body's size and decompresses it, because most clients cannot read other clients' compression. */
function bodyOf(
  given: Buffer,
  { bodyEncoding }: SystemProperties,
  bytesMax: number,
  usedBytes: number,
): Buffer {
  const body = bodyEncoding === Encoding.GZIP && given.length > 0 ? unzipped(given, bytesMax) : given
  if (body.length === 0) throw new Refusal(Code.MESSAGE_BODY_EMPTY, 'the message body is empty')
  if (usedBytes + body.length <= bytesMax) return body
  const what =
    usedBytes > 0 ? 'the bodies of the messages have together' : `the body has ${body.length} bytes,`
  throw new Refusal(Code.MESSAGE_BODY_TOO_LARGE, `${what} more than maxMessageSize ${bytesMax}`)
}

function unzipped(body: Buffer, maxOutputLength: number): Buffer {
  try {
    return unzipSync(body, { maxOutputLength })
  } catch (error) {
    if (errnoOf(error) === 'ERR_BUFFER_TOO_LARGE')
      throw new Refusal(
        Code.MESSAGE_BODY_TOO_LARGE,
        `the decompressed body has more than maxMessageSize ${maxOutputLength}`,
      )
    throw new Refusal(
      Code.MESSAGE_CORRUPTED,
      `body_encoding is GZIP, but the body is not: ${messageOf(error)}`,
    )
  }
}

function checkUserProperties(properties: ReadonlyMap<string, string>, { keys, tag }: SystemProperties): void {
  if (properties.size > USER_PROPERTIES_MAX)
    throw new Refusal(
      Code.MESSAGE_PROPERTIES_TOO_LARGE,
      `a message may have at most ${USER_PROPERTIES_MAX} user_properties, got ${properties.size}`,
    )
  let bytes = tag ? Buffer.byteLength(tag) : 0
  for (const key of keys) bytes += Buffer.byteLength(key)
  for (const [name, value] of properties) {
    const fault = propertyFault(name, value)
    if (fault)
      throw new Refusal(Code.ILLEGAL_MESSAGE_PROPERTY_KEY, `the user property ${quoted(name)} ${fault}`)
    bytes += Buffer.byteLength(name) + Buffer.byteLength(value)
  }
  if (bytes > USER_PROPERTIES_BYTES_MAX)
    throw new Refusal(
      Code.MESSAGE_PROPERTIES_TOO_LARGE,
      `user_properties, tag and keys may have at most ${USER_PROPERTIES_BYTES_MAX} bytes together, got ${bytes}`,
    )
}

function propertyFault(name: string, value: string): string | undefined {
  if (name === '') return 'has no name'
  if (SYSTEM_PROPERTIES.has(name)) return 'has a name that the broker uses: choose another one'
  if (CONTROL_CHARACTER.test(name)) return 'has a control character in its name'
  return CONTROL_CHARACTER.test(value) ? 'has a control character in its value' : undefined
}

function tagOf(tag: string): string {
  if (tag.includes('|'))
    throw new Refusal(Code.ILLEGAL_MESSAGE_TAG, `tag must not contain "|", got ${quoted(tag)}`)
  return checkedNonBlank('tag', tag, Code.ILLEGAL_MESSAGE_TAG)
}

function keyOf(key: string): string {
  return key === '' ? key : checkedNonBlank('a key', key, Code.ILLEGAL_MESSAGE_KEY)
}

function messageGroupOf(group: string): string {
  const bytes = Buffer.byteLength(group)
  if (bytes <= MESSAGE_GROUP_BYTES_MAX)
    return checkedNonBlank('message_group', group, Code.ILLEGAL_MESSAGE_GROUP)
  throw new Refusal(
    Code.ILLEGAL_MESSAGE_GROUP,
    `message_group may have at most ${MESSAGE_GROUP_BYTES_MAX} bytes, got ${bytes}`,
  )
}

function deliveryTimeOf(deliverMs: number, { delayMsMax, nowMs }: SendLimits): string {
  if (deliverMs - nowMs <= delayMsMax) return String(Math.max(deliverMs, 0))
  throw new Refusal(
    Code.ILLEGAL_DELIVERY_TIME,
    `delivery_timestamp may be at most ${delayMsMax} ms ahead (maxDelayTimeMills, timerMaxDelaySec), got ${deliverMs - nowMs} ms`,
  )
}

function checkedLabel(field: string, text: string, code: number = Code.BAD_REQUEST): string {
  if (text.length <= LABEL_LENGTH_MAX && !CONTROL_CHARACTER.test(text)) return text
  throw new Refusal(
    code,
    `${field} may have at most ${LABEL_LENGTH_MAX} characters, and no control character, got ${quoted(text)}`,
  )
}

function checkedNonBlank(field: string, text: string, code: number): string {
  if (text.trim() !== '' && !CONTROL_CHARACTER.test(text)) return text
  throw new Refusal(code, `${field} must not be blank or contain a control character, got ${quoted(text)}`)
}
