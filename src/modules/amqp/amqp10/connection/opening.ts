// Reads and writes the `open` frame (AMQP 1.0 §2.7.1).
import { RELEASE } from '../../../../base/release.ts'
import { rabbitNodeNameOf } from '../../../../broker/admin/reports/node-figures.ts'
import type { HandshakeInfo } from '../../jms/model/requests.ts'
import { SCHEMES } from '../../model/jms-message/address.ts'
import { FRAME_BYTES_MAX, FRAME_BYTES_MIN } from '../codec/frames.ts'
import type { Reader } from '../codec/reader.ts'
import { T } from '../codec/type-codes.ts'
import { readEntries, readSymbols } from '../codec/values.ts'
import type { Writer } from '../codec/writer.ts'
import { DELAYED_DELIVERY, SHARED_SUBSCRIPTIONS } from '../links/attach.ts'
import { ConditionError } from '../links/conditions.ts'

const SOLE_CONNECTION = 'sole-connection-for-container'
export const CAPABILITIES: readonly string[] = [
  'ANONYMOUS-RELAY',
  'LINK_PAIR_V1_0',
  DELAYED_DELIVERY,
  SHARED_SUBSCRIPTIONS,
  SOLE_CONNECTION,
]

const IDLE_MS_MIN = 100

/** The settings of the AMQP port that also apply to AMQP 1.0. */
export interface Amqp10Settings {
  readonly amqpCertificateUser: 'DN' | 'CN'
  readonly amqpChannelsMax: number
  readonly amqpHeartbeatSeconds: number
  readonly amqpProduct: string
  readonly amqpVersion: string
}

export interface OpenFrame {
  readonly greeting: Omit<HandshakeInfo, 'mechanism' | 'heartbeatSeconds'>
  readonly frameBytesMax: number
  /** The client's idle timeout. 0: it needs no heartbeats. */
  readonly idleMs: number
  readonly desired: readonly string[]
}

export function readOpen(fields: Reader): OpenFrame {
  const [clientId, hostname = ''] = [fields.text(), fields.text()]
  const [frameBytesMax, idleMs] = [fields.integer(0xffff_ffff), fields.skip().integer(0)]
  const desired = readSymbols(fields.skip(3))
  const sharesClientId = !desired.includes(SOLE_CONNECTION)
  const properties = readEntries(fields.map())
  const [product = '', version = '', platform = ''] = ['product', 'version', 'platform'].map((key) =>
    properties.get(key)?.toString(),
  )
  if (frameBytesMax < FRAME_BYTES_MIN)
    throw new ConditionError(
      'invalid-field',
      `max-frame-size must be at least ${FRAME_BYTES_MIN}, got ${frameBytesMax}`,
    )
  if (idleMs !== 0 && idleMs < IDLE_MS_MIN)
    throw new ConditionError(
      'invalid-field',
      `idle-time-out must be 0 or at least ${IDLE_MS_MIN} ms, got ${idleMs}`,
    )
  const host = /^vhost:(.+)$/s.exec(hostname)?.[1]
  const language = /^(JVM|Java)\b/.test(platform) ? 'JAVA' : 'OTHER'
  return {
    frameBytesMax,
    idleMs,
    desired,
    greeting: { protocol: 'AMQP 1.0', clientId, sharesClientId, host, product, version, language },
  }
}

/** Writes the broker's `open`. @param client undefined marks the connection as failed; `close` follows */
export function writeOpen(
  writer: Writer,
  { brokerClusterName, brokerName }: { readonly brokerClusterName: string; readonly brokerName: string },
  settings: Amqp10Settings,
  client: { readonly product: string } | undefined,
): void {
  // Report "RabbitMQ": its Python client (which names no product) refuses other brokers, and its Java client warns.
  const isDisguised = settings.amqpProduct === 'TernMQ' && client && /^$|rabbitmq/i.test(client.product)
  const product = isDisguised ? 'RabbitMQ' : settings.amqpProduct
  writer.text(brokerClusterName).null().uint(FRAME_BYTES_MAX).int16(T.ushort, settings.amqpChannelsMax)
  writer
    .uint(1000 * settings.amqpHeartbeatSeconds || undefined)
    .null(2)
    .symbols(CAPABILITIES)
    .null()
  writer.map().symbol('product').text(product).symbol('version').text(settings.amqpVersion)
  writer
    .symbol('platform')
    .text(`TernMQ ${RELEASE.version}`)
    .symbol('node')
    .text(rabbitNodeNameOf(brokerName))
  writer.symbol('queue-prefix').text(SCHEMES[0]).symbol('topic-prefix').text(SCHEMES[1])
  if (!client) writer.symbol('amqp:connection-establishment-failed').flag(true)
  writer.end()
}
