import { realHost } from '../../base/host/real/real-host.ts'
import type { Endpoint, Logger } from '../../base/host.ts'
import { terminalMessage } from '../../base/written/terminal-text.ts'
import { ToolServer } from '../../mcp/tool-server.ts'
import { packageVersion } from '../version.ts'
import type { McpSettings } from './mcp-settings.ts'
import { serveStandardStreams } from './standard-streams.ts'

/** Time for a port to accept a connection. */
const REACH_MS = 3000

function print(fields: object, text: string): void {
  process.stderr.write(`ternmq: ${terminalMessage(`${text} ${JSON.stringify(fields)}`)}\n`)
}

/** Standard output belongs to the protocol. */
const log: Logger = { debug: () => undefined, info: () => undefined, warn: print, error: print }

/** Serves the tools until the client has closed standard input, until SIGTERM, or until `interrupt`. */
export async function serveMcp(settings: McpSettings, interrupt: AbortSignal): Promise<void> {
  const host = realHost(log)
  const terminated = new AbortController()
  process.once('SIGTERM', () => terminated.abort())
  const signal = AbortSignal.any([interrupt, terminated.signal])
  const reach = async (to: Endpoint): Promise<void> => (await host.net.connect(to, REACH_MS, signal)).end()
  const tools = new ToolServer({
    host,
    reach,
    version: packageVersion(),
    allowsChanges: settings.allowsChanges,
  })
  await serveStandardStreams(tools, settings, { log, signal })
}
