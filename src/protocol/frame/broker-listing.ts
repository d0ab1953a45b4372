// Header fields with which TernMQ brokers and tools learn from a NameServer how to reach brokers within
// their network (docs/operations/addresses.md). RocketMQ servers ignore them.

import type { Endpoint } from '../../base/host.ts'
import { JsonFields } from '../json/json-fields.ts'

/** Request field with the connection's two addresses as the client sees them. It asks for `LISTING_FIELD`. */
export const CONNECTION_ENDS_FIELD = 'connectionEnds'

/** Field of a request: `true` if a broker or its dashboard sends it. */
export const FROM_BROKER_FIELD = 'fromBroker'

/** Response field that lists how to reach the brokers that the response names. */
export const LISTING_FIELD = 'brokerListing'

/** What a NameServer knows about a broker's advertised address. */
export interface ListedBroker {
  readonly address: string
  /** The address at which the requester reaches this broker. Undefined if that is `address`. */
  readonly direct?: string | undefined
  /** Distinguishes this broker's process from all others. Undefined for a RocketMQ broker. */
  readonly startId?: string | undefined
}

/** Formats a connection's two addresses. @param client `ip:port`, as in `Peer.address` */
export function connectionEndsText(client: string, server: Endpoint | undefined): string {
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
