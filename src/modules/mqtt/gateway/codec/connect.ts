// MQTT 5.0 §3.1 and §3.2. Only MQTT 5 has properties.
//
//     CONNECT   protocol:text  level:byte  flags:byte  keepAlive:uint16  properties  clientId:text
//               [properties  willTopic:text  willPayload:binary]  [user:text]  [password:binary]
//     CONNACK   sessionPresent:byte  code:byte  properties
import { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { Will } from '../../model/types/client.ts'
import type { FieldReader } from './fields.ts'
import { MqttError, malformed, REASONS, type Reason, violation } from './mqtt-error.ts'
import { CONNACK, headerOf, type Level, packet } from './packets.ts'
import { type Properties, propertiesField, propertiesIn } from './properties.ts'
import { qosIn, readMessageProperties } from './publish.ts'

/** Mosquitto sets this bit of the level when it connects as a bridge. */
const BRIDGE = 0x80

const [RESERVED, CLEAN_START, HAS_WILL, WILL_QOS, WILL_RETAIN, HAS_PASSWORD, HAS_USER] = [
  1, 2, 4, 24, 32, 64, 128,
]

/** The codes before MQTT 5. Other refusals have no CONNACK there. */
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
  readonly level: Level
  readonly isBridge: boolean
}

/** Has its own memory. */
export interface Connect extends Version {
  readonly clientId: string
  readonly isCleanStart: boolean
  readonly keepAliveSeconds: number
  readonly properties: Omit<Properties, 'authenticationData'>
  readonly will: Will | undefined
  readonly user: string | undefined
  readonly password: Buffer | undefined
}

/** Reads the beginning of CONNECT, which decides the form of a refusal. @throws MqttError */
export function readVersion(reader: FieldReader): Version {
  const [protocol, byte] = [reader.text(), reader.byte()]
  const level = byte & ~BRIDGE
  if (protocol !== 'MQTT' && protocol !== 'MQIsdp') throw violation('the protocol name is not MQTT')
  if (protocol === 'MQTT' ? level === 4 || level === 5 : level === 3)
    return { level: level as Level, isBridge: byte !== level }
  throw new MqttError('unsupportedProtocolVersion', `${protocol} has no level ${level}`)
}

/** @throws MqttError */
export function readConnect(reader: FieldReader, { isBridge, level }: Version): Connect {
  const flags = reader.byte()
  if (flags & RESERVED && level > 3) throw malformed('the reserved flag of CONNECT is set')
  if (flags & (WILL_QOS | WILL_RETAIN) && !(flags & HAS_WILL) && level > 3)
    throw malformed('CONNECT has the flags of a will, but no will')
  if (flags & HAS_PASSWORD && !(flags & HAS_USER) && level === 4)
    throw malformed('CONNECT has a password, but no user name')
  // MQTT 3.1 lets the packet end before these fields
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
    throw violation('CONNECT has authentication data, but no method')
  return connect
}

function readWill(reader: FieldReader, level: Level, flags: number): Will {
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

/** @returns undefined if the level has no code for the reason */
export function connack(
  level: Level,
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
