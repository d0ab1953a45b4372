// The addresses that OpenWire, AMQP 1.0 and STOMP share: ActiveMQ's schemes, and RabbitMQ's paths.
import { type Destination, destinationAt } from './destination.ts'

/** The destination kinds, in the order of their codes in OpenWire and AMQP 1.0. */
export const KINDS = ['queue', 'topic', 'tempQueue', 'tempTopic'] as const
export const SCHEMES: readonly string[] = ['queue://', 'topic://', 'temp-queue://', 'temp-topic://']

export type Kind = (typeof KINDS)[number]

/** A destination. With `isRabbitAddress`, a send creates no queue and reports a missing route, as in RabbitMQ. */
export type Address = Destination & { readonly isRabbitAddress?: boolean }

const PATH = /^\/(?:queues\/([^/]+)|exchanges\/([^/]*)(?:\/(.*))?)$/s

/** Parses an address such as `topic://NAME`. @param kind applies to a name without a scheme */
export function parseName(address: string, kind: Kind = 'queue'): Destination {
  const index = SCHEMES.findIndex((scheme) => address.startsWith(scheme))
  return { kind: KINDS[index] ?? kind, name: address.slice(SCHEMES[index]?.length) }
}

/** Parses a RabbitMQ path. Unlike `/queues/Q`, a send to `/exchanges//Q` creates no queue. */
export function parsePath(address: string): Destination | undefined {
  const [isPath, queue, exchange = '', key = ''] = PATH.exec(address) ?? []
  if (!isPath) return undefined
  if (!queue && !exchange) return key ? { kind: 'exchange', exchange, name: unescaped(key) } : undefined
  return destinationAt({ exchange: unescaped(exchange), key: unescaped(queue ?? key) })
}

/** Returns the RabbitMQ path of a queue or an exchange. */
export function pathOf(destination: Destination): string {
  const name = escaped(destination.name)
  return destination.kind === 'exchange'
    ? `/exchanges/${escaped(destination.exchange)}/${name}`
    : `/queues/${name}`
}

// Percent-encoding and decoding. Unlike `encodeURIComponent` and its inverse, these two never throw.
function escaped(text: string): string {
  return text.replace(/[^\w.~-]+/g, (run) =>
    Buffer.from(run).toString('hex').toUpperCase().replace(/../g, '%$&'),
  )
}

export function unescaped(text: string): string {
  return text.replace(/(?:%[\da-f]{2})+/gi, (run) => Buffer.from(run.replaceAll('%', ''), 'hex').toString())
}
