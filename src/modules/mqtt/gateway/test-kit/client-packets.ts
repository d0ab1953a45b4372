import { NO_BYTES } from '../../../../protocol/bytes/byte-reader.ts'
import { lengthPrefixed, uint16 } from '../codec/fields.ts'
import { CONNECT, DUP, headerOf, PUBLISH, packet, RETAIN } from '../codec/packets.ts'
import { type Properties, propertiesField } from '../codec/properties.ts'

export interface TestMessage {
  readonly topic: string
  readonly payload?: string | Buffer
  readonly qos?: number
  readonly isRetained?: boolean
  readonly isDuplicate?: boolean
  readonly packetId?: number
  readonly properties?: Properties
}

export interface TestConnect {
  readonly clientId?: string
  /** Default: 5. */
  readonly level?: 3 | 4 | 5
  readonly isBridge?: boolean
  /** Default: true. */
  readonly isCleanStart?: boolean
  readonly keepAliveSeconds?: number
  readonly properties?: Properties
  readonly will?: TestMessage
  readonly login?: readonly [user: string, password: string]
}

export function connectPacket(options: TestConnect): Buffer {
  const {
    clientId = '',
    isBridge,
    isCleanStart = true,
    keepAliveSeconds = 0,
    level = 5,
    login,
    will,
  } = options
  const willFlags = will ? 4 | ((will.qos ?? 0) << 3) | (will.isRetained ? 32 : 0) : 0
  return packet(
    headerOf(CONNECT),
    lengthPrefixed(level === 3 ? 'MQIsdp' : 'MQTT'),
    Buffer.of(level | (isBridge ? 0x80 : 0), (isCleanStart ? 2 : 0) | willFlags | (login ? 0xc0 : 0)),
    uint16(keepAliveSeconds),
    propertiesField(level, options.properties),
    lengthPrefixed(clientId),
    ...(will
      ? [
          propertiesField(level, will.properties),
          lengthPrefixed(will.topic),
          lengthPrefixed(will.payload ?? ''),
        ]
      : []),
    ...(login ?? []).map(lengthPrefixed),
  )
}

export function publishPacket(level: number, message: TestMessage): Buffer {
  const { isDuplicate, isRetained, packetId = 1, payload = '', properties, qos = 0, topic } = message
  return packet(
    (PUBLISH << 4) | (isDuplicate ? DUP : 0) | (qos << 1) | (isRetained ? RETAIN : 0),
    lengthPrefixed(topic),
    qos > 0 ? uint16(packetId) : NO_BYTES,
    propertiesField(level, properties),
    Buffer.from(payload),
  )
}
