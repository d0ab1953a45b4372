// MQTT 5.0 §3.1 and §3.2. Only MQTT 5 has properties.
//
//     CONNECT   protocol:text  level:byte  flags:byte  keepAlive:uint16  properties  clientId:text
//               [properties  willTopic:text  willPayload:binary]  [user:text]  [password:binary]
//     CONNACK   sessionPresent:byte  code:byte  properties
import { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { Will } from '../../model/types/client.ts'
import type { FieldReader } from './fields.ts'
import {
  MqttError,
  malformedPacketError,
  protocolViolationError,
  REASONS,
  type Reason,
} from './mqtt-error.ts'
import { CONNACK, headerOf, type ProtocolLevel, packet } from './packets.ts'
import { type Properties, propertiesField, propertiesIn } from './properties.ts'
import { qosIn, readMessageProperties } from './publish.ts'

/** Mosquitto sets this bit in the protocol level when it connects as a bridge. */
const BRIDGE_BIT = 0x80

const [RESERVED, CLEAN_START, HAS_WILL, WILL_QOS, WILL_RETAIN, HAS_PASSWORD, HAS_USER] = [
  1, 2, 4, 24, 32, 64, 128,
]

/** The CONNACK return codes before MQTT 5. For other refusals, those versions get no CONNACK. */
const RETURN_CODES: Partial<Record<Reason, number>> = {
  success: 0,
  unsupportedProtocolVersion: 1,
  clientIdentifierNotValid: 2,
  serverUnavailable: 3,
  serverBusy: 3,
  quotaExceeded: 3,
  useAnotherServer: 3,
  notAuthorized: 5,
}

export interface Version {
  readonly level: ProtocolLevel
  readonly isBridge: boolean
}

/** A decoded CONNECT packet. It does not refer to the input buffer. */
export interface Connect extends Version {
  readonly clientId: string
  readonly isCleanStart: boolean
  readonly keepAliveSeconds: number
  readonly properties: Omit<Properties, 'authenticationData'>
  readonly will: Will | undefined
  readonly user: string | undefined
  readonly password: Buffer | undefined
}

/** Reads the protocol name and level of CONNECT, which decide how a refusal is encoded. @throws MqttError */
export function readVersion(reader: FieldReader): Version {
  const [protocol, byte] = [reader.text(), reader.byte()]
  const level = byte & ~BRIDGE_BIT
  if (protocol !== 'MQTT' && protocol !== 'MQIsdp')
    throw protocolViolationError('the protocol name is not MQTT')
  if (protocol === 'MQTT' ? level === 4 || level === 5 : level === 3)
    return { level: level as ProtocolLevel, isBridge: byte !== level }
  throw new MqttError('unsupportedProtocolVersion', `${protocol} has no level ${level}`)
}

/** Reads the rest of CONNECT, after `readVersion`. @throws MqttError */
export function readConnect(reader: FieldReader, { isBridge, level }: Version): Connect {
  const flags = reader.byte()
  if (flags & RESERVED && level > 3) throw malformedPacketError('the reserved flag of CONNECT is set')
  if (flags & (WILL_QOS | WILL_RETAIN) && !(flags & HAS_WILL) && level > 3)
    throw malformedPacketError('CONNECT has the flags of a will, but no will')
  if (flags & HAS_PASSWORD && !(flags & HAS_USER) && level === 4)
    throw malformedPacketError('CONNECT has a password, but no user name')
  // MQTT 3.1 lets the packet end before the user name and the password.
  const has = (flag: number): boolean => (flags & flag) !== 0 && (level > 3 || reader.hasMore)
  const connect = {
    level,
    isBridge,
    isCleanStart: (flags & CLEAN_START) !== 0,
    keepAliveSeconds: reader.uint16(),
    properties: propertiesIn(reader, level, 'connect'),
    clientId: reader.text(),
    will: flags & HAS_WILL ? readWill(reader, level, flags) : undefined,
    user: has(HAS_USER) ? reader.text() : undefined,
    password: has(HAS_PASSWORD) ? Buffer.from(reader.binary()) : undefined,
  }
  reader.expectEnd()
  if (connect.properties.authenticationData && connect.properties.authenticationMethod === undefined)
    throw protocolViolationError('CONNECT has authentication data, but no method')
  return connect
}

function readWill(reader: FieldReader, level: ProtocolLevel, flags: number): Will {
  const message = new QueueMessage()
  const { willDelay: delaySeconds = 0 } = readMessageProperties(reader, level, 'will', message)
  message.key = reader.text()
  message.setBody(reader.binary())
  return {
    message: message.copy(),
    qos: qosIn(flags >> 3),
    isRetained: (flags & WILL_RETAIN) !== 0,
    delaySeconds,
  }
}

/** Encodes CONNACK. @returns undefined if the protocol level has no code for the reason */
export function connack(
  level: ProtocolLevel,
  reason: Reason,
  properties: Properties,
  isResumed = false,
): Buffer | undefined {
  const code = (level === 5 ? REASONS : RETURN_CODES)[reason]
  if (code === undefined) return undefined
  return packet(
    headerOf(CONNACK),
    Buffer.of(Number(isResumed && level > 3), code),
    propertiesField(level, properties),
  )
}
