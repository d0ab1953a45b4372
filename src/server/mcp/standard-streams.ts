import { serveStdio } from '@modelcontextprotocol/server/stdio'
import { errorText } from '../../admin/cli/error-text.ts'
import type { Caller } from '../../mcp/tool-server.ts'
import type { McpSettings } from './mcp-settings.ts'
import type { Serving } from './serving.ts'

/** Serves the program that has started this process, until it closes standard input. */
export async function serveStandardStreams(serving: Serving, settings: McpSettings): Promise<void> {
  const { host, signal, tools } = serving
  if (process.stdin.isTTY)
    process.stderr.write(
      'Waiting for an MCP client on standard input. Let your agent start this command, or add --port. Ctrl+C stops it.\n',
    )
  const caller = ownUser(serving, settings)
  const server = serveStdio(() => tools.serverFor(caller), {
    // the SDK describes an invalid message on many lines
    onerror: ({ message }) =>
      host.log.warn(
        {},
        `could not handle a message: ${message.includes('\n') ? 'it is not JSON-RPC' : message}`,
      ),
  })
  await new Promise((resolve) => {
    // the SDK pauses the input when it stops reading, as after a message that is too large
    for (const event of ['end', 'close', 'pause']) process.stdin.once(event, resolve)
    signal.addEventListener('abort', resolve)
  })
  await server.close()
  process.stdin.destroy()
}

/** The user of the environment, as for other commands. Only a call connects, so the cluster may start later. */
function ownUser({ signal, use }: Serving, { namesrv, security }: McpSettings): Caller {
  const { accessKey, secretKey, tls } = security
  const credentials = accessKey && secretKey ? { accessKey, secretKey } : undefined
  return {
    user: accessKey,
    signal,
    use: ({ isChange }, work) => use({ owner: '', credentials }, isChange, work),
    errorText: (error, failed) => errorText(error, { ...failed, namesrv, hasTls: Boolean(tls) }),
  }
}
