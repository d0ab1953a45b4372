import { once } from 'node:events'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { toNodeHandler } from '@modelcontextprotocol/node'
import { createMcpHandler } from '@modelcontextprotocol/server'
import { reasonText } from '../../admin/cli/error-text.ts'
import { messageOf } from '../../base/errors.ts'
import { TlsHandshakes } from '../../base/host/real/tls-handshakes.ts'
import { SparseLog } from '../../base/sparse-log.ts'
import { GUARD_HEADERS } from '../../dashboard/page-files.ts'
import { type Admitted, HttpGate, MCP_PATH } from '../../mcp/http-gate.ts'
import type { Caller } from '../../mcp/tool-server.ts'
import { endpointText } from '../config/addresses.ts'
import { exchangeOf } from '../dashboard/node-exchange.ts'
import { openHttpPort, placeOf } from '../http/http-port.ts'
import { TlsFiles } from '../security/tls-files.ts'
import { httpConfigOf } from './http-config.ts'
import type { HttpFlags, McpSettings } from './mcp-settings.ts'
import type { Serving } from './serving.ts'

const CONNECTIONS_MAX = 256

/** For questions of this process to the cluster. It never has the user of the environment. */
const UNSIGNED = { owner: '', credentials: undefined }

/**
 * Serves Streamable HTTP until the signal. Each request stands alone, and has the user of its own header.
 * @throws MqError invalidParameter, portTaken, badSetting
 */
export async function serveHttp(serving: Serving, flags: HttpFlags, settings: McpSettings): Promise<void> {
  const { host, signal, use } = serving
  const { config, port, rules } = httpConfigOf(flags, host.log)
  const files = new TlsFiles(config, host)
  const serverTls = files.security?.server
  const gate = new HttpGate({
    host,
    rules,
    isInsecureOpen: flags.insecureOpen === true,
    use: (caller, work) => use(caller ?? UNSIGNED, false, work),
  })
  const busy = new Set<string>()
  const respond = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    const exchange = exchangeOf(request, response)
    const admitted = await gate.admit(exchange)
    if (!admitted) return
    const [place, closing] = [placeOf(request.socket), new AbortController()]
    void exchange.closed.then(() => closing.abort())
    busy.add(place)
    try {
      await handle(serving, { ...admitted, request, response, signal: closing.signal })
    } catch (error) {
      host.log.error({ error: messageOf(error) }, 'a request has failed')
      exchange.destroy()
    }
    busy.delete(place)
  }
  const { server, endpoint } = await openHttpPort((request, response) => void respond(request, response), {
    use: { what: 'MCP', setting: 'port' },
    at: { host: config.bindAddress, port },
    connectionsMax: CONNECTIONS_MAX,
    isBusy: (socket) => busy.has(placeOf(socket)),
    tls: serverTls && new TlsHandshakes(serverTls, new SparseLog(host.log, host.clock)),
  })
  files.watch()
  if (settings.security.accessKey)
    host.log.warn({}, 'TERNMQ_ACCESS_KEY is not used with --port: each caller sends its own user')
  const url = `${serverTls ? 'https' : 'http'}://${endpointText(endpoint)}${MCP_PATH}`
  process.stdout.write(
    `MCP for ${settings.namesrv}, ${settings.allowsChanges ? 'with changes' : 'read-only'}: ${url}\n`,
  )
  if (!signal.aborted) await once(signal, 'abort')
  files.stop()
  server.close()
  server.closeAllConnections()
}

interface Handled extends Admitted {
  readonly request: IncomingMessage
  readonly response: ServerResponse
  /** Aborted when the connection has closed. */
  readonly signal: AbortSignal
}

/** Passes a request to the SDK. */
async function handle(
  { tools, use }: Serving,
  { caller, message, request, response, signal }: Handled,
): Promise<void> {
  const asCaller: Caller = {
    user: caller.credentials?.accessKey,
    signal,
    use: ({ isChange }, work) => use(caller, isChange, work),
    errorText: reasonText,
  }
  for (const [name, value] of Object.entries(GUARD_HEADERS)) response.setHeader(name, value)
  const head = Object.assign(request, { method: 'POST', url: MCP_PATH })
  await toNodeHandler(createMcpHandler(() => tools.serverFor(asCaller)))(head, response, message)
}
