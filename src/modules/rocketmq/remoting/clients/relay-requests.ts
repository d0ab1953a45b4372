import { asQuery, type RequestDeclarations } from '../../../../auth/requests/declaration.ts'
import { onCluster } from '../../../../auth/requests/rights.ts'
import { MqError } from '../../../../base/errors.ts'
import type { Cluster } from '../../../../cluster/cluster.ts'
import type { HandlersByCode } from '../../../../protocol/frame/request.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { RELAY_CALL } from '../../../../protocol/peer/relay-call.ts'
import type { Management } from '../../../contract/management.ts'

export const relayRequests = {
  // This needs a super user, because the sender vouches for its client's address and certificate.
  TERN_ORDER_RELAY: asQuery(onCluster('Update'), { needsSuper: true }),
  TERN_RELAY_CLIENT: asQuery(onCluster('Update'), { needsSuper: true, atMember: 'own' }),
} satisfies RequestDeclarations

/** Handles the requests with which another broker group proxies a client of any protocol to this one. */
export function relayHandlers(cluster: Cluster, management: Management): HandlersByCode {
  return {
    [RequestCode.TERN_ORDER_RELAY]: (request) => cluster.calls.respond(RELAY_CALL, request),
    [RequestCode.TERN_RELAY_CLIENT]: (request) => {
      const ticket = request.text('ticket')
      const connection = request.isOneway && request.peer.release?.()
      if (!connection) throw new MqError('invalidParameter', 'TERN_RELAY_CLIENT must be one-way')
      const redeemed = cluster.relay?.redeem(ticket, connection)
      if (redeemed) management.acceptRelayed(...redeemed)
      else connection.destroy()
      return {}
    },
  }
}
