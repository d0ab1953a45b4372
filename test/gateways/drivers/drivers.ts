import { amqp } from './amqp.ts'
import { amqp10 } from './amqp10.ts'
import type { Driver } from './driver.ts'
import { grpc } from './grpc.ts'
import { kafka } from './kafka.ts'
import { line } from './line.ts'
import { mqtt } from './mqtt.ts'
import { openwire } from './openwire.ts'
import { rocketmq } from './rocketmq.ts'
import { stomp } from './stomp.ts'

/** A new protocol adds its driver here. */
export const drivers: readonly Driver[] = [rocketmq, grpc, kafka, amqp, amqp10, mqtt, openwire, stomp, line]
