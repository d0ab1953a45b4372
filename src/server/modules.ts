import { amqpModule } from '../modules/amqp/module.ts'
import { bridgeModule } from '../modules/bridge/module.ts'
import { kafkaModule } from '../modules/kafka/module.ts'
import { mqttModule } from '../modules/mqtt/module.ts'
import { rocketmqModule } from '../modules/rocketmq/module.ts'

/** The built-in protocol modules. Each broker creates their features in this order. */
export const modules = [amqpModule, mqttModule, bridgeModule, rocketmqModule, kafkaModule] as const
