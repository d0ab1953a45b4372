import { setMaxListeners } from 'node:events'
import { realHost } from '../../base/host/real/real-host.ts'
import type { Endpoint, Logger } from '../../base/host.ts'
import { addressesOf } from '../../base/written/address.ts'
import { terminalMessage } from '../../base/written/terminal-text.ts'
import { clientTlsOf } from '../../client/connect.ts'
import { ToolServer } from '../../mcp/tool-server.ts'
import { CallerClients } from '../dashboard/caller-clients.ts'
import type { ClusterAccess } from '../dashboard/worker-messages.ts'
import { packageVersion } from '../version.ts'
import type { McpSettings } from './mcp-settings.ts'
import { serveHttp } from './serve-http.ts'
import type { Serving } from './serving.ts'
import { serveStandardStreams } from './standard-streams.ts'

/** Time for a port to accept a connection. */
const REACH_MS = 3000

function ignore(): void {}

function print(fields: object, text: string): void {
  const details = Object.keys(fields).length === 0 ? '' : ` ${JSON.stringify(fields)}`
  process.stderr.write(`ternmq: ${terminalMessage(text + details)}\n`)
}

/** Standard output belongs to the protocol. */
const log: Logger = { debug: ignore, info: ignore, warn: print, error: print }

/**
 * Serves the tools until SIGTERM or `interrupt`, or until the client closes standard input.
 * @throws MqError invalidParameter, portTaken, badSetting
 */
export async function serveMcp(settings: McpSettings, interrupt: AbortSignal): Promise<void> {
  const { allowsChanges, http, namesrv, security } = settings
  const host = realHost(log)
  const ending = new AbortController()
  process.once('SIGTERM', () => ending.abort())
  const signal = AbortSignal.any([interrupt, ending.signal])
  // each connection of each running `doctor` listens
  setMaxListeners(0, signal)
  const reach = async (to: Endpoint): Promise<void> => (await host.net.connect(to, REACH_MS, signal)).end()
  // the result of a call has its errors, so the log of the clients is off
  const clients = new CallerClients(realHost({ ...log, warn: ignore, error: ignore }))
  const access: ClusterAccess = {
    namesrv: addressesOf(namesrv),
    security: { client: security.tls ? clientTlsOf(security.tls) : undefined },
    origin: { via: 'mcp' },
  }
  const serving: Serving = {
    host,
    signal,
    tools: new ToolServer({ host, reach, allowsChanges, version: packageVersion() }),
    use: (caller, isOwn, work) => clients.use({ caller, access, isOwn }, work),
  }
  try {
    await (http ? serveHttp(serving, http, settings) : serveStandardStreams(serving, settings))
  } finally {
    ending.abort()
    clients.close()
  }
}
