import { setMaxListeners } from 'node:events'
import { reachWith } from '../../admin/reach.ts'
import { RELEASE } from '../../base/release.ts'
import { ToolServer } from '../../mcp/tool-server.ts'
import { runRemote } from '../dashboard/remote-process.ts'
import { DIALECTS } from '../dialects.ts'
import { offeredTools, offers } from '../offers.ts'
import type { McpSettings } from './mcp-settings.ts'
import { serveHttp } from './serve-http.ts'
import type { Serving } from './serving.ts'
import { serveStandardStreams } from './standard-streams.ts'

/**
 * Serves the tools until SIGTERM or `interrupt`, or until the client closes standard input.
 * @throws MqError invalidParameter, portTaken, badSetting
 */
export function serveMcp(settings: McpSettings, interrupt: AbortSignal): Promise<void> {
  const { allowsChanges, http } = settings
  return runRemote({ ...settings, via: 'mcp', interrupt }, ({ host, signal, use }) => {
    // each connection of each running `doctor` listens
    setMaxListeners(0, signal)
    const reach = reachWith(host, signal)
    const tools = new ToolServer({
      host,
      reach,
      allowsChanges,
      dialects: DIALECTS,
      offers,
      modules: offeredTools,
      version: RELEASE.version,
    })
    const serving: Serving = { host, signal, tools, use }
    return http ? serveHttp(serving, http, settings) : serveStandardStreams(serving, settings)
  })
}
