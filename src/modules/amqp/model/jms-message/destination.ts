// Where the destinations of JMS are in a virtual host. These names are stored.

export type Destination =
  | { readonly kind: 'queue' | 'topic' | 'tempQueue' | 'tempTopic'; readonly name: string }
  /** RabbitMQ's address. The name is a routing key. */
  | { readonly kind: 'exchange'; readonly name: string; readonly exchange: string }

export interface Place {
  readonly exchange: string
  readonly key: string
}

/** A temporary topic is a queue that stays empty, for its lifetime, and that name as a key of `amq.direct`. */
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

/** Also the name of its queue, if it has one. */
export function keyOf({ kind, name }: Destination): string {
  if (kind === 'tempQueue') return TEMP_QUEUE + name
  return kind === 'tempTopic' ? TEMP_TOPIC + name : name
}

export function isTempTopicKey(key: string): boolean {
  return key.startsWith(TEMP_TOPIC)
}

export function destinationAt({ exchange, key }: Place): Destination {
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

/** `*` is one word, and `>` the rest, which may be empty. */
export function matchesWildcards(pattern: string, name: string): boolean {
  const [wanted, words] = [pattern.split('.'), name.split('.')]
  for (const [at, word] of wanted.entries()) {
    if (word === '>') return true
    if (at === words.length || (word !== '*' && word !== words[at])) return false
  }
  return wanted.length === words.length
}

/** The binding of a subscription. */
export function bindingPlaceOf(destination: Destination): Place {
  const key =
    destination.kind === 'topic' ? destination.name.replace(/(^|\.)>(\..*)?$/s, '$1#') : keyOf(destination)
  return { exchange: exchangeOf(destination), key }
}

/** The queue `Consumer.NAME.VirtualTopic.X` gets the messages of the topic `VirtualTopic.X`. */
export function virtualTopicOf(queue: string): Destination | undefined {
  const name = /^Consumer\.[^.*>]+\.(VirtualTopic\..+)$/.exec(queue)?.[1]
  return name === undefined ? undefined : { kind: 'topic', name }
}
