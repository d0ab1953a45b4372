// Converts a JMS reply destination to and from AMQP 0-9-1 `reply-to`: a queue name, or Spring AMQP's `EXCHANGE/KEY`.
import { type Destination, destinationAt, exchangeOf, keyOf } from './destination.ts'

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
