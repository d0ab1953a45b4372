import { serveStdio } from '@modelcontextprotocol/server/stdio'
import { errorText } from '../../admin/cli/error-text.ts'
import type { Caller } from '../../mcp/tool-server.ts'
import { credentialsOfToken } from '../../protocol/frame/signature.ts'
import type { McpContext } from './mcp-context.ts'
import type { McpSettings } from './mcp-settings.ts'

/** Serves MCP over stdio to the parent process, until it closes standard input. */
export async function serveStandardStreams(serving: McpContext, settings: McpSettings): Promise<void> {
  const { host, signal, tools } = serving
  if (process.stdin.isTTY)
    process.stderr.write(
      'Waiting for an MCP client on standard input. Let your agent start this command, or add --port. Ctrl+C stops it.\n',
    )
  const caller = environmentCaller(serving, settings)
  const server = serveStdio(() => tools.serverFor(caller), {
    // The SDK's error for an invalid message has many lines, so it is shortened.
    onerror: ({ message }) =>
      host.log.warn(
        {},
        `could not handle a message: ${message.includes('\n') ? 'it is not JSON-RPC' : message}`,
      ),
  })
  await new Promise((resolve) => {
    // Treat a pause as the end of input: the SDK pauses it when it gives up, as after an oversized message.
    for (const event of ['end', 'close', 'pause']) process.stdin.once(event, resolve)
    signal.addEventListener('abort', resolve)
  })
  await server.close()
  process.stdin.destroy()
}

/** Returns the MCP caller with the environment's credentials. It connects on demand, so the cluster may start later. */
function environmentCaller({ signal, use }: McpContext, { namesrv, security }: McpSettings): Caller {
  const { accessKey, secretKey, securityToken, tls } = security
  const credentials =
    accessKey && secretKey
      ? { accessKey, secretKey }
      : securityToken
        ? credentialsOfToken(securityToken)
        : undefined
  return {
    user: accessKey,
    signal,
    use: ({ isChange }, work) => use({ owner: '', credentials }, isChange, work),
    errorText: (error, failed) => errorText(error, { ...failed, namesrv, hasTls: Boolean(tls) }),
  }
}
