import { integer } from '#ternmq/base/setting.ts'
import type { Protocol } from '#ternmq/gateways/contract/protocol.ts'
import { LineGateway } from './line-gateway.ts'

const settings = {
  linePort: integer(-1, { min: -1, max: 65_535 }, 'port for line clients. 0: any free port. -1: none'),
}

/** Example of a protocol that `src/` does not know. */
export const lineProtocol: Protocol<typeof settings> = {
  name: 'line',
  title: 'Line',
  clients: 'line clients',
  settings,
  listener: { what: 'the listener for line clients', portSetting: 'linePort' },
  atFollower: 'proxy',
  start: () => ({ load: async () => (context) => new LineGateway(context) }),
}
