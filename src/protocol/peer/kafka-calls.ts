import { MqError } from '../../base/errors.ts'
import { RequestCode } from '../frame/request-code.ts'
import type { ForwardedKafkaCall } from '../model/forwarded-kafka-call.ts'
import { type KafkaNodes, NO_KAFKA_NODES } from '../model/kafka-nodes.ts'
import { decodeKafkaNodes, encodeKafkaNodes } from './kafka-nodes.ts'
import { type PeerCall, RAW_RESULT } from './peer-call.ts'

/** Asks a master or slave for the brokers that it lists for Kafka clients. Sends the caller's last leader epoch. */
export const KAFKA_NODES: PeerCall<number, KafkaNodes> = {
  code: RequestCode.TERN_GET_KAFKA_NODES,
  encode: (epoch) => ({ extFields: { epoch: String(epoch) } }),
  decode: (request) => Number(request.optionalText('epoch') ?? -1),
  encodeResult: encodeKafkaNodes,
  decodeResult: decodeKafkaNodes,
  unserved: () => NO_KAFKA_NODES,
}

/** Throws the error for a forwarded Kafka request at a broker that is not the leader. */
export function refuseAsFollower(): never {
  throw new MqError('notMaster', 'this broker does not lead the Kafka clients of its name at present')
}

/** Passes a client's request to the leader. The result is in Kafka's format. */
export const KAFKA_CALL: PeerCall<ForwardedKafkaCall, Buffer> = {
  code: RequestCode.TERN_FORWARD_KAFKA_CALL,
  encode: ({ address, frame, isDirect, timeoutMs, user }) => ({
    extFields: { address, user, timeoutMs: String(timeoutMs), ...(isDirect && { isDirect: 'true' }) },
    body: frame,
  }),
  decode: (request) => ({
    address: request.text('address'),
    user: request.optionalText('user') ?? '',
    ...(request.optionalText('isDirect') === 'true' && { isDirect: true }),
    timeoutMs: request.integer('timeoutMs'),
    frame: request.body,
  }),
  ...RAW_RESULT,
  unserved: () => {
    throw new MqError('notSupported', 'this broker has no port for Kafka clients: set kafkaListenPort')
  },
}
