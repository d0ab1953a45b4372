import { type Destination, destinationAt } from '../../../protocol/jms/destination.ts'

/** By the values of `x-opt-jms-dest` and `x-opt-jms-reply-to`. */
const KINDS = ['queue', 'topic', 'tempQueue', 'tempTopic'] as const
export const KIND_CAPABILITIES: readonly string[] = ['queue', 'topic', 'temporary-queue', 'temporary-topic']
const PREFIXES = ['queue://', 'topic://', 'temp-queue://', 'temp-topic://']

const RABBITMQ_ADDRESS = /^\/(?:queues\/([^/]+)|exchanges\/([^/]+)(?:\/([^/]*))?)$/

/** @param kindCode applies to a plain name. Default: a queue */
export function destinationOf(address: string, kindCode: number): Destination {
  const [, queue, exchange, key = ''] = RABBITMQ_ADDRESS.exec(address) ?? []
  if (queue !== undefined) return destinationAt({ exchange: '', key: unescaped(queue) })
  if (exchange !== undefined) return destinationAt({ exchange: unescaped(exchange), key: unescaped(key) })
  const prefixed = PREFIXES.findIndex((prefix) => address.startsWith(prefix))
  return {
    kind: KINDS[prefixed] ?? KINDS[kindCode] ?? 'queue',
    name: address.slice(PREFIXES[prefixed]?.length),
  }
}

/** Qpid JMS shows an address as the name, so queues and topics get a prefix only if they need one. */
export function addressOf(destination: Destination): string {
  const { kind, name } = destination
  if (kind === 'exchange') return `/exchanges/${escaped(destination.exchange)}/${escaped(name)}`
  const isPlain =
    (kind === 'queue' || kind === 'topic') && (!name.includes('/') || destinationOf(name, 0).name === name)
  return isPlain ? name : PREFIXES[kindCodeOf(destination)] + name
}

export function kindCodeOf({ kind }: Destination): number {
  return KINDS.indexOf(kind === 'exchange' ? 'topic' : kind)
}

// Unlike the functions for URI components, these two never throw.
function escaped(text: string): string {
  return text.replace(/[^\w.~-]+/g, (run) =>
    Buffer.from(run).toString('hex').toUpperCase().replace(/../g, '%$&'),
  )
}

function unescaped(text: string): string {
  return text.replace(/(?:%[\da-f]{2})+/gi, (run) => Buffer.from(run.replaceAll('%', ''), 'hex').toString())
}
