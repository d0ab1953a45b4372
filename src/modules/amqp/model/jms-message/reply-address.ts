// A reply destination as the `reply-to` of AMQP 0-9-1: a key of the default exchange, or Spring AMQP's `EXCHANGE/KEY`.
import { type Destination, destinationAt, exchangeOf, keyOf } from './destination.ts'

export function replyAddressOf(destination: Destination): string {
  const { kind, name } = destination
  const exchange = kind === 'topic' || kind === 'exchange' ? exchangeOf(destination) : ''
  return exchange === '' ? keyOf(destination) : `${exchange}/${name}`
}

/** The name of a queue can have a slash too, so only the predefined exchanges are recognized. */
export function replyDestinationOf(address: string): Destination {
  const [, exchange = '', key = address] = /^(amq\.[a-z]+)\/(.*)$/s.exec(address) ?? []
  return destinationAt({ exchange, key })
}
