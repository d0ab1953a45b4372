import { dynamic, integer } from '#ternmq/base/setting.ts'
import type { Protocol } from '#ternmq/modules/contract/protocol.ts'
import { bindingState } from './binding-state.ts'
import { LineGateway } from './line-gateway.ts'

const settings = {
  linePort: integer(-1, { min: -1, max: 65_535 }, 'port for line clients. 0: any free port. -1: none'),
  lineBodyBytesMax: dynamic(
    integer(65_536, { min: 1, max: 65_536, unit: 'bytes' }, 'largest text of a line client'),
  ),
}

/** Example of a protocol that `src/` does not know. */
export const lineProtocol: Protocol<typeof settings> = {
  name: 'line',
  title: 'Line',
  clients: 'line clients',
  settings,
  listener: { what: 'the listener for line clients', portSetting: 'linePort' },
  atFollower: 'proxy',
  features: [bindingState],
  start: (service) => ({ load: async () => (context) => new LineGateway(context, service.settings) }),
}
