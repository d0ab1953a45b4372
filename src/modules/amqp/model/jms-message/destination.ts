// Maps JMS destinations to the queues and exchanges of a virtual host. The names are part of the stored format.

export type Destination =
  | { readonly kind: 'queue' | 'topic' | 'tempQueue' | 'tempTopic'; readonly name: string }
  /** A RabbitMQ address: an exchange, with `name` as the routing key. */
  | { readonly kind: 'exchange'; readonly name: string; readonly exchange: string }

export interface ExchangeAndKey {
  readonly exchange: string
  readonly key: string
}

/** The name prefix of temporary topics. Each is a routing key of `amq.direct`, and lives as long as an empty queue. */
const TEMP_TOPIC = 'jms.temp-topic.'
const TEMP_QUEUE = 'jms.temp-queue.'

export function isTemporary({ kind }: Destination): boolean {
  return kind === 'tempQueue' || kind === 'tempTopic'
}

export function exchangeOf(destination: Destination): string {
  if (destination.kind === 'exchange') return destination.exchange
  if (destination.kind === 'topic') return 'amq.topic'
  return destination.kind === 'tempTopic' ? 'amq.direct' : ''
}

/** Returns a destination's routing key, which is also the name of its queue, if it has one. */
export function keyOf({ kind, name }: Destination): string {
  if (kind === 'tempQueue') return TEMP_QUEUE + name
  return kind === 'tempTopic' ? TEMP_TOPIC + name : name
}

export function isTempTopicKey(key: string): boolean {
  return key.startsWith(TEMP_TOPIC)
}

export function destinationAt({ exchange, key }: ExchangeAndKey): Destination {
  if (exchange === 'amq.topic') return { kind: 'topic', name: key }
  if (isTempTopicKey(key)) return { kind: 'tempTopic', name: key.slice(TEMP_TOPIC.length) }
  if (exchange !== '') return { kind: 'exchange', name: key, exchange }
  return key.startsWith(TEMP_QUEUE)
    ? { kind: 'tempQueue', name: key.slice(TEMP_QUEUE.length) }
    : { kind: 'queue', name: key }
}

export function hasWildcard(name: string): boolean {
  return /(^|\.)[*>](\.|$)/.test(name)
}

/** Matches an ActiveMQ wildcard pattern: `*` is one word, and `>` is the rest, which may be empty. */
export function matchesWildcards(pattern: string, name: string): boolean {
  const [wanted, words] = [pattern.split('.'), name.split('.')]
  for (const [at, word] of wanted.entries()) {
    if (word === '>') return true
    if (at === words.length || (word !== '*' && word !== words[at])) return false
  }
  return wanted.length === words.length
}

/** Returns the exchange and binding key with which a subscription binds to a topic. */
export function bindingSourceOf(destination: Destination): ExchangeAndKey {
  const key =
    destination.kind === 'topic' ? destination.name.replace(/(^|\.)>(\..*)?$/s, '$1#') : keyOf(destination)
  return { exchange: exchangeOf(destination), key }
}

/** Returns a queue's ActiveMQ virtual topic: `Consumer.NAME.VirtualTopic.X` gets the messages of `VirtualTopic.X`. */
export function virtualTopicOf(queue: string): Destination | undefined {
  const name = /^Consumer\.[^.*>]+\.(VirtualTopic\..+)$/.exec(queue)?.[1]
  return name === undefined ? undefined : { kind: 'topic', name }
}
