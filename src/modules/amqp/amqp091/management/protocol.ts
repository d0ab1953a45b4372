import { integer, path } from '../../../../base/setting.ts'
import type { Protocol } from '../../../contract/protocol.ts'
import { ManagementService } from './service.ts'

const settings = {
  amqpManagementPort: integer(
    -1,
    { min: -1, max: 65_535 },
    'port for the RabbitMQ management API, usually 15672. 0: any free port. -1: none',
  ),
  amqpDefinitionsFile: path(
    '',
    "RabbitMQ's definitions.json, or a folder of such files, to import at the start",
  ),
}

/** RabbitMQ's management API over HTTP (docs/amqp/management.md). */
export const amqpManagement: Protocol<typeof settings> = {
  name: 'amqpManagement',
  title: 'AMQP API',
  clients: "RabbitMQ's tools",
  settings,
  listener: {
    what: "the listener for RabbitMQ's management API",
    portSetting: 'amqpManagementPort',
    readsTls: true,
    usual: { port: 15_672, holders: 'another TernMQ or RabbitMQ' },
    isLazy: true,
  },
  atFollower: 'proxy',
  crossesGroups: true,
  awaitsCommits: true,
  start: (context) => new ManagementService(context),
}
