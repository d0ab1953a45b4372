import {
  type Address,
  KINDS,
  parseName,
  parsePath,
  pathOf,
  SCHEMES,
} from '../../model/jms-message/address.ts'
import { type Destination, exchangeOf, keyOf } from '../../model/jms-message/destination.ts'

/** By the values of `x-opt-jms-dest` and `x-opt-jms-reply-to`. */
export const KIND_CAPABILITIES: readonly string[] = ['queue', 'topic', 'temporary-queue', 'temporary-topic']

/** Qpid JMS puts the prefix from the broker's `open` before each name, also before one that is an address already. */
const NEEDLESS_PREFIX = /^(?:queue|topic):\/\/(?=\/(?:queues|exchanges)\/|(?:temp-)?(?:queue|topic):\/\/)/

/** @param kindCode applies to a plain name. Default: a queue */
export function destinationOf(given: string, kindCode: number): Address {
  const address = given.replace(NEEDLESS_PREFIX, '')
  const path = parsePath(address)
  return path ? { ...path, isRabbitAddress: true } : parseName(address, KINDS[kindCode])
}

/** RabbitMQ's form, which any destination has. */
export function rabbitAddressOf(destination: Destination): string {
  const [exchange, name] = [exchangeOf(destination), keyOf(destination)]
  return pathOf(exchange === '' ? { kind: 'queue', name } : { kind: 'exchange', exchange, name })
}

/** Qpid JMS shows an address as the name, so queues and topics keep their plain names if possible. */
export function addressOf(destination: Destination): string {
  const { kind, name } = destination
  if (kind === 'exchange') return pathOf(destination)
  if (kind !== 'queue' && kind !== 'topic') return SCHEMES[kindCodeOf(destination)] + name
  return !name.includes('/') || destinationOf(name, 0).name === name ? name : rabbitAddressOf(destination)
}

export function kindCodeOf({ kind }: Destination): number {
  return KINDS.indexOf(kind === 'exchange' ? 'topic' : kind)
}
