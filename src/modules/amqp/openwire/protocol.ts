import { advertisedAddressSetting, integer } from '../../../base/setting.ts'
import type { Protocol } from '../../contract/protocol.ts'
import { dialectOf, type JmsPort, serviceOf } from '../jms/jms-port.ts'
import { jmsSettings } from '../jms/model/settings.ts'

const settings = {
  advertisedOpenwireAddress: advertisedAddressSetting(
    'host:port that the tools show for OpenWire clients. Empty: the host that other clients get, and openwireListenPort',
    'localhost:21616',
  ),
  openwireListenPort: integer(
    -1,
    { min: -1, max: 65_535 },
    'port for OpenWire clients, usually 61616. 0: any free port. -1: none',
  ),
  ...jmsSettings,
}

const PORT: JmsPort = {
  name: 'openwire',
  title: 'OpenWire',
  addressSetting: 'advertisedOpenwireAddress',
  probePrefix: Buffer.from('\0\0\x01\0\x01TernMQ'),
}

/** The protocol of ActiveMQ Classic. */
export const openwire: Protocol<typeof settings> = {
  name: PORT.name,
  title: PORT.title,
  clients: 'OpenWire clients',
  settings,
  listener: {
    what: 'the listener for OpenWire clients',
    portSetting: 'openwireListenPort',
    addressSetting: PORT.addressSetting,
    usual: { port: 61_616, holders: 'another TernMQ or ActiveMQ' },
    readsTls: true,
    isLazy: true,
  },
  dialect: dialectOf(PORT),
  atFollower: 'proxy',
  crossesGroups: true,
  awaitsCommits: true,
  start: (service) =>
    serviceOf(PORT, service, async () => {
      const { openWireGateway } = await import('./gateway-code.ts')
      return (context) =>
        openWireGateway(context, { accounts: service.management.hostAccounts, settings: service.settings })
    }),
}
