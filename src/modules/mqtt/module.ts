import { amqpModule } from '../amqp/module.ts'
import type { Module } from '../contract/module.ts'
import { mqttMonitor } from './admin/monitor.ts'
import { mqttRequests } from './admin/requests/session-requests.ts'
import { mqttState } from './gateway/format/mqtt-state.ts'
import { mqtt } from './gateway/protocol.ts'
import { mqttModel } from './model/mqtt-model.ts'

/** The module that serves MQTT clients, with their sessions and retained messages. */
export const mqttModule = {
  name: 'mqtt',
  uses: [amqpModule],
  protocols: [mqtt],
  features: [mqttModel, mqttState, mqttMonitor],
  requests: mqttRequests,
  nouns: {
    session: 'list, disconnect and delete the sessions of MQTT clients',
    retained: 'show and delete retained MQTT messages',
    mqtt: 'count, tail and send MQTT messages',
    device: 'manage the users and permissions of MQTT devices',
  },
} as const satisfies Module
