import type { JmsValue } from '../../model/jms-message/jms-value.ts'
import { BROKER_INFO, MAGIC, WIRE_FORMAT_INFO } from '../codec/commands.ts'
import { encodeMap, PrimitiveDecoder } from '../codec/primitives.ts'
import { malformed, Reader, VERSION_MAX } from '../codec/reader.ts'
import { frameOf } from '../codec/shape.ts'

/** ActiveMQ's default inactivity timeout. The lower of the client's and the broker's value applies. */
const SILENT_MS_MAX = 30_000
const DELAY_MS_MAX = 10_000

/** The settings negotiated by the two `WireFormatInfo` commands. */
export interface WireFormat {
  readonly version: number
  /** The inactivity timeout. 0: no keep-alives. */
  readonly silentMs: number
  /** The extra time allowed before the client's first keep-alive. */
  readonly delayMs: number
  readonly product: string
  readonly release: string
  readonly isJava: boolean
  readonly jmsPackage: string
}

export function negotiateWireFormat(type: number, reader: Reader): WireFormat {
  const info = type === WIRE_FORMAT_INFO.type ? WIRE_FORMAT_INFO.read(reader) : undefined
  if (info?.magic !== MAGIC || info.version < 1)
    throw malformed('a connection must begin with WireFormatInfo')
  const options = info.options && new PrimitiveDecoder(new Reader().set(info.options)).map()
  const [product, release] = [textOf(options?.get('ProviderName')), textOf(options?.get('ProviderVersion'))]
  return {
    version: Math.min(info.version, VERSION_MAX),
    silentMs: timeOf(options?.get('MaxInactivityDuration'), SILENT_MS_MAX),
    delayMs: timeOf(options?.get('MaxInactivityDurationInitalDelay'), DELAY_MS_MAX),
    product,
    release,
    isJava: product === 'ActiveMQ',
    jmsPackage: Number.parseInt(release, 10) >= 6 ? 'jakarta.jms' : 'javax.jms',
  }
}

/** Encodes the broker's `WireFormatInfo`, which turns off tight encoding and caching for both sides. */
export function brokerHandshakeFor({ version }: WireFormat): Buffer {
  const options = new Map<string, JmsValue>([
    ['TightEncodingEnabled', false],
    ['CacheEnabled', false],
    ['StackTraceEnabled', false],
    ['SizePrefixDisabled', false],
    ['TcpNoDelayEnabled', true],
    ['MaxInactivityDuration', BigInt(SILENT_MS_MAX)],
    ['MaxInactivityDurationInitalDelay', BigInt(DELAY_MS_MAX)],
    ['ProviderName', 'TernMQ'],
  ])
  return Buffer.concat([
    frameOf(version, WIRE_FORMAT_INFO, { magic: MAGIC, version: VERSION_MAX, options: encodeMap(options) }),
    frameOf(version, BROKER_INFO, { brokerId: { value: 'TernMQ' }, name: 'TernMQ' }),
  ])
}

function textOf(value: JmsValue | undefined): string {
  return typeof value === 'string' ? value : ''
}

function timeOf(value: JmsValue | undefined, msMax: number): number {
  return typeof value === 'bigint' && value > 0 ? Math.min(Number(value), msMax) : 0
}
