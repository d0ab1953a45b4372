import type { IncomingMessage, ServerResponse } from 'node:http'
import { toNodeHandler } from '@modelcontextprotocol/node'
import { createMcpHandler } from '@modelcontextprotocol/server'
import { reasonText } from '../../admin/cli/error-text.ts'
import { messageOf } from '../../base/errors.ts'
import { SECURITY_HEADERS } from '../../dashboard/page-files.ts'
import { type AdmittedRequest, HttpGate, MCP_PATH } from '../../mcp/http-gate.ts'
import type { Caller } from '../../mcp/tool-server.ts'
import { ANONYMOUS_USER } from '../dashboard/caller-clients.ts'
import { httpConfigOf } from '../dashboard/http-config.ts'
import { exchangeOf } from '../dashboard/node-exchange.ts'
import { serveUntilStopped } from '../dashboard/remote-port.ts'
import type { HttpFlags } from '../dashboard/remote-settings.ts'
import { socketKeyOf } from '../http/http-port.ts'
import type { McpContext } from './mcp-context.ts'
import type { McpSettings } from './mcp-settings.ts'

/**
 * Serves MCP over Streamable HTTP until shutdown. There are no sessions: each request carries its credentials.
 * @throws MqError invalidParameter, portTaken, badSetting
 */
export async function serveHttp(serving: McpContext, flags: HttpFlags, settings: McpSettings): Promise<void> {
  const { host, use } = serving
  const http = httpConfigOf(flags, host.log)
  const gate = new HttpGate({
    host,
    rules: http.rules,
    isInsecureOpen: flags.insecureOpen === true,
    use: (caller, work) => use(caller ?? ANONYMOUS_USER, false, work),
  })
  const busy = new Set<string>()
  const respond = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    const exchange = exchangeOf(request, response)
    const admitted = await gate.admit(exchange)
    if (!admitted) return
    const [place, closing] = [socketKeyOf(request.socket), new AbortController()]
    void exchange.closed.then(() => closing.abort())
    busy.add(place)
    try {
      await handleMcpRequest(serving, { ...admitted, request, response, signal: closing.signal })
    } catch (error) {
      host.log.error({ error: messageOf(error) }, 'a request has failed')
      exchange.destroy()
    }
    busy.delete(place)
  }
  if (settings.security.accessKey)
    host.log.warn({}, 'TERNMQ_ACCESS_KEY is not used with --port: each caller sends its own user')
  await serveUntilStopped(serving, http, {
    what: 'MCP',
    respond,
    isBusy: (socket) => busy.has(socketKeyOf(socket)),
    lineOf: (url) =>
      `MCP for ${settings.namesrv}, ${settings.allowsChanges ? 'with changes' : 'read-only'}: ${url}${MCP_PATH}`,
  })
}

interface McpHttpRequest extends AdmittedRequest {
  readonly request: IncomingMessage
  readonly response: ServerResponse
  /** Aborted when the connection has closed. */
  readonly signal: AbortSignal
}

/** Passes an admitted HTTP request to the MCP SDK. */
async function handleMcpRequest(
  { tools, use }: McpContext,
  { caller, message, request, response, signal }: McpHttpRequest,
): Promise<void> {
  const asCaller: Caller = {
    user: caller.credentials?.accessKey,
    signal,
    use: ({ isChange }, work) => use(caller, isChange, work),
    errorText: reasonText,
  }
  for (const [name, value] of Object.entries(SECURITY_HEADERS)) response.setHeader(name, value)
  const head = Object.assign(request, { method: 'POST', url: MCP_PATH })
  await toNodeHandler(createMcpHandler(() => tools.serverFor(asCaller)))(head, response, message)
}
