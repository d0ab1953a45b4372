import { amqpModule } from '../amqp/module.ts'
import type { Module } from '../contract/module.ts'
import { mqttModule } from '../mqtt/module.ts'
import { bridgeCluster } from './cluster/bridge-groups.ts'
import { bridgeModel } from './model/topic-bridge.ts'

/** The module that passes messages between log topics, virtual hosts and MQTT sessions. It has no port. */
export const bridgeModule = {
  name: 'bridge',
  uses: [amqpModule, mqttModule],
  protocols: [],
  features: [bridgeModel, bridgeCluster],
} as const satisfies Module
