import type { PeerCalls } from '../../../cluster/peer-calls.ts'
import type { HandlerFamily } from '../../../protocol/frame/request.ts'
import { RequestCode } from '../../../protocol/frame/request-code.ts'
import { GRPC_CALL, GRPC_ROUTE } from '../../../protocol/peer/grpc-calls.ts'
import { KAFKA_CALL, KAFKA_NODES } from '../../../protocol/peer/kafka-calls.ts'

/** Requests between the gateways of other protocols. Brokers reach each other only at this gateway's port. */
export function peerHandlers(calls: PeerCalls): HandlerFamily {
  return {
    [RequestCode.TERN_GET_GRPC_ROUTE]: (request) => calls.respond(GRPC_ROUTE, request),
    [RequestCode.TERN_FORWARD_GRPC_CALL]: (request) => calls.respond(GRPC_CALL, request),
    [RequestCode.TERN_GET_KAFKA_NODES]: (request) => calls.respond(KAFKA_NODES, request),
    [RequestCode.TERN_FORWARD_KAFKA_CALL]: (request) => calls.respond(KAFKA_CALL, request),
  }
}
