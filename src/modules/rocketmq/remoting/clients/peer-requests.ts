import { asQuery, asTraffic, type RequestDeclarations } from '../../../../auth/requests/declaration.ts'
import { both, ifPresent, onCluster, onTopic } from '../../../../auth/requests/rights.ts'
import type { PeerCalls } from '../../../../cluster/peer-calls.ts'
import type { HandlersByCode } from '../../../../protocol/frame/request.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { KAFKA_CALL, KAFKA_NODES } from '../../../../protocol/peer/kafka-calls.ts'
import { GRPC_CALL, GRPC_ROUTE } from '../../model/bodies/grpc-calls.ts'

export const peerRequests = {
  TERN_GET_GRPC_ROUTE: asQuery(both(onCluster('Get'), ifPresent('create', onTopic('topic', 'Create')))),
  // The forwarding broker has already checked its client's permissions.
  TERN_FORWARD_GRPC_CALL: asTraffic(onCluster('Update'), { hasLargeBody: true }),
  TERN_GET_KAFKA_NODES: asQuery(onCluster('Get')),
  // The forwarding broker has already checked its client's password.
  TERN_FORWARD_KAFKA_CALL: asTraffic(onCluster('Update'), { atSlave: 'change', actsAs: 'user' }),
} satisfies RequestDeclarations

/** Handles broker-to-broker requests of the gRPC and Kafka gateways. Brokers reach each other only at this port. */
export function peerHandlers(calls: PeerCalls): HandlersByCode {
  return {
    [RequestCode.TERN_GET_GRPC_ROUTE]: (request) => calls.respond(GRPC_ROUTE, request),
    [RequestCode.TERN_FORWARD_GRPC_CALL]: (request) => calls.respond(GRPC_CALL, request),
    [RequestCode.TERN_GET_KAFKA_NODES]: (request) => calls.respond(KAFKA_NODES, request),
    [RequestCode.TERN_FORWARD_KAFKA_CALL]: (request) => calls.respond(KAFKA_CALL, request),
  }
}
