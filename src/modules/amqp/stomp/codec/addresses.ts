// Converts destinations to and from STOMP addresses, except connection-local ones such as `/temp-queue/NAME`.
import { parseName, parsePath, unescaped } from '../../model/jms-message/address.ts'
import type { Destination } from '../../model/jms-message/destination.ts'

const PREFIXES = {
  queue: '/queue/',
  topic: '/topic/',
  tempQueue: '/remote-temp-queue/',
  tempTopic: '/remote-temp-topic/',
} as const
const KINDS = Object.keys(PREFIXES) as (keyof typeof PREFIXES)[]

/** Matches a name that `/topic/` would turn into a list, into options, or into a name without its outer spaces. */
const NEEDS_ENCODING = /,|\?(consumer|producer)\.|^\s|\s$/

export function addressOf(destination: Destination): string {
  if (destination.kind === 'topic' && NEEDS_ENCODING.test(destination.name))
    return `/exchange/amq.topic/${destination.name.replace(/[%/\s]/g, encodeURIComponent)}`
  if (destination.kind !== 'exchange') return PREFIXES[destination.kind] + destination.name
  const { exchange, name } = destination
  if (exchange === '') return `/amq/queue/${encoded(name)}`
  return `/exchange/${encoded(exchange)}${name && `/${encoded(name)}`}`
}

/**
 * Parses an address. As in ActiveMQ, one without a leading slash is a queue. @returns undefined for an unknown prefix
 */
export function destinationOf(address: string): Destination | undefined {
  for (const kind of KINDS)
    if (address.startsWith(PREFIXES[kind])) return { kind, name: address.slice(PREFIXES[kind].length) }
  const [known, exchange = '', key = ''] =
    /^\/(?:amq\/queue|reply-queue|exchange\/([^/]*))(?:\/(.*))?$/s.exec(address) ?? []
  if (known) return { kind: 'exchange', exchange: unescaped(exchange), name: unescaped(key) }
  return address === '' || address.startsWith('/') ? parsePath(address) : parseName(address)
}

function encoded(name: string): string {
  return name.replace(/[%/]/g, encodeURIComponent)
}
