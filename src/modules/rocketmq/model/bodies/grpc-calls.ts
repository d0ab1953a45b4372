import { MqError } from '../../../../base/errors.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { type PeerCall, RAW_RESULT } from '../../../../protocol/peer/peer-call.ts'
import type { ForwardedCall } from './forwarded-call.ts'
import { decodeGrpcRoute, encodeGrpcRoute, type GrpcRoute } from './grpc-route.ts'

export interface RouteQuery {
  readonly topic: string
  /** Whether the queried broker creates the topic if it does not exist. */
  readonly creates: boolean
}

/** Broker-to-broker request for one broker's entry in a topic's gRPC route. */
export const GRPC_ROUTE: PeerCall<RouteQuery, GrpcRoute> = {
  code: RequestCode.TERN_GET_GRPC_ROUTE,
  encode: ({ creates, topic }) => ({ extFields: { topic, ...(creates && { create: 'true' }) } }),
  decode: (request) => ({ topic: request.text('topic'), creates: request.boolean('create') }),
  encodeResult: encodeGrpcRoute,
  decodeResult: decodeGrpcRoute,
  unserved: throwGrpcOff,
}

/** Broker-to-broker request that forwards a client's call to the broker with its queue. The result is protobuf. */
export const GRPC_CALL: PeerCall<ForwardedCall, Buffer> = {
  code: RequestCode.TERN_FORWARD_GRPC_CALL,
  encode: ({ address, body, method, queueId }) => ({
    extFields: { method, address, queueId: String(queueId) },
    body,
  }),
  decode: (request) => ({
    method: request.text('method'),
    address: request.text('address'),
    queueId: request.integer('queueId'),
    body: request.body,
  }),
  ...RAW_RESULT,
  unserved: throwGrpcOff,
}

function throwGrpcOff(): never {
  throw new MqError('notSupported', 'gRPC is off at this broker')
}
