import { MqError } from '../../base/errors.ts'
import { remoteOf } from '../../base/peer.ts'
import { isLoopback } from '../../base/written/address.ts'
import { RequestCode } from '../frame/request-code.ts'
import { JsonFields } from '../json/json-fields.ts'
import type { PeerCall } from './peer-call.ts'

/** Without fields, it only asks who leads. */
export interface RelayOrder {
  /** A client for which the caller needs a ticket, as JSON. */
  readonly client?: string | undefined
  /** Shows that the sender of `client` knows haSecret. */
  readonly proof?: string
  /** Set by the receiver: whether the sender is on its machine. */
  readonly isLocal?: boolean
  /** The tickets of connections that must end. */
  readonly drained?: readonly string[]
}

export interface RelayGrant {
  /** `host:port` of the leader. */
  readonly address: string
  /** Valid for one TERN_RELAY_CLIENT. Empty without a client. */
  readonly ticket: string
}

const bodyOf = (value: object): Buffer => Buffer.from(JSON.stringify(value))

export const RELAY_CALL: PeerCall<RelayOrder, RelayGrant> = {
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
