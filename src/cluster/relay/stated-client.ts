// The address and the certificate of a client give it rights, so only a broker may state them.
import { MqError } from '../../base/errors.ts'
import { JsonFields } from '../../protocol/json/json-fields.ts'
import type { RelayOrder } from '../../protocol/peer/relay-call.ts'
import { type ClientEnds, clientJson, readClient } from '../../replication/raft/links/reported-ports.ts'
import { isProof, proofOf } from '../../replication/stream/handshake.ts'
import type { ClusterSettings } from '../cluster-config.ts'

export function orderFor(ends: ClientEnds, { haSecret }: ClusterSettings): RelayOrder {
  const client = JSON.stringify(clientJson(ends))
  return { client, proof: proofOf(haSecret, 'relay', [client]) }
}

/** With authentication, the guard has checked the signature of the order. @throws MqError noPermission, badBody */
export function clientIn(
  { client = '', isLocal, proof = '' }: RelayOrder,
  settings: ClusterSettings,
): ClientEnds {
  const { aclEnable, authenticationEnabled, haSecret } = settings
  const isKnown = haSecret === '' ? isLocal : isProof(proof, proofOf(haSecret, 'relay', [client]))
  if (isKnown || aclEnable || authenticationEnabled)
    return readClient(JsonFields.ofBody(Buffer.from(client), 'client'))
  throw new MqError(
    'noPermission',
    'to pass clients on, broker groups need authenticationEnabled or the same haSecret',
  )
}
