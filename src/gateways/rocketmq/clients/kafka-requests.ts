import { MqError } from '../../../base/errors.ts'
import { encodeKafkaNodes } from '../../../protocol/peer/kafka-nodes.ts'
import type { HandlerFamily } from '../../../protocol/frame/request.ts'
import { RequestCode } from '../../../protocol/frame/request-code.ts'
import type { ForwardedKafkaCall } from '../../../protocol/model/forwarded-kafka-call.ts'
import { type KafkaNodes, NO_KAFKA_NODES } from '../../../protocol/model/kafka-nodes.ts'

/** What other brokers use of the port for Kafka clients. */
interface KafkaPort {
  readonly nodes: KafkaNodes
  handleForwarded(call: ForwardedKafkaCall): Promise<Buffer>
}

/** What the brokers of one name request from each other for their Kafka clients. */
export function kafkaHandlers(port: KafkaPort | undefined): HandlerFamily {
  return {
    [RequestCode.TERN_GET_KAFKA_NODES]: () => ({ body: encodeKafkaNodes(port?.nodes ?? NO_KAFKA_NODES) }),
    [RequestCode.TERN_FORWARD_KAFKA_CALL]: async (request) => {
      if (!port)
        throw new MqError('notSupported', 'this broker has no port for Kafka clients: set kafkaListenPort')
      const [address, user] = [request.text('address'), request.optionalText('user') ?? '']
      const timeoutMs = request.integer('timeoutMs')
      return { body: await port.handleForwarded({ address, user, timeoutMs, frame: request.body }) }
    },
  }
}
