import {
  type Address,
  KINDS,
  parseName,
  parsePath,
  pathOf,
  SCHEMES,
} from '../../model/jms-message/address.ts'
import { type Destination, exchangeOf, keyOf } from '../../model/jms-message/destination.ts'

/** The capability of each destination kind, indexed by the values of `x-opt-jms-dest` and `x-opt-jms-reply-to`. */
export const KIND_CAPABILITIES: readonly string[] = ['queue', 'topic', 'temporary-queue', 'temporary-topic']

/** Matches the `queue://` or `topic://` prefix that Qpid JMS adds even to names that are already full addresses. */
const NEEDLESS_PREFIX = /^(?:queue|topic):\/\/(?=\/(?:queues|exchanges)\/|(?:temp-)?(?:queue|topic):\/\/)/

/** Parses an address. @param kindCode the destination kind of a plain name. Default: queue */
export function destinationOf(given: string, kindCode: number): Address {
  const address = given.replace(NEEDLESS_PREFIX, '')
  const path = parsePath(address)
  return path ? { ...path, isRabbitAddress: true } : parseName(address, KINDS[kindCode])
}

/** Returns a destination's address as a RabbitMQ path, which exists for every destination. */
export function rabbitAddressOf(destination: Destination): string {
  const [exchange, name] = [exchangeOf(destination), keyOf(destination)]
  return pathOf(exchange === '' ? { kind: 'queue', name } : { kind: 'exchange', exchange, name })
}

/** Returns a destination's address. Qpid JMS shows it as the name, so plain names are preferred. */
export function addressOf(destination: Destination): string {
  const { kind, name } = destination
  if (kind === 'exchange') return pathOf(destination)
  if (kind !== 'queue' && kind !== 'topic') return SCHEMES[kindCodeOf(destination)] + name
  return !name.includes('/') || destinationOf(name, 0).name === name ? name : rabbitAddressOf(destination)
}

export function kindCodeOf({ kind }: Destination): number {
  return KINDS.indexOf(kind === 'exchange' ? 'topic' : kind)
}
