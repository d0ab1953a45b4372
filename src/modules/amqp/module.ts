import type { Module } from '../contract/module.ts'
import { amqpMonitor } from './admin/monitor.ts'
import { amqpRequests } from './admin/requests/vhost-requests.ts'
import { amqpManagement } from './amqp091/management/protocol.ts'
import { importedDigest } from './amqp091/management/state/imported-digest.ts'
import { amqp } from './amqp091/protocol.ts'
import { amqpFormats } from './formats.ts'
import { amqpModel } from './model/amqp-model.ts'
import { openwire } from './openwire/protocol.ts'
import { stomp } from './stomp/protocol.ts'

/** The module for RabbitMQ and ActiveMQ clients: AMQP 0-9-1, AMQP 1.0, OpenWire and STOMP. */
export const amqpModule = {
  name: 'amqp',
  protocols: [amqp, amqpManagement, openwire, stomp],
  features: [amqpModel, amqpFormats, importedDigest, amqpMonitor],
  requests: amqpRequests,
  nouns: {
    queue: 'list, browse, create, purge and delete AMQP queues',
    exchange: 'list, create and delete AMQP exchanges, and send to them',
    binding: 'list, create and delete the bindings of exchanges',
    vhost: 'list, create and delete virtual hosts',
    definitions: "import and export RabbitMQ's definitions",
  },
} as const satisfies Module
