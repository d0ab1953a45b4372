import type { Protocol } from '../../contract/protocol.ts'
import { amqpDialect } from './dialect.ts'
import { AmqpService } from './service.ts'
import { amqpSettings } from './settings.ts'

/** AMQP 0-9-1 in RabbitMQ's dialect, and AMQP 1.0. Clients cannot be redirected, so followers proxy them. */
export const amqp: Protocol<typeof amqpSettings> = {
  name: 'amqp',
  title: 'AMQP',
  clients: 'AMQP clients',
  settings: amqpSettings,
  listener: {
    what: 'the listener for AMQP clients',
    portSetting: 'amqpListenPort',
    addressSetting: 'advertisedAmqpAddress',
    usual: { port: 5672, holders: 'another TernMQ or RabbitMQ' },
    readsTls: true,
  },
  dialect: amqpDialect,
  atFollower: 'proxy',
  crossesGroups: true,
  awaitsCommits: true,
  start: (context) => new AmqpService(context),
}
