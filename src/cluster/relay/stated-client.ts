// A client's address and certificate give it permissions, so only a broker may report them on its behalf.
import { MqError } from '../../base/errors.ts'
import { JsonFields } from '../../protocol/json/json-fields.ts'
import type { RelayRequest } from '../../protocol/peer/relay-call.ts'
import { clientJson, type RelayedClient, readClient } from '../../replication/raft/links/reported-ports.ts'
import { isValidProof, proofOf } from '../../replication/stream/handshake.ts'
import type { ClusterSettings } from '../cluster-config.ts'

export function relayRequestFor(ends: RelayedClient, { haSecret }: ClusterSettings): RelayRequest {
  const client = JSON.stringify(clientJson(ends))
  return { client, proof: proofOf(haSecret, 'relay', [client]) }
}

/**
 * Reads a relayed client's identity, and checks the sending broker unless authentication has already done so.
 * @throws MqError noPermission, badBody
 */
export function readRelayedClient(
  { client = '', isLocal, proof = '' }: RelayRequest,
  settings: ClusterSettings,
): RelayedClient {
  const { aclEnable, authenticationEnabled, haSecret } = settings
  const isKnown = haSecret === '' ? isLocal : isValidProof(proof, proofOf(haSecret, 'relay', [client]))
  if (isKnown || aclEnable || authenticationEnabled)
    return readClient(JsonFields.ofBody(Buffer.from(client), 'client'))
  throw new MqError(
    'noPermission',
    'to pass clients on, broker groups need authenticationEnabled or the same haSecret',
  )
}
