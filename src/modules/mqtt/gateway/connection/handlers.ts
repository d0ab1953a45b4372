import { MqError } from '../../../../base/errors.ts'
import { CLIENT_QUOTA_ONLY } from '../../../contract/send-window.ts'
import type { PublishResult } from '../../model/types/client.ts'
import { PUBLISH_LIMITS } from '../../model/types/limits.ts'
import { isValidFilter } from '../../model/types/names.ts'
import { ackOf, readCode, readTrailingProperties } from '../codec/acks.ts'
import type { FieldReader } from '../codec/fields.ts'
import {
  FIRST_FAILURE_CODE,
  MqttError,
  malformedPacketError,
  protocolViolationError,
  REASONS,
} from '../codec/mqtt-error.ts'
import {
  DISCONNECT,
  DUP,
  headerOf,
  PINGREQ,
  PINGRESP,
  PUBACK,
  PUBCOMP,
  PUBLISH,
  PUBREC,
  PUBREL,
  packet,
  SUBACK,
  SUBSCRIBE,
  UNSUBACK,
  UNSUBSCRIBE,
} from '../codec/packets.ts'
import { type PublishScan, readPacketId } from '../codec/publish.ts'
import { filterReply, readSubscribe, readUnsubscribe } from '../codec/subscribe.ts'
import type { Device } from './device.ts'

type Handler = (device: Device, reader: FieldReader, type: number) => void

const PONG = packet(headerOf(PINGRESP))

const CODES: Readonly<Record<PublishResult, number>> = {
  accepted: REASONS.success,
  noSubscribers: REASONS.noMatchingSubscribers,
  denied: REASONS.notAuthorized,
  invalid: REASONS.topicNameInvalid,
  overLimit: REASONS.quotaExceeded,
}

const EMQX_ADVICE = {
  '$queue/': 'to share the messages of FILTER, subscribe to $share/GROUP/FILTER',
  '$delayed/':
    'send a delayed message with a RocketMQ client, or through an AMQP exchange x-delayed-message that is bound to amq.topic',
}

const HANDLERS: Readonly<Record<number, Handler>> = {
  [PUBACK]: handleAck,
  [PUBREC]: handleAck,
  [PUBREL]: handleAck,
  [PUBCOMP]: handleAck,
  [SUBSCRIBE]: subscribe,
  [UNSUBSCRIBE]: unsubscribe,
  [PINGREQ]: ping,
  [DISCONNECT]: disconnect,
}

/**
 * Handles a packet that follows CONNECT.
 * @throws MqttError; MqError, after which the packet may be handled again
 */
export function handlePacket(device: Device, header: number, reader: FieldReader): void {
  const type = header >> 4
  if (type === PUBLISH) {
    publishOrRefuse(device, device.parts.scan.read(header, reader, device.level))
    return
  }
  const handler = HANDLERS[type]
  // Ignore some flags: MQTT 3.1 sets DUP in all repeated packets, and Mosquitto accepts any flags in its PUBREL.
  const unused = device.level > 3 ? 0 : type === PUBREL ? 0xf : DUP
  if (type === 0 || (header | unused) !== (headerOf(type) | unused))
    throw malformedPacketError(`no packet begins with 0x${header.toString(16)}`)
  if (!handler) throw protocolViolationError(`a connected client must not send a packet of type ${type}`)
  handler(device, reader, type)
}

/** Refuses a permanently illegal message without disconnecting, since the client would resend it after a reconnect. */
function publishOrRefuse(device: Device, scan: PublishScan): void {
  try {
    publish(device, scan)
  } catch (error) {
    const { clientId, level, parts, replies } = device
    if (!(error instanceof MqError) || error.kind !== 'messageIllegal' || (level < 5 && scan.qos > 0))
      throw error
    parts.mqtt.sessions.totals.refused.invalid++
    parts.log.warn({ clientId, reason: error.message }, 'refused a message of an MQTT client')
    const type = scan.qos === 1 ? PUBACK : PUBREC
    if (scan.qos > 0) replies.add(ackOf(type, level, scan.packetId, REASONS.implementationSpecificError))
  }
}

function publish(
  device: Device,
  { alias, isDuplicate, isRetained, message, packetId, qos }: PublishScan,
): void {
  const { aliases, caller, client, level } = device
  // Enforce Receive Maximum only at QoS 2: MQTT.js ignores it, and at QoS 1 backpressure limits the client anyway.
  const isCounted = qos === 2 && level === 5 && !isDuplicate
  if (isCounted && device.unreleasedCount >= device.receiveMax)
    throw new MqttError('receiveMaximumExceeded', `more than ${device.receiveMax} messages are in flight`)
  if (alias !== undefined && aliases) message.key = aliases.resolve(alias, message.key)
  if (message.key === '') throw protocolViolationError('a PUBLISH has neither a topic nor an alias')
  if (message.key[0] === '$') logEmqxPrefix(device, message.key, '$delayed/')
  const result = client.publish(message, qos, isRetained, packetId)
  if (caller.hasQuota('send')) caller.chargeSend(CLIENT_QUOTA_ONLY[0], 1, message.wholeBytes)
  if (result === 'invalid') throw new MqttError('topicNameInvalid', 'the topic of a PUBLISH has a wildcard')
  if (isCounted && CODES[result] < FIRST_FAILURE_CODE) device.unreleasedCount++
  if (qos > 0) acknowledgePublish(device, qos === 1 ? PUBACK : PUBREC, packetId, result)
}

/** Queues PUBACK or PUBREC. Before MQTT 5, a denied message is acknowledged as a success, as in Mosquitto. */
function acknowledgePublish(device: Device, type: number, packetId: number, result: PublishResult): void {
  const { level, replies } = device
  if (result === 'overLimit' && level < 5)
    throw new MqttError('quotaExceeded', `a PUBLISH exceeds ${PUBLISH_LIMITS}`)
  if (result === 'denied' && !device.checkLogin()) return
  // Some clients treat any non-zero code in PUBREC as a failure.
  const code = result === 'noSubscribers' && type === PUBREC ? REASONS.success : CODES[result]
  replies.add(ackOf(type, level, packetId, code), device.client.outcome)
}

function handleAck(device: Device, reader: FieldReader, type: number): void {
  const { client, level } = device
  const packetId = readPacketId(reader)
  const code = readCode(reader, level)
  readTrailingProperties(reader, level, 'ack')
  if (type === PUBREL) handlePubrel(device, packetId)
  else if (type === PUBCOMP) client.completed(packetId)
  else if (type === PUBREC && code < FIRST_FAILURE_CODE) client.received(packetId)
  else client.acknowledged(packetId)
}

function handlePubrel(device: Device, packetId: number): void {
  const isKnown = device.client.release(packetId)
  if (device.unreleasedCount > 0) device.unreleasedCount--
  device.replies.add(
    ackOf(PUBCOMP, device.level, packetId, isKnown ? REASONS.success : REASONS.packetIdentifierNotFound),
  )
}

function subscribe(device: Device, reader: FieldReader): void {
  const { client, level } = device
  const packetId = readPacketId(reader)
  const filters = readSubscribe(reader, device)
  device.parts.mqtt.sessions.bridge?.prepareFilters(filters.map(({ filter }) => filter))
  const codes = filters.map((options) => {
    logEmqxPrefix(device, options.filter, '$queue/')
    const result = client.subscribe(checkedFilter(options.filter), options)
    if (result === 'granted') return options.qos
    // Paho's conformance suite requires the generic failure code for a denied filter, even in MQTT 5.
    return level === 5 && result === 'overLimit' ? REASONS.quotaExceeded : FIRST_FAILURE_CODE
  })
  sendFilterReply(device, filterReply(SUBACK, level, packetId, codes))
}

function unsubscribe(device: Device, reader: FieldReader): void {
  const { client, level } = device
  const packetId = readPacketId(reader)
  const codes = readUnsubscribe(reader, level).map((filter) =>
    client.unsubscribe(checkedFilter(filter)) ? REASONS.success : REASONS.noSubscriptionExisted,
  )
  sendFilterReply(device, filterReply(UNSUBACK, level, packetId, level === 5 ? codes : []))
}

/** Logs advice if a name has an EMQX-specific prefix. As in Mosquitto, such names are ordinary names. */
function logEmqxPrefix({ clientId, parts }: Device, name: string, prefix: keyof typeof EMQX_ADVICE): void {
  if (name.startsWith(prefix))
    parts.ignored.logOnce(`EMQX's prefix ${prefix} in MQTT`, { clientId, advice: EMQX_ADVICE[prefix] })
}

function checkedFilter(filter: string): string {
  if (isValidFilter(filter)) return filter
  throw malformedPacketError(`the filter '${filter.slice(0, 100)}' is invalid`)
}

/** Queues SUBACK or UNSUBACK in its own batch, so that the retained messages that follow cannot overtake it. */
function sendFilterReply(device: Device, reply: Buffer): void {
  if (!device.checkLogin()) return
  device.replies.add(reply)
  device.replies.seal()
  device.peer.countSlowRequest()
}

function ping({ peer }: Device, reader: FieldReader): void {
  reader.expectEnd()
  peer.send(PONG)
}

function disconnect({ client, hasExpiry, level, parts, peer }: Device, reader: FieldReader): void {
  const code = readCode(reader, level)
  const { sessionExpiry } = readTrailingProperties(reader, level, 'disconnect')
  if (sessionExpiry && !hasExpiry)
    throw protocolViolationError('DISCONNECT has a session expiry, but CONNECT had none')
  const expirySeconds = sessionExpiry && Math.min(sessionExpiry, parts.settings.mqttSessionExpirySecondsMax)
  client.end(code === REASONS.success ? 'normal' : 'lost', expirySeconds)
  peer.close()
}
