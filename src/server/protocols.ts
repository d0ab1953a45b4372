import { amqpManagement } from '../modules/amqp/amqp091/management/protocol.ts'
import { amqp } from '../modules/amqp/amqp091/protocol.ts'
import { grpc } from '../modules/rocketmq/grpc/protocol.ts'
import { kafka } from '../modules/kafka/gateway/protocol.ts'
import { mqtt } from '../modules/mqtt/gateway/protocol.ts'
import { openwire } from '../modules/amqp/openwire/protocol.ts'
import { rocketmq } from '../modules/rocketmq/remoting/protocol.ts'
import { stomp } from '../modules/amqp/stomp/protocol.ts'

/** The protocols of a server, in the order of its output. */
export const protocols = [rocketmq, grpc, kafka, amqp, amqpManagement, mqtt, openwire, stomp] as const
