// Converts a JMS reply destination to and from AMQP 0-9-1 `reply-to`: a queue name, or Spring AMQP's `EXCHANGE/KEY`.
import { NO_KEYS, type QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { type Destination, destinationAt, exchangeOf, keyOf } from './destination.ts'

const TOPIC_EXCHANGE = exchangeOf({ kind: 'topic', name: '' })
const TOPIC_PREFIX = `${TOPIC_EXCHANGE}/`

export function replyAddressOf(destination: Destination): string {
  const { kind, name } = destination
  const exchange = kind === 'topic' || kind === 'exchange' ? exchangeOf(destination) : ''
  return exchange === '' ? keyOf(destination) : `${exchange}/${name}`
}

/** Parses `reply-to`. Queue names can contain slashes too, so only `amq.*` exchanges are recognized. */
export function replyDestinationOf(address: string): Destination {
  const [, exchange = '', key = address] = /^(amq\.[a-z]+)\/(.*)$/s.exec(address) ?? []
  return destinationAt({ exchange, key })
}

/** Returns the routing key in a topic's reply address. Undefined for any other text. */
export function topicKeyIn(address: string): string | undefined {
  return address.startsWith(TOPIC_PREFIX) ? address.slice(TOPIC_PREFIX.length) : undefined
}

/** Returns the keys of the topic reply addresses of a message that has CC or BCC keys at the default exchange. */
export function replyKeysOf({ exchange, key, moreKeys }: QueueMessage): readonly string[] {
  if (exchange !== '' || moreKeys.length === 0) return NO_KEYS
  return [...new Set([key, ...moreKeys])].flatMap((each) => topicKeyIn(each) ?? [])
}

/**
 * Turns a publish whose routing key is a topic's reply address into a publish to that topic. No queue can have such a
 * name. Call it once `moreKeys` is set, and before the permissions are checked.
 */
export function resolveReplyAddress(message: QueueMessage): void {
  const key =
    message.exchange === '' || message.exchange === TOPIC_EXCHANGE ? topicKeyIn(message.key) : undefined
  // The keys in CC and BCC of the default exchange are queues, so such a message stays there (`replyKeysOf`).
  if (key === undefined || (message.exchange === '' && message.moreKeys.length > 0)) return
  message.exchange = TOPIC_EXCHANGE
  message.key = key
}
