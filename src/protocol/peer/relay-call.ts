import { MqError } from '../../base/errors.ts'
import { remoteOf } from '../../base/peer.ts'
import { isLoopback } from '../../base/written/address.ts'
import { RequestCode } from '../frame/request-code.ts'
import { JsonFields } from '../json/json-fields.ts'
import type { PeerCall } from './peer-call.ts'

/** Asks a group's leader for a ticket that allows relaying a client to it. An empty request only asks who leads. */
export interface RelayRequest {
  /** A client for which the caller needs a ticket, as JSON. */
  readonly client?: string | undefined
  /** Proves that the sender of `client` knows the secret haSecret. */
  readonly proof?: string
  /** Whether the sender is on the receiver's machine. The receiver sets this field. */
  readonly isLocal?: boolean
  /** The tickets of relayed connections that must be closed. */
  readonly drained?: readonly string[]
}

export interface RelayGrant {
  /** `host:port` of the leader. */
  readonly address: string
  /** Ticket for one TERN_RELAY_CLIENT request. Empty if the request named no client. */
  readonly ticket: string
}

const bodyOf = (value: object): Buffer => Buffer.from(JSON.stringify(value))

export const RELAY_CALL: PeerCall<RelayRequest, RelayGrant> = {
  code: RequestCode.TERN_ORDER_RELAY,
  encode: (order) => ({ body: bodyOf(order) }),
  decode({ body, peer }) {
    const fields = JsonFields.ofBody(body, 'relay order')
    return {
      client: fields.optionalText('client'),
      proof: fields.text('proof', ''),
      isLocal: peer.isLocal === true || isLoopback(remoteOf(peer).ip),
      drained: fields.texts('drained'),
    }
  },
  encodeResult: bodyOf,
  decodeResult(body) {
    const fields = JsonFields.ofBody(body, 'relay grant')
    return { address: fields.text('address'), ticket: fields.text('ticket') }
  },
  unserved() {
    throw new MqError('notSupported', 'this broker does not lead a group of a catalogue')
  },
}
