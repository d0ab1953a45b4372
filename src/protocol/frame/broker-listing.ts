// Header fields with which TernMQ brokers and tools learn from a NameServer how to reach brokers within
// their network (docs/operations/addresses.md). RocketMQ servers ignore them.

import type { Endpoint } from '../../base/host.ts'
import { JsonFields } from '../json/json-fields.ts'

/** Field of a request: both ends of the connection as its client sees them. It asks for `LISTING_FIELD`. */
export const ENDS_FIELD = 'connectionEnds'

/** Field of a request: `true` if a broker or its dashboard sends it. */
export const FROM_BROKER_FIELD = 'fromBroker'

/** Field of a response: the brokers that it is about. */
export const LISTING_FIELD = 'brokerListing'

/** What a NameServer knows about an address that clients get. */
export interface ListedBroker {
  readonly address: string
  /** Where the one who has asked reaches this broker. Undefined if at `address`. */
  readonly direct?: string | undefined
  /** Tells the process of this broker from all others. Undefined for a RocketMQ broker. */
  readonly startId?: string | undefined
}

/** @param client `ip:port`, as in `Peer.address` */
export function endsText(client: string, server: Endpoint | undefined): string {
  return `${client} ${server?.host}:${server?.port}`
}

export function encodeListing(brokers: readonly ListedBroker[]): string {
  return JSON.stringify({ brokers })
}

/** @throws MqError badBody */
export function decodeListing(text: string): ListedBroker[] {
  return JsonFields.ofBody(Buffer.from(text), 'listing of brokers').objects('brokers', (fields) => ({
    address: fields.text('address'),
    direct: fields.text('direct', '') || undefined,
    startId: fields.text('startId', '') || undefined,
  }))
}
