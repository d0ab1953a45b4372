import { dynamic, integer } from '#ternmq/base/setting.ts'
import type { Module } from '#ternmq/modules/contract/module.ts'
import type { Protocol } from '#ternmq/modules/contract/protocol.ts'
import { rocketmqModule } from '#ternmq/modules/rocketmq/module.ts'
import { bindingState } from './binding-state.ts'
import { lineMonitor, lineRequests } from './line-admin.ts'
import { LineGateway } from './line-gateway.ts'

const settings = {
  linePort: integer(-1, { min: -1, max: 65_535 }, 'port for line clients. 0: any free port. -1: none'),
  lineBodyBytesMax: dynamic(
    integer(65_536, { min: 1, max: 65_536, unit: 'bytes' }, 'largest text of a line client'),
  ),
}

export const lineProtocol: Protocol<typeof settings> = {
  name: 'line',
  title: 'Line',
  clients: 'line clients',
  settings,
  listener: { what: 'the listener for line clients', portSetting: 'linePort' },
  atFollower: 'proxy',
  start: (service) => ({ load: async () => (context) => new LineGateway(context, service.settings) }),
}

/** Example of a module that `src/` does not know. line-admin.ts has its parts for operators. */
export const lineModule: Module = {
  name: 'line',
  uses: [rocketmqModule],
  protocols: [lineProtocol],
  features: [bindingState, lineMonitor],
  requests: lineRequests,
  nouns: { line: 'show the bindings of line clients' },
}
