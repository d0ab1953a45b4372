import { amqpManagement } from '../gateways/amqp/management/protocol.ts'
import { amqp } from '../gateways/amqp/protocol.ts'
import { grpc } from '../gateways/grpc/protocol.ts'
import { kafka } from '../gateways/kafka/protocol.ts'
import { mqtt } from '../gateways/mqtt/protocol.ts'
import { openwire } from '../gateways/openwire/protocol.ts'
import { rocketmq } from '../gateways/rocketmq/protocol.ts'
import { stomp } from '../gateways/stomp/protocol.ts'

/** The protocols of a server, in the order of its output. */
export const protocols = [rocketmq, grpc, kafka, amqp, amqpManagement, mqtt, openwire, stomp] as const
