import { asQuery, asTraffic, type Declarations } from '../../../../auth/requests/declaration.ts'
import { both, ifPresent, onCluster, onTopic } from '../../../../auth/requests/rights.ts'
import type { PeerCalls } from '../../../../cluster/peer-calls.ts'
import type { HandlerFamily } from '../../../../protocol/frame/request.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { KAFKA_CALL, KAFKA_NODES } from '../../../../protocol/peer/kafka-calls.ts'
import { GRPC_CALL, GRPC_ROUTE } from '../../model/bodies/grpc-calls.ts'

export const peerRequests = {
  TERN_GET_GRPC_ROUTE: asQuery(both(onCluster('Get'), ifPresent('create', onTopic('topic', 'Create')))),
  // the sender has checked the rights of its client
  TERN_FORWARD_GRPC_CALL: asTraffic(onCluster('Update'), { hasLargeBody: true }),
  TERN_GET_KAFKA_NODES: asQuery(onCluster('Get')),
  // the sender has checked the password of its client
  TERN_FORWARD_KAFKA_CALL: asTraffic(onCluster('Update'), { atSlave: 'change', actsAs: 'user' }),
} satisfies Declarations

/** Requests between the gateways of other protocols. Brokers reach each other only at this gateway's port. */
export function peerHandlers(calls: PeerCalls): HandlerFamily {
  return {
    [RequestCode.TERN_GET_GRPC_ROUTE]: (request) => calls.respond(GRPC_ROUTE, request),
    [RequestCode.TERN_FORWARD_GRPC_CALL]: (request) => calls.respond(GRPC_CALL, request),
    [RequestCode.TERN_GET_KAFKA_NODES]: (request) => calls.respond(KAFKA_NODES, request),
    [RequestCode.TERN_FORWARD_KAFKA_CALL]: (request) => calls.respond(KAFKA_CALL, request),
  }
}
