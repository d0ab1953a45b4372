import { setMaxListeners } from 'node:events'
import { reachWith } from '../../admin/reach.ts'
import { RELEASE } from '../../base/release.ts'
import { ToolServer } from '../../mcp/tool-server.ts'
import { runRemote } from '../dashboard/remote-process.ts'
import { DIALECTS } from '../dialects.ts'
import { apiVerbs, loadModuleTools } from '../offers.ts'
import type { McpContext } from './mcp-context.ts'
import type { McpSettings } from './mcp-settings.ts'
import { serveHttp } from './serve-http.ts'
import { serveStandardStreams } from './standard-streams.ts'

/**
 * Serves the MCP tools until SIGTERM or `interrupt`, or until the client closes standard input.
 * @throws MqError invalidParameter, portTaken, badSetting
 */
export function serveMcp(settings: McpSettings, interrupt: AbortSignal): Promise<void> {
  const { allowsChanges, http } = settings
  return runRemote({ ...settings, via: 'mcp', interrupt }, ({ host, signal, use }) => {
    // Every connection of a running `doctor` command adds an abort listener, so the listener limit is lifted.
    setMaxListeners(0, signal)
    const reach = reachWith(host, signal)
    const tools = new ToolServer({
      host,
      reach,
      allowsChanges,
      dialects: DIALECTS,
      offers: apiVerbs,
      modules: loadModuleTools,
      version: RELEASE.version,
    })
    const serving: McpContext = { host, signal, tools, use }
    return http ? serveHttp(serving, http, settings) : serveStandardStreams(serving, settings)
  })
}
