import type { Protocol } from '../../contract/protocol.ts'
import { dialectOf, type JmsPort, serviceOf } from '../jms/jms-port.ts'
import { stompSettings } from './settings.ts'

const port: JmsPort = {
  name: 'stomp',
  title: 'STOMP',
  addressSetting: 'advertisedStompAddress',
  probePrefix: Buffer.from('CONNECT\ncontent-length:127\n\nprobe'),
}

/** STOMP 1.0 to 1.2, in the dialects of ActiveMQ and RabbitMQ. */
export const stomp: Protocol<typeof stompSettings> = {
  name: port.name,
  title: port.title,
  clients: 'STOMP clients',
  settings: stompSettings,
  listener: {
    what: 'the listener for STOMP clients',
    portSetting: 'stompListenPort',
    addressSetting: port.addressSetting,
    usual: { port: 61_613, holders: 'another TernMQ, ActiveMQ or RabbitMQ' },
    readsTls: true,
    isLazy: true,
    // Later brokers get lower STOMP ports, because OpenWire's usual port is only three above STOMP's.
    countsDown: true,
  },
  dialect: dialectOf(port),
  atFollower: 'proxy',
  crossesGroups: true,
  awaitsCommits: true,
  start: (service) =>
    serviceOf(port, service, async () => {
      const { StompGateway } = await import('./gateway-code.ts')
      return (context) => new StompGateway(context, service.management.hostAccounts, service.settings)
    }),
}
