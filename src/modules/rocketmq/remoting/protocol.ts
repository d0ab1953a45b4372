import { advertisedAddressSetting, integer } from '../../../base/setting.ts'
import type { Protocol } from '../../contract/protocol.ts'
import { rocketmqDialect } from './dialect.ts'
import { RocketmqService } from './service.ts'

const settings = {
  advertisedAddress: advertisedAddressSetting(
    'host:port that clients get for this broker, if a container or NAT maps its port. Empty: brokerIP1 and listenPort',
    'localhost:20911',
  ),
  listenPort: integer(10_911, { min: 0, max: 65_535 }, 'port of the broker. 0: any free port'),
}

/** RocketMQ's remoting protocol. Every broker has it. */
export const rocketmq: Protocol<typeof settings> = {
  name: 'rocketmq',
  title: 'RocketMQ',
  clients: '4.x clients',
  settings,
  listener: {
    what: 'the broker',
    portSetting: 'listenPort',
    addressSetting: 'advertisedAddress',
    aliases: [{ what: "the broker's VIP listener", distance: -2 }],
  },
  dialect: rocketmqDialect,
  atFollower: 'relay',
  start: (context) => new RocketmqService(context),
}
