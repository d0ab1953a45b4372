// `ternmq start` with the line gateway next to RocketMQ's, for clients in other processes. Flags:
// `--line-port` and all settings.

import { parseArgs } from 'node:util'
import { realHost } from '#ternmq/base/host/real/real-host.ts'
import type { Logger } from '#ternmq/base/host.ts'
import { loadConfig } from '#ternmq/server/config/load-config.ts'
import { System } from '#ternmq/server/system/system.ts'
import { lineModule } from './line-protocol.ts'

const { values } = parseArgs({
  options: {
    'line-port': { type: 'string', default: '0' },
    'namesrv-port': { type: 'string', default: '0' },
    'listen-port': { type: 'string', default: '0' },
    'store-path-root-dir': { type: 'string', default: './data' },
  },
})

const print = (fields: object, text: string): void => {
  process.stderr.write(`${text} ${JSON.stringify(fields)}\n`)
}
const log: Logger = { debug: () => undefined, info: print, warn: print, error: print }
const host = realHost(log)
const flags = {
  linePort: values['line-port'],
  namesrvPort: values['namesrv-port'],
  listenPort: values['listen-port'],
  storePathRootDir: values['store-path-root-dir'],
}
const config = await loadConfig(host, {
  flags,
  file: undefined,
  isInsecureOpen: false,
  environment: {},
  moreModules: [lineModule],
})
const parts = { hasNamesrv: true, hasBroker: true }
const system = new System({ host, config, processId: process.pid, ...parts })
await system.start()
print(
  {
    namesrv: system.namesrvEndpoint,
    broker: system.brokerEndpoint,
    line: system.listeners?.port('line').endpoint,
  },
  'ready',
)
process.once('SIGTERM', () => void system.close().then(() => process.exit()))
