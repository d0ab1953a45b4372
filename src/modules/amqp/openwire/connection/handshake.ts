import type { Typed } from '../../model/jms-message/typed.ts'
import { BROKER_INFO, MAGIC, WIRE_FORMAT_INFO } from '../codec/commands.ts'
import { encodeMap, Primitives } from '../codec/primitives.ts'
import { malformed, Reader, VERSION_MAX } from '../codec/reader.ts'
import { frameOf } from '../codec/shape.ts'

/** ActiveMQ's defaults. The lower value of both sides applies. */
const SILENT_MS_MAX = 30_000
const DELAY_MS_MAX = 10_000

/** The result of both `WireFormatInfo` commands. */
export interface Agreement {
  readonly version: number
  /** 0: no keep-alives. */
  readonly silentMs: number
  /** Before the client's first keep-alive. */
  readonly delayMs: number
  readonly product: string
  readonly release: string
  readonly isJava: boolean
  readonly jmsPackage: string
}

export function agree(type: number, reader: Reader): Agreement {
  const info = type === WIRE_FORMAT_INFO.type ? WIRE_FORMAT_INFO.read(reader) : undefined
  if (info?.magic !== MAGIC || info.version < 1)
    throw malformed('a connection must begin with WireFormatInfo')
  const options = info.options && new Primitives(new Reader().set(info.options)).map()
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

/** An option applies only if both sides ask for it. So clients use the loose encoding, without a cache. */
export function offerFor({ version }: Agreement): Buffer {
  const options = new Map<string, Typed>([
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

function textOf(value: Typed | undefined): string {
  return typeof value === 'string' ? value : ''
}

function timeOf(value: Typed | undefined, msMax: number): number {
  return typeof value === 'bigint' && value > 0 ? Math.min(Number(value), msMax) : 0
}
